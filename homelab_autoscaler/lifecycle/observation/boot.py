"""Recognizes a new boot, and decides what a boot without a claim means. See docs/design/boots.md.

`current_records` applies the latest observation to the stored records. The slot controller stores the result, and all
decisions use it even before it is stored. Nothing here writes.
"""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.claim.transitions import is_deleted_by_user
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.boot_record import Boot, stored_boot
from homelab_autoscaler.slot.power_off_command import Outcome, PowerOffCommand

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.slot_objects import SlotObjects
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.record import Record

_NO_NODE: Final = "none"
_STARTUP_REFRESH: Final = timedelta(seconds=30)


class Records(NamedTuple):
    """What the operator remembers about a machine's power."""

    boot: Boot
    command: PowerOffCommand

    def changes(self, slot: Node) -> dict[str, str | None]:
        """Return the annotation changes that store the records. An empty record is written only over an old value."""
        stored = slot.metadata.annotations
        records: list[Record] = [record for record in self if record != type(record)() or record.annotation in stored]
        return {key: text for record in records for key, text in type(record).changes(slot, record).items()}


def current_records(objects: SlotObjects, *, has_resumed: bool = False) -> Records:
    """Return the slot's records after the latest observation. `has_resumed` is evidence from the kubelet's Lease."""
    now, command = objects.now.replace(microsecond=0), _stored_command(objects)
    boot, claim = stored_boot(objects.slot, objects.claims, command), objects.owning_claim
    is_running = objects.is_running and not objects.is_foreign_node
    if is_running and Boot.parse(objects.slot.metadata.annotations.get(Boot.annotation, "")) is None:
        # The slot is new, or its record is lost. In doubt, the boot began without a claim.
        is_manual = claim is None or claim.status.power_requested_at is None
        boot = replace(boot, id=_boot_id(objects), since=now, manual=is_manual)
        drained_at = drain_taint_time(objects.node) if objects.node else None
        if drained_at and drained_at <= (objects.slot.metadata.creation_timestamp or now):
            command = PowerOffCommand(Outcome.UNKNOWN, now)  # A deleted slot leaves its taint after a command.
    elif is_running and (has_resumed or boot.since is None or _is_new_boot(objects, boot, command)):
        boot, command = _new_boot(objects, boot, command)
    if command.may_take_effect:
        command = replace(command, at=command.at or now)
    elif objects.power is PowerState.ON:
        boot = boot.without_startup()  # The machine was only disconnected or asleep.
    has_owner = boot.has_owner or (objects.is_reclaimable and (is_running or bool(boot.claim_uid)))
    boot = replace(boot, has_owner=has_owner)
    return Records(replace(boot, manual=boot.manual and not _is_manual_boot_ended(objects, boot)), command)


def _stored_command(objects: SlotObjects) -> PowerOffCommand:
    """Return the slot's record. If a tool has removed it, the Job of a released claim still shows its success."""
    claim = objects.owning_claim if PowerOffCommand.annotation not in objects.slot.metadata.annotations else None
    job = next((job for job in objects.jobs if claim and job.name == claim.status.shutdown_job_name), None)
    if job is None or not job.succeeded:
        return PowerOffCommand.read(objects.slot)
    return PowerOffCommand(Outcome.SENT, job.status.completion_time)


def _boot_id(objects: SlotObjects) -> str:
    if objects.node is not None:
        return objects.node.status.node_info.boot_id[:MAX_TEXT_LENGTH]
    return format_time(objects.observation.since) if objects.observation.since else ""


def _is_new_boot(objects: SlotObjects, boot: Boot, command: PowerOffCommand) -> bool:
    node = objects.node
    return _boot_id(objects) != boot.id if node is None else is_new_boot(objects.slot, node, boot, command)


def is_new_boot(slot: Node, node: CoreNode, boot: Boot, command: PowerOffCommand) -> bool:
    """Return whether the Node has another boot ID, or has returned after a command that can keep the boot ID.

    A heartbeat that merely comes back is no new boot, because the machine may only have been disconnected.
    """
    if node.status.node_info.boot_id[:MAX_TEXT_LENGTH] != boot.id:
        return True
    if not command.may_take_effect or not command.node_before:
        return False
    if not command.node_before.startswith(node.uid):
        return True
    # A user's script can do anything, but the Ready condition also changes during a slow shutdown.
    may_sleep = slot.may_suspend or (command.succeeded and slot.spec.shutdown_pod_spec is not None)
    if not command.last_heartbeat and (command.is_stopping or not may_sleep):
        return False
    # A kubelet that restarts on resume first reports Ready=False. So does one that is about to shut down.
    ready = node.condition("Ready")
    is_starting = slot.may_suspend and ready is not None and "node is shutting down" not in ready.message
    return node_marker(node, "True", *(("False",) if is_starting else ())) not in {"", command.node_before}


def node_marker(node: CoreNode | None, *statuses: str) -> str:
    """Return the value for `PowerOffCommand.node_before`, or "" unless the Ready condition has one of the statuses."""
    if node is None:
        return _NO_NODE
    ready = node.condition("Ready")
    changed_at = ready.last_transition_time if ready is not None and ready.status in statuses else None
    return f"{node.uid}/{format_time(changed_at)}" if changed_at else ""


def _new_boot(objects: SlotObjects, old: Boot, command: PowerOffCommand) -> Records:
    now, claim, boot_id = objects.now.replace(microsecond=0), objects.live_claim, _boot_id(objects)
    # The operator may have been down since the boot. The time is from the machine's clock, so it may be wrong.
    came_up_at, earliest = (
        objects.observation.since or now,
        max(filter(None, (old.since, old.startup_at)), default=None),
    )
    came_up_at = came_up_at if (earliest or now) <= came_up_at <= now else now
    follows_startup = old.startup_until is not None and came_up_at <= old.startup_until
    if claim and claim.status.ready_at and not follows_startup:  # A reboot changes nothing.
        return Records(replace(old.without_startup(), id=boot_id, since=old.since or now), PowerOffCommand())
    is_manual = not follows_startup and not (claim and (claim.metadata.creation_timestamp or now) <= came_up_at)
    sent_at = now if objects.has_begun_shutdown_job else command.at
    restart_time = timedelta(seconds=objects.power_off_wait + objects.slot.spec.startup_timeout)
    is_restart = is_manual and sent_at is not None and came_up_at <= sent_at + restart_time
    restarts = old.immediate_restarts + 1 if is_restart and command.outcome is not Outcome.ALREADY_OFF else 0
    boot = replace(old.without_startup(), id=boot_id, since=now, manual=is_manual, has_owner=False)
    # A device's delayed stop can hit the new boot, unless the device has finished or a later startup has cancelled it.
    is_cancelled = command.last_heartbeat or (old.startup_at and command.at and old.startup_at >= command.at)
    stop_at = None if is_cancelled else command.delayed_stop_at(objects.slot, objects.node)
    kept = PowerOffCommand(Outcome.UNKNOWN, command.at) if stop_at and now < stop_at else PowerOffCommand()
    return Records(replace(boot, immediate_restarts=restarts), kept)


def _is_manual_boot_ended(objects: SlotObjects, boot: Boot) -> bool:
    """Return whether a user has ended the special treatment of a boot without a claim."""
    claim, since = objects.owning_claim, boot.since or objects.now
    ends = (claim.metadata.deletion_timestamp, claim.status.finished_at) if claim else ()
    ended_at = min(filter(None, ends), default=None)
    claim = None if ended_at and ended_at <= since else claim  # That claim belongs to an earlier boot.
    if claim and (objects.keep_off or objects.has_kill_switch_on or objects.is_tested_off):
        return True
    if boot.has_owner:
        return False
    is_adopted = objects.stored_requests.adopted or objects.stored_requests.untested
    return is_adopted or bool(claim and is_deleted_by_user(claim))


def with_startup(boot: Boot, objects: SlotObjects, settings: Settings) -> Boot:
    """Return the record to store before a startup is sent, so that the next boot counts as the operator's."""
    provision_time = objects.group.spec.max_node_provision_time if objects.group else None
    window = timedelta(seconds=settings.boot_window(provision_time, objects.slot.spec.startup_timeout))
    now = objects.now.replace(microsecond=0)
    # A write in each retry of a startup would trigger the next retry at once.
    is_current = boot.startup_at is not None and abs(now - boot.startup_at) < _STARTUP_REFRESH
    return boot if is_current else replace(boot, startup_at=now, startup_until=now + window)
