"""Runs the `demo` command and reads its output."""

import contextlib
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from runtime_helpers import eventually

ROOT = Path(__file__).parents[2]


def run_demo(*arguments, cwd=ROOT):
    return subprocess.run(
        [sys.executable, "-m", "homelab_autoscaler.cli", "demo", *arguments],
        cwd=cwd,
        capture_output=True,
        text=True,
        timeout=380,
        check=False,
    )


def power_commands(text):
    """Return the (machine, command) pairs from the demo's summary, in order."""
    return re.findall(r"^ *\d\d:\d\d:\d\d +(\S+) +(on|off) +\S+ +accepted", text, re.MULTILINE)


def is_running(pid):
    """Return whether the process exists and is not a zombie."""
    with contextlib.suppress(OSError):
        return bool(Path(f"/proc/{pid}/cmdline").read_bytes())
    return False


@contextlib.contextmanager
def demo_with_keep(*arguments, cwd=ROOT):
    """Run a demo with `--keep` and yield its output while its cluster is still running."""
    done = run_demo(*arguments, "--keep", cwd=cwd)
    pids = [int(pid) for line in re.findall(r"^  kill ([\d ]+)$", done.stdout, re.MULTILINE) for pid in line.split()]
    try:
        assert done.returncode == 0, done.stdout + done.stderr
        yield done.stdout
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGTERM)
        eventually(lambda: not any(map(is_running, pids)), 60, what="the end of the demo")


def run_in_demo(directory, *command):
    """Run a command against the cluster that `--keep` has left in `directory`."""
    return subprocess.run(
        [*command, f"--kubeconfig={directory}/kubeconfig"], capture_output=True, text=True, timeout=200, check=False
    )
