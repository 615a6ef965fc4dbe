"""Runs the commands of the guide for migrating from homecluster-dev/homelab-autoscaler, on a real API server."""

import json
import shutil
from datetime import UTC, datetime

import pytest
from doc_snippets import code_blocks
from harness.pool import PoolClient
from installed.cluster import OPERATOR_NAMESPACE, WEBHOOK
from installed.helm import CHART, HelmCluster
from typer.testing import CliRunner
from upstream import homelab
from upstream.crds import upstream_crd
from upstream.homelab_state import PreviousController, create_node_of_sleeping_machine

from homelab_api import names
from homelab_api.conditions import find_condition
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.commands import doctor
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.chart, pytest.mark.timeout(500), pytest.mark.exhaustive]

VARIABLES, STOP, REMOVE, INSTALL, APPLY, STATUS, CLAIM, ENABLE, ROLL_BACK = code_blocks(
    "integrations/migrate-from-homelab-autoscaler.md", "sh"
)
PREVIOUS_MANAGER = "homelab-autoscaler-controller-manager"
PREVIOUS_WEBHOOK = "homelab-autoscaler-validating-webhook-configuration"


def previous_release():
    """Return the CRDs, a Deployment whose pod never starts, and a webhook that nothing serves."""
    labels = {"app.kubernetes.io/name": "homelab-autoscaler"}
    pod = {"schedulerName": "nobody", "containers": [{"name": "manager", "image": "previous"}]}
    rule = {"apiGroups": [names.GROUP], "apiVersions": ["*"], "resources": ["nodes", "nodeclaims"], "operations": ["*"]}
    webhook = {
        "name": "previous.example.com",
        "clientConfig": {"service": {"name": "missing", "namespace": OPERATOR_NAMESPACE}},
        "rules": [rule],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "failurePolicy": "Ignore",  # Until the test has created its objects.
    }
    return [
        *(
            upstream_crd(names.GROUP, kind, f"{kind.lower()}s", "v2alpha1", paths)
            for kind, paths in homelab.SPEC_FIELDS.items()
        ),
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": PREVIOUS_MANAGER, "namespace": OPERATOR_NAMESPACE, "labels": labels},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
        },
        {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": PREVIOUS_WEBHOOK},
            "webhooks": [webhook],
        },
    ]


class Migration:
    """A cluster with the previous release, and a folder in which the guide's commands run."""

    def __init__(self, world, folder, *, with_helm):
        self.world, self.folder = world, folder
        shutil.copytree(CHART, folder / "charts" / CHART.name)
        (folder / "values.yaml").write_text("replicaCount: 0")
        (folder / "previous/templates").mkdir(parents=True)
        (folder / "previous/templates/all.yaml").write_text("\n---\n".join(map(json.dumps, previous_release())))
        (folder / "previous/Chart.yaml").write_text("{apiVersion: v2, name: homelab-autoscaler, version: 0.2.3}")
        self.run(f"kubectl create namespace {OPERATOR_NAMESPACE}")
        if with_helm:
            self.run(f"helm install {MANAGER} ./previous -n {OPERATOR_NAMESPACE} --set crd.keep=false")
        else:
            self.run("kubectl apply --server-side -f previous/templates/all.yaml")
        self.run("kubectl wait crd --all --for=condition=Established --timeout=80s")

    def run(self, script):
        return self.world.shell(VARIABLES + script, self.folder)

    def add_pool(self, states):
        """Create a machine for each state: `ready`, `draining`, `asleep` or `off` (no Node). Return their names."""
        world, namespace, pod = self.world, OPERATOR_NAMESPACE, {"serviceAccount": "controller-manager"}
        pool = PoolClient(world.kubeconfig, namespace, world.settings)
        world.create_bmc_secret(namespace)
        pool.create_group()
        machines = [world.add_machine(pool, state, on=state in {"ready", "draining"}) for state in states]
        for machine, state in zip(machines, states, strict=True):
            labels = {names.LABEL_GROUP: None, "group": "pool"}
            patch = {"metadata": {"labels": labels}, "spec": {"startupPodSpec": pod, "shutdownPodSpec": pod}}
            world.client.patch(Node, machine, namespace, MergePatch(patch))
            previous = PreviousController(world.client, namespace, machine)
            previous.observe("off" if state == "asleep" else state)
            if state == "asleep":
                create_node_of_sleeping_machine(world.client, f"node-{machine}")
                previous.mark_node(cordon=True)
            elif state != "off":
                pool.until("the node is Ready", lambda machine=machine: pool.is_node_ready(f"node-{machine}"))
                previous.mark_node(cordon=state == "draining")
                previous.claim("ready", deleting=state == "draining")
                previous.lock("scale-down", datetime.now(UTC), age=3600)
        pool.close()
        return machines

    def install(self):
        """Run the guide up to the installation."""
        fail = {"webhooks": [{"name": "previous.example.com", "failurePolicy": "Fail"}]}
        self.world.kubectl("patch", "validatingwebhookconfiguration", PREVIOUS_WEBHOOK, "-p", json.dumps(fail))
        self.run(STOP + REMOVE + INSTALL + "kubectl wait crd --all --for=condition=Established --timeout=80s")

    def manager(self):
        """Run the operator as a local process."""
        service = {"spec": {"type": "ExternalName", "externalName": "localhost", "ipFamilies": None}}
        self.world.kubectl("patch", "service", WEBHOOK, "-n", OPERATOR_NAMESPACE, "-p", json.dumps(service))
        hooks = self.run(f"kubectl get validatingwebhookconfiguration {MANAGER} -o jsonpath='{{.webhooks[*].name}}'")
        client_config = {"service": {"port": self.world.webhook_port}}
        patch = {"webhooks": [{"name": name, "clientConfig": client_config} for name in hooks.split()]}
        self.world.kubectl("patch", "validatingwebhookconfiguration", MANAGER, "-p", json.dumps(patch))
        return self.world.manager()

    def failed_checks(self):
        output = CliRunner().invoke(doctor.app, ["--no-probe", "-ojson", "--kubeconfig", self.world.kubeconfig]).stdout
        return {entry["check"]: entry["fix"] for entry in json.loads(output) if entry["status"] == "FAIL"}


@pytest.fixture
def world(tmp_path):
    with HelmCluster(tmp_path) as found:
        yield found


@pytest.mark.parametrize("with_helm", [True, False], ids=["helm", "kubectl"])
def test_a_release_adopts_running_machines_and_keeps_the_others_wakeable(world, tmp_path, with_helm):
    migration, pool = Migration(world, tmp_path, with_helm=with_helm), world.pool()
    machines = ready, draining, asleep, _ = migration.add_pool(["ready", "draining", "asleep", "off"])

    def nodes():
        return {node.uid: node.spec.unschedulable for node in world.client.list(CoreNode).items}

    def claims():
        return {claim.slot_name: (claim.spec.request.call, claim.phase) for claim in pool.claims()}

    uncordoned = dict.fromkeys(nodes(), False)
    assert {"CRDs", "Migration"} <= migration.failed_checks().keys()
    migration.install()
    world.create_manager_pod()
    with migration.manager():
        slot = json.dumps(homelab.slot())
        rejected = world.kubectl("create", "-n", OPERATOR_NAMESPACE, "-f-", stdin=slot, check=False)
        assert "manifests migrate" in rejected.stderr
        migration.run(APPLY)
        pool.until("each slot has a status", lambda: all(pool.slot(name).status.display_status for name in machines))
        assert "frozen until" in migration.run(STATUS.replace("MACHINE", ready))
        migration.run(CLAIM.replace("MACHINE", ready))
        assert claims().keys() == {ready}
        assert migration.run(f"kubectl get secrets -n {POOLS_NAMESPACE} -o name").split() == ["secret/bmc"]
        migration.run(ENABLE)
        pool.until("both are ready", lambda: claims() == {ready: ("Manual", "ready"), draining: ("Adopt", "ready")})
        assert migration.failed_checks() == {}
        assert find_condition(pool.slot(asleep).status.conditions, "NodeKept").reason == "StorageUnknown"
        assert [world.commands(machine) for machine in machines] == [[], [], [], []]
        claim = pool.create_claim(asleep)
        pool.until("the sleeping machine has booted", lambda: pool.phase(claim) == "ready")
        assert nodes() == uncordoned
    assert "403)" not in world.log()

    if with_helm:
        migration.run(f"kubectl cordon node-{asleep}")
        migration.run(f"kubectl taint node node-{asleep} {names.TAINT_TO_BE_DELETED}=0:NoSchedule")
        migration.run(f"kubectl delete pod --all -n {OPERATOR_NAMESPACE}\n" + ROLL_BACK.replace("REVISION", "1"))
        assert migration.run("kubectl get deployments -A -o name").split() == [f"deployment.apps/{PREVIOUS_MANAGER}"]
        assert nodes() == uncordoned
        assert names.TAINT_TO_BE_DELETED not in migration.run(f"kubectl get node node-{asleep} -o yaml")
    assert [len(world.commands(machine)) for machine in machines] == [0, 0, 1, 0]
