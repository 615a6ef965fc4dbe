"""The `schedule` command: showing a schedule and overriding it."""

import json
from datetime import UTC, datetime, time, timedelta

import pytest
from harness.schedule_provider import REFERENCE

from homelab_autoscaler.cli.yaml_files import as_yaml

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]

OVERRIDE = "5spot.finos.org/override"


def scheduled_machine(name, slot, /, **schedule):
    return {
        "apiVersion": "5spot.finos.org/v1beta1",
        "kind": "ScheduledMachine",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"slotRef": {"name": slot}, "schedule": schedule},
    }


def override_annotation(lab, name):
    return lab.get("scheduledmachine", name)["metadata"].get("annotations", {}).get(OVERRIDE)


def test_schedule_shows_timeline_and_sets_and_clears_override(bare_sandbox):
    lab = bare_sandbox
    without_crds = lab.cli("schedule", "office", check=False)
    assert without_crds.returncode == 1
    assert "homelab-autoscaler manifests crds | kubectl apply" in without_crds.stderr
    lab.declare_pool(machines=1)

    # Open until the start of the day after tomorrow, then closed permanently.
    end = datetime.combine(datetime.now(UTC).date() + timedelta(days=2), time(), UTC)
    closed = {"from": f"{end:%Y-%m-%d}", "to": "2999-12-31", "reason": "moving out"}
    every_hour = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}
    lab.apply(
        scheduled_machine("office", "rack-1", **every_hour, exceptions=[closed]),
        scheduled_machine("idle", "rack-9", enabled=False),
    )

    timeline = lab.cli("schedule", "rack-1")
    lines = timeline.stdout.splitlines()
    assert lines[0] == "office (machine rack-1), time zone UTC"
    assert f"{end:%a %d %b} {'x' * 48}  moving out" in lines
    assert "▲ now " in timeline.stdout
    assert "\nNow: open, closes " in timeline.stdout
    assert "the operator has not reconciled office" in timeline.stderr

    context = lab.kubectl("config", "current-context").stdout.strip()
    extended = lab.cli("schedule", "office", "--extend", "2h", f"--context={context}")
    assert override_annotation(lab, "office") == f"{end:%Y-%m-%dT}02:00:00Z/on"
    assert extended.stdout.startswith('schedule "office" is kept open until ')
    assert f"{end:%a %d %b} ████{'x' * 44}  moving out" in extended.stdout.splitlines()
    assert f"run: homelab-autoscaler schedule office --follow --context={context}" in extended.stdout

    skipped = lab.cli("schedule", "office", "--skip")
    assert override_annotation(lab, "office") == f"{end:%Y-%m-%dT}02:00:00Z/off"
    assert "Now: closed, with no change in the next 400 days." in skipped.stdout

    following = lab.cli("schedule", "office", "--follow")
    # No operator has seen the schedule, so an override that has ended replaces any saved one.
    assert override_annotation(lab, "office") == "2000-01-01T00:00:00Z/off"
    assert following.stdout.startswith('schedule "office" follows its normal hours again')
    state = json.loads(lab.cli("schedule", "office", "-o", "json").stdout)
    assert (state["open"], state["nextChange"]) == (True, f"{end:%Y-%m-%dT}00:00:00Z")
    again = lab.cli("schedule", "office", "--follow")
    assert again.stdout.splitlines()[0] == 'schedule "office" follows its normal hours again'

    past_lines = lab.cli("schedule", "office", "--at", "2026-01-05T12:00", "--days", "2").stdout.splitlines()
    assert past_lines[3:5] == [f"Mon 05 Jan {'█' * 48}", "                                   ▲ 12:00"]
    assert past_lines[-2].startswith("Monday, 5 January 2026 at 12:00: open, closes ")

    off = lab.cli("schedule", "idle")
    assert "because spec.schedule.enabled is false" in off.stdout
    rejected = lab.cli("schedule", "idle", "--extend", "1h", check=False)
    assert rejected.returncode == 1
    assert "Set spec.schedule.enabled to true" in rejected.stderr
    unknown = lab.cli("schedule", "rack-2", check=False)
    assert 'schedule "rack-2" not found. Available: idle, office.' in unknown.stderr


def test_invalid_schedule_prints_one_line_per_error(bare_sandbox):
    lab = bare_sandbox
    lab.declare_pool(machines=1)
    broken = scheduled_machine("office", "rack-1", daysOfWeek=["Mnday"], hoursOfDay=["9-24"], timezone="Europe/Berln")
    lab.kubectl("apply", "-f", "-", stdin=as_yaml([broken]))

    result = lab.cli("schedule", "office", check=False)
    assert result.returncode == 1
    lines = result.stderr.splitlines()
    assert lines[:3] == [
        'Error: schedule "office" is invalid:',
        '  spec.schedule.timezone: "Europe/Berln" is not a known time zone: use "Europe/Berlin"',
        (
            '  spec.schedule.daysOfWeek[0]: "Mnday" is not a day or a range of days: use mon, tue, wed, thu, fri, sat '
            "or sun, or a range such as mon-fri"
        ),
    ]
    assert lines[3].startswith('  spec.schedule.hoursOfDay[0]: "9-24" is not an hour or a range of hours')
    assert len(lines) == 4


def test_schedule_with_a_provider_shows_its_answer_and_extends_from_now(bare_sandbox):
    lab = bare_sandbox
    lab.declare_pool(machines=1)
    lab.apply(scheduled_machine("office", "rack-1", **REFERENCE))
    assert 'has not read TideSchedule "harbor" yet' in lab.cli("schedule", "office").stdout
    answer = {"resolved": False, "active": True, "reason": "ProviderNotFound", "message": "it does not exist"}
    status = json.dumps({"status": {"spotSchedule": answer}})
    lab.kubectl("patch", "sm", "office", "--subresource=status", "--type=merge", "-p", status)

    shown = lab.cli("schedule", "office")
    assert 'Now: open.\nSchedule provider: TideSchedule "harbor" is unresolved' in shown.stdout
    assert "it does not exist" in shown.stderr
    for flags, fix in ((["--skip"], "kubectl annotate"), (["--at", "2030-01-01"], "Omit --at")):
        assert fix in lab.cli("schedule", "office", *flags, check=False).stderr
    assert override_annotation(lab, "office") is None

    earliest = datetime.now(UTC) + timedelta(hours=1)
    lab.cli("schedule", "office", "--extend", "2h")
    until, _, state = override_annotation(lab, "office").partition("/")
    assert state == "on"
    assert earliest < datetime.fromisoformat(until) < datetime.now(UTC) + timedelta(hours=3)


def test_invalid_flags_are_rejected_before_any_write(bare_sandbox):
    bare_sandbox.declare_pool(machines=1)
    bare_sandbox.apply(scheduled_machine("office", "rack-1", daysOfWeek=["mon"], hoursOfDay=["9"]))
    for flags, error in (
        (["--at", "soon"], '--at: "soon" is not a valid time. Use a time such as'),
        (["--at", "0001-01-01"], '--at: "0001-01-01" is not a valid time'),
        (["--extend", "2"], '--extend: duration "2" is invalid'),
        (["--extend", "0s"], '--extend: "0s" must be between 1 minute and 400 days'),
        (["--extend", "2h", "--skip"], "use only one of --at, --extend, --skip and --follow"),
    ):
        rejected = bare_sandbox.cli("schedule", "office", *flags, check=False)
        assert rejected.returncode == 2
        assert error in rejected.stderr
    assert override_annotation(bare_sandbox, "office") is None
