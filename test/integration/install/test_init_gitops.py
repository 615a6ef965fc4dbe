"""Flux takes over the objects that `init` has created, on any control plane. test/argocd covers Argo CD."""

import json
import uuid

import pytest
import yaml

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ApplyPatch, MergePatch
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(400)]

FLUX = "kustomize-controller"
CHECK = (
    "--activity-check --set=activityCheck.host=h.invalid --set='activityCheck.hostKey=ssh-ed25519 AAAAC3NzaC1lZDI1NTE5'"
)


def union(first, second):
    return {key: union(first.get(key, {}), second.get(key, {})) for key in first | second}


def apply_like_flux(cluster, *bodies):
    """Take over the fields of each manager whose name starts with kubectl, then use server-side apply.

    See https://fluxcd.io/flux/faq/#why-are-kubectl-edits-rolled-back-by-flux.
    """
    for body in bodies:
        body["metadata"].setdefault("labels", {})["kustomize.toolkit.fluxcd.io/name"] = "homelab-pools"
        live = cluster.kubectl("get", "-f-", "-ojsonpath={..managedFields}", stdin=json.dumps(body)).stdout
        own = {"manager": FLUX, "operation": "Apply", "apiVersion": body["apiVersion"], "fieldsType": "FieldsV1"}
        entries = [own]
        for entry in json.loads(live):
            if entry["manager"].startswith(("kubectl", FLUX)):
                own["fieldsV1"] = union(own.get("fieldsV1", {}), entry["fieldsV1"])
            else:
                entries.append(entry)
        target = {"Group": Group, "Node": Node}[body["kind"]], body["metadata"]["name"], POOLS_NAMESPACE
        annotations = {"kubectl.kubernetes.io/last-applied-configuration": None}
        cluster.client.patch(*target, MergePatch({"metadata": {"managedFields": entries, "annotations": annotations}}))
        # `kubectl apply --server-side` would take over more managers than Flux does.
        cluster.client.patch(*target, ApplyPatch(body, field_manager=FLUX, force=True))


@pytest.fixture(scope="module")
def cluster(installed):
    with installed.manager():
        yield installed


@pytest.fixture
def name(cluster):
    """The name of a running machine, and of its slot and pool."""
    name = f"m{uuid.uuid4().hex[:6]}"
    cluster.machine_without_slot(name)
    cluster.pool().until("the node is Ready", lambda: cluster.pool().is_node_ready(name))
    return name


@pytest.fixture
def init(cluster, name, tmp_path):
    def run(flags):
        """Return the output, and the Group and slot in the file."""
        settings = [f"address={cluster.bmc_url}", f"system={name}", "username=admin"]
        power = "--power=redfish --secret-file=redfish.password=- " + " ".join(f"--set=redfish.{s}" for s in settings)
        output = cluster.shell(
            f"printf s3cret | homelab-autoscaler init {name} --pool={name} {power} {flags}", tmp_path
        )
        return output, *yaml.safe_load_all((tmp_path / f"{name}.yaml").read_text())

    return run


def test_git_alone_decides_after_flux_has_applied_the_file(cluster, name, init):
    init("--apply")
    _, group, slot = init(f"--apply {CHECK}")
    assert cluster.pool().slot(name).spec.activity_check
    apply_like_flux(cluster, group, slot)

    del group["spec"]["wakeOnDemand"], slot["spec"]["watts"], slot["spec"]["activityCheck"]
    apply_like_flux(cluster, group, slot)

    assert cluster.client.get(Group, name, POOLS_NAMESPACE).spec.wake_on_demand is None
    spec = cluster.pool().slot(name).spec
    assert (spec.watts, spec.activity_check) == (None, None)

    assert f"Flux manages {name}" in init(f"--apply {CHECK}")[0]
    assert cluster.pool().slot(name).spec == spec


def test_flux_keeps_the_wait_for_a_power_test_and_what_other_commands_set(cluster, name, init):
    _, group, slot = init("--apply")
    apply_like_flux(cluster, group, slot)
    assert StoredRequests.read(cluster.pool().slot(name)).untested

    cluster.shell(f"homelab-autoscaler on {name} --for=1h")
    apply_like_flux(cluster, group, slot)
    requests = StoredRequests.read(cluster.pool().slot(name))
    assert requests.on
    assert requests.untested
