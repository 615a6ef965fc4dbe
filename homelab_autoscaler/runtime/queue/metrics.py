"""The `workqueue_*` metrics, with the names and labels of client-go."""

from typing import TYPE_CHECKING, Final

from prometheus_client import Counter, Gauge, Histogram

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from prometheus_client import CollectorRegistry

_BUCKETS: Final = (1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 1e-1, 1.0, 10.0, 100.0, 1000.0)
_MAX_PRIORITY_LABELS: Final = 25


class WorkqueueMetrics:
    """The metrics that all queues of a manager share. Without a registry, they are not exported."""

    def __init__(self, registry: CollectorRegistry | None = None) -> None:
        labels = ("name", "controller")
        self.depth = Gauge(
            "workqueue_depth", "Number of keys that are ready to be processed", (*labels, "priority"), registry=registry
        )
        self.adds = Counter("workqueue_adds_total", "Number of keys added to the queue", labels, registry=registry)
        self.retries = Counter(
            "workqueue_retries_total",
            "Number of times a key was queued with a delay, including retries",
            labels,
            registry=registry,
        )
        self.queue_duration = Histogram(
            "workqueue_queue_duration_seconds",
            "Seconds that a key waits in the queue before it is processed",
            labels,
            registry=registry,
            buckets=_BUCKETS,
        )
        self.work_duration = Histogram(
            "workqueue_work_duration_seconds",
            "Seconds that processing a key takes",
            labels,
            registry=registry,
            buckets=_BUCKETS,
        )
        self.unfinished_work = Gauge(
            "workqueue_unfinished_work_seconds",
            "Total seconds spent so far on the keys that are being processed",
            labels,
            registry=registry,
        )
        self.longest_running = Gauge(
            "workqueue_longest_running_processor_seconds",
            "Seconds spent so far on the longest-running key",
            labels,
            registry=registry,
        )


class QueueMetrics:
    """The shared `WorkqueueMetrics`, with their labels set to the name of one queue."""

    def __init__(self, metrics: WorkqueueMetrics, name: str) -> None:
        self._metrics = metrics
        self._labels = (name, name)  # The `name` and `controller` labels both hold the queue's name.
        self._depths: dict[int, Gauge] = {}
        self.adds = metrics.adds.labels(*self._labels)
        self.retries = metrics.retries.labels(*self._labels)
        self.queue_duration = metrics.queue_duration.labels(*self._labels)
        self.work_duration = metrics.work_duration.labels(*self._labels)
        self.depth(priority=0)  # Export the default priority from the start.

    def depth(self, priority: int) -> Gauge:
        """Return the depth gauge of a priority.

        To limit the number of series, only the first 25 priorities seen get their own. The rest share "other".
        """
        if priority not in self._depths:
            if len(self._depths) >= _MAX_PRIORITY_LABELS:
                return self._metrics.depth.labels(*self._labels, "other")
            self._depths[priority] = self._metrics.depth.labels(*self._labels, priority)
        return self._depths[priority]

    def track_running(self, durations: Callable[[], Iterable[float]]) -> None:
        """Export the work in progress. On each scrape, `durations` returns the seconds spent so far on each key."""
        self._metrics.unfinished_work.labels(*self._labels).set_function(lambda: sum(durations()))
        self._metrics.longest_running.labels(*self._labels).set_function(lambda: max(durations(), default=0.0))
