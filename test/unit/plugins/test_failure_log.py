import signal

TESTS = """
import os, signal
def test_passes(): ...
def test_fails(): raise ValueError("the machine is still on")
def test_kills_the_run(): os.kill(os.getpid(), signal.SIGKILL)
"""


def test_failure_is_in_the_file_when_the_run_is_killed(run_pytest, tmp_path):
    assert run_pytest("failure_log", {"test_long.py": TESTS}).returncode == -signal.SIGKILL
    log = (tmp_path / "build/failures/pytest.log").read_text()
    assert log.count("FAILED") == 1
    assert "FAILED test_long.py::test_fails" in log
    assert "ValueError: the machine is still on" in log
