"""Lists every metric that the operator can export. The docs, dashboard and alerts are checked against it."""

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, override

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from homelab_autoscaler.monitoring.activity import ActivityMetrics
from homelab_autoscaler.monitoring.fleet import FleetCollector, FleetSnapshot
from homelab_autoscaler.provider.metrics import ProviderMetrics
from homelab_autoscaler.runtime.metrics import Metrics

if TYPE_CHECKING:
    from collections.abc import Iterator

    from prometheus_client import Metric
    from prometheus_client.registry import Collector

_MAX_LABELS = 16
"""More labels than any metric has."""


@dataclass(frozen=True, slots=True)
class MetricDescription:
    """The description of a metric. `name` is the name in its `# TYPE` line."""

    name: str
    type: str
    labels: tuple[str, ...]
    help_text: str

    @property
    def series(self) -> dict[str, tuple[str, ...]]:
        """The series names that a query can use, each with its label names."""
        if self.type != "histogram":
            return {self.name: self.labels}
        name, labels = self.name, self.labels
        return {f"{name}_bucket": (*labels, "le"), f"{name}_count": labels, f"{name}_sum": labels}


class _RecordingRegistry(CollectorRegistry):
    """Only lists the collectors that are registered with it. A real registry has no public way to list them."""

    def __init__(self) -> None:
        self.collectors: list[Collector] = []
        super().__init__()

    @override
    def register(self, collector: Collector) -> None:
        self.collectors.append(collector)


def list_metrics() -> list[MetricDescription]:
    """Return all metrics sorted by name, except the platform-dependent `process_*` and `python_*` metrics."""
    registry = _RecordingRegistry()
    # These constructors register their metrics.
    Metrics(registry)
    ProviderMetrics(registry)
    empty_fleet_collector = FleetCollector(read=FleetSnapshot)  # `FleetSnapshot()` has no pools and no slots.
    descriptions = []
    for collector in (*registry.collectors, *ActivityMetrics().series, empty_fleet_collector):
        for family in _collect_with_samples(collector):
            name = f"{family.name}_total" if family.type == "counter" else family.name
            if not name.startswith(("process_", "python_")):
                labels = [label for label in family.samples[0].labels if label != "le"]
                descriptions.append(MetricDescription(name, family.type, tuple(labels), family.documentation))
    return sorted(descriptions, key=lambda metric: metric.name)


def _collect_with_samples(collector: Collector) -> Iterator[Metric]:
    """Collect metrics and give each a placeholder series, because prometheus_client shows labels only in samples."""
    if isinstance(collector, Counter | Gauge | Histogram):
        # The number of labels is not public, so try each one. A wrong number raises ValueError.
        for count in range(1, _MAX_LABELS):
            with suppress(ValueError):
                collector.labels(*[""] * count)
    for family in collector.collect():
        if isinstance(family, CounterMetricFamily | GaugeMetricFamily):
            family.add_metric([""] * _MAX_LABELS, 0)  # Surplus label values are ignored.
        yield family
