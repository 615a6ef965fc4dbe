"""Every metric that a manager can tell, asked of its collectors: what page, dashboard and alerts are held against."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from homelab_autoscaler.monitoring.activity import Activity
from homelab_autoscaler.monitoring.fleet import Fleet, FleetCollector
from homelab_autoscaler.provider.metrics import ProviderMetrics
from homelab_autoscaler.runtime.metrics import Metrics

if TYPE_CHECKING:
    from collections.abc import Iterator

    from prometheus_client import Metric
    from prometheus_client.registry import Collector

_MAX_LABELS = 16


@dataclass(frozen=True, slots=True)
class Described:
    """A metric, under the name of its `# TYPE` line."""

    name: str
    type: str
    labels: tuple[str, ...]
    meaning: str

    @property
    def series(self) -> dict[str, tuple[str, ...]]:
        """The names by which a query finds it, each with its labels."""
        if self.type != "histogram":
            return {self.name: self.labels}
        name, labels = self.name, self.labels
        return {f"{name}_bucket": (*labels, "le"), f"{name}_count": labels, f"{name}_sum": labels}


class _Listing(CollectorRegistry):
    def __init__(self) -> None:
        self.collectors: list[Collector] = []
        super().__init__()

    def register(self, collector: Collector) -> None:
        self.collectors.append(collector)


def catalog() -> list[Described]:
    """All of them by name, but for what the Prometheus client tells of the process, which depends on the system."""
    registry = _Listing()
    Metrics(registry)
    ProviderMetrics(registry)
    found = []
    for collector in (*registry.collectors, *Activity().series, FleetCollector(Fleet)):
        for family in _collect_with_samples(collector):
            name = f"{family.name}_total" if family.type == "counter" else family.name
            if not name.startswith(("process_", "python_")):
                labels = [label for label in family.samples[0].labels if label != "le"]
                found.append(Described(name, family.type, tuple(labels), family.documentation))
    return sorted(found, key=lambda metric: metric.name)


def _collect_with_samples(collector: Collector) -> Iterator[Metric]:
    """Collect metrics and give each a placeholder series, because prometheus_client shows labels only in samples."""
    if isinstance(collector, Counter | Gauge | Histogram):
        for count in range(1, _MAX_LABELS):
            with suppress(ValueError):  # The metric has a different number of labels.
                collector.labels(*[""] * count)
    for family in collector.collect():
        if isinstance(family, CounterMetricFamily | GaugeMetricFamily):
            family.add_metric([""] * _MAX_LABELS, 0)
        yield family
