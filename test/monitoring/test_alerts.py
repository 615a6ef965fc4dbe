"""Each alert fires, and does not, as `promtool test rules` judges it. Series have a value each minute."""

import re
import subprocess

import pytest
import yaml
from monitoring_config import ALERTS, RULE_FILE, panel_queries

pytestmark = pytest.mark.monitoring

OURS = 'namespace="homelab-autoscaler-system"'
MACHINE = {"group": "pool", "slot": "m"}
DAY = 86400


def of_slot(condition, minute):
    series = 'homelab_autoscaler_slot_condition{{group="pool",slot="m",condition="{}",pod="{}"}}'.format
    return minute, MACHINE, {series(condition, pod): "1x90" for pod in "ab"}, {series("Usable", "a"): "1x90"}


def of_pool(condition, minute, bad, good):
    series = 'homelab_autoscaler_group_condition{{group="pool",condition="{}",{},pod="{}"}}'.format
    firing = {series(condition, bad, pod): "1x90" for pod in "ab"}
    return minute, {"group": "pool"}, firing, {series(condition, good, "a"): "1x90"}


def of_manager(series, minute, labels, bad, good):
    return minute, labels, {series: bad}, {series: good}


LEADS = 'leader_election_master_status{{name="homelab-autoscaler",pod="{}"}}'.format
ADMITS = f'controller_runtime_webhook_requests_total{{{{{OURS},code="{{}}"}}}}'.format
HERE = {"namespace": "homelab-autoscaler-system"}
CASES = {
    # the first minute at which it fires, its labels, series that make it fire, series that do not
    "NobodyLeads": (5, {}, {LEADS("a"): "0x90"}, {LEADS("a"): "0x90", LEADS("b"): "1x90"}),
    "PassesFail": of_manager(
        f'controller_runtime_reconcile_errors_total{{{OURS},controller="slot"}}',
        16,
        {"controller": "slot"},
        "0+60x90",
        "0+1x90",
    ),
    "Bug": of_manager(f"controller_runtime_reconcile_panics_total{{{OURS}}}", 2, HERE, "0 0 1x90", "3x90"),
    "Blind": of_manager(f'informer_silence_seconds{{{OURS},pod="a"}}', 11, {"pod": "a"}, "0+60x90", "60x90"),
    "CertificateEnds": of_manager(
        'homelab_autoscaler_provider_certificate_expiry_timestamp_seconds{certificate="client"}',
        60,
        {"certificate": "client"},
        f"{13 * DAY}x90",
        f"{15 * DAY}x90",
    ),
    "AdmissionFails": (11, {**HERE, "code": "500"}, {ADMITS(500): "0+1x90"}, {ADMITS(200): "0+1x90"}),
    **{name: of_slot(name, 0) for name in ("NeedsHuman", "PowerMismatch", "PowerFlapping", "Exhausted")},
    **{name: of_slot(name, 15) for name in ("PowerUnknown", "InvalidSlot", "UnknownGroup", "Refused")},
    **{name: of_slot(name, 5) for name in ("WrongMachine", "Protected")},
    "DrainBlocked": of_slot("DrainBlocked", 60),
    "PoolSuspect": of_pool("PoolSuspect", 0, 'status="True"', 'status="False"'),
    "AutoscalerSilent": of_pool("AutoscalerConnected", 5, 'reason="Silent"', 'reason="NeverCalled"'),
}


@pytest.fixture
def promtool(tmp_path):
    def judge(series, **expected):
        given = [{"series": name, "values": values} for name, values in series.items()]
        body = {"rule_files": ["rules.yaml"], "tests": [{"interval": "1m", "input_series": given, **expected}]}
        (tmp_path / "rules.yaml").write_text(yaml.safe_dump(RULE_FILE))
        (tmp_path / "test.yaml").write_text(yaml.safe_dump(body))
        subprocess.run(["promtool", "test", "rules", "test.yaml"], cwd=tmp_path, check=True)

    return judge


def silent(name, minute):
    return {"alertname": ALERTS[name]["alert"], "eval_time": f"{minute}m", "exp_alerts": []}


def fires(name, minute, labels):
    rule = ALERTS[name]
    said = {
        key: re.sub(r"\{\{ \$labels\.(\w+) \}\}", lambda found: labels[found[1]], text)
        for key, text in rule["annotations"].items()
    }
    return {**silent(name, minute), "exp_alerts": [{"exp_labels": labels | rule["labels"], "exp_annotations": said}]}


def scraped(metrics):
    """What is told now, as if it stayed so."""
    return {
        sample.name
        + "{"
        + "".join(f'{key}="{value}",' for key, value in sample.labels.items())
        + 'job="manager"}': f"{sample.value:f}x90"
        for sample in metrics.samples()
    }


@pytest.mark.parametrize("name", ALERTS)
def test_an_alert_fires_once_and_in_time_and_not_without_cause(promtool, name):
    minute, labels, bad, good = CASES[name]
    early = [silent(name, minute - 1)] if minute else []
    promtool(bad, alert_rule_test=[*early, fires(name, minute, labels)])
    promtool(good, alert_rule_test=[silent(name, minute), silent(name, minute + 15)])


def device_contradicts(cluster):
    cluster.ready()
    cluster.script("ask", "m", code=0, sends=0, says="off: redfish: the machine is off, as its device says")


def shutdowns_fail(cluster):
    cluster.script("off", "m", sends=0, code=1)
    cluster.delete_claim(cluster.ready())


def boots_fail(cluster):
    cluster.script("on", "m", sends=0, code=1)
    cluster.run_autoscaler(1, 1200, every=60)


def nothing_answers(cluster):
    for way in ("on", "off", "ask"):
        cluster.script(way, "m", sends=0, code=1)
    cluster.claim()


@pytest.mark.parametrize(
    ("name", "mishap"),
    [
        ("PowerMismatch", device_contradicts),
        ("NeedsHuman", shutdowns_fail),
        ("Exhausted", boots_fail),
        ("PowerUnknown", nothing_answers),
    ],
)
def test_a_mishap_of_a_machine_reaches_alert_and_dashboard(promtool, cluster, metrics, name, mishap):
    (in_trouble,) = [expression for title, _, expression in panel_queries() if title == "In trouble"]

    def shows(count):
        return [{"expr": in_trouble, "eval_time": "15m", "exp_samples": [{"labels": "{}", "value": count}]}]

    cluster.run(5)
    promtool(scraped(metrics), alert_rule_test=[silent(name, 15)], promql_expr_test=shows(0))
    mishap(cluster)
    cluster.until(name, lambda: cluster.condition(cluster.slot(), name), step=30)
    promtool(scraped(metrics), alert_rule_test=[fires(name, 15, MACHINE)], promql_expr_test=shows(1))
