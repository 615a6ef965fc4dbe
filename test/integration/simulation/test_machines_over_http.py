"""Tests of the simulated machines' HTTP API and power command, in accelerated real time."""

import asyncio
import json
import os
import socket
import subprocess
import sys
import urllib.error
import urllib.request

import pytest

from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, Firmware, MachineSpec
from kube_sandbox.apimachinery.resources import JOBS, NODES, path
from kube_sandbox.client import HttpClient
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import AttachedSimulators, SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.testing import running_api_server
from kube_sandbox.testing.hosted import HostedControlPlane

SPEED = 40.0


@pytest.fixture
def room():
    return MachineRoom((MachineSpec("m1"), MachineSpec("liar", behaviour=Behaviour(power_on=Firmware.REFUSE))))


@pytest.fixture
def cluster(room):
    simulators = SimulatorOptions(timings=Timings().scaled(SPEED), companions=(room,))
    with HostedControlPlane(ControlPlaneOptions(simulators=simulators)) as found:
        yield found


def http(method, url, body=None):
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=30) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def power(room, *arguments, **environment):
    command = [sys.executable, "-m", "homelab_simulation.power", *arguments]
    env = {"PATH": os.environ["PATH"], "SANDBOX_BMC": room.url, **environment}
    return subprocess.run(command, env=env, capture_output=True, text=True, timeout=60, check=False)


def ready(cluster, name):
    return is_ready(cluster.client().get(path(NODES, name=name)))


@pytest.mark.exhaustive
def test_machine_powered_on_over_http_becomes_ready_node(cluster, room):
    status, text = http("POST", f"{room.url}/machines/m1/power", {"command": "on", "sender": "me"})
    assert (status, json.loads(text)) == (200, {"machine": "m1", "result": "accepted"})
    cluster.eventually(lambda: ready(cluster, "m1"), "the node is ready")
    status, text = http("GET", f"{room.url}/machines/m1")
    state = json.loads(text)
    assert state["power"] == "up"
    assert state["on"] is True
    assert state["node"] == "m1"
    assert [item["power"] for item in state["history"]] == ["booting", "up"]
    status, text = http("GET", f"{room.url}/ledger?machine=m1")
    entry = json.loads(text)
    assert (entry["machine"], entry["command"], entry["sender"], entry["result"]) == ("m1", "on", "me", "accepted")


def test_behaviour_and_events_can_be_set_over_http(cluster, room):
    url = f"{room.url}/machines/m1"
    status, text = http("PATCH", f"{url}/behaviour", {"boot_seconds": 0.1, "dead": True})
    assert status == 200
    assert json.loads(text)["behaviour"]["dead"] is True
    status, text = http("POST", f"{url}/events", {"event": "press"})
    assert status == 200
    cluster.eventually(lambda: json.loads(http("GET", url)[1])["power"] == "booting", "it boots")
    status, text = http("POST", f"{url}/events", {"event": "crash"})
    assert json.loads(text)["power"] == "crashed"
    status, text = http("POST", f"{url}/events", {"event": "cut"})
    assert json.loads(text)["power"] == "off"
    names = [machine["name"] for machine in json.loads(http("GET", f"{room.url}/machines")[1])["machines"]]
    assert names == ["m1", "liar"]


def test_a_machine_can_be_added_while_the_cluster_runs(cluster, room):
    new_machine = {"name": "m3", "labels": {"disk": "ssd"}, "initiallyOn": True, "behaviour": {"boot_seconds": 4}}
    status, text = http("POST", f"{room.url}/machines", new_machine)
    assert (status, json.loads(text)["behaviour"]["boot_seconds"]) == (201, 4 / SPEED)
    cluster.eventually(lambda: ready(cluster, "m3"), "the new node is ready")
    status, text = http("POST", f"{room.url}/machines", new_machine)
    assert status == 400
    assert "defined twice" in text
    status, text = http("POST", f"{room.url}/machines", {"nodeName": "x"})
    assert (status, json.loads(text)["error"]) == (400, "machine.name: every machine needs a name")


def test_slow_bmc_executes_command_before_responding(cluster, room):
    http("PATCH", f"{room.url}/machines/m1/behaviour", {"reply_delay": 600})
    with pytest.raises(TimeoutError):
        power_on_with_timeout(f"{room.url}/machines/m1/power", 0.3)
    assert [entry.result for entry in cluster.call(lambda _: room.ledger.entries())] == ["accepted"]


def power_on_with_timeout(url, seconds):
    body = json.dumps({"command": "on", "sender": "me"}).encode()
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"}, method="POST")
    with urllib.request.urlopen(request, timeout=seconds):
        raise AssertionError("it answered")


@pytest.mark.slow
@pytest.mark.parametrize("controllers", [True, False])
@pytest.mark.matrix
def test_simulators_attach_to_server_through_kubeconfig(tmp_path, controllers):
    with running_api_server() as server:
        kubeconfig = read_kubeconfig(server.kubeconfig)
        options = SimulatorOptions(
            companions=(MachineRoom([MachineSpec("m1", initially_on=True)]),),
            timings=Timings().scaled(SPEED),
            controllers=controllers,
        )

        async def scenario():
            client = HttpClient.from_kubeconfig(kubeconfig)
            async with asyncio.timeout(60), client, AttachedSimulators(kubeconfig, options):
                await wait_for_object(
                    client, path(NODES), lambda node: node["metadata"]["name"] == "m1" and is_ready(node)
                )
                if controllers:
                    await client.create(path(JOBS, "default"), simple_job())
                    await wait_for_object(client, path(JOBS), lambda job: job["status"].get("succeeded") == 1)

        asyncio.run(scenario())


async def wait_for_object(client, collection, check):
    """Watch a collection until an object passes the check."""
    async for event in client.watch(collection):
        if check(event["object"]):
            return


def is_ready(node):
    conditions = node["status"].get("conditions", [])
    return any(item["type"] == "Ready" and item["status"] == "True" for item in conditions)


def simple_job():
    container = {"name": "main", "image": "x", "command": ["true"]}
    tolerations = [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}]
    pod = {"restartPolicy": "Never", "containers": [container], "tolerations": tolerations}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": {"template": {"spec": pod}}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "url_path", "body", "status", "message"),
    [
        (
            "POST",
            "/machines/m9/power",
            {"command": "on", "sender": "x"},
            404,
            'machine "m9" not found. Available: liar, m1',
        ),
        ("POST", "/machines/m1/power", {"command": "on"}, 400, "sender is required"),
        ("POST", "/machines/m1/power", {"command": "up", "sender": "x"}, 400, 'command: unknown power command "up"'),
        ("POST", "/machines/m1/power", b"{", 400, "the body is not JSON"),
        ("POST", "/machines/m1/power", b"\xff\xfe", 400, "the body is not JSON"),
        ("POST", "/machines/m1/power", [], 400, "the body must be a JSON object"),
        ("POST", "/machines/liar/power", {"command": "on", "sender": "x"}, 502, 'machine "liar" did not confirm "on"'),
        (
            "POST",
            "/machines/m1/events",
            {"event": "sing"},
            400,
            'event: "sing" is not one of press, cut, crash, reboot',
        ),
        ("PATCH", "/machines/m1/behaviour", {"dead": "yes"}, 400, 'dead: "yes" must be true or false'),
        ("GET", "/nothing", None, 404, "Not Found"),
        ("DELETE", "/ledger", None, 405, "Method Not Allowed"),
        ("POST", "/machines/m1/power", b"x" * 100_000, 413, "Too Large"),
    ],
)
@pytest.mark.matrix
def test_invalid_request_returns_clear_error(cluster, room, method, url_path, body, status, message):
    found, text = http(method, room.url + url_path, body)
    assert found == status
    assert message in json.loads(text)["error"]


@pytest.mark.exhaustive
def test_power_command_prints_result_and_records_sender(cluster, room):
    done = power(room, "on", "m1", JOB_NAME="m1-startup")
    assert (done.returncode, done.stdout) == (0, "power on m1: accepted\n")
    again = power(room, "on", "m1", POD_NAME="pod-1")
    assert (again.returncode, again.stdout) == (0, "power on m1: unchanged\n")
    entries = cluster.call(lambda _: room.ledger.entries())
    assert [entry.sender for entry in entries] == ["m1-startup", "pod-1"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("arguments", "environment", "code", "message"),
    [
        (("on",), {}, 2, "usage:"),
        (("up", "m1"), {}, 2, "usage:"),
        (("on", "m1"), {"SANDBOX_BMC": ""}, 2, "usage:"),
        (("on", "m9"), {}, 1, 'power on m9: machine "m9" not found. Available: liar, m1'),
        (("on", "liar"), {}, 1, 'power on liar: machine "liar" did not confirm "on"'),
        (("on", "m1"), {"SANDBOX_BMC": "http://127.0.0.1:1"}, 1, "http://127.0.0.1:1 does not respond"),
        (("on", "m1"), {"SANDBOX_BMC": "ftp://x"}, 1, 'SANDBOX_BMC: "ftp://x" is not an HTTP address'),
    ],
)
def test_the_power_command_fails_with_a_reason(cluster, room, arguments, environment, code, message):
    done = power(room, *arguments, **environment)
    assert done.returncode == code
    assert message in done.stderr
    assert "Traceback" not in done.stderr


def test_start_fails_when_port_is_in_use():
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        room = MachineRoom(port=taken.getsockname()[1])
        hosted = HostedControlPlane(ControlPlaneOptions(simulators=SimulatorOptions(companions=(room,))))
        with pytest.raises(OSError, match=r"(?i)address already in use"):
            hosted.start()
