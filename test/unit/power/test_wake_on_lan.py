"""Wake-on-LAN packets and the choice of interface and broadcast address."""

import errno
import io
import math
import socket
from ipaddress import ip_interface
from pathlib import Path

import pytest

from homelab_autoscaler.power.driver import DriverContext, SettingError, StoppedError
from homelab_autoscaler.power.drivers.wake_on_lan import PACKET_COUNT, WakeRoute, WakeTarget, magic_packet, routes_to
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.power.run import build_result, execute_request
from homelab_autoscaler.power.transport.network import NetworkInterface, external_interfaces, list_interfaces

MAC = "52:54:00:12:34:56"
UP, BROADCAST, LOOPBACK, POINT_TO_POINT = 0x1, 0x2, 0x8, 0x10
MAC_BYTES = bytes.fromhex("525400123456")


def link(index, name, kind="", *addresses, flags=UP | BROADCAST, master=0):
    return NetworkInterface(index, name, kind, flags, master, tuple(ip_interface(address) for address in addresses))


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


def routes(interfaces=HOST, **settings):
    return routes_to(WakeTarget(mac=MAC, **settings), interfaces)


class VirtualClock:
    """A virtual clock that advances on each wait."""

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
    """A UDP socket that stands in for the machine's network card."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.bind(("127.0.0.1", 0))
        receiver.setblocking(False)
        yield receiver


def wake(card, clock=None, secrets=(), timeout=300, **settings):
    """Run a Wake-on-LAN request against `card`. Return the exit code, the message and the driver context."""
    target = {"mac": MAC, "broadcast": "127.0.0.1", "port": card.getsockname()[1], **settings}
    context = DriverContext(secrets, clock or VirtualClock())
    return *execute_request(PowerRequest(PowerAction.ON, (DriverStep("wakeOnLan", target),), timeout), context), context


def received_packets(card):
    packets = []
    while True:
        try:
            packets.append(card.recv(2048))
        except BlockingIOError:
            return packets


def test_three_packets_are_sent_and_the_result_is_reported_as_unverifiable(card):
    clock = VirtualClock()
    code, message, context = wake(card, clock)
    assert (code, context.command_sent) == (ExitCode.DONE, True)
    assert "cannot confirm the result" in message
    assert received_packets(card) == [b"\xff" * 6 + MAC_BYTES * 16] * PACKET_COUNT
    assert clock.now == PACKET_COUNT - 1


@pytest.mark.parametrize(
    ("address", "tcp_from", "arp_from", "timeout", "last_packet_at"),
    [
        pytest.param("10.0.0.31", 0, 0, 300, 2, id="resumes at once"),
        pytest.param("10.0.0.31", 70, 70, 300, 70, id="was still shutting down"),
        pytest.param("10.0.0.31", math.inf, 70, 300, 70, id="has a firewall"),
        pytest.param("10.0.0.31", math.inf, math.inf, 300, 120, id="stays off or has a new address"),
        pytest.param("10.0.0.31", math.inf, math.inf, 30, 15, id="short timeout"),
        pytest.param("192.0.2.31", math.inf, math.inf, 300, 2, id="behind a router"),
        pytest.param("fd00::31", math.inf, math.inf, 300, 2, id="IPv6"),
    ],
)
def test_packets_are_repeated_until_the_machine_is_on_the_network(
    card, monkeypatch, address, tcp_from, arp_from, timeout, last_packet_at
):
    clock, driver = VirtualClock(), "homelab_autoscaler.power.drivers.wake_on_lan"
    monkeypatch.setattr(f"{driver}.list_interfaces", lambda: HOST)
    monkeypatch.setattr(f"{driver}.answers_tcp", lambda *_: clock.now >= tcp_from)
    # At first, the ARP table has a stale entry.
    monkeypatch.setattr(f"{driver}.lookup_mac", lambda *_: None if 53 < clock.now < arp_from else MAC)
    code, message, context = wake(card, clock, timeout=timeout, lastAddress=address)
    assert code is ExitCode.DONE
    has_answered = min(tcp_from, arp_from) < math.inf
    assert ("ErP" in message) is not has_answered
    assert build_result(code, message, context).no_answer is (address == "10.0.0.31" and not has_answered)
    assert len(received_packets(card)) == last_packet_at + 1


@pytest.mark.parametrize(
    ("address", "silent", "last_packet_at", "has_returned"),
    [
        pytest.param("10.0.0.31", range(90, 130), 130, True, id="slow shutdown"),
        pytest.param("10.0.0.31", range(3), 3, True, id="already asleep"),
        pytest.param("10.0.0.31", (5, 7, *range(20, 30)), 30, True, id="lost probes"),
        pytest.param("10.0.0.31", (), 240, False, id="never goes down"),
        pytest.param("192.0.2.1", range(3), 240, False, id="other network"),
    ],
)
def test_packets_during_a_shutdown_go_on_until_the_machine_has_gone_and_returned(
    card, monkeypatch, address, silent, last_packet_at, has_returned
):
    clock, driver, sent_at = VirtualClock(), "homelab_autoscaler.power.drivers.wake_on_lan", []
    monkeypatch.setattr(f"{driver}.list_interfaces", lambda: HOST)
    monkeypatch.setattr(f"{driver}.answers_tcp", lambda *_: clock.now not in silent)
    monkeypatch.setattr(f"{driver}.WakeOnLanDriver._send", lambda *_: sent_at.append(clock.now))
    code, _, context = wake(card, clock, timeout=300, lastAddress=address, shuttingDown=True)
    assert (code, context.reported_state == "on") == (ExitCode.DONE, has_returned)
    assert sent_at == list(range(last_packet_at + 1))


@pytest.mark.parametrize(("end_after", "packets"), [(0.0, 0), (1.0, 1), (2.0, 2)])
def test_no_packet_is_sent_after_termination_is_requested(card, end_after, packets):
    code, _, context = wake(card, VirtualClock(end_after))
    assert len(received_packets(card)) == packets
    assert (code, context.command_sent) == ((ExitCode.UNCONFIRMED, True) if packets else (ExitCode.REJECTED, False))


def test_secure_on_password_is_read_from_the_secret(card, tmp_path):
    secret = tmp_path / "rack-1"
    secret.mkdir()
    (secret / "secureOn").write_text("01-23-45-67-89-ab\n")
    assert wake(card, secrets=[secret], secureOnSecretName="rack-1")[0] is ExitCode.DONE
    assert received_packets(card)[0][102:] == bytes.fromhex("0123456789ab")
    (secret / "secureOn").write_text("hunter2")
    code, message, _ = wake(card, secrets=[secret], secureOnSecretName="rack-1")
    assert (code, received_packets(card)) == (ExitCode.SETTING, [])
    assert 'secureOn of Secret "rack-1" must have the format' in message
    assert "hunter2" not in message


def test_failed_send_does_not_count_as_a_sent_command(card, monkeypatch):
    class UnreachableSocket(socket.socket):
        def sendmsg(self, *_):
            raise OSError(errno.ENETUNREACH, "unreachable")

    monkeypatch.setattr(socket, "socket", UnreachableSocket)
    code, message, context = wake(card)
    assert (code, context.command_sent) == (ExitCode.CONNECTION, False)
    assert "cannot send the magic packet (Network is unreachable)" in message


def test_ipv6_broadcast_address_is_a_setting_error(card):
    code, message, context = wake(card, broadcast="ff02::1")
    assert (code, context.command_sent) == (ExitCode.SETTING, False)
    assert 'broadcast: "ff02::1" is invalid: use an IPv4' in message


def test_mac_address_can_use_hyphens_or_colons():
    assert magic_packet(MAC) == magic_packet(MAC.replace(":", "-").upper())


def test_packets_go_to_the_subnet_of_the_last_address():
    assert routes(last_address="10.0.20.31") == [WakeRoute(9, "10.0.20.255")]
    assert routes(last_address="fd00::31") == [WakeRoute(2, "10.0.0.255")]


def test_containerized_node_can_send_through_its_veth_interface():
    assert routes([link(2, "eth0", "veth", "10.0.0.7/24")], last_address="10.0.0.9") == [WakeRoute(2, "10.0.0.255")]


@pytest.mark.parametrize("unknown", ["", "192.168.7.7", "nonsense"])
def test_unknown_subnet_uses_all_interfaces_except_pods_and_tunnels(unknown):
    assert routes(last_address=unknown) == [WakeRoute(2, "10.0.0.255"), WakeRoute(9, "10.0.20.255")]


def test_bridge_with_a_physical_port_is_used_instead_of_the_port():
    interfaces = [
        link(2, "enp1s0", master=3),
        link(3, "br0", "bridge", "10.0.0.7/24"),
        link(4, "vnet0", "tun", master=3),
        link(5, "virbr0", "bridge", "192.168.122.1/24"),
        link(6, "vnet1", "tun", master=5),
    ]
    assert [interface.name for interface in external_interfaces(interfaces)] == ["br0"]


def test_named_interface_is_used_and_must_exist_and_be_up():
    assert routes(interface="enp1s0.20") == [WakeRoute(9, "10.0.20.255")]
    assert routes(interface="cni0", broadcast="10.0.0.255") == [WakeRoute(4, "10.0.0.255")]
    with pytest.raises(SettingError, match=r'no interface "eth0"\. Use one of cni0, docker0, enp1s0,'):
        routes(interface="eth0")
    with pytest.raises(SettingError, match="is down"):
        routes(interface="enp2s0")


def test_interface_without_a_broadcast_address_uses_the_limited_broadcast():
    interfaces = [link(2, "eth0"), link(3, "eth1", "", "fd00::7/64"), link(4, "eth2", "", "10.0.0.4/31", "10.0.1.4/32")]
    assert routes(interfaces) == [WakeRoute(index, "255.255.255.255") for index in (2, 3, 4)]


def test_directed_broadcast_uses_the_routing_table_and_limited_broadcast_does_not():
    assert routes(broadcast="10.7.0.255") == [WakeRoute(0, "10.7.0.255")]
    assert routes(broadcast="255.255.255.255") == [WakeRoute(2, "255.255.255.255"), WakeRoute(9, "255.255.255.255")]


def test_node_without_an_external_interface_is_a_setting_error():
    with pytest.raises(SettingError, match="Set interface"):
        routes(HOST[:1])


def test_netlink_interfaces_match_sysfs_and_if_nameindex():
    assert {(interface.index, interface.name) for interface in list_interfaces()} == set(socket.if_nameindex())
    for interface in list_interfaces():
        assert int((Path("/sys/class/net") / interface.name / "flags").read_text(), 16) & UP == interface.flags & UP
    (loopback,) = [interface for interface in list_interfaces() if interface.flags & LOOPBACK]
    assert ip_interface("127.0.0.1/8") in loopback.addresses


def test_only_the_subnet_of_the_last_address_is_used_on_an_interface_with_several():
    interfaces = [link(2, "eth0", "", "10.0.0.7/24", "10.0.1.1/30")]
    assert routes(interfaces, last_address="10.0.1.2") == [WakeRoute(2, "10.0.1.3")]


@pytest.mark.parametrize(
    ("address", "message", "seconds"), [("", "no packet sent", 0), ("127.0.0.1", "was not found on", 3)]
)
def test_probe_reports_why_no_mac_address_was_found(address, message, seconds):
    context = DriverContext((), VirtualClock())
    code, text = execute_request(
        PowerRequest(PowerAction.QUERY, (DriverStep("wakeOnLan", {"mac": MAC, "lastAddress": address}),), 60), context
    )
    assert (code, context.command_sent, context.clock.now) == (ExitCode.DONE, False, seconds)
    assert message in text


def test_probe_reports_the_mac_address_that_it_found(monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.power.drivers.wake_on_lan.lookup_mac", lambda *_: "52:54:00:00:00:01")
    context, step = DriverContext((), VirtualClock()), DriverStep("wakeOnLan", {"mac": MAC, "lastAddress": "10.0.0.31"})
    code, text = execute_request(PowerRequest(PowerAction.QUERY, (step,), 60), context)
    assert build_result(code, text, context).mac_address == "52:54:00:00:00:01"


def test_transcript_shows_the_interfaces_and_where_a_packet_would_go(card):
    context, log = DriverContext((), VirtualClock()), io.StringIO()
    context.transcript.start(log)
    port = card.getsockname()[1]
    step = DriverStep("wakeOnLan", {"mac": MAC, "interface": "lo", "port": port, "listInterfaces": True})
    assert execute_request(PowerRequest(PowerAction.QUERY, (step,), 60), context)[0] is ExitCode.DONE
    assert '* interface lo {kind: "", up: true, external: false, addresses: ["127.0.0.1/8"' in log.getvalue()
    assert f"* would send to 127.255.255.255 port {port} through lo" in log.getvalue()
    assert received_packets(card) == []
