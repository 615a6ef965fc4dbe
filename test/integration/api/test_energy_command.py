"""Tests of `homelab-autoscaler energy` against stored objects."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from typer.testing import CliRunner

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.commands.energy import app

KWH_IN_JOULES = 3_600_000


@pytest.fixture
def run_energy(api, collection_path, control_plane, namespace):
    """Store a pool with two machines, and return a function that runs the command.

    Machine "new" has no energy records. Machine "old" used 1 kWh on each of three days: 40, 20 and 3 days ago. Its
    state has been unknown for two days. Its last claim, "gone", used 1 kWh in two hours. A kWh costs 0.50 EUR.
    """
    now = datetime.now(UTC)
    tariff = {"pricePerKWh": "0.5", "currency": "EUR", "timeZone": "Europe/Atlantis"}  # This zone does not exist.
    group = Group.from_json({"metadata": {"name": "rack"}, "spec": {"energy": tariff}})
    api.create(collection_path(group), group.to_json())
    scripts = {"startupPodSpec": {"image": "a"}, "shutdownPodSpec": {"image": "a"}}
    for name in ("new", "old"):
        metadata = {"name": name, "labels": {names.LABEL_GROUP: "rack"}}
        slot = Node.from_json(
            {"metadata": metadata, "spec": {"kubernetesNodeName": name, "watts": {"idle": 50}, **scripts}}
        )
        api.create(collection_path(slot), slot.to_json())
    usage = {"onSeconds": 2 * 3600, "joules": KWH_IN_JOULES}
    days = [
        {"date": f"{now - timedelta(days=days_ago):%F}", "measuredJoules": KWH_IN_JOULES, **usage}
        for days_ago in (40, 20, 3)
    ]
    open_interval = {"from": (now - timedelta(days=2)).isoformat(), "state": "unknown", "source": "estimated"}
    energy = {
        "since": "2020-01-01T00:00:00Z",
        "openInterval": open_interval,
        "days": days,
        "totalJoules": 3 * KWH_IN_JOULES,
    }
    last_claim = {"name": "gone", "phase": "completed", "energy": {**usage, "source": "measured"}}
    api.patch(f"{collection_path(Node)}/old/status", {"status": {"energy": energy, "lastClaim": last_claim}})

    def run(*arguments):
        connection_flags = ["--kubeconfig", str(control_plane.kubeconfig), "-n", namespace]
        return CliRunner().invoke(app, [*connection_flags, *arguments], env={"COLUMNS": "80"})

    return run


def test_json_reports_energy_of_machines_pools_and_claims(run_energy):
    report = json.loads(run_energy("-o", "json").stdout)

    new, old = report["machines"]
    assert new["today"]["kwh"] is None
    assert old["last7Days"]["kwh"] == 1
    assert old["last31Days"]["kwh"] == 2
    assert old["energyKWhTotal"] == 3
    assert old["timeZone"] == "UTC", "an invalid time zone falls back to UTC"

    (pool,) = report["groups"]
    assert pool["last31Days"]["cost"] == 1
    assert pool["last31Days"]["source"] == "measured"
    assert pool["last31Days"]["partial"] is True
    assert pool["last31Days"]["savedKwh"] == 0

    assert report["total"]["last31Days"] == pool["last31Days"]

    (claim,) = report["claims"]
    assert claim["name"] == "gone"
    assert claim["cost"] == 0.5


def test_table_lists_claims_marks_partial_totals_and_warns_about_invalid_time_zone(run_energy):
    result = run_energy()

    # Claim, machine, phase, hours, kWh, source and cost.
    assert "gone old completed 2.00 1.000 measured 0.50" in " ".join(result.stdout.split())
    assert "≥2.000" in result.stdout
    assert result.stdout.count("TOTAL") == 3
    assert "TOTAL 2.00 1.000 measured 0.50" in " ".join(result.stdout.split())
    assert 'spec.energy.timeZone "Europe/Atlantis" is not a valid time zone' in result.stderr


def test_table_can_be_limited_to_one_machine_and_period(run_energy):
    table = run_energy("old", "--by", "machine", "--days", "7").stdout

    assert "old" in table
    assert "7 days" in table
    assert "new" not in table
    assert "today" not in table
    assert "gone" not in table


@pytest.mark.parametrize(
    ("flag", "value", "hint"), [("--days", "3", "7 or 31"), ("--group", "shelf", "Available: rack")]
)
def test_invalid_flag_value_is_rejected_with_valid_choices(run_energy, flag, value, hint):
    result = run_energy(flag, value)

    assert hint in f"{result.exception} {result.output}"
