import errno
import socket
from ipaddress import ip_interface
from pathlib import Path

import pytest

from homelab_autoscaler.power.driver import Exit, SettingError, StoppedError, Tools
from homelab_autoscaler.power.drivers.wake_on_lan import PACKETS, Route, Target, magic_packet, routes_to
from homelab_autoscaler.power.links import Link, links, outward
from homelab_autoscaler.power.order import PowerOrder, Step, Way
from homelab_autoscaler.power.run import carry_out

MAC = "52:54:00:12:34:56"
UP, BROADCAST, LOOPBACK, POINT_TO_POINT = 0x1, 0x2, 0x8, 0x10
CARD = bytes.fromhex("525400123456")


def link(index, name, kind="", *addresses, flags=UP | BROADCAST, master=0):
    return Link(index, name, kind, flags, master, tuple(ip_interface(address) for address in addresses))


HOST = [
    link(1, "lo", "", "127.0.0.1/8", flags=UP | LOOPBACK),
    link(2, "enp1s0", "", "10.0.0.7/24", "fd00::7/64"),
    link(3, "enp2s0", flags=BROADCAST),
    link(4, "cni0", "bridge", "10.244.0.1/24"),
    link(5, "veth12", "veth", master=4),
    link(6, "flannel.1", "vxlan", "10.244.0.0/32"),
    link(7, "wg0", "wireguard", "10.9.0.1/24", flags=UP | POINT_TO_POINT),
    link(8, "docker0", "bridge", "172.17.0.1/16"),
    link(9, "enp1s0.20", "vlan", "10.0.20.7/24"),
    link(10, "kube-ipvs0", "dummy", "10.96.0.1/32"),
]


def routes(found=HOST, **settings):
    return routes_to(Target(mac=MAC, **settings), found)


class Passing:
    """A clock that passes when somebody waits."""

    def __init__(self, end_after=float("inf")):
        self.now, self._end_after = 0.0, end_after

    def monotonic(self):
        return self.now

    def wait(self, seconds):
        self.now += seconds
        if self.now >= self._end_after:
            raise StoppedError


@pytest.fixture
def card():
    """A socket that hears what is sent to this machine."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.bind(("127.0.0.1", 0))
        receiver.setblocking(False)
        yield receiver


def wake(card, clock=None, secrets=(), **settings):
    """What a Job does with such an order, towards this machine; how it ends, and its tools."""
    told = {"mac": MAC, "broadcast": "127.0.0.1", "port": card.getsockname()[1], **settings}
    tools = Tools(secrets, clock or Passing())
    return *carry_out(PowerOrder(Way.ON, (Step("wakeOnLan", told),), 300), tools), tools


def heard(card):
    found = []
    while True:
        try:
            found.append(card.recv(2048))
        except BlockingIOError:
            return found


def test_three_packets_leave_and_the_job_says_that_nothing_proves_them(card):
    clock = Passing()
    code, words, tools = wake(card, clock)
    assert (code, tools.sent) == (Exit.DONE, True)
    assert "no way to show it" in words
    assert heard(card) == [b"\xff" * 6 + CARD * 16] * PACKETS
    assert clock.now == PACKETS - 1


@pytest.mark.parametrize(("end_after", "packets"), [(0.0, 0), (1.0, 1), (2.0, 2)])
def test_no_packet_leaves_once_the_job_was_asked_to_end(card, end_after, packets):
    code, _, tools = wake(card, Passing(end_after))
    assert len(heard(card)) == packets
    assert (code, tools.sent) == ((Exit.UNPROVEN, True) if packets else (Exit.REFUSED, False))


def test_the_cards_password_comes_from_its_secret(card, tmp_path):
    secret = tmp_path / "rack-1"
    secret.mkdir()
    (secret / "secureOn").write_text("01-23-45-67-89-ab\n")
    assert wake(card, secrets=[secret], secureOnSecretName="rack-1")[0] is Exit.DONE
    assert heard(card)[0][102:] == bytes.fromhex("0123456789ab")
    (secret / "secureOn").write_text("hunter2")
    code, words, _ = wake(card, secrets=[secret], secureOnSecretName="rack-1")
    assert (code, heard(card)) == (Exit.SETTING, [])
    assert 'secureOn of Secret "rack-1" is not six pairs' in words
    assert "hunter2" not in words


def test_a_packet_that_cannot_leave_is_no_command(card, monkeypatch):
    class Cut(socket.socket):
        def sendmsg(self, *_):
            raise OSError(errno.ENETUNREACH, "unreachable")

    monkeypatch.setattr(socket, "socket", Cut)
    code, words, tools = wake(card)
    assert (code, tools.sent) == (Exit.CONNECTION, False)
    assert "no wake packet left this node (Network is unreachable)" in words


def test_a_broadcast_address_is_one_of_ipv4(card):
    code, words, tools = wake(card, broadcast="ff02::1")
    assert (code, tools.sent) == (Exit.SETTING, False)
    assert 'broadcast "ff02::1" has no IPv4 address' in words


def test_hyphens_are_as_good_as_colons():
    assert magic_packet(MAC) == magic_packet(MAC.replace(":", "-").upper())


def test_packets_go_to_the_network_in_which_the_machine_was_last():
    assert routes(last_address="10.0.20.31") == [Route(9, "10.0.20.255")]
    assert routes(last_address="fd00::31") == [Route(2, "10.0.0.255")]


def test_a_node_that_is_a_container_itself_reaches_its_own_network():
    assert routes([link(2, "eth0", "veth", "10.0.0.7/24")], last_address="10.0.0.9") == [Route(2, "10.0.0.255")]


@pytest.mark.parametrize("unknown", ["", "192.168.7.7", "nonsense"])
def test_without_such_a_network_they_go_everywhere_but_to_pods_and_into_tunnels(unknown):
    assert routes(last_address=unknown) == [Route(2, "10.0.0.255"), Route(9, "10.0.20.255")]


def test_a_bridge_with_a_card_of_the_host_counts_and_its_card_does_not():
    found = [
        link(2, "enp1s0", master=3),
        link(3, "br0", "bridge", "10.0.0.7/24"),
        link(4, "vnet0", "tun", master=3),
        link(5, "virbr0", "bridge", "192.168.122.1/24"),
        link(6, "vnet1", "tun", master=5),
    ]
    assert [one.name for one in outward(found)] == ["br0"]


def test_an_interface_is_named_by_its_name():
    assert routes(interface="enp1s0.20") == [Route(9, "10.0.20.255")]
    assert routes(interface="cni0", broadcast="10.0.0.255") == [Route(4, "10.0.0.255")]
    with pytest.raises(SettingError, match='no interface "eth0": set interface to one of cni0, docker0, enp1s0,'):
        routes(interface="eth0")
    with pytest.raises(SettingError, match="is down"):
        routes(interface="enp2s0")


def test_an_interface_without_a_broadcast_address_reaches_everybody_beside_it():
    found = [link(2, "eth0"), link(3, "eth1", "", "fd00::7/64"), link(4, "eth2", "", "10.0.0.4/31", "10.0.1.4/32")]
    assert routes(found) == [Route(index, "255.255.255.255") for index in (2, 3, 4)]


def test_a_broadcast_address_is_left_to_the_nodes_routes_unless_it_has_none():
    assert routes(broadcast="10.7.0.255") == [Route(0, "10.7.0.255")]
    assert routes(broadcast="255.255.255.255") == [Route(2, "255.255.255.255"), Route(9, "255.255.255.255")]


def test_a_node_that_leads_nowhere_says_what_to_set():
    with pytest.raises(SettingError, match="set interface"):
        routes(HOST[:1])


def test_what_the_kernel_tells_is_what_it_lists_elsewhere():
    assert {(one.index, one.name) for one in links()} == set(socket.if_nameindex())
    for one in links():
        assert int((Path("/sys/class/net") / one.name / "flags").read_text(), 16) & UP == one.flags & UP
    (loopback,) = [one for one in links() if one.flags & LOOPBACK]
    assert ip_interface("127.0.0.1/8") in loopback.addresses


def test_only_the_subnet_of_the_last_address_is_used_on_an_interface_with_several():
    found = [link(2, "eth0", "", "10.0.0.7/24", "10.0.1.1/30")]
    assert routes(found, last_address="10.0.1.2") == [Route(2, "10.0.1.3")]


@pytest.mark.parametrize(
    ("address", "message", "seconds"), [("", "its address is not known", 0), ("127.0.0.1", "nobody beside this", 3)]
)
def test_probe_reports_why_no_mac_address_was_found(address, message, seconds):
    tools = Tools((), Passing())
    code, text = carry_out(PowerOrder(Way.ASK, (Step("wakeOnLan", {"mac": MAC, "lastAddress": address}),), 60), tools)
    assert (code, tools.sent, tools.clock.now) == (Exit.DONE, False, seconds)
    assert message in text
