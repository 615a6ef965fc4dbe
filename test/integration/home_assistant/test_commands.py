"""Commands in situations that a test with a broker cannot bring about reliably."""

from contextlib import closing
from datetime import timedelta

import pytest

from homelab_api.v2alpha1 import Node, SlotPhase
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.home_assistant.commands import MAX_COMMAND_AGE, Command, CommandRunner
from homelab_autoscaler.home_assistant.devices import HomeAssistantDevice, Switch
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.requests import StoredRequests
from kube_sandbox.apiserver import Fault


def run(lab, cached, switch, payload=b"ON", *, age=0):
    """Turn on a switch of a device that was built from `cached`."""
    received_at = lab.pool.clock.monotonic() - age
    command = Command.parse(
        HomeAssistantDevice(cached, {}, {}), switch, payload, retained=False, received_at=received_at
    )
    return CommandRunner(Actor(lab.pool.client, lab.pool.clock), timedelta(hours=1)).run(command)


def test_command_that_waited_too_long_is_rejected(lab):
    assert "waited too long" in run(lab, lab.slot, Switch.KEEP_ON, age=MAX_COMMAND_AGE + 1)
    assert StoredRequests.read(lab.slot).on is None


@pytest.mark.parametrize("switch", [Switch.KEEP_ON, Switch.RECLAIM])
def test_command_for_a_deleted_slot_leaves_a_new_slot_with_its_name(lab, switch):
    cached = lab.slot
    lab.pool.delete_slot(lab.machine)
    lab.pool.create_slot(lab.machine, "another-node", killIfCommands=["steam"])
    assert "deleted and created again" in run(lab, cached, switch)
    assert (StoredRequests.read(lab.slot).on, find_reclaim(lab.pool.client, cached)) == (None, None)


def test_keep_off_with_an_end_is_changed_by_neither_keep_on_nor_a_repeated_command(lab):
    assert run(lab, lab.slot, Switch.KEEP_OFF, b"2h").startswith("Done")
    record = StoredRequests.read(lab.slot)
    assert round((record.off.until - lab.pool.clock.now()) / timedelta(hours=1)) == 2
    assert "Turn off the switch Keep off first" in run(lab, lab.slot, Switch.KEEP_ON)
    assert "nothing to change" in run(lab, lab.slot, Switch.KEEP_OFF)
    assert "nothing to change" in run(lab, lab.slot, Switch.KEEP_ON, b"OFF")
    for payload in (b"0s", b"9999h", b"\xff", b"9" * 9999 + b"h"):
        assert "the payload must be" in run(lab, lab.slot, Switch.KEEP_OFF, payload)
    assert StoredRequests.read(lab.slot) == record


def test_machine_that_has_just_lost_its_owner_is_not_reclaimed(lab):
    cached = lab.slot
    lab.pool.client.patch(Node, lab.machine, lab.pool.namespace, MergePatch({"spec": {"killIfCommands": None}}))
    assert "no longer has an owner" in run(lab, cached, Switch.RECLAIM)
    assert find_reclaim(lab.pool.client, cached) is None


def test_reclaimed_machine_can_be_claimed_only_after_its_return(lab):
    lab.pool.reclaim(lab.machine)
    with closing(lab.manager()):
        lab.pool.until("the slot is reclaimed", lambda: lab.slot.status.phase is SlotPhase.RECLAIMED)
    assert "it is reclaimed. Return it first" in run(lab, lab.slot, Switch.KEEP_ON)
    assert StoredRequests.read(lab.slot).on is None
    lab.pool.return_machine(lab.machine)  # The operator has stopped, so the slot keeps its phase.
    assert run(lab, lab.slot, Switch.KEEP_ON).startswith("Done")
    assert StoredRequests.read(lab.slot).on


@pytest.mark.parametrize(("code", "verdict"), [(403, "Rejected"), (500, "Failed"), (504, "Failed")])
def test_command_is_reported_as_rejected_only_if_it_had_no_effect(lab, world, code, verdict):
    world.add_fault(Fault(kind="error", verb="create", code=code, namespace=lab.pool.namespace))
    result = run(lab, lab.slot, Switch.RECLAIM)
    world.clear_faults()
    assert result.startswith(verdict)


def store(lab, text):
    patch = MergePatch({"metadata": {"annotations": {StoredRequests.annotation: text}}})
    lab.pool.client.patch(Node, lab.machine, lab.pool.namespace, patch)


def test_turning_off_keep_on_leaves_the_other_requests(lab):
    store(lab, '{"adopted":true,"on":{}}')
    assert "is still requested by its adoption" in run(lab, lab.slot, Switch.KEEP_ON, b"OFF")
    assert StoredRequests.read(lab.slot) == StoredRequests(adopted=True)


def test_keep_on_does_not_replace_an_unreadable_record(lab):
    store(lab, '{"off":{"until":"tomorrow"}}')
    assert run(lab, lab.slot, Switch.KEEP_ON).startswith("Rejected")
    assert "tomorrow" in lab.slot.metadata.annotations[StoredRequests.annotation]
