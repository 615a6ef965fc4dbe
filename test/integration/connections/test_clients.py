"""Which connections the watcher reports, and how their clients reach the machine after its boot."""

import shlex
import sys
from types import SimpleNamespace

import pytest
from lan import packets
from lan.hosts import assert_connects
from lan.services import GREETING, NGINX, OPENSSH, SAMBA

from homelab_api.v2alpha1.probe import Probe, ProbeState
from homelab_autoscaler.connections.watcher.frames import Arp, Syn
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.transport.network import lookup_mac
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_autoscaler.slot.prober import NetworkProber
from homelab_autoscaler.util.own_traffic import OWN_DSCP

pytestmark = pytest.mark.frames
set_up = pytest.mark.site


@pytest.mark.parametrize(
    "service", [SAMBA, NGINX, pytest.param(OPENSSH, marks=pytest.mark.exhaustive)], ids=["smbclient", "curl", "ssh"]
)
def test_first_try_of_a_client_succeeds_after_a_silent_resume_that_nobody_reports(site, service):
    service.start(site.machine)
    process = service.call(site.client, site.machine)
    assert site.until_seen(site.client.address, service.port) == {(site.client.address, service.port)}
    site.boot()
    output, _ = process.communicate(timeout=60)
    assert GREETING in output.decode()
    assert site.client.cached_mac(site.address) == site.machine.mac


def test_syn_is_sent_on_only_when_its_port_is_open_even_after_the_operator_has_seen_the_boot(site):
    site.send_syn(site.client.address, 445)
    site.until_seen(site.client.address, 445)
    site.machine.power_on()
    site.set_target(is_down=False, is_shut_down=False, boot_id="next")
    site.until_reported(lambda report: report.boot_id == "next")
    site.tap.until(Syn, 2, client=site.node.address, port=445, dscp=OWN_DSCP)
    assert not site.tap.find(Syn, client=site.client.address, destination=site.machine.mac)
    site.machine.listen(445)
    site.tap.until(Syn, client=site.client.address, destination=site.machine.mac)


def test_client_keeps_waiting_if_the_firmware_sends_a_frame_long_before_the_boot(site):
    site.machine.listen(80)
    client = site.client.connect(site.address, 80)
    site.until_seen(site.client.address, 80)
    site.set_target(is_shut_down=False)
    site.tap.send(packets.ethernet(site.machine.mac))
    site.client.until_cached(site.address, site.machine.mac)
    # The kernel does this when its entry has expired. Without an answer, its next SYN would end the attempt.
    site.client.run(f"ip neighbour delete {site.address} dev lan")
    site.client_tap.until(Arp, is_reply=True, sender_ip=site.address, sender_mac=site.machine.mac)
    site.boot()
    assert_connects(client)


def on_the_node(site):
    return site.node, site.node.address


def in_a_pod(site):
    nat = "add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }"
    site.node.run(f"nft '{nat}; add rule ip nat out ip saddr 10.244.0.0/16 masquerade'")
    return site.lan.add_behind(site.node, "10.244.0"), site.node.address


def through_a_vpn_on_the_router(site):
    client = site.lan.add_behind(site.lan.router, "100.64.0")
    return client, client.address


@pytest.mark.parametrize("place", [on_the_node, in_a_pod, through_a_vpn_on_the_router])
def test_client_is_reported_and_connected(site, place):
    host, address = place(site)
    site.machine.listen(80)
    client = host.connect(site.address, 80)
    site.until_seen(address, 80)
    site.boot()
    assert_connects(client)


def move_address_to_a_bridge(site):
    site.node.run(f"""
    ip address flush dev lan
    ip link add br0 address {site.node.mac} up type bridge
    ip link set lan master br0
    {site.node.address_script.replace("dev lan", "dev br0")}""")


@pytest.mark.exhaustive
@set_up(own_watchers=1, prepare=move_address_to_a_bridge)
def test_node_whose_address_is_on_a_bridge_connects_clients(site):
    site.machine.listen(80)
    clients = [host.connect(site.address, 80) for host in (site.client, site.node)]
    for host in (site.client, site.node):
        site.until_seen(host.address, 80)
    site.boot()
    for client in clients:
        assert_connects(client)


@set_up(ignore_clients=("10.1.0.0/24", "10.2.0.9/32"))
def test_only_a_syn_from_a_private_client_that_is_not_ignored_is_reported(site):
    for client in ("11.0.0.1", "10.1.0.7", "10.2.0.9", "127.0.0.1", packets.NO_ADDRESS, "255.255.255.255"):
        site.send_syn(client, 80)
    site.send_syn("10.3.0.1", 81)
    for flags in (packets.ACK, packets.SYN | packets.ACK, packets.RST, packets.FIN):
        site.send_syn("10.3.0.1", 80, flags=flags)
    site.send_syn("100.101.102.103", 22, flags=packets.SYN | packets.ECN)
    site.send_syn("10.2.0.10", 80, options=b"\1" * 4)
    assert site.until_seen("10.2.0.10", 80) == {("100.101.102.103", 22), ("10.2.0.10", 80)}


def add_name(site):
    site.lan.router.write("/run/names/tv", "10.4.0.1 tv.lan\n")


@set_up(prepare=add_name)
def test_report_has_the_dns_name_of_the_client(site):
    site.send_syn("10.4.0.1", 80)
    assert site.until_reported(lambda report: report.series and report.series[0].name).series[0].name == "tv.lan"


def test_truncated_and_malformed_frames_are_dropped(site):
    syn = site.frame(packets.tcp("10.5.0.1", site.address, 80))
    question = packets.arp(site.client.mac, "10.5.0.1", site.address)
    site.client_tap.send(*(frame[:size] for frame in (syn, question) for size in range(14, len(frame))))
    # The IP version, header length, total length and checksum, and the TCP header's length.
    for offset, value in ((14, 0x65), (14, 0x41), (16, 0xFF), (24, syn[24] ^ 1), (46, 0x10), (46, 0xF0)):
        site.client_tap.send(syn[:offset] + bytes([value]) + syn[offset + 1 :])
    # ARP's hardware type, address length, operation and sender.
    for offset, value in ((15, 6), (18, 8), (21, 9), (22, 0xFF)):
        site.client_tap.send(question[:offset] + bytes([value]) + question[offset + 1 :])
    site.send_syn("10.5.0.1", 80, fragment=0x2000)
    site.send_syn("10.5.0.2", 80)
    assert site.until_seen("10.5.0.2", 80) == {("10.5.0.2", 80)}
    assert not site.client_tap.find(Arp, is_reply=True, target_ip="10.5.0.1")


def start_job(site, driver, timeout, **settings):
    """Start a power Job's process on the watcher's node."""
    request = PowerRequest(PowerAction.ON, (DriverStep(driver, settings),), timeout)
    variables = f"HOMELAB_POWER_REQUEST={shlex.quote(request.to_json())} HOMELAB_UNSUSPEND_TOKEN=a/1/b"
    return site.node.start(f"{variables} exec {sys.executable} -m homelab_autoscaler.cli power run")


def test_probe_and_jobs_of_the_operator_are_not_reported_and_get_no_answer(site):
    tap, target = site.node.tap(), {"host": site.address, "port": 22}
    start_job(site, "plug", 30, kind="tasmota", address=f"http://{site.address}")
    with site.node.entered():
        attempt = NetworkProber(AllowedProbes.parse([site.address]))(Probe.model_validate({"tcpSocket": target}))
    assert attempt.result().status.state is ProbeState.NO_RESPONSE
    for port in (22, 80):
        tap.until(Syn, destination=site.placeholder, port=port)
    site.send_syn(site.client.address, 445)
    assert site.until_seen(site.client.address, 445) == {(site.client.address, 445)}


def test_wake_on_lan_driver_does_not_take_the_watcher_for_the_machine(site):
    clock = SimpleNamespace(wait=lambda _seconds: site.node.until_cached(site.address, site.placeholder))
    with site.node.entered():
        assert lookup_mac(site.address, clock) is None


@pytest.mark.exhaustive
@pytest.mark.timeout(300)
def test_wake_on_lan_job_keeps_sending_while_the_watcher_answers(site):
    job = start_job(site, "wakeOnLan", 70, mac=site.machine.mac, lastAddress=site.address)
    output, _ = job.communicate(timeout=200)
    assert "the machine did not answer" in output.decode()
    assert not site.messages.report(site.watcher, site.address).series
