"""The dashboard and the alerts, as they are shipped."""

import json
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
DASHBOARD = json.loads((ROOT / "config/components/grafana/homelab-autoscaler.json").read_text())
RULE_FILE = yaml.load((ROOT / "config/prometheus/rules.yaml").read_text(), yaml.CSafeLoader)["spec"]
ALERTS = {
    rule["alert"].removeprefix("HomelabAutoscaler"): rule for group in RULE_FILE["groups"] for rule in group["rules"]
}
_CHOSEN = {"$job": "manager", "$group": ".*", "$__range": "1h", "$__rate_interval": "2m"}


def filled(expression):
    """With the variables replaced, as Grafana does before it asks."""
    for variable, value in _CHOSEN.items():
        expression = expression.replace(variable, value)
    return expression


def targets():
    """(title, legend, expression) of every query of a panel."""
    return [
        (panel["title"], target["legendFormat"], filled(target["expr"]))
        for panel in DASHBOARD["panels"]
        for target in panel.get("targets", ())
    ]


def choices():
    """Label to the selector by which a variable finds its values."""
    asked = (entry["query"] for entry in DASHBOARD["templating"]["list"] if entry["type"] == "query")
    parts = (query.removeprefix("label_values(").removesuffix(")").rpartition(", ") for query in asked)
    return {label: filled(selector) for selector, _, label in parts}
