"""The Intel AMT driver against a stand-in that validates every request."""

import pytest
from devices import amt
from devices.amt import Amt
from devices.scripted import ScriptedServer
from devices.ssh import SshMachine
from driver_pages import PageSlot

from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

ON, FORCE_OFF, GRACEFUL_OFF = 2, 8, 12
STATUS = "CIM_AssociatedPowerManagementService"


@pytest.fixture
def pc(tmp_path):
    with Amt(tmp_path) as device:
        yield device


@pytest.mark.exhaustive
def test_documented_slot_powers_on_with_amt_and_shuts_down_with_ssh(runner, pc, tmp_path):
    slot = PageSlot("amt.md", "tiny-1")
    pc.has_lms = False
    assert slot.run(runner, PowerAction.ON, pc) is ExitCode.DONE, runner.messages
    with SshMachine(tmp_path) as host:
        code = slot.run(runner, PowerAction.OFF, host)
        assert (code, host.commands()) == (ExitCode.DONE, ["off"]), runner.messages
    assert pc.requested == [ON]


def test_documented_slot_shuts_down_gracefully_through_lms(runner, pc):
    for action in (PowerAction.ON, PowerAction.QUERY, PowerAction.OFF):
        assert PageSlot("amt.md", "tiny-2").run(runner, action, pc) is ExitCode.DONE, runner.messages
    assert pc.requested == [ON, GRACEFUL_OFF]


@pytest.mark.parametrize("settings", [{}, {"hardAfterSeconds": 10}])
def test_machine_without_lms_stays_on(runner, pc, settings):
    """https://github.com/sdague/amt/issues/21"""
    pc.machine.on, pc.has_lms = True, False
    assert runner.switch(pc, PowerAction.OFF, **settings) is ExitCode.REJECTED
    assert "Run Intel LMS" in runner.messages[-1]
    assert runner.switch(pc, PowerAction.QUERY) is ExitCode.DONE
    assert "no graceful shutdown" in runner.messages[-1]
    assert pc.requested == []


@pytest.mark.parametrize(("has_lms", "expected"), [(True, GRACEFUL_OFF), (False, FORCE_OFF)])
def test_hard_if_no_soft_removes_power_only_without_lms(runner, pc, has_lms, expected):
    pc.machine.on, pc.has_lms = True, has_lms
    assert runner.switch(pc, PowerAction.OFF, hardIfNoSoft=True) is ExitCode.DONE
    assert pc.requested == [expected]


def test_ignored_shutdown_is_forced_after_hard_after_seconds(runner, pc):
    pc.machine.on, pc.return_values = True, [0]
    assert runner.switch(pc, PowerAction.OFF, hardAfterSeconds=10) is ExitCode.DONE
    assert pc.requested == [GRACEFUL_OFF, FORCE_OFF]


@pytest.mark.slow
def test_kvm_session_blocks_the_shutdown_without_forcing_power_off(runner, pc):
    """https://github.com/Ylianst/MeshCentral/issues/4768"""
    pc.machine.on = pc.has_session = True
    assert runner.switch(pc, PowerAction.OFF, hardIfNoSoft=True) is ExitCode.REJECTED
    assert "Close any KVM" in runner.messages[-1]
    assert pc.requested == []
    pc.settle = lambda: setattr(pc, "has_session", False)
    assert runner.switch(pc, PowerAction.OFF, hardIfNoSoft=True) is ExitCode.DONE
    assert pc.requested == [GRACEFUL_OFF]


@pytest.mark.parametrize("state", [3, 4, 6, 7])
def test_power_on_wakes_a_machine_that_does_not_run(runner, pc, state):
    pc.state_while_off = state
    assert runner.switch(pc, PowerAction.ON) is ExitCode.DONE
    assert pc.commands() == ["on"]


@pytest.mark.parametrize(("state", "code"), [(4, ExitCode.REJECTED), (7, ExitCode.DONE)], ids=["asleep", "hibernating"])
def test_shutdown_never_removes_power_from_a_sleeping_machine(runner, pc, state, code):
    pc.state_while_off = state
    assert runner.switch(pc, PowerAction.OFF, hardIfNoSoft=True, hardAfterSeconds=10) is code
    assert pc.requested == []


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("value", "code", "is_repeated"),
    [
        *((value, ExitCode.REJECTED, True) for value in (2, 6, 4097, 4099)),
        *((value, ExitCode.REJECTED, False) for value in (1, 4, 5)),
        *((value, ExitCode.UNCONFIRMED, True) for value in (3, 32768, "")),
        (4096, ExitCode.UNCONFIRMED, False),
    ],
)
def test_return_value_decides_whether_the_command_is_repeated(runner, pc, value, code, is_repeated):
    pc.return_values = [value] * 1000
    assert runner.switch(pc, PowerAction.ON) is code, runner.messages
    assert (len(pc.requested) > 1) is is_repeated


@pytest.mark.parametrize(
    "challenge",
    [
        'Digest realm="{realm}", nonce="{nonce}",stale="{stale}",qop="auth-int, auth"',
        'Digest realm="{realm}"  nonce="{nonce}" stale="{stale}" qop="auth auth-int  auth"',
    ],
    ids=["space-in-qop", "no-commas"],
)
def test_login_accepts_unusual_challenges(runner, pc, challenge):
    """https://github.com/device-management-toolkit/rps/issues/779"""
    pc.challenge_format = challenge
    assert runner.switch(pc, PowerAction.ON) is ExitCode.DONE, runner.messages


def test_stale_nonce_is_not_reported_as_a_wrong_password(runner, pc):
    pc.stale_nonces = 3
    assert runner.switch(pc, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert pc.requested == [ON]


@pytest.mark.parametrize("path", ["/", "/wsman"])
def test_address_may_end_with_the_path_of_the_service(runner, pc, path):
    assert runner.switch(pc, PowerAction.ON, address=pc.address + path) is ExitCode.DONE, runner.messages


@pytest.mark.parametrize(("scheme", "port"), [("http", 16992), ("https", 16993)])
def test_port_defaults_to_that_of_amt(runner, pc, scheme, port):
    assert runner.switch(pc, PowerAction.QUERY, address=f"{scheme}://127.0.0.1") is ExitCode.CONNECTION
    assert f"127.0.0.1:{port}" in runner.messages[-1]


def with_prolog(prolog, state):
    return prolog + amt.envelope(f"<g:{STATUS}><g:PowerState>{state}</g:PowerState></g:{STATUS}>").partition("?>")[2]


@pytest.mark.parametrize(
    ("reply", "code"),
    [
        (with_prolog("", 8), ExitCode.DONE),
        (with_prolog('<!DOCTYPE a [<!ENTITY off "8">]>', "&off;"), ExitCode.REJECTED),
        (with_prolog("", " " * 20_000 + "8"), ExitCode.REJECTED),
        ((400, amt.fault("c:AccessDenied")), ExitCode.CREDENTIALS),
        ((401, "", ("WWW-Authenticate", "Digest")), ExitCode.CREDENTIALS),
    ],
    ids=["valid", "entity", "large", "access-denied", "empty-challenge"],
)
def test_only_a_plain_reply_shows_that_the_machine_is_off(runner, pc, reply, code):
    with ScriptedServer({"": reply}) as server:
        assert runner.switch(pc, PowerAction.OFF, address=server.address) is code, runner.messages
