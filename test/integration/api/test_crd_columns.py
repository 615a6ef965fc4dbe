"""Tests of the printer columns that `kubectl get` shows for the CRDs."""

import pytest

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine

POD = {"image": "busybox"}
TRANSITION_TIME = {"lastTransitionTime": "2026-01-01T00:00:00Z"}


def table_rows(api, path):
    """List a collection as `kubectl get` does. Return each row as a dict from column name to cell."""
    found = api.request("GET", path, accept="application/json;as=Table;v=v1;g=meta.k8s.io").json()
    titles = [column["name"] for column in found["columnDefinitions"]]
    return [dict(zip(titles, row["cells"], strict=True)) for row in found["rows"]]


@pytest.fixture
def table(api, base_path):
    """Return a function that creates an object with its status and returns the table rows of its collection."""

    def create_and_list(plural, body):
        info = {"apiVersion": "infra.homecluster.dev/v2alpha1", "kind": body.pop("kind")}
        status = body.pop("status")
        api.create(f"{base_path}/{plural}", info | body)
        api.patch(f"{base_path}/{plural}/{body['metadata']['name']}/status", {"status": status})
        return table_rows(api, f"{base_path}/{plural}")

    return create_and_list


def test_slot_columns_show_phase_pool_claim_and_last_claim(table):
    (row,) = table(
        "nodes",
        {
            "kind": "Node",
            "metadata": {"name": "w1", "labels": {names.LABEL_GROUP: "rack"}},
            "spec": {"kubernetesNodeName": "node-1", "startupPodSpec": POD, "shutdownPodSpec": POD},
            "status": {
                "phase": "booting",
                "powerState": "off",
                "conditions": [
                    {**TRANSITION_TIME, "type": "Ready", "status": "False", "reason": "Progressing", "message": "why"},
                    {
                        **TRANSITION_TIME,
                        "type": "Usable",
                        "status": "False",
                        "reason": "NodeUnusable",
                        "message": "no network",
                    },
                    {
                        **TRANSITION_TIME,
                        "type": "Observed",
                        "status": "True",
                        "reason": "OnNotReady",
                        "message": "no network",
                    },
                ],
                "claim": "w1-7f4b9c00",
                "displayStatus": "Problem",
                "displayStatusSince": "2026-01-01T00:00:00Z",
                "activationsLast24H": 3,
                "lastClaim": {"name": "w1-00000000", "phase": "failed", "reason": "MachineGone"},
            },
        },
    )
    assert row.pop("Since").endswith(("d", "y", "h"))
    assert row.pop("Age")
    assert row == {
        "Name": "w1",
        "Status": "Problem",
        "Phase": "booting",
        "Powerstate": "off",
        "Observed": "OnNotReady",
        "Zone": None,
        "Group": "rack",
        "Claim": "w1-7f4b9c00",
        "On24h": 3,
        "Usable": "no network",
        "Node": "node-1",
        "Last-Claim": "w1-00000000",
        "Last-Reason": "MachineGone",
        "Reason": "why",
    }


def test_claim_columns_show_future_deadline(table):
    (row,) = table(
        "nodeclaims",
        {
            "kind": "NodeClaim",
            "metadata": {"name": "w1-7f4b9c00"},
            "spec": {
                "slotRef": {"name": "w1"},
                "request": {"call": "Manual", "group": "rack"},
                "deadlineAt": "2099-01-01T00:00:00Z",
                "expiresAt": "2099-01-01T02:00:00Z",
            },
            "status": {"phase": "booting", "attempt": 2, "reason": "StartupJobCreated", "nodeName": "node-1"},
        },
    )
    assert row.pop("Age")
    assert row == {
        "Name": "w1-7f4b9c00",
        "Slot": "w1",
        "Phase": "booting",
        "Deleted": None,
        "Attempt": 2,
        "Reason": "StartupJobCreated",
        "Deadline": "2099-01-01T00:00:00Z",
        "Expires": "2099-01-01T02:00:00Z",
        "Source": "Manual",
        "Node": "node-1",
        "Job": None,
        "Message": None,
    }


def test_deleting_claim_shows_time_since_deletion(api, base_path):
    claims = f"{base_path}/nodeclaims"
    body = {
        "apiVersion": "infra.homecluster.dev/v2alpha1",
        "kind": "NodeClaim",
        "metadata": {"name": "w1-7f4b9c00", "finalizers": [names.FINALIZER_MACHINE]},
        "spec": {"slotRef": {"name": "w1"}, "request": {"call": "Manual", "group": "rack"}},
    }
    api.create(claims, body)
    api.patch(f"{claims}/w1-7f4b9c00/status", {"status": {"phase": "ready"}})
    api.request("DELETE", f"{claims}/w1-7f4b9c00")
    row = table_rows(api, claims)[0]
    assert row["Phase"] == "ready"
    assert row["Deleted"].endswith("s")
    api.patch(f"{claims}/w1-7f4b9c00", {"metadata": {"finalizers": None}})


def test_group_columns_show_sizes(table):
    frozen = {**TRANSITION_TIME, "type": "Frozen", "status": "True", "reason": "Frozen", "message": "until 18:00"}
    status = {"slots": 3, "on": 1, "off": 2, "target": 0, "health": "healthy", "lastScaleAction": "1 -> 0"}
    status |= {"conditions": [frozen], "ups": {"state": "OnBattery", "charge": 80}, "wakeOnDemand": {"unservedPods": 2}}
    spec = {"wakeOnDemand": {}, "maintenance": {"afterOff": "14d"}}
    (row,) = table("groups", {"kind": "Group", "metadata": {"name": "rack"}, "spec": spec, "status": status})
    assert row.pop("Age")
    assert row == {
        "Name": "rack",
        "Slots": 3,
        "On": 1,
        "Off": 2,
        "Target": 0,
        "Health": "healthy",
        "Frozen": "True",
        "LastScale": None,
        "Last-Action": "1 -> 0",
        "UPS": "OnBattery",
        "Charge": 80,
        "Wake-For": "All",
        "Unserved": 2,
        "Maintenance": "14d",
    }


def test_scheduled_machine_columns_show_schedule_and_next_action(api, collection_path):
    path = collection_path(ScheduledMachine)
    schedule = {"daysOfWeek": ["mon-thu", "sat"], "hoursOfDay": ["9-17"]}
    body = {"metadata": {"name": "office"}, "spec": {"slotRef": {"name": "w1"}, "schedule": schedule}}
    api.create(path, {"apiVersion": "5spot.finos.org/v1beta1", "kind": "ScheduledMachine", **body})
    condition = {
        **TRANSITION_TIME,
        "type": "Scheduled",
        "status": "True",
        "reason": "WindowOpen",
        "message": "closes Thu 18:00",
    }
    status = {"phase": "Active", "ready": True, "inSchedule": True, "conditions": [condition]}
    api.patch(f"{path}/office/status", {"status": status})
    row = table_rows(api, path)[0]
    assert row.pop("Age")
    assert row == {
        "Name": "office",
        "Phase": "Active",
        "Ready": True,
        "InSchedule": True,
        "Enabled": True,
        "Schedule": None,
        "ScheduleEnabled": True,
        "Schedule Days": '["mon-thu","sat"]',
        "Schedule Hours": '["9-17"]',
        "KillSwitch": False,
        "Next": "closes Thu 18:00",
    }
