"""Devices at their worst, and a stand-in held against what a real one said."""

import json
import threading
from datetime import timedelta
from pathlib import Path

import pytest
from partners.http import HomeAssistant, Proxmox, Redfish, Shelly
from partners.sushy import SushyBmc

from homelab_autoscaler.power import web
from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.order import Way


@pytest.mark.parametrize("kind", [Redfish, Proxmox, Shelly])
def test_a_device_that_takes_connections_and_never_answers_is_given_up(desk, tmp_path, monkeypatch, kind):
    monkeypatch.setattr(web, "_READ", 0.02)
    over = threading.Event()
    with kind(tmp_path) as device:
        device.serve = lambda *_: over.wait(60)
        code = desk.switch(device, Way.ON)
        over.set()
    assert (code, device.commands()) == (Exit.CONNECTION, []), desk.said


def test_a_bmc_whose_sessions_are_all_taken_is_asked_until_one_is_free(desk, tmp_path):
    with Redfish(tmp_path) as bmc:
        full = [(503, {"error": {"code": "Base.1.8.SessionLimitExceeded"}})] * 3
        bmc.answer = lambda *asked: full.pop() if full else Redfish.answer(bmc, *asked)
        assert (desk.switch(bmc, Way.ON), bmc.commands()) == (Exit.DONE, ["on"]), desk.said


@pytest.mark.slow
def test_a_certificate_that_has_expired_is_named(desk, tmp_path):
    with SushyBmc(tmp_path, age=timedelta(days=3)) as bmc:
        assert desk.switch(bmc, Way.ON, {**bmc.secrets, "ca.crt": bmc.authority}) is Exit.CREDENTIALS
    assert "expired" in desk.said[-1]


def within(ours, real):
    return all(within(value, real[key]) for key, value in ours.items()) if isinstance(ours, dict) else ours == real


def test_our_home_assistant_says_nothing_that_a_real_one_did_not(tmp_path):
    ours = HomeAssistant(tmp_path)
    for real in json.loads(Path(__file__).with_name("home-assistant-2024.3.3.json").read_text()):
        status, answer = ours.answer(real["method"], real["path"], {}, real["body"])
        assert status == real["status"]
        assert real["method"] == "POST" or within(answer, real["answer"])  # No driver reads what a service answers.
