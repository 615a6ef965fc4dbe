"""Tests of the sandbox over HTTP, run in a thread with accelerated real time."""

import json
import socket
import urllib.error
import urllib.request

import pytest

from kube_sandbox.apimachinery.resources import JOBS, NODES, PODS, path
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.testing.hosted import HostedControlPlane


@pytest.fixture
def cluster():
    with HostedControlPlane(ControlPlaneOptions(simulators=SimulatorOptions(timings=Timings().scaled(40)))) as found:
        yield found


def read(url):
    with urllib.request.urlopen(url, timeout=30) as answer:
        return answer.read().decode()


def test_job_is_created_and_its_logs_are_followed_over_http(cluster):
    client = cluster.client("me")
    cluster.eventually(lambda: client.get(path(NODES, name="sandbox-host")), "the host node is there")
    container = {"name": "main", "image": "x", "command": ["sh", "-c", "echo one; sleep 0.2; echo two"]}
    tolerations = [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}]
    pod = {"restartPolicy": "Never", "containers": [container], "tolerations": tolerations}
    body = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": {"template": {"spec": pod}}}
    client.create(path(JOBS, "default"), body)

    def started():
        pods = client.list(path(PODS, "default"))["items"]
        return [item["metadata"]["name"] for item in pods if item["status"]["phase"] in ("Running", "Succeeded")]

    name = cluster.eventually(started, "the pod runs")[0]
    assert read(f"{cluster.url}{path(PODS, 'default', name, 'log')}?follow=true") == "one\ntwo\n"
    cluster.eventually(lambda: client.get(path(JOBS, "default", "j"))["status"].get("succeeded"), "the Job is done")


def set_clock(cluster, text):
    return urllib.request.Request(f"{cluster.url}/sandbox/clock", json.dumps({"now": text}).encode(), method="POST")


def test_setting_clock_changes_date_header_and_timestamps(cluster):
    with urllib.request.urlopen(set_clock(cluster, "2031-12-24T18:00:00+01:00"), timeout=30) as answer:
        assert answer.headers["Date"].startswith("Wed, 24 Dec 2031 17:0")
    made = cluster.client("me").create("/api/v1/namespaces", {"metadata": {"name": "new"}})
    assert made["metadata"]["creationTimestamp"].startswith("2031-12-24T17:0")
    assert json.loads(read(f"{cluster.url}/sandbox/clock"))["now"].startswith("2031-12-24T17:0")


@pytest.mark.slow
@pytest.mark.parametrize("text", ["tomorrow", "2031-12-24T18:00:00", 5])
def test_clock_rejects_anything_but_timestamp_with_zone(cluster, text):
    with pytest.raises(urllib.error.HTTPError, match="400") as rejected:
        urllib.request.urlopen(set_clock(cluster, text), timeout=30)
    with rejected.value as answer:
        assert "must be a time with a UTC offset" in json.load(answer)["message"]


def test_kubeconfig_is_readable_only_by_owner(cluster, tmp_path):
    found = cluster.write_kubeconfig(tmp_path / "new" / "kubeconfig")
    assert found.stat().st_mode & 0o077 == 0
    assert cluster.url in found.read_text()


def test_start_fails_when_port_is_in_use():
    with socket.socket() as occupied:
        occupied.bind(("127.0.0.1", 0))
        occupied.listen()
        port = occupied.getsockname()[1]
        hosted = HostedControlPlane(ControlPlaneOptions(port=port))
        with pytest.raises(OSError, match=r"(?i)address already in use"):
            hosted.start()
