"""Commands in situations that a test with a broker cannot bring about reliably."""

from contextlib import closing
from datetime import timedelta

import pytest

from homelab_api.core import Lease
from homelab_api.v2alpha1 import Node, SlotPhase
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_off, set_on
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.home_assistant.commands import MAX_COMMAND_AGE, Command, CommandRunner
from homelab_autoscaler.home_assistant.devices import Control, HomeAssistantDevice
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.requests import Auto, Mode, StoredRequests, current_mode
from kube_sandbox.apiserver import Fault


def run(lab, cached, control, payload=b"ON", *, age=0, offers_off=True):
    """Send a command to a device that was built from `cached`."""
    device, received_at = HomeAssistantDevice(cached, {}, {}, offers_off), lab.pool.clock.monotonic() - age
    command = Command.parse(device, control, payload, retained=False, received_at=received_at)
    return CommandRunner(Actor(lab.pool.client, lab.pool.clock), timedelta(hours=1)).run(command)


def mode_and_hours(lab):
    now = lab.pool.clock.now()
    mode, until = current_mode(lab.slot, now)
    return mode, until and round((until - now) / timedelta(hours=1))


def test_command_that_waited_too_long_is_rejected(lab):
    assert "waited too long" in run(lab, lab.slot, Control.MODE, b"on", age=MAX_COMMAND_AGE + 1)
    assert StoredRequests.read(lab.slot).on is None


@pytest.mark.parametrize(("control", "payload"), [(Control.MODE, b"on"), (Control.RECLAIM, b"ON")])
def test_command_for_a_deleted_slot_leaves_a_new_slot_with_its_name(lab, control, payload):
    cached = lab.slot
    lab.pool.delete_slot(lab.machine)
    lab.pool.create_slot(lab.machine, "another-node", killIfCommands=["steam"])
    assert "deleted and created again" in run(lab, cached, control, payload)
    assert (StoredRequests.read(lab.slot).on, find_reclaim(lab.pool.client, cached)) == (None, None)


@pytest.mark.parametrize(("mode", "action"), [(Mode.ON, set_on), (Mode.OFF, set_off)])
def test_selecting_the_current_mode_keeps_its_end(lab, mode, action):
    action(Actor(lab.pool.client, lab.pool.clock), lab.slot, lab.pool.clock.now() + timedelta(hours=2))
    assert "nothing to change" in run(lab, lab.slot, Control.MODE, mode.encode())
    assert mode_and_hours(lab) == (mode, 2)


def test_wake_for_neither_shortens_on_nor_replaces_off(lab):
    for control, payload, expected in (
        (Control.WAKE_FOR, b"120m", ("on", 2)),
        (Control.WAKE_FOR, b"60m", ("on", 2)),
        (Control.WAKE_FOR, b"180m", ("on", 3)),
        (Control.MODE, b"off", ("off", None)),
        (Control.WAKE_FOR, b"60m", ("off", None)),
        (Control.MODE, b"on", ("on", None)),
        (Control.WAKE_FOR, b"60m", ("on", None)),
    ):
        run(lab, lab.slot, control, payload)
        assert mode_and_hours(lab) == expected


def test_wake_button_stores_a_request_and_keeps_the_mode(lab):
    assert "the payload must be PRESS" in run(lab, lab.slot, Control.WAKE, b"on")
    assert StoredRequests.read(lab.slot).wake is None
    assert run(lab, lab.slot, Control.WAKE, b"PRESS").startswith("Done (Wake)")
    assert StoredRequests.read(lab.slot).wake is not None
    assert mode_and_hours(lab) == ("auto", None)


def test_invalid_duration_is_rejected(lab):
    for payload in (b"0m", b"9999h", b"30", b"\xff", b"9" * 9999 + b"h"):
        assert "the duration must be" in run(lab, lab.slot, Control.WAKE_FOR, payload)
    assert mode_and_hours(lab) == ("auto", None)


def test_off_is_neither_set_nor_replaced_unless_it_is_offered(lab):
    cached = lab.slot
    assert "homeAssistant.controls.modeOff" in run(lab, cached, Control.MODE, b"off", offers_off=False)
    assert mode_and_hours(lab) == ("auto", None)
    store(lab, '{"off":{"by":"alice"}}')
    for payload in (b"on", b"auto"):
        assert "is set to off by alice" in run(lab, cached, Control.MODE, payload, offers_off=False)
    assert mode_and_hours(lab) == ("off", None)


def test_result_without_an_operator_begins_with_that_and_says_what_was_stored(lab):
    # The operator of an earlier test counts as running for some seconds after it has stopped.
    for lease in lab.pool.client.list(Lease, field_selector=f"metadata.name={LEADER_LEASE}").items:
        lab.pool.client.delete(Lease, lease.name, lease.namespace)
    result = run(lab, lab.slot, Control.RECLAIM)
    assert result.startswith(f"Done (Reclaim): nothing happens to {lab.machine} now, because ")
    assert result.endswith(f"the reclaim of {lab.machine} is stored")


def test_machine_that_has_just_lost_its_owner_is_not_reclaimed(lab):
    cached = lab.slot
    lab.pool.client.patch(Node, lab.machine, lab.pool.namespace, MergePatch({"spec": {"killIfCommands": None}}))
    assert "no longer has an owner" in run(lab, cached, Control.RECLAIM)
    assert find_reclaim(lab.pool.client, cached) is None


def test_reclaimed_machine_can_be_set_to_on_only_after_its_return(lab):
    lab.pool.reclaim(lab.machine)
    with closing(lab.manager()):
        lab.pool.until("the slot is reclaimed", lambda: lab.slot.status.phase is SlotPhase.RECLAIMED)
    assert "it is reclaimed. Return it first" in run(lab, lab.slot, Control.MODE, b"on")
    assert StoredRequests.read(lab.slot).on is None
    lab.pool.return_machine(lab.machine)  # The operator has stopped, so the slot keeps its phase.
    assert run(lab, lab.slot, Control.MODE, b"on").startswith("Done")
    assert StoredRequests.read(lab.slot).on


@pytest.mark.parametrize(("code", "verdict"), [(403, "Rejected"), (500, "Failed"), (504, "Failed")])
def test_command_is_reported_as_rejected_only_if_it_had_no_effect(lab, world, code, verdict):
    world.add_fault(Fault(kind="error", verb="create", code=code, namespace=lab.pool.namespace))
    result = run(lab, lab.slot, Control.RECLAIM)
    world.clear_faults()
    assert result.startswith(verdict)


def store(lab, text):
    patch = MergePatch({"metadata": {"annotations": {StoredRequests.annotation: text}}})
    lab.pool.client.patch(Node, lab.machine, lab.pool.namespace, patch)


def test_auto_does_not_end_an_adoption(lab):
    store(lab, '{"adopted":true,"on":{}}')
    assert run(lab, lab.slot, Control.MODE, b"auto").startswith("Done")
    assert StoredRequests.read(lab.slot) == StoredRequests(adopted=True, auto=Auto())


def test_mode_does_not_replace_an_unreadable_record(lab):
    store(lab, '{"off":{"until":"tomorrow"}}')
    assert run(lab, lab.slot, Control.MODE, b"on").startswith("Rejected")
    assert "tomorrow" in lab.slot.metadata.annotations[StoredRequests.annotation]
