"""Wake-on-LAN on a virtual network: a node and a sleeping machine on one switch, and a pod behind NAT.

Each is a network namespace, so no packet leaves the host. The real Job process sends the packets.
"""

import json
import os
import subprocess
import sys

import pytest
from devices.ssh import SshMachine
from driver_pages import PageSlot

from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode

pytestmark = pytest.mark.partners

SLEEPING_MAC, LAST = "52:54:00:12:34:56", "52:54:00:00:00:01"
PACKETS = 3
CARD_SCRIPT = f"""
import socket
card = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
card.bind(("lan", 0))
print("listening", flush=True)
last = 0
while last < {PACKETS}:
    frame = card.recv(2048)
    start = frame.find(b"\\xff" * 6, 14)
    if start > 0 and frame[start + 6 : start + 102] == frame[start + 6 : start + 12] * 16:
        woken = frame[start + 6 : start + 12].hex(":")
        last += woken == "{LAST}"
        print(frame[:6].hex(":"), woken, frame[start + 102 :].hex(), flush=True)
"""
"""A script that acts as a sleeping network card without an IP address. It exits after the packets for `LAST`."""


def run(*command, stdin=None):
    subprocess.run(command, input=stdin, text=True, check=True, timeout=30)


@pytest.fixture(scope="module")
def namespaces():
    """Create the network and yield the names of its namespaces, keyed by role.

    The node has no default route. It forwards the pod's packets with source NAT, as a real node does.
    """
    names = {name: f"homelab-{os.getpid()}-{name}" for name in ("switch", "node", "card", "pod")}
    created = []
    try:
        for name in names.values():
            run("ip", "netns", "add", name)
            created.append(name)
        run("ip", "-n", names["switch"], "link", "add", "bridge", "up", "type", "bridge")
        for end in ("node", "card"):
            plug = ("ip", "-n", names["switch"], "link")
            run(*plug, "add", end, "up", "master", "bridge", "type", "veth", "peer", "lan", "netns", names[end])
            run("ip", "-n", names[end], "link", "set", "lan", "up")
        run("ip", "-n", names["switch"], "address", "add", "10.77.0.1/24", "dev", "bridge")
        run("ip", "-n", names["node"], "address", "add", "10.77.0.2/24", "dev", "lan")
        run(
            "ip",
            "-n",
            names["node"],
            "link",
            "add",
            "pods",
            "up",
            "type",
            "veth",
            "peer",
            "eth0",
            "netns",
            names["pod"],
        )
        run("ip", "-n", names["node"], "address", "add", "10.244.7.1/24", "dev", "pods")
        run("ip", "-n", names["pod"], "address", "add", "10.244.7.2/24", "dev", "eth0")
        run("ip", "-n", names["pod"], "link", "set", "eth0", "up")
        run("ip", "-n", names["pod"], "route", "add", "default", "via", "10.244.7.1")
        run("ip", "netns", "exec", names["node"], "sysctl", "-qw", "net.ipv4.ip_forward=1")
        masquerade = "add table ip n\nadd chain ip n p { type nat hook postrouting priority 100; }\nadd rule ip n p "
        run("ip", "netns", "exec", names["node"], "nft", "-f", "-", stdin=f"{masquerade}oifname lan masquerade\n")
        yield names
    finally:
        for name in created:
            run("ip", "netns", "delete", name)


@pytest.fixture
def card(namespaces):
    """Start the sleeping card. Calling the result returns (destination, target MAC, password) for each packet."""
    command = ["ip", "netns", "exec", namespaces["card"], sys.executable, "-c", CARD_SCRIPT]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "listening\n"

        def received():
            output, _ = process.communicate(timeout=60)
            return [tuple(line.split(" ")) for line in output.splitlines()]

        yield received
        process.kill()


def wake(namespace, mac=SLEEPING_MAC, secrets="", action=PowerAction.ON, **settings):
    """Run a power Job's process in a namespace. Return its exit code and output."""
    request = PowerRequest(action, (DriverStep("wakeOnLan", {"mac": mac, **settings}),), 60)
    variables = {
        "HOMELAB_POWER_REQUEST": request.to_json(),
        "HOMELAB_UNSUSPEND_TOKEN": "a/1/b",
        "HOMELAB_SECRET_DIRS": secrets,
    }
    command = ["ip", "netns", "exec", namespace, sys.executable, "-m", "homelab_autoscaler.cli", "power", "run"]
    done = subprocess.run(
        command, env={**os.environ, **variables}, capture_output=True, text=True, timeout=60, check=False
    )
    return done.returncode, done.stdout


def broadcasts_for(mac, password=""):
    return [("ff:ff:ff:ff:ff:ff", mac, password)] * PACKETS


@pytest.mark.parametrize(
    "settings",
    [
        {"lastAddress": "10.77.0.1"},  # This address answers, so the packets are not repeated.
        {"broadcast": "10.77.0.255"},
        {"interface": "lan"},
        {"interface": "lan", "broadcast": "255.255.255.255"},
    ],
    ids=json.dumps,
)
def test_packet_from_the_host_network_reaches_the_machine(namespaces, card, settings):
    code, output = wake(namespaces["node"], LAST, **settings)
    assert code == 0, output
    assert ("answered at 10.77.0.1" if "lastAddress" in settings else "cannot confirm the result") in output, output
    assert card() == broadcasts_for(LAST)


def test_documented_slot_wakes_the_machine_although_the_default_route_leads_elsewhere(
    namespaces, card, runner, tmp_path
):
    """A packet to 255.255.255.255 would follow the default route.

    See https://github.com/iobroker-community-adapters/ioBroker.lgtv/issues/78.
    """
    slot = PageSlot("wake-on-lan.md", "mini-1")
    settings = slot.manifest["spec"]["power"]["startup"]["wakeOnLan"]
    route = ("ip", "-n", namespaces["node"], "route")
    run(*route, "add", "default", "via", "10.244.7.2")
    try:
        assert wake(namespaces["node"], lastAddress="10.77.0.1", **settings)[0] == 0
    finally:
        run(*route, "delete", "default")
    wake(namespaces["node"], LAST, interface="lan")
    assert card() == broadcasts_for(settings["mac"]) + broadcasts_for(LAST)
    with SshMachine(tmp_path) as machine:
        assert slot.run(runner, PowerAction.OFF, machine) is ExitCode.DONE, runner.messages
    assert machine.commands() == ["off"]


def test_packet_includes_the_secure_on_password(namespaces, card, tmp_path):
    (tmp_path / "rack-1").mkdir()
    (tmp_path / "rack-1" / "secureOn").write_text("01:23:45:67:89:ab\n")
    secret = str(tmp_path / "rack-1")
    code, output = wake(namespaces["node"], LAST, secret, interface="lan", secureOnSecretName="rack-1")
    assert code == 0, output
    assert card() == broadcasts_for(LAST, "0123456789ab")


def test_packet_from_the_pod_network_is_lost_without_an_error(namespaces, card):
    """The node sends its packets after the pod, and only those arrive.

    The ping shows that the pod can reach the machine's network with unicast.
    """
    run("ip", "netns", "exec", namespaces["pod"], "ping", "-c1", "-W5", "10.77.0.1")
    for address in ("10.77.0.255", "255.255.255.255"):
        code, output = wake(namespaces["pod"], broadcast=address, interface="eth0")
        assert code == 0, output
    assert wake(namespaces["node"], LAST, interface="lan")[0] == 0
    assert card() == broadcasts_for(LAST)


def test_job_in_the_pod_network_reports_that_it_has_no_external_interface(namespaces):
    code, output = wake(namespaces["pod"], lastAddress="10.77.0.31")
    assert code == 10, output
    assert "has no external network interface" in output, output


def test_probe_finds_the_mac_address_without_sending_a_wake_packet(namespaces, card):
    bridge_json = subprocess.check_output(["ip", "-j", "-n", namespaces["switch"], "link", "show", "bridge"])
    _, output = wake(namespaces["node"], action=PowerAction.QUERY, lastAddress="10.77.0.1")
    assert f"has the MAC address {json.loads(bridge_json)[0]['address']}" in output
    assert (
        "was not found on the network"
        in wake(namespaces["node"], action=PowerAction.QUERY, lastAddress="10.77.0.31")[1]
    )
    wake(namespaces["node"], LAST, interface="lan")
    assert card() == broadcasts_for(LAST)
