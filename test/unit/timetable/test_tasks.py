"""When a stored task runs, which tasks wake their machine, and what a check's result does to the record."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from homelab_autoscaler.power.result import Activity, PowerResult
from homelab_autoscaler.power.timetable import Task, Timetable
from homelab_autoscaler.slot.timetable_record import MissedTask, ScheduledTask, TimetableRecord
from homelab_autoscaler.timetable.missed import with_missed
from homelab_autoscaler.timetable.tasks import _read_tasks

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
BACKUP, SCRUB = Task("backup", "0 3 * * *"), Task("scrub", "24 0 * * 0#2")


def reported(*tasks, **fields):
    return PowerResult(timetable=Timetable(tasks=tasks, **fields))


def read(*tasks, **fields):
    return _read_tasks(TimetableRecord().with_result(reported(*tasks, **fields)))


@pytest.mark.parametrize(
    ("schedule", "zone", "after", "expected"),
    [
        ("0 3 * * *", "UTC", "2026-03-04T02:59:59.9", "2026-03-04T03:00"),
        ("0 3 * * *", "UTC", "2026-03-04T03:00", "2026-03-05T03:00"),
        ("0 3 * * *", "+0530", "2026-03-04T09:00", "2026-03-04T21:30"),
        ("0 3 * * *", "Pacific/Kiritimati", "2026-03-04T09:00", "2026-03-04T13:00"),
        ("24 0 * * 0#2", "UTC", "2026-03-09T00:00", "2026-04-12T00:24"),
        ("0 3 13 * 5", "UTC", "2026-03-04T09:00", "2026-03-06T03:00"),  # Either day matches.
        ("0 3 29 2 *", "UTC", "2026-03-04T09:00", "2028-02-29T03:00"),
        # The clocks skip 02:30, so cron runs the task at 03:00.
        ("30 2 * * *", "Europe/Berlin", "2026-03-28T12:00", "2026-03-29T01:00"),
        ("30 2 * * *", "Europe/Berlin", "2026-03-29T01:00", "2026-03-30T00:30"),
        # 02:30 comes twice, and cron runs the task only the first time.
        ("30 2 * * *", "Europe/Berlin", "2026-10-24T12:00", "2026-10-25T00:30"),
        ("30 2 * * *", "Europe/Berlin", "2026-10-25T00:30", "2026-10-26T01:30"),
        ("30 2 * * *", "Europe/Berlin", "2026-10-25T01:15", "2026-10-26T01:30"),
        ("0 3 * * *", "Europe/Berlin", "2026-10-25T00:15", "2026-10-25T02:00"),
    ],
)
def test_next_run_follows_the_clock_of_the_machine(schedule, zone, after, expected):
    (task,) = read(Task("t", schedule), time_zone=zone).waking
    assert task.next_run(datetime.fromisoformat(f"{after}Z")) == datetime.fromisoformat(f"{expected}Z")


def test_task_with_its_own_time_zone_ignores_that_of_the_machine():
    (task,) = read(Task("t", "0 3 * * *", "America/New_York"), time_zone="Europe/Berlin").waking
    assert task.next_run(NOW) == datetime(2026, 3, 5, 8, tzinfo=UTC)


@pytest.mark.parametrize("schedule", ["* * * * *", "0 * * * *", "0 3,15 * * *", "0,30 3 1 1 *", "0 0,23 * * 0"])
def test_task_that_runs_twice_on_a_day_is_too_frequent(schedule):
    tasks = read(Task("t", schedule))
    assert (len(tasks.waking), len(tasks.frequent)) == (0, 1)


@pytest.mark.parametrize("schedule", ["0 0 * * *", "59 23 * * *", "0 */24 * * *", "5-5 3 */2 * *", "0 3 L * *"])
def test_task_that_runs_at_most_once_a_day_wakes(schedule):
    assert len(read(Task("t", schedule)).waking) == 1


@pytest.mark.parametrize(
    ("task", "value"),
    [
        (Task("odd", "0 3 31 2 *"), "0 3 31 2 *"),
        (Task("odd", "0 3 */30 2 1#5"), "0 3 */30 2 1#5"),
        (Task("odd", "61 3 * * *"), "61 3 * * *"),
        (Task("odd", "0 0 3 * * *"), "0 0 3 * * *"),
        (Task("odd", "0 3 * * *", "Mars/Olympus"), "Mars/Olympus"),
    ],
)
def test_unreadable_task_is_reported_with_its_fix_and_hides_no_other(task, value):
    tasks = read(BACKUP, task, SCRUB)
    (problem,) = tasks.problems
    assert f'"{value}"' in problem
    assert '"ignore-task odd"' in problem
    assert [task.name for task in tasks.waking] == ["backup", "scrub"]


TERMS = st.sampled_from(["*", "0", "1", "5", "7", "29", "31", "60", "L", "1-5", "5-1", "*/7", "1#5", "0L", "/", "-"])
FIELDS = st.lists(TERMS, min_size=1, max_size=2).map(",".join) | st.text("0125*,/#L-", min_size=1, max_size=5)


@pytest.mark.exhaustive
@given(st.lists(FIELDS, min_size=5, max_size=5), st.sampled_from(["UTC", "Europe/Berlin", "America/Santiago"]))
def test_any_schedule_has_a_next_run_or_is_a_problem(fields, zone):
    tasks = read(Task("t", " ".join(fields)), time_zone=zone)
    assert len(tasks.waking + tasks.frequent + tasks.problems) == 1
    assert all(task.next_run(NOW) > NOW for task in tasks.waking)


def test_only_a_complete_timetable_removes_a_task():
    record = TimetableRecord().with_result(reported(SCRUB, BACKUP, problems=("line 3",)))
    assert record.with_result(reported(BACKUP, SCRUB, problems=("line 3",))) == record
    assert record.with_result(reported(is_incomplete=True)) == record
    assert record.with_result(PowerResult(activity=Activity.UNKNOWN)) == record
    assert record.with_result(PowerResult(script_lacks_timetable=True)).tasks == record.tasks
    moved = Task("backup", "0 4 * * *")
    assert record.with_result(reported(moved, is_incomplete=True)).tasks == (ScheduledTask(*moved), record.tasks[1])
    assert record.with_result(reported(moved)).tasks == (ScheduledTask(*moved),)


def test_record_stays_readable_whatever_incomplete_reports_add():
    record = TimetableRecord()
    for report in range(30):
        tasks = [Task(f"{report}-{number}", "0 3 * * *") for number in range(100)]
        record = record.with_result(reported(*tasks, problems=("\x1b" + "x" * 5000,), is_incomplete=True))
        record = with_missed(record, [MissedTask(task.name, NOW, "x" * 200) for task in tasks])
    assert {task.name for task in tasks} <= {task.name for task in record.tasks}
    assert TimetableRecord.parse(record.serialize()) == record
