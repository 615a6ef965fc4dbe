"""CronJobs do not make wake on demand power-cycle a machine needlessly. The boots come from the power ledger."""

from itertools import pairwise

import pytest
from virtual.workload import HOUR, IDLE_TIMEOUT, MINUTE, WEEK, Machine, Task, cron, replay

pytestmark = pytest.mark.parametrize(
    "seconds", [pytest.param(HOUR, id="hour"), pytest.param(WEEK, id="week", marks=pytest.mark.exhaustive)]
)

MACHINES = [Machine("a", cpu=4), Machine("b", cpu=8)]
RUN_SECONDS = 30


def run_cron_job(period, seconds, **task):
    tasks = [Task("cron", at, RUN_SECONDS, **task) for at in cron(period, seconds)]
    return tasks, replay(MACHINES, tasks, seconds + 5 * MINUTE)


def test_cron_job_with_pauses_just_below_the_idle_timeout_boots_one_machine_once(seconds):
    tasks, result = run_cron_job(RUN_SECONDS + IDLE_TIMEOUT - 5, seconds)
    assert [boot.machine for boot in result.boots] == ["a"]
    assert [pod.machine for pod in result.pods] == ["a"] * len(tasks)


def test_cron_job_with_pauses_just_above_the_idle_timeout_causes_no_unused_or_short_boot(seconds):
    tasks, result = run_cron_job(RUN_SECONDS + IDLE_TIMEOUT + MINUTE // 2, seconds)
    assert sum(pod.started is not None for pod in result.pods) == len(tasks)
    assert 1 < len(result.boots) <= len(tasks)
    for machine in MACHINES:
        times = [boot.on for boot in result.boots if boot.machine == machine.name]
        assert all(later - earlier > 2 * HOUR for earlier, later in zip(times, times[6:], strict=False))
    for boot in sorted(result.boots, key=lambda boot: boot.on)[:-1]:
        ends = [pod.ended for pod in result.pods if pod.machine == boot.machine and boot.on < pod.started < boot.off]
        assert ends, f"no pod ran during {boot}"
        assert max(ends) + IDLE_TIMEOUT <= boot.released


def test_crash_looping_cron_job_boots_ever_more_rarely(seconds):
    _, result = run_cron_job(20 * MINUTE, seconds, pinned_to="a", fails=True)
    assert {boot.machine for boot in result.boots} == {"a"}
    pauses = [round((later.on - earlier.released) / MINUTE) for earlier, later in pairwise(result.boots)]
    assert pauses
    assert pauses == [min(30 * 2**count, 12 * 60) for count in range(len(pauses))]
