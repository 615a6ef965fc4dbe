"""The grace period after a window takes no new pods, and ends when the node is empty."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import job_commands

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


@pytest.fixture(autouse=True)
def _busy_machine(cluster):
    """Run a pod on a machine whose window closes at 09:01."""
    cluster.add_machine(boot_seconds=3, stop_seconds=1)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:01"}]}, gracefulShutdownTimeout="1h")
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready")
    cluster.create_pod("work")


def close_window(cluster):
    cluster.advance_to("09:01")
    cluster.run(2)


def patch_node(cluster, **body):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(body))


def reopen_window(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "12:00"}]})


def protect(cluster):
    patch_node(cluster, metadata={"labels": {"node-role.kubernetes.io/control-plane": ""}})


def test_node_is_cordoned_at_once_and_powered_off_when_its_last_pod_is_gone(cluster):
    close_window(cluster)
    assert cluster.node().spec.unschedulable
    cluster.restart()
    cluster.run(30)
    assert not cluster.get(Pod, "work").deleting
    assert job_commands(cluster) == ["on"]
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("off", lambda: "off" in job_commands(cluster), within=30)


def delete_group(cluster):
    cluster.client.delete(Group, "pool", NAMESPACE)


@pytest.mark.parametrize("change", [reopen_window, protect, delete_group])
def test_cordon_is_removed_if_the_machine_stays_after_all(cluster, change):
    close_window(cluster)
    assert cluster.node().spec.unschedulable
    change(cluster)
    cluster.run(5)
    assert not cluster.node().spec.unschedulable
    assert names.ANNOTATION_CORDONED_BY not in cluster.node().metadata.annotations


def test_cordon_stays_if_the_group_is_deleted_after_the_power_off_command(cluster):
    cluster.set_behaviour("m", stop_seconds=60)
    close_window(cluster)
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("off", lambda: "off" in job_commands(cluster), within=30)
    delete_group(cluster)
    cluster.run(30)
    assert cluster.node().spec.unschedulable


def test_second_slot_for_the_node_does_not_remove_the_cordon(cluster):
    close_window(cluster)
    cluster.client.create_json(Node, cluster.slot_body("copy", "missing", kubernetesNodeName="node-m"), NAMESPACE)
    version = cluster.plane.server.store.revision
    cluster.run(30)
    assert [write for write in cluster.writes(version) if write.name == "node-m" and "manager" in write.user] == []


def test_cordon_of_a_user_outlasts_the_grace_period(cluster):
    patch_node(cluster, spec={"unschedulable": True})
    close_window(cluster)
    reopen_window(cluster)
    cluster.run(5)
    assert cluster.node().spec.unschedulable


def test_frozen_node_is_cordoned_only_after_the_freeze(cluster):
    until = cluster.time.now() + timedelta(seconds=90)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: format_time(until)})
    close_window(cluster)
    assert not cluster.node().spec.unschedulable
    cluster.run((until - cluster.time.now()).total_seconds() + 2)
    assert cluster.node().spec.unschedulable
