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
from upstream.homelab_state import PreviousController

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.commands import doctor, status
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.chart, pytest.mark.timeout(500), pytest.mark.exhaustive]

STOP, SAVE, INSTALL, MOVE, _, DELETE_OLD, *ROLL_BACK = code_blocks(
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
        return self.world.shell(script, self.folder)

    def add_pool(self, namespace, states, **pod):
        """Create a machine for each state: `ready`, `draining` or `off`. Return their names."""
        world = self.world
        pool = PoolClient(world.kubeconfig, namespace, world.settings)
        if namespace != OPERATOR_NAMESPACE:
            self.run(f"kubectl create namespace {namespace}")
        world.create_bmc_secret(namespace)
        pool.create_group()
        machines = [world.add_machine(pool, state, on=state != "off") for state in states]
        for machine, state in zip(machines, states, strict=True):
            labels = {names.LABEL_GROUP: None, "group": "pool"}
            patch = {"metadata": {"labels": labels}, "spec": {"startupPodSpec": pod, "shutdownPodSpec": pod}}
            world.client.patch(Node, machine, namespace, MergePatch(patch))
            previous = PreviousController(world.client, namespace, machine)
            previous.observe(state)
            if state != "off":
                pool.until("the node is Ready", lambda machine=machine: pool.is_node_ready(f"node-{machine}"))
                previous.mark_node(cordon=state == "draining")
                previous.claim("ready", deleting=state == "draining")
                previous.lock("scale-down", datetime.now(UTC), age=3600)
        pool.close()
        return machines

    def uids(self):
        kinds = f"groups.{names.GROUP},nodes.{names.GROUP},nodeclaims.{names.GROUP}"
        return set(self.run(f"kubectl get {kinds} -A -o jsonpath='{{.items[*].metadata.uid}}'").split())

    def install(self):
        """Run the guide up to the installation, and point the webhook to the operator's local process."""
        uids = self.uids()
        fail = {"webhooks": [{"name": "previous.example.com", "failurePolicy": "Fail"}]}
        self.world.kubectl("patch", "validatingwebhookconfiguration", PREVIOUS_WEBHOOK, "-p", json.dumps(fail))
        self.run(STOP + SAVE + INSTALL + "kubectl wait crd --all --for=condition=Established --timeout=80s")
        assert self.uids() == uids
        service = {"spec": {"type": "ExternalName", "externalName": "localhost", "ipFamilies": None}}
        self.world.kubectl("patch", "service", WEBHOOK, "-n", OPERATOR_NAMESPACE, "-p", json.dumps(service))
        hooks = self.run(f"kubectl get validatingwebhookconfiguration {MANAGER} -o jsonpath='{{.webhooks[*].name}}'")
        client_config = {"service": {"port": self.world.webhook_port}}
        patch = {"webhooks": [{"name": name, "clientConfig": client_config} for name in hooks.split()]}
        self.world.kubectl("patch", "validatingwebhookconfiguration", MANAGER, "-p", json.dumps(patch))

    def failed_checks(self):
        output = CliRunner().invoke(doctor.app, ["--no-probe", "-ojson", "--kubeconfig", self.world.kubeconfig]).stdout
        return {entry["check"]: entry["fix"] for entry in json.loads(output) if entry["status"] == "FAIL"}


@pytest.fixture
def world(tmp_path):
    with HelmCluster(tmp_path) as found:
        yield found


def wait_until_taken_over(pool, running):
    def is_done():
        claims = sorted((claim.slot_name, claim.phase, claim.metadata.finalizers) for claim in pool.claims())
        slots = pool.client.list(Node, pool.namespace).items
        is_idle = all(
            slot.status.display_status and names.ANNOTATION_LOCK not in slot.metadata.annotations for slot in slots
        )
        return is_idle and claims == [(machine, "ready", [names.FINALIZER_MACHINE]) for machine in sorted(running)]

    pool.until("every running machine has a ready claim", is_done)


def test_a_release_adopts_running_machines_in_both_layouts(world, tmp_path):
    migration, pool = Migration(world, tmp_path, with_helm=True), world.pool()
    ready, draining = migration.add_pool(POOLS_NAMESPACE, ["ready", "draining"])
    moved, off = migration.add_pool(OPERATOR_NAMESPACE, ["ready", "off"], serviceAccount="controller-manager")
    machines = (ready, draining, moved, off)
    migration.install()
    world.create_manager_pod()
    assert PREVIOUS_MANAGER not in migration.run("kubectl get deployments -A")
    with world.manager():
        wait_until_taken_over(pool, [ready, draining])
        assert "manifests migrate" in migration.failed_checks()["Migration"]
        output = CliRunner().invoke(status.app, ["--kubeconfig", world.kubeconfig]).output
        assert all(text in output for text in (*machines, "manifests migrate"))
        rejected = world.kubectl(
            "create", "-n", OPERATOR_NAMESPACE, "-f-", stdin=json.dumps(homelab.slot()), check=False
        )
        assert "manifests migrate" in rejected.stderr
        edit = json.dumps({"spec": {"nodeLabels": {"rack": "1"}}})
        edited = world.kubectl("patch", "slot", off, "-n", OPERATOR_NAMESPACE, "--type=merge", "-p", edit)
        assert "manifests migrate" in edited.stderr

        migration.run(MOVE)
        wait_until_taken_over(pool, [ready, draining, moved])
        assert f"{moved}-x7k2p" in [claim.name for claim in pool.claims()]
        assert migration.run(f"kubectl get secrets -n {POOLS_NAMESPACE} -o name").split() == ["secret/bmc"]
        migration.run(DELETE_OLD)
        assert migration.failed_checks() == {}
        assert [world.commands(machine) for machine in machines] == [[], [], [], []]

        claim = pool.create_claim(off)
        pool.until("a moved slot boots its machine", lambda: pool.phase(claim) == "ready")
    assert "403)" not in world.log()


@pytest.mark.parametrize("with_helm", [True, False], ids=["helm", "kubectl"])
def test_a_release_adopts_the_crds_and_can_be_rolled_back(world, tmp_path, with_helm):
    migration = Migration(world, tmp_path, with_helm=with_helm)
    (machine,) = migration.add_pool(OPERATOR_NAMESPACE, ["ready"])
    uids = migration.uids()
    assert {"CRDs", "Migration"} <= migration.failed_checks().keys()
    migration.install()
    world.create_manager_pod()
    with world.manager():
        migration.run(MOVE)
        wait_until_taken_over(world.pool(), [machine])
    if with_helm:
        migration.run(f"kubectl delete pod --all -n {OPERATOR_NAMESPACE}\n" + "".join(ROLL_BACK))
        assert migration.run("kubectl get deployments -A -o name").split() == [f"deployment.apps/{PREVIOUS_MANAGER}"]
        assert migration.uids() == uids
    assert world.commands(machine) == []
