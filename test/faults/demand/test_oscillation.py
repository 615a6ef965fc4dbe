"""CronJobs do not make wake on demand power-cycle machines. The boots come from the power ledger."""

import pytest
from virtual.workload import HOUR, IDLE_TIMEOUT, MINUTE, Machine, Task, cron, replay

MACHINES = [Machine("a"), Machine("b")]
RUN_SECONDS = 30


def run_cron_job(pause, seconds):
    tasks = [Task("cron", at, RUN_SECONDS) for at in cron(RUN_SECONDS + pause, seconds)]
    return tasks, replay(MACHINES, tasks, seconds + 5 * MINUTE)


@pytest.mark.exhaustive
def test_cron_job_with_pauses_above_the_idle_timeout_boots_one_machine_only_six_times():
    tasks, result = run_cron_job(IDLE_TIMEOUT + 4 * MINUTE, 3 * HOUR)
    assert [boot.machine for boot in result.boots] == ["a"] * 6
    assert [pod.machine for pod in result.pods] == ["a"] * len(tasks)
