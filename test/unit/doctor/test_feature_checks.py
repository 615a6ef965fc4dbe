"""The doctor checks for wake on demand, UPS shedding and maintenance wake."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget

UPS = {"ups": {"nut": {"address": "ups.lan", "name": "rack"}}}
ON_MAINS = {"ups": {"state": "Mains"}}
CAPACITY = {"cpu": "4", "memory": "8Gi"}


def diagnose(spec, status=None, slot_spec=None, slot_status=None, **state):
    """Return the findings for a pool with one machine."""
    group = {"metadata": {"name": "rack", "namespace": "pool"}, "spec": spec, "status": status or {}}
    slot = {
        "metadata": {"name": "one", "namespace": "pool", "labels": {names.LABEL_GROUP: "rack"}},
        "spec": {"kubernetesNodeName": "w1", **(slot_spec or {})},
        "status": slot_status or {},
    }
    return run_checks(DoctorState(DoctorTarget(("pool",)), (Group.from_json(group),), (Node.from_json(slot),), **state))


def outcomes(findings, check):
    return [(entry.status, entry.subject) for entry in findings if entry.check == check]


def with_condition(kind, status="True"):
    entry = {"type": kind, "status": status, "reason": "R", "message": "the cause"}
    return {"conditions": [entry | {"lastTransitionTime": "2027-03-01T12:00:00Z"}]}


@pytest.mark.parametrize(
    ("spec", "slot_spec", "expected"),
    [
        ({}, {}, ("WARN", "one")),
        ({}, {"nodeCapacity": {"cpu": "4"}}, ("WARN", "one")),
        ({}, {"nodeCapacity": CAPACITY}, ("PASS", "")),
        ({"template": {"capacity": CAPACITY}}, {}, ("PASS", "")),
    ],
)
def test_wake_on_demand_warns_about_a_machine_of_unknown_size(spec, slot_spec, expected):
    assert outcomes(diagnose({"wakeOnDemand": {}, **spec}, slot_spec=slot_spec), "WakeOnDemand") == [expected]


def test_wake_on_demand_fails_if_the_operator_cannot_watch_pods():
    findings = diagnose({"wakeOnDemand": {}}, with_condition("WakeOnDemandReady", "False"), {"nodeCapacity": CAPACITY})
    assert outcomes(findings, "WakeOnDemand") == [("FAIL", "pool/rack")]


@pytest.mark.parametrize(
    ("spec", "holder", "kind", "check", "expected"),
    [
        (UPS, "status", "UpsUnreachable", "UPS", ("FAIL", "pool/rack")),
        (UPS, "status", "UpsBlocked", "UPS", ("FAIL", "pool/rack")),
        (UPS, "status", "PowerCut", "UPS", ("WARN", "pool/rack")),
        ({"maintenance": {}}, "status", "InvalidMaintenance", "Maintenance", ("FAIL", "pool/rack")),
        ({"maintenance": {}}, "slot_status", "MaintenanceBlocked", "Maintenance", ("FAIL", "one")),
        ({}, "slot_status", "MaintenanceBootFailed", "Maintenance", ("FAIL", "one")),
    ],
)
def test_condition_of_a_feature_is_reported_once_by_its_check(spec, holder, kind, check, expected):
    findings = diagnose(spec, **{holder: with_condition(kind)})
    assert outcomes(findings, check) == [expected]
    assert [entry.check for entry in findings if entry.message == f"{kind}: the cause"] == [check]


def test_ups_passes_only_after_it_has_been_read():
    assert outcomes(diagnose(UPS), "UPS") == [("SKIP", "pool/rack")]
    assert outcomes(diagnose(UPS, ON_MAINS), "UPS") == [("PASS", "pool/rack")]


def test_maintenance_passes_without_a_failure():
    assert outcomes(diagnose({"maintenance": {}}), "Maintenance") == [("PASS", "")]


CONTROL_PLANE = CoreNode.from_json({"metadata": {"name": "w1", "labels": {"node-role.kubernetes.io/etcd": "true"}}})


@pytest.mark.parametrize("state", [{"operator_nodes": frozenset({"w1"})}, {"nodes": (CONTROL_PLANE,)}])
@pytest.mark.parametrize(("is_allowed", "outcome"), [(False, "WARN"), (True, "FAIL")])
def test_node_that_is_needed_to_resume_is_reported_in_a_pool_with_a_ups(state, is_allowed, outcome):
    slot_spec = {"allowControlPlane": is_allowed}
    assert (outcome, "one") in outcomes(diagnose(UPS, ON_MAINS, slot_spec, **state), "UPS")
    assert outcomes(diagnose({}, {}, slot_spec, **state), "UPS") == []
