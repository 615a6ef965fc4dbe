"""Counts of what has ended in each pool: boots, drains, Jobs, claims."""

from __future__ import annotations

from enum import StrEnum
from itertools import product
from typing import TYPE_CHECKING, Final

from prometheus_client import Counter, Histogram
from prometheus_client.registry import Collector

from homelab_api import names
from homelab_autoscaler.claim.job_identity import LIFECYCLE
from homelab_autoscaler.claim.moves import LEGAL_MOVES

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from prometheus_client import Metric

_BOOT_BUCKETS: Final = (5, 10, 20, 30, 45, 60, 90, 120, 180, 240, 300, 450, 600, 900, 1800)
"""From a machine that wakes from sleep to a server that counts its memory."""
_DRAIN_BUCKETS: Final = (1, 5, 15, 30, 60, 120, 300, 600, 1800, 3600, 14400)
_OPERATIONS: Final = sorted({*LIFECYCLE, names.JOB_TYPE_PROBE})
_CLAIM_ENDS: Final = sorted(
    {(to, why) for moves in LEGAL_MOVES.values() for to, reasons in moves.items() if to.terminal for why in reasons}
)


class BootResult(StrEnum):
    """How a boot ended."""

    READY = "ready"
    FAILED = "failed"
    INTERRUPTED = "interrupted"


class DrainResult(StrEnum):
    """How a drain ended."""

    CLEARED = "cleared"
    TIMEOUT = "timeout"
    ABORTED = "aborted"


class JobResult(StrEnum):
    """How a Job ended."""

    SUCCEEDED = "succeeded"
    FAILED = "failed"
    TIMEOUT = "timeout"
    WITHDRAWN = "withdrawn"
    DELETED = "deleted"


class Activity(Collector):
    """The counters and histograms; the first label of each is the pool."""

    def __init__(self) -> None:
        self.boots = Counter(
            "homelab_autoscaler_boot_attempts_total",
            "Boots that ended: ready, failed, or interrupted through no fault of the machine",
            ("group", "result"),
            registry=None,
        )
        self.boot_seconds = Histogram(
            "homelab_autoscaler_boot_duration_seconds",
            "From the release of the startup Job until the machine takes work",
            ("group",),
            registry=None,
            buckets=_BOOT_BUCKETS,
        )
        self.drains = Counter(
            "homelab_autoscaler_drains_total",
            "Drains before a shutdown that ended: cleared, timeout (by their limit), or aborted (the machine stays on)",
            ("group", "result"),
            registry=None,
        )
        self.drain_seconds = Histogram(
            "homelab_autoscaler_drain_duration_seconds",
            "From the cordon until the pods have left or the limit is reached",
            ("group",),
            registry=None,
            buckets=_DRAIN_BUCKETS,
        )
        self.jobs = Counter(
            "homelab_autoscaler_jobs_ended_total",
            f"Jobs ({', '.join(_OPERATIONS)}) that ended: succeeded, failed, timeout, withdrawn before their release, "
            "or deleted after it",
            ("group", "operation", "result"),
            registry=None,
        )
        self.claims = Counter(
            "homelab_autoscaler_claims_ended_total",
            "Claims that ended, failed or completed, by reason",
            ("group", "phase", "reason"),
            registry=None,
        )
        self.series: dict[Counter | Histogram, Sequence[tuple[str, ...]]] = {
            self.boots: list(product(BootResult)),
            self.boot_seconds: [()],
            self.drains: list(product(DrainResult)),
            self.drain_seconds: [()],
            self.jobs: list(product(_OPERATIONS, JobResult)),
            self.claims: _CLAIM_ENDS,
        }
        """Each metric, with all values that its labels after the first can have."""

    def open(self, pool: str) -> None:
        """Begin all series of a pool at 0: `increase` does not see the step by which a series appears."""
        for metric, rows in self.series.items():
            for row in rows:
                metric.labels(pool, *row)

    def close(self, pool: str) -> None:
        """Forget a pool."""
        for metric, rows in self.series.items():
            for row in rows:
                metric.remove(pool, *row)

    def collect(self) -> Iterator[Metric]:
        """One scrape, without the instants at which series began: they would be as many again."""
        for metric in self.series:
            for family in metric.collect():
                family.samples = [sample for sample in family.samples if not sample.name.endswith("_created")]
                yield family
