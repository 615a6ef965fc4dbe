"""`status` says how specs are understood that are valid, but easy to mean differently."""

import pytest
from virtual.cli import run_cli

pytestmark = pytest.mark.faults


def test_status_warns_about_a_spec_until_it_is_clear(cluster):
    cluster.apply_group("other", wakeOnDemand=None)
    cluster.add_machine("m")
    cluster.apply_schedule(schedule={"daysOfWeek": "mon-fri", "hoursOfDay": ["9-5"]})
    cluster.run(2)

    output = run_cli(cluster, "status")
    assert output.count("Warning: pool other: spec.wakeOnDemand is empty, so wake on demand is off.") == 1
    assert 'Warning: ScheduledMachine hours: spec.schedule.hoursOfDay: "9-5" means 21 hours' in output
    assert "spec.schedule.timezone is not set, so the times are in UTC." in output

    cluster.apply_group("other", wakeOnDemand={})
    cluster.apply_schedule(schedule={"hoursOfDay": [9, "10-17"], "timezone": "UTC"})
    cluster.run(2)
    assert "Warning" not in run_cli(cluster, "status")
