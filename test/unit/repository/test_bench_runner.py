"""`make bench` records failures, and leaves no process or file behind."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

TEST = Path(__file__).parents[2]
BENCHMARK = """
import os, pathlib, signal, subprocess, sys, tempfile
from observed.table import report

def main():
    server = subprocess.Popen(["sleep", "600"], start_new_session=True)
    pathlib.Path("leftovers").write_text(f"/proc/{server.pid}\\n{tempfile.mkdtemp()}")
    report("fast step", 1, 2)
    report("slow step", 3, 2)
    exec(sys.argv[1])
"""


@pytest.fixture
def run(tmp_path):
    (tmp_path / "bench_first.py").write_text(BENCHMARK)
    (tmp_path / "bench_second.py").write_text("def main(): open('second', 'w').close()")

    def run_until(ending, brief=""):
        """Run both benchmarks, check the clean-up, and return the exit code and the failure log."""
        variables = os.environ | {"PYTHONPATH": f"{tmp_path}:{TEST / 'support'}", "BRIEF": brief}
        command = [sys.executable, TEST / "bench/run.py", "first second", ending]
        code = subprocess.call(command, cwd=tmp_path, env=variables, timeout=60)
        assert [path for path in (tmp_path / "leftovers").read_text().splitlines() if Path(path).exists()] == []
        return code, (tmp_path / "build/failures/bench.log").read_text()

    return run_until


@pytest.mark.parametrize(("ending", "error"), [("1 / 0", "ZeroDivisionError"), ("signal.raise_signal(9)", "code -9")])
def test_crash_is_reported_and_the_next_benchmark_runs(run, tmp_path, capfd, ending, error):
    code, log = run(ending)

    assert code == 1
    assert error in log
    assert error in capfd.readouterr().err
    assert (tmp_path / "second").exists()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_ends_the_run_and_missed_bars_stay_recorded(run, tmp_path, number):
    code, log = run(f"os.kill(os.getppid(), {number}); signal.pause()")

    assert (code, "slow step" in log, "fast step" in log) == (128 + number, True, False)
    assert not (tmp_path / "second").exists()


def test_brief_run_checks_only_error_counts(run):
    code, log = run("report('lost requests', 1, 0)", brief="1")

    assert (code, "lost requests" in log, "slow step" in log) == (0, True, False)
