"""The process of a Job, as the manager starts it: its code, its last line, and how it ends when it is asked to."""

import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest
from partners.http import PASSWORD, Redfish

from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.order import ENV_MESSAGE, ENV_ORDER, ENV_RELEASED, ENV_SECRETS, PowerOrder, Step, Way

COMMAND = [Path(sys.executable).with_name("homelab-autoscaler"), "power", "run"]


@pytest.fixture
def bmc(tmp_path):
    with Redfish(tmp_path) as bmc:
        folder = tmp_path / "device"
        folder.mkdir()
        for key, value in bmc.secrets.items():
            (folder / key).write_text(value)
        yield bmc


def environment(bmc, **more):
    order = PowerOrder(Way.ON, (Step(bmc.driver, bmc.settings()),), 60)
    message = bmc.folder / "message"
    job = {ENV_ORDER: order.text(), ENV_SECRETS: str(bmc.folder / "device"), ENV_MESSAGE: str(message)}
    return {**os.environ, **job, **more}, message


@pytest.mark.slow
def test_a_job_switches_and_says_so_in_its_last_line(bmc):
    variables, message = environment(bmc, **{ENV_RELEASED: "lease/1/claim"})
    done = subprocess.run(COMMAND, env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (Exit.DONE, "")
    assert bmc.commands() == ["on"]
    assert message.read_text() == done.stdout.strip()
    assert message.read_text().startswith("on: redfish: went on, as its device says")
    assert PASSWORD not in done.stdout


def test_a_job_that_nobody_released_sends_nothing(bmc):
    variables, message = environment(bmc)
    done = subprocess.run(COMMAND, env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, bmc.commands()) == (Exit.SETTING, [])
    assert "was not released" in message.read_text()


@pytest.mark.slow
def test_a_job_that_is_ended_says_whether_it_had_sent_something(bmc):
    bmc.machine.deaf = True
    variables, message = environment(bmc, **{ENV_RELEASED: "lease/1/claim"})
    job = subprocess.Popen(COMMAND, env=variables, stdout=subprocess.DEVNULL)
    pause, end = threading.Event(), time.monotonic() + 60
    while not bmc.commands() and time.monotonic() < end:
        pause.wait(0.01)
    job.send_signal(signal.SIGTERM)
    assert job.wait(60) == Exit.UNPROVEN
    assert "stopped after a command was sent" in message.read_text()
