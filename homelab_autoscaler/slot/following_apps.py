"""The record of the apps that follow a machine. `apps/record.py` changes it."""

from dataclasses import dataclass

from homelab_api import names
from homelab_autoscaler.slot.record import Count, Flag, RecordWithDefaults, Text, Time


@dataclass(frozen=True)
class AppStop:
    """The value of `FollowingApps.stop`."""

    began_at: Time
    """When the operator decided to stop the apps."""
    boot_id: Text = ""
    """The boot that the power-off is to end."""
    pods_gone_at: Time | None = None
    """When their last pod was gone."""
    settled_at: Time | None = None
    """From when the activity check no longer sees the load of their shutdown."""
    cancelled_at: Time | None = None
    """When the power-off was cancelled. The next one waits for another idle timeout."""
    cancel_cause: Text = ""
    """Why it was cancelled."""


@dataclass(frozen=True)
class FollowingApps(RecordWithDefaults):
    """Whether the apps that follow the machine should run. It exists while a workload names the machine."""

    annotation = f"{names.GROUP}/following-apps"
    operator_only = True

    count: Count = 0
    """How many workloads name the machine, or were deleted and still have pods."""
    must_be_stopped: Flag = False
    """They should have no replicas."""
    apps_with_pods: tuple[Text, ...] = ()
    """Those that have pods. The pods of a deleted workload follow the machine until they are gone."""
    node_addresses: tuple[Text, ...] = ()
    """The addresses of the nodes that have one of their pods. The machine sees their mounts as these clients."""
    stop: AppStop | None = None
    """The last time that they were stopped for an ordinary power-off, until the next boot."""

    @property
    def current_stop(self) -> AppStop | None:
        """`stop`, unless it was cancelled."""
        return self.stop if self.stop and self.stop.cancelled_at is None else None

    @property
    def awaits_baseline(self) -> bool:
        """Whether their pods are gone, and the activity check has not saved its counters since."""
        stop = self.current_stop
        return stop is not None and stop.pods_gone_at is not None and stop.settled_at is None
