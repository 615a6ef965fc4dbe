"""Test of `homelab-autoscaler energy` against stored objects."""

import json
from datetime import UTC, datetime, timedelta

from typer.testing import CliRunner

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.commands.energy import app


def test_energy_reports_machines_pools_and_claims_as_table_and_json(api, collection_path, control_plane, namespace):
    now = datetime.now(UTC)
    tariff = {"pricePerKWh": "0.5", "currency": "EUR", "timeZone": "Europe/Atlantis"}
    group = Group.from_json({"metadata": {"name": "rack"}, "spec": {"energy": tariff}})
    api.create(collection_path(group), group.to_json())
    scripts = {"startupPodSpec": {"image": "a"}, "shutdownPodSpec": {"image": "a"}}
    for name in ("new", "old"):
        metadata = {"name": name, "labels": {names.LABEL_GROUP: "rack"}}
        slot = Node.from_json(
            {"metadata": metadata, "spec": {"kubernetesNodeName": name, "watts": {"idle": 50}, **scripts}}
        )
        api.create(collection_path(slot), slot.to_json())
    used = {"onSeconds": 7200, "joules": 3_600_000}
    days = [
        {"date": f"{now - timedelta(days=back):%F}", "measured": True, "measuredJoules": 3_600_000, **used}
        for back in (40, 20, 3)
    ]
    opened = {"from": (now - timedelta(days=2)).isoformat(), "state": "unknown", "source": "declared"}
    status = {
        "energy": {"since": "2020-01-01T00:00:00Z", "open": opened, "days": days, "totalJoules": 10_800_000},
        "lastClaim": {"name": "gone", "phase": "completed", "energy": {**used, "source": "measured"}},
    }
    api.patch(f"{collection_path(slot)}/old/status", {"status": status})

    def run(*arguments):
        where = ["--kubeconfig", str(control_plane.kubeconfig), "-n", namespace]
        return CliRunner().invoke(app, [*where, *arguments], env={"COLUMNS": "80"})

    report = json.loads(run("--json").stdout)
    (new, old), (rack,), (claim,) = report["machines"], report["groups"], report["claims"]
    assert [old[period]["kwh"] for period in ("last7Days", "last31Days")] == [1, 2]
    assert (new["today"]["kwh"], old["energyKWhTotal"], old["timeZone"]) == (None, 3, "UTC")
    assert [rack["last31Days"][key] for key in ("cost", "source", "partial", "savedKwh")] == [1, "measured", True, 0]
    assert (claim["name"], claim["cost"]) == ("gone", 0.5)

    shown = run()
    assert "gone old completed 2.00 1.000 measured 0.50" in " ".join(shown.stdout.split())
    assert "≥2.000" in shown.stdout
    assert 'spec.energy.timeZone "Europe/Atlantis" is no time zone' in shown.stderr
    narrow = run("old", "--by", "machine", "--days", "7").stdout
    assert [word for word in ("old", "new", "7 days", "today", "gone") if word in narrow] == ["old", "7 days"]
    for wrong, fix in ((("--days", "3"), "7 or 31"), (("--group", "shelf"), "there is: rack")):
        refused = run(*wrong)
        assert fix in f"{refused.exception} {refused.output}"
