"""The guards of the product that keep a machine its owner's, as `guards` has the others."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.controllers.reclaim import controller
from homelab_autoscaler.controllers.reclaim import request as owner_request
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
from homelab_autoscaler.lifecycle.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.reclaim import auto_return
from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler, was_reenabled
from homelab_autoscaler.reclaim.leave_job import LeaveJobRunner
from homelab_autoscaler.reclaim.restore import Restorer
from homelab_autoscaler.schedule.backend import slot as slot_backend
from slotmodel.guards import Guard

THEIRS = "an owner's machine"
OFF = "an owner's machine that is off"
IN_USE = "an owner's machine in use"
SCHEDULED = "an owner's machine on schedule"
TAKEN = "an owner's machine that they have taken"
ANYBODYS = "a machine that somebody has taken"
BACK = "an owner's machine that has just returned"


def _without(entry, annotation):
    """An object as it would be without one of its annotations."""
    kept = {key: said for key, said in entry.metadata.annotations.items() if key != annotation}
    return entry.model_copy(update={"metadata": entry.metadata.model_copy(update={"annotations": kept})})


def _requests(patch):
    """Only what was taken down holds a machine."""
    patch.setattr(SlotSnapshot, "is_reclaimed", property(lambda scope: scope.reclaim is not None))


def _second_read(patch):
    """The second read, and the look after a release, do not look for a request."""
    true = UncachedSnapshotReader.read

    def read(this, namespace, name):
        seen = true(this, namespace, name)
        if seen is None or seen.node is None:
            return seen
        return replace(seen, node=_without(seen.node, names.ANNOTATION_RECLAIM_REQUESTED))

    patch.setattr(UncachedSnapshotReader, "read", read)


def _answers(patch):
    """Requests are carried out, and stay on their node."""
    for module in (owner_request, controller):
        patch.setattr(module, "clear_request", lambda client, node: None)


def _marks(patch):
    """Whether a schedule was switched off for a request is not looked up."""
    true = ScheduleDisabler.disable

    def off(this, machine, request, reason):
        true(this, _without(machine, ANNOTATION_RECLAIM_DISABLED), request, reason)

    patch.setattr(ScheduleDisabler, "disable", off)


def _returns(when):
    """A machine returns by itself when it may not."""

    def due_at(machine, taken, status, *, window):
        del taken, window
        return status.handled_at if when(machine) else None

    return lambda patch: patch.setattr(slot_backend, "slot_return_time", due_at)


def _only_ready(patch):
    """Of a node that is not Ready nobody believes that somebody sits there."""
    true = SlotSnapshot.powered_on_by_owner.fget
    patch.setattr(
        SlotSnapshot, "powered_on_by_owner", property(lambda seen: seen.power is PowerState.ON and true(seen))
    )


OWNER_GUARDS = {
    "returns are spaced": Guard(
        lambda patch: patch.setattr(auto_return, "_return_delay", lambda _: timedelta()), BACK, 2, 0, "before its pause"
    ),
    "who takes the NodeReclaim away has given the machine back": Guard(
        lambda patch: patch.setattr(Restorer, "finish_missed_return", lambda *_: False),
        ANYBODYS,
        1,
        0,
        "closed for",
        hands=1,
    ),
    "one try at a time of the Job that leaves the cluster": Guard(
        lambda patch: patch.setattr(LeaveJobRunner, "_is_current_attempt", lambda *_: True), TAKEN, 1, 1, "while Job"
    ),
    "a request counts once it is written": Guard(_requests, THEIRS, 2, 0, "owner's hands"),
    "the request in the second read": Guard(_second_read, THEIRS, 2, 1, "owner's hands"),
    "requests are answered": Guard(_answers, THEIRS, 1, 0, "stays on its node"),
    "a schedule is switched off once for each request": Guard(_marks, SCHEDULED, 2, 0, "a second time"),
    "Git gives nothing back that a hand took": Guard(_returns(was_reenabled), SCHEDULED, 2, 0, "that a hand took"),
    "only who enables the schedule has the machine back": Guard(
        _returns(lambda machine: True), SCHEDULED, 1, 0, "nobody did that"
    ),
    "who switches their machine on has it": Guard(
        lambda patch: patch.setattr(SlotSnapshot, "powered_on_by_owner", False), OFF, 1, 0, "works at the machine"
    ),
    "a node that is not ready may have somebody at it": Guard(_only_ready, OFF, 1, 1, "works at the machine"),
    "a window leaves a machine on that was on before": Guard(
        lambda patch: patch.setattr(slot_backend, "_was_powered_on_by_owner", lambda *_: False),
        IN_USE,
        2,
        0,
        "works at the machine",
    ),
}
