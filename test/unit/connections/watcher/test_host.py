"""The choice of an interface, in the cases that network namespaces cannot show."""

from ipaddress import IPv4Address, IPv4Interface

from homelab_autoscaler.connections.messages import Problem
from homelab_autoscaler.connections.watcher.host import HostNetwork
from homelab_autoscaler.power.transport.network import NetworkInterface
from homelab_autoscaler.slot.allowed_probes import AllowedProbes

UP_WITH_BROADCAST = 0x3
WIFI = NetworkInterface(2, "wlan0", "", UP_WITH_BROADCAST, addresses=(IPv4Interface("192.168.1.2/24"),))
CABLE = NetworkInterface(3, "eth0", "", UP_WITH_BROADCAST, addresses=(IPv4Interface("192.168.1.3/24"),))


def attach(*interfaces, allowed="192.168.1.0/24"):
    network = HostNetwork(interfaces, frozenset(), frozenset({WIFI.name}))
    return network.attach(IPv4Address("192.168.1.51"), AllowedProbes.parse([allowed]))


def test_only_a_wired_interface_is_used():
    assert attach(WIFI) is Problem.WIRELESS
    assert attach(WIFI, CABLE).name == CABLE.name


def test_allowed_host_name_allows_no_address():
    assert attach(CABLE, allowed="nas.example.com") is Problem.NOT_ALLOWED
