"""The commands for users work without the parts of Python that Windows lacks."""

import re
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

from homelab_autoscaler.cli.app import COMMANDS

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]

CLI = (sys.executable, str(Path(__file__).parents[1] / "support/without_posix.py"))
# The CLI always forwards SIGTERM. Its return shows that the CLI has started the command, and then that it saw SIGINT.
PRESS_CTRL_C = """
import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM})
for numbers in [signal.SIGTERM], [signal.SIGINT, signal.SIGTERM]:
    for number in numbers:
        os.kill(os.getppid(), number)
    signal.sigwait({signal.SIGTERM})
sys.exit(1 if signal.SIGINT in signal.sigpending() else 7)
"""


def run(*arguments):
    return subprocess.run([*CLI, *arguments], capture_output=True, text=True, timeout=100, check=False)


@pytest.mark.slow
def test_init_reports_its_own_error():
    assert run("init", "--kubeconfig=/missing").stderr.startswith("Error: ")


@pytest.mark.exhaustive
def test_help_offers_only_commands_that_load():
    offered = re.findall(r"(?m)^  ([a-z][a-z-]+)  ", run("--help").stdout)
    assert offered == [name for name in COMMANDS if name != "watcher"]  # It runs only on Linux.
    assert [name for name in offered if run(name, "--help").returncode] == []
    assert "Run it on the node" in run("agent", "--dry-run").stderr


@pytest.mark.exhaustive
def test_power_test_completes(lab):
    lab.run(*CLI, "power", "test", "rack-1", "--yes")
    assert lab.commands("rack-1")[:2] == ["on", "off"]


@pytest.mark.exhaustive
def test_claim_does_not_send_ctrl_c_to_its_command(lab):
    """Windows has already sent it, and Python cannot send it there."""
    assert lab.run(*CLI, "run", "rack-2", "--", sys.executable, "-c", PRESS_CTRL_C, check=False).returncode == 7


@pytest.mark.exhaustive
def test_dashboard_serves_until_ctrl_c(lab):
    command = [*CLI, "dashboard", "--address=127.0.0.1:0", f"--kubeconfig={lab.place['kubeconfig']}"]
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            with opener.open(process.stdout.readline().split()[-1], timeout=60) as response:
                assert response.status == 200
        finally:
            process.send_signal(signal.SIGINT)
    assert process.returncode == 0
