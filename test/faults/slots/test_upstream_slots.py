"""Slots in the shape of homecluster-dev/homelab-autoscaler: the label `group`, pod specs and status fields."""

import pytest
from upstream import homelab
from virtual.cluster import NAMESPACE
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


def add_upstream_machine(cluster, name="m", **pod):
    cluster.add_machine(name, create_slot=False)
    pods = {
        field: homelab.pod(action, name, command=[action, name], args=[], volumes=[], image="power", **pod)
        for field, action in (("startupPodSpec", "on"), ("shutdownPodSpec", "off"))
    }
    cluster.client.create_json(Node, homelab.slot(name, **pods), NAMESPACE)
    cluster.run(1)


def set_long_label(cluster, pool):
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: pool}}}))
    cluster.run(1)


@pytest.mark.exhaustive
def test_autoscaler_boots_slot_that_has_only_the_short_label(cluster):
    add_upstream_machine(cluster)
    assert cluster.raw(names.GROUP, "nodes", "m")["status"]["activationsLast24H"] == 0
    assert cluster.increase_size()
    (claim,) = cluster.claims()
    assert (claim.metadata.labels["group"], claim.metadata.labels[names.LABEL_GROUP]) == ("pool", "pool")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.target_size() == 1
    assert cluster.slot().metadata.labels == {"group": "pool"}
    (job,) = cluster.jobs()
    spec = cluster.raw("batch", "jobs", job.name)["spec"]
    assert spec["ttlSecondsAfterFinished"] == 600
    assert spec["template"]["spec"]["priorityClassName"] == "system-cluster-critical"


@pytest.mark.exhaustive
def test_status_reports_health_and_last_startup_and_shutdown(cluster):
    add_upstream_machine(cluster)
    status = cluster.slot().status
    assert (status.health, status.last_startup_time, status.last_shutdown_time) == ("offline", None, None)

    claim = cluster.claim_and_wait_until_ready()
    cluster.run(1)
    started = cluster.slot().status
    assert (started.health, started.last_shutdown_time) == ("healthy", None)
    assert started.last_startup_time == started.last_transition_time

    cluster.set_taints({"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"})
    cluster.until("unusable", lambda: cluster.slot().status.phase == "booting", within=5, step=0.1)
    cluster.set_taints()
    cluster.until("usable again", lambda: cluster.slot().status.phase == "ready")
    cluster.delete_claim(claim)
    deleted_at = cluster.refetch(claim).metadata.deletion_timestamp
    cluster.until("off", lambda: is_off_and_idle(cluster) and cluster.slot().status.display_status == "Off")
    stopped = cluster.slot().status
    assert (stopped.health, stopped.last_startup_time) == ("offline", started.last_startup_time)
    assert stopped.last_shutdown_time == stopped.display_status_since
    assert (stopped.last_claim.scaled_down_at, stopped.last_claim.shutdown_attempts) == (deleted_at, 1)


@pytest.mark.slow
def test_stored_scale_down_time_does_not_skip_a_window(cluster):
    add_upstream_machine(cluster)
    cluster.advance_to("09:06")
    ended = {"phase": "completed", "reason": "NodeDeleted", "scaledDownAt": format_time(cluster.time.now())}
    cluster.client.patch_status(cluster.slot(), {"lastClaim": homelab.slot_status()["lastClaim"] | ended})
    cluster.apply_schedule()
    cluster.until("powered on", lambda: cluster.commands() == ["on"], within=60)


def test_different_group_labels_block_only_the_startup_of_that_slot(cluster):
    add_upstream_machine(cluster)
    add_upstream_machine(cluster, "other")
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"labels": {"group": "desk"}}}))
    set_long_label(cluster, "pool")
    condition = cluster.condition(cluster.slot(), "InvalidSlot")
    assert condition.reason == "GroupLabelsDiffer"
    assert '"group: desk"' in condition.message
    assert not cluster.increase_size(2)
    assert cluster.increase_size(1)
    manual = cluster.create_manual_claim("manual")
    cluster.run(120)
    assert cluster.reason(manual) == "InvalidSlot"
    assert (cluster.commands(), cluster.commands("other")) == ([], ["on"])


@pytest.mark.exhaustive
def test_different_group_labels_delay_the_shutdown_until_corrected(cluster):
    add_upstream_machine(cluster)
    claim = cluster.claim_and_wait_until_ready()
    set_long_label(cluster, "desk")
    cluster.delete_claim(claim)
    cluster.run(900)
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], False)
    assert cluster.condition(cluster.slot(), "InvalidSlot").reason == "GroupLabelsDiffer"
    set_long_label(cluster, None)
    cluster.until("off", lambda: cluster.power() == "off")


@pytest.mark.exhaustive
def test_slot_with_longest_name_boots_and_shuts_down(cluster):
    name = "n" * 63
    cluster.add_machine(create_slot=False)
    body = cluster.slot_body("m")
    body["metadata"]["name"] = name
    cluster.client.create_json(Node, body, NAMESPACE)
    cluster.delete_claim(cluster.claim_and_wait_until_ready(name))
    cluster.until("off", lambda: cluster.slot(name).status.last_shutdown_time)
    assert cluster.commands() == ["on", "off"]


def test_slot_with_node_critical_priority_runs_no_job(cluster):
    add_upstream_machine(cluster, priorityClassName="system-node-critical")
    cluster.create_manual_claim("manual")
    cluster.run(30)
    message = cluster.condition(cluster.slot(), "InvalidSlot").message
    assert message.startswith('spec.startupPodSpec.priorityClassName: "system-node-critical"')
    assert cluster.jobs() == []
