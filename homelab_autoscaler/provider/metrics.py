"""Prometheus metrics for provider calls, TLS connections and certificate expiry."""

from typing import TYPE_CHECKING

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

_BUCKETS = (0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0)


class ProviderMetrics:
    """The provider's metrics. Without a registry, they are registered in a private one."""

    def __init__(self, registry: CollectorRegistry | None = None) -> None:
        registry = registry if registry is not None else CollectorRegistry()
        self._calls = Counter(
            "homelab_autoscaler_provider_calls",
            "gRPC calls from Cluster Autoscaler, by method and status code",
            ("method", "code"),
            registry=registry,
        )
        self._durations = Histogram(
            "homelab_autoscaler_provider_call_seconds",
            "Time to handle a gRPC call, excluding network time",
            ("method",),
            registry=registry,
            buckets=_BUCKETS,
        )
        self._expiry = Gauge(
            "homelab_autoscaler_provider_certificate_expiry_timestamp_seconds",
            "Expiry time of a certificate, as a Unix timestamp",
            ("certificate",),
            registry=registry,
        )
        self._rejected_connections = Counter(
            "homelab_autoscaler_provider_rejected_connections",
            "Connections that did not present Cluster Autoscaler's certificate, including port checks",
            registry=registry,
        )

    def observe_call(self, method: str, code: str, seconds: float) -> None:
        """Record a call's status code and duration."""
        self._calls.labels(method, code).inc()
        self._durations.labels(method).observe(seconds)

    def set_certificate_expiry(self, expiry: Mapping[str, datetime]) -> None:
        """Set the expiry time of each certificate."""
        for name, until in expiry.items():
            self._expiry.labels(name).set(until.timestamp())

    def add_rejected_connections(self, count: int) -> None:
        """Count connections whose client was not authenticated."""
        self._rejected_connections.inc(count)
