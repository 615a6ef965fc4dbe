"""The probe, the watcher and the Jobs against sshd, `ufw limit` and the filter of fail2ban, all at one node address."""

import os
import socket
from contextlib import suppress
from pathlib import Path

import pytest
from lan.guarded_ssh import GuardedSsh
from lan.hosts import NETWORK, Lan, assert_connects
from lan.operator import real_home, script_pod
from lan.services import NGINX

from homelab_api.v2alpha1.probe import Probe, ProbeState
from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import DriverContext
from homelab_autoscaler.power.request import CheckRequest, DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import Activity, ExitCode
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.prober import NetworkProber
from homelab_autoscaler.util.ssh_limits import Reply
from kube_sandbox.testing.sync import eventually

pytestmark = [pytest.mark.frames, pytest.mark.exhaustive, pytest.mark.timeout(900)]

POWER_OFF = "(sleep 1; kill $(cat /run/sshd.pid); sleep 8; /usr/sbin/ip address flush dev lan) >/dev/null 2>&1 &"


@pytest.fixture(scope="module")
def lan():
    with Lan() as network:
        yield network


@pytest.fixture
def node(lan):
    return lan.add_node()


@pytest.fixture
def server(lan):
    guarded = GuardedSsh(lan.add_host())
    guarded.start()
    return guarded


def probe(node, server):
    spec = Probe.model_validate({"tcpSocket": {"host": server.machine.address, "port": server.port}})
    with node.entered():
        return NetworkProber(AllowedProbes.parse([NETWORK]))(spec).result(30)


def connect_and_close(node, server, times):
    with node.entered():
        for _ in range(times):
            with suppress(ConnectionRefusedError), socket.create_connection((server.machine.address, 22)) as client:
                client.recv(256)


def run_job(node, server, request, folder):
    """Run a Job's request at the node's address, and return its exit code and its result."""
    for name in ("check", "shutdown"):
        (folder / name).mkdir()
        (folder / name / "ssh-privatekey").write_text(server.key(name))
    context = DriverContext([folder / "check", folder / "shutdown"], run.JobClock())
    with node.entered():
        code, text = run.execute_request(request, context)
    return code, run.build_result(code, text, context)


def check_request(server, **changes):
    step = DriverStep("ssh", server.settings("check", "echo idle") | changes)
    return PowerRequest(PowerAction.QUERY, (), 120, check=CheckRequest(step))


def test_plain_connections_reach_both_limits(node, server):
    connect_and_close(node, server, 6)
    eventually(lambda: server.failures(node) == 5, "fail2ban has counted each connection")
    assert server.rejections() > 0


def test_probe_leaves_no_failure_and_names_the_firewall(node, server):
    assert [probe(node, server).status.state for _ in range(5)] == [ProbeState.READY] * 5
    result = probe(node, server)
    assert result.replies == {22: Reply.BLOCKED}
    assert "firewall rejects" in result.status.message
    assert server.failures(node) == 0


def test_closed_port_and_network_policy_are_not_blamed_on_the_machines_firewall(node, server):
    server.machine.run("kill $(cat /run/sshd.pid)")
    eventually(
        lambda: probe(node, server).status.state is ProbeState.NO_RESPONSE, "sshd has stopped", 5, poll_interval=1
    )
    assert probe(node, server).replies == {22: Reply.ANSWERED}
    node.run("iptables --append OUTPUT --protocol tcp --jump REJECT")
    assert probe(node, server).replies.get(22) is not Reply.BLOCKED


def test_check_waits_until_a_block_by_other_clients_has_ended(node, server, tmp_path):
    connect_and_close(node, server, 5)
    _, result = run_job(node, server, check_request(server), tmp_path)
    assert (result.activity, server.rejections()) == (Activity.IDLE, 1), result.message


def test_shutdown_that_is_ignored_stays_within_the_limits(node, server, tmp_path):
    step = DriverStep("ssh", server.settings("shutdown", "true"))
    request = PowerRequest(PowerAction.OFF, (step,), 75, check=check_request(server).check)
    code, result = run_job(node, server, request, tmp_path)
    assert (code, "still on" in result.message) == (ExitCode.UNCONFIRMED, True), result.message
    assert (server.logins(node), server.rejections(), server.failures(node)) == (2, 0, 0)


@pytest.mark.parametrize("key_type", ["ed25519", "ecdsa"])
def test_check_reports_the_host_key_of_another_device(node, server, tmp_path, key_type):
    expected = server.machine.run(f"ssh-keygen -q -t {key_type} -N '' -f /run/other; cat /run/other.pub").strip()
    _, result = run_job(node, server, check_request(server, hostKey=expected), tmp_path)
    assert (result.activity, result.wrong_host_key) == (Activity.UNKNOWN, True), result.message


def add_guarded_machine(home, name, *, ssh_port, probed_port):
    """Add a running machine whose sshd starts seven seconds after its network."""
    machine = home.lan.add_host()
    NGINX.start(machine)
    server = GuardedSsh(machine, ssh_port)
    server.start()
    for key in ("check", "shutdown"):
        home.add_secret(f"{name}-{key}", {"ssh-privatekey": server.key(key)})
    home.add_slot(
        name,
        machine.address,
        probe={"tcpSocket": {"host": machine.address, "port": probed_port}},
        wakeOnConnection={"ports": [ssh_port]},
        activityCheck={"ssh": server.settings(f"{name}-check", "echo idle") | {"allowSharedUser": True}},
        startupPodSpec=script_pod(machine, f"{machine.address_script}; sleep 7; {server.start_script}"),
        power={"shutdown": {"ssh": server.settings(f"{name}-shutdown", POWER_OFF)}},
    )
    return server


def test_power_cycles_stay_within_both_limits():
    with real_home(Path(os.environ["REAL_CONTROL_PLANE"])) as home:
        servers = {
            "probed": add_guarded_machine(home, "probed", ssh_port=22, probed_port=22),
            "watched": add_guarded_machine(home, "watched", ssh_port=2222, probed_port=NGINX.port),
        }
        for name, server in servers.items():
            home.until_taken(name, 400)
            assert (name, server.rejections()) == (name, 0)
            home.until(lambda name=name: not home.slot(name).status.claim, f"{name} has no claim")
            server.machine.drop(f"ether saddr != {home.node.mac} tcp flags & (syn|ack) == syn")
        home.set_idle_timeout("40s")  # A shutdown within 30 seconds of a boot has to wait for the limit.
        boots = {name: Boot.read(home.slot(name)).id for name in servers}
        laptop = home.lan.add_host()
        # Only the watcher can connect these clients, because the machines drop their own attempts.
        clients = [laptop.connect(server.machine.address, server.port) for server in servers.values()]
        for client in clients:
            assert_connects(client, timeout=120)
        for name, server in servers.items():

            def is_off_again(name=name):
                boot = Boot.read(home.slot(name))
                return boot.id != boots[name] and boot.is_shut_down

            home.until(is_off_again, f"{name} is off again")
            assert server.logins(home.node) >= 6
            assert (name, server.rejections(), server.failures(home.node)) == (name, 0, 0)
