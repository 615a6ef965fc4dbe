"""The record of the rollouts that need a machine. `demand/rollout/plan.py` has the rules that change it."""

from dataclasses import dataclass, field

from homelab_api import names
from homelab_autoscaler.slot.record import Name, Record, Text, Time


@dataclass(frozen=True)
class ActiveRollout:
    """An entry of `RolloutRecord.active`."""

    subject: Text
    """The DaemonSet or pod that needs the machine."""
    since: Time
    """When the rollout began to keep the machine on, or when its last machine joined."""
    available_since: Time | None = None
    """Since when all its pods have been updated and available."""
    lacks_machine: bool = False
    """Whether it still waits for another machine."""


@dataclass(frozen=True)
class RolloutWake:
    """An entry of `RolloutRecord.wakes`."""

    namespace: Name
    """The namespace whose daily limit the wake counts towards."""
    at: Time
    """When the machine was requested."""


@dataclass(frozen=True)
class RolloutRecord(Record):
    """The rollouts on a kept Node. Each key is a digest of a DaemonSet's version, or of the controller of a pod."""

    annotation = f"{names.GROUP}/rollout-record"
    operator_only = True
    max_length = 32 * 1024

    active: dict[str, ActiveRollout] = field(default_factory=dict)
    """The rollouts for which the machine is requested."""
    finished: list[str] = field(default_factory=list)
    """The current versions of the DaemonSets that no longer wake the machine."""
    postponed: dict[str, int] = field(default_factory=dict)
    """How often each rollout has ended while another of its machines was off. It is retried when all can be on."""
    wakes: dict[str, RolloutWake] = field(default_factory=dict)
    """The rollouts that have woken the machine in the last 24 hours."""
