"""Failures of HTTP devices, and a check of the Home Assistant simulator against recorded responses."""

import json
import threading
from datetime import timedelta
from pathlib import Path

import pytest
from devices.http import HomeAssistant, Proxmox, Redfish, Shelly
from devices.sushy import SushyBmc

from homelab_autoscaler.power.driver import ExitCode
from homelab_autoscaler.power.request import Action


@pytest.mark.parametrize("kind", [Redfish, Proxmox, Shelly])
def test_device_that_never_responds_times_out(runner, tmp_path, limit_requests, kind):
    limit_requests(0.02)
    release = threading.Event()
    with kind(tmp_path) as device:
        device.serve = lambda *_: release.wait(60)
        code = runner.switch(device, Action.ON)
        release.set()
    assert code == ExitCode.CONNECTION, runner.messages
    assert device.commands() == [], runner.messages


def test_bmc_without_a_free_session_is_retried(runner, tmp_path):
    with Redfish(tmp_path) as bmc:
        busy_responses = [(503, {"error": {"code": "Base.1.8.SessionLimitExceeded"}})] * 3
        bmc.answer = lambda *request: busy_responses.pop() if busy_responses else Redfish.answer(bmc, *request)
        assert runner.switch(bmc, Action.ON) == ExitCode.DONE, runner.messages
        assert bmc.commands() == ["on"], runner.messages


@pytest.mark.slow
def test_expired_certificate_is_named_in_the_message(runner, tmp_path):
    with SushyBmc(tmp_path, age=timedelta(days=3)) as bmc:
        assert runner.switch(bmc, Action.ON, {**bmc.secrets, "ca.crt": bmc.authority}) is ExitCode.CREDENTIALS
    assert "expired" in runner.messages[-1]


def is_subset(simulated, real):
    if isinstance(simulated, dict):
        return all(is_subset(value, real[key]) for key, value in simulated.items())
    return simulated == real


def test_home_assistant_simulator_matches_recorded_responses(tmp_path):
    simulated = HomeAssistant(tmp_path)
    for real in json.loads(Path(__file__).with_name("home-assistant-2024.3.3.json").read_text()):
        status, response = simulated.answer(real["method"], real["path"], {}, real["body"])
        assert status == real["status"]
        # No driver reads the body of a service call's response.
        assert real["method"] == "POST" or is_subset(response, real["answer"])
