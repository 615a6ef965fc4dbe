"""The ground truth about an app in the cluster that mounts a share of a standalone machine."""

import math
from dataclasses import dataclass, field
from enum import Enum, auto


class Role(Enum):
    """What the person may expect of an app."""

    FOLLOWING = auto()
    """It runs only while the machine is on, and neither wakes the machine nor keeps it on."""
    ORDINARY = auto()
    """It always runs, and its pods need the machine."""
    IN_DOUBT = auto()
    """Its replicas were raised when the operator may have been about to restore them. Either role is correct."""


@dataclass(eq=False)
class App:
    """A Deployment. Times are seconds on the cluster's clock.

    Attributes:
        wanted_replicas: What the person last set.
        replicas: What the Deployment has.
        stopped_at: When it was last scaled to zero.
        restored_at: When it last got replicas after that.
        unmount_seconds: How long the unmount of its share hangs while the machine does not respond.
        mounts: The names of its pods that the kubelet has not removed yet.
        unmounting: When the containers of each of those pods ended, if they have.
    """

    name: str
    role: Role
    wanted_replicas: int = 1
    replicas: int = 1
    is_deleted: bool = False
    stopped_at: float = -math.inf
    restored_at: float = -math.inf
    unmount_seconds: float = 60
    mounts: set[str] = field(default_factory=set)
    unmounting: dict[str, float] = field(default_factory=dict)

    @property
    def has_open_file(self) -> bool:
        return bool(self.mounts - self.unmounting.keys())

    def scale(self, replicas: int, now: float) -> None:
        if self.replicas and not replicas:
            self.stopped_at = now
        elif replicas and not self.replicas:
            self.restored_at = now
        self.replicas = replicas
