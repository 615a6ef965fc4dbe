from __future__ import annotations

import io
from datetime import UTC, datetime, timedelta

import pytest
from harness.builders import job_template
from rich.console import Console

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import DisplayStatus, Group, Node, NodeClaim
from homelab_autoscaler.cli.output.status_table import pool_table
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import PoolSnapshot

NOW = datetime(2026, 1, 1, 12, tzinfo=UTC)
REQUEST = {"source": "Manual", "requester": "a user", "end": "until it is released", "wakes": True}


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
                "displayStatus": phase and phase.capitalize(),
                "phase": phase,
                "powerState": power,
                "displayStatusSince": NOW.isoformat(),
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


def job(kind, *, suspend=False, done=False):
    return Job.from_json(
        {
            "metadata": {
                "name": f"rack-1-{kind}",
                "namespace": "default",
                "labels": {"type": kind},
                "ownerReferences": [{"apiVersion": "x/v1", "kind": "Node", "name": "rack-1", "uid": "uid-rack-1"}],
            },
            "spec": {"suspend": suspend, "template": job_template(kind, "rack-1")},
            "status": {"conditions": [{"type": "Complete", "status": "True"}] if done else []},
        }
    )


def core_node(*, ready="True"):
    return CoreNode.from_json(
        {"metadata": {"name": "rack-1"}, "status": {"conditions": [{"type": "Ready", "status": ready}]}}
    )


def pod(name, *, phase="Running", owner="ReplicaSet"):
    return Pod.from_json(
        {
            "metadata": {
                "name": name,
                "namespace": "default",
                "ownerReferences": [{"apiVersion": "apps/v1", "kind": owner, "name": "x", "uid": "y"}],
            },
            "spec": {"nodeName": "rack-1"},
            "status": {"phase": phase},
        }
    )


def status_reason(**objects):
    group = Group.from_json({"metadata": {"name": "rack", "namespace": "default"}, "spec": {"nodeReadinessTaints": []}})
    [view] = summarize_slots(PoolSnapshot(groups=(group,), **objects))
    return view.reason


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ({"slots": (slot(),)}, "not reconciled yet; check that the operator is running"),
        ({"slots": (slot("off"),)}, "not claimed"),
        ({"slots": (slot("off"),), "claims": (claim("completed"),)}, "not claimed"),
        (
            {"slots": (slot("off", lastClaim={"name": "x", "phase": "failed", "reason": "MachineGone"}),)},
            "not claimed; the last claim failed (MachineGone)",
        ),
        (
            {"slots": (slot("pending", requests=[REQUEST]),), "claims": (claim("pending"),)},
            "requested by a user, until it is released",
        ),
        (
            {"slots": (slot("booting"),), "claims": (claim("booting"),), "jobs": (job("startup", suspend=True),)},
            "the startup Job is about to start",
        ),
        (
            {"slots": (slot("booting"),), "claims": (claim("booting"),), "jobs": (job("startup"),)},
            "the startup Job is running",
        ),
        (
            {"slots": (slot("booting"),), "claims": (claim("booting"),), "jobs": (job("startup", done=True),)},
            "waiting for the node to join the cluster",
        ),
        (
            {"slots": (slot("booting"),), "claims": (claim("booting"),), "nodes": (core_node(ready="False"),)},
            "node rack-1 is not ready: Ready is False",
        ),
        (
            {
                "slots": (slot("ready", power="on", requests=[REQUEST]),),
                "claims": (claim("ready"),),
                "nodes": (core_node(),),
                "pods": (pod("a"), pod("b", phase="Succeeded"), pod("c", owner="DaemonSet")),
            },
            "1 pod; requested by a user, until it is released",
        ),
        (
            {"slots": (slot("draining", power="on"),), "nodes": (core_node(),), "pods": (pod("a"), pod("b"))},
            "evicting pods, 2 left",
        ),
        (
            {"slots": (slot("draining", displayStatus="PoweringOff"),), "jobs": (job("shutdown"),)},
            "the shutdown Job is running",
        ),
        ({"slots": (slot("draining", displayStatus="PoweringOff"),)}, "waiting to confirm that the machine is off"),
        ({"slots": (slot("booting", displayStatus="ScalingDown"),)}, "no longer needed by Cluster Autoscaler"),
    ],
)
def test_reason_describes_what_slot_is_waiting_for(objects, expected):
    assert status_reason(**objects) == expected


def test_needs_human_condition_takes_precedence_as_reason():
    needs_human = {"type": "NeedsHuman", "status": "True", "reason": "x", "message": "the shutdown script fails"}

    text = status_reason(slots=(slot("draining", power="on"),), claims=(claim("ready", conditions=[needs_human]),))

    assert text == "NeedsHuman: the shutdown script fails"


def test_row_shows_owning_claim_and_not_finished_ones():
    old = claim("completed", name="rack-1-old", created=NOW - timedelta(hours=1))
    new = claim("booting", name="rack-1-new")

    [view] = summarize_slots(PoolSnapshot(slots=(slot("booting"),), claims=(old, new)))

    assert view.claim == "rack-1-new"
    assert (view.phase, view.power, view.since) == ("booting", "no node", NOW)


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
    assert status_reason(slots=(slot("off"),), schedules=(office,), at=NOW + timedelta(hours=3)) == "not claimed"
    assert status_reason(slots=(slot("off", name="rack-2"),), schedules=(office,), at=NOW) == "not claimed"


@pytest.mark.parametrize("status", DisplayStatus)
def test_every_display_status_has_a_reason(status):
    is_requested = status in {DisplayStatus.PENDING, DisplayStatus.READY}  # Their requests are the reason.
    assert status_reason(slots=(slot("off", displayStatus=status, requests=[REQUEST] * is_requested),))
