"""The `schedule` command, which shows a machine's schedule and can override it once."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Annotated, Final

import typer
from rich.console import Console

from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.meta import format_time, parse_duration
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_schedules,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data
from homelab_autoscaler.cli.output.schedule_chart import ScheduleChart
from homelab_autoscaler.cli.output.times import describe_next_change, format_local_time
from homelab_autoscaler.runtime import ConflictError, MergePatch
from homelab_autoscaler.schedule.evaluation import current_calendar
from homelab_autoscaler.schedule.parser import (
    Blocks,
    format_override,
    parse_override,
    parse_schedule,
    validate_override,
    validate_spec,
)
from homelab_autoscaler.schedule.slot_schedule import describe_schedule_provider
from homelab_autoscaler.schedule.window import (
    SEARCH_HORIZON,
    Calendar,
    ScheduleOverride,
    active_exception,
    is_window_open,
    next_change,
)
from homelab_autoscaler.zones import to_utc_second

if TYPE_CHECKING:
    from collections.abc import Callable
    from zoneinfo import ZoneInfo

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.runtime import Client

    ComputeOverride = Callable[[Calendar, datetime, ScheduleOverride | None], ScheduleOverride | None]
    """Takes the schedule, the current time and the current override. Returns the new one, or None to remove it."""

_MAX_PATCH_ATTEMPTS: Final = 5
"""Attempts to write an override. The operator may update the object between the read and the write."""
_VALID_YEARS: Final = range(1970, 2200)
"""The years that `--at` accepts."""


def schedule(
    name: Annotated[
        str,
        typer.Argument(
            metavar="NAME", help="Name of a ScheduledMachine, or of its machine.", autocompletion=complete_schedules
        ),
    ],
    *,
    at: Annotated[
        str | None,
        typer.Option(
            metavar="TIME",
            help="Start at this date or time in the schedule's time zone, for example 2026-12-24T18:00.",
            show_default="now",
        ),
    ] = None,
    days: Annotated[int, typer.Option(min=1, max=366, help="Number of days to show.")] = 7,
    extend: Annotated[
        str | None,
        typer.Option(metavar="DURATION", help="Extend the open window by this time. If none is open, open one now."),
    ] = None,
    skip: Annotated[
        bool, typer.Option("--skip", help="Close the open window now. If none is open, skip the next one.")
    ] = False,
    follow: Annotated[bool, typer.Option("--follow", help="Undo --extend or --skip.")] = False,
    output: DataFormatOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Show a machine's schedule for the coming days, and when its window next opens or closes.

    Use --extend or --skip to override the schedule once. The override expires automatically.

    A schedule provider reports only its current state, so --at and --skip do not work with one.

    Examples:
        # Show the next 7 days
        homelab-autoscaler schedule desk-1

        # Keep the machine in the cluster for two more hours
        homelab-autoscaler schedule desk-1 --extend 2h
    """
    if sum((at is not None, extend is not None, skip, follow)) > 1:
        raise UsageError("use only one of --at, --extend, --skip and --follow")
    compute_override = _override_function(extend, skip=skip, follow=follow)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        machine = _find_scheduled_machine(cluster, name)
        now = cluster.clock.now()
        if machine.spec.schedule.is_reference:
            _reject_future_flags(machine, cluster, at=at is not None, skip=skip)
        if compute_override is not None:
            machine = _apply_override(cluster.client, machine, now, compute_override)
    calendar = _require_calendar(machine)
    shown_time = _parse_at_flag(at, calendar.zone) if at else now
    if output:
        print_data(_schedule_json(machine, calendar, shown_time), output)
    else:
        if compute_override is not None:
            typer.echo(_confirmation(machine, calendar, now, cluster.command("schedule", name, "--follow")))
        _print_schedule(machine, calendar, shown_time, now=None if at else now, days=days)
    for warning in _schedule_warnings(machine):
        warn(warning)


def _reject_future_flags(machine: ScheduledMachine, cluster: Cluster, *, at: bool, skip: bool) -> None:
    """Raise CommandError for the flags that need to know when a schedule provider's answer will change."""
    cause = f"{machine.spec.schedule.provider_label} reports only whether it is active now"
    if at:
        raise CommandError(f'cannot show schedule "{machine.name}" at another time: {cause}. Omit --at.')
    if skip:
        example = format_override(ScheduleOverride(cluster.clock.now() + timedelta(hours=2), open=False))
        raise CommandError(
            f'cannot skip a window of schedule "{machine.name}": {cause}. To keep the machine out until a given time, '
            f"run: kubectl annotate --overwrite -n {machine.namespace} scheduledmachine {machine.name} "
            f"{ANNOTATION_OVERRIDE}={example}"
        )


def _schedule_json(machine: ScheduledMachine, calendar: Calendar, shown_time: datetime) -> JsonObject:
    manual_override = parse_override(machine.metadata.annotations)
    change = next_change(calendar, shown_time, manual_override)
    return {
        "name": machine.name,
        "namespace": machine.namespace,
        "scheduleProvider": machine.spec.schedule.provider_label or None,
        "timeZone": str(calendar.zone),
        "enabled": machine.spec.is_enabled,
        "killSwitch": machine.spec.kill_switch,
        "open": is_window_open(calendar, shown_time, manual_override),
        "nextChange": format_time(change.at) if change else None,
    }


def _print_schedule(
    machine: ScheduledMachine, calendar: Calendar, shown_time: datetime, now: datetime | None, days: int
) -> None:
    """Print the title, the chart and the summary. `now` is None if `shown_time` comes from `--at`."""
    manual_override = parse_override(machine.metadata.annotations)
    console = Console(highlight=False, markup=False)
    console.print(f"{_name_with_slot(machine)}, time zone {calendar.zone}\n")
    if machine.spec.schedule.is_reference:
        state = "open" if is_window_open(calendar, shown_time, manual_override) else "closed"
        console.print(f"Now: {state}.\nSchedule provider: {describe_schedule_provider(machine)}.")
    else:
        console.print(ScheduleChart(calendar, shown_time, days, manual_override, is_current_time=now is not None))
        console.print()
        heading = "Now" if now else format_local_time(shown_time, calendar.zone, None)
        console.print(f"{heading}: {describe_next_change(calendar, shown_time, manual_override, now)}.")
    exception = active_exception(calendar, shown_time)
    if manual_override is not None and shown_time < manual_override.until:
        state = "open" if manual_override.open else "closed"
        until = format_local_time(manual_override.until, calendar.zone, now)
        console.print(f"Manually kept {state} until {until}. Use --follow to undo this.")
    elif exception is not None:
        reason = sanitize_message(exception.reason)
        reason_suffix = f": {reason}" if reason else ""
        console.print(f"Kept closed by an exception{reason_suffix}.")
    if machine.spec.kill_switch:
        console.print("The machine stays out of the cluster, because spec.killSwitch is true.")
    elif not machine.spec.is_enabled:
        console.print(f"The machine stays out of the cluster, because {machine.spec.disabled_reason}.")


def _find_scheduled_machine(cluster: Cluster, name: str) -> ScheduledMachine:
    """Return the ScheduledMachine with this name, or else the one that refers to the slot with this name."""
    name = name.removeprefix("sm/")
    machines = cluster.search(ScheduledMachine)
    matches = [machine for machine in machines if machine.name == name] or sorted(
        (machine for machine in machines if machine.spec.slot_ref and machine.spec.slot_ref.name == name),
        # Prefer the oldest schedule that is not being deleted.
        key=lambda machine: (machine.deleting, machine.metadata.creation_timestamp, machine.uid),
    )
    if not matches:
        raise cluster.not_found("schedule", name, [machine.name for machine in machines])
    return cluster.select_one(name, matches)


def _name_with_slot(machine: ScheduledMachine) -> str:
    return f"{machine.name} (machine {machine.spec.slot_ref.name})" if machine.spec.slot_ref else machine.name


def _require_calendar(machine: ScheduledMachine) -> Calendar:
    """Return the machine's parsed schedule.

    Raises:
        CommandError: The schedule is invalid. The message lists all errors.
    """
    errors = [str(problem) for problem in validate_spec(machine.spec) if problem.blocks is Blocks.SCHEDULE]
    if errors:
        raise CommandError("\n  ".join([f'schedule "{machine.name}" is invalid:', *errors]))
    return current_calendar(machine) or parse_schedule(machine.spec.schedule)


def _schedule_warnings(machine: ScheduledMachine) -> list[str]:
    """Return the problems that may keep the machine from following the displayed schedule."""
    messages = [str(problem) for problem in validate_spec(machine.spec, machine.name)]
    problem = validate_override(machine.metadata.annotations)
    if problem is not None:
        messages.append(str(problem))
    if machine.status.spot_schedule is not None and not machine.status.spot_schedule.resolved:
        messages.append(sanitize_message(machine.status.spot_schedule.message))
    if not machine.metadata.finalizers and not machine.status.conditions:
        messages.append(
            f"the operator has not reconciled {machine.name}, so the schedule has no effect. Run "
            "`homelab-autoscaler doctor` to check that the operator is running."
        )
    return messages


def _override_function(extend: str | None, *, skip: bool, follow: bool) -> ComputeOverride | None:
    """Return a function that computes the new override, or None if the flags request no change."""
    if extend is not None:
        try:
            length = parse_duration(extend)
        except ValueError as error:
            raise UsageError(f"--extend: {error}") from error
        if not timedelta(minutes=1) <= length <= SEARCH_HORIZON:
            raise UsageError(f'--extend: "{extend}" must be between 1 minute and {SEARCH_HORIZON.days} days')
        return lambda calendar, now, current: extend_window(calendar, now, current, length)
    if skip:
        return skip_window
    if follow:
        return lambda *_: None  # Removes the override.
    return None


def _apply_override(
    client: Client, machine: ScheduledMachine, now: datetime, compute_override: ComputeOverride
) -> ScheduledMachine:
    """Write or remove the override annotation, and return the updated object.

    The patch includes the resourceVersion. After a conflict, the override is computed again from the current object.
    """
    for _ in range(_MAX_PATCH_ATTEMPTS):
        annotations = machine.metadata.annotations
        calendar = _require_calendar(machine)
        if machine.spec.schedule.is_reference:
            calendar = Calendar(calendar.zone)  # The end of the window is unknown, so an extension counts from now.
        new_override = compute_override(calendar, now, parse_override(annotations))
        if new_override is not None and not machine.spec.is_enabled:
            fields = " and ".join(machine.spec.disabled_fields)
            raise CommandError(
                f'cannot override schedule "{machine.name}", because it is disabled. Set {fields} to true.'
            )
        if new_override is None and ANNOTATION_OVERRIDE not in annotations:
            return machine
        text = None if new_override is None else format_override(new_override)
        metadata = {"resourceVersion": machine.metadata.resource_version, "annotations": {ANNOTATION_OVERRIDE: text}}
        try:
            return client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch({"metadata": metadata}))
        except ConflictError:
            machine = client.get(ScheduledMachine, machine.name, machine.namespace)
    raise CommandError(f'cannot update schedule "{machine.name}": another client keeps changing it. Try again.')


def _confirmation(machine: ScheduledMachine, calendar: Calendar, now: datetime, undo_command: str) -> str:
    """Return the confirmation message, including the command that undoes the override."""
    subject = f'schedule "{machine.name}"'
    manual_override = parse_override(machine.metadata.annotations)
    if manual_override is None:
        return f"{subject} has no override\n"
    state = "open" if manual_override.open else "closed"
    until = format_local_time(manual_override.until, calendar.zone, now)
    return f"{subject} is kept {state} until {until}\nTo undo this, run: {undo_command}\n"


def _parse_at_flag(text: str, zone: ZoneInfo) -> datetime:
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        parsed = None
    if parsed is None or parsed.year not in _VALID_YEARS:
        raise UsageError(f'--at: "{text}" is not a valid date. Use the format 2026-12-24 or 2026-12-24T18:00.')
    return (parsed if parsed.tzinfo else parsed.replace(tzinfo=zone)).astimezone(UTC)


app = single_command_app(schedule)


def extend_window(
    calendar: Calendar, now: datetime, current: ScheduleOverride | None, length: timedelta
) -> ScheduleOverride:
    """Return an override that extends the open window by `length`, or opens one now if none is open.

    Raises:
        CommandError: The open window never closes.
    """
    window_end = now
    if is_window_open(calendar, now, current):
        change = next_change(calendar, now, current)
        if change is None:
            raise CommandError(f"nothing to extend: the window stays open for the next {SEARCH_HORIZON.days} days")
        window_end = change.at
    return ScheduleOverride(to_utc_second(window_end + length), open=True)


def skip_window(calendar: Calendar, now: datetime, current: ScheduleOverride | None) -> ScheduleOverride:
    """Return an override that skips the rest of the open window, or the next window if none is open.

    Raises:
        CommandError: There is no upcoming window, or the window never closes.
    """
    window_start = now
    if not is_window_open(calendar, now, current):
        change = next_change(calendar, now, current)
        if change is None:
            raise CommandError(f"nothing to skip: no window opens in the next {SEARCH_HORIZON.days} days")
        window_start = change.at
    change = next_change(calendar, window_start, current)
    if change is None:
        raise CommandError("cannot skip a window that never closes. Set spec.enabled to false instead.")
    return ScheduleOverride(to_utc_second(change.at), open=False)
