from homelab_autoscaler.power.result import MAX_CHECK_RESULT_BYTES, Activity, PowerResult
from homelab_autoscaler.power.timetable import Task, Timetable, parse_timetable


def deliver(tasks):
    timetable = Timetable(time_zone="America/Argentina/Buenos_Aires", tasks=tuple(tasks), problems=("x" * 150,) * 3)
    text = PowerResult(message="x" * 200, activity=Activity.IN_USE, timetable=timetable).serialize()
    assert len(text.encode()) <= MAX_CHECK_RESULT_BYTES
    result = PowerResult.parse(text)
    assert (result.activity, result.message) == (Activity.IN_USE, "x" * 200)
    return result.timetable


def daily_tasks(count):
    return [Task(f"backup-{number:08}-abcd", f"{number % 60} {number // 60} * * 0-5") for number in range(count)]


def test_sixty_tasks_fit_into_a_result():
    assert deliver(daily_tasks(60)).tasks == tuple(daily_tasks(60))


def test_frequent_tasks_and_repeated_times_are_left_out_first():
    daily = daily_tasks(40)
    frequent = [Task(f"poll-{number}", "*/5 * * * *") for number in range(200)]
    copies = [Task(f"copy-{number}", daily[0].schedule) for number in range(200)]
    timetable = deliver([*frequent, daily[0], *copies, *daily[1:]])
    assert timetable.tasks[:40] == tuple(daily)
    assert set(timetable.tasks[40:]) <= set(copies)
    assert f"so {440 - len(timetable.tasks)} are left out" in timetable.problems[0]


def test_malformed_lines_hide_no_task():
    lines = ["task @everyone 0 3 * * *", "task a 0 3 * *", "task b 0 3 * * * Mars", "task c 0 3 * * * Asia/Tokyo"]
    timetable = parse_timetable(["timetable unknown -0330", *lines], str)
    assert (timetable.time_zone, timetable.tasks) == ("-0330", (Task("c", "0 3 * * *", "Asia/Tokyo"),))
    assert "the task b has an unknown time zone" in timetable.problems[1]
    assert parse_timetable(lines, str) is None


def test_only_the_first_problems_are_kept():
    timetable = parse_timetable(["timetable UTC +0000", *["problem a"] * 9, "incomplete b"], str.upper)
    assert timetable.is_incomplete
    assert timetable.problems[:3] == ("A",) * 3
    assert timetable.problems[3].startswith("7 more")
