"""`make bench`: run each benchmark in a process of its own, record its crash, and remove all that it leaves behind.

Usage: run.py "NAME ..." [ARGUMENTS OF THE BENCHMARKS]
"""

import ctypes
import importlib
import multiprocessing
import os
import signal
import sys
import tempfile
import traceback
from pathlib import Path

import failure_log
import psutil

PR_SET_CHILD_SUBREAPER = 36
SIGNALS = {signal.SIGCHLD, signal.SIGHUP, signal.SIGINT, signal.SIGTERM}


def run_benchmark(name: str, directory: Path) -> None:
    """Call the benchmark's `main` in the child process. Write an exception to the file `error`."""
    os.setpgrp()  # Otherwise, Ctrl-C would look like a crash.
    signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)
    os.environ["TMPDIR"] = tempfile.tempdir = str(directory)
    sys.argv[:2] = [name]
    try:
        importlib.import_module(f"bench_{name}").main()
    except Exception:  # noqa: BLE001 - the parent reports it
        (directory / "error").write_text(traceback.format_exc())
        os._exit(1)  # A normal exit would wait for threads and worker processes.


def supervise(name: str) -> bool:
    """Run one benchmark, and return whether it ran to its end. Exit after a signal."""
    print(f"Benchmark {name}")
    with tempfile.TemporaryDirectory(prefix="bench-") as directory:
        process = multiprocessing.get_context("fork").Process(target=run_benchmark, args=(name, Path(directory)))
        process.start()
        try:
            while process.is_alive():
                if (number := signal.sigwait(SIGNALS)) != signal.SIGCHLD:
                    sys.exit(128 + number)
        finally:
            while children := psutil.Process().children():
                children[0].kill()
                children[0].wait()
        if process.exitcode:
            error = Path(directory, "error")
            text = f"{name} crashed with exit code {process.exitcode}\n{error.read_text() if error.exists() else ''}"
            failure_log.record("bench", text)
            print(text, file=sys.stderr)
    return not process.exitcode


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    # Orphans become children of this process, even those in another session.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    # A blocked signal cannot interrupt the clean-up.
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    if crashed := [name for name in sys.argv[1].split() if not supervise(name)]:
        sys.exit(f"These benchmarks crashed: {', '.join(crashed)}")
