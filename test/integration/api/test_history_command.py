"""Tests of `homelab-autoscaler history` and of the months of `energy`, against stored objects."""

import json
import time
from datetime import UTC, datetime, timedelta
from functools import partial
from zoneinfo import ZoneInfo

import pytest
import yaml
from sample_history import BACKUP, TV, boot, month, months_ago, observe_requests, store_history
from typer.testing import CliRunner

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node, NodeHistory
from homelab_api.v2alpha1.history import Gap, GapCause, History
from homelab_autoscaler.cli.app import app

ZONE = ZoneInfo("Asia/Kolkata")
NOW = datetime.now(ZONE)
NIGHT = (NOW - timedelta(days=3)).replace(hour=1, minute=0, second=0, microsecond=0)
DAY = f"{NIGHT:%a %d %b}"
EARLIER = months_ago(NOW, 3)


def hour(count):
    return (NIGHT + timedelta(hours=count - 1)).astimezone(UTC)


@pytest.fixture
def store(api, control_plane, namespace):
    return partial(store_history, control_plane, namespace=namespace)


@pytest.fixture
def run(api, collection_path, control_plane, namespace, store, monkeypatch):
    """Store the machines "nas" and "new" in one pool and the deleted "old" in another. Return the CLI as a function.

    Three days ago, the NAS was on from 01:00 to 04:10, with an outage of the operator, and from 04:15 to 05:00.
    """
    for pool in ("rack", "shelf"):
        api.create(collection_path(Group), Group.from_json({"metadata": {"name": pool}, "spec": {}}).to_json())
    scripts = {"startupPodSpec": {"image": "a"}, "shutdownPodSpec": {"image": "a"}}
    for name in ("nas", "new"):
        metadata = {"name": name, "labels": {names.LABEL_GROUP: "rack"}}
        slot = Node.from_json({"metadata": metadata, "spec": {"kubernetesNodeName": name, **scripts}})
        api.create(collection_path(slot), slot.to_json())
    boots = [
        boot(hour(1), TV, (60, TV), (90, BACKUP), (30, "a user (bob)"), (10,)),
        boot(hour(4.25), TV, (35, TV), (10,)),
    ]
    gaps = [Gap(start=hour(1.25), until=hour(1.75), cause=GapCause.OPERATOR_DOWN)]
    months = [month(EARLIER, 10, 20, 0.5), month(months_ago(NOW, 2), 10, 20, 0.25)]
    store("nas", History(since=hour(-24), boots=boots, gaps=gaps, months=months, pool="rack"))
    store("old", History(since=hour(-24), boots=boots[1:], months=[month(EARLIER, 2, 4, 0.5)], pool="shelf"))

    def invoke(*arguments, **env):
        flags = ["--kubeconfig", str(control_plane.kubeconfig), "-n", namespace]
        result = CliRunner().invoke(app, [*arguments, *flags], env={"COLUMNS": "80", **env})
        result.lines = [" ".join(line.split()) for line in result.stdout.splitlines()]
        return result

    with monkeypatch.context() as patch:
        patch.setenv("TZ", ZONE.key)
        time.tzset()
        yield invoke
    time.tzset()


def test_history_prints_each_boot_and_gap_in_local_time_and_a_summary(run):
    lines = run("history", "NAS").lines

    ended = "10m powered off, no longer needed"
    assert lines[3:6] == [
        f"{DAY} 01:00 04:10 {TV} a user (bob) * {ended} (30m of the boot is unknown)",
        f"{DAY} 01:15 01:45 (unknown: the operator was not running)",
        f"{DAY} 04:15 05:00 {TV} {TV} {ended}",
    ]
    assert f"Woken most by: {TV}: 2 of 2 boots" in lines
    assert f"Kept on longest by: {BACKUP}: 1h30m" in lines
    assert "Woken again soon: after 1 of 2 power-offs, within 10m" in lines
    assert f"{DAY} 02:00 03:30 {BACKUP}" in run("history", "nas", "-v").lines


def test_narrow_terminal_gets_the_cells_of_a_boot_below_each_other(run):
    result = run("history", "nas", FORCE_COLOR="1")

    assert "Last kept on by a user (bob) *" in result.lines
    assert max(map(len, result.stdout.splitlines())) <= 80


@pytest.mark.parametrize(
    ("at", "answer"),
    [
        (f"last {NIGHT:%A} 3am", f"nas was on at {DAY} 03:00 IST. It was kept on by {BACKUP}."),
        (f"{NIGHT:%F} 04:05", "04:05 IST. Nothing is known to have needed it."),
        (f"{NIGHT:%F} 04:12", f"nas was off at {DAY} 04:12 IST."),
        (f"{NIGHT:%F} 01:30", f"unknown whether nas was on at {DAY} 01:30 IST, because the operator was not running."),
        ("20 days ago", "because its history begins at"),
    ],
)
def test_at_states_why_the_machine_was_on(run, at, answer):
    assert answer in run("history", "nas", "--at", at).lines[0]


def test_json_and_yaml_select_by_pool_and_time_and_include_deleted_machines(run):
    machines = json.loads(run("history", "-o", "json").stdout)["machines"]
    assert [(it["name"], it["deleted"], len(it["boots"])) for it in machines] == [
        ("nas", False, 2),
        ("new", False, 0),
        ("old", True, 1),
    ]
    assert machines[0]["summary"]["wokenBy"] == [{"name": TV, "boots": 2}]

    selected = yaml.safe_load(run("history", "--pool", "Rack", "--since", f"{NIGHT:%F} 04:12", "-o", "yaml").stdout)
    assert [(it["name"], len(it["boots"])) for it in selected["machines"]] == [("nas", 1), ("new", 0)]
    assert run("history", "old").lines[0].startswith("old (deleted): 1 boot since")


def test_history_of_one_machine_reads_no_other_slot_or_history(run, monkeypatch):
    requests = observe_requests(monkeypatch, Node, NodeHistory)

    assert run("history", "nas").exit_code == 0

    assert requests == [("get", Node, "nas"), ("get", NodeHistory, "nas")]


def test_edited_names_stay_plain_text(run, store):
    name = "[bold]x\x1b[2J\n\u202ey"
    store("new", History(since=hour(0), boots=[boot(hour(1), name, (5, name))], pool=name))

    for flags in (["-v"], ["--at", f"{NIGHT:%F} 01:02"]):
        text = run("history", "new", *flags).stdout
        assert "[bold]x [2J  y" in text
        assert text.replace("\n", "").isprintable()


def test_unreadable_history_is_reported_and_the_others_are_shown(run, store):
    store("new", History(since=hour(0)), annotations={names.ANNOTATION_FORMAT: "999"})

    for arguments in (["history"], ["energy", "--month", EARLIER]):
        result = run(*arguments)
        assert "delete nodehistory new" in result.stderr
        assert (result.exit_code, "nas" in result.stdout) == (0, True)


def test_energy_of_a_month_includes_deleted_machines_and_a_total(run):
    lines = run("energy", "--month", EARLIER).lines

    assert "old (deleted) 100.00 2.000 estimated 1.00 4.000 2.00" in lines
    assert "shelf 100.00 2.000 estimated 1.00 4.000 2.00" in lines
    assert lines.count("TOTAL 200.00 12.000 estimated 6.00 24.000 12.00") == 2
    report = json.loads(run("energy", "--month", EARLIER, "--pool", "rack", "-o", "json").stdout)
    assert (report["month"], report["total"]["savedCost"], len(report["machines"])) == (EARLIER, 10, 1)
    assert f"The records cover {EARLIER} to" in run("energy", "--month", "2001-01").stdout


def test_energy_lists_all_months_and_keeps_currencies_apart(run, store):
    store("new", History(since=hour(0), months=[month(EARLIER, 1, 2, 1, "CHF")]))

    lines = run("energy", "--by", "month").lines

    assert f"{months_ago(NOW, 2)} 100.00 10.000 estimated 2.50 EUR 20.000 5.00 EUR" in lines
    total = lines.index("TOTAL 400.00 23.000 estimated 1.00 CHF 46.000 2.00 CHF")
    assert lines[total + 1] == "8.50 EUR 17.00 EUR"


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["history", "nass"], 'Did you mean "nas"?'),
        (["history", ".."], "not found"),
        (["history", "--since", "soon"], '--since: "soon" is not a valid time'),
        (["history", "nas", "--pool", "rack"], "cannot be used with --pool"),
        (["history", "--since", "1d", "--at", "3am"], "cannot be used with --at"),
        (["energy", "--month", "13"], "is not a month"),
        (["energy", "--month", "last", "--days", "7"], "--days cannot be used with --month"),
        (["energy", "--month", "last", "--by", "claim"], "cannot be used with --by claim"),
    ],
)
def test_invalid_input_is_rejected_with_the_fix(run, arguments, message):
    assert message in str(run(*arguments).exception)
