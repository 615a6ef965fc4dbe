"""Generate the Grafana dashboard. Panel descriptions come from the help texts of the operator's metrics.

Usage: generate_dashboard.py [--check]

With --check, write nothing and fail if the committed file is out of date.
"""

import json
import re
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from homelab_api.conditions import Polarity
from homelab_api.v2alpha1 import SlotCondition, SlotPhase
from homelab_autoscaler.energy.accounting import JOULES_PER_KWH
from homelab_autoscaler.monitoring.catalog import list_metrics

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

FILE = Path(__file__).resolve().parent.parent / "config" / "components" / "grafana" / "homelab-autoscaler.json"
METRICS = {name: metric for metric in list_metrics() for name in metric.series}
DATASOURCE = {"type": "prometheus", "uid": "${datasource}"}
COLUMNS = 24
COLOURS = {
    SlotPhase.OFF: "#808080",
    SlotPhase.PENDING: "yellow",
    SlotPhase.BOOTING: "blue",
    SlotPhase.READY: "green",
    SlotPhase.DRAINING: "orange",
    SlotPhase.RECLAIMED: "purple",
}
PROBLEM_CONDITIONS = (
    *(kind for kind in SlotCondition if kind.polarity is Polarity.PROBLEM_IF_TRUE),
    # Most of its reasons are problems, and the metric has no reason label to tell them apart.
    SlotCondition.DRAIN_BLOCKED,
)


@dataclass(frozen=True, slots=True)
class Panel:
    """A dashboard panel.

    Attributes:
        kind: The Grafana panel type: `stat` or `bargauge` (instant queries), `timeseries` or `state-timeline`.
        queries: The PromQL expression for each legend.
        unit: The Grafana unit ID.
        width: The width in grid columns, out of 24.
    """

    kind: str
    title: str
    queries: dict[str, str]
    unit: str = "none"
    width: int = 8
    decimals: int | None = None


def job_selector(name: str, *matchers: str) -> str:
    """Return a selector for a metric, limited to the selected Prometheus job."""
    return name + "{" + ",".join(('job=~"$job"', *matchers)) + "}"


def pool_selector(name: str, *matchers: str) -> str:
    """Return a selector for a machine metric, limited to the selected job and pools."""
    return job_selector(f"homelab_autoscaler_{name}", 'group=~"$group"', *matchers)


def gauge_query(name: str, by: str, *matchers: str) -> str:
    """Return a deduplicated gauge. After a leader change, two replicas report it until the next scrape."""
    return f"max by (group, {by}) ({pool_selector(name, *matchers)})"


def increase_query(name: str, by: str = "", over: str = "$__range") -> str:
    """Return the increase of a counter, summed over all replicas that were the leader."""
    grouping = f" by ({by}) " if by else ""
    return f"sum{grouping}(increase({pool_selector(name)}[{over}]))"


def count_panel(title: str, name: str, *by: str) -> Panel:
    """Return a bar gauge of a counter's increase over the dashboard's time range."""
    legend = " ".join("{{" + label + "}}" for label in by)
    return Panel("bargauge", title, {legend: f"{increase_query(name, ', '.join(by))} > 0"}, width=6, decimals=0)


def duration_panel(title: str, name: str) -> Panel:
    """Return a panel of hourly quantiles. Machines boot too rarely for Grafana's default rate interval."""
    buckets = increase_query(f"{name}_bucket", "group, le", "1h")
    quantiles = {"{{group}} median": 0.5, "{{group}} 95th percentile": 0.95}
    return Panel("timeseries", title, {k: f"histogram_quantile({q}, {buckets})" for k, q in quantiles.items()}, "s")


def rate_panel(title: str, name: str, by: str) -> Panel:
    """Return a panel of the per-second rate of an operator counter."""
    expression = f"sum by ({by}) (rate({job_selector(name)}[$__rate_interval]))"
    return Panel("timeseries", title, {"{{" + by + "}}": expression}, "ops")


def stat_panel(title: str, expression: str, unit: str = "none", legend: str = "", width: int = 4) -> Panel:
    """Return a panel that shows a single number."""
    return Panel("stat", title, {legend or title: expression}, unit, width)


def phase_count_query(*phases: SlotPhase) -> str:
    """Return an expression for the number of machines in any of these phases."""
    return "sum(" + gauge_query("group_slots", "phase", f'phase=~"{"|".join(phases)}"') + ")"


def panel_rows() -> dict[str, list[Panel]]:
    """Return the panels, grouped by row title."""
    machine = "{{group}}/{{slot}}"
    problem_matcher = f'condition=~"{"|".join(PROBLEM_CONDITIONS)}"'
    # Fall back to 0 only while pool metrics exist. Missing data must not look healthy.
    by_power_state = f"sum by (state) ({gauge_query('slot_power_state', 'slot, state')})"
    problem_count = (
        f"count({gauge_query('slot_condition', 'slot', problem_matcher)}) or 0 * {phase_count_query(SlotPhase.OFF)}"
    )
    # Encode each phase as its index. `_display_options` maps the index back to a name and a colour.
    timeline = " or ".join(
        f"{n} * " + gauge_query("slot_phase", "slot", f'phase="{phase}"') for n, phase in enumerate(SlotPhase)
    )
    conditions = {machine + " {{condition}}": gauge_query("slot_condition", "slot, condition", problem_matcher)}
    attempts = {
        "{{group}} failed boots": f"max by (group) ({pool_selector('slot_failed_boot_attempts')})",
        "{{group}} shutdowns": f"max by (group) ({pool_selector('slot_shutdown_attempts')})",
    }
    leader = {"{{instance}}": f"max by (instance) ({job_selector('leader_election_master_status')})"}
    queues = {"{{controller}}": f"sum by (controller) ({job_selector('workqueue_depth')})"}
    silence = {"{{instance}}": f"max by (instance) ({job_selector('informer_silence_seconds')})"}
    return {
        "Machines": [
            stat_panel("Requested", f"sum({gauge_query('group_claims', 'call')})"),
            stat_panel("Ready", phase_count_query(SlotPhase.READY)),
            stat_panel(
                "Starting or stopping", phase_count_query(SlotPhase.PENDING, SlotPhase.BOOTING, SlotPhase.DRAINING)
            ),
            stat_panel("Off", phase_count_query(SlotPhase.OFF)),
            stat_panel("Reclaimed", phase_count_query(SlotPhase.RECLAIMED)),
            stat_panel("With problems", problem_count),
            Panel("state-timeline", "Phase of each machine", {machine: timeline}, width=COLUMNS),
            Panel(
                "timeseries",
                "Machines by power state",
                {"{{state}}": by_power_state},
            ),
            Panel(
                "timeseries",
                "Active claims by source",
                {"{{call}}": f"sum by (call) ({gauge_query('group_claims', 'call')})"},
            ),
            Panel("timeseries", "Problems", conditions),
        ],
        "Wake on demand, UPS and maintenance": _optional_feature_panels(),
        "Energy and cost": _energy_panels(),
        "Boots and shutdowns": [
            count_panel("Boots", "boot_attempts_total", "result"),
            count_panel("Drains", "drains_total", "result"),
            count_panel("Power Jobs", "jobs_ended_total", "operation", "result"),
            count_panel("Finished claims", "claims_ended_total", "reason"),
            duration_panel("Boot duration", "boot_duration_seconds"),
            duration_panel("Drain duration", "drain_duration_seconds"),
            Panel("timeseries", "Most consecutive attempts per machine", attempts),
        ],
        "Operator": [
            Panel("timeseries", "Leader", leader),
            rate_panel("Reconciles", "controller_runtime_reconcile_total", "result"),
            Panel("timeseries", "Work queue depth", queues),
            rate_panel("Calls from Cluster Autoscaler", "homelab_autoscaler_provider_calls_total", "code"),
            rate_panel("API server requests", "rest_client_requests_total", "code"),
            Panel("timeseries", "Time since the last watch update", silence, "s"),
        ],
    }


def _optional_feature_panels() -> list[Panel]:
    def per_pool(name: str) -> str:
        return f"max by (group) ({pool_selector(name)})"

    machine = "{{group}}/{{slot}}"
    waits = {
        f"{machine} idle": f"{gauge_query('slot_idle_release_timestamp_seconds', 'slot')} - time() > 0",
        f"{machine} backoff": f"{gauge_query('slot_wake_backoff_end_timestamp_seconds', 'slot')} - time() > 0",
    }
    ups_states = {
        "{{group}} {{state}}": gauge_query("group_ups_state", "state"),
        "{{group}} shed machines": f"count by (group) ({gauge_query('slot_shed', 'slot')})",
    }
    off_for = f"time() - {gauge_query('slot_off_since_timestamp_seconds', 'slot')}"
    ups_change = f"{per_pool('group_ups_next_change_timestamp_seconds')} - time() > 0"
    return [
        Panel("timeseries", "Pending pods that no machine can take", {"{{group}}": per_pool("group_unserved_pods")}),
        Panel("timeseries", "Time until idle release or end of backoff", waits, "s"),
        Panel("bargauge", "Top 10 by time powered off", {machine: f"topk(10, {off_for})"}, "s"),
        Panel("timeseries", "UPS state", ups_states),
        Panel("timeseries", "UPS charge", {"{{group}}": per_pool("group_ups_charge_ratio")}, "percentunit"),
        Panel("timeseries", "Time until shedding or resume", {"{{group}}": ups_change}, "s"),
    ]


def _energy_panels() -> list[Panel]:
    def kwh(name: str, by: str = "") -> str:
        return f"{increase_query(name, by)} / {JOULES_PER_KWH}"

    watts = gauge_query("slot_power_watts", "slot, source")
    top_energy = f"topk(10, {kwh('slot_energy_joules_total', 'group, slot, source')} > 0)"
    top_uptime = f"topk(10, {increase_query('slot_on_seconds_total', 'group, slot')})"
    return [
        stat_panel("Current power draw", f"sum by (source) ({watts})", "watt", "{{source}}", 6),
        stat_panel("Energy", kwh("slot_energy_joules_total", "source"), "kwatth", "{{source}}", 6),
        stat_panel(
            "Estimated savings compared with always on", kwh("slot_energy_saved_joules_total"), "kwatth", width=6
        ),
        Panel("stat", "Cost", {"{{currency}}": increase_query("slot_cost_total", "currency")}, width=6, decimals=2),
        Panel("timeseries", "Power draw", {"{{group}} {{source}}": f"sum by (group, source) ({watts})"}, "watt"),
        Panel("bargauge", "Top 10 by energy", {"{{group}}/{{slot}} {{source}}": top_energy}, "kwatth"),
        Panel("bargauge", "Top 10 by time powered on", {"{{group}}/{{slot}}": top_uptime}, "s"),
    ]


def _display_options(panel: Panel) -> JsonObject:
    defaults: JsonObject = {"unit": panel.unit, "min": 0, "color": {"mode": "palette-classic"}}
    if panel.decimals is not None:
        defaults["decimals"] = panel.decimals
    options: JsonObject = {"reduceOptions": {"calcs": ["lastNotNull"], "values": False}}
    match panel.kind:
        case "stat":
            has_label_legend = any("{{" in legend for legend in panel.queries)
            options |= {
                "colorMode": "none",
                "graphMode": "none",
                "textMode": "value_and_name" if has_label_legend else "value",
            }
        case "bargauge":
            # Also set the display name. Otherwise Grafana omits the label when there is only one bar.
            (legend,) = panel.queries
            defaults["displayName"] = re.sub(r"\{\{(\w+)\}\}", r"${__field.labels.\1}", legend)
            options |= {"orientation": "horizontal", "displayMode": "basic"}
        case "state-timeline":
            phase_mappings = {
                str(n): {"text": phase, "color": COLOURS[phase], "index": n} for n, phase in enumerate(SlotPhase)
            }
            defaults["mappings"] = [{"type": "value", "options": phase_mappings}]
            options = {"mergeValues": True, "showValue": "auto", "perPage": 20}
        case _:
            defaults["custom"] = {"lineInterpolation": "stepAfter", "fillOpacity": 10}
            options = {"tooltip": {"mode": "multi"}}
    return {"fieldConfig": {"defaults": defaults, "overrides": []}, "options": options}


def _panel_json(panel: Panel) -> JsonObject:
    """Return a panel's JSON. Raises KeyError if a query uses a metric that the operator does not export."""
    metric_names = re.findall(r"(\w+)\{", " ".join(panel.queries.values()))
    instant = panel.kind in {"stat", "bargauge"}
    return {
        "type": panel.kind,
        "title": panel.title,
        "description": "\n\n".join(
            dict.fromkeys(f"`{METRICS[name].name}`: {METRICS[name].help_text}." for name in metric_names)
        ),
        "datasource": DATASOURCE,
        "targets": [
            {"refId": chr(ord("A") + n), "expr": expr, "legendFormat": legend, "instant": instant, "range": not instant}
            for n, (legend, expr) in enumerate(panel.queries.items())
        ],
        **_display_options(panel),
    }


def _lay_out_panels() -> Iterator[JsonObject]:
    bottom = 0
    for title, panels in panel_rows().items():
        position = {"x": 0, "y": bottom, "w": COLUMNS, "h": 1}
        yield {"type": "row", "title": title, "collapsed": False, "panels": [], "gridPos": position}
        x, y = 0, bottom + 1
        for panel in panels:
            if x + panel.width > COLUMNS:
                x, y = 0, bottom
            height = 4 if panel.kind == "stat" else 8
            yield {**_panel_json(panel), "gridPos": {"x": x, "y": y, "w": panel.width, "h": height}}
            x += panel.width
            bottom = max(bottom, y + height)


def dashboard() -> JsonObject:
    """Return the dashboard's JSON model."""
    pools = "homelab_autoscaler_group_slots"
    query_variable = {
        "type": "query",
        "datasource": DATASOURCE,
        "refresh": 2,  # Reload the choices when the time range changes.
        "sort": 1,  # Alphabetical.
        "multi": True,
        "includeAll": True,
    }
    groups = f"label_values({job_selector(pools)}, group)"
    variables = [
        {"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus"},
        # No wildcard for "All" here, because other operators export reconcile metrics with the same names.
        {"name": "job", "label": "Job", "query": f"label_values({pools}, job)", **query_variable},
        {"name": "group", "label": "Pool", "query": groups, "allValue": ".*", **query_variable},
    ]
    return {
        "uid": "homelab-autoscaler",
        "title": "Homelab Autoscaler",
        "description": "Power state, boots, energy use and cost of the machines that Homelab Autoscaler manages.",
        "tags": ["homelab-autoscaler", "kubernetes"],
        "schemaVersion": 39,
        "graphTooltip": 1,  # All panels share one crosshair.
        "time": {"from": "now-24h", "to": "now"},
        "refresh": "1m",
        "templating": {"list": variables},
        "panels": [{"id": number, **panel} for number, panel in enumerate(_lay_out_panels(), 1)],
    }


def main() -> int:
    """Write the dashboard, or compare it with --check. Return the exit code."""
    text = json.dumps(dashboard(), indent=2) + "\n"
    if "--check" not in sys.argv[1:]:
        FILE.write_text(text, encoding="utf-8")
    elif FILE.read_text(encoding="utf-8") != text:
        print(f"Out of date: {FILE.name}. Run {Path(__file__).name} and commit.", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
