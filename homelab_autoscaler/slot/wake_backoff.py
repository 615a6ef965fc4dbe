"""The record of the boots and drains that pods have wasted. `demand/backoff.py` has the rules for the boots."""

import re
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

from pydantic import Field

from homelab_api import names
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.record import Count, RecordWithDefaults, Time

if TYPE_CHECKING:
    from datetime import datetime

TEMPLATE_KEY: Final = re.compile(r"\A[-a-z0-9]{1,63}/(\*|[0-9a-f]{1,16})\Z")
_TemplateKey = Annotated[str, Field(pattern=TEMPLATE_KEY)]
_DELETED: Final = (
    "were deleted during the boot. Make their scaler's cooldown (KEDA cooldownPeriod, Sablier sessionDuration) longer "
    "than the boot and the image pull"
)


class WakeOutcome(StrEnum):
    """What became of the pods of one template after a machine was woken for them.

    Later members take precedence, except that a ready pod, or a Job that ran, turns `FAILED` into `RAN`.
    """

    DELETED = "Deleted"
    """No pod has started. If that is still so when the claim ends, the pods were deleted first."""
    UNUSED = "Unused"
    """A pod was scheduled elsewhere, or was still waiting to start when the machine was released."""
    UNSCHEDULABLE = "Unschedulable"
    """The scheduler rejected the machine."""
    RAN = "Ran"
    """A pod was running."""
    FAILED = "Failed"
    """A service's pod failed or kept restarting, or a Job's pod could not start."""
    SUCCEEDED = "Succeeded"
    """A pod completed."""


@dataclass(frozen=True)
class TemplateBackoff:
    """An entry of `WakeBackoff.backoffs`."""

    failures: Count
    """The number of wasted boots in a row, without `deletions`. It is kept after `until`, for the next delay."""
    until: Time
    """The machine is not woken for these pods before this time."""
    deletions: Count = 0
    """The number of boots in a row whose pods were deleted before they could start."""

    @property
    def cause(self) -> str:
        """What the pods did, as the end of a sentence about them."""
        return _DELETED if self.deletions else "failed or did not run"


@dataclass(frozen=True)
class WakeBackoff(RecordWithDefaults):
    """The pods for which wake on demand does not repeat a boot or a drain for a while. Remove it to try again now."""

    annotation = f"{names.GROUP}/wake-backoff"
    operator_only = True

    outcomes: dict[_TemplateKey, WakeOutcome] = field(default_factory=dict)
    """What has become of the pods of the current claim, by `<namespace>/<digest of the pod template>`."""
    backoffs: dict[_TemplateKey, TemplateBackoff] = field(default_factory=dict)
    """The delays, by the same key, or by `<namespace>/*` for a whole namespace."""
    moved: MovedPods | None = None
    """The workloads that the last idle release tried to move off the machine."""

    def active(self, now: datetime) -> dict[str, TemplateBackoff]:
        """Return the backoffs that delay a boot now."""
        return {key: entry for key, entry in self.backoffs.items() if now < entry.until}
