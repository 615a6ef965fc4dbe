"""Retries, confirmation and forced power-off, which all drivers share."""

import socket

import pytest

from homelab_api.drivers import GracefulShutdownSettings
from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    NotSupportedError,
    StoppedError,
    UnconfirmedError,
    UnreachableError,
)
from homelab_autoscaler.power.evidence import Evidence, ForceOffPolicy
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.power.switching import PowerSwitcher

DEADLINE = 290.0
SETTLING = [None] * 3
"""No error for the three reads in which the initial state settles."""


def power_on(device):
    return PowerSwitcher(device, DEADLINE).power_on(ForceOffPolicy())


def power_off(device, **policy):
    return PowerSwitcher(device, DEADLINE).power_off(ForceOffPolicy(**policy))


def test_power_on_sends_one_command_and_polls_until_it_takes_effect(device):
    device.delays["on"] = 40.0
    assert "powered on after 4" in power_on(device)
    assert device.commands() == ["on"]


def test_no_command_is_sent_if_the_machine_is_in_the_target_state(device):
    assert "already off" in power_off(device)
    device.power = DeviceState.ON
    assert "already on" in power_on(device)
    assert device.command_log == []


def test_accepted_command_without_effect_is_unconfirmed(device):
    device.delays["on"] = None
    with pytest.raises(UnconfirmedError, match="still off 2"):
        power_on(device)
    assert device.context.command_sent


def test_rejected_command_counts_as_sent_only_if_the_state_changes(device):
    device.errors["on"] = CommandRejectedError("already")
    with pytest.raises(CommandRejectedError, match="already"):
        power_on(device)
    assert not device.context.command_sent

    device.scripted_reads = [DeviceState.OFF] * 4
    device.power = DeviceState.ON
    assert "powered on" in power_on(device)
    assert device.context.command_sent


def test_command_is_retried_while_the_device_is_busy(device):
    device.errors["on"] = [BusyError("still going off")] * 5
    assert "powered on" in power_on(device)
    assert device.commands() == ["on"]


def test_initial_read_is_retried_for_a_limited_time(device, connect_error):
    device.errors["read"] = [connect_error] * 4
    assert "powered on" in power_on(device)
    device = type(device)()
    device.errors["read"] = connect_error
    with pytest.raises(ConnectError):
        power_on(device)
    assert device.command_log == []
    assert not device.context.command_sent


def test_power_off_is_not_forced_by_default(device):
    device.power = DeviceState.ON
    device.delays["off"] = None
    with pytest.raises(UnconfirmedError, match="still on"):
        power_off(device)
    assert device.commands() == ["off"]


def test_power_off_is_forced_after_the_grace_period(device):
    device.power = DeviceState.ON
    device.delays["off"] = None
    assert "was forced off" in power_off(device, after_seconds=60.0)
    (_, requested_at), (_, forced_at) = device.command_log
    assert device.commands() == ["off", "force_off"]
    assert 60.0 <= forced_at - requested_at < 64.0


@pytest.mark.parametrize(("answer_after", "hung_reads"), [(0, 1), (25, 0)], ids=["one read hangs", "reads become slow"])
def test_late_answers_do_not_use_up_the_time_for_a_forced_power_off(device, connect_error, answer_after, hung_reads):
    device.power = DeviceState.ON
    device.delays["off"] = None
    read, delays = device.read, [DEADLINE] * hung_reads

    def read_late():
        if device.commands() == ["off"]:
            delay, timeout = delays.pop() if delays else answer_after, device.context.request_timeout()
            device.time.wait(min(delay, timeout))
            if delay > timeout:
                raise connect_error
        return read()

    device.read = read_late
    assert "was forced off" in power_off(device, after_seconds=30.0)
    assert device.command_log[-1][1] < 60


def test_power_off_is_not_forced_while_the_device_is_unreachable(device, connect_error):
    device.power = DeviceState.ON
    device.errors["read"] = [*SETTLING, *[connect_error] * 500]
    with pytest.raises(UnconfirmedError, match="not responding"):
        power_off(device, after_seconds=10.0)
    assert device.commands() == ["off"]


def test_unsupported_shutdown_falls_back_to_force_off_only_if_allowed(device):
    device.power = DeviceState.ON
    device.errors["off"] = NotSupportedError("does not support GracefulShutdown")
    with pytest.raises(NotSupportedError):
        power_off(device, after_seconds=10.0)
    assert device.command_log == []
    assert "powered off" in power_off(device, if_unsupported=True)
    assert device.commands() == ["force_off"]


def test_host_that_never_responded_is_not_reported_as_off(device):
    device.power = DeviceState.NO_RESPONSE
    with pytest.raises(UnreachableError):
        power_off(device)
    assert device.command_log == []


def test_no_response_means_off_only_if_the_driver_contacts_the_machine_itself(device):
    device.power = DeviceState.ON
    device.no_response_means_off = True
    device._accept = lambda *_: setattr(device, "power", DeviceState.NO_RESPONSE)
    assert "stopped responding" in power_off(device)
    device.power = DeviceState.ON
    device.no_response_means_off = False
    with pytest.raises(UnconfirmedError):
        power_off(device)


def test_message_explains_when_the_device_cannot_report_the_state(device):
    device.power = DeviceState.NOT_REPORTED
    assert "cannot confirm the result" in power_on(device)


@pytest.mark.parametrize("end_at", [0.0, 30.0])
def test_no_command_is_sent_after_termination_is_requested(device, end_at):
    device.power = DeviceState.ON
    device.delays["off"] = None
    device.time.end_at = end_at
    with pytest.raises(StoppedError):
        power_off(device, after_seconds=60.0)
    assert device.commands() == (["off"] if end_at else [])


def test_command_without_a_response_is_confirmed_by_polling_and_not_repeated(device):
    def accept_without_response(command, power):
        device.command_log.append((command, 0))
        device.power = power
        raise UnconfirmedError("no answer")

    device._accept = accept_without_response
    assert "powered on" in power_on(device)
    assert device.commands() == ["on"]


def test_failure_reported_by_the_device_stops_polling(device):
    device.delays["on"] = None
    device.errors["read"] = [*SETTLING, CommandFailedError("the disk is missing")]
    with pytest.raises(CommandFailedError, match="disk"):
        power_on(device)
    assert device.time.now < 10


def test_failed_shutdown_is_forced_after_the_grace_period(device):
    device.power = DeviceState.ON
    device.delays["off"] = None
    device.errors["read"] = [*SETTLING, CommandFailedError("the guest does not answer")]
    assert "was forced off" in power_off(device, after_seconds=60.0)
    assert device.commands() == ["off", "force_off"]


def test_credential_errors_during_shutdown_are_ignored(device):
    device.power = DeviceState.ON
    device.errors["read"] = [*SETTLING, CredentialsError("no logins now")]
    assert "powered off" in power_off(device)


@pytest.mark.parametrize(
    ("operation", "error", "deadline", "gives_up_at"),
    [
        ("read", ConnectError, 400, 130.5),
        ("read", BusyError, 109.5, 109.5),
        ("on", BusyError, 400, 402),
        ("on", BusyError, 109.5, 111),
        ("on", ConnectError, 400, 402),
        ("on", ConnectError, 109.5, 111),
        ("on", CommandRejectedError, 400, 111.5),
        ("on", CommandFailedError, 400, 101.5),
    ],
)
def test_only_temporary_errors_are_retried_and_not_past_the_deadline(device, operation, error, deadline, gives_up_at):
    """Starting at 100, an unreachable device is tried for 30 s. Once it has answered, the deadline applies."""
    device.time.now = 100
    device.errors[operation] = error("failed")
    with pytest.raises(error, match=r"^failed$"):
        PowerSwitcher(device, deadline).power_on(ForceOffPolicy())
    assert device.time.now == gives_up_at


@pytest.mark.parametrize(("deadline", "gives_up_at"), [(400, 30.5), (9.5, 9.5)])
def test_unresponsive_host_is_polled_for_30_seconds_or_until_the_deadline(device, deadline, gives_up_at):
    device.power = DeviceState.NO_RESPONSE
    with pytest.raises(UnreachableError, match="did not respond for 30s"):
        PowerSwitcher(device, deadline).power_off(ForceOffPolicy())
    assert device.time.now == gives_up_at


@pytest.mark.parametrize(("after", "forced_at", "seconds"), [(9.5, 111, 12), (10, 114, 16)])
def test_power_off_is_forced_at_the_first_poll_after_the_grace_period(device, after, forced_at, seconds):
    device.time.now = 100
    device.power = DeviceState.ON
    device.delays["off"] = None
    assert power_off(device, after_seconds=after) == f"the machine was forced off after {seconds}s"
    assert device.command_log == [("off", 101.5), ("force_off", forced_at)]


@pytest.mark.parametrize(("after", "last_command"), [(None, "power-off"), (1, "forced power-off")])
def test_timeout_message_names_the_last_command_and_the_time_waited(device, after, last_command):
    device.time.now = 100
    device.power = DeviceState.ON
    device.delays = {"off": None, "force_off": None}
    with pytest.raises(UnconfirmedError, match=f"^the machine is still on 10s after the {last_command} command"):
        PowerSwitcher(device, 109.5).power_off(ForceOffPolicy(after_seconds=after))


def test_host_counts_as_off_only_after_ten_seconds_without_any_response(device):
    device.time.now = 100
    device.power = DeviceState.NO_RESPONSE
    device.delays["off"] = None
    device.no_response_means_off = True
    device.scripted_reads = [*[DeviceState.ON] * 4, DeviceState.NO_RESPONSE, DeviceState.ON]
    assert power_off(device) == "the machine stopped responding 2s after the command"
    assert device.time.now >= 113


@pytest.mark.parametrize(("power", "confirmed"), [(DeviceState.OFF, True), (DeviceState.NOT_REPORTED, False)])
def test_result_is_confirmed_only_if_the_device_reports_it(device, power, confirmed):
    device.power = power
    switcher = PowerSwitcher(device, DEADLINE)
    switcher.power_on(ForceOffPolicy())
    assert switcher.confirmed is confirmed


def test_hanging_step_leaves_the_next_step_enough_time_to_force_power_off(device, monkeypatch):
    device.power = DeviceState.ON
    device.delays["off"] = None

    def driver_type(*_):
        return device

    driver_type.model = GracefulShutdownSettings
    monkeypatch.setattr(run, "driver_class", lambda *_: driver_type)
    steps = (DriverStep("ssh", {}), DriverStep("redfish", {"hardAfterSeconds": 120}))
    code, _ = run.execute_request(PowerRequest(PowerAction.OFF, steps, timeout_seconds=300), device.context)
    assert code is ExitCode.DONE
    assert device.commands() == ["off", "off", "force_off"]


def test_state_that_keeps_changing_is_never_acted_on(device):
    device.scripted_reads = [DeviceState.ON, DeviceState.ON, DeviceState.OFF] * 500
    with pytest.raises(BusyError, match="has not settled"):
        power_off(device)
    assert device.command_log == []


def test_paused_machine_is_neither_on_nor_off(device):
    for switch in (power_on, power_off):
        device.power = DeviceState.PAUSED
        switch(device)
    assert device.commands() == ["on", "off"]


@pytest.mark.parametrize("state", [DeviceState.POWERING_OFF, DeviceState.UNKNOWN, DeviceState.PAUSED])
def test_power_off_is_forced_in_any_state_that_is_not_off_and_repeated_while_busy(device, state):
    device.scripted_reads = [DeviceState.ON] * 3
    device.power, device.delays["off"] = state, None
    device.errors["force_off"] = [BusyError("busy"), ConnectError("lost"), BusyError("busy")]
    assert "was forced off" in power_off(device, after_seconds=30)
    assert device.commands() == ["off", "force_off"]


def test_power_off_is_not_forced_if_no_shutdown_is_known_to_have_arrived(device):
    device.power = DeviceState.ON
    device.errors["off"] = UnconfirmedError("HTTP 502")
    with pytest.raises(UnconfirmedError, match="HTTP 502"):
        power_off(device, after_seconds=10)
    assert device.command_log == []


def test_unknown_result_is_not_a_success_if_the_device_cannot_report_the_state(device):
    device.power = DeviceState.NOT_REPORTED
    device.errors["on"] = [UnconfirmedError("HTTP 504")]
    with pytest.raises(UnconfirmedError, match="HTTP 504"):
        power_on(device)
    assert device.command_log == []


def test_no_response_after_a_rejected_shutdown_does_not_count_as_off(device):
    device.no_response_means_off = True
    device.scripted_reads, device.power = [DeviceState.ON] * 3, DeviceState.NO_RESPONSE
    device.errors["off"] = CommandRejectedError("a password is required")
    with pytest.raises(CommandRejectedError, match="password"):
        power_off(device)
    assert device.context.command_sent


@pytest.mark.parametrize("state", [DeviceState.UNKNOWN, DeviceState.NOT_REPORTED])
def test_toggle_is_not_sent_unless_the_state_is_known(device, state):
    device.power = state
    device.is_toggle = lambda _: True
    with pytest.raises(CommandRejectedError, match="was not pressed"):
        power_on(device)
    assert device.command_log == []


def test_button_is_not_pressed_to_start_a_machine_that_accepts_connections(device):
    device.is_toggle = lambda _: True
    with socket.create_server(("127.0.0.1", 0)) as sshd:
        switcher = PowerSwitcher(device, 100, Evidence(device.context, machine_ports=[sshd.getsockname()]))
        with pytest.raises(CommandRejectedError, match="accepts connections"):
            switcher.power_on(ForceOffPolicy())
    assert device.command_log == []


@pytest.mark.parametrize(("lagging_reads", "commands"), [(12, []), (100, ["off"])])
def test_button_is_pressed_only_after_the_previous_step_had_time_to_finish(device, lagging_reads, commands):
    device.is_toggle = lambda _: True
    device.scripted_reads = [DeviceState.ON] * lagging_reads
    evidence = Evidence(device.context)
    evidence.end_step("ssh", succeeded=True)
    PowerSwitcher(device, 400, evidence).power_off(ForceOffPolicy())
    assert device.commands() == commands


def test_command_can_teach_a_device_its_state_but_a_probe_fails_without_one(device):
    device.power = DeviceState.UNKNOWN
    with pytest.raises(BusyError, match="does not know"):
        PowerSwitcher(device, 100).read_state(ForceOffPolicy())
    assert "powered on" in power_on(device)


def test_request_may_take_most_of_the_remaining_time(device):
    PowerSwitcher(device, 400)
    assert device.context.request_timeout() == 300
    device.time.now = 400
    assert device.context.request_timeout() == 2
