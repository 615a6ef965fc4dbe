"""What a rehearsal measured, and what follows from it. Pure: the command asks, this judges."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.claim.job_identity import asked_by, job_type

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime, timedelta

    from homelab_api.core import CoreNode, Job
    from homelab_api.v2alpha1 import NodeClaim

_FEW: Final = 0.5
"""Part of the allowed time above which a boot is called slow: the next one may be slower."""


@dataclass(frozen=True, slots=True)
class Step:
    """One thing that happened on the way.

    Attributes:
        title: what.
        seconds: since the machine was asked for, or withdrawn.
    """

    title: str
    seconds: float


def coming(claim: NodeClaim, jobs: Sequence[Job], node: CoreNode | None) -> list[Step]:
    """How the machine came, as far as it is."""
    asked = claim.metadata.creation_timestamp
    instants = [
        ("the startup Job ended", _ended(claim, jobs, "startup")),
        ("its kubelet registered", node.metadata.creation_timestamp if node else None),
        ("it takes work", claim.status.ready_at),
    ]
    return [Step(title, (at - asked).total_seconds()) for title, at in instants if at and asked and at >= asked]


def going(claim: NodeClaim, jobs: Sequence[Job], withdrawn: datetime, off: datetime | None) -> list[Step]:
    """How it went, as far as it is."""
    instants = [("the shutdown Job ended", _ended(claim, jobs, "shutdown")), ("it is off, and that is proven", off)]
    # A Job's end is stored in whole seconds: a quick one seems to have ended before it was asked for.
    return [Step(title, max(0.0, (at - withdrawn).total_seconds())) for title, at in instants if at]


def _ended(claim: NodeClaim, jobs: Sequence[Job], kind: str) -> datetime | None:
    return next(
        (job.status.completion_time for job in jobs if job_type(job) == kind and asked_by(job, claim.uid)), None
    )


def advice(steps: Sequence[Step], allowed: timedelta, watts: Mapping[str, float]) -> Iterator[str]:
    """What to set, by how the machine came and by what its meter showed, for each field of `spec.watts`."""
    for field, drawn in sorted(watts.items()):
        yield f"its meter showed {drawn:g} W: set spec.watts.{field} of its slot to {drawn:.0f}"
    if not steps:
        return
    took, limit = steps[-1].seconds, allowed.total_seconds()
    if took > limit * _FEW:
        yield (
            f"it took {took:.0f} s of the {limit:.0f} s that a boot has: set maxNodeProvisionTime of its Group to "
            f"{took * 2:.0f}s, and the autoscaler's flag --max-node-provision-time to no less"
        )
    else:
        yield f"a boot has {limit:.0f} s: that is enough"
