"""Disables a machine's schedule on reclaim, and decides when the machine returns automatically.

One patch sets an `enabled` field to false, and annotations that identify the reclaim request and that field. The field
is `spec.schedule.enabled` for an inline schedule, and `spec.enabled` otherwise. If the schedule is later enabled
while the annotations are present, a user has re-enabled it, and the machine returns. This is an "automatic return".
Repeated automatic returns use an increasing delay, because the process that caused the reclaim may still be running and
would trigger it again.

There are three exceptions. Enabling the schedule never ends a manual reclaim, because a GitOps tool may reapply
`enabled: true` every minute. A machine that counts as reclaimed only because its owner powered it on returns when its
next window opens. Replacing an inline schedule with a reference can reset `spec.schedule.enabled`, so such a machine
must be returned explicitly.

A ScheduledMachine refers to a slot or creates a Cluster API ("capi") machine. For both, the functions here compute the
reclaim record, `status.reclaim`. Its `handled_at` is None until the reclaim is complete, `returned_at` is set once an
automatic return is counted in `returns`, and `by_hand` marks the manual reclaim of a Cluster API machine.

See docs/design/reclaim.md. The design follows the emergency reclaim documentation of the finos/5-spot project, sections
"Why the exit is Disabled, not Pending" and "User-facing re-enable flow".
"""

import json
from contextlib import suppress
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition, sanitize_message
from homelab_api.fivespot.v1beta1 import (
    ANNOTATION_RECLAIM_DISABLED,
    ANNOTATION_RECLAIM_DISABLED_FIELD,
    ANNOTATION_RETURN_NOW,
    EnabledField,
    MachineCondition,
    MachineReason,
    ReclaimStatus,
    ScheduledMachine,
    enabled_patch,
)
from homelab_api.meta import Condition, format_time
from homelab_api.v2alpha1 import NodeReclaim, ReclaimSource
from homelab_autoscaler.runtime import MergePatch, NotFoundError, patch_metadata
from homelab_autoscaler.slot.reclaim_request import recorded_request

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.slot.reclaim_request import ReclaimRequest

RECLAIM_ANNOTATIONS: Final = (ANNOTATION_RECLAIM_DISABLED, ANNOTATION_RECLAIM_DISABLED_FIELD)
"""The annotations that a reclaim adds to a ScheduledMachine. A return removes them."""


class ScheduleDisabler:
    """Disables a schedule once per reclaim request. No other controller code disables schedules."""

    def __init__(self, client: Client, recorder: EventRecorder) -> None:
        self._client = client
        self._events = recorder

    def disable(self, machine: ScheduledMachine, request_id: str, reason: str) -> None:
        """Disable the schedule and annotate it with the request, unless that was already done for this request.

        Args:
            machine: The ScheduledMachine. Its resourceVersion is a precondition of the patch.
            request_id: The identity of the reclaim request.
            reason: The reason given in the request.

        Raises:
            ConflictError: The ScheduledMachine has changed since it was read.
        """
        if machine.deleting or machine.metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED) == request_id:
            return
        earlier_field = field_disabled_by_reclaim(machine)
        field = earlier_field or (EnabledField.SPEC if machine.spec.schedule.is_reference else EnabledField.SCHEDULE)
        is_disabled_by_user = earlier_field is None and field in machine.spec.disabled_fields
        annotations = {
            ANNOTATION_RECLAIM_DISABLED: request_id,
            ANNOTATION_RECLAIM_DISABLED_FIELD: "" if is_disabled_by_user else field,
            **_return_now_removal(machine),
        }
        try:
            patch_metadata(self._client, machine, {"annotations": annotations}, **enabled_patch([field], enabled=False))
        except NotFoundError:
            return
        text = f"a reclaim disabled the schedule ({reason}). To enable it, run `{reenable_command(machine, field)}`"
        self._events.event(machine, "Warning", MachineReason.RECLAIM_DISABLED_SCHEDULE, text)

    def clear_annotations(self, machine: ScheduledMachine) -> None:
        """Remove the reclaim annotations from the ScheduledMachine when the machine returns."""
        body = {
            "metadata": {
                "uid": machine.uid,
                "annotations": {**dict.fromkeys(RECLAIM_ANNOTATIONS), **_return_now_removal(machine)},
            }
        }
        with suppress(NotFoundError):
            self._client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch(body))


def _return_now_removal(machine: ScheduledMachine) -> dict[str, None]:
    """Return the patch entry that removes the return-now annotation, if the ScheduledMachine has it.

    A user sets that annotation to return a Cluster API machine without delay. It must not affect a later reclaim.
    """
    return {ANNOTATION_RETURN_NOW: None} if ANNOTATION_RETURN_NOW in machine.metadata.annotations else {}


def _recorded_field(machine: ScheduledMachine) -> str:
    """Return the field that the last reclaim set to false, or "" if there is none."""
    annotations = machine.metadata.annotations
    return annotations.get(ANNOTATION_RECLAIM_DISABLED_FIELD, "") if ANNOTATION_RECLAIM_DISABLED in annotations else ""


def field_disabled_by_reclaim(machine: ScheduledMachine) -> EnabledField | None:
    """Return the field that is still false because of a reclaim, or None. A return enables only this field."""
    record = machine.status.reclaim
    if record is not None and record.returned_at is not None and _was_disabled_by(machine, record, ""):
        return None  # The automatic return of a slot keeps the annotations, so a user has disabled it since.
    return next((field for field in machine.spec.disabled_fields if field == _recorded_field(machine)), None)


def _was_schedule_replaced(machine: ScheduledMachine) -> bool:
    """Return whether the inline schedule that a reclaim disabled has since been replaced with a reference."""
    return machine.spec.schedule.is_reference and _recorded_field(machine) == EnabledField.SCHEDULE


def was_reenabled(machine: ScheduledMachine) -> bool:
    """Return whether the schedule was enabled again after a reclaim disabled it."""
    was_disabled = ANNOTATION_RECLAIM_DISABLED in machine.metadata.annotations
    return was_disabled and machine.spec.is_enabled and not _was_schedule_replaced(machine)


def reenable_command(machine: ScheduledMachine, field: EnabledField) -> str:
    """Return the command that a user can run to resume the schedule after a reclaim has set `field` to false."""
    if (machine.status.reclaim is not None and machine.status.reclaim.by_hand) or _was_schedule_replaced(machine):
        return f"homelab-autoscaler return sm/{machine.name} --namespace {machine.namespace}"
    patch = json.dumps(enabled_patch([field], enabled=True), separators=(",", ":"))
    return f"kubectl patch -n {machine.namespace} scheduledmachine {machine.name} --type merge -p '{patch}'"


_RETURN_DELAYS: Final = tuple(timedelta(minutes=minutes) for minutes in (0, 1, 2, 4, 8, 16, 30))
"""Minimum time from a reclaim to the automatic return, indexed by the number of recent returns."""
_DELAY_RESET_AFTER: Final = timedelta(hours=1)
"""The return delay is reset if the previous reclaim was handled longer ago than this."""


def slot_reclaim_status(
    machine: ScheduledMachine, reclaim: NodeReclaim, node_name: str, now: datetime
) -> ReclaimStatus:
    """Return `status.reclaim` for a completed slot reclaim. An existing record of the same request is kept.

    A NodeReclaim without a request counts as requested when it was created.
    """
    previous, node_uid = machine.status.reclaim, reclaim.spec.node_uid
    requested_at = recorded_request(reclaim).requested_at or format_time(reclaim.metadata.creation_timestamp or now)
    if previous is not None and (previous.node_uid, previous.requested_at) == (node_uid, requested_at):
        return previous
    return ReclaimStatus(
        node_name=node_name,
        node_uid=node_uid,
        reason=sanitize_message(reclaim.spec.reason),
        requested_at=requested_at,
        handled_at=now,
        returns=_recent_return_count(machine, now),
    )


def _recent_return_count(machine: ScheduledMachine, now: datetime) -> int:
    """Return the number of automatic returns that a new reclaim inherits from the previous one."""
    previous = machine.status.reclaim
    if previous is None or previous.handled_at is None:
        return 0
    return previous.returns if now < previous.handled_at + _DELAY_RESET_AFTER else 0


def _was_disabled_by(machine: ScheduledMachine, record: ReclaimStatus, reclaim_uid: str) -> bool:
    """Return whether the reclaim-disabled annotation names this reclaim.

    The annotation holds the request ID, or the NodeReclaim's UID if that was created without a request.
    """
    request_id = f"{record.node_uid}/{record.requested_at}"
    return machine.metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED) in {request_id, reclaim_uid}


def with_disabled_generation(machine: ScheduledMachine, record: ReclaimStatus, reclaim_uid: str = "") -> ReclaimStatus:
    """Return the record with `disabledGeneration` set, once the ScheduledMachine has this reclaim's annotation.

    The field remembers that the schedule was disabled, even after a user removes the annotation. `reclaim_uid` is the
    UID of the slot's NodeReclaim, or "" for a Cluster API machine.
    """
    if record.disabled_generation is not None or not _was_disabled_by(machine, record, reclaim_uid):
        return record
    return record.model_copy(update={"disabled_generation": machine.metadata.generation})


def is_capi_reclaimed(machine: ScheduledMachine) -> bool:
    """Return whether a Cluster API machine is being reclaimed, or was reclaimed and has not returned yet."""
    record = machine.status.reclaim
    if record is None:
        return False
    return record.handled_at is None or ANNOTATION_RECLAIM_DISABLED in machine.metadata.annotations


def needs_explicit_return(machine: ScheduledMachine) -> bool:
    """Return whether a Cluster API machine is reclaimed, and enabling its schedule does not return it.

    That is the case if the request came from a user and not from the agent, which is recorded as
    `status.reclaim.byHand`, or if the schedule was replaced.
    """
    record = machine.status.reclaim
    if record is None or ANNOTATION_RETURN_NOW in machine.metadata.annotations:
        return False
    return is_capi_reclaimed(machine) and (bool(record.by_hand) or _was_schedule_replaced(machine))


def return_delayed_condition(until: datetime) -> Condition:
    """Return the Scheduled condition for a machine whose return is delayed."""
    text = f"returns at {format_time(until)}, because the machine was reclaimed recently"
    return new_condition(MachineCondition.SCHEDULED, False, MachineReason.RETURN_BACKOFF, text)


def with_return_count_reset(machine: ScheduledMachine) -> ReclaimStatus | None:
    """Return `status.reclaim` with the return count reset after a manual return, or None if nothing changes.

    A manual return is recognized by the missing reclaim-disabled annotation. The automatic return of a slot leaves that
    annotation in place.
    """
    record = machine.status.reclaim
    if record is None or not record.returns or ANNOTATION_RECLAIM_DISABLED in machine.metadata.annotations:
        return None
    return record.model_copy(update={"returns": 0})


def capi_return_time(machine: ScheduledMachine) -> datetime | None:
    """Return when a Cluster API machine with a re-enabled schedule may return, or None if no return is pending."""
    record = machine.status.reclaim
    if record is None or record.handled_at is None or not was_reenabled(machine):
        return None
    return record.handled_at + _return_delay(record)


def with_return_counted(record: ReclaimStatus, now: datetime) -> ReclaimStatus | None:
    """Return the record with an automatic return counted, or None if it is already counted.

    Store the result before acting on the return. After a crash, the next manager then continues the return without
    counting it twice.
    """
    if record.returned_at is not None:
        return None
    return record.model_copy(update={"returned_at": now, "returns": record.returns + 1})


def _return_delay(record: ReclaimStatus) -> timedelta:
    """Return the minimum time from the reclaim to the return, based on the number of earlier returns."""
    earlier_returns = record.returns
    if record.returned_at is not None:
        earlier_returns -= 1  # The current return is already counted.
    return _RETURN_DELAYS[max(0, min(earlier_returns, len(_RETURN_DELAYS) - 1))]


def new_capi_reclaim_status(machine: ScheduledMachine, request: ReclaimRequest, now: datetime) -> ReclaimStatus:
    """Return the initial `status.reclaim` of a Cluster API machine. Store it before acting on the request."""
    return ReclaimStatus(
        node_name=request.node,
        node_uid=request.node_uid,
        reason=request.reason,
        by_hand=request.manual or None,
        requested_at=request.requested_at,
        returns=_recent_return_count(machine, now),
    )


def slot_return_time(
    machine: ScheduledMachine, reclaim: NodeReclaim, record: ReclaimStatus, *, window_requests_machine: bool
) -> datetime | None:
    """Return when a slot's machine returns automatically, or None if no automatic return is pending.

    Args:
        machine: The slot's ScheduledMachine.
        reclaim: The slot's NodeReclaim.
        record: The result of `slot_reclaim_status`.
        window_requests_machine: Whether a window is open in which the schedule would claim the machine.
    """
    handled_at = record.handled_at
    if handled_at is None:
        return None
    if reclaim.spec.source is ReclaimSource.POWER_BUTTON:  # The owner only powered the machine on.
        return handled_at if window_requests_machine else None
    if reclaim.spec.source is not ReclaimSource.AGENT or not was_reenabled(machine):
        return None
    if not _was_disabled_by(machine, record, reclaim.uid):
        return None
    return handled_at + _return_delay(record)
