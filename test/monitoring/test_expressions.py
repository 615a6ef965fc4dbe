"""Dashboard and alerts, as far as they can be judged without Prometheus."""

import re
import runpy
from itertools import product

import promql_parser as promql
import pytest
from monitoring_config import ALERTS, DASHBOARD, ROOT, panel_queries, variable_selectors

from homelab_api.v2alpha1 import Call, GroupCondition, SlotCondition, SlotPhase
from homelab_autoscaler.monitoring.catalog import list_metrics

OF_THE_TARGET = {"job", "instance", "namespace", "pod"}
SERIES = {name: {*labels, *OF_THE_TARGET} for metric in list_metrics() for name, labels in metric.series.items()}
WORDS = {"condition": {*SlotCondition, *GroupCondition}, "phase": set(SlotPhase), "call": set(Call)}


def labels_of(node):
    """The labels of an expression's answer. Fails for a metric, a label or a word that does not exist."""
    match node:
        case promql.VectorSelector():
            assert node.name in SERIES
            for matcher in node.matchers.matchers:
                assert matcher.name in SERIES[node.name]
                assert matcher.name not in WORDS or set(matcher.value.split("|")) <= WORDS[matcher.name]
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
def test_what_does_not_exist_is_noticed(wrong):
    with pytest.raises(AssertionError):
        labels_of(promql.parse(wrong))


def test_the_committed_dashboard_is_what_the_code_says():
    made = runpy.run_path(str(ROOT / "hack/generate_dashboard.py"))["dashboard"]()
    assert made == DASHBOARD, "run hack/generate_dashboard.py and commit what it writes"


def test_queries_legends_and_variables_name_what_exists():
    for title, legend, expression in panel_queries():
        assert set(re.findall(r"\{\{(\w+)\}\}", legend)) <= labels_of(promql.parse(expression)), title
    for label, selector in variable_selectors().items():
        assert label in labels_of(promql.parse(selector))


def test_panels_have_ids_and_places_of_their_own_and_the_chosen_data_source():
    panels = DASHBOARD["panels"]
    assert len({panel["id"] for panel in panels}) == len({panel["title"] for panel in panels}) == len(panels)
    places = [panel["gridPos"] for panel in panels]
    cells = [cell for p in places for cell in product(range(p["x"], p["x"] + p["w"]), range(p["y"], p["y"] + p["h"]))]
    assert len(cells) == len(set(cells))
    assert max(x for x, _ in cells) == 23
    assert {panel["datasource"]["uid"] for panel in panels if panel["type"] != "row"} == {"${datasource}"}


@pytest.mark.parametrize("name", ALERTS)
def test_an_alert_names_what_exists_and_leads_to_its_page(name):
    rule = ALERTS[name]
    assert set(re.findall(r"\$labels\.(\w+)", str(rule["annotations"]))) <= labels_of(promql.parse(rule["expr"]))
    link, page = rule["annotations"]["runbook_url"], (ROOT / "docs/monitoring.md").read_text()
    if condition := re.search(r'condition="(\w+)"', rule["expr"]):
        assert link == f"docs/reasons/{condition[1]}.md"
        assert "## What to do" in (ROOT / link).read_text()
        after, severity = rule.get("for", "at once"), rule["labels"]["severity"]
        assert f"| [{name}]({link.removeprefix('docs/')}) | {after} | {severity} |" in page
    else:
        assert link == f"docs/monitoring.md#{name.lower()}"
        assert f"\n### {name}\n" in page
