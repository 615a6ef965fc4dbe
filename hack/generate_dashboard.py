"""Write the Grafana dashboard. Panels name metrics of the manager's registry, which gives them their descriptions.

Usage: generate_dashboard.py [--check]    --check writes nothing and fails when the committed file differs from the code
"""

from __future__ import annotations

import json
import re
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from homelab_api.polarity import Polarity
from homelab_api.v2alpha1 import SlotCondition, SlotPhase
from homelab_autoscaler.monitoring.catalog import catalog
from homelab_autoscaler.phase.stretch import JOULES_PER_KWH

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

FILE = Path(__file__).resolve().parent.parent / "config" / "components" / "grafana" / "homelab-autoscaler.json"
METRICS = {name: metric for metric in catalog() for name in metric.series}
SOURCE = {"type": "prometheus", "uid": "${datasource}"}
COLUMNS = 24
COLOURS = {
    SlotPhase.OFF: "#808080",
    SlotPhase.PENDING: "yellow",
    SlotPhase.BOOTING: "blue",
    SlotPhase.READY: "green",
    SlotPhase.DRAINING: "orange",
    SlotPhase.RECLAIMED: "purple",
}
TROUBLE = (
    *(kind for kind in SlotCondition if kind.polarity is Polarity.PROBLEM_IF_TRUE),
    SlotCondition.DRAIN_BLOCKED,  # A problem for most of its reasons. The metric has no reason label.
)


@dataclass(frozen=True, slots=True)
class Panel:
    """One picture.

    Attributes:
        kind: Grafana's `stat` or `bargauge`, which show one instant, or `timeseries` or `state-timeline`.
        queries: legend to expression.
        unit: as Grafana names it.
        width: of 24 columns.
    """

    kind: str
    title: str
    queries: dict[str, str]
    unit: str = "none"
    width: int = 8
    decimals: int | None = None


def of_manager(name: str, *matchers: str) -> str:
    """A selector, within the chosen installation."""
    return name + "{" + ",".join(('job=~"$job"', *matchers)) + "}"


def of_pools(name: str, *matchers: str) -> str:
    """A selector of a metric of machines, within the chosen pools."""
    return of_manager(f"homelab_autoscaler_{name}", 'group=~"$group"', *matchers)


def now(name: str, by: str, *matchers: str) -> str:
    """A gauge, once: when the lead changes hands, two replicas have told it until the next scrape."""
    return f"max by (group, {by}) ({of_pools(name, *matchers)})"


def grown(name: str, by: str = "", over: str = "$__range") -> str:
    """What a counter grew by, under whichever leaders there were."""
    return f"sum{f' by ({by}) ' if by else ''}(increase({of_pools(name)}[{over}]))"


def counted(title: str, name: str, *by: str) -> Panel:
    """Bars of what happened in the time shown."""
    legend = " ".join("{{" + label + "}}" for label in by)
    return Panel("bargauge", title, {legend: f"{grown(name, ', '.join(by))} > 0"}, width=6, decimals=0)


def durations(title: str, name: str) -> Panel:
    """Quantiles over an hour: machines boot too rarely for Grafana's own interval."""
    buckets = grown(f"{name}_bucket", "group, le", "1h")
    shares = {"{{group}} median": 0.5, "{{group}} 95 %": 0.95}
    return Panel("timeseries", title, {k: f"histogram_quantile({q}, {buckets})" for k, q in shares.items()}, "s")


def rate(title: str, name: str, by: str) -> Panel:
    """How often the managers do something."""
    expression = f"sum by ({by}) (rate({of_manager(name)}[$__rate_interval]))"
    return Panel("timeseries", title, {"{{" + by + "}}": expression}, "ops")


def figure(title: str, expression: str, unit: str = "none", legend: str = "", width: int = 4) -> Panel:
    """One number."""
    return Panel("stat", title, {legend or title: expression}, unit, width)


def in_phase(*phases: SlotPhase) -> str:
    """How many machines are in one of these phases."""
    return "sum(" + now("group_slots", "phase", f'phase=~"{"|".join(phases)}"') + ")"


def rows() -> dict[str, list[Panel]]:
    """The panels under their headings."""
    machine = "{{group}}/{{slot}}"
    trouble = f'condition=~"{"|".join(TROUBLE)}"'
    # 0 only while somebody tells of the pools: silence is no good news.
    troubled = f"count({now('slot_condition', 'slot', trouble)}) or 0 * {in_phase(SlotPhase.OFF)}"
    band = " or ".join(f"{n} * " + now("slot_phase", "slot", f'phase="{phase}"') for n, phase in enumerate(SlotPhase))
    conditions = {machine + " {{condition}}": now("slot_condition", "slot, condition", trouble)}
    attempts = {
        "{{group}} failed boots": f"max by (group) ({of_pools('slot_failed_boot_attempts')})",
        "{{group}} shutdowns": f"max by (group) ({of_pools('slot_shutdown_attempts')})",
    }
    leads = {"{{instance}}": f"max by (instance) ({of_manager('leader_election_master_status')})"}
    queues = {"{{controller}}": f"sum by (controller) ({of_manager('workqueue_depth')})"}
    silence = {"{{instance}}": f"max by (instance) ({of_manager('informer_silence_seconds')})"}
    return {
        "Machines": [
            figure("Wanted", f"sum({now('group_claims', 'call')})"),
            figure("Ready", in_phase(SlotPhase.READY)),
            figure("On their way", in_phase(SlotPhase.PENDING, SlotPhase.BOOTING, SlotPhase.DRAINING)),
            figure("Off", in_phase(SlotPhase.OFF)),
            figure("With their owners", in_phase(SlotPhase.RECLAIMED)),
            figure("In trouble", troubled),
            Panel("state-timeline", "Phases", {machine: band}, width=COLUMNS),
            Panel("timeseries", "Power", {"{{state}}": f"sum by (state) ({now('slot_power_state', 'slot, state')})"}),
            Panel("timeseries", "Who wants machines", {"{{call}}": f"sum by (call) ({now('group_claims', 'call')})"}),
            Panel("timeseries", "Trouble", conditions),
        ],
        "Energy and cost": _energy(),
        "Boots and shutdowns": [
            counted("Boots", "boot_attempts_total", "result"),
            counted("Drains", "drains_total", "result"),
            counted("Jobs", "jobs_ended_total", "operation", "result"),
            counted("Ends of claims", "claims_ended_total", "reason"),
            durations("Time to boot", "boot_duration_seconds"),
            durations("Time to drain", "drain_duration_seconds"),
            Panel("timeseries", "Attempts of the worst machine", attempts),
        ],
        "Manager": [
            Panel("timeseries", "Who leads", leads),
            rate("Passes", "controller_runtime_reconcile_total", "result"),
            Panel("timeseries", "Work that waits", queues),
            rate("Calls of Cluster Autoscaler", "homelab_autoscaler_provider_calls_total", "code"),
            rate("Requests to the API server", "rest_client_requests_total", "code"),
            Panel("timeseries", "Silence of the API server", silence, "s"),
        ],
    }


def _energy() -> list[Panel]:
    def kwh(name: str, by: str = "") -> str:
        return f"{grown(name, by)} / {JOULES_PER_KWH}"

    watts = now("slot_power_watts", "slot, source")
    used = f"topk(10, {kwh('slot_energy_joules_total', 'group, slot, source')} > 0)"
    on = f"topk(10, {grown('slot_on_seconds_total', 'group, slot')})"
    return [
        figure("Watts now", f"sum by (source) ({watts})", "watt", "{{source}}", 6),
        figure("Energy", kwh("slot_energy_joules_total", "source"), "kwatth", "{{source}}", 6),
        figure("Saved against always on, as declared", kwh("slot_energy_saved_joules_total"), "kwatth", width=6),
        Panel("stat", "Cost", {"{{currency}}": grown("slot_cost_total", "currency")}, width=6, decimals=2),
        Panel("timeseries", "Watts", {"{{group}} {{source}}": f"sum by (group, source) ({watts})"}, "watt"),
        Panel("bargauge", "Most energy", {"{{group}}/{{slot}} {{source}}": used}, "kwatth"),
        Panel("bargauge", "Longest on", {"{{group}}/{{slot}}": on}, "s"),
    ]


def _looks(panel: Panel) -> JsonObject:
    defaults: JsonObject = {"unit": panel.unit, "min": 0, "color": {"mode": "palette-classic"}}
    if panel.decimals is not None:
        defaults["decimals"] = panel.decimals
    options: JsonObject = {"reduceOptions": {"calcs": ["lastNotNull"], "values": False}}
    match panel.kind:
        case "stat":
            named = any("{{" in legend for legend in panel.queries)
            options |= {"colorMode": "none", "graphMode": "none", "textMode": "value_and_name" if named else "value"}
        case "bargauge":
            (legend,) = panel.queries  # said here as well, or a single bar goes without its name
            defaults["displayName"] = re.sub(r"\{\{(\w+)\}\}", r"${__field.labels.\1}", legend)
            options |= {"orientation": "horizontal", "displayMode": "basic"}
        case "state-timeline":
            words = {str(n): {"text": phase, "color": COLOURS[phase], "index": n} for n, phase in enumerate(SlotPhase)}
            defaults["mappings"] = [{"type": "value", "options": words}]
            options = {"mergeValues": True, "showValue": "auto", "perPage": 20}
        case _:
            defaults["custom"] = {"lineInterpolation": "stepAfter", "fillOpacity": 10}
            options = {"tooltip": {"mode": "multi"}}
    return {"fieldConfig": {"defaults": defaults, "overrides": []}, "options": options}


def _panel(panel: Panel) -> JsonObject:
    """Raises KeyError for a metric that the manager does not have."""
    named = re.findall(r"(\w+)\{", " ".join(panel.queries.values()))
    instant = panel.kind in {"stat", "bargauge"}
    return {
        "type": panel.kind,
        "title": panel.title,
        "description": "\n\n".join(
            dict.fromkeys(f"`{METRICS[name].name}`: {METRICS[name].meaning}." for name in named)
        ),
        "datasource": SOURCE,
        "targets": [
            {"refId": chr(ord("A") + n), "expr": expr, "legendFormat": legend, "instant": instant, "range": not instant}
            for n, (legend, expr) in enumerate(panel.queries.items())
        ],
        **_looks(panel),
    }


def _placed() -> Iterator[JsonObject]:
    bottom = 0
    for title, panels in rows().items():
        place = {"x": 0, "y": bottom, "w": COLUMNS, "h": 1}
        yield {"type": "row", "title": title, "collapsed": False, "panels": [], "gridPos": place}
        x, y = 0, bottom + 1
        for panel in panels:
            if x + panel.width > COLUMNS:
                x, y = 0, bottom
            height = 4 if panel.kind == "stat" else 8
            yield {**_panel(panel), "gridPos": {"x": x, "y": y, "w": panel.width, "h": height}}
            x, bottom = x + panel.width, max(bottom, y + height)


def dashboard() -> JsonObject:
    """As Grafana imports it."""
    pools = "homelab_autoscaler_group_slots"
    asked = {"type": "query", "datasource": SOURCE, "refresh": 2, "sort": 1, "multi": True, "includeAll": True}
    groups = f"label_values({of_manager(pools)}, group)"
    variables = [
        {"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus"},
        # "All" must not match everything here: other operators tell of their passes under the same names.
        {"name": "job", "label": "Job", "query": f"label_values({pools}, job)", **asked},
        {"name": "group", "label": "Pool", "query": groups, "allValue": ".*", **asked},
    ]
    return {
        "uid": "homelab-autoscaler",
        "title": "homelab-autoscaler",
        "description": "Machines, their boots and their energy. Generated by hack/generate_dashboard.py.",
        "tags": ["homelab-autoscaler", "kubernetes"],
        "schemaVersion": 39,
        "graphTooltip": 1,
        "time": {"from": "now-24h", "to": "now"},
        "refresh": "1m",
        "templating": {"list": variables},
        "panels": [{"id": number, **panel} for number, panel in enumerate(_placed(), 1)],
    }


def main() -> int:
    """Write, or check."""
    text = json.dumps(dashboard(), indent=2) + "\n"
    if "--check" not in sys.argv[1:]:
        FILE.write_text(text, encoding="utf-8")
    elif FILE.read_text(encoding="utf-8") != text:
        print(f"not as the code says: {FILE.name}. Run {Path(__file__).name} and commit.", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
