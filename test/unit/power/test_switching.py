"""Retries, confirmation and forced power-off, which all drivers share."""

import pytest

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    NotSupportedError,
    PowerState,
    StoppedError,
    UnconfirmedError,
    UnreachableError,
)
from homelab_autoscaler.power.switching import ForceOffPolicy, PowerSwitcher

DEADLINE = 290.0


def power_on(device):
    return PowerSwitcher(device, DEADLINE).power_on(ForceOffPolicy())


def power_off(device, **policy):
    return PowerSwitcher(device, DEADLINE).power_off(ForceOffPolicy(**policy))


def test_power_on_sends_one_command_and_polls_until_it_takes_effect(device):
    device.follows["on"] = 40.0
    assert "went on, as its device says, after 4" in power_on(device)
    assert device.commands() == ["on"]


def test_no_command_is_sent_if_the_machine_is_in_the_target_state(device):
    assert "off already" in power_off(device)
    device.power = PowerState.ON
    assert "on already" in power_on(device)
    assert device.ledger == []


def test_accepted_command_without_effect_is_unconfirmed(device):
    device.follows["on"] = None
    with pytest.raises(UnconfirmedError, match="still says off after 2"):
        power_on(device)
    assert device.context.command_sent


def test_rejected_command_succeeds_only_if_a_new_read_shows_the_target_state(device):
    device.errors["on"] = CommandRejectedError("already")
    with pytest.raises(CommandRejectedError, match="already"):
        power_on(device)
    assert not device.context.command_sent

    device.told = [PowerState.OFF, PowerState.ON]
    assert "is on already" in power_on(device)


def test_command_is_retried_while_the_device_is_busy(device):
    device.errors["on"] = [BusyError("still going off")] * 5
    assert "went on" in power_on(device)
    assert device.commands() == ["on"]


def test_initial_read_is_retried_for_a_limited_time(device, connect_error):
    device.errors["read"] = [connect_error] * 4
    assert "went on" in power_on(device)
    device = type(device)()
    device.errors["read"] = connect_error
    with pytest.raises(ConnectError):
        power_on(device)
    assert device.ledger == []
    assert not device.context.command_sent


def test_power_off_is_not_forced_by_default(device):
    device.power, device.follows["off"] = PowerState.ON, None
    with pytest.raises(UnconfirmedError, match="still says on"):
        power_off(device)
    assert device.commands() == ["off"]


def test_power_off_is_forced_after_the_grace_period(device):
    device.power, device.follows["off"] = PowerState.ON, None
    assert "was cut" in power_off(device, after_seconds=60.0)
    (_, requested_at), (_, forced_at) = device.ledger
    assert device.commands() == ["off", "cut"]
    assert 60.0 <= forced_at - requested_at < 64.0


def test_power_off_is_not_forced_while_the_device_is_unreachable(device, connect_error):
    device.power = PowerState.ON
    device.errors["read"] = [None, *[connect_error] * 500]
    with pytest.raises(UnconfirmedError, match="answers no more"):
        power_off(device, after_seconds=10.0)
    assert device.commands() == ["off"]


def test_unsupported_shutdown_falls_back_to_force_off_only_if_allowed(device):
    device.power = PowerState.ON
    device.errors["off"] = NotSupportedError("knows no GracefulShutdown")
    with pytest.raises(NotSupportedError):
        power_off(device, after_seconds=10.0)
    assert device.ledger == []
    assert "went off" in power_off(device, if_unsupported=True)
    assert device.commands() == ["cut"]


def test_host_that_never_responded_is_not_reported_as_off(device):
    device.power = PowerState.NO_RESPONSE
    with pytest.raises(UnreachableError):
        power_off(device)
    assert device.ledger == []


def test_no_response_means_off_only_if_the_driver_contacts_the_machine_itself(device):
    device.power, device.no_response_means_off = PowerState.ON, True
    device._take = lambda *_: setattr(device, "power", PowerState.NO_RESPONSE)
    assert "fell silent" in power_off(device)
    device.power, device.no_response_means_off = PowerState.ON, False
    with pytest.raises(UnconfirmedError):
        power_off(device)


def test_message_explains_when_the_device_cannot_report_the_state(device):
    device.power = PowerState.UNKNOWN
    assert "no way to show it" in power_on(device)


@pytest.mark.parametrize("end_at", [0.0, 30.0])
def test_no_command_is_sent_after_termination_is_requested(device, end_at):
    device.power, device.follows["off"] = PowerState.ON, None
    device.time.end_at = end_at
    with pytest.raises(StoppedError):
        power_off(device, after_seconds=60.0)
    assert device.commands() == (["off"] if end_at else [])


def test_command_without_a_response_is_confirmed_by_polling_and_not_repeated(device):
    device._take = lambda command, power: device.ledger.append((command, 0)) or device.tell(power)

    def tell(power):
        device.power = power
        raise UnconfirmedError("no answer")

    device.tell = tell
    assert "went on" in power_on(device)
    assert device.commands() == ["on"]


def test_failure_reported_by_the_device_stops_polling(device):
    device.follows["on"] = None
    device.errors["read"] = [None, CommandFailedError("the disk is missing")]
    with pytest.raises(CommandFailedError, match="disk"):
        power_on(device)
    assert device.time.now < 10


def test_failed_shutdown_is_forced_after_the_grace_period(device):
    device.power, device.follows["off"] = PowerState.ON, None
    device.errors["read"] = [None, CommandFailedError("the guest does not answer")]
    assert "was cut" in power_off(device, after_seconds=60.0)
    assert device.commands() == ["off", "cut"]


def test_credential_errors_during_shutdown_are_ignored(device):
    device.power = PowerState.ON
    device.errors["read"] = [None, CredentialsError("no logins now")]
    assert "went off" in power_off(device)


@pytest.mark.parametrize(
    ("operation", "error", "deadline", "end"),
    [
        ("read", ConnectError, 400, 130.5),
        ("read", BusyError, 109.5, 109.5),
        ("on", BusyError, 400, 160.5),
        ("on", BusyError, 109.5, 109.5),
        ("on", ConnectError, 400, 160.5),
        ("on", ConnectError, 109.5, 109.5),
        ("on", CommandRejectedError, 400, 100),
        ("on", CommandFailedError, 400, 100),
    ],
)
def test_only_temporary_errors_are_retried_and_not_past_the_deadline(device, operation, error, deadline, end):
    device.time.now, device.errors[operation] = 100, error("failed")
    with pytest.raises(error, match=r"^failed$"):
        PowerSwitcher(device, deadline).power_on(ForceOffPolicy())
    assert device.time.now == end


@pytest.mark.parametrize(("deadline", "end"), [(400, 30.5), (9.5, 9.5)])
def test_unresponsive_host_is_polled_for_30_seconds_or_until_the_deadline(device, deadline, end):
    device.power = PowerState.NO_RESPONSE
    with pytest.raises(UnreachableError, match="nobody answered for 30 s"):
        PowerSwitcher(device, deadline).power_off(ForceOffPolicy())
    assert device.time.now == end


@pytest.mark.parametrize(("after", "forced_at", "seconds"), [(9.5, 109.5, 12), (10, 112.5, 16)])
def test_power_off_is_forced_at_the_first_poll_after_the_grace_period(device, after, forced_at, seconds):
    device.time.now, device.power, device.follows["off"] = 100, PowerState.ON, None
    assert power_off(device, after_seconds=after) == f"was cut, as its device says, after {seconds} s"
    assert device.ledger == [("off", 100), ("cut", forced_at)]


@pytest.mark.parametrize(("after", "what"), [(None, "took the command to go off"), (1, "was cut")])
def test_timeout_message_names_the_last_command_and_the_time_waited(device, after, what):
    device.time.now, device.power, device.follows = 100, PowerState.ON, {"off": None, "cut": None}
    with pytest.raises(UnconfirmedError, match=f"^the machine {what}, and its device still says on after 10 s"):
        PowerSwitcher(device, 109.5).power_off(ForceOffPolicy(after_seconds=after))


def test_host_counts_as_off_only_after_ten_seconds_without_any_response(device):
    device.time.now, device.power, device.follows["off"], device.no_response_means_off = (
        100,
        PowerState.NO_RESPONSE,
        None,
        True,
    )
    device.told = [PowerState.ON, PowerState.ON, PowerState.NO_RESPONSE, PowerState.ON]
    assert power_off(device) == "took the command and fell silent after 6 s"
    assert device.time.now == 115.5


@pytest.mark.parametrize(("power", "proven"), [(PowerState.OFF, True), (PowerState.UNKNOWN, False)])
def test_result_is_confirmed_only_if_the_device_reports_it(device, power, proven):
    device.power, switcher = power, PowerSwitcher(device, DEADLINE)
    switcher.power_on(ForceOffPolicy())
    assert switcher.confirmed is proven
