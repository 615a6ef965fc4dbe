"""A stored object that cannot be parsed blocks its own machine, and no other."""

import pytest
from unreadable import DAMAGE, remove_schemas
from virtual.cli import run_cli
from virtual.metrics import MetricsProbe

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


@pytest.fixture
def cluster(cluster):
    remove_schemas(cluster.client)
    cluster.add_machine(boot_seconds=5)
    return cluster


def damage_of(*kinds):
    return [pytest.param(*row, id=name) for name, row in DAMAGE.items() if row[0] in kinds]


def damage_named(*labels):
    return [pytest.param(*DAMAGE[label], id=label) for label in labels]


def patch_spec(cluster, obj, spec):
    return cluster.client.patch(type(obj), obj.name, "lab", MergePatch({"spec": spec}))


def start_with_schedule(cluster, closes_at):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": closes_at}]}, gracefulShutdownTimeout="0s")
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready")
    (claim,) = cluster.claims()
    return claim


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("kind", "spec", "message"),
    damage_named(
        "claim without request",
        "claim with empty slot name",
        "slot with empty node name",
        "slot without image",
        "schedule with text as slotRef",
    ),
)
def test_machine_stays_on_until_object_is_corrected_and_others_keep_working(cluster, kind, spec, message):
    claim = start_with_schedule(cluster, closes_at="09:02")
    obj = {NodeClaim: claim, Node: cluster.slot(), ScheduledMachine: cluster.scheduled_machine()}[kind]
    cluster.kill_operator()
    patch_spec(cluster, obj, spec)
    cluster.add_machine("other", boot_seconds=5)
    cluster.start()
    metrics = MetricsProbe(cluster)
    cluster.run(5)
    assert cluster.increase_size()
    cluster.advance_to("09:04")

    blocked = cluster.condition(cluster.slot(), "InvalidSlot")
    assert message in blocked.message
    assert "Correct the field" in blocked.message
    assert cluster.slot().status.display_status == "Problem"
    assert cluster.commands() == ["on"]
    assert cluster.slot("other").status.phase == "ready"
    assert metrics.samples()

    patch_spec(cluster, obj, obj.spec.to_replacement_patch())
    cluster.until("off", lambda: cluster.power() == "off", step=5)


@pytest.mark.slow
def test_unreadable_schedule_keeps_its_machine_on_after_an_earlier_request_ends(cluster):
    run_cli(cluster, "on m --for 2m")
    cluster.until("claimed", cluster.claims)
    start_with_schedule(cluster, closes_at="10:00")
    cluster.run(5)
    patch_spec(cluster, cluster.scheduled_machine(), {"slotRef": "m"})
    cluster.advance_to("09:04")
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("kind", "spec", "message"),
    damage_named("claim without group", "claim with unknown call", "claim with text as spec"),
)
def test_deleting_unreadable_claim_powers_off_its_machine(cluster, kind, spec, message):
    claim = cluster.claim_and_wait_until_ready()
    assert message in patch_spec(cluster, claim, spec).unreadable_reason
    cluster.run(5)
    cluster.client.delete(kind, claim.name, "lab")
    cluster.until("the claim is gone", lambda: not cluster.claims(), within=600, step=5)
    assert cluster.commands() == ["on", "off"]


def test_unreadable_claims_do_not_power_on_and_can_be_deleted(cluster):
    for name, spec in {"no-request": {"slotRef": {"name": "m"}}, "no-slot": {}}.items():
        cluster.client.create_json(NodeClaim, {"metadata": {"name": name}, "spec": spec}, "lab")
    cluster.run(60)
    assert [claim.status.phase for claim in cluster.claims()] == [None, None]
    assert "NodeClaim no-request" in cluster.condition(cluster.slot(), "InvalidSlot").message

    for claim in cluster.claims():
        cluster.client.delete(NodeClaim, claim.name, "lab")
    cluster.run(5)
    assert cluster.claims() == []
    assert cluster.condition(cluster.slot(), "InvalidSlot") is None
    assert cluster.commands() == []


@pytest.mark.slow
def test_autoscaler_cannot_release_unreadable_claim(cluster):
    claim = patch_spec(cluster, cluster.claim_and_wait_until_ready(), {"request": None})
    cluster.add_machine("off")
    cluster.client.create_json(NodeClaim, {"metadata": {"name": "c"}, "spec": {"slotRef": {"name": "off"}}}, "lab")
    _, scaler = cluster.provider()
    warnings = []
    assert scaler.delete("pool", [NodeRef("node-m")], warn=warnings.append) == []
    assert f"its claim {claim.name} cannot be read (spec.request: " in warnings[0]
    with pytest.raises(CallError):
        scaler.decrease("pool", -1)
    assert [entry.wants_machine for entry in cluster.claims()] == [True, True]


@pytest.mark.exhaustive
def test_claim_survives_while_node_name_is_unreadable(cluster):
    slot = cluster.slot()
    patch_spec(cluster, slot, {"kubernetesNodeName": None})
    cluster.press_power_button()
    claim = cluster.create_manual_claim("mine")
    cluster.run(60)
    patch_spec(cluster, slot, {"kubernetesNodeName": "node-m"})
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", step=5)
    assert cluster.commands() == ["on"]  # The power button.


def test_unreadable_slot_can_be_deleted(cluster):
    cluster.claim_and_wait_until_ready()
    patch_spec(cluster, cluster.slot(), None)
    cluster.client.delete(Node, "m", "lab")
    cluster.until("deleted", lambda: cluster.slot() is None and not cluster.claims(), within=600, step=5)
    assert cluster.commands() == ["on"]


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("kind", "spec", "message"), damage_named("schedule with text as schedule", "schedule without spec")
)
def test_unreadable_schedule_can_be_deleted(cluster, kind, spec, message):
    start_with_schedule(cluster, closes_at="18:00")
    assert message in patch_spec(cluster, cluster.scheduled_machine(), spec).unreadable_reason
    cluster.run(5)
    assert cluster.scheduled_machine().status.phase == "Error"
    cluster.client.delete(kind, "hours", "lab")
    cluster.until("deleted", lambda: cluster.scheduled_machine() is None and cluster.power() == "off", step=10)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("kind", "spec", "message"), damage_of(NodeReclaim))
def test_unreadable_reclaim_keeps_its_machine_on_until_it_is_deleted(cluster, kind, spec, message):
    cluster.claim_and_wait_until_ready()
    cluster.kill_operator()
    reclaim = cluster.client.create_json(kind, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    assert message in patch_spec(cluster, reclaim, spec).unreadable_reason
    cluster.start()
    cluster.run(200)
    assert (cluster.slot().status.phase, cluster.commands()) == ("reclaimed", ["on"])
    cluster.client.delete(kind, "m", "lab")
    cluster.until("deleted", lambda: cluster.get(kind, "m") is None)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("kind", "spec", "message"), damage_of(Group))
def test_unreadable_pool_is_frozen_and_other_pools_keep_working(cluster, kind, spec, message):
    cluster.apply_group("second")
    cluster.add_machine("other", group="second", boot_seconds=5)
    patch_spec(cluster, cluster.get(kind, "pool"), spec)
    cluster.create_claim()
    cluster.claim_and_wait_until_ready("other")
    assert message in cluster.condition(cluster.get(kind, "pool"), "Frozen").message
    assert message in cluster.condition(cluster.slot(), "Waiting").message
    assert cluster.commands() == []
