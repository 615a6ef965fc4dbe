import pytest

from homelab_autoscaler.power.driver import (
    BusyError,
    ConnectError,
    CredentialsError,
    FailedError,
    NobodyError,
    NotSupportedError,
    RefusedError,
    Says,
    StoppedError,
    UnprovenError,
)
from homelab_autoscaler.power.switching import Cutting, Switching

LIMIT = 290.0


def on(device):
    return Switching(device, LIMIT).on(Cutting())


def off(device, **cutting):
    return Switching(device, LIMIT).off(Cutting(**cutting))


def test_a_machine_is_told_once_and_looked_at_until_it_is_on(device):
    device.follows["on"] = 40.0
    assert "went on, as its device says, after 4" in on(device)
    assert device.commands() == ["on"]


def test_a_machine_that_is_there_is_told_nothing(device):
    assert "off already" in off(device)
    device.power = Says.ON
    assert "on already" in on(device)
    assert device.ledger == []


def test_a_device_that_accepts_and_does_nothing_is_no_proof(device):
    device.follows["on"] = None
    with pytest.raises(UnprovenError, match="still says off after 2"):
        on(device)
    assert device.tools.sent


def test_a_refusal_of_what_is_so_already_counts_only_by_a_fresh_answer(device):
    device.errors["on"] = RefusedError("already")
    with pytest.raises(RefusedError, match="already"):
        on(device)
    assert not device.tools.sent

    device.told = [Says.OFF, Says.ON]
    assert "is on already" in on(device)


def test_a_busy_device_is_told_again(device):
    device.errors["on"] = [BusyError("still going off")] * 5
    assert "went on" in on(device)
    assert device.commands() == ["on"]


def test_a_device_that_does_not_answer_is_asked_for_a_while(device, silent):
    device.errors["read"] = [silent] * 4
    assert "went on" in on(device)
    device = type(device)()
    device.errors["read"] = silent
    with pytest.raises(ConnectError):
        on(device)
    assert device.ledger == []
    assert not device.tools.sent


def test_a_machine_is_never_cut_unless_the_slot_says_so(device):
    device.power, device.follows["off"] = Says.ON, None
    with pytest.raises(UnprovenError, match="still says on"):
        off(device)
    assert device.commands() == ["off"]


def test_a_machine_that_stays_is_cut_when_its_time_is_over(device):
    device.power, device.follows["off"] = Says.ON, None
    assert "was cut" in off(device, after=60.0)
    (_, told), (_, cut) = device.ledger
    assert device.commands() == ["off", "cut"]
    assert 60.0 <= cut - told < 64.0


def test_a_machine_whose_device_went_silent_is_not_cut(device, silent):
    device.power = Says.ON
    device.errors["read"] = [None, *[silent] * 500]
    with pytest.raises(UnprovenError, match="answers no more"):
        off(device, after=10.0)
    assert device.commands() == ["off"]


def test_a_device_that_cannot_ask_cuts_only_where_the_slot_says_so(device):
    device.power = Says.ON
    device.errors["off"] = NotSupportedError("knows no GracefulShutdown")
    with pytest.raises(NotSupportedError):
        off(device, after=10.0)
    assert device.ledger == []
    assert "went off" in off(device, unasked=True)
    assert device.commands() == ["cut"]


def test_a_host_that_was_silent_from_the_start_proves_nothing(device):
    device.power = Says.SILENT
    with pytest.raises(NobodyError):
        off(device)
    assert device.ledger == []


def test_silence_after_an_accepted_command_is_off_only_where_the_machine_itself_is_asked(device):
    device.power, device.silence_proves = Says.ON, True
    device._take = lambda *_: setattr(device, "power", Says.SILENT)
    assert "fell silent" in off(device)
    device.power, device.silence_proves = Says.ON, False
    with pytest.raises(UnprovenError):
        off(device)


def test_what_cannot_be_shown_is_said(device):
    device.power = Says.UNKNOWN
    assert "no way to show it" in on(device)


@pytest.mark.parametrize("end_at", [0.0, 30.0])
def test_a_job_that_is_asked_to_end_sends_nothing_more(device, end_at):
    device.power, device.follows["off"] = Says.ON, None
    device.time.end_at = end_at
    with pytest.raises(StoppedError):
        off(device, after=60.0)
    assert device.commands() == (["off"] if end_at else [])


def test_a_command_without_an_answer_is_looked_after_and_not_repeated(device):
    device._take = lambda command, power: device.ledger.append((command, 0)) or device.tell(power)

    def tell(power):
        device.power = power
        raise UnprovenError("no answer")

    device.tell = tell
    assert "went on" in on(device)
    assert device.commands() == ["on"]


def test_a_device_that_says_it_failed_ends_the_wait(device):
    device.follows["on"] = None
    device.errors["read"] = [None, FailedError("the disk is missing")]
    with pytest.raises(FailedError, match="disk"):
        on(device)
    assert device.time.now < 10


def test_a_system_that_refused_to_go_is_cut_in_its_time(device):
    device.power, device.follows["off"] = Says.ON, None
    device.errors["read"] = [None, FailedError("the guest does not answer")]
    assert "was cut" in off(device, after=60.0)
    assert device.commands() == ["off", "cut"]


def test_credentials_that_were_good_may_be_refused_while_a_system_goes(device):
    device.power = Says.ON
    device.errors["read"] = [None, CredentialsError("no logins now")]
    assert "went off" in off(device)


@pytest.mark.parametrize(
    ("operation", "error", "deadline", "end"),
    [
        ("read", ConnectError, 400, 130.5),
        ("read", BusyError, 109.5, 109.5),
        ("on", BusyError, 400, 160.5),
        ("on", BusyError, 109.5, 109.5),
        ("on", ConnectError, 400, 160.5),
        ("on", ConnectError, 109.5, 109.5),
        ("on", RefusedError, 400, 100),
        ("on", FailedError, 400, 100),
    ],
)
def test_only_temporary_errors_are_retried_and_not_past_the_deadline(device, operation, error, deadline, end):
    device.time.now, device.errors[operation] = 100, error("failed")
    with pytest.raises(error, match=r"^failed$"):
        Switching(device, deadline).on(Cutting())
    assert device.time.now == end


@pytest.mark.parametrize(("deadline", "end"), [(400, 30.5), (9.5, 9.5)])
def test_silent_host_is_polled_for_30_seconds_or_until_the_deadline(device, deadline, end):
    device.power = Says.SILENT
    with pytest.raises(NobodyError, match="nobody answered for 30 s"):
        Switching(device, deadline).off(Cutting())
    assert device.time.now == end


@pytest.mark.parametrize(("after", "forced_at", "seconds"), [(9.5, 109.5, 12), (10, 112.5, 16)])
def test_power_off_is_forced_at_the_first_poll_after_the_grace_period(device, after, forced_at, seconds):
    device.time.now, device.power, device.follows["off"] = 100, Says.ON, None
    assert off(device, after=after) == f"was cut, as its device says, after {seconds} s"
    assert device.ledger == [("off", 100), ("cut", forced_at)]


@pytest.mark.parametrize(("after", "what"), [(None, "took the command to go off"), (1, "was cut")])
def test_timeout_message_names_the_last_command_and_the_time_waited(device, after, what):
    device.time.now, device.power, device.follows = 100, Says.ON, {"off": None, "cut": None}
    with pytest.raises(UnprovenError, match=f"^the machine {what}, and its device still says on after 10 s"):
        Switching(device, 109.5).off(Cutting(after=after))


def test_only_ten_seconds_of_uninterrupted_silence_count_as_off(device):
    device.time.now, device.power, device.follows["off"], device.silence_proves = 100, Says.SILENT, None, True
    device.told = [Says.ON, Says.ON, Says.SILENT, Says.ON]
    assert off(device) == "took the command and fell silent after 6 s"
    assert device.time.now == 115.5


@pytest.mark.parametrize(("power", "proven"), [(Says.OFF, True), (Says.UNKNOWN, False)])
def test_result_is_proven_only_if_the_device_reports_it(device, power, proven):
    device.power, switching = power, Switching(device, LIMIT)
    switching.on(Cutting())
    assert switching.proven is proven
