"""Write each failure to a file as it happens, so that an interrupted run loses none. This is also a pytest plugin."""

import os
import sys
from datetime import UTC, datetime
from pathlib import Path

FOLDER = Path("build/failures").absolute()


def record(suite: str, text: str) -> None:
    """Append a failure and the current time to build/failures/<suite>.log."""
    try:
        FOLDER.mkdir(parents=True, exist_ok=True)
        with (FOLDER / f"{suite}.log").open("a", encoding="utf-8", errors="backslashreplace") as file:
            file.write(f"== {datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ} {text}\n\n")
    except OSError as error:
        # For example, an earlier run with sudo created the folder. The suite must still continue.
        sys.stderr.write(f"Cannot record this failure: {error}. Delete {FOLDER}.\n{text}\n")


def pytest_runtest_logreport(report):
    # The main process receives the reports of all workers, and also reports a worker that crashed.
    if report.failed and "PYTEST_XDIST_WORKER" not in os.environ:
        record("pytest", f"FAILED {report.nodeid} ({report.when})\n{report.longreprtext}")


pytest_collectreport = pytest_runtest_logreport
