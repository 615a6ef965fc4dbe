"""Failures of HTTP devices."""

from datetime import timedelta

import pytest
from devices.http import Redfish
from devices.sushy import SushyBmc

from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode


def test_bmc_without_a_free_session_is_retried(runner, tmp_path):
    with Redfish(tmp_path) as bmc:
        busy_responses = [(503, {"error": {"code": "Base.1.8.SessionLimitExceeded"}})] * 3
        bmc.answer = lambda *request: busy_responses.pop() if busy_responses else Redfish.answer(bmc, *request)
        assert runner.switch(bmc, PowerAction.ON) == ExitCode.DONE, runner.messages
        assert bmc.commands() == ["on"], runner.messages


@pytest.mark.exhaustive
def test_expired_certificate_is_named_in_the_message(runner, tmp_path):
    with SushyBmc(tmp_path, age=timedelta(days=3)) as bmc:
        assert runner.switch(bmc, PowerAction.ON, {**bmc.secrets, "ca.crt": bmc.authority}) is ExitCode.CREDENTIALS
    assert "expired" in runner.messages[-1]
