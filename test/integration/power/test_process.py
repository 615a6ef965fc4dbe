"""The process of a power Job: exit code, termination message and signal handling."""

import os
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from devices.http import PASSWORD, Redfish

from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import DriverContext
from homelab_autoscaler.power.request import (
    ENV_MESSAGE_PATH,
    ENV_REQUEST,
    ENV_SECRET_DIRS,
    ENV_UNSUSPEND_TOKEN,
    DriverStep,
    PowerAction,
    PowerRequest,
)
from homelab_autoscaler.power.result import ExitCode, PowerResult

COMMAND = [Path(sys.executable).with_name("homelab-autoscaler"), "power", "run"]


@pytest.fixture
def bmc(tmp_path):
    with Redfish(tmp_path) as bmc:
        folder = tmp_path / "device"
        folder.mkdir()
        for key, value in bmc.secrets.items():
            (folder / key).write_text(value)
        yield bmc


def environment(bmc, **overrides):
    request = PowerRequest(PowerAction.ON, (DriverStep(bmc.driver, bmc.settings()),), 60)
    message = bmc.folder / "message"
    job = {ENV_REQUEST: request.to_json(), ENV_SECRET_DIRS: str(bmc.folder / "device"), ENV_MESSAGE_PATH: str(message)}
    return {**os.environ, **job, **overrides}, message


@pytest.mark.exhaustive
def test_job_powers_on_and_writes_the_termination_message(bmc):
    variables, message = environment(bmc, **{ENV_UNSUSPEND_TOKEN: "lease/1/claim"})
    done = subprocess.run(COMMAND, env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (ExitCode.DONE, "")
    assert bmc.commands() == ["on"]
    assert PowerResult.parse(message.read_text()).power_state == "on"
    assert done.stdout.startswith("on: redfish: the machine powered on")
    assert PASSWORD not in done.stdout


@pytest.mark.exhaustive
def test_job_without_an_unsuspend_token_sends_no_command(bmc):
    variables, message = environment(bmc)
    done = subprocess.run(COMMAND, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == ExitCode.SETTING
    assert bmc.commands() == []
    assert "was not started by the operator" in message.read_text()


@pytest.mark.exhaustive
def test_terminated_job_reports_that_it_sent_a_command(bmc):
    bmc.machine.ignores_commands = True
    variables, message = environment(bmc, **{ENV_UNSUSPEND_TOKEN: "lease/1/claim"})
    job = subprocess.Popen(COMMAND, env=variables, stdout=subprocess.DEVNULL)
    pause, end_time = threading.Event(), time.monotonic() + 60
    while not bmc.commands() and time.monotonic() < end_time:
        pause.wait(0.01)
    job.send_signal(signal.SIGTERM)
    assert job.wait(60) == ExitCode.UNCONFIRMED
    assert "stopped after it sent a command" in message.read_text()


@pytest.mark.exhaustive
@pytest.mark.parametrize(("method", "code"), [("GET", ExitCode.REJECTED), ("POST", ExitCode.UNCONFIRMED)])
def test_job_that_is_terminated_while_it_waits_for_an_answer_reports_its_result(bmc, method, code):
    is_waiting, release = threading.Event(), threading.Event()

    def serve(request, requested):
        if requested == method:
            is_waiting.set()
            release.wait(60)
        else:
            Redfish.serve(bmc, request, requested)

    bmc.serve = serve
    variables, message = environment(bmc, **{ENV_UNSUSPEND_TOKEN: "lease/1/claim"})
    with subprocess.Popen(COMMAND, env=variables, stdout=subprocess.DEVNULL) as job:
        assert is_waiting.wait(60)
        job.send_signal(signal.SIGTERM)
        try:
            assert job.wait(20) == code, "the request itself would time out after more than 30 s"
        finally:
            job.kill()
            release.set()
    assert "the Job was stopped" in message.read_text()


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, pytest.param(signal.SIGKILL, marks=pytest.mark.exhaustive)])
def test_transcript_is_in_the_log_while_the_device_hangs_and_survives_a_signal(bmc, number):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        step = DriverStep("redfish", bmc.settings() | {"address": f"http://127.0.0.1:{listener.getsockname()[1]}"})
        variables, _ = environment(
            bmc, **{ENV_REQUEST: PowerRequest(PowerAction.QUERY, (step,), 60, debug=True).to_json()}
        )
        with subprocess.Popen([COMMAND[0], "power", "probe"], env=variables, stdout=subprocess.PIPE, text=True) as job:
            listener.settimeout(60)
            with listener.accept()[0]:
                job.send_signal(number)
            output = job.communicate(timeout=60)[0]
    assert "> GET /redfish/v1/Systems" in output
    assert ("the Job was stopped" in output) == (number == signal.SIGTERM)


@pytest.fixture
def main(bmc, capsys):
    """Run a Job in this process. Return its exit code and its termination message as a sentence."""

    def call(request, *, token="lease/1/claim", **options):
        variables, message = environment(bmc, **{ENV_REQUEST: request, ENV_UNSUSPEND_TOKEN: token})
        handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)}
        try:
            code = run.main(variables, sys.stdout, **options)
        finally:
            for number, handler in handlers.items():
                signal.signal(number, handler)
        line = PowerResult.parse(message.read_text()).describe(code)
        assert capsys.readouterr().out == f"{line}\n"
        return code, line

    return call


@pytest.mark.parametrize(
    ("action", "settings", "options", "code", "message_prefix"),
    [
        (PowerAction.ON, {}, {}, ExitCode.DONE, "on: redfish: the machine powered on"),
        (
            PowerAction.QUERY,
            {},
            {"query_only": True, "token": ""},
            ExitCode.DONE,
            "off: redfish: the machine is off",
        ),
        (PowerAction.ON, {}, {"query_only": True}, ExitCode.SETTING, "invalid settings: a probe cannot change"),
        (PowerAction.ON, {}, {"token": ""}, ExitCode.SETTING, "invalid settings: this Job was not started"),
        (PowerAction.ON, {"address": 1}, {}, ExitCode.SETTING, "invalid settings: redfish.address: "),
        (
            PowerAction.ON,
            {"secretName": "x"},
            {},
            ExitCode.SETTING,
            'invalid settings: redfish: Secret "x" does not exist or is empty',
        ),
        (
            PowerAction.ON,
            {"caSecretName": "device"},
            {},
            ExitCode.SETTING,
            'invalid settings: redfish: Secret "device" has no key "ca.crt", only p',
        ),
    ],
)
def test_job_reports_its_result_in_exit_code_and_termination_message(
    bmc, main, action, settings, options, code, message_prefix
):
    result, message = main(
        PowerRequest(action, (DriverStep("redfish", bmc.settings() | settings),), 60).to_json(), **options
    )
    assert (result, message[: len(message_prefix)]) == (code, message_prefix)
    assert bmc.commands() == (["on"] if message_prefix.startswith("on") else [])


def test_job_that_changes_the_power_state_writes_no_transcript(bmc, main):
    """`main` checks that the log has only the termination message."""
    step = DriverStep("redfish", bmc.settings() | {"secretName": "x"})
    assert main(PowerRequest(PowerAction.ON, (step,), 60, debug=True).to_json())[0] == ExitCode.SETTING


def test_job_reports_an_invalid_request_or_secret_as_a_setting_error(bmc, main):
    assert main("{}") == (ExitCode.SETTING, "invalid settings: invalid power request: Field required in '{}'")
    request = PowerRequest(
        PowerAction.ON, (DriverStep("redfish", bmc.settings() | {"caSecretName": "device"}),), 60
    ).to_json()
    (bmc.folder / "device" / "ca.crt").write_text("not-a-certificate")
    assert main(request) == (
        ExitCode.SETTING,
        'invalid settings: redfish: ca.crt of Secret "device" is not a PEM certificate. Correct the value',
    )
    (bmc.folder / "device" / "ca.crt").write_bytes(b"\xff")
    assert main(request) == (
        ExitCode.SETTING,
        'invalid settings: redfish: ca.crt of Secret "device" is not UTF-8 text. Correct the value',
    )


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("timeout", "command_times", "end_time"), [(40, [1.5, 16.5, 26.5], 30), (210, [1.5, 79.5, 143.5], 201)]
)
def test_steps_share_the_timeout_and_continue_after_an_unconfirmed_result(bmc, timeout, command_times, end_time):
    """The deadline is 10 s before the timeout. Each later step gets an equal share, at most 60 s plus waits."""
    waits, commands = [], []
    clock = SimpleNamespace(monotonic=lambda: 1000 + sum(waits), wait=waits.append)
    bmc.machine.command = lambda **_: commands.append(sum(waits))
    steps = tuple(DriverStep("redfish", bmc.settings(), wait) for wait in (4, 2, 100))
    code, _ = run.execute_request(
        PowerRequest(PowerAction.ON, steps, timeout), DriverContext([bmc.folder / "device"], clock)
    )
    assert code == ExitCode.UNCONFIRMED
    assert commands == command_times
    assert sum(waits) == end_time
