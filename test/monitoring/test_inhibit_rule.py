"""A real Alertmanager runs the inhibit rule from the monitoring guide."""

import json
import re
import urllib.request

import pytest
import yaml
from devices.process import ServerProcess, tcp_ready
from monitoring_config import ALERTS, ROOT
from runtime_helpers import eventually

from kube_sandbox.net import free_port

pytestmark = [pytest.mark.monitoring, pytest.mark.requirement("STORAGE-9")]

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
    body = json.dumps([{"labels": labels} for labels in alerts]).encode()
    urllib.request.urlopen(urllib.request.Request(alerts_url, body, {"Content-Type": "application/json"})).close()

    def delivered():
        with urllib.request.urlopen(f"{alerts_url}?inhibited=false&receiver=user", timeout=30) as response:
            return {(alert["labels"]["alertname"], alert["labels"]["node"]) for alert in json.load(response)}

    expected = {
        ("KubeNodeNotReady", "node-crashed"),
        ("KubeNodeUnreachable", "node-crashed"),
        ("KubeletTooManyPods", "node-crashed"),
        ("KubeletTooManyPods", "node-m"),
    }
    eventually(lambda: delivered() == expected)

    cluster.claim_and_wait_until_ready()
    cluster.run(5)
    assert not metrics["node_powered_off"]
