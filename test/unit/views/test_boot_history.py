"""The rows, the summary and the timeline of a machine's boots."""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from sample_history import TV, boot

from homelab_api.v2alpha1 import Group
from homelab_api.v2alpha1.history import BootRow, Ending, Gap, GapCause, History
from homelab_autoscaler.views.boot_summary import boot_history
from homelab_autoscaler.views.recorded import RecordedMachine
from homelab_autoscaler.web.day_timeline import timeline_days

START = datetime(2026, 10, 20, tzinfo=UTC)
NOW = START + timedelta(days=10)
BERLIN = ZoneInfo("Europe/Berlin")


def minute(count):
    return START + timedelta(minutes=count)


def outage(start, end):
    return Gap(start=minute(start), until=minute(end), cause=GapCause.OPERATOR_DOWN)


def report_of(*boots, gaps=(), since=None, idle_timeout=None):
    spec = {"wakeOnDemand": {"idleTimeout": idle_timeout}} if idle_timeout else {}
    group = Group.from_json({"metadata": {"name": "pool"}, "spec": spec})
    history = History(since=START, boots=list(boots), gaps=list(gaps))
    machine = RecordedMachine("lab", "nas", "pool", group, is_deleted=False, history=history, problem="", at=NOW)
    return boot_history(machine, since)


def lines_of(report):
    return {line.title: line.text for line in report.summary.lines}


def test_row_names_the_last_cause_and_the_idle_time_after_it():
    (row,) = report_of(boot(START, TV, (5, TV), (3,), (20, "a user (bob)", "a schedule"), (10,))).boots

    assert (row.woken_by, row.last_kept_on_by, row.idle_seconds) == (TV, ("a user (bob)", "a schedule"), 600)
    assert (row.end, row.ending, row.unknown_seconds) == (minute(38), "NotRequested", 0)


def test_gaps_are_cut_out_of_a_boot_and_count_for_no_cause():
    report = report_of(boot(START, TV, (60, TV), (10,)), gaps=[outage(10, 30), outage(20, 40)])

    (row,) = report.boots
    assert [(it.start, it.causes) for it in row.stretches] == [
        (START, (TV,)),
        (minute(10), None),
        (minute(40), (TV,)),
        (minute(60), ()),
    ]
    assert row.stretches[1].text == "unknown, because the operator was not running"
    assert row.unknown_seconds == 30 * 60
    assert [it.seconds for it in report.summary.kept_on_by] == [30 * 60]
    assert report.summary.on_seconds == 40 * 60


def test_unrecorded_causes_are_unknown_and_not_idle():
    report = report_of(BootRow(start=START, until=minute(30)))

    (row,) = report.boots
    assert (row.woken_by, row.last_kept_on_by, row.idle_seconds, row.ending) == (None, None, None, "Unknown")
    assert (lines_of(report)["Time on"], lines_of(report)["Kept on longest by"]) == ("30m", "unknown")


def test_running_boot_is_not_shown_as_on_while_the_operator_is_down():
    running = boot(START, TV, (1, TV), ending=None)

    assert report_of(running).boots[0].ending_text == "still on"
    (row,) = report_of(running, gaps=[Gap(start=minute(5), until=NOW, cause=GapCause.OPERATOR_DOWN)]).boots
    assert (row.end, row.ending_text, row.idle_seconds) == (None, "unknown", None)


@pytest.mark.parametrize(
    ("wakers", "expected"),
    [
        (["pod ci/nightly-29012345-x7k2p", "pod ci/nightly-29013785-b4n9z"], ["pods ci/nightly-*"]),
        (["pod ai/ollama-7d9f8b6c5-x2k4p", "pod ai/ollama-5c8d7f6b9d-q8w2m"], ["pods ai/ollama-*"]),
        (["pod web/nginx-https", "pod web/db-0"], ["pod web/nginx-https", "pod web/db-0"]),
        ([TV, "a connection (192.168.1.20, port 2049)"], ["a connection (tv.lan at 192.168.1.20)"]),
        ([TV, "a connection (192.168.1.21, port 445)"], [TV, "a connection (192.168.1.21, port 445)"]),
    ],
)
def test_summary_counts_one_workload_or_client_as_one(wakers, expected):
    report = report_of(*(boot(minute(100 * index), name, (10, *wakers)) for index, name in enumerate(wakers)))

    assert [it.name for it in report.summary.woken_by] == expected
    assert [(it.name, it.seconds) for it in report.summary.kept_on_by] == [(name, 1200) for name in expected]


@pytest.mark.parametrize(("timeout", "early", "verdict"), [("10m", 0, "right"), ("15m", 4, "too short")])
def test_summary_counts_wakes_within_the_idle_timeout_of_the_pool(timeout, early, verdict):
    report = report_of(*(boot(minute(55 * index), TV, (30, TV), (10,)) for index in range(5)), idle_timeout=timeout)

    assert (report.summary.woken_again, report.summary.power_offs) == (early, 5)
    assert f"{timeout} looks {verdict}" in lines_of(report)["Idle timeout"]


def test_only_power_offs_for_idleness_count_against_the_idle_timeout():
    endings = [Ending.RESTARTED, Ending.POWER_TEST, Ending.BOOT_FAILED, Ending.OFF, Ending.OFF, Ending.OFF, None]
    report = report_of(*(boot(minute(11 * n), TV, (10, TV), ending=ending) for n, ending in enumerate(endings)))

    assert (report.summary.power_offs, report.summary.woken_again, report.summary.woken_again_after_idle) == (3, 3, 0)


@pytest.mark.parametrize(
    ("stretches", "idle_minutes"), [([(10,), (30, "activity (a film)"), (5,)], 5), ([(44, "a schedule"), (1,)], 1)]
)
def test_idle_timeout_is_not_blamed_for_a_power_off_that_it_did_not_decide(stretches, idle_minutes):
    report = report_of(*(boot(minute(50 * index), TV, *stretches) for index in range(5)))

    summary = report.summary
    assert (summary.woken_again, summary.woken_again_after_idle, summary.idle_seconds) == (4, 0, 5 * idle_minutes * 60)
    assert "10m looks right" in lines_of(report)["Idle timeout"]
    assert ("give it a schedule" in lines_of(report)["Woken again soon"]) == (idle_minutes == 5)


def test_idle_timeout_may_be_too_long_if_the_machine_is_mostly_idle():
    report = report_of(*(boot(minute(600 * index), TV, (5, TV), (120,)) for index in range(3)), idle_timeout="2h")

    assert "2h may be too long" in lines_of(report)["Idle timeout"]


def test_since_keeps_an_overlapping_boot_but_counts_only_its_later_part():
    boots = boot(START, "a schedule", (10, "a schedule")), boot(minute(100), TV, (60, TV))
    report = report_of(*boots, gaps=[outage(20, 30)], since=minute(130))

    assert ([it.start for it in report.boots], report.gaps, report.since) == ([minute(100)], (), minute(130))
    assert (report.summary.woken_by, report.summary.on_seconds) == ((), 30 * 60)


def test_edited_times_that_run_backwards_give_no_negative_durations():
    edited = boot(minute(100), TV, (10, TV), (10,)).model_copy(update={"start": minute(200), "until": minute(50)})
    report = report_of(edited, boot(NOW + timedelta(days=3), TV, (5, TV), ending=None), gaps=[outage(30, 10)])

    assert [it.seconds for it in (*report.boots, *report.gaps)] == [0, 0, 0]
    assert len(timeline_days(report, NOW, BERLIN)) == 11


def test_timeline_follows_the_local_clock_across_midnight_and_a_clock_change():
    evening = datetime(2026, 10, 24, 22, tzinfo=BERLIN).astimezone(UTC)  # That night has an extra hour.
    report = report_of(boot(evening, TV, (60, TV), (8 * 60, "a schedule")))

    days = {day.date.day: day for day in timeline_days(report, NOW, BERLIN) if day.entries}
    assert {number: [(it.left, it.right) for it in day.entries] for number, day in days.items()} == {
        24: [(22 * 60, 24 * 60)],
        25: [(0, 6 * 60)],
    }
    assert [it.text for it in days[25].entries[0].stretches] == ["a schedule"]
