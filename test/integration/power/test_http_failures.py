"""Failures of HTTP devices."""

import threading
from datetime import timedelta

import pytest
from devices.http import Redfish, Shelly
from devices.proxmox import Proxmox
from devices.sushy import SushyBmc

from homelab_autoscaler.power.driver import ExitCode
from homelab_autoscaler.power.request import PowerAction


@pytest.mark.parametrize("kind", [Redfish, Proxmox, Shelly])
def test_device_that_never_responds_times_out(runner, tmp_path, limit_requests, kind):
    limit_requests(0.02)
    release = threading.Event()
    with kind(tmp_path) as device:
        device.serve = lambda *_: release.wait(60)
        code = runner.switch(device, PowerAction.ON)
        release.set()
    assert code == ExitCode.CONNECTION, runner.messages
    assert device.commands() == [], runner.messages


def test_bmc_without_a_free_session_is_retried(runner, tmp_path):
    with Redfish(tmp_path) as bmc:
        busy_responses = [(503, {"error": {"code": "Base.1.8.SessionLimitExceeded"}})] * 3
        bmc.answer = lambda *request: busy_responses.pop() if busy_responses else Redfish.answer(bmc, *request)
        assert runner.switch(bmc, PowerAction.ON) == ExitCode.DONE, runner.messages
        assert bmc.commands() == ["on"], runner.messages


@pytest.mark.slow
def test_expired_certificate_is_named_in_the_message(runner, tmp_path):
    with SushyBmc(tmp_path, age=timedelta(days=3)) as bmc:
        assert runner.switch(bmc, PowerAction.ON, {**bmc.secrets, "ca.crt": bmc.authority}) is ExitCode.CREDENTIALS
    assert "expired" in runner.messages[-1]
