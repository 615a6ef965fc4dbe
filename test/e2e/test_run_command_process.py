"""`run MACHINE -- COMMAND` as a process."""

import os
import pty
import signal
import subprocess
import sys

import pytest

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]

COUNT_SIGNALS = """
import signal, sys
watched = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP}
signal.pthread_sigmask(signal.SIG_BLOCK, watched)
print("started", flush=True)
first = signal.sigwait(watched)
sys.exit(99 if signal.sigtimedwait(watched, 1) else first)
"""


def start(lab, *command, prefix=("setsid",), **options):
    claim = [sys.executable, "-m", "homelab_autoscaler.cli", "run", f"--kubeconfig={lab.place['kubeconfig']}"]
    arguments = ["env", "--default-signal", *prefix, *claim, "rack-1", "--", *command]
    return subprocess.Popen(arguments, stdout=subprocess.PIPE, text=True, **{"stdin": subprocess.PIPE, **options})


def test_command_gets_its_arguments_and_streams_and_sets_the_exit_code(lab):
    with start(lab, "sh", "-c", 'cat; echo "$@"; exit 7', "sh", "-o=x", "--", "--help") as process:
        assert (process.communicate("input\n")[0], process.returncode) == ("input\n-o=x -- --help\n", 7)
    assert lab.phase("rack-1") == "ready"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_signal_is_forwarded_and_the_command_may_clean_up(lab, number):
    with start(lab, sys.executable, "-c", COUNT_SIGNALS) as process:
        assert process.stdout.readline() == "started\n"
        process.send_signal(number)
        assert process.wait() == number


def test_ctrl_c_reaches_the_command_once(lab):
    keyboard, terminal = pty.openpty()
    with start(lab, sys.executable, "-c", COUNT_SIGNALS, prefix=("setsid", "--ctty"), stdin=terminal) as process:
        assert process.stdout.readline() == "started\n"
        os.write(keyboard, b"\x03")
        assert process.wait() == signal.SIGINT
    os.close(keyboard)
    os.close(terminal)


def test_nohup_protects_the_command(lab):
    with start(lab, "sh", "-c", "kill -HUP $$", prefix=("nohup",)) as process:
        assert process.wait() == 0


def test_command_is_not_run_for_a_machine_that_is_kept_off(lab, tmp_path):
    lab.cli("off", "rack-2")
    done = lab.cli_process("run", "rack-2", "--", "touch", str(tmp_path / "ran"), check=False)
    assert (done.returncode, done.stdout, (tmp_path / "ran").exists()) == (1, "", False)
    assert "set to off" in done.stderr
