"""Cache transforms that drop unused fields from Nodes and Jobs."""

from homelab_api.core import CoreNode, Job
from homelab_autoscaler.controllers.transforms import trim_job, trim_node
from homelab_autoscaler.lifecycle.jobs.client import template_annotations, was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.jobs.command import PowerCommand
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.slot.job_identity import identify_job

NODE = {
    "kind": "Node",
    "metadata": {"name": "w1", "uid": "u", "resourceVersion": "7", "labels": {"rack": "left"}},
    "spec": {"providerID": "metal://w1", "taints": [{"key": "k", "effect": "NoSchedule"}]},
    "status": {
        "capacity": {"cpu": "8"},
        "allocatable": {"cpu": "7"},
        "conditions": [{"type": "Ready", "status": "True", "reason": "KubeletReady"}],
        "nodeInfo": {"systemUUID": "4c4c4544-0042", "machineID": "b5c1"},
        "addresses": [{"type": "InternalIP", "address": "10.0.0.1"}],
    },
}
PRESSURE = {"type": "DiskPressure", "status": "False", "reason": "KubeletHasNoDiskPressure"}
UNUSED_STATUS = {
    "images": [{"names": [f"registry/image-{number}"], "sizeBytes": 1} for number in range(50)],
    "nodeInfo": {"kernelVersion": "6.1.0", "systemUUID": "4c4c4544-0042", "machineID": "b5c1"},
}


def test_node_transform_drops_unused_status_fields():
    reported = {**NODE, "status": {**NODE["status"], **UNUSED_STATUS}}
    assert trim_node(reported) == NODE
    assert reported["status"].keys() >= UNUSED_STATUS.keys(), "the input must not be modified"
    assert CoreNode.from_json(trim_node(reported)) == CoreNode.from_json(reported)


def test_node_transform_keeps_only_ready_condition():
    ready = NODE["status"]["conditions"]
    reported = {**NODE, "status": {**NODE["status"], "conditions": [PRESSURE, *ready]}}
    assert trim_node(reported) == NODE
    assert reported["status"]["conditions"] == [PRESSURE, *ready], "the input must not be modified"


def test_node_transform_keeps_only_internal_addresses():
    addresses = [{"type": "Hostname", "address": "w1"}, *NODE["status"]["addresses"]]
    assert trim_node({**NODE, "status": {**NODE["status"], "addresses": addresses}}) == NODE


def test_node_with_nothing_to_drop_is_returned_unchanged():
    malformed = {"metadata": {"name": "w1"}, "status": {"conditions": ["no condition"], "nodeInfo": None}}
    for node in (NODE, malformed, {"metadata": {"name": "w1"}}, {"metadata": {"name": "w1"}, "status": None}):
        assert trim_node(node) is node


def test_job_transform_drops_fields_that_are_never_read(make):
    slot, claim = make.slot(), make.claim(committed=True)
    body = build_job(
        "m-startup", "startup", slot, claim, PowerCommand(slot.spec.startup_pod_spec), JobOptions(), ["w1", "w2"]
    )
    full, trimmed = Job.from_json(body), Job.from_json(trim_job(body))
    assert identify_job(trimmed) == identify_job(full) is not None
    assert template_annotations(trimmed) == template_annotations(full) != {}
    assert was_unsuspended_by_operator(trimmed) == was_unsuspended_by_operator(full)
    assert trimmed.metadata == full.metadata
    assert trimmed.spec.suspend == full.spec.suspend
    assert trimmed.status == full.status
    assert "affinity" not in trimmed.spec.template["spec"]
    assert "affinity" in body["spec"]["template"]["spec"], "the input must not be modified"
    assert trim_job(trim_job(body)) == trim_job(body)


def test_job_transform_tolerates_foreign_jobs():
    for template in ({}, {"spec": {}}, {"spec": {"containers": []}}, {"spec": {"containers": [{"name": "c"}]}}):
        body = {"metadata": {"name": "j", "labels": {"a": "b"}}, "spec": {"template": template}}
        assert identify_job(Job.from_json(trim_job(body))) is None
    for body in ({"metadata": {"name": "j"}}, {"metadata": {"name": "j"}, "spec": {"suspend": True}}):
        assert trim_job(body) is body
