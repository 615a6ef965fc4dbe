"""Static checks of the dashboard and alerts that need no Prometheus."""

import re
import runpy
from itertools import product

import promql_parser as promql
import pytest
from monitoring_config import ALERTS, DASHBOARD, ROOT, panel_queries, variable_selectors

from homelab_api.v2alpha1 import Call, GroupCondition, SlotCondition, SlotPhase
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.monitoring.catalog import list_metrics

TARGET_LABELS = {"job", "instance", "namespace", "pod"}
SERIES = {name: {*labels, *TARGET_LABELS} for metric in list_metrics() for name, labels in metric.series.items()}
CLUSTER_SERIES = {
    "up": {"node", "service"},
    "kube_pod_info": {"node", "created_by_kind", "created_by_name"},
    "kube_pod_status_ready": {"condition"},
    **{
        f"kube_daemonset_status_{name}": {"daemonset"}
        for name in ("desired_number_scheduled", "updated_number_scheduled", "number_available", "number_misscheduled")
    },
}
SERIES |= {name: labels | TARGET_LABELS for name, labels in CLUSTER_SERIES.items()}
LABEL_VALUES = {"condition": {*SlotCondition, *GroupCondition}, "phase": set(SlotPhase), "call": set(Call)}


def labels_of(node):
    """Return the labels of an expression's result. Fail on an unknown metric, label or label value."""
    match node:
        case promql.VectorSelector():
            assert node.name in SERIES
            for matcher in node.matchers.matchers:
                assert matcher.name in SERIES[node.name]
                if matcher.name in LABEL_VALUES and node.name not in CLUSTER_SERIES:
                    assert set(matcher.value.split("|")) <= LABEL_VALUES[matcher.name]
            return SERIES[node.name]
        case promql.AggregateExpr() if str(node.op) == "topk":
            parts = [node.expr]
        case promql.AggregateExpr():
            kept = set(node.modifier.labels if node.modifier else ())
            assert kept <= labels_of(node.expr)
            return kept
        case promql.MatrixSelector():
            parts = [node.vector_selector]
        case promql.BinaryExpr():
            parts = [node.lhs, node.rhs]
        case promql.ParenExpr() | promql.SubqueryExpr():
            parts = [node.expr]
        case promql.Call() if node.func.name == "label_replace":
            assert node.args[3].val in labels_of(node.args[0])
            return labels_of(node.args[0]) | {node.args[1].val}
        case promql.Call():
            parts = node.args
        case _:
            assert isinstance(node, promql.NumberLiteral)
            parts = []
    return set().union(*map(labels_of, parts))


@pytest.mark.parametrize(
    "wrong",
    [
        "rate(homelab_autoscaler_boots_total[5m])",
        'homelab_autoscaler_slot_phase{pool="a"}',
        'homelab_autoscaler_slot_phase{phase="Ready"}',
        "sum by (slot) (max by (group) (homelab_autoscaler_slot_phase))",
    ],
)
def test_checker_rejects_unknown_metric_label_or_value(wrong):
    with pytest.raises(AssertionError):
        labels_of(promql.parse(wrong))


def test_committed_dashboard_matches_generator():
    made = runpy.run_path(str(ROOT / "hack/generate_dashboard.py"))["dashboard"]()
    assert made == DASHBOARD, "run hack/generate_dashboard.py and commit what it writes"


def test_dashboard_uses_only_existing_metrics_and_labels():
    for title, legend, expression in panel_queries():
        assert set(re.findall(r"\{\{(\w+)\}\}", legend)) <= labels_of(promql.parse(expression)), title
    for label, selector in variable_selectors().items():
        assert label in labels_of(promql.parse(selector))


def test_panels_are_unique_do_not_overlap_and_use_datasource_variable():
    panels = DASHBOARD["panels"]
    assert len({panel["id"] for panel in panels}) == len({panel["title"] for panel in panels}) == len(panels)
    places = [panel["gridPos"] for panel in panels]
    cells = [cell for p in places for cell in product(range(p["x"], p["x"] + p["w"]), range(p["y"], p["y"] + p["h"]))]
    assert len(cells) == len(set(cells))
    assert max(x for x, _ in cells) == 23  # The Grafana grid has 24 columns.
    assert {panel["datasource"]["uid"] for panel in panels if panel["type"] != "row"} == {"${datasource}"}


@pytest.mark.parametrize("name", ALERTS)
def test_alert_uses_existing_labels_and_links_to_runbook(name):
    rule = ALERTS[name]
    assert set(re.findall(r"\$labels\.(\w+)", str(rule["annotations"]))) <= labels_of(promql.parse(rule["expr"]))
    link = rule["annotations"]["runbook_url"]
    selector = re.search(r'condition="(\w+)"', rule["expr"])
    condition = selector[1] if selector else name
    if condition in LABEL_VALUES["condition"]:
        assert link == docs_link(f"reference/reasons.md#{condition.lower()}")
    else:
        page, anchor = re.search(r"(\w+/[\w-]+)\.\w+#(.*)", link).groups()
        assert anchor == name.lower()
        assert f"\n### {name}\n" in (ROOT / f"docs/{page}.md").read_text()
