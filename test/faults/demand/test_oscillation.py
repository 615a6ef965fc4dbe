"""CronJobs do not make wake on demand power-cycle machines. The boots come from the power ledger."""

import pytest
from virtual.workload import HOUR, IDLE_TIMEOUT, MINUTE, Machine, Task, cron, replay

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


@pytest.mark.exhaustive
def test_cron_job_that_fails_gets_one_boot_for_each_run():
    tasks, result = run_cron_job(20 * MINUTE, 45 * MINUTE, pinned_to="a", fails=True)
    assert [boot.machine for boot in result.boots] == ["a"] * len(tasks)
