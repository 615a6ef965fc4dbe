"""The Redfish driver against answers that vendors document or users reported."""

import pytest
from devices.http import Redfish
from driver_pages import PageSlot

from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

SYSTEMS, SYSTEM, RESET, TASK = "/redfish/v1/Systems", Redfish.path, f"{Redfish.path}/Actions/Reset", "/Tasks/1"


class Bmc(Redfish):
    """Answers with the entries of `replies[path]` first. Such an answer does not change the power state."""

    def __init__(self, folder):
        super().__init__(folder)
        self.replies = {}
        self.reset_types = []

    def answer(self, method, path, query, body):
        if path == RESET:
            self.reset_types.append(body["ResetType"])
        if self.replies.get(path):
            return self.replies[path].pop(0)
        return super().answer(method, path, query, body) if path.startswith(SYSTEMS) else (404, None)


@pytest.fixture
def bmc(tmp_path):
    with Bmc(tmp_path) as device:
        yield device


def error(**message):
    return 400, {"error": {"message": "See @Message.ExtendedInfo", "@Message.ExtendedInfo": [message]}}


def system(state, **action):
    return 200, {"PowerState": state, "Actions": {"#ComputerSystem.Reset": {"target": RESET, **action}}}


def test_documented_pikvm_slot_powers_the_machine_on_and_off(runner, bmc):
    bmc.path = f"{SYSTEMS}/0"
    for action in (PowerAction.ON, PowerAction.OFF):
        assert PageSlot("redfish.md", "nuc-1").run(runner, action, bmc) is ExitCode.DONE, runner.messages
    assert bmc.commands() == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("state", ["Unknown", "Reset", None, "Paused", "PoweringOn", "PoweringOff"])
def test_shutdown_is_not_confirmed_by_another_state_than_off(runner, bmc, state):
    bmc.replies = {SYSTEM: [system("On")] * 4 + [system(state)] * 1000, RESET: [(204, None)]}
    assert runner.switch(bmc, PowerAction.OFF) is ExitCode.UNCONFIRMED, runner.messages
    assert bmc.reset_types == ["GracefulShutdown"]


def test_paused_system_is_resumed(runner, bmc):
    bmc.machine.on = True
    bmc.replies = {SYSTEM: [system("Paused")] * 5, RESET: [(204, None)]}
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert bmc.reset_types == ["Resume"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "reply"),
    [
        (RESET, error(MessageId="iLO.2.14.InvalidOperationForSystemState")),
        (RESET, error(MessageID="iLO.0.10.InvalidOperationForSystemState")),
        (RESET, error(MessageId="iLO.2.14.UnableToModifyDuringSystemPOST")),
        (SYSTEMS, error(MessageId="IDRAC.1.6.SWC0700")),  # https://github.com/quadsproject/badfish/issues/129
        (SYSTEM, error(MessageId="IDRAC.2.8.SYS518")),
        (SYSTEM, error(MessageId="Other.1.0.X1", Message="The controller is not ready.")),
        (SYSTEMS, (200, {"Members": []})),  # https://github.com/redhat-performance/jetlag/pull/778
        (SYSTEMS, (200, {})),
        (SYSTEM, (200, None)),  # https://github.com/device-management-toolkit/console/pull/1051
    ],
)
def test_bmc_that_is_not_ready_is_asked_again(runner, bmc, path, reply):
    bmc.replies = {path: [reply] * 5}
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert bmc.commands() == ["on"]


def test_permanent_error_is_not_retried_and_is_explained(runner, bmc):
    bmc.replies = {RESET: [error(MessageId="OEM.1.0.LIC501", Message="No license.", Resolution="Import one.")]}
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.REJECTED
    assert "LIC501; No license" in runner.messages[-1]
    assert bmc.reset_types == ["On"]


@pytest.mark.exhaustive
def test_ilo_4_error_is_explained_by_its_arguments(runner, bmc):
    """https://github.com/goldyfruit/ansible-ilo/issues/1"""
    reply = error(MessageID="iLO.0.10.InvalidOperationForSystemState", MessageArgs=["Power is off"])
    bmc.replies = {RESET: [reply] * 1000}
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.REJECTED
    assert "InvalidOperationForSystemState; Power is off" in runner.messages[-1]


@pytest.mark.parametrize(
    ("refusals", "expected"), [(1, ["PushPowerButton"]), (2, ["PushPowerButton", "ForceOff"])], ids=["button", "forced"]
)
def test_reset_type_that_the_bmc_rejects_counts_as_unsupported(runner, bmc, refusals, expected):
    bmc.machine.on, bmc.resets = True, ()
    bmc.replies = {RESET: [error(MessageId="Base.1.8.ActionParameterValueNotInList")] * refusals}
    assert runner.switch(bmc, PowerAction.OFF, hardIfNoSoft=True) is ExitCode.DONE, runner.messages
    assert bmc.reset_types == ["GracefulShutdown", *expected]


def test_supermicro_list_with_a_missing_comma_still_offers_a_graceful_shutdown(runner, bmc):
    """This list is in a recording of a SYS-510T in https://github.com/bmc-toolbox/bmclib."""
    bmc.machine.on, bmc.resets = True, ("On", "ForceOff", "GracefulShutdownGracefulRestart")
    assert runner.switch(bmc, PowerAction.OFF, hardIfNoSoft=True) is ExitCode.DONE, runner.messages
    assert bmc.reset_types == ["GracefulShutdown"]


def test_missing_action_info_does_not_prevent_a_command(runner, bmc):
    bmc.replies = {SYSTEM: [system("Off", **{"@Redfish.ActionInfo": "/missing"})] * 5}
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.DONE, runner.messages


def test_incomplete_description_does_not_force_power_off(runner, bmc):
    bmc.machine.on = True
    bmc.replies = {SYSTEM: [(200, {"PowerState": "On"})] * 5}
    assert runner.switch(bmc, PowerAction.OFF, hardIfNoSoft=True) is ExitCode.REJECTED
    assert bmc.reset_types == []


@pytest.mark.parametrize("action", [PowerAction.ON, PowerAction.OFF])
def test_power_button_is_pressed_once_if_the_result_is_unknown(runner, bmc, action):
    bmc.machine.on, bmc.resets = action is PowerAction.OFF, ("PushPowerButton",)
    bmc.replies = {RESET: [(504, None)]}
    assert runner.switch(bmc, action) is ExitCode.UNCONFIRMED
    assert bmc.reset_types == ["PushPowerButton"]


@pytest.mark.parametrize(
    "failure",
    [(200, {"TaskState": "Exception", "Messages": [{"Message": "PSU fault"}]}), error(Message="PSU fault")],
    ids=["task", "monitor"],
)
def test_failed_task_is_reported_with_its_message(runner, bmc, failure):
    bmc.replies = {RESET: [(202, {"@odata.id": TASK})], TASK: [(202, {"TaskState": "Running"}), failure]}
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.UNCONFIRMED
    assert "failed (PSU fault)" in runner.messages[-1]
    assert bmc.reset_types == ["On"]


@pytest.mark.parametrize("reply", [(404, None), (500, None), (200, {"TaskState": "Completed"})])
def test_only_the_power_state_confirms_a_task(runner, bmc, reply):
    bmc.replies = {RESET: [(202, {"@odata.id": TASK})] * 2, TASK: [reply] * 1000}
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.UNCONFIRMED
    bmc.settle = lambda: setattr(bmc.machine, "on", not bmc.replies[RESET])
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.DONE, runner.messages
