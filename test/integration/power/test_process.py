"""The process of a Job, as the manager starts it: its code, its last line, and how it ends when it is asked to."""

import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from partners.http import PASSWORD, Redfish

from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import Exit, Tools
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


@pytest.fixture
def main(bmc, capsys):
    """Run a Job in this process. Return its exit code and termination message."""

    def call(order, *, released="lease/1/claim", **options):
        variables, message = environment(bmc, **{ENV_ORDER: order, ENV_RELEASED: released})
        handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)}
        streams = sys.stdout, sys.stderr
        try:
            code = run.main(variables, **options)
        finally:
            sys.stdout, sys.stderr = streams
            for number, handler in handlers.items():
                signal.signal(number, handler)
        assert capsys.readouterr().out == message.read_text() + "\n"
        return code, message.read_text()

    return call


@pytest.mark.parametrize(
    ("way", "settings", "options", "code", "start"),
    [
        (Way.ON, {}, {}, 0, "on: redfish: went on"),
        (Way.ASK, {}, {"asks": True, "released": ""}, 0, "off: redfish: the machine is off"),
        (Way.ON, {}, {"asks": True}, 10, "setting: this Job may only ask"),
        (Way.ON, {}, {"released": ""}, 10, "setting: this Job was not released"),
        (Way.ON, {"address": 1}, {}, 10, "setting: redfish.address: "),
        (Way.ON, {"secretName": "x"}, {}, 10, 'setting: redfish: Secret "x" has no key "username" (it is empty)'),
        (Way.ON, {"caSecretName": "device"}, {}, 10, 'setting: redfish: Secret "device" has no key "ca.crt" (it has p'),
    ],
)
def test_job_reports_its_result_in_exit_code_and_termination_message(bmc, main, way, settings, options, code, start):
    result, message = main(PowerOrder(way, (Step("redfish", bmc.settings() | settings),), 60).text(), **options)
    assert (result, message[: len(start)]) == (code, start)
    assert bmc.commands() == (["on"] if start.startswith("on") else [])


def test_job_reports_an_invalid_order_or_secret_as_a_setting_error(bmc, main):
    assert main("{}") == (10, "setting: no power order: KeyError('steps') in '{}'")
    order = PowerOrder(Way.ON, (Step("redfish", bmc.settings() | {"caSecretName": "device"}),), 60).text()
    (bmc.folder / "device" / "ca.crt").write_text("invalid")
    assert main(order) == (10, 'setting: redfish: ca.crt of Secret "device" is no certificate in PEM form')
    (bmc.folder / "device" / "ca.crt").write_bytes(b"\xff")
    assert main(order) == (10, "setting: the driver failed: UnicodeDecodeError")


@pytest.mark.parametrize(("timeout", "starts", "end"), [(40, [0, 16.5, 28], 31.5), (210, [0, 85.5, 145], 202.5)])
def test_steps_share_the_timeout_and_continue_after_an_unproven_result(bmc, timeout, starts, end):
    """The deadline is 10 s before the timeout. Each later step gets an equal share, at most 60 s."""
    waits, commands = [], []
    clock = SimpleNamespace(monotonic=lambda: 1000 + sum(waits), wait=waits.append)
    bmc.machine.command = lambda **_: commands.append(sum(waits))
    steps = tuple(Step("redfish", bmc.settings(), wait) for wait in (4, 2, 100))
    code, _ = run.carry_out(PowerOrder(Way.ON, steps, timeout), Tools([bmc.folder / "device"], clock))
    assert (code, commands, sum(waits)) == (Exit.UNPROVEN, starts, end)
