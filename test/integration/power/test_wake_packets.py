"""Wake packets on a network that this test makes itself: a node and a sleeping machine on one switch, a pod behind NAT.

Each of them is a network namespace; nothing leaves them. What is sent is sent by the process of a Job, as it is.
"""

import json
import os
import subprocess
import sys

import pytest

from homelab_autoscaler.power.order import PowerOrder, Step, Way

pytestmark = pytest.mark.partners

SLEEPING, LAST = "52:54:00:12:34:56", "52:54:00:00:00:01"
PACKETS = 3
CARD = f"""
import socket
heard = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
heard.bind(("lan", 0))
print("listening", flush=True)
last = 0
while last < {PACKETS}:
    frame = heard.recv(2048)
    start = frame.find(b"\\xff" * 6, 14)
    if start > 0 and frame[start + 6 : start + 102] == frame[start + 6 : start + 12] * 16:
        woken = frame[start + 6 : start + 12].hex(":")
        last += woken == "{LAST}"
        print(frame[:6].hex(":"), woken, frame[start + 102 :].hex(), flush=True)
"""
"""A network card without an address, as that of a machine that is off. It listens until it was woken as the last."""


def run(*command, stdin=None):
    subprocess.run(command, input=stdin, text=True, check=True, timeout=30)


@pytest.fixture(scope="module")
def place():
    """Names of the namespaces `node`, `card` and `pod`.

    The node has no default route. It passes the pod's packets on and puts its own address on them, as nodes do.
    """
    found = {name: f"homelab-{os.getpid()}-{name}" for name in ("switch", "node", "card", "pod")}
    made = []
    try:
        for name in found.values():
            run("ip", "netns", "add", name)
            made.append(name)
        run("ip", "-n", found["switch"], "link", "add", "bridge", "up", "type", "bridge")
        for end in ("node", "card"):
            plug = ("ip", "-n", found["switch"], "link")
            run(*plug, "add", end, "up", "master", "bridge", "type", "veth", "peer", "lan", "netns", found[end])
            run("ip", "-n", found[end], "link", "set", "lan", "up")
        run("ip", "-n", found["switch"], "address", "add", "10.77.0.1/24", "dev", "bridge")
        run("ip", "-n", found["node"], "address", "add", "10.77.0.2/24", "dev", "lan")
        run(
            "ip",
            "-n",
            found["node"],
            "link",
            "add",
            "pods",
            "up",
            "type",
            "veth",
            "peer",
            "eth0",
            "netns",
            found["pod"],
        )
        run("ip", "-n", found["node"], "address", "add", "10.244.7.1/24", "dev", "pods")
        run("ip", "-n", found["pod"], "address", "add", "10.244.7.2/24", "dev", "eth0")
        run("ip", "-n", found["pod"], "link", "set", "eth0", "up")
        run("ip", "-n", found["pod"], "route", "add", "default", "via", "10.244.7.1")
        run("ip", "netns", "exec", found["node"], "sysctl", "-qw", "net.ipv4.ip_forward=1")
        masquerade = "add table ip n\nadd chain ip n p { type nat hook postrouting priority 100; }\nadd rule ip n p "
        run("ip", "netns", "exec", found["node"], "nft", "-f", "-", stdin=f"{masquerade}oifname lan masquerade\n")
        yield found
    finally:
        for name in made:
            run("ip", "netns", "delete", name)


@pytest.fixture
def card(place):
    """The sleeping card; calling it gives what it heard: where each packet was sent, whom it wakes, the password."""
    command = ["ip", "netns", "exec", place["card"], sys.executable, "-c", CARD]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "listening\n"

        def heard():
            told, _ = process.communicate(timeout=60)
            return [tuple(line.split(" ")) for line in told.splitlines()]

        yield heard
        process.kill()


def wake(namespace, mac=SLEEPING, secrets="", way=Way.ON, **settings):
    """Run what a startup Job runs; its exit code and last words."""
    order = PowerOrder(way, (Step("wakeOnLan", {"mac": mac, **settings}),), 60)
    told = {"HOMELAB_POWER_ORDER": order.text(), "HOMELAB_POWER_RELEASED": "a/1/b", "HOMELAB_POWER_SECRETS": secrets}
    command = ["ip", "netns", "exec", namespace, sys.executable, "-m", "homelab_autoscaler.cli", "power", "run"]
    done = subprocess.run(command, env={**os.environ, **told}, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stdout


def from_everybody(mac, password=""):
    return [("ff:ff:ff:ff:ff:ff", mac, password)] * PACKETS


@pytest.mark.parametrize(
    "settings",
    [
        {"lastAddress": "10.77.0.31"},
        {"broadcast": "10.77.0.255"},
        {"interface": "lan"},
        {"interface": "lan", "broadcast": "255.255.255.255"},
    ],
    ids=json.dumps,
)
def test_a_packet_from_the_network_of_a_node_wakes_the_machine(place, card, settings):
    code, words = wake(place["node"], LAST, **settings)
    assert (code, "no way to show it" in words) == (0, True), words
    assert card() == from_everybody(LAST)


def test_it_carries_the_cards_password(place, card, tmp_path):
    (tmp_path / "rack-1").mkdir()
    (tmp_path / "rack-1" / "secureOn").write_text("01:23:45:67:89:ab\n")
    secret = str(tmp_path / "rack-1")
    code, words = wake(place["node"], LAST, secret, interface="lan", secureOnSecretName="rack-1")
    assert code == 0, words
    assert card() == from_everybody(LAST, "0123456789ab")


def test_from_a_pod_it_is_lost_and_nobody_hears_of_it(place, card):
    """The node's own packet follows, and is all that arrives: what the pod sent before it went nowhere.

    Others on the machines' network are reached from the pod, by the node's address alone.
    """
    run("ip", "netns", "exec", place["pod"], "ping", "-c1", "-W5", "10.77.0.1")
    for address in ("10.77.0.255", "255.255.255.255"):
        code, words = wake(place["pod"], broadcast=address, interface="eth0")
        assert code == 0, words
    assert wake(place["node"], LAST, interface="lan")[0] == 0
    assert card() == from_everybody(LAST)


def test_a_job_in_the_network_of_pods_says_that_it_leads_nowhere(place):
    code, words = wake(place["pod"], lastAddress="10.77.0.31")
    assert (code, "no interface of this node leads to a network" in words) == (10, True), words


def test_the_card_of_a_neighbour_is_found_and_nobody_is_woken_for_it(place, card):
    shown = subprocess.check_output(["ip", "-j", "-n", place["switch"], "link", "show", "bridge"])
    _, words = wake(place["node"], way=Way.ASK, lastAddress="10.77.0.1")
    assert f"has the card {json.loads(shown)[0]['address']}" in words
    assert "nobody beside this node" in wake(place["node"], way=Way.ASK, lastAddress="10.77.0.31")[1]
    wake(place["node"], LAST, interface="lan")
    assert card() == from_everybody(LAST)
