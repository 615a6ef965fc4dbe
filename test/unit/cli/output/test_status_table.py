import io
from datetime import UTC, datetime, timedelta

from rich.console import Console

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.cli.output.status_table import pool_table
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import PoolSnapshot

NOW = datetime(2026, 1, 1, 12, tzinfo=UTC)
READY = {"type": "Ready", "status": "True", "reason": "InIntendedState", "message": "not requested"}


def slot(phase=None, *, name="rack-1", power="off", spec=None, **status):
    return Node.from_json(
        {
            "metadata": {
                "name": name,
                "namespace": "default",
                "uid": f"uid-{name}",
                "labels": {"infra.homecluster.dev/group": "rack"},
            },
            "spec": {
                "kubernetesNodeName": name,
                "startupPodSpec": {"image": "a"},
                "shutdownPodSpec": {"image": "a"},
                **(spec or {}),
            },
            "status": {
                "displayStatus": {"off": "Off", "booting": "Starting"}.get(phase),
                "phase": phase,
                "powerState": power,
                "displayStatusSince": NOW.isoformat(),
                "conditions": [READY] if phase else [],
                **status,
            },
        }
    )


def claim(phase, *, name="rack-1-0a", call="IncreaseSize", created=NOW, conditions=(), **spec):
    return NodeClaim.from_json(
        {
            "metadata": {
                "name": name,
                "namespace": "default",
                "uid": f"uid-{name}",
                "creationTimestamp": created.isoformat(),
            },
            "spec": {"slotRef": {"name": "rack-1"}, "request": {"call": call, "group": "rack"}, **spec},
            "status": {"phase": phase, "conditions": list(conditions)},
        }
    )


def status_reason(**objects):
    group = Group.from_json({"metadata": {"name": "rack", "namespace": "default"}, "spec": {"nodeReadinessTaints": []}})
    [view] = summarize_slots(PoolSnapshot(groups=(group,), **objects))
    return view.reason


def test_slot_without_a_status_points_to_the_operator():
    assert status_reason(slots=(slot(),)) == "not reconciled yet; check that the operator is running"


def test_row_shows_owning_claim_and_not_finished_ones():
    old = claim("completed", name="rack-1-old", created=NOW - timedelta(hours=1))
    new = claim("booting", name="rack-1-new")

    [view] = summarize_slots(PoolSnapshot(slots=(slot("booting"),), claims=(old, new)))

    assert view.claim == "rack-1-new"
    assert (view.phase, view.mode, view.since) == ("booting", "auto", NOW)


def test_age_is_computed_from_server_time():
    snapshot = PoolSnapshot(slots=(slot("off"),), at=NOW + timedelta(minutes=3))
    console = Console(width=200, file=io.StringIO())
    console.print(pool_table(snapshot))
    assert " 3m " in console.file.getvalue()


def test_reason_outside_schedule_window_shows_next_opening():
    spec = {"slotRef": {"name": "rack-1"}, "schedule": {"windows": [{"from": "14:00", "to": "18:00"}]}}
    office = ScheduledMachine.from_json({"metadata": {"name": "office", "namespace": "default"}, "spec": spec})
    closed = 'schedule "office" is outside its window; the next window opens 2026-01-01T14:00:00Z'
    assert status_reason(slots=(slot("off"),), schedules=(office,), at=NOW) == closed
    assert status_reason(slots=(slot("off"),), schedules=(office,), at=NOW + timedelta(hours=3)) == "not requested"
    assert status_reason(slots=(slot("off", name="rack-2"),), schedules=(office,), at=NOW) == "not requested"
