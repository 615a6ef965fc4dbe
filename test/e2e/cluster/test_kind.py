"""The scripts in hack/kind.

A shell stub replaces the container engine, kind and make, and files stand for containers.
"""

import os
import socket
import subprocess
import sys

import pytest
from environments.config import Environment
from environments.http_client import HttpStatusError, http_request
from environments.power import PowerEndpoint
from installed.cluster import ROOT

from kube_sandbox.testing.sync import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.slow]

KIND = ROOT / "hack" / "kind"
STUB_SCRIPT = """#!/bin/sh
cd "${0%/*}"
call="${0##*/} $*"
echo "$call" >>calls
for last; do :; done
case "$call" in
  $FAILS) echo "it does not work" >&2; exit 1;;
  "docker inspect "*Gateway*) echo 127.0.0.1;;
  "docker inspect "*MacAddress*) echo 02:00:00:00:00:01;;
  "docker inspect "*) cat "$last";;
  "docker start "*) echo true >"$last";;
  "docker kill "*) echo false >"$last";;
  "docker stop -t 60 "*) read _ <halt; echo false >"$last";;
  "kind create "*) echo homelab-e2e >clusters;;
  "kind delete "*) : >clusters;;
  "kind get clusters") cat clusters;;
  "kind get nodes "*) echo two homelab-e2e-control-plane one;;
  "make image "*) grep '^version = ' "$OLDPWD/pyproject.toml" >>versions;;
  "make test-cluster "*--collect-only*) echo '<testsuite tests="0" />' >junit.xml;;
  "make test-cluster "*) env -0 >environment; echo '<testsuite><testcase name="drain" /></testsuite>' >junit.xml;;
esac
"""


@pytest.fixture
def host(tmp_path, monkeypatch):
    for name in ("docker", "podman", "kind", "helm", "make"):
        (tmp_path / name).write_text(STUB_SCRIPT)
        (tmp_path / name).chmod(0o755)
    for name, text in {"one": "true", "two": "true", "clusters": ""}.items():
        (tmp_path / name).write_text(text)
    os.mkfifo(tmp_path / "halt")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    for name in [name for name in os.environ if name.startswith(("KIND", "E2E_"))]:
        monkeypatch.delenv(name)
    return tmp_path


def run(host, *arguments, fails=""):
    command = [sys.executable, KIND / "run.py", f"--folder={host}", *arguments]
    return subprocess.run(command, env=os.environ | {"FAILS": fails}, capture_output=True, text=True, check=False)


def test_missing_container_engine_exits_69_with_one_line(host):
    done = run(host, fails="* info")

    assert (done.returncode, done.stdout) == (69, "")
    assert (
        done.stderr
        == "e2e: NOT RUN: no container engine is working; start docker or podman, or use `make e2e OFFLINE=1`\n"
    )


@pytest.mark.matrix
@pytest.mark.parametrize(("fails", "code"), [("", 0), ("make test-cluster *", 1)])
def test_cluster_is_created_and_deleted_whether_scenarios_pass_or_fail(host, fails, code):
    done = run(host, "-k", "drain or cut", fails=fails)

    assert done.returncode == code, done.stderr
    calls = (host / "calls").read_text()
    assert "make test-cluster ARGS=-m cluster -k 'drain or cut'" in calls
    assert ("kind export logs" in calls) == bool(code), "logs are exported only after a failure"
    assert (host / "clusters").read_text() == ""
    result = (host / "result.txt").read_text().splitlines()
    assert {f"Result: {'FAILED' if code else 'passed'}", "Autoscaler: Cluster Autoscaler"} <= set(result)
    if not code:
        first, second = (host / "versions").read_text().splitlines()
        assert first != second
        environment = Environment.of(
            dict(entry.partition("=")[::2] for entry in (host / "environment").read_text().split("\0"))
        )
        assert environment.kubeconfig == str(host / "kubeconfig")
        assert f"make image IMAGE={environment.image} " in calls
        assert f"image.tar {environment.image}\nkind load" in calls


@pytest.mark.matrix
@pytest.mark.parametrize("argument", ["--shell", "--collect-only"])
def test_run_without_scenarios_is_not_recorded_as_passed(host, monkeypatch, argument):
    monkeypatch.setenv("SHELL", "true")
    (host / "junit.xml").write_text('<testsuite><testcase name="from an earlier run" /></testsuite>')

    assert run(host, argument).returncode == 0
    assert "Result: NOT RUN: no scenario was started" in (host / "result.txt").read_text().splitlines()


def test_existing_cluster_is_not_modified(host):
    (host / "clusters").write_text("homelab-e2e")

    done = run(host)

    assert done.returncode == 1
    assert (host / "clusters").read_text() == "homelab-e2e"
    assert "KIND_CLUSTER" in done.stderr


@pytest.fixture
def url(host):
    command = [sys.executable, KIND / "power_endpoint.py", "--wake-on-lan", "one", "two"]
    environment = os.environ | {"FAILS": "docker start two"}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()
        process.terminate()


def test_power_endpoint_controls_only_its_own_containers(host, url):
    power, system = PowerEndpoint(url), f"{url}/redfish/v1/Systems/one"
    assert power.nodes() == {"one": "one", "two": "two"}

    power.switch("one", "off")
    with (host / "halt").open("w"):  # The container keeps stopping until this FIFO is closed.
        assert power.is_on("one") is True
        assert http_request("GET", system).json()["PowerState"] == "PoweringOff"
        with pytest.raises(HttpStatusError, match="502"):
            power.switch("one", "on")
    eventually(lambda: not power.is_on("one"), "it is off")
    http_request("POST", f"{system}/Actions/ComputerSystem.Reset", {"ResetType": "On"})
    power.switch("one", "on")
    power.cut_power("two")
    for machine, command, error in (
        ("two", "on", "502 docker start two: it does not work"),
        ("one", "dance", '400 .*"on" or "off"'),
        ("homelab-e2e-control-plane", "off", "404 .*there is one, two"),
    ):
        with pytest.raises(HttpStatusError, match=error):
            power.switch(machine, command)

    assert (power.is_on("one"), power.is_on("two")) == (True, False)
    assert [f"{entry.machine} {entry.command} {entry.result}" for entry in power.ledger()] == [
        "one off accepted",
        "one on refused",
        "one on accepted",
        "one on unchanged",
        "two on refused",
    ]


def test_endpoint_starts_only_the_stopped_container_that_a_magic_packet_names(host, url):
    power = PowerEndpoint(url)
    power.cut_power("one")
    wake_settings = {name: power.wake_on_lan(name) for name in ("one", "two")}

    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        # A valid packet has 16 repetitions and "two" is already running, so only the last packet has an effect.
        for name, repetitions in (("one", 15), ("two", 16), ("one", 16)):
            mac = bytes.fromhex(wake_settings[name]["mac"].replace(":", ""))
            sender.sendto(b"\xff" * 6 + mac * repetitions, ("127.0.0.1", wake_settings[name]["port"]))

    eventually(lambda: power.is_on("one"), "the container is running")
    assert [(entry.machine, entry.sender) for entry in power.ledger()] == [("one", "magic packet from 127.0.0.1")]
