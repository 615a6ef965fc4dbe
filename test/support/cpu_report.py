"""A pytest plugin that prints the CPU time of a run and its costliest files. See docs/contributing/testing.md."""

import os
from collections import Counter

import pytest

_FILES_SHOWN = 10


def _cpu_seconds() -> float:
    """Return the CPU time of this process and of its children that have exited."""
    return sum(os.times()[:4])


class CpuReport:
    """Measures each test in the process that runs it, and adds up the results in the main process."""

    def __init__(self) -> None:
        self._measured_until = 0.0
        self._seconds_by_file: Counter[str] = Counter()

    def pytest_collection_finish(self):
        self._measured_until = _cpu_seconds()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        previous, self._measured_until = self._measured_until, _cpu_seconds()
        report.cpu_seconds = self._measured_until - previous
        return report

    def pytest_runtest_logreport(self, report):
        # The report of a crashed worker has no measurement.
        self._seconds_by_file[report.nodeid.partition("::")[0]] += getattr(report, "cpu_seconds", 0.0)

    def pytest_terminal_summary(self, terminalreporter):
        terminalreporter.section(
            f"CPU time: {_cpu_seconds():.0f} s, of which {self._seconds_by_file.total():.0f} s in tests"
        )
        for path, seconds in self._seconds_by_file.most_common(_FILES_SHOWN):
            terminalreporter.line(f"{seconds:6.1f} s  {path}")


def pytest_configure(config):
    config.pluginmanager.register(CpuReport())
