"""The table of all changes to the record of a boot. docs/design/boots.md is generated from it.

The first row whose event, state and condition match applies. Without such a row, the event changes nothing.
"""

from dataclasses import dataclass, replace
from datetime import timedelta
from functools import reduce
from typing import TYPE_CHECKING, Any, Final

from homelab_autoscaler.slot.boot.events import (
    Answer,
    BootFails,
    CheckEnds,
    CommandExpires,
    DeviceReports,
    Event,
    GoesSilent,
    HoldsEnd,
    NewBoot,
    PowerCutChanges,
    Reclaimed,
    Responds,
    ShutdownBegins,
    ShutdownEnds,
    StartupAnswered,
    StartupNotSent,
    StartupSent,
    WakeWhileUp,
)
from homelab_autoscaler.slot.boot.record import (
    RESTART_WINDOW,
    Boot,
    DevicePower,
    Origin,
    Outcome,
    PowerOffCommand,
    Silence,
    State,
)

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.v2alpha1 import Node

_RETRY_WINDOW: Final = timedelta(hours=1)
"""A startup within this time of a failed boot is a retry. That is longer than the pause after three failures."""


# Conditions


def is_repeat_of_outstanding(boot: Boot, event: StartupSent) -> bool:
    """It repeats a startup that is still outstanding."""
    return event.is_repeat and boot.outstanding_startup(event.at) is not None


def is_reported_on(boot: Boot, _event: Event) -> bool:
    """The machine is known to be on."""
    return boot.is_reported_on


def is_for_other_claim(boot: Boot, event: StartupNotSent) -> bool:
    """The stored startup is another claim's."""
    return boot.startup is None or boot.startup.claim_uid != event.claim_uid


def may_have_been_on(boot: Boot, _event: Event) -> bool:
    """The machine was silent before, and not reported off."""
    return boot.silence is not None and boot.device is not DevicePower.OFF


def was_already_on(_boot: Boot, event: StartupAnswered) -> bool:
    """The answer is "already on"."""
    return event.answer is Answer.ALREADY_ON


def was_off(_boot: Boot, event: StartupAnswered) -> bool:
    """The device has found the machine off."""
    return event.answer is Answer.WAS_OFF


def command_reaches_new_boot(_boot: Boot, event: NewBoot) -> bool:
    """The last power-off command can still take effect."""
    return event.keeps_command


def has_command(boot: Boot, _event: Event) -> bool:
    """A power-off command may have been sent."""
    return boot.command.may_take_effect


def has_earlier_job_succeeded(boot: Boot, _event: Event) -> bool:
    """A shutdown Job has succeeded."""
    return boot.command.succeeded


def reports_off(_boot: Boot, event: DeviceReports) -> bool:
    """The answer is "off"."""
    return event.power is DevicePower.OFF


def reports_on(_boot: Boot, event: DeviceReports) -> bool:
    """The answer is "on"."""
    return event.power is DevicePower.ON


def has_answered(_boot: Boot, event: CheckEnds) -> bool:
    """The machine has answered."""
    return event.has_answered


def sent_nothing(_boot: Boot, event: ShutdownEnds) -> bool:
    """No command was sent."""
    return event.outcome is Outcome.NOT_SENT


def is_confirmed_by_device(_boot: Boot, event: ShutdownEnds) -> bool:
    """The device has confirmed the power-off."""
    return bool(event.last_heartbeat)


def has_job_succeeded(_boot: Boot, event: ShutdownEnds) -> bool:
    """The Job has succeeded."""
    return event.outcome in {Outcome.SENT, Outcome.ALREADY_OFF}


# Changes


def nothing(boot: Boot, _event: Event) -> Boot:
    """Change nothing."""
    return boot


def store_startup(boot: Boot, event: StartupSent) -> Boot:
    """Store the startup."""
    is_retry = boot.failed_at and not event.is_new_request and event.at - boot.failed_at < _RETRY_WINDOW
    return replace(boot, startup=event.startup, failed_at=boot.failed_at if is_retry else None)


def forget_startup(boot: Boot, _event: Event) -> Boot:
    """Forget the startup."""
    return replace(boot, startup=None)


def store_answer(boot: Boot, _event: StartupAnswered) -> Boot:
    """Store that the startup was answered."""
    return replace(boot, startup=boot.startup and replace(boot.startup, job_name=""))


def store_that_it_was_off(boot: Boot, event: StartupAnswered) -> Boot:
    """Store that the machine was off."""
    return replace(store_answer(boot, event), device=DevicePower.OFF, device_at=event.at)


def end_startup(boot: Boot, event: StartupAnswered) -> Boot:
    """End the startup, and store the device's answer.

    The startup's claim stays in the record, because that claim can still fail.
    """
    startup = boot.startup and replace(boot.startup, until=boot.startup.at, job_name="")
    silent_since = boot.silent_since if boot.silence else event.at
    return replace(
        boot,
        startup=startup,
        silent_since=silent_since,
        silence=boot.silence or Silence.UNEXPLAINED,
        device=event.device,
        device_at=event.at,
    )


def store_failed_boot(boot: Boot, event: BootFails) -> Boot:
    """Store the failure, and ask the device.

    A slow boot can still follow, so the startup stays outstanding.
    """
    if boot.startup is None:
        return boot
    failed = replace(
        boot,
        startup=replace(boot.startup, claim_uid=""),
        silent_since=boot.silent_since if boot.silence else boot.startup.at,
        silence=boot.silence or Silence.UNEXPLAINED,
        failed_at=event.at,
    )
    return replace(failed, device=None, device_at=event.at) if boot.state is State.STARTING else failed


def begin_boot(old: Boot, event: NewBoot) -> Boot:
    """Begin a new boot, and decide who has caused it."""
    origin, woken_by = _find_origin(old, event)
    startup, is_outside = old.outstanding_startup(event.at), origin is not Origin.OPERATOR
    restarts = _restarts_after(old, event, origin)
    earlier_restart = old.restarted_at if restarts and old.has_grace else None
    restarted_at = event.at if restarts > old.restarts else earlier_restart
    return Boot(
        id=event.id,
        since=event.at,
        began_at=startup.at if startup else event.at,
        origin=origin,
        woken_by=woken_by,
        has_owner=event.has_owner,
        kept_since=event.at if is_outside and not event.has_owner else old.kept_since,
        is_reclaim_due=is_outside and event.has_owner,
        has_grace=True,
        restarts=restarts,
        restarted_at=restarted_at if is_outside else None,
        recent_boots=_recent_boots(old, event),
        was_shed=old.was_shed,
    )


def _find_origin(old: Boot, event: NewBoot) -> tuple[Origin, str]:
    startup = old.outstanding_startup(event.at)
    if event.requester:
        return Origin.OPERATOR, startup.requester if startup and not startup.is_wake else event.requester
    if event.waker:
        return Origin.WAKE, event.waker
    if startup:
        return Origin.WAKE if startup.is_wake else Origin.OPERATOR, startup.requester
    return Origin.UNKNOWN if event.has_no_record else Origin.OUTSIDE, ""


def _restarts_after(old: Boot, event: NewBoot, origin: Origin) -> int:
    if origin is not Origin.OUTSIDE and not event.is_for_connection:
        return 0
    restarts = _count_restarts(old, event)
    # A client can connect to a machine that is already restarting. But several such boots in a row prove nothing.
    is_repeat = origin is Origin.OPERATOR and old.origin is Origin.OPERATOR
    return min(restarts, max(old.restarts, 1)) if is_repeat else restarts


def _count_restarts(old: Boot, event: NewBoot) -> int:
    command = old.command
    if event.is_shutdown_running:
        return old.restarts + 1
    if command.at and command.outcome in {Outcome.SENT, Outcome.UNKNOWN}:
        return old.restarts + 1 if event.at - command.at <= RESTART_WINDOW else 0
    was_reboot = old.silent_since is None or event.at - old.silent_since <= RESTART_WINDOW
    return old.restarts if was_reboot else 0


def _recent_boots(old: Boot, event: NewBoot) -> tuple[datetime, ...]:
    """Add the machine's first boot, and each boot that follows the operator's power-off."""
    is_power_cycle = old.since is None or old.command.may_take_effect or event.is_shutdown_running
    return (*old.recent_boots, event.at)[-event.boots_to_keep :] if is_power_cycle else old.recent_boots


def begin_boot_with_command(old: Boot, event: NewBoot) -> Boot:
    """Begin a new boot that keeps the command."""
    return replace(begin_boot(old, event), command=PowerOffCommand(Outcome.UNKNOWN, at=old.command.at or event.at))


def end_silence(boot: Boot, event: Responds) -> Boot:
    """Forget the startup and the silence."""
    return replace(_without_silence(boot), has_owner=boot.has_owner or event.has_owner)


def _without_silence(boot: Boot) -> Boot:
    return replace(
        boot,
        startup=None,
        silent_since=None,
        silence=None,
        failed_at=None,
        device=None,
        device_at=None,
        checked_at=None,
    )


def forget_command(boot: Boot, _event: CommandExpires) -> Boot:
    """Forget the command, except its error."""
    command = PowerOffCommand(error=boot.command.error, failure=boot.command.failure)
    return replace(_without_silence(boot), command=command)


def store_expected_silence(boot: Boot, event: GoesSilent) -> Boot:
    """Store when it stopped responding."""
    return replace(accept_node_status(boot, event), silent_since=event.since)


def store_silence(boot: Boot, event: GoesSilent) -> Boot:
    """Store the silence and any use, and ask the device."""
    return replace(
        store_expected_silence(boot, event),
        silence=Silence.IN_USE if event.was_in_use else Silence.UNEXPLAINED,
        device_at=event.at,
        last_request=event.last_request or boot.last_request,
        idle_since=None if event.last_request else boot.idle_since,
    )


def accept_node_status(boot: Boot, event: GoesSilent) -> Boot:
    """Trust the Node's status again once Kubernetes has noticed the power-off."""
    is_stopping = boot.command.is_stopping and not event.is_status_final
    return replace(boot, command=replace(boot.command, is_stopping=is_stopping))


def store_device_power(boot: Boot, event: DeviceReports) -> Boot:
    """Store the answer."""
    return replace(boot, device=event.power, device_at=event.at)


def store_unexpected_power(boot: Boot, event: DeviceReports) -> Boot:
    """Store the answer, and count the silence from now."""
    return replace(store_device_power(boot, event), silent_since=event.at)


def store_check(boot: Boot, event: CheckEnds) -> Boot:
    """Store the time of the check."""
    return replace(boot, checked_at=event.at)


def store_check_and_ask_device(boot: Boot, event: CheckEnds) -> Boot:
    """Store the time of the check, and ask the device."""
    return replace(boot, checked_at=event.at, device=None, device_at=event.at)


def store_shutdown_cause(boot: Boot, event: ShutdownBegins) -> Boot:
    """Store the cause and the last request."""
    command = replace(boot.command, cause=event.cause, refused_at=None, node_before=event.node_before)
    if event.is_retry:
        return replace(boot, command=command)
    if event.last_request:
        boot = replace(boot, last_request=event.last_request, idle_since=event.idle_since)
    return replace(boot, command=replace(command, error="", failure=None))


def store_unsent_command(boot: Boot, event: ShutdownEnds) -> Boot:
    """Store the error."""
    failed_jobs = boot.command.failed_jobs + 1
    command = replace(boot.command, refused_at=event.at, error=event.error, failure=event.failure)
    return replace(boot, command=replace(command, failed_jobs=failed_jobs))


def store_command(boot: Boot, event: ShutdownEnds) -> Boot:
    """Store the command."""
    old, outcome = boot.command, event.outcome
    if outcome is Outcome.ALREADY_OFF and old.may_take_effect and old.outcome is not outcome:
        outcome = Outcome.SENT  # The earlier command has taken effect.
    command = PowerOffCommand(
        outcome,
        cause=old.cause,
        at=event.at,
        error=event.error,
        failure=event.failure,
        failed_jobs=old.failed_jobs + 1 if outcome is Outcome.UNKNOWN else 0,
        node_before=event.node_before or old.node_before,
        last_heartbeat=event.last_heartbeat,
        is_repeated=old.is_repeated or old.succeeded,
        is_stopping=event.is_stopping,
    )
    return replace(boot, command=command)


def store_power_off(boot: Boot, event: ShutdownEnds) -> Boot:
    """Store the command, and forget the startup and the silence."""
    return replace(_without_silence(store_command(boot, event)), silent_since=boot.silent_since or event.at)


def store_command_and_ask_device(boot: Boot, event: ShutdownEnds) -> Boot:
    """Store the command, and ask the device."""
    return replace(store_command(boot, event), device=None, device_at=event.at)


def keep_on(boot: Boot, event: WakeWhileUp) -> Boot:
    """Request the machine for `keepFor`."""
    return replace(boot, kept_since=event.at)


def end_holds(boot: Boot, event: HoldsEnd) -> Boot:
    """End `keepFor`, the time to log in and the wait after a restart."""
    is_reclaim_due = boot.is_reclaim_due and not event.cancels_reclaim
    return replace(boot, kept_since=None, has_grace=False, is_reclaim_due=is_reclaim_due)


def end_due_reclaim(boot: Boot, _event: Reclaimed) -> Boot:
    """End the effect of an outside boot."""
    return replace(boot, is_reclaim_due=False, kept_since=None)


def store_power_cut(boot: Boot, event: PowerCutChanges) -> Boot:
    """Store whether a power cut has interrupted the claim."""
    return replace(boot, was_shed=event.was_shed)


@dataclass(frozen=True, slots=True)
class Transition:
    """One row of `TRANSITIONS`.

    Attributes:
        event: The type of event.
        sources: The states in which the row applies.
        condition: What else must hold, or None.
        dest: The next state, or None to keep the state.
        change: Returns the record with its other changes.
    """

    event: type[Event]
    sources: tuple[State, ...]
    condition: Callable[[Boot, Any], bool] | None
    dest: State | None
    change: Callable[[Boot, Any], Boot]

    def applies_to(self, boot: Boot, event: Event) -> bool:
        """Return whether the row's event, state and condition match."""
        is_match = isinstance(event, self.event) and boot.state in self.sources
        return is_match and (self.condition is None or self.condition(boot, event))


OFF, STARTING, UP, STOPPING, SILENT, NO_KUBELET = State
ANY: Final = tuple(State)
RESPONDING: Final = (UP, STOPPING)
DOWN: Final = (OFF, STARTING, SILENT, NO_KUBELET)

# fmt: off
TRANSITIONS: Final = tuple(Transition(*row) for row in (
    # Event           From                       Condition                  To          Change
    (StartupSent,     ANY,                       is_repeat_of_outstanding,  None,       nothing),
    (StartupSent,     (SILENT, NO_KUBELET),      is_reported_on,            None,       store_startup),
    (StartupSent,     ANY,                       None,                      STARTING,   store_startup),

    (StartupNotSent,  DOWN,                      is_for_other_claim,        None,       nothing),
    (StartupNotSent,  (STARTING,),               may_have_been_on,          SILENT,     forget_startup),
    (StartupNotSent,  (STARTING,),               None,                      OFF,        forget_startup),
    (StartupNotSent,  DOWN,                      None,                      None,       forget_startup),

    (StartupAnswered, (STARTING,),               was_already_on,            SILENT,     end_startup),
    (StartupAnswered, (SILENT, NO_KUBELET),      was_already_on,            None,       end_startup),
    (StartupAnswered, DOWN,                      was_off,                   STARTING,   store_that_it_was_off),
    (StartupAnswered, DOWN,                      None,                      None,       store_answer),

    (BootFails,       (STARTING, SILENT),        None,                      SILENT,     store_failed_boot),

    (NewBoot,         ANY,                       command_reaches_new_boot,  STOPPING,   begin_boot_with_command),
    (NewBoot,         ANY,                       None,                      UP,         begin_boot),

    (Responds,        ANY,                       has_command,               STOPPING,   end_silence),
    (Responds,        ANY,                       None,                      UP,         end_silence),

    (GoesSilent,      (STOPPING,),               has_earlier_job_succeeded, OFF,        store_expected_silence),
    (GoesSilent,      RESPONDING,                None,                      SILENT,     store_silence),
    (GoesSilent,      DOWN,                      None,                      None,       accept_node_status),

    (DeviceReports,   (OFF, SILENT, NO_KUBELET), reports_off,               OFF,        store_device_power),
    (DeviceReports,   (OFF,),                    reports_on,                SILENT,     store_unexpected_power),
    (DeviceReports,   (SILENT, NO_KUBELET),      None,                      None,       store_device_power),

    (CheckEnds,       (SILENT, NO_KUBELET),      has_answered,              NO_KUBELET, store_check),
    (CheckEnds,       (NO_KUBELET,),             None,                      SILENT,     store_check_and_ask_device),
    (CheckEnds,       (SILENT,),                 None,                      None,       store_check),

    (ShutdownBegins,  ANY,                       None,                      None,       store_shutdown_cause),

    (ShutdownEnds,    ANY,                       sent_nothing,              None,       store_unsent_command),
    (ShutdownEnds,    RESPONDING,                is_confirmed_by_device,    OFF,        store_power_off),
    (ShutdownEnds,    RESPONDING,                None,                      STOPPING,   store_command),
    (ShutdownEnds,    DOWN,                      has_job_succeeded,         OFF,        store_power_off),
    (ShutdownEnds,    (SILENT, NO_KUBELET),      None,                      SILENT,     store_command_and_ask_device),
    (ShutdownEnds,    (OFF, STARTING),           None,                      None,       store_command),

    (CommandExpires,  ANY,                       has_command,               UP,         forget_command),

    (WakeWhileUp,     (UP,),                     None,                      None,       keep_on),
    (HoldsEnd,        ANY,                       None,                      None,       end_holds),
    (Reclaimed,       ANY,                       None,                      None,       end_due_reclaim),
    (PowerCutChanges, ANY,                       None,                      None,       store_power_cut),
))
# fmt: on


def next_record(boot: Boot, event: Event) -> Boot:
    """Return the record after the event."""
    row = next((row for row in TRANSITIONS if row.applies_to(boot, event)), None)
    return boot if row is None else replace(row.change(boot, event), state=row.dest or boot.state)


def changes_for(slot: Node, *events: Event) -> dict[str, str | None]:
    """Return the annotation change that stores the slot's record after these events, or {} if they change nothing."""
    boot = Boot.read(slot)
    updated = reduce(next_record, events, boot)
    return {} if updated == boot else updated.changes_to(slot)
