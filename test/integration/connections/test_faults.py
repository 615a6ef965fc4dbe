"""The watcher stops, is killed, is cut off or flooded, or is not the only one."""

import random
import signal
import time
from datetime import datetime
from ipaddress import IPv4Address
from itertools import pairwise
from pathlib import Path

import psutil
import pytest
from lan import packets
from lan.hosts import assert_connects
from lan.watcher import CONFIG_MAPS

from homelab_autoscaler.connections.messages import MAX_SERIES, REPORTS, Problem, WatcherReport
from homelab_autoscaler.connections.watcher.frames import Arp
from kube_sandbox.testing.sync import eventually

pytestmark = [pytest.mark.frames, pytest.mark.site(own_watchers=1)]


def cache_placeholder(site):
    """Without traffic, the client keeps this entry until an announcement replaces it."""
    site.client.run(f"ip neighbour replace {site.address} lladdr {site.placeholder} dev lan nud reachable")


def waiting_client(site):
    site.machine.listen(80)
    client = site.client.connect(site.address, 80)
    site.until_seen(site.client.address, 80)
    return client


def test_stopped_watcher_announces_the_real_mac_and_withdraws_its_report(site):
    cache_placeholder(site)
    assert site.watcher.stop() == 0
    for host in (site.client, site.node):
        host.until_cached(site.address, site.machine.mac)
    assert site.messages.report(site.watcher, site.address) is None


def test_watcher_that_was_killed_announces_the_running_machine_at_its_start(site):
    cache_placeholder(site)
    site.watcher.stop(signal.SIGKILL)
    site.machine.power_on()
    site.set_target(is_down=False, is_shut_down=False, boot_id="next")
    assert site.client.cached_mac(site.address) == site.placeholder
    site.watcher.start()
    site.client.until_cached(site.address, site.machine.mac)


def test_neighbour_entry_of_the_node_expires_after_a_kill(site):
    site.node.run("ip neighbour flush dev lan")  # The kernel removes an unused entry at any time.
    site.node.connect(site.address, 81).close()
    site.node.until_cached(site.address, site.placeholder)
    site.watcher.stop(signal.SIGKILL)
    # By default, the kernel takes eight seconds.
    site.node.run("cd /proc/sys/net/ipv4/neigh/lan; echo 0 >delay_first_probe_time; echo 200 >retrans_time_ms")
    site.machine.listen(80)
    site.machine.power_on()
    site.node.connect(site.address, 80)
    eventually(lambda: site.node.cached_mac(site.address) != site.placeholder, "the entry has expired")
    assert_connects(site.node.connect(site.address, 80))


def test_waiting_client_is_connected_while_the_api_server_is_unreachable(site):
    client = waiting_client(site)
    site.relays[0].close()
    site.send_syn(site.client.address, 445)
    eventually(lambda: "cannot report to the operator" in site.watcher.log(), "the watcher notices the outage")
    site.boot()
    assert_connects(client)


@pytest.mark.exhaustive
@pytest.mark.timeout(400)
def test_watcher_that_cannot_report_for_three_minutes_gives_the_address_back(site):
    site.relays[0].close()
    site.send_syn(site.client.address, 445)
    site.tap.until(Arp, timeout=300, source=site.placeholder, sender_mac=site.machine.mac)


@pytest.mark.exhaustive
def test_waiting_client_is_connected_while_the_api_server_hangs(site):
    client = waiting_client(site)
    site.node.drop("iifname lo")
    site.send_syn(site.client.address, 445)
    site.boot()
    assert_connects(client)


@pytest.mark.exhaustive
def test_clients_are_connected_after_the_interface_was_down(site):
    site.node.run("ip link set lan down; ip link set lan up")
    site.until_asked(len(site.tap.find(Arp, source=site.node.mac, target_ip=site.address)) + 1)
    client = waiting_client(site)
    site.boot()
    assert_connects(client)


@pytest.mark.exhaustive
def test_machine_that_boots_while_the_interface_is_down_is_announced_afterwards(site):
    cache_placeholder(site)
    site.node.run("ip link set lan down")
    site.until_reported(lambda report: report.problem is Problem.OTHER_NETWORK)
    site.machine.power_on()
    site.node.run("ip link set lan up")
    site.client.until_cached(site.address, site.machine.mac)
    site.until_reported(lambda report: not report.problem)


def queued_bytes(node):
    """Return how much waits in the node's packet sockets."""
    return sum(int(line.split()[6]) for line in Path(f"/proc/{node.pid}/net/packet").read_text().splitlines()[1:])


def test_other_traffic_never_reaches_the_process(site):
    client, node, address, process = site.client, site.node, site.address, site.watcher.process
    node.listen(80)
    process.suspend()
    try:
        eventually(lambda: process.status() == psutil.STATUS_STOPPED, "the watcher is paused")
        assert_connects(client.connect(node.address, 80))
        site.client_tap.send(
            packets.ethernet(client.mac),
            packets.arp(client.mac, client.address, node.address),
            site.frame(packets.udp(client.address, address, bytes(102))),
            site.frame(packets.ip(client.address, address, 1, bytes(8))),
            packets.ip_frame(client.mac, site.machine.mac, packets.tcp(client.address, address, 80)),
        )
        site.send_syn(client.address, 81)
        site.send_syn(client.address, 80, flags=packets.ACK)
        assert queued_bytes(node) == 0
        site.send_syn(client.address, 80)
        eventually(lambda: queued_bytes(node), "the SYN waits for the watcher")
    finally:
        process.resume()


@pytest.mark.parametrize("seconds", [2.5, pytest.param(30, marks=pytest.mark.exhaustive)])
def test_flood_of_syns_neither_fills_the_memory_nor_floods_the_api_server(site, control_plane, seconds):
    chance, sent = random.Random(1), 0
    version = control_plane.client.get(f"{CONFIG_MAPS}/{REPORTS}")["metadata"]["resourceVersion"]
    memory, end = int(site.watcher.status("VmRSS")), time.monotonic() + seconds
    # Only the watcher's port gets these frames, because the switch has learned the placeholder.
    template = site.frame(b"")
    while time.monotonic() < end or sent < 5000:
        for _ in range(50):
            source = IPv4Address(10 << 24 | chance.getrandbits(24))
            site.client_tap.send(template + packets.tcp(source, site.address, 80, client_port=chance.getrandbits(16)))
        sent += 50
        time.sleep(0.01)
    client = waiting_client(site)
    assert len(site.messages.report(site.watcher, site.address).series) == MAX_SERIES
    assert int(site.watcher.status("VmRSS")) - memory < 3 * 1024, "KiB"

    def text_of(event):
        return event["object"]["data"][site.watcher.name]

    query = {"fieldSelector": f"metadata.name={REPORTS}"}
    events = control_plane.client.watch(
        CONFIG_MAPS, version, until=lambda event: f'"{site.client.address}"' in text_of(event), **query
    )
    writes = sorted({datetime.fromisoformat(WatcherReport.parse(text_of(event)).heartbeat) for event in events})
    assert min((later - earlier).total_seconds() for earlier, later in pairwise(writes)) >= 1
    site.boot()
    assert_connects(client)


def holders(site):
    """Return the watchers that have taken the address, once both have reported."""
    reports = [site.messages.report(watcher, site.address) for watcher in site.watchers]
    taken = [
        watcher for watcher, report in zip(site.watchers, reports, strict=True) if report and report.has_taken_address
    ]
    return taken if all(reports) and len(taken) == 1 else None


@pytest.mark.exhaustive
@pytest.mark.site(own_watchers=2, is_taken=False)
def test_only_one_of_two_watchers_answers_also_during_the_boot(site):
    (holder,) = eventually(lambda: holders(site), "exactly one watcher has the address")
    site.machine.listen(80)
    client = site.client.connect(site.address, 80)
    site.messages.until(holder, site.address, lambda report: report.series)
    site.set_target(is_shut_down=False)
    site.tap.send(packets.ethernet(site.machine.mac))
    site.tap.until(Arp, 3, sender_mac=site.machine.mac)
    site.client.run(f"ip neighbour delete {site.address} dev lan")
    site.client_tap.until(Arp, is_reply=True, sender_ip=site.address, sender_mac=site.machine.mac)
    assert (
        len(
            {
                frame.source
                for frame in site.client_tap.find(
                    Arp, is_reply=True, destination=site.client.mac, sender_ip=site.address
                )
            }
        )
        == 1
    )
    site.node = holder.node
    site.boot()
    assert_connects(client)


@pytest.mark.exhaustive
@pytest.mark.site(own_watchers=2, is_taken=False)
def test_second_watcher_takes_the_address_when_the_first_is_killed(site):
    (holder,) = eventually(lambda: holders(site), "exactly one watcher has the address")
    holder.stop(signal.SIGKILL)
    (other,) = set(site.watchers) - {holder}
    site.messages.until(other, site.address, lambda report: report.has_taken_address)
    site.client.connect(site.address, 80)
    site.messages.until(other, site.address, lambda report: report.series)
