"""The report of CPU time counts computation in workers and their subprocesses."""

import re

BUSY = """
import subprocess, sys

def test_busy():
    subprocess.run([sys.executable, "-c", "import time\\\\nwhile time.process_time() < 0.5: pass"], check=True)
"""
IDLE = "def test_idle(): ..."


def test_file_with_most_cpu_time_is_listed_first(run_pytest):
    result = run_pytest("cpu_report", {"test_a.py": IDLE, "test_b.py": BUSY}, "-p", "xdist", "-n", "1")

    assert re.findall(r"^ +[\d.]+ s  (\S+)$", result.stdout, re.MULTILINE) == ["test_b.py", "test_a.py"]
    assert "CPU time: " in result.stdout
