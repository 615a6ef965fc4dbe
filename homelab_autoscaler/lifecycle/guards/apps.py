"""The guards that let following apps stop before their machine. See docs/design/following-apps.md."""

from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.drain.policy import shed_drain_timeout
from homelab_autoscaler.lifecycle.guards import use
from homelab_autoscaler.lifecycle.guards.base import Delay
from homelab_autoscaler.lifecycle.rules.holds import idle_timeout
from homelab_autoscaler.slot.following_apps import FollowingApps

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.guards.base import GuardInput

STOPPING_APPS: Final = "StoppingApps"


def apps_restarted(inputs: GuardInput) -> Delay | None:
    """After a cancelled power-off, the apps run for another idle timeout. A user's later command does not wait."""
    snapshot = inputs.snapshot
    stop = FollowingApps.read(snapshot.slot).stop
    if stop is None or stop.cancelled_at is None or snapshot.is_tested_off:
        return None
    until, ordered_at = stop.cancelled_at + idle_timeout(snapshot.group), snapshot.keep_off and snapshot.keep_off.set_at
    if snapshot.now >= until or (ordered_at and ordered_at >= stop.cancelled_at):
        return None
    message = f"its apps were started again, and are not stopped before {format_time(until)}"
    return Delay("AppsRestarted", f"{message}. The last power-off was cancelled: {stop.cancel_cause}", until)


def apps_running(inputs: GuardInput) -> Delay | None:
    """A machine waits until its apps are gone, and until its activity check no longer sees their shutdown."""
    snapshot, stop = inputs.snapshot, FollowingApps.read(inputs.snapshot.slot).current_stop
    if stop is None and use.unchecked(inputs):
        return None  # The apps stop only once the machine is idle, and that guard waits for the answer.
    if delay := _wait_for_apps(inputs):
        return delay
    if stop is None or (stop.settled_at and snapshot.now >= stop.settled_at):
        return None
    message = "its apps have stopped. The activity check waits two minutes, so that it does not count their shutdown"
    return Delay(STOPPING_APPS, message, stop.settled_at or inputs.retry_at, is_routine=True)


def apps_running_in_power_cut(inputs: GuardInput) -> Delay | None:
    """In a power cut, apps have the pool's `ups.drainTimeout` to stop."""
    snapshot = inputs.snapshot
    timeout, ups = shed_drain_timeout(snapshot), snapshot.group.status.ups if snapshot.group else None
    if timeout is None or ups is None or ups.since is None or abs(snapshot.now - ups.since) >= timeout:
        return None
    delay = _wait_for_apps(inputs)
    return delay and Delay(delay.reason, delay.message, ups.since + timeout)


def _wait_for_apps(inputs: GuardInput) -> Delay | None:
    running = inputs.operator.mounts.running_apps(inputs.snapshot.slot, uncached=inputs.operator.uncached)
    if not running:
        return None
    return Delay(STOPPING_APPS, f"the machine is powered off once {running[0]} has stopped", inputs.retry_at)
