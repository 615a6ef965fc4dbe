"""A person wants a machine at an hour at which it does not serve."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.slow]


@pytest.mark.requirement("SCHEDULE-21")
def test_a_machine_is_to_be_had_outside_its_hours_by_who_says_so(sandbox_alone):
    stand = sandbox_alone
    stand.declare_pool(machines=1)
    opens = datetime.now(UTC) + timedelta(days=3)
    hours = {"windows": [{"days": [f"{opens:%a}".lower()], "from": "09:00", "to": "10:00"}]}
    office = {
        "apiVersion": "5spot.finos.org/v1alpha1",
        "kind": "ScheduledMachine",
        "metadata": {"name": "office", "namespace": "default"},
        "spec": {"slotRef": {"name": "rack-1"}, "schedule": hours},
    }
    stand.apply(office)

    closed = f'it is outside the hours of schedule "office": it opens {opens:%a} {opens.day} {opens:%b} 09:00 UTC'
    refused = stand.cli("claim", "rack-1", check=False)
    assert refused.returncode == 1
    assert f"the machine is not to be had: {closed}; --force claims it all the same" in refused.stderr
    explained = " ".join(stand.cli("explain", "rack-1").stdout.split())
    assert f"hours {closed}" in explained
    assert "you can homelab-autoscaler claim rack-1 --force" in explained

    assert "created" in stand.cli("claim", "rack-1", "--force").stdout
    (claim,) = stand.get("nodeclaims")
    assert claim["metadata"]["annotations"]["5spot.finos.org/outside-window"] == "true"
    stand.cli("unclaim", "rack-1")

    stand.apply({**office, "spec": {**office["spec"], "killSwitch": True}})
    killed = stand.cli("claim", "rack-1", "--force", check=False)
    assert killed.returncode == 1
    assert 'the machine is not to be had: the kill switch of schedule "office" is on' in killed.stderr
