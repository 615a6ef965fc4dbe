"""Which histories of a pod cause a backoff."""

from datetime import UTC, datetime, timedelta

import pytest
from fit_builders import pod

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.demand.backoff import backoff_rejection, current_record, list_templates
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
GROUP = Group.from_json({"metadata": {"name": "pool"}, "spec": {"wakeOnDemand": {}}})


def ago(seconds):
    return format_time(NOW - timedelta(seconds=seconds))


def bound(phase="Running", *, ready=False, restarts=0, deleting=False, node="m", end=None, **spec):
    conditions = [{"type": "Ready", "status": str(ready)}]
    container = {"restartCount": restarts, "state": {"terminated": {"exitCode": 1, "reason": end}} if end else {}}
    status = {"phase": phase, "conditions": conditions, "containerStatuses": [container]}
    metadata = {"creationTimestamp": ago(300), **({"deletionTimestamp": ago(0)} if deleting else {})}
    return pod(metadata=metadata, status=status, nodeName=node, **spec)


def job(phase="Running", **state):
    return bound(phase, restartPolicy="OnFailure", **state)


def unschedulable(seconds):
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    return pod(status={"conditions": [{**condition, "lastTransitionTime": ago(seconds)}]})


def boot(record, woken_for, *history):
    """Return the record after a boot in which each list of pods is seen in turn, the last one at the release."""
    for number, pods in enumerate([[], *history], 1):
        annotations = {names.ANNOTATION_WAKE_TEMPLATES: list_templates([woken_for])}
        metadata = {"name": "c", "uid": "c", "creationTimestamp": ago(700), "annotations": annotations}
        if number > len(history):
            metadata["deletionTimestamp"], annotations[names.ANNOTATION_END_REASON] = ago(0), "Idle"
        spec = {"slotRef": {"name": "m"}, "request": {"call": "WakeOnDemand", "group": "pool"}}
        status = {"phase": "ready", "readyAt": ago(600), "nodeName": "m"}
        claim = NodeClaim.from_json({"metadata": metadata, "spec": spec, "status": status})
        metadata = {"name": "m", "labels": {names.LABEL_GROUP: "pool"}, "annotations": record.to_annotation()}
        scripts = {"startupPodSpec": {"image": "on"}, "shutdownPodSpec": {"image": "off"}}
        slot = Node.from_json({"metadata": metadata, "spec": {"kubernetesNodeName": "m", **scripts}})
        view = ClusterView({Group: [GROUP], NodeClaim: [claim], PodSummary: pods})
        record = current_record(slot, view, Settings(), NOW)
    return record


CRASHING, RECOVERED = bound(restarts=1), bound(restarts=1, ready=True)
HISTORIES = {
    "deleted during the boot": ([[]], 5),
    "deleted during the image pull": ([[bound("Pending")], [bound("Failed", deleting=True)], []], 5),
    "deleted while it waits for its predecessor": ([[unschedulable(5)], []], 5),
    "next pod arrives at the release": ([[unschedulable(0)]], 5),
    "scheduled elsewhere": ([[bound(node="other")]], 2),
    "never started": ([[bound("Pending")]], 2),
    "unschedulable": ([[unschedulable(700)], []], 1),
    "service ran, then crash-loops": ([[bound(ready=True)], [CRASHING], []], 1),
    "replacement of a crashing service is never ready": ([[CRASHING], [bound()], []], 1),
    "Job failed": ([[job(ready=True)], [job("Failed")]], None),
    "Job failed between two plans": ([[job("Failed", end="Error")]], None),
    "Job ran out of memory and is being deleted": ([[job("Failed", end="OOMKilled", deleting=True)], []], None),
    "Job was rejected by the kubelet": ([[job("Failed")]], 1),
    "Job was rejected, then ran": ([[job("Failed")], [job("Failed", end="Error"), job("Failed")], []], None),
    "Job's container could not start": ([[job("Failed", end="StartError")]], 1),
    "Job timed out in the image pull": ([[job("Pending")], [job("Failed", end="ContainerStatusUnknown")]], 1),
    "Job is deleted at its last restart": ([[job(restarts=6, ready=True)], []], None),
    "service failed, then ran": ([[CRASHING], [RECOVERED], [bound(restarts=1, deleting=True)], []], None),
    "failed pod outlives its replacement": ([[bound("Failed")], [bound("Failed"), RECOVERED], [bound("Failed")]], None),
    "one of two replicas is ready": ([[RECOVERED, CRASHING], []], None),
    "Job failed, then succeeded": ([[job("Failed")], [job("Succeeded"), job("Failed")], [job("Failed")]], None),
}


@pytest.mark.parametrize(("history", "boots"), HISTORIES.values(), ids=HISTORIES)
def test_backoff_starts_after_so_many_boots(history, boots):
    record, woken_for = WakeBackoff(), next((pods[0] for pods in history if pods), pod())
    backed_off = [bool((record := boot(record, woken_for, *history)).active(NOW)) for _ in range(6)]
    assert next((number for number, is_active in enumerate(backed_off, 1) if is_active), None) == boots


def test_deleted_pods_of_changing_templates_back_off_their_namespace_after_five_boots():
    record = WakeBackoff()
    for cpu in range(1, 6):
        assert not record.active(NOW)
        record = boot(record, pod(cpu=cpu), [])
    assert "this namespace that were deleted during the boot" in backoff_rejection(record, pod(cpu=9), NOW).message


@pytest.mark.parametrize(("history", "minutes"), [([[CRASHING], []], [30]), ([[RECOVERED], []], [])])
def test_other_outcome_ends_a_row_of_deletions_and_is_not_made_worse_by_it(history, minutes):
    record = WakeBackoff()
    for _ in range(4):
        record = boot(record, pod(), [])
    record = boot(record, pod(), *history)
    assert [(entry.until - NOW) / timedelta(minutes=1) for entry in record.active(NOW).values()] == minutes
    assert not boot(record, pod(), []).active(NOW)
