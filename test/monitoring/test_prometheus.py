"""A real Prometheus scrapes the leader and a standby while the demo runs."""

import contextlib
import json
import math
import os
import re
import signal
import subprocess
import sys
import time
import urllib.parse
from dataclasses import dataclass

import pytest
import requests
import yaml
from devices.process import ServerProcess, tcp_ready
from monitoring_config import ALERTS, OPTIONAL_METRICS, ROOT, RULE_FILE, panel_queries, variable_selectors
from prometheus_client.parser import text_string_to_metric_families
from runtime_helpers import eventually

from homelab_api.v2alpha1 import Node, SlotPhase
from homelab_autoscaler.cli.connection import connected
from homelab_simulation.demo import pool
from homelab_simulation.demo.scenarios.base import OPERATOR_NAMESPACE
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.monitoring, pytest.mark.timeout(600)]

COMMAND = [sys.executable, "-m", "homelab_autoscaler.cli"]
STEP = 0.25
UNKNOWN_GROUP_ALERT = 'ALERTS{alertname="HomelabAutoscalerUnknownGroup",slot="rack-9"}'


def fetch(port, path):
    response = requests.get(f"http://127.0.0.1:{port}{path}", timeout=60)
    response.raise_for_status()
    return response.text


@dataclass(frozen=True)
class DemoRun:
    """The ports and start time of a demo run, with helpers to query Prometheus."""

    prometheus: int
    leader: int
    standby: int
    began: float

    def get(self, endpoint, **query):
        return json.loads(fetch(self.prometheus, f"/api/v1/{endpoint}?{urllib.parse.urlencode(query)}"))["data"]

    def now(self, expression):
        """Return the current values of a PromQL expression."""
        return [float(series["value"][1]) for series in self.get("query", query=expression)["result"]]

    def ever(self, expression):
        """Return all finite values that a PromQL expression has had since the demo started."""
        # A range ends at its last whole step. Add one step to include the latest sample.
        span = {"start": self.began, "end": time.time() + STEP, "step": STEP}
        found = self.get("query_range", query=expression, **span)["result"]
        return {number for series in found for _, value in series["values"] if math.isfinite(number := float(value))}


def start_prometheus(directory, demo):
    pods = [
        {"targets": [f"127.0.0.1:{port}"], "labels": {"namespace": OPERATOR_NAMESPACE, "pod": pod}}
        for pod, port in {"leader": demo.leader, "standby": demo.standby}.items()
    ]
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": ["rules.yaml"],
        "scrape_configs": [{"job_name": "manager", "static_configs": pods}],
    }
    (directory / "rules.yaml").write_text(yaml.safe_dump(RULE_FILE))
    (directory / "prometheus.yaml").write_text(yaml.safe_dump(config))
    flags = [
        f"--config.file={directory / 'prometheus.yaml'}",
        f"--storage.tsdb.path={directory / 'series'}",
        f"--web.listen-address=127.0.0.1:{demo.prometheus}",
    ]

    def scrapes():
        with contextlib.suppress(OSError):
            return demo.now("up")

    return ServerProcess(["prometheus", *flags], directory / "prometheus.log", scrapes)


def start_standby(directory, kubeconfig, port):
    flags = [
        f"--kubeconfig={kubeconfig}",
        f"--namespace={pool.NAMESPACE}",
        f"--metrics-address=127.0.0.1:{port}",
        "--health-address=",
        "--grpc-address=",
        "--web-address=",
    ]
    command = ["env", f"POD_NAMESPACE={OPERATOR_NAMESPACE}", *COMMAND, "manager", *flags]
    return ServerProcess(command, directory / "standby.log", tcp_ready(port))


@pytest.fixture(scope="module")
def demo(tmp_path_factory):
    """A finished demo run. A slot without a pool is then added to trigger an alert."""
    directory = tmp_path_factory.mktemp("day")
    run = DemoRun(free_port(), free_port(), free_port(), time.time())
    with contextlib.ExitStack() as stack:
        stack.callback(start_prometheus(directory, run).stop)
        flags = ["--keep", f"--data-dir={directory / 'demo'}", f"--metrics-address=127.0.0.1:{run.leader}"]
        output = subprocess.run(
            [*COMMAND, "demo", "--cluster-autoscaler", *flags], stdout=subprocess.PIPE, text=True, check=True
        ).stdout
        for pid in reversed(re.search(r"^  kill ([\d ]+)$", output, re.MULTILINE)[1].split()):
            stack.callback(os.kill, int(pid), signal.SIGTERM)
        endpoints = json.loads((directory / "demo/sandbox.json").read_text())
        stack.callback(start_standby(directory, endpoints["kubeconfig"], run.standby).stop)
        stray = pool.slot(9, endpoints["bmc"])
        stray["metadata"]["labels"] = {}
        with connected(endpoints["kubeconfig"]) as (client, _, _):
            client.create_json(Node, stray, pool.NAMESPACE)
        eventually(lambda: run.now(UNKNOWN_GROUP_ALERT), 120, what="the alert of the stray slot")
        known = 'informer_store_objects{pod="standby",resource="nodes",group!=""} == 4'
        eventually(lambda: run.now(known), 120, what="the standby's caches")
        yield run


def test_every_dashboard_query_returns_data(demo):
    assert [title for title, _, expression in panel_queries() if not demo.ever(expression)] == [
        title for title, _, expression in panel_queries() if OPTIONAL_METRICS.search(expression)
    ]
    offered = {
        label: demo.get(f"label/{label}/values", **{"match[]": selector})
        for label, selector in variable_selectors().items()
    }
    assert offered == {"job": ["manager"], "group": [pool.GROUP]}


def test_dashboard_values_match_demo(demo):
    panel = {title: expression for title, _, expression in panel_queries()}
    for title, count in {"Off": 3, "Ready": 0, "Requested": 0, "With problems": 1}.items():
        eventually(lambda title=title, count=count: demo.now(panel[title]) == [count], 60, what=title)
    assert {SlotPhase.OFF, SlotPhase.READY} <= {
        list(SlotPhase)[int(n)] for n in demo.ever(panel["Phase of each machine"])
    }
    # At least: on a loaded computer the autoscaler may ask for a third machine.
    for name in ("boot_duration_seconds_count", "drains_total", "claims_ended_total"):
        assert max(demo.ever(f"sum(homelab_autoscaler_{name})")) >= 2


def test_standby_exports_only_zeros_for_pool_metrics(demo):
    families = text_string_to_metric_families(fetch(demo.standby, "/metrics"))
    pool_samples = [
        s for family in families for s in family.samples if s.name.startswith("homelab") and "group" in s.labels
    ]
    assert {(sample.value, sample.labels.get("slot")) for sample in pool_samples} == {(0, None)}


def test_all_rules_evaluate_and_slot_without_pool_has_pending_alert(demo):
    rules = [rule for group in demo.get("rules")["groups"] for rule in group["rules"]]
    assert {rule["name"]: rule["health"] for rule in rules} == {rule["alert"]: "ok" for rule in ALERTS.values()}
    assert not demo.ever('ALERTS{alertstate="firing"}')
    assert demo.ever(UNKNOWN_GROUP_ALERT)


def test_metrics_docs_match_exported_metrics(demo):
    page = (ROOT / "docs/reference/metrics.md").read_text().partition("## Reclaim agent")[0]
    rows = re.findall(r"^\| `(\w+)` \| (\w+) \| (.+?) \| (.+) \|$", page, re.MULTILINE)
    exported = {
        family.name + ("_total" if family.type == "counter" else ""): family
        for family in text_string_to_metric_families(fetch(demo.leader, "/metrics"))
        if not re.fullmatch(r"process_.*|python_.*|.*_created", family.name)
    }
    assert {name for name, *_ in rows} == exported.keys()
    for name, kind, labels, meaning in rows:
        assert (exported[name].type, exported[name].documentation) == (kind, meaning)
        # The demo keeps no Node objects, and has no following app.
        is_optional = name.endswith(("_node_powered_off", "_slot_apps_wanted")) or OPTIONAL_METRICS.search(name)
        needs_series = labels.startswith("`group`") and not is_optional
        assert exported[name].samples or not needs_series, f"the day has no series of {name}"
        for sample in exported[name].samples:
            assert sample.labels.keys() - {"le"} == set(re.findall(r"`(\w+)`", labels)), name


def test_metrics_pass_promtool_check(demo):
    subprocess.run(["promtool", "check", "metrics"], input=fetch(demo.leader, "/metrics"), text=True, check=True)
