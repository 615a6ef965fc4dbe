"""Claiming a machine outside its schedule window."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_autoscaler.util.local_time import format_local

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]


def test_on_outside_window_is_allowed_unless_the_kill_switch_is_on(bare_sandbox):
    lab = bare_sandbox
    lab.declare_pool(machines=1)
    opens = datetime.now(UTC).replace(hour=9, minute=0) + timedelta(days=3)
    hours = {"windows": [{"days": [f"{opens:%a}".lower()], "from": "09:00", "to": "10:00"}]}
    office = {
        "apiVersion": "5spot.finos.org/v1beta1",
        "kind": "ScheduledMachine",
        "metadata": {"name": "office", "namespace": "default"},
        "spec": {"slotRef": {"name": "rack-1"}, "schedule": hours},
    }
    lab.apply(office)

    closed = f'schedule "office" is outside its window; the next window opens {format_local(opens)}'
    explained = " ".join(lab.cli("explain", "rack-1", "-v").stdout.split())
    assert f"Schedule: {closed}" in explained

    assert "is set to on until" in lab.cli("on", "rack-1").stdout
    lab.cli("auto", "rack-1")

    lab.apply({**office, "spec": {**office["spec"], "killSwitch": True}})
    killed = lab.cli("on", "rack-1", check=False)
    assert killed.returncode == 1
    assert 'rack-1 cannot be powered on: the kill switch of schedule "office" is on' in killed.stderr
