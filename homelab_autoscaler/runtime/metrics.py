"""Prometheus metrics with the names that controller-runtime and client-go use, so existing dashboards work."""

import math
from typing import TYPE_CHECKING, override

from prometheus_client import (
    CollectorRegistry,
    Counter,
    Gauge,
    GCCollector,
    Histogram,
    PlatformCollector,
    ProcessCollector,
)
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from homelab_autoscaler.runtime.errors import ApiError
from homelab_autoscaler.runtime.queue import WorkqueueMetrics

if TYPE_CHECKING:
    from collections.abc import Iterable

    from prometheus_client import Metric

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.client import RequestInfo
    from homelab_autoscaler.runtime.client.transport import RequestObserver

RECONCILE_BUCKETS = (
    0.005, 0.01, 0.025, 0.05, 0.1, 0.15, 0.2, 0.25, 0.3, 0.35, 0.4, 0.45, 0.5, 0.6, 0.7, 0.8, 0.9,
    1.0, 1.25, 1.5, 1.75, 2.0, 2.5, 3.0, 3.5, 4.0, 4.5, 5.0, 6.0, 7.0, 8.0, 9.0, 10.0, 15.0, 20.0,
    25.0, 30.0, 40.0, 50.0, 60.0, math.inf,
)  # fmt: skip


class Metrics:
    """The runtime metrics of one manager. Each instance has its own registry, so a process can run several managers."""

    def __init__(self, registry: CollectorRegistry | None = None) -> None:
        self.registry = registry or CollectorRegistry()
        registry = self.registry
        by_controller = ("controller",)
        self.workqueue = WorkqueueMetrics(registry)
        self.reconcile_total = _counter(
            "controller_runtime_reconcile_total", "Reconciles by result", (*by_controller, "result"), registry
        )
        self.reconcile_time = Histogram(
            "controller_runtime_reconcile_time_seconds",
            "Duration of reconciles",
            by_controller,
            registry=registry,
            buckets=RECONCILE_BUCKETS,
        )
        self.active_workers = Gauge(
            "controller_runtime_active_workers",
            "Workers that are running a reconcile",
            by_controller,
            registry=registry,
        )
        self.reconcile_errors = _counter(
            "controller_runtime_reconcile_errors_total", "Reconciles that failed", by_controller, registry
        )
        self.terminal_errors = _counter(
            "controller_runtime_terminal_reconcile_errors_total",
            "Reconciles that failed with a terminal error, which is not retried",
            by_controller,
            registry,
        )
        self.reconcile_panics = _counter(
            "controller_runtime_reconcile_panics_total",
            "Reconciles that raised an unexpected exception",
            by_controller,
            registry,
        )
        self.reconcile_timeouts = _counter(
            "controller_runtime_reconcile_timeouts_total",
            "Reconciles that exceeded their timeout",
            by_controller,
            registry,
        )
        self.max_concurrent = Gauge(
            "controller_runtime_max_concurrent_reconciles",
            "Maximum number of concurrent reconciles",
            by_controller,
            registry=registry,
        )
        self.stale_skips = _counter(
            "controller_runtime_reconcile_stale_cache_skips_total",
            "Reconciles postponed because the cache did not yet contain the writes of the previous reconcile",
            by_controller,
            registry,
        )
        self.rest_requests = _counter(
            "rest_client_requests_total", "Requests to the API server", ("code", "method", "host"), registry
        )
        self.refused_writes = _counter(
            "rest_client_refused_writes_total",
            "Writes that the API server denied permanently, for example because of RBAC, a policy or a quota",
            ("kind", "verb", "reason"),
            registry,
        )
        self.refused_reads = _counter(
            "rest_client_refused_reads_total",
            "Reads, lists and watches that the API server denied permanently",
            ("kind", "verb", "reason"),
            registry,
        )
        self.leader = Gauge(
            "leader_election_master_status",
            "1 if this process is the leader, otherwise 0",
            ("name",),
            registry=registry,
        )
        self.leader_slowpath = _counter(
            "leader_election_slowpath_total", "Lease renewals that had to read the Lease first", ("name",), registry
        )
        self.webhook_latency = Histogram(
            "controller_runtime_webhook_latency_seconds",
            "Duration of admission requests",
            ("webhook",),
            registry=registry,
        )
        self.webhook_requests = _counter(
            "controller_runtime_webhook_requests_total",
            "Admission requests by HTTP status code",
            ("webhook", "code"),
            registry,
        )
        self.webhook_in_flight = Gauge(
            "controller_runtime_webhook_requests_in_flight",
            "Admission requests in progress",
            ("webhook",),
            registry=registry,
        )
        self.webhook_panics = _counter(
            "controller_runtime_webhook_panics_total",
            "Admission requests that raised an unexpected exception",
            labels=(),
            registry=registry,
        )
        self.certificate_reads = _counter(
            "certwatcher_read_certificate_total", "Attempts to read the TLS certificate", labels=(), registry=registry
        )
        self.certificate_errors = _counter(
            "certwatcher_read_certificate_errors_total",
            "Failed attempts to read the TLS certificate",
            labels=(),
            registry=registry,
        )
        self.events_dropped = _counter(
            "event_recorder_dropped_total", "Events not written, by cause", ("cause",), registry
        )
        ProcessCollector(registry=registry)
        PlatformCollector(registry=registry)
        GCCollector(registry=registry)
        self._informers = _InformerCollector()
        registry.register(self._informers)

    def export_informer_metrics(self, cache: Cache) -> None:
        """Export the state of the informers of a cache."""
        self._informers.cache = cache

    def observe_response(self, request_info: RequestInfo, error: ApiError | None) -> None:
        """Count a permanently denied request. Use it as a `Client` observer. `dryRun` requests count as writes."""
        if error is not None and error.refused:
            verb = f"{request_info.verb}/{request_info.subresource}" if request_info.subresource else request_info.verb
            counter = self.refused_reads if request_info.is_read else self.refused_writes
            counter.labels(request_info.kind.resource.kind, verb, error.reason).inc()

    def observe_watch(self, kind: type[KubeObject], error: Exception) -> None:
        """Count a permanently denied list or watch. Use it as a `Cache` observer."""
        if isinstance(error, ApiError) and error.refused:
            self.refused_reads.labels(kind.resource.kind, "watch", error.reason).inc()

    def make_request_observer(self, host: str) -> RequestObserver:
        """Return a `Transport` observer that counts the requests to a host."""
        # The status is 0 if there was no response.
        return lambda method, status: self.rest_requests.labels(status or "<error>", method, host).inc()


class _InformerCollector(Collector):
    """Reads the state of each informer at scrape time."""

    def __init__(self) -> None:
        self.cache: Cache | None = None

    @override
    def collect(self) -> Iterable[Metric]:
        labels = ["name", "group", "version", "resource"]
        queued = GaugeMetricFamily("informer_queued_items", "Events not yet delivered to handlers", labels=labels)
        objects = GaugeMetricFamily("informer_store_objects", "Objects in the cache of the informer", labels=labels)
        version = GaugeMetricFamily(
            "informer_store_resource_version", "Latest resource version that the informer has stored", labels=labels
        )
        silence = GaugeMetricFamily(
            "informer_silence_seconds",
            "Seconds since the informer last received data from the API server",
            labels=labels,
        )
        for informer in self.cache.informers() if self.cache else ():
            resource = informer.kind.resource
            label_values = [informer.namespace or "all", resource.group, resource.version, resource.plural]
            queued.add_metric(label_values, informer.pending)
            objects.add_metric(label_values, len(informer.store))
            resource_version = informer.store.version
            version.add_metric(label_values, float(resource_version) if resource_version.isdigit() else 0.0)
            silence.add_metric(label_values, informer.seconds_since_contact)
        return queued, objects, version, silence


def _counter(name: str, help_text: str, labels: Iterable[str], registry: CollectorRegistry) -> Counter:
    return Counter(name, help_text, tuple(labels), registry=registry)
