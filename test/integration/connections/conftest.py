"""One network for all tests with real frames. No operator runs there, so the tests write the targets.

The watcher needs ten seconds to take an address. So each test's machine is set up before the first test begins.
"""

from contextlib import ExitStack

import pytest
from lan import packets
from lan.hosts import Lan
from lan.watcher import ApiRelay, Messages, Watcher

from homelab_autoscaler.connections.watcher.frames import Arp
from homelab_autoscaler.util.own_traffic import is_placeholder


def pytest_configure(config):
    config.addinivalue_line("markers", "site(prepare, own_watchers, is_taken, **target): how to set up `site`")


class Site:
    """One test's machine, which the operator has powered off, and its watchers.

    Attributes:
        allowed: The addresses that the watchers will be started with.
        tap: Records at the machine.
        client_tap: Records at the client, which all tests share.
    """

    def __init__(self, lan, messages, client, nodes):
        self.lan, self.messages, self.client, self.nodes, self.node = lan, messages, client, nodes, nodes[0]
        self.machine = lan.add_host(is_on=False)
        self.address, self.allowed = self.machine.address, [self.machine.address]
        self.tap, self.client_tap = self.machine.tap(), client.tap()
        self.watchers, self.relays = [], []

    @property
    def watcher(self):
        return self.watchers[0]

    @property
    def claims_of_watchers(self):
        return [frame for frame in self.tap.find(Arp, sender_ip=self.address) if is_placeholder(frame.source)]

    @property
    def placeholder(self):
        return self.claims_of_watchers[0].source

    def set_target(self, **changes):
        self.messages.set_target(self.address, **changes)

    def until_reported(self, is_reached, timeout=60):
        return self.messages.until(self.watcher, self.address, is_reached, timeout)

    def until_seen(self, client, port):
        """Wait until the connection is reported. Return all reported connections."""
        report = self.until_reported(lambda report: (client, port) in _connections(report))
        return _connections(report)

    def until_asked(self, count):
        """Wait until the watcher has asked for the machine so many times. It asks once a second."""
        self.tap.until(Arp, count, 60 + count, source=self.node.mac, target_ip=self.address, is_reply=False)

    def frame(self, packet):
        """Return an IP packet as the client sends it while the machine is off."""
        return packets.ip_frame(self.client.mac, self.placeholder, packet)

    def send_syn(self, client, port, **options):
        self.client_tap.send(self.frame(packets.tcp(client, self.address, port, **options)))

    def boot(self):
        """Power on without telling the watcher. A client's own retries are dropped, so only the watcher connects it."""
        self.machine.drop(f"ether saddr != {self.node.mac} tcp flags & (syn|ack) == syn")
        self.machine.power_on()


def _connections(report):
    return {(str(series.client), series.port) for series in report.series}


def _options(item):
    return {key: value for mark in reversed(list(item.iter_markers("site"))) for key, value in mark.kwargs.items()}


@pytest.fixture(scope="session")
def sites(request, control_plane):
    messages = Messages(control_plane.client)
    messages.create()
    with Lan() as lan, ExitStack() as relays:
        client, shared_node, sites = lan.add_host(), lan.add_node(), {}
        for item in request.session.items:
            if "site" in item.fixturenames:
                options = _options(item)
                prepare, own, _ = (options.pop(key, None) for key in ("prepare", "own_watchers", "is_taken"))
                site = sites[item] = Site(
                    lan, messages, client, [lan.add_node() for _ in range(own or 0)] or [shared_node]
                )
                target = {"ports": (22, 80, 445), "wake_mac": site.machine.mac, "is_down": True, "is_shut_down": True}
                site.set_target(**target | options)
                if prepare:
                    prepare(site)
        for node in dict.fromkeys(node for site in sites.values() for node in site.nodes):
            served = [site for site in sites.values() if node in site.nodes]
            relay = ApiRelay(node, control_plane.url)
            relays.callback(relay.close)
            watcher = Watcher(node, control_plane.kubeconfig, [entry for site in served for entry in site.allowed])
            for site in served:
                site.watchers.append(watcher)
                site.relays.append(relay)
        yield sites


@pytest.fixture
def site(request, sites):
    site = sites[request.node]
    if _options(request.node).get("is_taken", True):
        site.until_reported(lambda report: report.has_taken_address)
    yield site
    assert not site.tap.find(Arp, source=site.node.mac, sender_ip=packets.NO_ADDRESS), "an ARP probe"
    for watcher in site.watchers:
        assert "Traceback" not in watcher.log()
