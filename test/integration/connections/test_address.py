"""When the watcher answers for an address, and when it gives the address back."""

import socket

import pytest
from lan import packets
from lan.hosts import PREFIX, ROUTER

from homelab_autoscaler.connections.messages import Problem
from homelab_autoscaler.connections.watcher.frames import Arp, MagicPacket
from homelab_autoscaler.power.drivers.wake_on_lan import magic_packet
from homelab_autoscaler.util.own_traffic import is_placeholder

pytestmark = pytest.mark.frames
set_up = pytest.mark.site
LONGER_THAN_THE_QUIET_TIME = 13
OTHER_MAC = "52:54:00:00:99:99"


def cache_real_mac(site):
    # The test may begin minutes later, and the kernel would have removed the unused entry by then.
    site.client.run("echo 3600 >/proc/sys/net/ipv4/neigh/lan/gc_stale_time")
    site.client.run(f"ip neighbour add {site.address} lladdr {site.machine.mac} dev lan nud reachable")


def power_on(site):
    site.machine.power_on()


def add_other_device(site):
    site.other = site.lan.add_host()
    site.other.run(f"ip address add {site.address}/24 dev lan")


def send_frames_without_address(site):
    site.machine.start(f"exec busybox arping -q -D -I lan {PREFIX}254")


def answers(site, asker):
    return site.client_tap.find(Arp, is_reply=True, sender_ip=site.address, target_ip=asker)


def ask(site, asker):
    """Return the answer to an ordinary request. The watcher has then handled all frames that were sent before."""
    site.client_tap.send(packets.arp(site.client.mac, asker, site.address))
    return site.client_tap.until(Arp, is_reply=True, sender_ip=site.address, target_ip=asker)[0]


@set_up(prepare=cache_real_mac)
def test_address_is_taken_after_missed_requests_and_replaces_a_fresh_cache_entry(site):
    about_machine = site.tap.find(Arp, target_ip=site.address)
    before = about_machine[: about_machine.index(site.claims_of_watchers[0])]
    assert len(before) >= 3
    assert {(frame.sender_mac, str(frame.sender_ip)) for frame in before} == {(site.node.mac, site.node.address)}
    site.client.until_cached(site.address, site.placeholder)
    assert int(site.watcher.status("CapEff"), 16) == 1 << 12 | 1 << 13, "only NET_ADMIN and NET_RAW"


@pytest.mark.parametrize(
    "reason",
    [
        pytest.param("the probe succeeds", marks=set_up(is_down=False, is_shut_down=False)),
        pytest.param("the machine or its sleeping card answers", marks=set_up(prepare=power_on)),
        pytest.param("another device answers", marks=set_up(prepare=add_other_device)),
        pytest.param("the machine sends frames", marks=set_up(prepare=send_frames_without_address)),
    ],
)
@set_up(is_taken=False)
def test_address_is_not_taken(site, reason):
    site.until_asked(LONGER_THAN_THE_QUIET_TIME)
    assert not [frame for frame in site.claims_of_watchers if is_placeholder(frame.sender_mac)], reason


@pytest.mark.exhaustive
@pytest.mark.timeout(300)
@set_up(is_taken=False, is_shut_down=False)
def test_address_is_taken_later_if_the_operator_did_not_power_the_machine_off(site):
    site.until_reported(lambda report: report.has_taken_address, 150)
    asked = site.tap.find(Arp, target_ip=site.address)
    assert asked.index(site.claims_of_watchers[0]) > 2 * LONGER_THAN_THE_QUIET_TIME


def test_only_ordinary_arp_requests_are_answered(site):
    client, address = site.client, site.address
    ping = b"\x08\0\xf7\xff\0\0\0\0"
    site.client_tap.send(
        packets.arp(client.mac, packets.NO_ADDRESS, address),
        packets.arp(client.mac, f"{PREFIX}240", address, is_reply=True),
        site.frame(packets.ip(client.address, address, 1, ping)),
    )
    for port in (80, 81):
        site.send_syn(client.address, port)
    assert ask(site, f"{PREFIX}241").sender_mac == site.placeholder
    assert answers(site, packets.NO_ADDRESS) == answers(site, f"{PREFIX}240") == []
    assert {type(frame) for frame in site.client_tap.find(source=site.placeholder)} == {Arp}
    assert not site.client_tap.find(source=site.node.mac, destination=client.mac)


def test_machine_gets_no_answer_and_its_first_frame_returns_the_address(site):
    site.set_target(is_shut_down=False)
    cache_real_mac(site)
    site.tap.send(packets.arp(site.machine.mac, "169.254.1.1", site.address))
    site.client_tap.until(Arp, sender_ip=site.address, sender_mac=site.machine.mac)
    assert ask(site, f"{PREFIX}241").sender_mac == site.machine.mac
    assert not site.tap.find(Arp, is_reply=True, destination=site.machine.mac)
    # Otherwise, the switch would send the machine's traffic to the node.
    assert len(site.client_tap.find(source=site.machine.mac)) == 1


def test_announcement_of_another_device_is_not_answered_and_ends_the_takeover(site):
    site.client_tap.send(packets.arp(OTHER_MAC, site.address, site.address))
    site.tap.until(Arp, source=site.placeholder, sender_mac=OTHER_MAC)
    site.client_tap.send(packets.arp(site.client.mac, f"{PREFIX}241", site.address))
    site.tap.until(Arp, 2, source=site.placeholder, sender_mac=OTHER_MAC)
    assert not site.client_tap.find(Arp, is_reply=True, sender_ip=site.address)


def test_device_that_silently_begins_to_use_the_address_gets_it(site):
    site.client.run(f"ip neighbour add {site.address} lladdr {site.placeholder} dev lan nud reachable")
    add_other_device(site)
    site.client.until_cached(site.address, site.other.mac)


@pytest.mark.exhaustive
@pytest.mark.timeout(400)
@pytest.mark.parametrize(
    "problem",
    [
        pytest.param(Problem.SLEEPING_CARD, marks=set_up(prepare=power_on)),
        pytest.param(Problem.OTHER_DEVICE, marks=set_up(prepare=add_other_device)),
    ],
)
@set_up(is_taken=False)
def test_answers_while_the_machine_is_off_are_reported(site, problem):
    report = site.until_reported(lambda report: report.problem, 300)
    assert (report.problem, report.other_mac) == (problem, site.other.mac if problem is Problem.OTHER_DEVICE else None)


@set_up(prepare=power_on, is_taken=False, is_down=False, is_shut_down=False, wake_mac=None)
def test_mac_of_a_running_machine_is_reported(site):
    assert site.until_reported(lambda report: report.mac).mac == site.machine.mac


DHCP_CLIENTS = {
    "udhcpc": "busybox udhcpc -i lan -a1500 -n -q -t 9 -T 1 -A 1 -s /run/on-lease",
    "dhcpcd": "mount -t tmpfs none /var/lib; dhcpcd -f /dev/null -c /bin/true -4 -1 -B -L -t 30 lan",
}


def lease(site, program):
    """Return the DHCP server's log lines about the machine."""
    router, machine = site.lan.router, site.machine
    router.write(f"/run/reservations/{site.address}", f"{machine.mac},{site.address}\n")
    machine.write("/run/on-lease", '#!/bin/sh\n[ "$1" != bound ] || ip address add "$ip/24" dev lan\n')
    machine.path("/run/on-lease").chmod(0o755)
    return machine.start(DHCP_CLIENTS[program]), lambda: [
        line for line in router.path("/run/dnsmasq.log").read_text().splitlines() if machine.mac in line
    ]


@pytest.mark.parametrize("program", ["udhcpc", pytest.param("dhcpcd", marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize(
    "mac",
    [pytest.param("known", marks=pytest.mark.exhaustive), pytest.param("unknown", marks=set_up(wake_mac=None))],
)
def test_dhcp_client_that_checks_for_conflicts_keeps_its_lease(site, program, mac):
    """Without the machine's MAC address, the watcher still holds the address during the check."""
    site.client.run(f"ip neighbour add {site.address} lladdr {site.placeholder} dev lan nud reachable")
    process, log = lease(site, program)
    output, _ = process.communicate(timeout=90)
    assert process.returncode == 0, (mac, output)
    assert site.client_tap.find(Arp, source=site.machine.mac, sender_ip=packets.NO_ADDRESS, target_ip=site.address)
    assert not [line for line in log() if "DHCPDECLINE" in line]
    site.client.until_cached(site.address, site.machine.mac)


@pytest.mark.exhaustive
@pytest.mark.parametrize("program", DHCP_CLIENTS)
@set_up(prepare=add_other_device, is_taken=False)
def test_dhcp_clients_do_detect_a_conflict(site, program, control_plane):
    _, log = lease(site, program)
    control_plane.eventually(lambda: any("DHCPDECLINE" in line for line in log()), "the client declines the lease")


def test_magic_packet_to_the_address_reaches_the_machine(site):
    sender = site.client.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sender.sendto(magic_packet(site.machine.mac), (site.address, 9))
    site.tap.until(MagicPacket, destination=site.machine.mac, wakes_mac=site.machine.mac)


REFUSED = {f"{PREFIX}250": Problem.GATEWAY, f"{PREFIX}251": Problem.NODE, f"{PREFIX}252": Problem.NOT_ALLOWED}
REFUSED |= {ROUTER: Problem.GATEWAY, f"{PREFIX}255": Problem.OTHER_NETWORK, "10.9.9.9": Problem.OTHER_NETWORK}


def add_refused_targets(site):
    site.node.run(f"ip route add 10.8.0.0/16 via {PREFIX}250 table 7; ip address add {PREFIX}251/32 dev lo")
    for address, problem in REFUSED.items():
        site.messages.set_target(address, ports=(80,), is_down=True, is_shut_down=True)
        site.allowed += [] if problem is Problem.NOT_ALLOWED else [address]


@set_up(prepare=add_refused_targets)
def test_watcher_refuses_gateways_its_node_and_addresses_that_are_not_allowed(site):
    site.until_asked(LONGER_THAN_THE_QUIET_TIME)
    assert {address: site.messages.report(site.watcher, address).problem for address in REFUSED} == REFUSED
    assert not [
        frame for frame in site.tap.find(Arp) if is_placeholder(frame.source) and str(frame.sender_ip) in REFUSED
    ]
