"""CronJobs do not make wake on demand power-cycle machines. The boots come from the power ledger."""

from itertools import pairwise

import pytest
from virtual.workload import HOUR, IDLE_TIMEOUT, MINUTE, SETTINGS, Machine, Task, cron, replay

MACHINES = [Machine("a"), Machine("b")]
RUN_SECONDS = 30


def run_cron_job(pause, seconds, **task):
    tasks = [Task("cron", at, RUN_SECONDS, **task) for at in cron(RUN_SECONDS + pause, seconds)]
    return tasks, replay(MACHINES, tasks, seconds + 5 * MINUTE)


@pytest.mark.exhaustive
def test_cron_job_with_pauses_above_the_idle_timeout_boots_one_machine_only_six_times():
    tasks, result = run_cron_job(IDLE_TIMEOUT + 4 * MINUTE, 3 * HOUR)
    assert [boot.machine for boot in result.boots] == ["a"] * 6
    assert [pod.machine for pod in result.pods] == ["a"] * len(tasks)


@pytest.mark.exhaustive
def test_cron_job_that_arrives_during_the_shutdown_waits_for_the_same_machine():
    tasks, result = run_cron_job(IDLE_TIMEOUT + 30, HOUR)
    assert [boot.machine for boot in result.boots] == ["a"] * (len(tasks) // 2)
    assert sum(pod.started is not None for pod in result.pods) == len(tasks)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seconds", "expected"), [(45 * MINUTE, [30]), pytest.param(4 * HOUR, [30, 60, 70], marks=pytest.mark.exhaustive)]
)
def test_crash_looping_cron_job_boots_ever_more_rarely(monkeypatch, seconds, expected):
    monkeypatch.setattr("virtual.workload.SETTINGS", SETTINGS.model_copy(update={"wake_backoff_max": 70.0 * MINUTE}))
    _, result = run_cron_job(20 * MINUTE, seconds, pinned_to="a", fails=True)
    assert {boot.machine for boot in result.boots} == {"a"}
    pauses = [round((later.on - earlier.released) / MINUTE) for earlier, later in pairwise(result.boots)]
    assert pauses == expected
