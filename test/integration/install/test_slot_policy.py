"""The admission policy for the slot annotations that only the operator may write."""

import json

import pytest
from installed.cluster import MANAGER_USER
from runtime_helpers import eventually

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.doctor.cluster import check_admission_policy
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ForbiddenError, MergePatch, SystemClock

pytestmark = pytest.mark.any_control_plane

RECORDS = {
    f"{names.GROUP}/{name}": "from the operator"
    for name in (
        "remembered-node",
        "boot",
        "power-off-command",
        "shutdown-progress",
        "power-devices",
    )
}
DENIAL = "only the operator can set or change the annotation"


def manifest(name, annotations=None):
    metadata = {"name": name, "namespace": POOLS_NAMESPACE, "annotations": annotations or {}}
    power = {"redfish": {"address": "http://192.0.2.1", "secretName": "bmc"}}
    spec = {"kubernetesNodeName": name, "power": power}
    return {"apiVersion": Node.resource.api_version, "kind": "Node", "metadata": metadata, "spec": spec}


def annotate(client, name, annotations):
    return client.patch(Node, name, POOLS_NAMESPACE, MergePatch({"metadata": {"annotations": annotations}}))


def records(installed, name):
    annotations = installed.client.get(Node, name, POOLS_NAMESPACE).metadata.annotations
    return {key: value for key, value in annotations.items() if key in RECORDS}


@pytest.fixture(scope="module")
def operator(installed):
    """Return the operator's client, once the policy is enforced."""
    forged = json.dumps(manifest("probe", RECORDS))
    eventually(
        lambda: DENIAL in installed.kubectl("create", "--dry-run=server", "-f-", stdin=forged, check=False).stderr,
        60,
        what="the policy is enforced",
    )
    return installed.client_for(MANAGER_USER)


@pytest.mark.exhaustive
@pytest.mark.parametrize("user", ["author", "administrator"])
def test_only_operator_can_set_or_change_annotations(installed, operator, user_client, user):
    client = user_client if user == "author" else installed.client
    client.create_json(Node, manifest(user), POOLS_NAMESPACE)
    for key in RECORDS:
        with pytest.raises(ForbiddenError, match=f"{DENIAL} {key}"):
            client.create_json(Node, manifest("preset", {key: "forged"}), POOLS_NAMESPACE)
        with pytest.raises(ForbiddenError, match=f"{DENIAL} {key}"):
            annotate(client, user, {key: ""})
    annotate(operator, user, RECORDS)
    for key in RECORDS:
        with pytest.raises(ForbiddenError, match=f"{DENIAL} {key}"):
            annotate(client, user, {key: "forged"})
    forged = MergePatch({"metadata": {"annotations": dict.fromkeys(RECORDS, "forged")}})
    installed.client.patch(Node, user, POOLS_NAMESPACE, forged, subresource="status")
    assert records(installed, user) == RECORDS
    annotate(client, user, dict.fromkeys(RECORDS))
    assert records(installed, user) == {}


@pytest.mark.slow
def test_apply_keeps_annotations_and_replace_removes_them(installed, operator):
    installed.kubectl("apply", "-f-", stdin=json.dumps(manifest("gitops")))
    annotate(operator, "gitops", RECORDS)
    for flags in ([], ["--server-side", "--force-conflicts"]):
        installed.kubectl("apply", *flags, "-f-", stdin=json.dumps(manifest("gitops", {"flags": str(flags)})))
        assert records(installed, "gitops") == RECORDS
    installed.kubectl("replace", "-f-", stdin=json.dumps(manifest("gitops")))
    assert records(installed, "gitops") == {}


@pytest.mark.exhaustive
def test_slot_can_be_deleted_and_restored_by_impersonating_operator(installed, operator):
    installed.client.create_json(Node, manifest("backup"), POOLS_NAMESPACE)
    annotate(operator, "backup", RECORDS)
    for finalizers in ([names.FINALIZER_SLOT], None):
        installed.client.patch(Node, "backup", POOLS_NAMESPACE, MergePatch({"metadata": {"finalizers": finalizers}}))
        if finalizers:
            installed.client.delete(Node, "backup", POOLS_NAMESPACE)
    backup = json.dumps(manifest("backup", RECORDS))
    installed.kubectl("create", f"--as={MANAGER_USER}", "--as-group=system:masters", "-f-", stdin=backup)
    assert records(installed, "backup") == RECORDS


def test_doctor_finds_the_policy(installed, operator):
    state = read_doctor_state(installed.client, SystemClock(), DoctorTarget((POOLS_NAMESPACE,)))
    assert [finding.status for finding in check_admission_policy(state)] == ["PASS"]
