"""What every power driver keeps, whatever device it speaks with."""

import pytest
from partners.http import FirstShelly, HomeAssistant, Proxmox, Redfish, Shelly, Tasmota
from partners.ipmi import IpmiBmc
from partners.mqtt import MqttPlug
from partners.openssh import OpenSshMachine
from partners.snmp import Pdu
from partners.ssh import SshMachine
from partners.talos import TalosMachine

from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.drivers import DRIVERS, snmp, talos
from homelab_autoscaler.power.order import Way

INSTALLED = [IpmiBmc, MqttPlug, OpenSshMachine]
"""Debian's own servers: `make test-partners` installs them."""
PARTNERS = [
    *(FirstShelly, Shelly, Tasmota, HomeAssistant, Proxmox, Redfish, Pdu, SshMachine, TalosMachine),
    *(pytest.param(kind, marks=pytest.mark.partners) for kind in INSTALLED),
]


@pytest.mark.requirement("CHANGE-15")
def test_every_driver_is_here():
    tried = {getattr(entry, "values", [entry])[0].driver for entry in PARTNERS}
    assert tried >= DRIVERS.keys() - {"wakeOnLan"}, "wakeOnLan proves nothing, and has tests of its own"


@pytest.fixture(params=PARTNERS, ids=lambda kind: kind.__name__)
def partner(request, tmp_path, monkeypatch):
    with request.param(tmp_path) as partner:
        if partner.driver == "talos":
            monkeypatch.setattr(talos, "_PORT", partner.port)
        yield partner


@pytest.fixture
def way(partner):
    return Way.OFF if partner.off_only else Way.ON


def test_it_switches_once_and_proves_it(desk, partner, way):
    assert desk.switch(partner, way) is Exit.DONE, desk.said
    assert partner.commands() == [way]
    if not partner.is_the_machine:
        assert desk.switch(partner, Way.ASK) is Exit.DONE, desk.said
        assert "the machine is off" not in desk.said[-1]
    assert desk.switch(partner, way) is (Exit.NOBODY if partner.is_the_machine else Exit.DONE)
    assert partner.commands() == [way]
    if not partner.off_only:
        assert desk.switch(partner, Way.OFF) is Exit.DONE, desk.said
        assert desk.switch(partner, Way.OFF) is Exit.DONE
        assert desk.switch(partner, Way.ASK) is Exit.DONE
        assert "the machine is off" in desk.said[-1]
        assert partner.commands() == ["on", "off"]


def test_wrong_credentials_are_told_apart_and_switch_nothing(desk, partner, way):
    assert desk.switch(partner, way, partner.wrong) is Exit.CREDENTIALS, desk.said
    assert partner.commands() == []


def test_a_device_that_is_away_is_no_proof(desk, partner, way, monkeypatch):
    monkeypatch.setattr(snmp, "_WAIT", 0.05)
    partner.leave()
    assert desk.switch(partner, way) is (Exit.NOBODY if partner.is_the_machine else Exit.CONNECTION), desk.said


def test_a_device_that_accepts_and_does_nothing_is_no_success(desk, partner, way):
    partner.machine.deaf = True
    assert desk.switch(partner, way) is Exit.UNPROVEN, desk.said
    assert partner.commands() == [way]


def test_a_refusal_is_told_and_switched_nothing(desk, partner, way):
    partner.machine.refusing = True
    assert desk.switch(partner, way) is Exit.REFUSED, desk.said
