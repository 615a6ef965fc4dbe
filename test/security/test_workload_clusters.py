"""Workload clusters on real API servers: who can select a kubeconfig, and a machine's life in a second control plane.

The operator runs as a process with its own token. Its kubeconfig has only the permissions of config/workload-cluster.
"""

import base64
import contextlib
from dataclasses import replace
from urllib.parse import urlsplit

import orjson
import pytest
import yaml
from capi.backend_harness import capi_cluster_body, scheduled_machine_body
from capi.servers import Relay
from capi.workload import kubeconfig
from doc_snippets import code_blocks
from harness.cluster import TIME_FACTOR
from harness.real_apiserver import real_assets
from harness.schedule import ALWAYS_CLOSED
from installed.cluster import OPERATOR_NAMESPACE, ROOT, kubectl
from runtime_helpers import eventually

from homelab_api import names
from homelab_api.fivespot.v1beta1 import GROUP
from homelab_autoscaler.install.permissions import NO_SECRET
from homelab_autoscaler.install.policies.kubeconfigs import kubeconfigs_policy
from homelab_autoscaler.install.policies.operator import cluster_api_policy
from homelab_autoscaler.install.roles import (
    MANAGER,
    POOLS_NAMESPACE,
    REMOTE_MANAGER,
    InstallNamespaces,
    cluster_api_roles,
    kubeconfig_roles,
)
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.testing.backends import real_control_plane
from kube_sandbox.testing.quick import QUICK_CLUSTER

pytestmark = [pytest.mark.security, pytest.mark.timeout(600)]

OPERATOR = f"system:serviceaccount:{OPERATOR_NAMESPACE}:{MANAGER}"
NAMESPACE = "fleet"
NAME = "far"
"""The name of the ScheduledMachine, of its node, and of an unrelated node in the management cluster."""
SCHEDULE = f"/apis/{GROUP}/v1beta1/namespaces/{NAMESPACE}/scheduledmachines/{NAME}"
NODE = f"/api/v1/nodes/{NAME}"
PODS = "/api/v1/namespaces/default/pods"
READ_SECRETS = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}
TOKEN_ANCHOR = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/secrets/anchor"
TAINT = {"key": "example.com/night", "effect": "PreferNoSchedule"}


@pytest.fixture
def components(cluster):
    """Install the roles and the policy of the components `cluster-api` and `workload-clusters` for one test."""
    install = InstallNamespaces()
    added = [*cluster_api_roles(install), *kubeconfig_roles(install), *kubeconfigs_policy(install).manifests()]
    cluster.apply_objects([*added, *cluster_api_policy(install).manifests()])
    yield
    cluster.kubectl("delete", "-f", "-", stdin=yaml.dump_all(added, Dumper=yaml.CSafeDumper))
    cluster.wait_for_policies()


def allow_documented_secret(cluster):
    """Apply the guide's Kustomize patch."""
    overlay = yaml.safe_load(code_blocks("integrations/workload-clusters.md", "yaml")[1])
    (patch,) = overlay["patches"]
    cluster.kubectl("patch", "clusterrole", patch["target"]["name"], "--type=json", f"--patch={patch['patch']}")


@pytest.mark.usefixtures("components")
def test_operator_can_read_only_the_listed_secrets(cluster):
    secrets, operator = "/api/v1/namespaces/default/secrets", cluster.actor(OPERATOR).api

    def readable():
        candidates = ("home-kubeconfig", "other")
        return [name for name in candidates if operator.request("GET", f"{secrets}/{name}").status != 403]

    assert readable() == []
    refused = cluster.kubectl("create", "secret", "generic", NO_SECRET, check=False)
    assert "is invalid" in refused.stderr
    allow_documented_secret(cluster)
    eventually(readable)
    assert readable() == ["home-kubeconfig"]


@pytest.mark.usefixtures("webhook_down", "components")
def test_selecting_a_kubeconfig_needs_permission_to_read_its_secret(cluster):
    capi_groups = [f"{prefix}cluster.x-k8s.io" for prefix in ("", "bootstrap.", "infrastructure.")]
    write = {"apiGroups": [GROUP, *capi_groups], "resources": ["*"], "verbs": ["create", "patch", "delete"]}
    read = {**READ_SECRETS, "resourceNames": ["own-kubeconfig", "own"]}
    author = cluster.actor("kubeconfig-author", rules=[write, read]).api
    editor = cluster.actor("kubeconfig-editor", rules=[write]).api

    def denied_secret(user, method, path, body):
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        reply = user.request(method, path, body=body, content_type=content_type)
        assert reply.status in {200, 201, 403}, reply.json()
        return reply.json()["message"].split('read the Secret "')[1].split('"')[0] if reply.status == 403 else None

    for version in ("v1alpha1", "v1beta1"):
        schedules = f"/apis/{GROUP}/{version}/namespaces/{POOLS_NAMESPACE}/scheduledmachines"
        path = f"{schedules}/selects"
        for spec, secret in (
            ({}, "home-kubeconfig"),
            ({"clusterName": "own", "kubeconfigSecretRef": {"name": "admin"}}, "admin"),
            ({"kubeconfigSecretRef": {"name": "own"}}, None),
        ):
            body = scheduled_machine_body("selects", "v1beta2", schedule=ALWAYS_CLOSED, **spec)
            body |= {"apiVersion": f"{GROUP}/{version}", "kind": "ScheduledMachine"}
            assert denied_secret(author, "POST", schedules, body) == secret
        for user, spec, secret in (
            (author, {"kubeconfigSecretRef": {"name": "admin"}}, "admin"),
            (author, {"kubeconfigSecretRef": None}, "home-kubeconfig"),
            (editor, {"kubeconfigSecretRef": {"key": "other"}}, "own"),
            (editor, {"clusterName": "own"}, "own"),
            (editor, {"nodeDrainTimeout": "1m"}, None),
            (author, {"kubeconfigSecretRef": None, "clusterName": "own"}, None),
            (author, {"clusterName": "home"}, "home-kubeconfig"),
        ):
            assert denied_secret(user, "PATCH", path, {"spec": spec}) == secret, spec
        status = {"status": {"workloadCluster": {"secretName": "home-kubeconfig", "serverHash": "0"}}}
        assert denied_secret(author, "PATCH", f"{path}/status", status) == "home-kubeconfig"
        editor.delete(path)


class ClusterApiForWorkload(ClusterApi):
    """Cluster API whose machines join another control plane."""

    def __init__(self, workload):
        self._client = HttpClient.from_kubeconfig(read_kubeconfig(workload.kubeconfig))
        super().__init__(workload=lambda _: self._client)

    async def close(self):
        await super().close()
        await self._client.close()


class TwoClusters:
    """The installation as the management cluster, and a workload cluster that the operator reaches through `relay`."""

    def __init__(self, cluster, workload, relay, kinds):
        self.management, self.workload, self.relay = cluster.plane.client, workload.client, relay
        self.until = lambda what, check: workload.eventually(check, what, 120)
        self._workload_plane = workload
        self._machine = resources.path(kinds.machine, NAMESPACE, NAME)

    def issue_token(self):
        """Return a token of the restricted ServiceAccount. Deleting `TOKEN_ANCHOR` revokes it."""
        base = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}"
        self.workload.create(f"{base}/secrets", {"metadata": {"name": "anchor"}})
        request = {"spec": {"boundObjectRef": {"apiVersion": "v1", "kind": "Secret", "name": "anchor"}}}
        token_request = self.workload.create(f"{base}/serviceaccounts/{REMOTE_MANAGER}/token", request)
        return {"token": token_request["status"]["token"]}

    def issue_certificate(self):
        """Return the client certificate of a user who gets the ServiceAccount's roles."""
        rbac, subjects = "/apis/rbac.authorization.k8s.io/v1", {"subjects": [{"kind": "User", "name": "rotated"}]}
        for bindings in ("clusterrolebindings", f"namespaces/{names.AGENT_NAMESPACE}/rolebindings"):
            self.workload.patch(f"{rbac}/{bindings}/{REMOTE_MANAGER}", subjects)
        return read_kubeconfig(self._workload_plane.kubeconfig_of("rotated"))["users"][0]["user"]

    def store_kubeconfig(self, user):
        settings = read_kubeconfig(self._workload_plane.kubeconfig)["clusters"][0]["cluster"]
        content = kubeconfig(cluster={**settings, "server": self.relay.url}, **{"token": None, **user})
        data = {"data": {"value": base64.b64encode(content).decode()}}
        self.management.patch(f"/api/v1/namespaces/{NAMESPACE}/secrets/home-kubeconfig", data)

    def set_window(self, *, is_open):
        exceptions = None if is_open else [{"from": "2000-01-01", "to": "2200-01-01"}]
        self.management.patch(SCHEDULE, {"spec": {"schedule": {"exceptions": exceptions}}})

    def wait_for(self, condition_type, text):
        def is_reported():
            conditions = objects.status(self.management.get(SCHEDULE)).get("conditions", ())
            return any(entry["type"] == condition_type and text in str(entry) for entry in conditions)

        self.until(f"{condition_type} reports {text}", is_reported)

    def has_machine(self):
        reply = self.management.request("GET", self._machine)
        return reply.status == 200 and not objects.is_deleting(reply.json())

    def wait_for_node_and_run_pod(self):
        self.until("the node is tainted", lambda: TAINT in objects.spec(self.workload.get(NODE)).get("taints", ()))
        self.until("the status names the node", lambda: objects.status(self.management.get(SCHEDULE)).get("nodeRef"))
        pod = {"metadata": {"name": "work"}, "spec": {"nodeName": NAME, "containers": [{"name": "c", "image": "app"}]}}
        self.workload.create(PODS, pod)
        self.until("the pod runs", lambda: objects.status(self.workload.get(f"{PODS}/work"))["phase"] == "Running")

    def wait_until_removed(self, phase):
        self.until(phase, lambda: objects.status(self.management.get(SCHEDULE))["phase"] == phase)
        assert self.workload.list(PODS)["items"] == []


@pytest.fixture
def clusters(cluster, components):
    del components
    with contextlib.ExitStack() as stack:
        workload = stack.enter_context(real_control_plane(real_assets()))
        kubectl("apply", "-k", str(ROOT / "config" / "workload-cluster"), kubeconfig=str(workload.kubeconfig))
        stack.enter_context(workload.run_cluster(replace(QUICK_CLUSTER, nodes=())))
        relay = stack.enter_context(Relay(urlsplit(workload.url).port))
        capi = ClusterApiForWorkload(workload)
        simulators = SimulatorOptions(
            timings=Timings().scaled(TIME_FACTOR),
            controllers=False,
            scheduler=False,
            host_node=False,
            nodes=(NodeSpec(NAME, provider_id=f"simulated://{NAMESPACE}/{NAME}"),),
            companions=(capi,),
        )
        stack.enter_context(cluster.plane.run_cluster(simulators))
        admin = cluster.plane.client
        admin.create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        admin.create(f"/api/v1/namespaces/{NAMESPACE}/secrets", {"metadata": {"name": "home-kubeconfig"}})
        body = {"apiVersion": capi.kinds.cluster.api_version, "kind": "Cluster", **capi_cluster_body(capi.kinds)}
        admin.create(resources.path(capi.kinds.cluster, NAMESPACE), body)
        allow_documented_secret(cluster)
        stack.callback(cluster.stop_operator)
        cluster.start_operator("--cluster-api", "--workload-clusters")
        yield TwoClusters(cluster, workload, relay, capi.kinds)


@pytest.mark.exhaustive
def test_machine_follows_its_window_through_an_outage_a_rotation_and_a_reclaim(cluster, clusters):
    management, workload = clusters.management, clusters.workload
    bystander = cluster.run_pod(cluster.tenant("bystander"), NAME, "work")
    admin = cluster.actor("fleet-admin", "homelab-autoscaler-admin", rules=[READ_SECRETS], namespace=NAMESPACE)
    token = clusters.issue_token()
    clusters.store_kubeconfig(token)

    # The window opens.
    chassis = {"bootSeconds": 1, "stopSeconds": 1}
    body = scheduled_machine_body(NAME, "v1beta2", chassis, nodeTaints=[TAINT], killIfCommands=["steam"])
    management.create(
        SCHEDULE.removesuffix(f"/{NAME}"), {"apiVersion": f"{GROUP}/v1beta1", "kind": "ScheduledMachine", **body}
    )
    clusters.wait_for_node_and_run_pod()
    config_map = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/configmaps/reclaim-agent-{NAME}"
    assert (
        "steam" in clusters.until("the agent is configured", lambda: workload.get(config_map))["data"]["reclaim.toml"]
    )

    # The window closes while the cluster hangs. Without a control plane, the drain needs the operator's permissions.
    capi_cluster = f"/apis/cluster.x-k8s.io/v1beta2/namespaces/{NAMESPACE}/clusters/home"
    with_control_plane = {"spec": management.get(capi_cluster)["spec"]}
    management.patch(capi_cluster, {"spec": {"controlPlaneRef": None}})
    budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
    workload.create(budgets, {"metadata": {"name": "all"}, "spec": {"minAvailable": 1, "selector": {}}})
    clusters.relay.hangs = True
    clusters.relay.drop_connections()
    clusters.set_window(is_open=False)
    clusters.wait_for("MachineReady", "The machine stays until its node can be drained")
    assert clusters.has_machine()
    assert not objects.spec(workload.get(NODE)).get("unschedulable")
    assert "cannot reach the workload cluster" in cluster.command(admin, "explain", f"sm/{NAME}", namespace=NAMESPACE)

    # The cluster is back, and the drain starts. Then the credentials are revoked and replaced.
    clusters.relay.hangs = False
    clusters.relay.drop_connections()
    clusters.wait_for("MachineReady", "default/work: a PodDisruptionBudget")
    assert objects.spec(workload.get(NODE))["unschedulable"]
    workload.delete(TOKEN_ANCHOR)
    clusters.wait_for("WorkloadClusterReachable", "rejects the credentials")
    workload.delete(f"{budgets}/all")
    assert not objects.is_deleting(workload.get(f"{PODS}/work"))
    certificate = clusters.issue_certificate()
    clusters.store_kubeconfig(certificate)
    clusters.wait_until_removed("Inactive")

    # In the next window, a user reclaims the machine.
    workload.delete(NODE)
    management.patch(capi_cluster, with_control_plane)
    clusters.set_window(is_open=True)
    clusters.wait_for_node_and_run_pod()
    workload.create(budgets, {"metadata": {"name": "all"}, "spec": {"minAvailable": 1, "selector": {}}})
    output = cluster.command(admin, "reclaim", f"sm/{NAME}", "--yes", namespace=NAMESPACE)
    assert "default/work" in output
    clusters.wait_until_removed("Disabled")
    assert workload.request("GET", NODE).status == 404

    published = orjson.dumps([management.get(SCHEDULE), management.list(f"/api/v1/namespaces/{NAMESPACE}/events")])
    assert not [value for value in (token | certificate).values() if value in published.decode() + cluster.log()]
    assert names.FIELD_MANAGER not in {
        entry["manager"] for entry in objects.metadata(management.get(NODE))["managedFields"]
    }
    assert not objects.is_deleting(management.get(bystander))
    management.delete(bystander, {"gracePeriodSeconds": 0})
    management.delete(SCHEDULE)
    clusters.until("the schedule is gone", lambda: management.request("GET", SCHEDULE).status == 404)
