"""The `power status` command, which checks power control through a Job, and an interrupted `power test`."""

import json
import signal
import subprocess
import sys

import pytest
from devices.hostile import EchoingTasmota, leaked
from http_helpers import fetch_response, notification_receiver

from homelab_api import names
from homelab_autoscaler import package_version
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_simulation.demo import pool
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]


def test_power_status_queries_device_without_changing_power(bare_sandbox, wait_until):
    lab = bare_sandbox
    lab.declare_pool(machines=1)
    lab.start_manager()
    lab.until_phase("rack-1", "off")
    assert lab.cli("power", "status", "--no-probe").stdout.splitlines()[1].split()[:3] == ["rack-1", "unknown", "SKIP"]
    assert lab.cli("power", "status", "rack-1").stdout.splitlines() == [
        "NAME    POWER  CHECK  MESSAGE",
        "rack-1  off    PASS   redfish: the machine is off",
    ]
    output = lab.cli("power", "status", "rack-1", "--debug").stdout
    for expected in (f"homelab-autoscaler {package_version()}", "> GET /redfish/v1/Systems", 'PowerState: "Off"'):
        assert expected in output
    assert "GET /redfish" not in lab.kubectl("get", "slots,events,jobs,pods", "-o", "json").stdout
    assert lab.commands("rack-1") == []

    lab.cli("on", "rack-1")
    lab.until_phase("rack-1", "ready")
    assert [row["power"] for row in json.loads(lab.cli("power", "status", "-o", "json").stdout)] == ["on"]
    wait_until(lambda: "power: 'on'" in lab.cli("power", "status", "--no-probe", "-o", "yaml").stdout)
    assert lab.commands("rack-1") == ["on"]

    unknown = lab.cli("power", "status", "rack-9", check=False)
    assert unknown.returncode == 1
    assert "rack-9" in unknown.stderr
    lab.assert_healthy()


def test_concurrent_commands_share_one_probe(bare_sandbox, wait_until):
    lab = bare_sandbox
    lab.declare_pool(machines=1)
    command = [sys.executable, "-m", "homelab_autoscaler.cli", "power", "status"]
    command += ["--kubeconfig", lab.place["kubeconfig"]]

    def request():
        return lab.get("slots", "rack-1")["metadata"].get("annotations", {}).get(names.ANNOTATION_PROBE)

    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as first:
        wait_until(request)
        replaced = request()
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as second:
            wait_until(lambda: request() != replaced)
            lab.start_manager()  # The operator sees only the second request.
            outputs = [process.communicate()[0] for process in (first, second)]
    assert [output.splitlines()[1].split()[:3] for output in outputs] == [["rack-1", "off", "PASS"]] * 2


def test_missing_secret_is_reported_before_any_power_operation(bare_sandbox):
    lab = bare_sandbox
    lab.declare_pool(machines=2)
    secret = pool.credentials()["metadata"]["name"]
    lab.kubectl("delete", "secret", secret)
    lab.start_manager()
    lab.until_phase("rack-2", "off")
    for command, count in (
        (["power", "status", "rack-1", "rack-2"], 2),
        (["doctor"], 2),
        (["power", "test", "rack-1", "-y"], 1),
    ):
        done = lab.cli(*command, check=False)
        assert done.returncode == 1
        assert (done.stdout + done.stderr).count(f'Secret "{secret}" does not exist') == count, done
    assert lab.get("nodeclaims") == []


def test_power_test_cleans_up_on_sigterm(bare_sandbox):
    lab = bare_sandbox
    lab.declare_pool(machines=1)
    lab.start_manager()
    lab.until_phase("rack-1", "off")
    command = [sys.executable, "-m", "homelab_autoscaler.cli", "power", "test", "rack-1", "--yes"]
    command += ["--kubeconfig", lab.place["kubeconfig"]]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert any(line.startswith("Powering on") for line in process.stdout)
        process.terminate()
        assert process.wait() == 128 + signal.SIGTERM
    assert PowerTest.annotation not in lab.get("slots", "rack-1")["metadata"]["annotations"]
    assert all("deletionTimestamp" in claim["metadata"] for claim in lab.get("nodeclaims"))


def test_password_that_a_device_echoes_is_shown_nowhere(bare_sandbox, tmp_path):
    """A Tasmota address that ends in /cm gets a 404 page with the query, which contains the password."""
    lab, port = bare_sandbox, free_port()
    lab.declare_pool(machines=0)
    with EchoingTasmota(tmp_path) as plug, notification_receiver() as receiver:
        slot = pool.slot(1, plug.address)
        settings = plug.settings() | {"address": f"{plug.address}/cm", "cutRunning": True}
        slot["spec"]["power"] = {"startup": {"plug": settings}, "shutdown": {"plug": settings}}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "device"}, "stringData": plug.secrets}
        lab.apply(secret, pool.group(1, 1), slot)
        (tmp_path / "url").write_text(receiver.url)
        lab.start_manager("--max-attempts=1", f"--notify-url-file={tmp_path}/url", f"--web-address=127.0.0.1:{port}")
        lab.until_phase("rack-1", "off")
        lab.cli("on", "rack-1")
        outputs = {"notification": receiver.next().body.decode()}
        for command in ("power test rack-1 --yes", "power status --debug"):
            done = lab.cli_process(*command.split(), check=False)
            outputs[command] = done.stdout + done.stderr
    for kinds in ("slots,nodeclaims", "events", "jobs,pods"):
        outputs[kinds] = lab.kubectl("get", kinds, "-o", "json").stdout
    outputs["web UI"] = fetch_response(port, "/api/v1/machines/default/rack-1").body.decode()
    outputs["log"] = lab.children.named("manager").log.read_text()
    shown = {name for name, text in outputs.items() if "returned HTTP 404" in text}
    assert shown >= outputs.keys() - {"notification", "log"}
    assert {name: leaked(text) for name, text in outputs.items() if leaked(text)} == {}
