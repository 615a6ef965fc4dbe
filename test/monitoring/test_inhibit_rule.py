"""A real Alertmanager runs the inhibit rules from the monitoring guide, on alerts that promtool has evaluated."""

import json
import re
import subprocess
import urllib.request

import pytest
import yaml
from devices.process import ServerProcess, tcp_ready
from monitoring_config import ALERTS, ROOT, RULE_FILE
from runtime_helpers import eventually

from kube_sandbox.net import free_port

pytestmark = pytest.mark.monitoring

POWERED_OFF = ALERTS["PoweredOff"]["alert"]


@pytest.fixture
def alerts_url(tmp_path):
    guide = (ROOT / "docs/guides/monitoring.md").read_text()
    config = yaml.safe_load(re.search(r"```yaml\n(inhibit_rules:.*?)```", guide, re.DOTALL)[1])
    config["route"]["receiver"] = "user"
    config["receivers"].append({"name": "user"})
    (tmp_path / "config.yaml").write_text(yaml.safe_dump(config))
    port = free_port()
    command = [
        "prometheus-alertmanager",
        f"--config.file={tmp_path / 'config.yaml'}",
        f"--storage.path={tmp_path}",
        f"--web.listen-address=127.0.0.1:{port}",
        "--cluster.listen-address=",
    ]
    server = ServerProcess(command, tmp_path / "log", tcp_ready(port))
    yield f"http://127.0.0.1:{port}/api/v2/alerts"
    server.stop()


def send(alerts_url, alerts):
    body = json.dumps([{"labels": labels} for labels in alerts]).encode()
    urllib.request.urlopen(urllib.request.Request(alerts_url, body, {"Content-Type": "application/json"})).close()


def delivered(alerts_url, *subject_labels):
    """Return the name of each alert that reaches the user, with the first of these labels that it has."""
    with urllib.request.urlopen(f"{alerts_url}?inhibited=false&receiver=user", timeout=30) as response:
        alerts = [alert["labels"] for alert in json.load(response)]
    return {(labels["alertname"], next(filter(None, map(labels.get, subject_labels)))) for labels in alerts}


def test_node_alerts_are_inhibited_only_for_machine_that_operator_powered_off(cluster, metrics, alerts_url):
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine("crashed")
    cluster.claim_and_wait_until_ready("crashed")
    cluster.call_in_loop(cluster.simulated_machine("crashed").cut_power)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.until("the machine is off", lambda: metrics["node_powered_off"], step=5)
    alerts = [
        {"alertname": POWERED_OFF, **sample.labels}
        for sample in metrics.samples()
        if sample.name == "homelab_autoscaler_node_powered_off"
    ]
    alerts += [
        {"alertname": name, "node": node}
        for name in ("KubeNodeNotReady", "KubeNodeUnreachable", "KubeletTooManyPods")
        for node in ("node-m", "node-crashed")
    ]
    send(alerts_url, alerts)
    expected = {
        ("KubeNodeNotReady", "node-crashed"),
        ("KubeNodeUnreachable", "node-crashed"),
        ("KubeletTooManyPods", "node-crashed"),
        ("KubeletTooManyPods", "node-m"),
    }
    eventually(lambda: delivered(alerts_url, "node") == expected)

    cluster.claim_and_wait_until_ready()
    cluster.run(5)
    assert not metrics["node_powered_off"]


ALWAYS, NEVER = "1x60", "0x60"
DAEMONSET = "kube_daemonset_status_"
CLUSTER_ALERTS = {
    "KubeletInstanceUnreachable": 'up{job="kubelet"} < 1',
    "TargetDown": "avg by (job, namespace, service) (up) < 0.9",
    "KubePodNotReady": 'min by (namespace, pod) (kube_pod_status_ready{condition="true"}) < 1',
    "KubeDaemonSetMisScheduled": f"{DAEMONSET}number_misscheduled >= 1",
    "KubeDaemonSetRolloutStuck": (
        f"{DAEMONSET}number_misscheduled >= 1 or {DAEMONSET}desired_number_scheduled > {DAEMONSET}number_available "
        f"or {DAEMONSET}desired_number_scheduled > {DAEMONSET}updated_number_scheduled"
    ),
}
"""Simple rules with the causes and the labels of the alerts that kube-prometheus has under these names."""


def pod_series(owner, node, ready, kind="DaemonSet"):
    pod = f'namespace="ns",pod="{owner}-{node}"'
    return {
        f'kube_pod_info{{{pod},node="{node}",created_by_kind="{kind}",created_by_name="{owner}"}}': ALWAYS,
        f'kube_pod_status_ready{{{pod},condition="true"}}': ready,
        f'up{{{pod},job="{owner}",service="{owner}"}}': ready,
    }


def daemonset_series(name, on_ready=ALWAYS, off_ready=NEVER, **counts):
    """Return a DaemonSet with a pod on the nodes `on` and `off`. By default it tolerates every taint."""
    defaults = {"desired_number_scheduled": 2, "updated_number_scheduled": 2, "number_available": 1}
    series = pod_series(name, "on", on_ready) | pod_series(name, "off", off_ready)
    for metric, value in (defaults | {"number_misscheduled": 0} | counts).items():
        series[f'{DAEMONSET}{metric}{{namespace="ns",daemonset="{name}"}}'] = (
            value if "x" in str(value) else f"{value}x60"
        )
    return series


def firing_alerts(directory, series):
    """Return the labels of the alerts that fire after 40 minutes, from our rules and `CLUSTER_ALERTS`."""
    rules = [{"alert": name, "expr": expression, "for": "10m"} for name, expression in CLUSTER_ALERTS.items()]
    groups = [*RULE_FILE["groups"], {"name": "cluster", "rules": rules}]
    # promtool prints a result only if it is unexpected.
    query = {"expr": 'ALERTS{alertstate="firing",alertname!~".*NoLeader"}', "eval_time": "40m", "exp_samples": []}
    given = [{"series": name, "values": values} for name, values in series.items()]
    test = {
        "rule_files": ["rules.yaml"],
        "tests": [{"interval": "1m", "input_series": given, "promql_expr_test": [query]}],
    }
    (directory / "rules.yaml").write_text(yaml.safe_dump({"groups": groups}))
    (directory / "test.yaml").write_text(yaml.safe_dump(test))
    result = subprocess.run(["promtool", "test", "rules", "test.yaml"], cwd=directory, capture_output=True, check=False)
    samples = re.findall(r'\{__name__="ALERTS", (.*?)\}', (result.stdout + result.stderr).decode())
    return [dict(re.findall(r'(\w+)="(.*?)"', sample)) for sample in samples]


@pytest.mark.parametrize("has_crashed_node", [False, True])
def test_daemonset_and_target_alerts_are_inhibited_unless_something_else_is_broken(
    tmp_path, alerts_url, has_crashed_node
):
    intolerant = {"desired_number_scheduled": 1, "updated_number_scheduled": 1, "number_misscheduled": 1}
    kubelet = 'up{{job="kubelet",namespace="kube-system",service="kubelet",node="{}"}}'.format
    series = {
        'homelab_autoscaler_node_powered_off{namespace="operator",pod="leader",node="off"}': ALWAYS,
        kubelet("on"): ALWAYS,
        kubelet("off"): NEVER,
        kubelet("crashed"): NEVER if has_crashed_node else ALWAYS,
        **daemonset_series("tolerant"),
        **daemonset_series("intolerant", **intolerant),
        **daemonset_series("restarting", on_ready="1x36 0x20", number_available="1x36 0x20"),
        **daemonset_series("broken", on_ready="1x25 0x30", number_available="1x25 0x30"),
        **daemonset_series("broken-intolerant", on_ready=NEVER, number_available=0, **intolerant),
        **daemonset_series("stale", on_ready=NEVER, off_ready=ALWAYS),
        **daemonset_series("rollout", updated_number_scheduled=0),
        **pod_series("static", "off", NEVER, kind="Node"),
        **pod_series("app", "off", NEVER, kind="ReplicaSet"),
    }
    send(alerts_url, firing_alerts(tmp_path, series))
    broken = ("broken", "broken-intolerant", "stale")
    expected = {
        *(("KubeDaemonSetRolloutStuck", name) for name in (*broken, "rollout")),
        *(("KubePodNotReady", f"{name}-on") for name in broken),
        *(("TargetDown", name) for name in (*broken, "app")),
        ("KubeDaemonSetMisScheduled", "broken-intolerant"),
        ("KubePodNotReady", "app-off"),
        *([("TargetDown", "kubelet"), ("KubeletInstanceUnreachable", "crashed")] if has_crashed_node else []),
    }
    eventually(lambda: delivered(alerts_url, "daemonset", "pod", "node", "job") == expected)
