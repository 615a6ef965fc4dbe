"""The Grafana dashboard and the Prometheus alert rules from config/."""

import json
import re
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
DASHBOARD = json.loads((ROOT / "config/components/grafana/homelab-autoscaler.json").read_text())
RULE_FILE = yaml.load((ROOT / "config/prometheus/rules.yaml").read_text(), yaml.CSafeLoader)["spec"]
ALERTS = {
    rule["alert"].removeprefix("HomelabAutoscaler"): rule for group in RULE_FILE["groups"] for rule in group["rules"]
}
OPTIONAL_METRICS = re.compile(
    r"group_ups_|group_unserved_pods|slot_shed|slot_(wake_backoff|idle_release|stray_pod|in_use)"
)
"""The metrics that exist only for pools with wake on demand, a UPS, maintenance wake or activity checks."""
_VARIABLE_VALUES = {"$job": "manager", "$group": ".*", "$__range": "1h", "$__rate_interval": "2m"}


def expand_variables(expression):
    """Replace the dashboard variables in a query, as Grafana does before it runs the query."""
    for variable, value in _VARIABLE_VALUES.items():
        expression = expression.replace(variable, value)
    return expression


def panel_queries():
    """Return (title, legend, expression) for every panel query."""
    return [
        (panel["title"], target["legendFormat"], expand_variables(target["expr"]))
        for panel in DASHBOARD["panels"]
        for target in panel.get("targets", ())
    ]


def variable_selectors():
    """Return the series selector of each dashboard variable, by the label that supplies its values."""
    queries = (entry["query"] for entry in DASHBOARD["templating"]["list"] if entry["type"] == "query")
    parts = (query.removeprefix("label_values(").removesuffix(")").rpartition(", ") for query in queries)
    return {label: expand_variables(selector) for selector, _, label in parts}
