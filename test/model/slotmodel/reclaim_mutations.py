"""Mutations that disable the safety checks for reclaimed machines. mutations.py explains how they are used.

A *request* is the Node annotation with which an owner asks for a reclaim. Each key of `RECLAIM_MUTATIONS` states the
behaviour that the mutation breaks.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.claim.transitions import RELEASE_REASONS
from homelab_autoscaler.controllers.reclaim import controller
from homelab_autoscaler.controllers.reclaim import request as owner_request
from homelab_autoscaler.lifecycle import power_on
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
from homelab_autoscaler.lifecycle.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.reclaim import auto_return
from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler, was_reenabled
from homelab_autoscaler.reclaim.leave_job import LeaveJobRunner
from homelab_autoscaler.reclaim.restore import Restorer
from homelab_autoscaler.schedule.backend import slot as slot_backend
from slotmodel.mutations import Mutation

# The names of initial states. They are lookup keys for `scenarios.start` and must match scenarios.py exactly.
OWNED = "an owner's machine"
OFF = "an owner's machine that is off"
IN_USE = "an owner's machine in use"
SCHEDULED = "an owner's machine on schedule"
SCHEDULED_WITH_POD = "an owner's machine on schedule with a pod"
OWNED_AND_RECLAIMED = "an owner's machine that is reclaimed"
RECLAIMED = "a manually reclaimed machine"
JUST_RETURNED = "an owner's machine that has just returned"


def _without_annotation(entry, annotation):
    """Return a copy of the object without one annotation."""
    kept = {key: value for key, value in entry.metadata.annotations.items() if key != annotation}
    return entry.model_copy(update={"metadata": entry.metadata.model_copy(update={"annotations": kept})})


def _ignore_requests(patch):
    """Treat a machine as reclaimed only once a NodeReclaim exists."""
    patch.setattr(SlotSnapshot, "is_reclaimed", property(lambda snapshot: snapshot.reclaim is not None))


def _ignore_request_in_uncached_check(patch):
    """Hide the request annotation from the uncached checks before and after unsuspending."""
    original = UncachedSnapshotReader.read

    def read(self, namespace, name):
        snapshot = original(self, namespace, name)
        if snapshot is None or snapshot.node is None:
            return snapshot
        return replace(snapshot, node=_without_annotation(snapshot.node, names.ANNOTATION_RECLAIM_REQUESTED))

    patch.setattr(UncachedSnapshotReader, "read", read)


def _keep_handled_requests(patch):
    """Leave handled requests on the Node."""
    for module in (owner_request, controller):
        patch.setattr(module, "clear_request", lambda client, node: None)


def _ignore_disabled_annotation(patch):
    """Do not check whether the schedule was already disabled for this request."""
    original = ScheduleDisabler.disable

    def disable(self, machine, request, reason):
        original(self, _without_annotation(machine, ANNOTATION_RECLAIM_DISABLED), request, reason)

    patch.setattr(ScheduleDisabler, "disable", disable)


def _auto_return(when):
    """Return a mutation that automatically returns the machine whenever `when` is true."""

    def due_at(machine, reclaim, status, *, window_requests_machine):
        del reclaim, window_requests_machine
        return status.handled_at if when(machine) else None

    return lambda patch: patch.setattr(slot_backend, "slot_return_time", due_at)


def _require_ready_node(patch):
    """Detect a manual power-on only if the Node is Ready."""
    original = power_on.has_come_on
    patch.setattr(
        power_on, "has_come_on", lambda snapshot, record: snapshot.power is PowerState.ON and original(snapshot, record)
    )


RECLAIM_MUTATIONS = {
    "an automatic return is delayed after a recent return": Mutation(
        lambda patch: patch.setattr(auto_return, "_return_delay", lambda _: timedelta()),
        JUST_RETURNED,
        intents=2,
        faults=0,
        expected_violation="before its pause",
    ),
    "force-deleting a NodeReclaim returns the machine": Mutation(
        lambda patch: patch.setattr(Restorer, "finish_missed_return", lambda *_: False),
        RECLAIMED,
        intents=1,
        faults=0,
        expected_violation="reclaim taint",
        manual_changes=1,
    ),
    "only one Job at a time removes a machine from the cluster": Mutation(
        lambda patch: patch.setattr(LeaveJobRunner, "_is_current_attempt", lambda *_: True),
        OWNED_AND_RECLAIMED,
        intents=1,
        faults=1,
        expected_violation="while Job",
    ),
    "a request counts as a reclaim before its NodeReclaim exists": Mutation(
        _ignore_requests, OWNED, intents=2, faults=0, expected_violation="machine is reclaimed"
    ),
    "the uncached check blocks Jobs for a machine with a request": Mutation(
        _ignore_request_in_uncached_check, OWNED, intents=2, faults=1, expected_violation="machine is reclaimed"
    ),
    "a handled request is removed from the Node": Mutation(
        _keep_handled_requests, OWNED, intents=1, faults=0, expected_violation="stays on its node"
    ),
    "a schedule is disabled only once for each request": Mutation(
        _ignore_disabled_annotation, SCHEDULED_WITH_POD, intents=2, faults=0, expected_violation="a second time"
    ),
    "re-enabling a schedule does not end a manual reclaim": Mutation(
        _auto_return(was_reenabled), SCHEDULED, intents=2, faults=0, expected_violation="a manual reclaim ends"
    ),
    "automatic return requires an enabled schedule": Mutation(
        _auto_return(lambda machine: True), SCHEDULED, intents=1, faults=0, expected_violation="without a user action"
    ),
    "manual power-on reclaims the machine": Mutation(
        lambda patch: patch.setattr(power_on, "has_come_on", lambda *_: False),
        OFF,
        intents=1,
        faults=0,
        expected_violation="works at the machine",
    ),
    "manual power-on is detected on a NotReady node": Mutation(
        _require_ready_node, OFF, intents=1, faults=1, expected_violation="works at the machine"
    ),
    "a machine that its owner powered on before a window stays on after it": Mutation(
        lambda patch: patch.setattr(power_on, "POWER_OFF_REASONS", RELEASE_REASONS),
        IN_USE,
        intents=2,
        faults=0,
        expected_violation="works at the machine",
    ),
    "a new boot ID shows a manual power-on directly after a shutdown": Mutation(
        lambda patch: patch.setattr(power_on, "_boot", lambda node: node.uid),
        OWNED,
        intents=2,
        faults=0,
        expected_violation="works at the machine",
    ),
}
