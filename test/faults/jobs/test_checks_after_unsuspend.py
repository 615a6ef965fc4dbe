"""A Job whose pod is still pulling its image is stopped when its power command must no longer run."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 3, "stop_seconds": 1}


def patch_node(cluster, **body):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(body))


def uncordon(cluster):
    patch_node(cluster, spec={"unschedulable": None, "taints": []})


def job_pods(cluster):
    return [pod for pod in cluster.pods() if names.LABEL_JOB_TYPE in pod.metadata.labels and not pod.ended]


def stall_job(cluster, command, *, claimed=True, **script):
    """Begin the operation and return its claim. By default, the Job's pod cannot pull its image."""
    cluster.set_power_script(command, "m", **(script or {"image_missing": True}))
    cluster.add_machine(on=not claimed, **FAST)
    claim = None
    if claimed:
        claim = cluster.create_claim() if command == "on" else cluster.claim_and_wait_until_ready()
        if command == "off":
            cluster.delete_claim(claim)
    cluster.until("the Job has a pod", lambda: job_pods(cluster))
    cluster.run(3)
    return claim


def finish_pull(cluster, command):
    cluster.run(2)
    cluster.set_power_script(command, "m")


def freeze(cluster):
    until = format_time(cluster.time.now() + timedelta(seconds=120))
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: until})


def reclaim(cluster):
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)


def protect(cluster):
    patch_node(cluster, metadata={"labels": {"node-role.kubernetes.io/control-plane": ""}})


def claim_again(cluster):
    cluster.create_manual_claim("again")


def open_window(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "12:00"}]})


def release(cluster):
    cluster.delete_claim(cluster.claims()[0])


def set_kill_switch(cluster):
    cluster.apply_schedule(killSwitch=True)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("command", "change", "restarts"),
    [
        *(("off", change, False) for change in (claim_again, open_window, protect, freeze, reclaim)),
        *(("on", change, False) for change in (release, set_kill_switch, freeze, reclaim)),
        ("off", claim_again, True),
    ],
)
def test_command_does_not_run_after_its_reason_has_ended(cluster, command, change, restarts):
    stall_job(cluster, command)
    if restarts:
        cluster.kill_operator()
    change(cluster)
    if restarts:
        cluster.start()
    finish_pull(cluster, command)
    cluster.run(90)
    assert job_commands(cluster) == (["on"] if command == "off" else [])
    assert "JobDeleted" not in cluster.reasons()
    if change in {claim_again, open_window, protect}:
        assert not cluster.node().spec.unschedulable


@pytest.mark.exhaustive
def test_startup_stopped_by_a_freeze_is_repeated_for_the_same_claim(cluster):
    claim = stall_job(cluster, "on")
    freeze(cluster)
    finish_pull(cluster, "on")
    cluster.run(100)
    assert job_commands(cluster) == []
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(("uncordoned", "claimed"), [(False, True), (True, False)])
def test_late_pod_stops_the_job_until_the_node_is_drained_again(cluster, uncordoned, claimed):
    claim = stall_job(cluster, "off", claimed=claimed)
    if uncordoned:
        uncordon(cluster)
    cluster.create_pod("late")
    cluster.intercept_requests(lambda _, target: (429, b"{}") if target.endswith("/eviction") else None)
    finish_pull(cluster, "off")
    cluster.run(40)
    assert "off" not in job_commands(cluster)
    assert cluster.node().spec.unschedulable
    cluster.intercept_requests(lambda *_: None)
    cluster.until("off", lambda: "off" in job_commands(cluster), within=60)
    assert cluster.get(Pod, "late") is None
    if claimed:
        assert cluster.refetch(claim).status.shutdown_attempts == 1


@pytest.mark.exhaustive
def test_removed_cordon_is_restored_without_stopping_the_job(cluster):
    stall_job(cluster, "off")
    (pod,) = job_pods(cluster)
    uncordon(cluster)
    cluster.run(1)
    assert cluster.node().spec.unschedulable
    assert [entry.uid for entry in job_pods(cluster) if not entry.deleting] == [pod.uid]


@pytest.mark.slow
def test_running_command_is_left_to_finish_and_late_pod_is_evicted(cluster):
    stall_job(cluster, "off", seconds=30, commands_sent=0)
    (pod,) = job_pods(cluster)
    cluster.create_pod("late")
    cluster.run(10)
    assert cluster.get(Pod, "late") is None
    freeze(cluster)
    cluster.run(30)
    assert cluster.get(Pod, pod.name).status.phase == "Succeeded"


def test_job_counts_as_lost_if_the_operator_crashes_while_stopping_it(cluster):
    """The new process cannot know whether the container started, so the new claim must wait."""
    stall_job(cluster, "off")
    hook = RequestHook(cluster, lambda method, url, _: method == "DELETE" and "/jobs/" in url, kills_operator=True)
    claim = cluster.create_manual_claim("again")
    cluster.until("the Job is deleted", lambda: hook.triggered)
    cluster.restart()
    cluster.run(60)
    assert "JobDeleted" in cluster.reasons()
    assert cluster.phase(claim) == "pending"
    assert cluster.node().spec.unschedulable
