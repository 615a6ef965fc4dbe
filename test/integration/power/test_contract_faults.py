"""Each class of fault in `Fault`, for the test devices that are not declared immune to it."""

import itertools

import asyncssh
import pytest
from devices.base import Fault
from devices.catalog import DEVICES, as_case
from devices.home_assistant import HomeAssistantButton
from devices.http import HttpDevice, Redfish, Shelly
from devices.http_apis import EspHomeButton, Nginx
from devices.ipmi import IpmiBmc
from devices.openssh import OpenSshMachine
from devices.proxmox import Proxmox
from devices.proxy import FaultProxy
from devices.snmp import LiebertPdu, PoeSwitch
from devices.ssh import SshMachine

from homelab_autoscaler.power import switching
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

FOREVER = 1000
"""More state reports than one Job asks for."""
OPPOSITE = {PowerAction.ON: "off", PowerAction.OFF: "on"}
MALFORMED_VALUES = {"not UTF-8": "hunter2\udcff", "empty": "", "blank": " \t", "two lines": "hunter2\nhunter3"}
HTTP_DEVICES = [kind for kind in DEVICES if issubclass(kind, HttpDevice) and kind is not Nginx]
SAME_DRIVER = {Nginx, OpenSshMachine, PoeSwitch, LiebertPdu}
"""Real servers whose driver another device also uses. They add nothing if only the connection has a fault."""
SAME_CLIENT = SAME_DRIVER | (set(HTTP_DEVICES) - {Redfish})
"""Without these, one device remains for each protocol."""
tested_faults = set()


def devices_with(fault=None, base=object, without=()):
    """Run a test with each device that can have the fault. CI runs a sample, and the exhaustive suite the rest."""
    tested_faults.add(fault)
    # Real servers need real timeouts. pyghmi takes about a minute to give up a command.
    marks = [] if fault is Fault.WRONG_STATE else [pytest.mark.exhaustive, pytest.mark.timeout(300)]
    kinds = [kind for kind in DEVICES if issubclass(kind, base) and kind not in without]
    cases = [as_case(kind, *marks) for kind in kinds if fault not in kind.immune_to]
    return lambda test: pytest.mark.matrix(short=2)(pytest.mark.parametrize("device", cases, indirect=True)(test))


@pytest.fixture
def device(request, tmp_path, monkeypatch):
    with request.param(tmp_path) as started, FaultProxy(started) as proxy:
        monkeypatch.setattr(talos, "_PORT", proxy.port)
        yield proxy


@pytest.fixture
def actions(device):
    return [PowerAction.OFF] if device.off_only else [PowerAction.ON, PowerAction.OFF]


@pytest.fixture
def few_polls(monkeypatch):
    """Shorten a Job that polls until its deadline."""
    monkeypatch.setattr(switching, "POLL_INTERVAL", 60)


def test_every_fault_has_a_test_and_every_immunity_has_a_reason():
    assert tested_faults >= set(Fault)
    for kind in DEVICES:
        assert all(fault in set(Fault) and reason for fault, reason in kind.immune_to.items()), kind


@pytest.mark.slow
@devices_with(Fault.TRANSITION)
def test_job_waits_for_a_transition_to_end_before_it_decides(runner, device, actions):
    for action in actions:
        device.machine.on = action is PowerAction.OFF
        device.machine.reports = [f"powering_{OPPOSITE[action]}"] * 8
        assert runner.switch(device, action) is ExitCode.DONE, runner.messages
        assert device.machine.on is (action is PowerAction.ON)
        device.machine.reports = [f"powering_{action}"] * 8
        assert runner.switch(device, action) is ExitCode.DONE, runner.messages
        assert device.machine.reports == []
    assert device.commands() == actions


@pytest.mark.slow
@devices_with(Fault.TRANSITION)
def test_transition_that_never_ends_is_not_a_success(runner, device, actions, few_polls):
    for action in (PowerAction.QUERY, *actions):
        for transition in ("powering_on", "powering_off"):
            device.machine.reports = [transition] * FOREVER
            may_shut_down = (action, transition) == (PowerAction.OFF, "powering_off")
            may_shut_down &= device.driver != "amt"  # Its only transitions are resets, which end with power on.
            expected = ExitCode.UNCONFIRMED if may_shut_down else ExitCode.REJECTED
            assert runner.switch(device, action) is expected, runner.messages
    assert device.commands() == []
    device.machine.reports, device.machine.reports_after_command = [], [f"powering_{actions[0]}"] * FOREVER
    assert runner.switch(device, actions[0]) is ExitCode.UNCONFIRMED, runner.messages


@pytest.mark.slow
@devices_with(Fault.WRONG_STATE)
def test_one_outdated_answer_decides_nothing(runner, device, actions, few_polls):
    for action in actions:
        device.machine.reports, device.machine.reports_after_command = [action], [OPPOSITE[action]]
        assert runner.switch(device, action) is ExitCode.DONE, runner.messages
    assert device.commands() == actions
    device.machine.reports = ["on"]
    assert runner.switch(device, PowerAction.QUERY) is ExitCode.DONE, runner.messages
    assert "the machine is off" in runner.messages[-1]
    device.machine.ignores_commands = True
    device.machine.reports_after_command = ["on"]
    assert runner.switch(device, PowerAction.ON) is ExitCode.UNCONFIRMED, runner.messages


@pytest.mark.slow
@devices_with(Fault.UNKNOWN_STATE)
def test_unknown_state_is_read_again_and_confirms_nothing(runner, device, actions, few_polls):
    device.machine.reports, device.machine.reports_after_command = ["unknown"], ["unknown"]
    assert runner.switch(device, PowerAction.ON) is ExitCode.DONE, runner.messages
    device.machine.ignores_commands = True
    device.machine.reports, device.machine.reports_after_command = ["unknown"], ["unknown"]
    assert runner.switch(device, PowerAction.OFF) is ExitCode.UNCONFIRMED, runner.messages
    assert device.commands() == ["on", "off"]
    device.machine.reports = ["unknown"] * FOREVER
    assert runner.switch(device, PowerAction.ON) is not ExitCode.DONE, runner.messages


@pytest.mark.slow
@devices_with(Fault.WRONG_METER)
@pytest.mark.parametrize("watts", [0.0, -1.0])
def test_running_machine_keeps_its_power_if_the_meter_is_stuck_low(runner, device, monkeypatch, watts):
    assert runner.switch(device, PowerAction.ON) is ExitCode.DONE, runner.messages
    monkeypatch.setattr(type(device.machine), "watts", watts)
    assert runner.switch(device, PowerAction.OFF, idleBelowWatts=8) is not ExitCode.DONE, runner.messages
    runner.switch(device, PowerAction.ON, idleBelowWatts=8)
    assert device.commands() == ["on"], runner.messages


@devices_with(Fault.REFUSAL_AFTER_COMMAND)
def test_rejected_command_that_takes_effect_is_a_success(runner, device, actions):
    device.machine.rejects_after_command = True
    for action in actions:
        assert runner.switch(device, action) is ExitCode.DONE, runner.messages
        assert "already" not in runner.messages[-1]
    assert device.commands() == actions


@devices_with(Fault.LOST_REPLY, without=SAME_DRIVER - {OpenSshMachine})
def test_command_whose_reply_is_lost_is_confirmed_by_the_state(runner, device, actions, limit_requests):
    limit_requests(6)
    device.command_reply = b""
    for device.max_lost_replies, action in enumerate(actions, start=1):
        assert runner.switch(device, action) is ExitCode.DONE, runner.messages
    assert device.lost_replies == len(actions)
    # Over UDP, the client repeats a request that got no reply.
    assert device.commands() == actions or (device.transport == "udp" and {*device.commands()} == {*actions})


@pytest.mark.slow
@devices_with(Fault.LOST_REPLY, without=SAME_CLIENT - {EspHomeButton})
@pytest.mark.parametrize("reply", [b"", b"\0garbage\r\n"], ids=["lost", "garbled"])
def test_command_without_a_valid_reply_may_have_been_executed(
    runner, device, actions, limit_requests, few_polls, reply
):
    limit_requests(3)
    device.machine.ignores_commands, device.command_reply = True, reply
    assert runner.switch(device, actions[0]) is ExitCode.UNCONFIRMED, runner.messages
    assert device.lost_replies


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("device", "reply"),
    [
        # Each driver reads error details and bodies itself.
        *itertools.product(HTTP_DEVICES, [b"500 Error\r\n\r\n", b"200 OK\r\n\r\n<html>"]),
        # The shared HTTP client handles the other replies. A repeated command is most harmful with a button.
        *((EspHomeButton, b"%d Error\r\n\r\n" % status) for status in (408, 501, 503, 504)),
        (HomeAssistantButton, b"502 Error\r\n\r\n"),
        (Redfish, b"503 Error\r\n\r\n"),
        (Proxmox, b"599 Error\r\n\r\n"),
        (Shelly, b"302 Moved\r\nLocation: /\r\n\r\n"),
        (Redfish, b"303 Moved\r\nLocation: /\r\n\r\n"),
        (HomeAssistantButton, b"307 Moved\r\nLocation: /\r\n\r\n"),
        (EspHomeButton, b"200 OK\r\nContent-Length: 100\r\n\r\n{"),
        (EspHomeButton, b"200 OK\r\nContent-Encoding: gzip\r\n\r\nnot gzip"),
        (HomeAssistantButton, b"200 OK\r\n\r\n" + b"x" * 400_000),
    ],
    indirect=["device"],
    ids=lambda value: f"{value[:3].decode()}-{len(value)}" if isinstance(value, bytes) else value.__name__,
)
def test_http_reply_that_is_no_explicit_rejection_leaves_the_result_open(runner, device, actions, few_polls, reply):
    device.machine.ignores_commands, device.command_reply = True, b"HTTP/1.1 " + reply
    assert runner.switch(device, actions[0]) is ExitCode.UNCONFIRMED, runner.messages
    assert len(device.commands()) == 1 or not device.has_button


# pyghmi has a fixed login timeout, which the driver works around. test_ipmi.py covers that.
@devices_with(Fault.SLOW, without={IpmiBmc, *SAME_DRIVER})
def test_time_for_an_answer_comes_from_the_job(runner, device, actions, limit_requests, monkeypatch):
    """The next test takes too long for CI. This one shows that no fixed timeout applies instead of the Job's."""
    monkeypatch.setattr(switching, "INITIAL_READ_TIMEOUT", 0)
    limit_requests(0.05)
    device.delays = itertools.repeat(1.5)
    assert runner.switch(device, actions[0]) is ExitCode.CONNECTION, runner.messages
    assert device.commands() == []


@devices_with(Fault.SLOW, without=SAME_CLIENT)
@pytest.mark.exhaustive
def test_answer_after_more_than_20_seconds_is_accepted(runner, device, actions, monkeypatch):
    if device.transport == "tcp":  # A second attempt would get a fast answer. Over UDP, the proxy holds that back too.
        monkeypatch.setattr(switching, "INITIAL_READ_TIMEOUT", 0)
    device.delays = iter([22])
    assert runner.switch(device, actions[0]) is ExitCode.DONE, runner.messages


@devices_with(Fault.OUTAGE, without=SAME_DRIVER)
def test_device_that_is_unreachable_at_first_is_tried_again(runner, device, actions):
    device.failures = 2
    assert runner.switch(device, actions[0]) is ExitCode.DONE, runner.messages
    assert device.commands() == actions[:1]


@pytest.mark.slow
@devices_with(Fault.BUSY)
def test_command_is_repeated_while_the_device_is_busy(runner, device, actions, few_polls):
    device.machine.busy_commands = FOREVER
    assert runner.switch(device, actions[0]) is ExitCode.REJECTED, runner.messages
    for action in actions:
        device.machine.busy_commands = 3
        assert runner.switch(device, action) is ExitCode.DONE, runner.messages
    assert device.commands() == actions


@pytest.mark.slow
@devices_with(Fault.BUSY, base=HttpDevice, without=SAME_DRIVER)
@pytest.mark.matrix
def test_each_http_request_is_repeated_after_its_retry_after(runner, device, actions):
    """Every request of a Job is refused in turn: discovery, login, state, command and confirmation."""
    for number in itertools.count():
        device.machine.on = device.off_only
        times = device.refuse_request(number, runner.clock, status=429, retry_after=40)
        assert runner.switch(device, actions[0]) is ExitCode.DONE, (number, runner.messages)
        assert device.commands() == actions[:1] * (number + 1)
        if len(times) <= number + 1:
            break
        assert times[number + 1] - times[number] >= 40 or "already" in runner.messages[-1], number


@devices_with(without=SAME_DRIVER)
def test_malformed_secret_value_is_named_but_not_shown(runner, device, actions):
    for key, (problem, value) in itertools.product(device.secrets, MALFORMED_VALUES.items()):
        code = runner.switch(device, PowerAction.QUERY, {**device.secrets, key: value})
        if (device.driver, key, value.strip()) == ("plug", "username", ""):
            assert code is ExitCode.DONE, "a plug has a default user"
            continue
        assert code is ExitCode.SETTING, (key, problem, runner.messages[-1])
        assert key in runner.messages[-1], problem
        assert 'Secret "device"' in runner.messages[-1]
        assert "hunter" not in runner.messages[-1]


@devices_with(without=SAME_DRIVER)
def test_secret_value_outside_latin_1_is_sent_or_named(runner, device, actions, monkeypatch, limit_requests):
    monkeypatch.setattr(switching, "INITIAL_READ_TIMEOUT", 0)
    limit_requests(1)  # An SNMP agent does not answer a wrong community.
    for key in device.secrets:
        code = runner.switch(device, PowerAction.QUERY, {**device.secrets, key: "пароль-hunter2"})
        assert code is not ExitCode.DONE
        assert key in runner.messages[-1] or (code is not ExitCode.SETTING and "Secret" in runner.messages[-1]), key


@pytest.mark.parametrize(
    ("passphrase", "code"), [("hunter2", ExitCode.DONE), ("hunter3", ExitCode.SETTING), ("", ExitCode.SETTING)]
)
def test_encrypted_ssh_key_needs_its_passphrase(runner, tmp_path, passphrase, code):
    with SshMachine(tmp_path) as device:
        key = asyncssh.import_private_key(device.secrets["ssh-privatekey"])
        encrypted = key.export_private_key("openssh", "hunter2", rounds=1, ignore_few_rounds=True).decode()
        assert runner.switch(device, PowerAction.QUERY, {"ssh-privatekey": encrypted, "passphrase": passphrase}) is code
    assert code is ExitCode.DONE or 'of Secret "device" is not a private key, or its passphrase' in runner.messages[-1]
