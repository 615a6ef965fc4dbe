"""Alert rules, checked with `promtool test rules`. Input series have one sample per minute.

In promtool's notation, "1x90" is the value 1 for 90 minutes, and "0+60x90" starts at 0 and grows by 60 per minute.
"""

import re
import subprocess
from datetime import timedelta

import pytest
import yaml
from monitoring_config import ALERTS, OPTIONAL_METRICS, RULE_FILE, panel_queries
from virtual.ups import BATTERY, MAINS, UPS_SPEC

from homelab_api.v2alpha1 import Call
from homelab_autoscaler.notifications.notification import DEDUPE_SECONDS_BY_REASON
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.slot.wake_backoff import TemplateBackoff, WakeBackoff

pytestmark = pytest.mark.monitoring

NAMESPACE_SELECTOR = 'namespace="homelab-autoscaler-system"'
MACHINE = {"group": "pool", "slot": "m"}
DAY = 86400


def slot_case(condition, minute):
    series = 'homelab_autoscaler_slot_condition{{group="pool",slot="m",condition="{}",pod="{}"}}'.format
    return minute, MACHINE, {series(condition, pod): "1x90" for pod in "ab"}, {series("Usable", "a"): "1x90"}


def pool_case(condition, minute, bad, good):
    series = 'homelab_autoscaler_group_condition{{group="pool",condition="{}",{},pod="{}"}}'.format
    firing = {series(condition, bad, pod): "1x90" for pod in "ab"}
    return minute, {"group": "pool"}, firing, {series(condition, good, "a"): "1x90"}


def manager_case(series, minute, labels, bad, good):
    return minute, labels, {series: bad}, {series: good}


LEADER_SERIES = 'leader_election_master_status{{name="homelab-autoscaler",pod="{}"}}'.format
WEBHOOK_SERIES = f'controller_runtime_webhook_requests_total{{{{{NAMESPACE_SELECTOR},code="{{}}"}}}}'.format
UPS_SERIES = 'homelab_autoscaler_group_ups_state{{group="pool",state="{}"}}'.format
NAMESPACE_LABELS = {"namespace": "homelab-autoscaler-system"}
CASES = {
    # (first firing minute, expected labels, series that trigger the alert, series that do not)
    "NoLeader": (5, {}, {LEADER_SERIES("a"): "0x90"}, {LEADER_SERIES("a"): "0x90", LEADER_SERIES("b"): "1x90"}),
    "ReconcileErrors": manager_case(
        f'controller_runtime_reconcile_errors_total{{{NAMESPACE_SELECTOR},controller="slot"}}',
        16,
        {"controller": "slot"},
        "0+60x90",
        "0+1x90",
    ),
    "UnexpectedException": manager_case(
        f"controller_runtime_reconcile_panics_total{{{NAMESPACE_SELECTOR}}}", 2, NAMESPACE_LABELS, "0 0 1x90", "3x90"
    ),
    "WatchStalled": manager_case(
        f'informer_silence_seconds{{{NAMESPACE_SELECTOR},pod="a"}}', 11, {"pod": "a"}, "0+60x90", "60x90"
    ),
    "CertificateExpiring": manager_case(
        'homelab_autoscaler_provider_certificate_expiry_timestamp_seconds{certificate="client"}',
        60,
        {"certificate": "client"},
        f"{13 * DAY}x90",
        f"{15 * DAY}x90",
    ),
    "WebhookErrors": (
        11,
        {**NAMESPACE_LABELS, "code": "500"},
        {WEBHOOK_SERIES(500): "0+1x90"},
        {WEBHOOK_SERIES(200): "0+1x90"},
    ),
    **{
        name: slot_case(name, 0)
        for name in (
            "NeedsHuman",
            "PowerMismatch",
            "PowerFlapping",
            "PowersOnByItself",
            "Exhausted",
            "MaintenanceBootFailed",
        )
    },
    **{name: slot_case(name, 15) for name in ("PowerUnknown", "InvalidSlot", "UnknownGroup", "RequestDenied")},
    **{name: slot_case(name, 5) for name in ("WrongMachine", "Protected")},
    "DrainBlocked": slot_case("DrainBlocked", 60),
    "RemovalBlocked": manager_case(
        'homelab_autoscaler_schedule_removal_blocked{schedule="lab/web"}', 60, {"schedule": "lab/web"}, "1x90", "1x30"
    ),
    "ScheduleProviderUnresolved": manager_case(
        'homelab_autoscaler_schedule_provider_unresolved{schedule="lab/web"}',
        15,
        {"schedule": "lab/web"},
        "1x90",
        "1x5",
    ),
    "StartupPaused": slot_case("StartupPaused", 60),
    "PoweredOff": manager_case(
        'homelab_autoscaler_node_powered_off{group="pool",slot="m",node="node-m"}',
        2,
        {**MACHINE, "node": "node-m"},
        "_ _ 1x90",
        "_x90",
    ),
    "AgentNotReady": (
        5,
        {"node": "desk"},
        {f'homelab_autoscaler_node_agent_not_ready{{node="desk",pod="{pod}"}}': "1x90" for pod in "ab"},
        {'homelab_autoscaler_node_agent_not_ready{node="desk",pod="a"}': "1 1 stale"},
    ),
    "UpsOnBattery": (
        0,
        {"group": "pool"},
        {UPS_SERIES("OnBattery"): "1 1 stale", UPS_SERIES("Shedding"): "_ _ 1x90"},
        {UPS_SERIES("Recovering"): "1 1 stale", UPS_SERIES("Mains"): "_ _ 1x90"},
    ),
    "WakeOnDemandNotReady": pool_case("WakeOnDemandReady", 5, 'status="False"', 'status="True"'),
    "KeptOnByActivity": manager_case(
        'homelab_autoscaler_slot_in_use_since_timestamp_seconds{group="pool",slot="m",reason="InUse"}',
        60,
        {**MACHINE, "reason": "InUse"},
        f"{3570 - DAY}x90",
        "0x90",
    ),
    "KeptOnByStrayPod": manager_case(
        'homelab_autoscaler_slot_stray_pod_since_timestamp_seconds{group="pool",slot="m",stray_pod="lab/db"}',
        60,
        {**MACHINE, "stray_pod": "lab/db"},
        f"{3570 - DAY}x90",
        "0x90",
    ),
    "UpsBlocked": pool_case("UpsBlocked", 0, 'status="True"', 'status="False"'),
    "UpsUnreachable": pool_case("UpsUnreachable", 5, 'status="True"', 'status="False"'),
    "MassFailure": pool_case("MassFailure", 0, 'status="True"', 'status="False"'),
    "ClusterAutoscalerDisconnected": pool_case(
        "AutoscalerConnected", 5, 'reason="Disconnected"', 'reason="NeverCalled"'
    ),
}


@pytest.fixture
def promtool(tmp_path):
    def run_rule_test(series, **expected):
        given = [{"series": name, "values": values} for name, values in series.items()]
        body = {"rule_files": ["rules.yaml"], "tests": [{"interval": "1m", "input_series": given, **expected}]}
        (tmp_path / "rules.yaml").write_text(yaml.safe_dump(RULE_FILE))
        (tmp_path / "test.yaml").write_text(yaml.safe_dump(body))
        subprocess.run(["promtool", "test", "rules", "test.yaml"], cwd=tmp_path, check=True)

    return run_rule_test


def expect_no_alert(name, minute):
    return {"alertname": ALERTS[name]["alert"], "eval_time": f"{minute}m", "exp_alerts": []}


def expect_alert(name, minute, labels):
    rule = ALERTS[name]
    annotations = {
        key: re.sub(r"\{\{ \$labels\.(\w+) \}\}", lambda found: labels[found[1]], text)
        for key, text in rule["annotations"].items()
    }
    return {
        **expect_no_alert(name, minute),
        "exp_alerts": [{"exp_labels": labels | rule["labels"], "exp_annotations": annotations}],
    }


def constant_series(metrics):
    """Return the current metrics as constant promtool input series."""
    return {
        sample.name
        + "{"
        + "".join(f'{key}="{value}",' for key, value in sample.labels.items())
        + 'job="manager"}': f"{sample.value:f}x90"
        for sample in metrics.samples()
    }


# The inhibit tests cover the alerts that need kube-state-metrics.
@pytest.mark.parametrize("name", [name for name in ALERTS if not name.startswith("PoweredOff") or name in CASES])
def test_alert_fires_once_after_its_delay_and_only_with_cause(promtool, name):
    minute, labels, bad, good = CASES[name]
    early = [expect_no_alert(name, minute - 1)] if minute else []
    promtool(bad, alert_rule_test=[*early, expect_alert(name, minute, labels)])
    promtool(good, alert_rule_test=[expect_no_alert(name, minute), expect_no_alert(name, minute + 15)])


def device_reports_off_while_ready(cluster):
    cluster.claim_and_wait_until_ready()
    cluster.set_power_script(
        "query",
        "m",
        code=0,
        commands_sent=0,
        result=PowerResult(message="redfish: the machine is off", power_state="off"),
    )


def shutdowns_fail(cluster):
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())


def boots_fail(cluster):
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    cluster.run_autoscaler(1, 1200, every=60)


def requested_machine_does_not_respond(cluster):
    cluster.set_behaviour("m", join_refused=True)
    cluster.create_manual_claim("on")


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("name", "cause_failure"),
    [
        ("PowerMismatch", device_reports_off_while_ready),
        ("NeedsHuman", shutdowns_fail),
        ("Exhausted", boots_fail),
        ("PowerUnknown", requested_machine_does_not_respond),
    ],
)
def test_machine_failure_appears_in_alert_and_dashboard(promtool, cluster, metrics, name, cause_failure):
    (with_problems,) = [expression for title, _, expression in panel_queries() if title == "With problems"]

    def expect_panel_value(count):
        return [{"expr": with_problems, "eval_time": "15m", "exp_samples": [{"labels": "{}", "value": count}]}]

    cluster.run(5)
    promtool(
        constant_series(metrics), alert_rule_test=[expect_no_alert(name, 15)], promql_expr_test=expect_panel_value(0)
    )
    cause_failure(cluster)
    cluster.until(name, lambda: cluster.condition(cluster.slot(), name), step=30)
    promtool(
        constant_series(metrics),
        alert_rule_test=[expect_alert(name, 15, MACHINE)],
        promql_expr_test=expect_panel_value(1),
    )


def alerts_and_notifications(promtool, cluster, metrics, firing, labels):
    """Check that only the given machine alert fires, and return the reasons of the notifications so far."""
    names = [name for name in ALERTS if name != "NoLeader"]
    expected = [expect_alert(name, 80, labels) if name == firing else expect_no_alert(name, 80) for name in names]
    promtool(constant_series(metrics), alert_rule_test=expected)
    return [reason for reason in cluster.reasons() if reason in DEDUPE_SECONDS_BY_REASON]


def test_shedding_raises_only_its_own_alert_and_notifications(promtool, cluster, metrics):
    cluster.apply_group(ups=UPS_SPEC)
    for name in "abc":
        cluster.add_machine(name, boot_seconds=5)
        cluster.claim_and_wait_until_ready(name, call=Call.MANUAL)
    cluster.ups.report(BATTERY)
    cluster.run(600)
    assert {cluster.power(name) for name in "abc"} == {"off"}
    sent = alerts_and_notifications(promtool, cluster, metrics, "UpsOnBattery", {"group": "pool"})
    assert sent == ["UpsOnBattery", "UpsShedding"]
    cluster.ups.report(MAINS)
    cluster.run(400)
    assert alerts_and_notifications(promtool, cluster, metrics, None, {}) == [*sent, "UpsPowerRestored", "UpsResumed"]


def test_failed_maintenance_boot_raises_an_alert_and_one_notification(promtool, cluster, metrics):
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    cluster.apply_group(maintenance={"afterOff": "1m"})
    cluster.run(900)
    name = "MaintenanceBootFailed"
    assert alerts_and_notifications(promtool, cluster, metrics, name, MACHINE) == [name]


def test_each_panel_of_the_optional_features_has_data(promtool, cluster, metrics):
    cluster.apply_group(ups=UPS_SPEC, wakeOnDemand={}, maintenance={})
    cluster.add_machine("a", boot_seconds=5)
    cluster.claim_and_wait_until_ready("a", call=Call.WAKE_ON_DEMAND)
    backoff = WakeBackoff(backoffs={"media/*": TemplateBackoff(1, cluster.clock.now() + timedelta(hours=1))})
    cluster.annotate(cluster.slot(), backoff.to_annotation())
    cluster.add_machine("b", boot_seconds=5)
    cluster.claim_and_wait_until_ready("b", call=Call.MANUAL)
    cluster.ups.report(BATTERY)
    cluster.run(10)
    series = constant_series(metrics)
    assert metrics["group_ups_charge_ratio"] == {"pool": 0.9}
    cluster.run(180)
    checks = [
        {"expr": f"count({expression}) > bool 0", "eval_time": "1m", "exp_samples": [{"labels": "{}", "value": 1}]}
        for _, _, expression in panel_queries()
        if OPTIONAL_METRICS.search(expression)
    ]
    promtool(series | constant_series(metrics), promql_expr_test=checks)


def test_alert_names_the_pod_that_keeps_a_machine_on(cluster, metrics, promtool):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine("b", boot_seconds=5)
    cluster.claim_and_wait_until_ready("b", call=Call.WAKE_ON_DEMAND)
    cluster.create_pod("bare", "node-b")
    cluster.run(5)
    ((name, values),) = (entry for entry in constant_series(metrics).items() if "stray_pod" in entry[0])
    # promtool's clock starts at zero, so the timestamp is shifted to a day before that.
    since = float(values.partition("x")[0]) - cluster.clock.now().timestamp() - DAY
    labels = {"group": "pool", "slot": "b", "stray_pod": "lab/bare"}
    promtool({name: f"{since:f}x90"}, alert_rule_test=[expect_alert("KeptOnByStrayPod", 1, labels)])
