"""A user who may claim machines and writes NodeClaims. `test_slot_requests.py` covers the slot."""

import pytest
from installed.claims import claim_body, create_claim
from upstream import homelab

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.paused_timers import PausedTimers

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

CLAIMS = f"/apis/{names.GROUP}/v2alpha1/namespaces/{POOLS_NAMESPACE}/nodeclaims"
NEEDS_FORCE = {
    "end-reason": {"metadata": {"annotations": {names.ANNOTATION_END_REASON: "DeletedByHand"}}},
    "create-id": {"metadata": {"annotations": {names.ANNOTATION_CREATE_ID: "id"}}},
    "replaces": {"metadata": {"annotations": {names.ANNOTATION_REPLACES: "uid"}}},
    "autoscaler-request": {"metadata": {"annotations": {names.ANNOTATION_AUTOSCALER_REQUEST: "true"}}},
    "abandon": {"metadata": {"annotations": {names.ANNOTATION_ABANDON: "uid"}}},
    "paused-timers": {"metadata": {"annotations": {PausedTimers.annotation: "{}"}}},
    "scheduled-machine-uid": {"metadata": {"annotations": {ANNOTATION_MACHINE_UID: "uid"}}},
    "finalizer": {"metadata": {"finalizers": [names.FINALIZER_MACHINE]}},
    "drainTimeout": {"spec": {"drainTimeout": "0s"}},
}
"""Changes to a claim, by a word that the denial contains."""


@pytest.fixture(scope="module")
def writer(cluster):
    return cluster.actor("claim-writer", "homelab-autoscaler-operator")


@pytest.fixture(scope="module")
def admin(cluster):
    return cluster.actor("claim-admin", "homelab-autoscaler-admin")


@pytest.fixture
def stored(cluster):
    """The name of a claim for a slot that does not exist."""
    create_claim(cluster.client, "stored", "no-slot")
    yield "stored"
    cluster.plane.client.patch(f"{CLAIMS}/stored", {"metadata": {"finalizers": None}})
    cluster.plane.client.delete(f"{CLAIMS}/stored")


@pytest.mark.usefixtures("webhook_down")
@pytest.mark.parametrize("word", NEEDS_FORCE)
def test_overrides_need_the_force_verb(writer, admin, stored, word):
    change = NEEDS_FORCE[word]
    body = {key: {**value, **change[key]} if key in change else value for key, value in claim_body("new", "s").items()}
    for request in (
        lambda user: user.client.create_json(NodeClaim, body, POOLS_NAMESPACE, dry_run=True),
        lambda user: user.client.patch(NodeClaim, stored, POOLS_NAMESPACE, MergePatch(change)),
    ):
        with pytest.raises(ForbiddenError, match=f'{word}.*Grant the RBAC verb "force"'):
            request(writer)
        request(admin)
    # The writer cannot undo the change, but can still edit the claim.
    undo = {section: dict.fromkeys(fields) for section, fields in change.items()}
    with pytest.raises(ForbiddenError, match=word):
        writer.client.patch(NodeClaim, stored, POOLS_NAMESPACE, MergePatch(undo))
    writer.api.patch(f"{CLAIMS}/{stored}", {"metadata": {"annotations": {"example.com/note": "mine"}}})


@pytest.mark.usefixtures("webhook_down")
def test_source_of_a_claim_cannot_be_forged(writer, admin):
    for user in (writer, admin):
        for call in ("Adopt", "Schedule", "ManualPowerOn", "Maintenance"):
            with pytest.raises(ForbiddenError, match=r"only the operator can set spec\.request\.call"):
                create_claim(user.client, "forged", "no-slot", call)
    with pytest.raises(ForbiddenError, match=r"spec\.request\.call other than"):
        create_claim(writer.client, "forged", "no-slot", "DeleteNodes")


@pytest.mark.usefixtures("webhook_down")
def test_writer_can_create_manual_claim_in_upstream_shape(writer):
    claim = writer.client.create_json(NodeClaim, homelab.claim(), POOLS_NAMESPACE, dry_run=True)
    assert claim.spec.request.call == "IncreaseSize"


@pytest.mark.usefixtures("webhook_down")
def test_permission_on_the_status_is_not_enough_to_forge_it(cluster, admin, stored):
    rule = {"apiGroups": [names.GROUP], "resources": ["nodeclaims", "nodeclaims/status"], "verbs": ["patch"]}
    failed_boot = MergePatch({"status": {"phase": "failed", "reason": "StartupJobFailed"}})
    user = cluster.actor("claim-status-writer", rules=[rule])
    with pytest.raises(ForbiddenError, match="the status"):
        user.client.patch(NodeClaim, stored, POOLS_NAMESPACE, failed_boot, subresource="status")
    admin.client.patch(NodeClaim, stored, POOLS_NAMESPACE, failed_boot, subresource="status")


@pytest.mark.usefixtures("operator")
def test_writer_powers_only_the_named_machine_and_waits_for_the_drain(cluster, pool, writer):
    slot, other = cluster.add_machine(pool, "claimed"), cluster.add_machine(pool, "not-claimed")
    pool.until("the slots have a phase", lambda: pool.slot(slot).status.phase and pool.slot(other).status.phase)
    body = claim_body("by-writer", slot, group="other-pool")
    body["metadata"]["labels"] = {names.LABEL_NODE: other}
    body["metadata"]["ownerReferences"] = [pool.slot(other).owner_reference(controller=True).to_json()]
    claim = writer.client.create_json(NodeClaim, body, pool.namespace)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    with pytest.raises(ForbiddenError):
        writer.client.delete(Node, slot, pool.namespace)
    with pytest.raises(ForbiddenError):
        writer.client.create_json(NodeClaim, claim_body("elsewhere", slot), "default")

    tenant = cluster.tenant("claim-tenant")
    pod = cluster.run_pod(tenant, f"node-{slot}", "protected")
    cluster.forbid_evictions(tenant)
    assert "is set to auto" in cluster.command(writer, "auto", slot)
    pool.until("the drain is blocked", lambda: "PodDisruptionBudget" in str(pool.slot(slot).status.conditions))
    assert "Grant the RBAC verb" in cluster.command(writer, "off", slot, "--force")
    assert cluster.commands(slot) == ["on"]

    cluster.plane.client.delete(pod, {"gracePeriodSeconds": 0})
    pool.until("the machine is off", lambda: cluster.commands(slot) == ["on", "off"])
    assert "is set to on until" in cluster.command(writer, "on", other, "--for=1h")
    assert "is set to auto" in cluster.command(writer, "auto", other)
