"""Scenarios for a scheduled machine: the rules of the schedule decision table, and manual changes.

Most open and close windows with an override, which is precise to the second, so they also run in real time. Those that
use regular windows run only on virtual time.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from harness.scenarios.lifecycle import ACTIVATION_PATHS, Scenario, wait_until_off, wait_until_ready
from harness.schedule import ALWAYS_CLOSED, ALWAYS_OPEN, LONG_OVERRIDE, ScheduleClient
from harness.schedule_provider import NOT_READY, REFERENCE, ThirdPartyProvider
from harness.shipped_schedules import create_provider
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, TimeBasedSpotSchedule
from homelab_api.v2alpha1 import Call

if TYPE_CHECKING:
    from collections.abc import Callable

    from harness.pool import PoolClient
    from homelab_api.meta import JsonObject

_NO_GRACE: Final = {"gracefulShutdownTimeout": "0s"}


def window_opens(pool: PoolClient, machine: str) -> None:
    """A window opens, and the machine is claimed and becomes ready."""
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_OPEN, override=schedule.override_text(_short_delay(pool), is_open=False))
    _wait_until_active(pool)


def window_closes(pool: PoolClient, machine: str) -> None:
    """A window closes, and the machine shuts down after the grace period."""
    del machine
    schedule = ScheduleClient(pool)
    schedule.change(gracefulShutdownTimeout=f"{pool.short_delay}s")
    schedule.set_override(schedule.override_text(_short_delay(pool), is_open=True))
    _wait_until_unclaimed(pool)


def window_reopens_during_grace(pool: PoolClient, machine: str) -> None:
    """The window reopens during the grace period. The machine stays on until it closes again."""
    schedule = ScheduleClient(pool)
    _start_grace_period(pool, machine)
    schedule.set_override(None)
    _wait_until_active(pool)
    schedule.change(gracefulShutdownTimeout=f"{pool.short_delay}s")
    _close_window(pool)
    _wait_until_unclaimed(pool)


def window_reopens_during_drain(pool: PoolClient, machine: str) -> None:
    """The window reopens during the drain. A new claim takes the shutdown back."""
    ScheduleClient(pool).change(nodeDrainTimeout="1h")
    _start_blocked_drain(pool, machine)
    pool.until("the drain has begun", lambda: bool(pool.node(f"node-{machine}").spec.unschedulable))
    ScheduleClient(pool).set_override(None)
    _wait_until_active(pool)


def claim_expires_during_window(pool: PoolClient, machine: str) -> None:
    """A user's claim expires after a window has opened. The same claim keeps the machine on for the schedule."""
    claim = pool.create_claim(machine, Call.MANUAL, expires_at=pool.now() + timedelta(minutes=8))
    pool.until("ready", lambda: pool.phase(claim) == "ready")
    ScheduleClient(pool).define(machine, ALWAYS_OPEN)
    pool.pass_time(int((claim.spec.expires_at - pool.now()).total_seconds()) + 10)
    assert [entry.uid for entry in pool.claims() if entry.wants_machine] == [claim.uid]
    _wait_until_active(pool)


def window_closes_before_boot(pool: PoolClient, machine: str) -> None:
    """The window closes while a lock blocks the startup, so the claim ends. The next window gets a new one."""
    schedule = ScheduleClient(pool)
    pool.add_foreign_lock(machine)
    schedule.define(machine, ALWAYS_OPEN)
    pool.until("the claim waits for the lock", lambda: any(claim.condition("Locked") for claim in pool.claims()))
    _close_window(pool)
    _wait_until_unclaimed(pool)
    schedule.set_override(None)
    pool.remove_foreign_lock(machine)
    _wait_until_active(pool)


def two_windows_in_one_day(pool: PoolClient, machine: str) -> None:
    """A second window opens during the grace period of the first. The machine shuts down after the second."""
    windows = [_window(pool, 1, 4), _window(pool, 6, 9)]
    ScheduleClient(pool).define(machine, {"windows": windows}, gracefulShutdownTimeout="3m")
    _wait_until_active(pool)
    pool.run_pod(f"node-{machine}")
    _wait_until_unclaimed(pool)


def schedule_provider_decides(pool: PoolClient, machine: str) -> None:
    """A schedule provider is active, then not ready, then inactive. The machine stays on until the last step."""
    schedule, provider = ScheduleClient(pool), ThirdPartyProvider(pool.client, pool.namespace)
    provider.install()
    provider.report(active=True)
    schedule.define(machine, REFERENCE, **_NO_GRACE)
    _wait_until_active(pool)
    provider.report(active=False, conditions=NOT_READY)
    pool.until("not ready", lambda: schedule.condition_reason("SpotScheduleResolved") == "ProviderNotReady")
    provider.report(active=False)
    _wait_until_unclaimed(pool)


def scheduled_startups_fail(pool: PoolClient, machine: str) -> None:
    """Every startup fails and is retried after a backoff until the attempts are exhausted."""
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_OPEN)
    pool.until("exhausted", lambda: schedule.condition_reason("MachineReady") == "Exhausted")
    _close_window(pool)


def kill_switch(pool: PoolClient, machine: str) -> None:
    """The kill switch powers the machine off without grace period or drain. Clearing it powers the machine on."""
    schedule = ScheduleClient(pool)
    pool.run_protected_pod(f"node-{machine}")
    schedule.change(killSwitch=True)
    pool.until("terminated", lambda: schedule.phase == "Terminated")
    wait_until_off(pool, machine)
    schedule.change(killSwitch=False)
    _wait_until_active(pool)


def schedule_disabled_and_enabled(pool: PoolClient, machine: str) -> None:
    """Disabling the schedule releases the machine, and enabling it claims the machine again."""
    schedule = ScheduleClient(pool)
    schedule.change(gracefulShutdownTimeout=f"{pool.short_delay}s", schedule={"enabled": False})
    wait_until_off(pool, machine)
    pool.until("disabled", lambda: schedule.phase == "Disabled")
    schedule.change(schedule={"enabled": True})
    _wait_until_active(pool)


def schedule_temporarily_invalid(pool: PoolClient, machine: str) -> None:
    """The machine stays on while the schedule is invalid, and follows the schedule once it is fixed."""
    del machine
    schedule = ScheduleClient(pool)
    schedule.change(schedule={"timezone": "Europe/Nowhere"})
    pool.until("error", lambda: schedule.phase == "Error")
    pool.settle()
    assert [str(claim.phase) for claim in pool.claims() if claim.wants_machine] == ["ready"], pool.describe()
    schedule.change(schedule={**ALWAYS_CLOSED, "timezone": "UTC"}, **_NO_GRACE)
    _wait_until_unclaimed(pool)


def claim_deleted_by_user(pool: PoolClient, machine: str) -> None:
    """A user deletes the claim during the window. The machine powers off, and the window boots it again."""
    del machine
    (claim,) = pool.claims()
    pool.delete_claim(claim, "DeletedByHand")
    pool.until("a new claim", lambda: any(entry.uid != claim.uid and entry.active for entry in pool.claims()))


def window_opens_while_reclaimed(pool: PoolClient, machine: str) -> None:
    """A window opens while the machine is reclaimed, and a GitOps tool enables the schedule again.

    That does not end the reclaim. The machine is claimed only after its owner returns it.
    """
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_OPEN, override=schedule.override_text(LONG_OVERRIDE, is_open=False))
    pool.settle()
    pool.reclaim(machine)
    pool.until(
        "the schedule is disabled", lambda: schedule.condition_reason("Scheduled") == "EmergencyReclaimDisabledSchedule"
    )
    schedule.change(schedule={"enabled": True})
    schedule.set_override(None)
    pool.until("reclaimed", lambda: schedule.condition_reason("Scheduled") == "EmergencyReclaim")
    pool.settle()
    pool.return_machine(machine)
    _wait_until_active(pool)


def on_demand_claim(pool: PoolClient, machine: str) -> None:
    """In OnDemand mode the autoscaler ons the machine, and the claim ends when the window closes."""
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_OPEN, mode="OnDemand", **_NO_GRACE)
    pool.until("waiting for claims", lambda: schedule.condition_reason("Scheduled") == "WaitingForClaims")
    claim = pool.create_claim(machine)
    pool.until("ready", lambda: pool.phase(claim) == "ready")
    _close_window(pool)
    _wait_until_unclaimed(pool)


def schedule_deleted_during_window(pool: PoolClient, machine: str) -> None:
    """The ScheduledMachine is deleted during its window, which also ends its claim."""
    del machine
    _delete_schedule(pool)


def schedule_deleted_during_grace(pool: PoolClient, machine: str) -> None:
    """The ScheduledMachine is deleted during the grace period."""
    _start_grace_period(pool, machine)
    _delete_schedule(pool)


def schedule_deleted_during_drain(pool: PoolClient, machine: str) -> None:
    """The ScheduledMachine is deleted during the drain."""
    _start_blocked_drain(pool, machine)
    _delete_schedule(pool)


def time_based_provider_opens_and_closes(pool: PoolClient, machine: str) -> None:
    """The machine follows the window of a TimeBasedSpotSchedule."""
    reference = create_provider(pool.client, pool.namespace, TimeBasedSpotSchedule, windows=[_window(pool, 1, 9)])
    ScheduleClient(pool).define(machine, reference, **_NO_GRACE)
    _wait_until_active(pool)
    _wait_until_unclaimed(pool)


def prometheus_provider_crosses_threshold(pool: PoolClient, machine: str) -> None:
    """The value of a PrometheusSpotSchedule passes its threshold, and the minimum on time delays the shutdown."""
    spec = {
        "query": "time()",
        "interval": "2m",
        "activeWhen": "Below",
        "threshold": f"{pool.now().timestamp() + 90:.0f}",
    }
    reference = create_provider(pool.client, pool.namespace, PrometheusSpotSchedule, minOnTime="8m", **spec)
    ScheduleClient(pool).define(machine, reference, **_NO_GRACE)
    _wait_until_active(pool)
    _wait_until_unclaimed(pool)


def start_in_open_window(pool: PoolClient, machine: str) -> None:
    """Create an always-open schedule and wait until the machine is ready."""
    ScheduleClient(pool).define(machine, ALWAYS_OPEN, nodeDrainTimeout=f"{pool.short_delay}s")
    _wait_until_active(pool)


def _start_with_override(pool: PoolClient, machine: str) -> None:
    """Create an always-closed schedule, open it with an override and wait until the machine is ready."""
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_CLOSED, override=schedule.override_text(LONG_OVERRIDE, is_open=True))
    _wait_until_active(pool)


def _window(pool: PoolClient, start: int, end: int) -> JsonObject:
    """Return a window from `start` to `end` minutes from now."""
    now = pool.now()
    return {key: f"{now + timedelta(minutes=after):%H:%M}" for key, after in (("from", start), ("to", end))}


def _short_delay(pool: PoolClient) -> timedelta:
    return timedelta(seconds=pool.short_delay)


def _close_window(pool: PoolClient) -> None:
    schedule = ScheduleClient(pool)
    schedule.set_override(schedule.override_text(LONG_OVERRIDE, is_open=False))


def _delete_schedule(pool: PoolClient) -> None:
    schedule = ScheduleClient(pool)
    schedule.delete()
    pool.until("the ScheduledMachine is gone", lambda: schedule.current is None)
    _wait_until_unclaimed(pool)


def _start_grace_period(pool: PoolClient, machine: str) -> None:
    pool.run_pod(f"node-{machine}")
    _close_window(pool)
    pool.until("grace", lambda: ScheduleClient(pool).phase == "ShuttingDown")
    pool.until("cordoned", lambda: bool(pool.node(f"node-{machine}").spec.unschedulable))


def _start_blocked_drain(pool: PoolClient, machine: str) -> None:
    """Close the window without a grace period, with a pod that blocks the drain."""
    pool.run_protected_pod(f"node-{machine}")
    ScheduleClient(pool).change(**_NO_GRACE)
    _close_window(pool)
    _wait_until_unclaimed(pool)


def _wait_until_active(pool: PoolClient) -> None:
    schedule = ScheduleClient(pool)
    pool.until(
        "active", lambda: schedule.phase == "Active" and schedule.condition_reason("MachineReady") == "MachineReady"
    )


def _wait_until_unclaimed(pool: PoolClient) -> None:
    pool.until("no claim requests the machine", lambda: not any(claim.wants_machine for claim in pool.claims()))


def wait_until_active_and_ready(pool: PoolClient, machine: str) -> None:
    """Wait until the schedule is Active and the slot is ready."""
    _wait_until_active(pool)
    wait_until_ready(pool, machine)


def _off_in_phase(phase: str) -> Callable[[PoolClient, str], None]:
    def wait(pool: PoolClient, machine: str) -> None:
        wait_until_off(pool, machine)
        pool.until(phase, lambda: ScheduleClient(pool).phase == phase)

    return wait


def _with_open_window(run: Callable[[PoolClient, str], None], **options: Any) -> Scenario:
    """Return a scenario that starts with an open window and a ready machine."""
    return Scenario(run, before=start_in_open_window, **options)


SCHEDULE_SCENARIOS: Final = (
    Scenario(window_opens, wait_for_end=wait_until_active_and_ready),
    Scenario(window_closes, before=_start_with_override, wait_for_end=_off_in_phase("Inactive")),
    _with_open_window(window_reopens_during_grace, wait_for_end=_off_in_phase("Inactive")),
    _with_open_window(window_reopens_during_drain, wait_for_end=wait_until_active_and_ready),
    Scenario(claim_expires_during_window, wait_for_end=wait_until_active_and_ready, virtual_only=True),
    Scenario(window_closes_before_boot, wait_for_end=wait_until_active_and_ready),
    Scenario(schedule_provider_decides, wait_for_end=_off_in_phase("Inactive"), virtual_only=True),
    Scenario(two_windows_in_one_day, wait_for_end=_off_in_phase("Inactive"), virtual_only=True),
    Scenario(
        scheduled_startups_fail,
        wait_for_end=_off_in_phase("Inactive"),
        slot={"startup": "fails"},
        benign=ACTIVATION_PATHS,
        virtual_only=True,
    ),
    _with_open_window(kill_switch, wait_for_end=wait_until_active_and_ready),
    _with_open_window(schedule_disabled_and_enabled, wait_for_end=wait_until_active_and_ready),
    _with_open_window(schedule_temporarily_invalid, wait_for_end=_off_in_phase("Inactive")),
    _with_open_window(claim_deleted_by_user, wait_for_end=wait_until_active_and_ready),
    Scenario(window_opens_while_reclaimed, wait_for_end=wait_until_active_and_ready),
    Scenario(on_demand_claim, wait_for_end=_off_in_phase("Inactive")),
    Scenario(time_based_provider_opens_and_closes, wait_for_end=_off_in_phase("Inactive"), virtual_only=True),
    Scenario(prometheus_provider_crosses_threshold, wait_for_end=_off_in_phase("Inactive"), virtual_only=True),
    _with_open_window(schedule_deleted_during_window),
    _with_open_window(schedule_deleted_during_grace),
    _with_open_window(schedule_deleted_during_drain, group={"drain": {"onTimeout": "Force"}}),
)
