"""The operator is downgraded while newer CRDs stay, so objects contain values it does not know."""

import pytest
from unreadable import remove_schemas

from homelab_api.v2alpha1 import Group, Node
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
    cluster.until("powered off", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


def test_unknown_status_values_and_extra_fields_do_not_block_startup(cluster):
    cluster.add_machine()
    cluster.run(5)
    patch_slot_spec(cluster, "m", {"colour": "blue"})
    cluster.client.patch_status(cluster.slot(), {"previousPhase": "hibernating", "lastClaim": {"phase": "moved"}})
    cluster.restart()
    cluster.claim_and_wait_until_ready()
    assert cluster.raw(Node.resource.group, "nodes", "m")["spec"]["colour"] == "blue"


@pytest.mark.parametrize("status", [{"phase": "resting"}, {"reason": "Warmed"}])
def test_claim_with_unknown_status_keeps_its_machine_on_until_it_is_deleted(cluster, status):
    cluster.add_machine(boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.patch_status(claim, status)
    cluster.run(400)
    assert cluster.commands() == ["on"]
    assert status.items() <= cluster.raw(Node.resource.group, "nodeclaims", claim.name)["status"].items()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off", step=10)
