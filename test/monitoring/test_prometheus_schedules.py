"""PrometheusSpotSchedule against a real Prometheus that requires TLS and a password."""

import shutil
import socket
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
import yaml
from devices.process import ServerProcess
from doc_snippets import code_blocks
from harness.cluster import HarnessCluster
from harness.schedule import ScheduleClient
from harness.shipped_schedules import PROVIDER, create_provider
from harness.single_machine import SingleMachineHarness
from prometheus_client import CollectorRegistry, Metric, start_http_server

from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, PrometheusSpotScheduleSpec
from homelab_autoscaler.runtime.certs.pki import create_ca, issue_server_certificate
from homelab_autoscaler.schedule.shipped.prometheus import PrometheusServer
from kube_sandbox.net import free_port
from kube_sandbox.testing.sync import eventually

pytestmark = [pytest.mark.monitoring, pytest.mark.timeout(300)]

PASSWORD, PASSWORD_HASH = "s3cret", "$2b$04$RXOFJApHL7vY1y17Quy4nO1STtiCCAMsLTxOlxKiyDEufxyEJSFDi"


class Exporter:
    """Exports `watts` unless it is None, two series of `celsius`, and `delayed` with a sample that is 2 minutes old."""

    watts = 0

    def collect(self):
        metric = Metric("test", "", "untyped")
        if self.watts is not None:
            metric.add_sample("watts", {}, self.watts)
        metric.add_sample("celsius", {"room": "attic"}, 30)
        metric.add_sample("celsius", {"room": "cellar"}, -1.5)
        metric.add_sample("delayed", {}, 7, timestamp=datetime.now(UTC).timestamp() - 120)
        return [metric]


def read(server, query, **spec):
    """Return the value, or the reason why there is none."""
    result = server.read(PrometheusSpotScheduleSpec(query=query, active_when="Above", threshold="0", **spec))
    return result if isinstance(result, float) else result.reason


@pytest.fixture(scope="module")
def exporter():
    exporter, registry = Exporter(), CollectorRegistry()
    registry.register(exporter)
    http_server, _ = start_http_server(0, "127.0.0.1", registry)
    exporter.port = http_server.server_port
    yield exporter
    http_server.shutdown()
    http_server.server_close()


@pytest.fixture(scope="module")
def server(tmp_path_factory, exporter):
    directory, port, now = tmp_path_factory.mktemp("prometheus"), free_port(), datetime.now(UTC)
    ca = create_ca("test", now, timedelta(days=1))
    pair = issue_server_certificate(ca, ["127.0.0.1"], now, timedelta(days=1))
    scrape = {
        "job_name": "test",
        "scrape_interval": "200ms",
        "static_configs": [{"targets": [f"127.0.0.1:{exporter.port}"]}],
    }
    web = {
        "tls_server_config": {"cert_file": "tls.crt", "key_file": "tls.key"},
        "basic_auth_users": {"me": PASSWORD_HASH},
    }
    files = {
        "ca.crt": ca.certificate.decode(),
        "username": "me",
        "password": f"{PASSWORD}\n",
        "tls.crt": pair.certificate.decode(),
        "tls.key": pair.key.decode(),
        "config.yaml": yaml.safe_dump({"scrape_configs": [scrape]}),
        "web.yaml": yaml.safe_dump(web),
    }
    for name, text in files.items():
        (directory / name).write_text(text)
    flags = [
        f"--config.file={directory / 'config.yaml'}",
        f"--web.config.file={directory / 'web.yaml'}",
        f"--storage.tsdb.path={directory / 'series'}",
        f"--web.listen-address=127.0.0.1:{port}",
    ]
    server = PrometheusServer("default", f"https://127.0.0.1:{port}/", directory, timeout=60)
    process = ServerProcess(["prometheus", *flags], directory / "log", lambda: read(server, "1") == 1)
    try:
        eventually(lambda: read(server, "delayed") == 7, "the first scrape", 120, poll_interval=0.5)
        yield server
    finally:
        process.stop()


@pytest.mark.parametrize(
    ("query", "spec", "expected"),
    [
        ('celsius{room="cellar"}', {}, -1.5),
        ("max(celsius) # the warmest room", {}, 30),
        ("scalar(max(celsius))", {}, 30),
        ("missing", {}, "StaleData"),
        ("celsius", {}, "InvalidResult"),
        ("max(celsius) * 0 / 0", {}, "InvalidResult"),
        ("max(celsius) / 0", {}, "InvalidResult"),
        ("delayed[5m]", {}, "InvalidResult"),
        ('"5"', {}, "InvalidResult"),
        ("max(", {}, "QueryFailed"),
        ("delayed", {"max_age": "4m"}, 7),
        ("delayed", {"max_age": "1m"}, "StaleData"),
        ("delayed * 2", {"max_age": "1m", "timestamp_query": "timestamp(delayed)"}, "StaleData"),
        ("1", {"timestamp_query": "time() - 301"}, "StaleData"),
        ("1", {"timestamp_query": "time() * 1000"}, "InvalidResult"),
    ],
)
def test_query_gives_a_value_only_for_one_fresh_finite_sample(server, query, spec, expected):
    assert read(server, query, **spec) == expected


def test_documented_queries_are_valid(server):
    documents = [
        body for text in code_blocks("integrations/schedule-providers.md", "yaml") for body in yaml.safe_load_all(text)
    ]
    specs = [spec for body in documents if "query" in (spec := body.get("spec", body))]
    assert len(specs) == 2
    for spec in specs:
        result = server.read(PrometheusSpotScheduleSpec.model_validate(spec))
        assert isinstance(result, float) or "returned no data" in result.message


@pytest.mark.parametrize("name", ["ca.crt", "password"])
def test_query_fails_without_ca_or_password_and_recovers_when_the_file_appears(server, tmp_path, name):
    for present in {"ca.crt", "username", "password"} - {name}:
        shutil.copy(server.credentials / present, tmp_path)
    incomplete = replace(server, credentials=tmp_path)
    assert read(incomplete, "1") == "QueryFailed"
    shutil.copy(server.credentials / name, tmp_path)
    assert read(incomplete, "1") == 1


@pytest.mark.exhaustive
@pytest.mark.any_control_plane
def test_machine_follows_the_metric_while_another_server_hangs(server, exporter, tmp_path):
    spec = {"query": "watts", "activeWhen": "Above", "threshold": "500", "hysteresis": "100", "interval": "1s"}
    with (
        HarnessCluster(tmp_path) as world,
        SingleMachineHarness(world, tmp_path) as harness,
        socket.create_server(("127.0.0.1", 0)) as silent,
    ):
        hanging = PrometheusServer("hanging", f"http://127.0.0.1:{silent.getsockname()[1]}", timeout=600)
        harness.manager(prometheus_servers={"default": server, "hanging": hanging})
        pool, schedule = harness.pool, ScheduleClient(harness.pool)
        for number in range(5):
            create_provider(pool.client, pool.namespace, PrometheusSpotSchedule, f"h{number}", server="hanging", **spec)

        def measure(watts, reason):
            def reasons():
                status = pool.client.get(PrometheusSpotSchedule, PROVIDER, pool.namespace).status
                return [entry.reason for entry in status.conditions]

            exporter.watts = watts
            eventually(lambda: reasons() == [reason], reason, 120, poll_interval=0.2)

        reference = create_provider(pool.client, pool.namespace, PrometheusSpotSchedule, **spec)
        schedule.define(harness.machine, reference, gracefulShutdownTimeout="0s")
        measure(450, "ThresholdNotMet")
        assert not pool.claims()
        measure(600, "ThresholdMet")
        pool.until("on", lambda: schedule.condition_reason("MachineReady") == "MachineReady")
        measure(None, "StaleData")
        pool.until("held", lambda: schedule.condition_reason("SpotScheduleResolved") == "ProviderNotReady")
        measure(450, "ThresholdMet")
        assert [claim.wants_machine for claim in pool.claims()] == [True]
        measure(400, "ThresholdNotMet")
        pool.until("released", lambda: not any(claim.wants_machine for claim in pool.claims()))
        harness.until_off_and_idle()
        assert harness.commands == ["on", "off"]
