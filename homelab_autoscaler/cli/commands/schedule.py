"""The `schedule` command, which shows a machine's schedule and can override it once."""

from typing import TYPE_CHECKING, Annotated

import typer
from rich.console import Console

from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions import schedules
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.times import parse_time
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
from homelab_autoscaler.cli.wait import actor_for, print_outcome
from homelab_autoscaler.schedule.parser import (
    parse_override,
    validate_override,
    validate_spec,
)
from homelab_autoscaler.schedule.slot_schedule import describe_schedule_provider
from homelab_autoscaler.schedule.window import (
    Calendar,
    active_exception,
    is_window_open,
    next_change,
)
from homelab_autoscaler.slot.schedule_mode import allows_claims_outside_windows, effective_mode
from homelab_autoscaler.util.typed_text import fold
from homelab_autoscaler.views.outlook import Outlook
from homelab_autoscaler.views.times import describe_next_change, format_local_time

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.cluster import Cluster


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
            help="Start at this date or time in the schedule's time zone, for example Monday or 2026-12-24.",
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
    length = None if extend is None else schedules.parse_extension("--extend", extend)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        machine = _find_scheduled_machine(cluster, name)
        slot = schedules.find_scheduled_slot(cluster.client, machine)
        actor, now = actor_for(cluster), cluster.clock.now()
        if at is not None and machine.spec.schedule.is_reference:
            raise CommandError(
                f'cannot show schedule "{machine.name}" at another time: {machine.spec.schedule.provider_label} '
                "reports only whether it is active now. Omit --at."
            )
        outcome = None
        if length:
            outcome = schedules.extend(actor, machine, length)
        elif skip or follow:
            outcome = (schedules.skip if skip else schedules.follow)(actor, machine)
        warnings = outcome.warnings if outcome else [_why_window_has_no_effect(actor, slot)]
    if outcome and isinstance(outcome.written, ScheduledMachine):
        machine = outcome.written
    calendar = schedules.require_calendar(machine)
    shown_time = parse_time("--at", at, now, calendar.zone) if at else now
    if output:
        print_data(_schedule_json(machine, slot, calendar, shown_time), output)
    else:
        if outcome:
            if not follow:
                outcome.messages.append(f"To undo this, run: {cluster.command('schedule', fold(name), '--follow')}")
            print_outcome(Outcome(outcome.messages))
            typer.echo()
        _print_schedule(machine, slot, calendar, shown_time, now=None if at else now, days=days)
    for warning in (*warnings, *_schedule_warnings(machine)):
        warn(warning)


def _schedule_json(
    machine: ScheduledMachine, slot: Node | None, calendar: Calendar, shown_time: datetime
) -> JsonObject:
    manual_override = parse_override(machine.metadata.annotations)
    change = next_change(calendar, shown_time, manual_override)
    return {
        "name": machine.name,
        "namespace": machine.namespace,
        "scheduleProvider": machine.spec.schedule.provider_label or None,
        "timeZone": str(calendar.zone),
        "enabled": machine.spec.is_enabled,
        "killSwitch": machine.spec.kill_switch,
        "mode": str(effective_mode(machine, slot)),
        "open": is_window_open(calendar, shown_time, manual_override),
        "nextChange": format_time(change.at) if change else None,
    }


def _print_schedule(
    machine: ScheduledMachine,
    slot: Node | None,
    calendar: Calendar,
    shown_time: datetime,
    *,
    now: datetime | None,
    days: int,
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
        console.print("The machine stays out of service, because spec.killSwitch is true.")
    elif not machine.spec.is_enabled:
        console.print(f"The machine stays out of service, because {machine.spec.disabled_reason}.")
    elif allows_claims_outside_windows(machine, slot):
        console.print("Outside the windows, the machine is on demand.")


def _find_scheduled_machine(cluster: Cluster, name: str) -> ScheduledMachine:
    """Return the ScheduledMachine with this name, or else the one that refers to the slot with this name."""
    name = fold(name).removeprefix("sm/")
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


def _why_window_has_no_effect(actor: Actor, slot: Node | None) -> str:
    """Return why an open window would not power the machine on now, or ""."""
    forecast = Outlook.read(actor.client, actor.clock, slot).after_window_opens() if slot else None
    return forecast.text if forecast and forecast.is_blocked else ""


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


app = single_command_app(schedule)
