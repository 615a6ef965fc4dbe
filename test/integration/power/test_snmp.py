"""The SNMP driver against net-snmp's snmpd."""

import contextlib
import itertools

import pytest
from devices.proxy import FaultProxy
from devices.snmp import COMMUNITY, CyberPowerPdu, EatonPdu, LiebertPdu, Pdu, PoeSwitch, RaritanPdu
from devices.ssh import SshMachine
from driver_pages import PageCommand, PageSlot

from homelab_autoscaler.power.driver import DeviceState, NoMeterError
from homelab_autoscaler.power.drivers.snmp import SnmpDriver
from homelab_autoscaler.power.meter import PowerDraw
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.power.transport import snmp_client

pytestmark = [
    pytest.mark.partners,
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),  # pysnmp uses deprecated interfaces of its dependencies.
]


@pytest.fixture
def start(tmp_path):
    """Return a function that starts a device with the given attributes."""
    with contextlib.ExitStack() as cleanup:

        def start_device(kind=Pdu, *, on=False, **attributes):
            device = kind(tmp_path)
            device.machine.on = on
            vars(device).update(attributes)
            return cleanup.enter_context(device)

        yield start_device


@pytest.fixture
def open_driver(runner):
    with contextlib.ExitStack() as cleanup:

        def open_for(device, **changes):
            settings = SnmpDriver.model.model_validate(device.settings() | changes)
            return cleanup.enter_context(contextlib.closing(SnmpDriver(settings, runner.context(device.secrets))))

        yield open_for


@pytest.mark.matrix
@pytest.mark.parametrize("kind", [CyberPowerPdu, EatonPdu, RaritanPdu, LiebertPdu], ids=lambda kind: kind.profile)
def test_profile_switches_and_measures_its_outlet(start, open_driver, kind):
    driver = open_driver(start(kind))
    driver.power_on()
    assert driver.read() is DeviceState.ON
    assert kind is LiebertPdu or driver.watts() == PowerDraw(60)
    driver.power_off()
    assert driver.read() is DeviceState.OFF


@pytest.mark.matrix(short=2)
@pytest.mark.parametrize(
    ("auth", "priv"),
    [
        *(("MD5", "DES"), ("SHA", "none"), ("SHA-224", "AES"), ("SHA-256", "AES"), ("SHA-384", "AES")),
        *(("SHA-512", "AES-256"), ("SHA", "AES-192"), ("SHA", "AES-256"), ("SHA", "AES-192-C"), ("SHA", "AES-256-C")),
    ],
)
def test_v3_protocols_power_on(runner, start, auth, priv):
    pdu = start(protocols=(auth, priv))
    user = {key: value for key, value in pdu.user.items() if (key, priv) != ("privPassword", "none")}
    assert runner.switch(pdu, PowerAction.ON, user, authProtocol=auth, privProtocol=priv) is ExitCode.DONE, (
        runner.messages
    )
    assert pdu.commands() == ["on"]


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("secret", "settings", "code", "fix"),
    [
        ({"authPassword": "an0ther-s3cret"}, {}, ExitCode.CREDENTIALS, "authProtocol"),
        ({"username": "nobody"}, {}, ExitCode.CREDENTIALS, "Check the Secret"),
        ({}, {"authProtocol": "MD5"}, ExitCode.CREDENTIALS, "authProtocol"),
        ({}, {"privProtocol": "none"}, ExitCode.CREDENTIALS, "privProtocol"),
        ({"privPassword": "an0ther-s3cret"}, {}, ExitCode.CONNECTION, "privPassword"),
        ({"username": "u" * 33}, {}, ExitCode.SETTING, 'username of Secret "device" is not'),
        ({"privPassword": "sh0rt"}, {}, ExitCode.SETTING, 'privPassword of Secret "device" is not at least 8'),
    ],
)
def test_wrong_v3_login_names_the_fix(runner, start, limit_requests, secret, settings, code, fix):
    if code is ExitCode.CONNECTION:
        limit_requests(0.1)
    pdu = start()
    assert runner.switch(pdu, PowerAction.ON, pdu.user | secret, **settings) is code, runner.messages
    assert fix in runner.messages[-1]


@pytest.mark.exhaustive
def test_unit_that_ignores_v2c_gets_a_hint_to_use_v1(runner, start, limit_requests):
    limit_requests(1)
    assert runner.switch(start(only_v1=True), PowerAction.ON) is ExitCode.CONNECTION, runner.messages
    assert "set version: v1" in runner.messages[-1]


def test_unit_with_only_v1_and_no_meter_is_switched(runner, start):
    """See https://github.com/centreon/centreon-plugins/issues/1389, where an Eaton PDU ignores v2c."""
    pdu = start(EatonPdu, on=True, only_v1=True, overrides={EatonPdu.METER: None})
    assert runner.switch(pdu, PowerAction.OFF, pdu.wrong_secrets, version="v1") is ExitCode.CREDENTIALS, runner.messages
    assert "write access" in runner.messages[-1]
    assert runner.switch(pdu, PowerAction.OFF, version="v1") is ExitCode.DONE, runner.messages
    assert pdu.commands() == ["off"]


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("version", "state"),
    [
        ("v1", None),
        ("v2c", None),
        ("v1", ("string", "on")),
        ("v2c", ("ipaddress", "10.0.0.1")),
        ("v2c", ("counter", 2)),
    ],
)
def test_missing_or_mistyped_state_is_a_setting_error(runner, start, version, state):
    pdu = start(overrides={Pdu.STATE: state})
    assert runner.switch(pdu, PowerAction.ON, version=version) is ExitCode.SETTING, runner.messages
    assert pdu.commands() == []


def test_unsupported_meter_is_no_reading(start, open_driver):
    switch = start(PoeSwitch, on=True)
    driver = open_driver(switch)
    for switch.overrides[switch.METER] in (-1, None, ("string", "n/a"), ("counter", 0), ("timeticks", 0)):
        with pytest.raises(NoMeterError):
            driver.watts()
    switch.overrides[switch.METER] = ("string", "1500")
    assert driver.watts() == PowerDraw(1.5)
    switch.overrides[switch.METER] = -1
    assert driver.watts() is None


def test_raritan_sensor_is_read_only_while_available(start, open_driver):
    assert open_driver(start(RaritanPdu, on=True)).watts() == PowerDraw(60)
    assert open_driver(start(RaritanPdu, overrides={RaritanPdu.METER_IS_AVAILABLE: 2})).watts() is None


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("kind", "overrides", "state"),
    [
        (Pdu, {Pdu.STATE: 1, Pdu.PENDING: 1}, DeviceState.POWERING_OFF),
        (CyberPowerPdu, {CyberPowerPdu.PENDING: 1}, DeviceState.POWERING_ON),
        (EatonPdu, {EatonPdu.STATE: 2}, DeviceState.POWERING_OFF),
        (EatonPdu, {EatonPdu.STATE: 3}, DeviceState.POWERING_ON),
        (RaritanPdu, {RaritanPdu.STATE: -1}, DeviceState.UNKNOWN),
        (PoeSwitch, {PoeSwitch.DETECTION: 3}, DeviceState.POWERING_OFF),
        (PoeSwitch, {PoeSwitch.DETECTION: None}, DeviceState.OFF),
    ],
)
def test_pending_command_is_not_a_settled_state(start, open_driver, kind, overrides, state):
    assert open_driver(start(kind, overrides=overrides)).read() is state


def test_reply_that_arrives_after_the_request_was_repeated_is_used(start, open_driver, monkeypatch):
    """A Netgear PoE switch needs longer than the timeout: https://github.com/net-snmp/net-snmp/issues/194."""
    monkeypatch.setattr(snmp_client, "_RESEND_INTERVAL", 0.02)
    with FaultProxy(start(PoeSwitch)) as proxy:
        proxy.delays = itertools.repeat(0.1)
        assert open_driver(proxy).read() is DeviceState.OFF


def test_poe_port_that_delivers_no_power_is_not_on_but_can_be_turned_off(runner, start):
    """An enabled port can stay in `searching`: https://github.com/Hurricos/realtek-poe/issues/30."""
    switch = start(PoeSwitch, on=True, overrides={PoeSwitch.DETECTION: 2})
    assert runner.switch(switch, PowerAction.ON) is ExitCode.UNCONFIRMED, runner.messages
    assert "delivers no power" in runner.messages[-1]
    assert runner.switch(switch, PowerAction.OFF) is ExitCode.DONE, runner.messages
    assert not switch.machine.on


@pytest.mark.parametrize(
    ("slot", "kind", "attributes"),
    [
        (PageSlot("snmp.md", "rack-8"), Pdu, {"overrides": {Pdu.METER: None}}),
        pytest.param(PageSlot("snmp.md", "rack-9"), LiebertPdu, {}, marks=pytest.mark.exhaustive),
        (PageSlot("poe.md", "pi-1"), PoeSwitch, {}),
        pytest.param(PageSlot("poe.md", "pi-2"), PoeSwitch, {}, marks=pytest.mark.exhaustive),
    ],
    ids=lambda value: getattr(value, "name", ""),
)
def test_documented_slot_powers_on_and_off(runner, start, tmp_path, slot, kind, attributes):
    device, host = start(kind, **attributes), SshMachine(tmp_path)
    device.secrets |= device.user
    device.machine.load = host.machine
    replace = {"outlet: 4": "outlet: 3"} if slot.name == "pi-2" else {}
    with host:
        assert slot.run(runner, PowerAction.ON, device, replace=replace) is ExitCode.DONE, runner.messages
        assert slot.run(runner, PowerAction.OFF, host, device, replace=replace) is ExitCode.DONE, runner.messages
    assert (host.commands(), device.commands()) == (["off"], ["on", "off"])


def test_documented_snmpget_command_reads_the_outlet(start):
    pdu = start()
    passwords = {"change-me-1": pdu.user["authPassword"], "change-me-2": pdu.user["privPassword"]}
    assert "INTEGER: 2" in PageCommand("snmp.md", "snmpget").run({"10.0.0.51": f"127.0.0.1:{pdu.port}", **passwords})


def test_documented_poe_commands_list_the_port_and_read_its_meter(start):
    replacements = {"10.0.0.2": f"127.0.0.1:{start(PoeSwitch, on=True).port}", "change-me": COMMUNITY}
    assert PageCommand("poe.md", "snmpwalk").run(replacements) == ".1.3.6.1.2.1.105.1.1.1.6.1.3 = INTEGER: 3\n"
    assert "Gauge32: 6000" in PageCommand("poe.md", "snmpget").run(replacements)
