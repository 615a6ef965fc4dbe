"""The operator is downgraded while newer CRDs stay, so objects contain values it does not know."""

import pytest
from unreadable import remove_schemas

from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

NEWER_SPECS = {
    "unknown driver": (
        {"startupPodSpec": None, "shutdownPodSpec": None, "power": {"futureDriver": {}}},
        "does not support the power-on driver",
    ),
    "unknown sequence step": (
        {
            "shutdownPodSpec": None,
            "power": {"shutdown": {"sequence": [{"futureDriver": {}}, {"plug": {"address": "p"}}]}},
        },
        "does not support the power-off driver",
    ),
    "unknown enum value": (
        {"power": {"sleep": "hibernate"}},
        'spec.power.sleep: this operator version does not support "hibernate"',
    ),
    "unknown field type": ({"circuit": {"name": ["left", "right"]}}, "spec.circuit.name"),
}


@pytest.fixture
def cluster(cluster):
    """A cluster whose CRDs accept any field and value."""
    remove_schemas(cluster.client)
    return cluster


def patch_slot_spec(cluster, name, spec):
    cluster.client.patch(Node, name, "lab", MergePatch({"spec": spec}))


@pytest.mark.parametrize(("spec", "expected_message"), NEWER_SPECS.values(), ids=NEWER_SPECS)
def test_slot_with_newer_schema_is_reported_counted_as_on_and_left_unchanged(cluster, spec, expected_message):
    cluster.add_machine()
    cluster.add_machine("powered-off")
    claim = cluster.claim_and_wait_until_ready()
    known = cluster.slot().spec.to_replacement_patch()
    for name in ("m", "powered-off"):
        patch_slot_spec(cluster, name, spec)
    cluster.restart()
    cluster.delete_claim(claim)
    cluster.client.delete(Node, "m", "lab")
    cluster.run(300)

    for name in ("m", "powered-off"):
        condition = cluster.condition(cluster.slot(name), "InvalidSlot")
        assert condition.reason == "NewerSchema"
        assert expected_message in condition.message
    assert cluster.get(Group, "pool").status.on == 2
    assert not cluster.increase_size()
    assert cluster.commands() == ["on"]
    assert cluster.commands("powered-off") == []
    assert not cluster.node().spec.unschedulable

    patch_slot_spec(cluster, "m", {key: known[key] for key in spec})
    cluster.until("powered off and deleted", lambda: cluster.slot() is None)
    assert cluster.commands() == ["on", "off"]


def test_unknown_status_values_and_extra_fields_do_not_block_startup(cluster):
    cluster.add_machine()
    cluster.run(5)
    patch_slot_spec(cluster, "m", {"colour": "blue"})
    cluster.client.patch_status(cluster.slot(), {"previousPhase": "hibernating", "lastClaim": {"phase": "moved"}})
    cluster.restart()
    cluster.claim_and_wait_until_ready()
    assert cluster.raw(Node.resource.group, "nodes", "m")["spec"]["colour"] == "blue"


def test_newer_claims_reclaims_and_schedules_keep_machines_on_until_removed(cluster):
    """No machine is powered off while an object for it has a value that this version does not know.

    The machines "call", "phase", "time" and "reason" are named after the claim field with the unknown value.
    """
    claims = {}
    for name in ("call", "phase", "time", "reason"):
        cluster.add_machine(name)
        claims[name] = cluster.create_claim(name)
    cluster.add_machine("timed")
    cluster.apply_schedule(slot="timed", schedule={"windows": [{"from": "09:00", "to": "09:05"}]})
    cluster.run(120)
    cluster.kill_operator()
    cluster.add_machine("reclaimed", on=True)
    reclaim = {"metadata": {"name": "reclaimed"}, "spec": {"slotRef": {"name": "reclaimed"}, "source": "Doorbell"}}
    cluster.client.create_json(NodeReclaim, reclaim, "lab")
    cluster.add_machine("found", on=True)
    claims["found"] = cluster.create_manual_claim(
        "forecast", "found", call="Forecast", deadlineAt="2026-03-04T09:03:00Z"
    )
    for name, spec in (("call", {"request": {"call": "Forecast"}}), ("time", {"expiresAt": "sunset"})):
        cluster.client.patch(NodeClaim, claims[name].name, "lab", MergePatch({"spec": spec}))
    cluster.client.patch_status(claims["phase"], {"phase": "resting"})
    cluster.client.patch_status(claims["reason"], {"reason": "Warmed"})
    cluster.apply_schedule(schedule={"windows": [{"from": {"sun": "rise"}, "to": "18:00"}]})
    cluster.start()
    cluster.run(400)

    slot_names = [*claims, "timed", "reclaimed"]
    assert [name for name in slot_names if "off" in cluster.commands(name)] == []
    assert cluster.slot("reclaimed").status.phase == "reclaimed"
    expected_messages = {
        "call": "Forecast",
        "found": "NodeClaim forecast",
        "phase": "resting",
        "time": "sunset",
        "timed": "windows",
    }
    for name, fragment in expected_messages.items():
        condition = cluster.condition(cluster.slot(name), "InvalidSlot")
        assert condition.reason == "NewerSchema"
        assert fragment in condition.message
        assert not cluster.node(name).spec.unschedulable
    assert cluster.raw(Node.resource.group, "nodeclaims", claims["phase"].name)["status"]["phase"] == "resting"

    for claim in claims.values():
        cluster.delete_claim(claim)
    cluster.client.delete(NodeReclaim, "reclaimed", "lab")
    cluster.apply_schedule(killSwitch=True)
    cluster.until("all are off", lambda: all(cluster.power(name) == "off" for name in slot_names), step=10)


def test_pool_with_newer_schema_is_frozen_with_reason(cluster):
    cluster.apply_group(adoptRunningMachines="WhenBusy")
    cluster.add_machine(on=True)
    cluster.add_machine("powered-off")
    claim = cluster.create_claim("powered-off")
    cluster.run(1000)
    condition = cluster.condition(cluster.get(Group, "pool"), "Frozen")
    assert condition.reason == "NewerSchema"
    assert "WhenBusy" in condition.message

    cluster.apply_group(adoptRunningMachines=True)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == []
    assert cluster.commands("powered-off") == ["on"]
