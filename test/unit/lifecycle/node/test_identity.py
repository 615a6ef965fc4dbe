"""Identifying the machine behind a Node by the system UUID and machine ID that its kubelet reports."""

from dataclasses import asdict

import pytest

from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.observation.identity import (
    IdentityCheck,
    IdentityChecker,
    recorded_identity,
    reported_identity,
)
from homelab_autoscaler.slot.machine_identity import MachineIdentity
from homelab_autoscaler.slot.remembered_node import RememberedNode

UUID, OTHER_UUID = "4C4C4544-0042-3510-8052-B4C04F5A3132", "11223344-5566-7788-99aa-bbccddeeff00"
BYTE_SWAPPED_UUID = "44454C4C-4200-1035-8052-B4C04F5A3132"
MACHINE_ID, OTHER_MACHINE_ID = "b5c1e6a2f0d94c6e8a7b3c2d1e0f9a8b", "00c1e6a2f0d94c6e8a7b3c2d1e0f9a8c"


def node(name, uuid=UUID, machine=MACHINE_ID, ready="True"):
    conditions = [] if ready is None else [{"type": "Ready", "status": ready}]
    reported = {"systemUUID": uuid, "machineID": machine, "kernelVersion": "6.1"}
    return CoreNode.from_json({"metadata": {"name": name}, "status": {"conditions": conditions, "nodeInfo": reported}})


@pytest.fixture
def slot(make_slot):
    def make(name, uuid=None, machine=None):
        annotations = {}
        if uuid is not None:
            annotations = RememberedNode(**asdict(reported_identity(node("any", uuid, machine)))).to_annotation()
        return make_slot(name, kubernetesNodeName=f"node-{name}", annotations=annotations)

    return make


@pytest.mark.parametrize(
    "spelling",
    [
        UUID,
        UUID.lower(),
        UUID.replace("-", ""),
        f" {UUID}\n",
        f"{{{UUID}}}",
        BYTE_SWAPPED_UUID,
        BYTE_SWAPPED_UUID.lower(),
    ],
)
def test_identity_ignores_uuid_formatting_and_byte_order(spelling):
    assert reported_identity(node("a", spelling)) == reported_identity(node("a"))


def test_different_uuids_give_different_identities():
    reported = {
        reported_identity(node("a", value)).system_uuid for value in (UUID, OTHER_UUID, UUID[:-1] + "0", UUID[::-1])
    }
    assert len(reported) == 4


@pytest.mark.parametrize(
    "placeholder",
    [
        "",
        " ",
        "0",
        "00000000-0000-0000-0000-000000000000",
        "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF",
        "11111111111111111111111111111111",
        "03000200-0400-0500-0006-000700080009",
        "00020003-0004-0005-0006-000700080009",
        "uninitialized",
        "Not Specified",
        "\x00\x01",
    ],
)
def test_placeholder_values_give_empty_identity(placeholder):
    assert reported_identity(node("a", placeholder, placeholder)) == MachineIdentity()
    assert reported_identity(node("a", placeholder)).pair == ""


@pytest.mark.parametrize("text", ["", "{", "[]", "7", "null", '{"systemUuid": 7}', '{"systemUuid": ["a"]}', "\x00"])
def test_invalid_annotation_gives_empty_identity(make_slot, text):
    assert recorded_identity(make_slot("a", annotations={RememberedNode.annotation: text})) == MachineIdentity()


@pytest.mark.parametrize("other_node_ready", ["absent", "Unknown", None])
def test_node_with_identity_of_another_slot_is_wrong_machine(slot, other_node_ready):
    a, b = slot("a", OTHER_UUID, OTHER_MACHINE_ID), slot("b", UUID, MACHINE_ID)
    nodes = [node("node-a")] + ([] if other_node_ready == "absent" else [node("node-b", ready=other_node_ready)])
    found = IdentityChecker.from_lists([a, b], nodes).check(a, nodes[0])
    assert "slot pool/b" in found.wrong_machine_message
    assert "node-b" in found.wrong_machine_message
    assert not found.shared_ids_message


@pytest.mark.parametrize(
    ("uuid", "machine"),
    [
        (UUID, OTHER_MACHINE_ID),
        (OTHER_UUID, MACHINE_ID),
        ("", MACHINE_ID),
        (UUID, ""),
        ("0" * 32, MACHINE_ID),
        (OTHER_UUID, OTHER_MACHINE_ID),
    ],
)
def test_partial_match_or_new_identity_is_not_wrong_machine(slot, uuid, machine):
    a, b = slot("a"), slot("b", UUID, MACHINE_ID)
    assert IdentityChecker.from_lists([a, b], []).check(a, node("node-a", uuid, machine)).wrong_machine_message == ""


@pytest.mark.parametrize("ready", ["True", "False"])
def test_match_is_only_suspicious_while_other_slots_node_is_alive(slot, ready):
    a, b = slot("a"), slot("b", UUID, MACHINE_ID)
    nodes = [node("node-a"), node("node-b", ready=ready)]
    found = IdentityChecker.from_lists([a, b], nodes).check(a, nodes[0])
    assert found.wrong_machine_message == ""
    assert "slot pool/b" in found.maybe_wrong_message


def test_old_board_of_another_slot_can_be_reused(slot):
    a, b = slot("a"), slot("b", UUID, MACHINE_ID)
    nodes = [node("node-a"), node("node-b", OTHER_UUID, OTHER_MACHINE_ID)]
    found = IdentityChecker.from_lists([a, b], nodes).check(a, nodes[0])
    assert (found.wrong_machine_message, found.maybe_wrong_message) == ("", "")


def test_identity_on_two_ready_nodes_is_reported_as_shared(slot):
    a, b = slot("a"), slot("b", UUID, MACHINE_ID)
    nodes = [node("node-a"), node("somewhere")]
    found = IdentityChecker.from_lists([a, b], nodes).check(a, nodes[0])
    assert found.wrong_machine_message == ""
    assert "systemUUID" in found.shared_ids_message
    assert "machineID" in found.shared_ids_message
    assert (
        IdentityChecker.from_lists([a, b], [nodes[0], node("c", OTHER_UUID, MACHINE_ID, "Unknown")])
        .check(a, nodes[0])
        .shared_ids_message
        == ""
    )


def test_identity_recorded_by_two_slots_identifies_neither(slot):
    slots = [slot("a", UUID, MACHINE_ID), slot("b", UUID, MACHINE_ID), slot("c")]
    for entry in slots:
        assert (
            IdentityChecker.from_lists(slots, []).check(entry, node(f"node-{entry.name}")).wrong_machine_message == ""
        )


def test_missing_node_is_not_wrong_machine(slot):
    assert (
        IdentityChecker.from_lists([slot("a", UUID, MACHINE_ID)], []).check(slot("b"), None).wrong_machine_message == ""
    )


def test_swapped_machines_are_both_reported(slot):
    slots = [slot("a", UUID, MACHINE_ID), slot("b", OTHER_UUID, OTHER_MACHINE_ID)]
    nodes = [node("node-a", OTHER_UUID, OTHER_MACHINE_ID), node("node-b", UUID, MACHINE_ID)]
    machines = IdentityChecker.from_lists(slots, nodes)
    assert "reports the hardware IDs of slot pool/a" in machines.check(slots[0], nodes[0]).wrong_machine_message
    assert "reports the hardware IDs of slot pool/b" in machines.check(slots[1], nodes[1]).wrong_machine_message


def test_match_is_ignored_if_other_slot_has_new_unknown_machine(slot):
    slots = [slot("a", UUID, MACHINE_ID), slot("b", OTHER_UUID, OTHER_MACHINE_ID)]
    nodes = [node("node-a", "9" * 8 + UUID[8:], "7" * 31 + "8"), node("node-b", UUID, MACHINE_ID)]
    assert IdentityChecker.from_lists(slots, nodes).check(slots[1], nodes[1]).wrong_machine_message == ""


@pytest.mark.parametrize(
    ("own_ready", "other_ready", "uuid", "machine", "shared", "machine_id_shared"),
    [
        ("True", "True", OTHER_UUID, MACHINE_ID, True, True),
        ("True", "True", UUID, OTHER_MACHINE_ID, True, False),
        ("True", "False", UUID, MACHINE_ID, False, False),
        ("True", "Unknown", UUID, MACHINE_ID, False, False),
        ("True", None, UUID, MACHINE_ID, False, False),
        ("False", "True", UUID, MACHINE_ID, False, False),
    ],
)
def test_identity_is_shared_only_between_ready_nodes(
    slot, own_ready, other_ready, uuid, machine, shared, machine_id_shared
):
    nodes = [node("node-a", ready=own_ready), node("other", uuid, machine, other_ready)]
    found = IdentityChecker.from_lists([], nodes).check(slot("a"), nodes[0])
    assert bool(found.shared_ids_message) == shared
    assert found.machine_id_shared == machine_id_shared


@pytest.mark.parametrize(
    ("own", "others", "other_node_name"),
    [
        (None, [node("x")], "x"),
        (node("node-a", ready="Unknown"), [node("x")], "x"),
        (node("node-a", ready="False"), [node("x")], ""),
        (None, [node("x", ready="Unknown")], ""),
        (None, [node("x", ready="False")], ""),
        (None, [node("x"), node("y", ready="Unknown")], "x"),
        (None, [node("x"), node("y")], ""),
        (None, [node("x", UUID, OTHER_MACHINE_ID)], ""),
        (None, [node("x"), node("y", OTHER_UUID, MACHINE_ID)], "x"),
    ],
)
def test_machine_is_found_under_another_name_only_on_a_single_ready_node(slot, own, others, other_node_name):
    a = slot("a", UUID, MACHINE_ID)
    assert IdentityChecker.from_lists([a], others).check(a, own) == IdentityCheck(other_node_name=other_node_name)


@pytest.mark.parametrize(
    ("other_nodes", "state"), [([], "does not exist"), ([node("node-b", ready="Unknown")], "has no heartbeat")]
)
def test_wrong_machine_message_gives_the_state_of_its_own_node(slot, other_nodes, state):
    slots, own = [slot("a"), slot("b", UUID, MACHINE_ID)], node("node-a")
    assert (
        IdentityChecker.from_lists(slots, other_nodes)
        .check(slots[0], own)
        .wrong_machine_message.endswith(f"and that slot's node node-b {state}")
    )


def test_uuid_is_stored_in_one_byte_order_and_machine_id_is_not_reordered():
    assert reported_identity(node("a", UUID, UUID)) == MachineIdentity(
        "44454c4c420010358052b4c04f5a3132", "4c4c4544004235108052b4c04f5a3132"
    )
    assert reported_identity(node("a", "01", "ab" * 100)) == MachineIdentity("01", "ab" * 64)
