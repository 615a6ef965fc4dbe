"""Renders the page that lists the Prometheus metrics."""

from typing import TYPE_CHECKING

from homelab_autoscaler.monitoring.catalog import MetricDescription, list_metrics
from homelab_autoscaler.reclaim.agent.metrics import AGENT_METRICS
from reference_pages import GENERATED_NOTE

if TYPE_CHECKING:
    from collections.abc import Iterable


METRICS_TEXT = f"""{GENERATED_NOTE}
# Metrics

This page lists the Prometheus metrics at `/metrics`. To scrape them and to install the dashboard and alerts, see
[Monitoring](../guides/monitoring.md).

## Machines and pools

Only the leader reports these metrics. Unless noted, counters reset when the operator restarts or the leader changes, so
query them with `increase()`. The `group` label is the pool's name, or `<namespace>/<name>` if the operator manages all
namespaces.

{{machines}}

## Operator

Most of these metrics have the same names as in controller-runtime and client-go. The Prometheus client also exports
`process_*`, `python_*` and `*_created`.

{{manager}}

## Reclaim agent

The [reclaim agent](../use-cases/gaming-pc.md#the-reclaim-agent) exports these metrics if you set its flag
`--metrics-address`.

{{agent}}
"""


def metrics_page() -> str:
    """Return the page that lists the metrics of the operator and the agent."""
    metrics = list_metrics()
    machines = [metric for metric in metrics if metric.labels[:1] == ("group",)]
    return METRICS_TEXT.format(
        machines=_metrics_table(machines),
        manager=_metrics_table(metric for metric in metrics if metric not in machines),
        agent=_metrics_table(MetricDescription(*fields) for fields in AGENT_METRICS),
    )


def _metrics_table(metrics: Iterable[MetricDescription]) -> str:
    lines = ["| Metric | Type | Labels | Meaning |", "|---|---|---|---|"]
    for metric in metrics:
        labels = ", ".join(f"`{label}`" for label in metric.labels) or "none"
        lines.append(f"| `{metric.name}` | {metric.type} | {labels} | {metric.help_text} |")
    return "\n".join(lines)
