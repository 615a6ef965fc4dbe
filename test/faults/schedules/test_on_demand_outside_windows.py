"""A schedule in mode OnDemandOutsideWindows keeps its machine on in a window, and leaves it to others outside."""

from dataclasses import replace

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import field_history

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
from homelab_autoscaler.runtime import InvalidError

pytestmark = pytest.mark.faults

MODE = "OnDemandOutsideWindows"
WAKE = {"idleTimeout": "30s"}


def define(cluster, opens="09:02", closes="09:04", mode=MODE, **spec):
    cluster.add_machine(boot_seconds=3, stop_seconds=1, slot={"nodeCapacity": CAPACITY})
    cluster.apply_schedule(schedule={"windows": [{"from": opens, "to": closes}]}, mode=mode, **spec)
    cluster.run(15)


def requested(cluster):
    return [entry.source for claim in cluster.claims() if claim.wants_machine for entry in claim.status.requests]


def create_pod(cluster):
    create_pending_pod(cluster.client, "work", NAMESPACE, nodeSelector={names.LABEL_GROUP: "pool"})


def delete_pod(cluster):
    cluster.client.delete(Pod, "work", NAMESPACE, grace_period=0)


@pytest.mark.slow
@pytest.mark.parametrize("is_idle_in_window", [False, True])
def test_woken_machine_passes_through_a_window_without_a_cordon_or_power_cycle(cluster, is_idle_in_window):
    cluster.apply_group(wakeOnDemand=WAKE)
    define(cluster)
    create_pod(cluster)
    cluster.advance_to("09:02")
    assert requested(cluster) == [Call.SCHEDULE, Call.WAKE_ON_DEMAND]
    since = len(cluster.writes())
    if is_idle_in_window:
        delete_pod(cluster)
        cluster.advance_to("09:03")
        assert requested(cluster) == [Call.SCHEDULE]
        create_pod(cluster)
    cluster.advance_to("09:05")
    status = cluster.scheduled_machine().status
    assert (requested(cluster), status.phase, status.claim_ref.call) == (
        [Call.WAKE_ON_DEMAND],
        "Inactive",
        "WakeOnDemand",
    )
    assert "the machine is on demand" in status.message
    assert cluster.condition(cluster.scheduled_machine(), "MachineReady")
    assert not any(field_history(cluster, CoreNode, "node-m", "spec.unschedulable", since))
    delete_pod(cluster)
    cluster.run(60)
    assert cluster.commands() == ["on", "off"]


def test_machine_that_no_pod_needs_powers_off_when_the_window_closes(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1h"})
    define(cluster, "09:00", "09:01")
    cluster.run(60)
    assert (cluster.commands(), requested(cluster)) == (["on", "off"], [])


@pytest.mark.exhaustive
def test_drain_that_longhorn_blocks_after_the_window_is_given_up(cluster):
    cluster.apply_group(wakeOnDemand=WAKE, drain={"onTimeout": "Force"})
    define(cluster, "09:00", "09:01")
    owner = {
        "apiVersion": "longhorn.io/v1beta2",
        "kind": "InstanceManager",
        "name": "m",
        "uid": "1",
        "controller": True,
    }
    metadata = {"ownerReferences": [owner], "labels": {"app": "longhorn"}}
    create_pending_pod(cluster.client, "longhorn", NAMESPACE, metadata=metadata, nodeName="node-m")
    cluster.run(3)
    cluster.create_pdb("longhorn", {"app": "longhorn"})
    cluster.advance_to("09:08")
    assert (requested(cluster), cluster.commands()) == ([Call.WAKE_ON_DEMAND], ["on"])


@pytest.mark.slow
@pytest.mark.parametrize("change", [{"killSwitch": True}, {"enabled": False, "gracefulShutdownTimeout": "0s"}])
def test_kill_switch_and_disabling_end_and_block_wakes(cluster, change):
    cluster.apply_group(wakeOnDemand=WAKE)
    define(cluster, "20:00", "22:00")
    create_pod(cluster)
    cluster.run(30)
    cluster.apply_schedule(**change)
    cluster.run(60)
    create_pending_pod(cluster.client, "next", NAMESPACE, image="other", nodeSelector={names.LABEL_GROUP: "pool"})
    cluster.run(90)
    assert (cluster.commands(), requested(cluster)) == (["on", "off"], [])


def test_autoscaler_may_remove_its_machine_again_after_the_window(cluster):
    define(cluster, "09:01", "09:02")
    assert cluster.increase_size()
    cluster.run(60)
    assert names.ANNOTATION_SCALE_DOWN_DISABLED in cluster.node().metadata.annotations
    cluster.run(60)
    assert requested(cluster) == [Call.INCREASE_SIZE]
    assert names.ANNOTATION_SCALE_DOWN_DISABLED not in cluster.node().metadata.annotations


def test_busy_machine_is_left_to_the_autoscaler_after_the_grace_period(cluster):
    calls = AutoscalerCallTracker(cluster.clock)
    cluster.assembly = replace(cluster.assembly, autoscaler_calls=calls)
    cluster.restart()
    define(cluster, "09:00", "09:01", gracefulShutdownTimeout="10s")
    cluster.create_pod("web")
    calls.record_call()
    cluster.run(70)
    assert (requested(cluster), cluster.node().spec.unschedulable) == ([Call.INCREASE_SIZE], False)
    assert [pod.deleting for pod in cluster.pods() if pod.name == "web"] == [False]


def test_pod_that_a_closed_window_blocks_is_told_about_the_mode(cluster):
    cluster.apply_group(wakeOnDemand=WAKE)
    define(cluster, mode="Always")
    create_pod(cluster)
    cluster.run(15)
    assert any(MODE in event.message for event in cluster.reported if event.name == "work")


def test_mode_is_rejected_for_a_cluster_api_machine(cluster):
    embedded = {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "KubeadmConfig", "spec": {}}
    spec = {"clusterName": "c", "bootstrapSpec": embedded, "infrastructureSpec": embedded, "mode": MODE}
    body = {"metadata": {"name": "capi"}, "spec": spec | {"schedule": {"hoursOfDay": ["9"]}}}
    with pytest.raises(InvalidError, match="a Cluster API machine cannot be woken on demand"):
        cluster.client.create_json(ScheduledMachine, body, NAMESPACE)
