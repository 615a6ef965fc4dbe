"""The watcher together with the operator, on a real API server."""

import os
from pathlib import Path

import pytest
from lan.hosts import PREFIX, ROUTER
from lan.operator import SMB, real_home
from lan.services import GREETING, NGINX

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.connections.watcher.frames import Arp, Syn
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.connection_record import ConnectionRecord, IgnoreCause
from homelab_autoscaler.util.own_traffic import is_placeholder

pytestmark = [pytest.mark.frames, pytest.mark.exhaustive, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def home():
    with real_home(Path(os.environ["REAL_CONTROL_PLANE"]), [f"{PREFIX}0/25"]) as home:
        yield home


def test_mount_that_retries_for_ever_wakes_once_and_a_person_still_wakes_the_machine(home):
    machine, mount, laptop = home.add_machine("nas"), home.lan.add_host(), home.lan.add_host()
    tap = mount.tap()

    def record():
        return ConnectionRecord.read(home.slot("nas"))

    home.until_taken("nas")
    assert record().request is None, "the probe has woken the machine"
    mount.start(f"while :; do curl -q -s -m 1 {machine.address}:{SMB} || sleep 3; done")
    (ignored,) = home.until(lambda: record().ignored, "the mount is ignored")
    assert (ignored.connection.key, ignored.cause) == ((mount.address, SMB), IgnoreCause.REPEATED)

    boot = Boot.read(home.slot("nas"))
    tap.until(Syn, len(tap.find(Syn)) + 5)
    assert Boot.read(home.slot("nas")) == boot
    assert [wake.client for wake in record().wakes] == [mount.address]

    output, _ = NGINX.call(laptop, machine).communicate(timeout=120)
    assert GREETING in output.decode()
    home.until(lambda: [wake.client for wake in record().wakes] == [mount.address, laptop.address], "a second wake")
    home.until(lambda: Boot.read(home.slot("nas")).is_shut_down, "the machine is off again")


def test_condition_names_each_address_that_is_refused(home):
    other_node = {"addresses": [{"type": "InternalIP", "address": f"{PREFIX}100"}]}
    home.api.create("/api/v1/nodes", {"metadata": {"name": "worker"}, "status": other_node})
    expected = {
        ROUTER: "AddressOfGateway",
        home.node.address: "AddressOfNode",
        f"{PREFIX}100": "AddressOfNode",
        f"{PREFIX}200": "AddressNotAllowed",
    }
    tap = home.lan.router.tap()

    def reason(address):
        condition = find_condition(home.slot(f"at-{address}").status.conditions, SlotCondition.WAKE_ON_CONNECTION_READY)
        return condition and condition.reason

    for address in expected:
        home.add_slot(f"at-{address}", address)
    home.until(lambda: {address: reason(address) for address in expected} == expected, "each slot has its reason", 60)
    assert not [frame for frame in tap.find(Arp) if is_placeholder(frame.source) and str(frame.sender_ip) in expected]
