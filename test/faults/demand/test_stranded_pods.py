"""A pod that tolerates every taint starts just before the power-off, and stays on the kept Node."""

import pytest
from virtual.cluster import NAMESPACE, run_sync
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor

PLACEMENT = {"tolerations": [{"operator": "Exists"}], "nodeSelector": {"kubernetes.io/hostname": "node-m"}}


def boot(cluster, **behaviour):
    cluster.apply_group(wakeOnDemand={}, nodeObjects="Keep", template={"capacity": CAPACITY})
    cluster.add_machine(boot_seconds=8, stop_seconds=30, **behaviour)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)


def shut_down(cluster, *, force=False):
    actor = Actor(cluster.client, cluster.clock)
    modes.set_off(actor, cluster.slot(), None, force=True) if force else modes.set_auto(actor, cluster.slot())
    cluster.until("the Job", lambda: any("shutdown" in job.name and job.succeeded for job in cluster.jobs()))


def start_pod(cluster, **metadata):
    create_pending_pod(cluster.client, "late", metadata=metadata, **PLACEMENT)
    cluster.until("running", lambda: cluster.get(Pod, "late").status.phase == "Running", within=20)


def create_controller(cluster, plural):
    pod = {"containers": [{"name": "c", "image": "app"}], **PLACEMENT}
    spec = {"selector": {"matchLabels": {"app": "a"}}, "template": {"metadata": {"labels": {"app": "a"}}, "spec": pod}}
    path = f"/apis/apps/v1/namespaces/{NAMESPACE}/{plural}"
    return run_sync(cluster.plane.server.local().create(path, {"metadata": {"name": "a"}, "spec": spec}))


def assert_only_reported(cluster):
    cluster.run(200)
    cluster.restart()
    cluster.run(900)
    assert cluster.commands() == ["on", "off"]
    assert any(event.kind == "PodSummary" and "was forced off" in event.message for event in cluster.reported)


@pytest.mark.slow
def test_pod_wakes_the_machine_and_keeps_it_on(cluster):
    boot(cluster)
    shut_down(cluster)
    start_pod(cluster)
    cluster.run(600)
    assert cluster.commands() == ["on", "off", "on"]
    assert "WakingMachine" in cluster.reasons("late")


@pytest.mark.exhaustive
def test_terminating_pod_of_a_stateful_set_wakes_the_machine(cluster):
    boot(cluster)
    shut_down(cluster)
    uid = create_controller(cluster, "statefulsets")["metadata"]["uid"]
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "a", "uid": uid, "controller": True}
    start_pod(cluster, ownerReferences=[owner])
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.client.delete(Pod, "late", NAMESPACE)
    cluster.until("the pod is gone", lambda: cluster.get(Pod, "late") is None, within=300, step=10)


@pytest.mark.exhaustive
@pytest.mark.parametrize("graceful", [False, True])
def test_replacement_does_not_undo_a_forced_power_off(cluster, graceful):
    boot(cluster, announce_shutdown=graceful)
    create_controller(cluster, "replicasets")
    cluster.run(10)
    shut_down(cluster, force=True)
    assert_only_reported(cluster)
