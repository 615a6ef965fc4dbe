"""Objects are applied and deleted in any order. Deleting a slot or Group powers no machine on or off."""

import pytest
from virtual.cluster import run_sync
from virtual.operator import pause_watch_events
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.output.status_table import powered_on_machines
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.views.snapshot import read_remaining_objects
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults

NODE_PATCH = ("PATCH", "/api/v1/nodes/node-m")


@pytest.mark.slow
@pytest.mark.parametrize("on", [False, True])
@pytest.mark.matrix
def test_slot_and_claim_applied_before_group_wait_for_it(cluster, on):
    cluster.add_machine(on=on, group="late", boot_seconds=30)
    claim = cluster.create_manual_claim("early", group="late")
    cluster.run(600)
    assert cluster.condition(cluster.slot(), "UnknownGroup").reason == "GroupNotFound"
    assert cluster.phase(claim) == "pending"
    assert cluster.commands() == []
    assert cluster.jobs() == []
    assert cluster.power() == ("up" if on else "off")
    cluster.apply_group("late")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ([] if on else ["on"])
    assert cluster.condition(cluster.slot(), "UnknownGroup") is None


def delete_slot(cluster, **options):
    cluster.client.delete(Node, "m", "lab", **options)


def delete_group(cluster):
    cluster.client.delete(Group, "pool", "lab")


def replace_slot(cluster, after=0):
    delete_slot(cluster)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, within=10)
    cluster.run(after)
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")


def delete_paths(cluster, *paths):
    for path in paths:
        cluster.call_in_loop(lambda path=path: run_sync(cluster.plane.server.local().delete(path)))


def prune_schedule_first(cluster):
    cluster.client.delete(ScheduledMachine, "hours", "lab")
    delete_slot(cluster)
    delete_group(cluster)


CRDS = [resources.path(resources.CRDS, name=kind.resource.group_resource) for kind in (NodeClaim, Node, Group)]
DELETIONS = {
    "background": delete_slot,
    "foreground": lambda cluster: delete_slot(cluster, propagation="Foreground"),
    "orphan": lambda cluster: delete_slot(cluster, propagation="Orphan"),
    "prune": prune_schedule_first,
    "namespace": lambda cluster: delete_paths(cluster, "/api/v1/namespaces/lab"),
    "CRDs": lambda cluster: delete_paths(cluster, *CRDS),
}


@pytest.mark.matrix
@pytest.mark.parametrize("deletion", DELETIONS)
def test_deleted_slot_and_its_claim_disappear_and_the_machine_stays_on(cluster, deletion):
    cluster.add_machine(boot_seconds=3)
    cluster.apply_schedule(schedule={"windows": [{"from": "08:00", "to": "20:00"}]})
    cluster.run(30)
    (claim,) = cluster.claims()
    DELETIONS[deletion](cluster)
    cluster.run(30)
    assert {"m", claim.name} <= {write.name for write in cluster.writes() if write.type == "DELETED"}
    cluster.run(120)
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], False)
    assert [machine.power for machine in powered_on_machines(read_remaining_objects(cluster.client, "lab"))] == ["on"]


@pytest.mark.parametrize(("kind", "delete"), [(Node, delete_slot), (Group, delete_group)])
def test_claim_deletion_that_is_seen_first_evicts_no_pod(cluster, kind, delete):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.run(5)
    cluster.operator.paused_kinds.add(kind)
    delete(cluster)
    cluster.delete_claim(claim)
    cluster.run(20)
    assert [pod.deleting for pod in cluster.pods() if pod.name == "app"] == [False]
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], False)


@pytest.mark.parametrize("delete", [delete_slot, delete_group])
@pytest.mark.parametrize("commands", [[], ["on"]], ids=["startup", "shutdown"])
def test_deletion_just_before_the_uncached_check_keeps_the_job_suspended(cluster, delete, commands):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready() if commands else cluster.create_claim()
    RequestHook(cluster, is_job_creation, action=lambda: delete(cluster))
    if commands:
        cluster.delete_claim(claim)
    cluster.run(30)
    assert cluster.commands() == commands


SHUTDOWN_JOBS = [
    ("suspended", {}, False),
    ("waits for its image", {"image_missing": True}, False),
    ("runs", {"commands_sent": 0, "seconds": 100}, True),
    ("succeeded", {"commands_sent": 0}, True),
]


def begin_shutdown(cluster, job, script):
    cluster.add_machine(boot_seconds=3)
    cluster.set_power_script("off", "m", **script)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    RequestHook(cluster, is_job_creation, kills_operator=job == "suspended")
    cluster.run(15)


@pytest.mark.parametrize(("job", "script", "is_cordoned"), SHUTDOWN_JOBS)
def test_node_of_deleted_slot_stays_cordoned_only_if_a_power_off_may_have_been_sent(cluster, job, script, is_cordoned):
    begin_shutdown(cluster, job, script)
    delete_slot(cluster, propagation="Orphan")
    cluster.restart()
    cluster.until("the slot is gone", lambda: cluster.slot() is None, within=60)
    assert (cluster.claims(), [job for job in cluster.jobs() if not job.finished]) == ([], [])
    assert cluster.node().spec.unschedulable == ("NodeLeftCordoned" in cluster.reasons()) == is_cordoned


def test_suspended_machine_of_a_deleted_slot_accepts_pods_when_a_user_wakes_it(cluster):
    cluster.apply_group(nodeObjects="Keep", wakeOnDemand={})
    cluster.add_machine(boot_seconds=3, suspends=True)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.run(200)
    assert cluster.node().spec.unschedulable
    delete_slot(cluster)
    cluster.run(5)
    cluster.press_power_button()
    cluster.run(30)
    assert (cluster.node().spec.taints, cluster.node().condition("Suspended").status) == ([], "False")


@pytest.mark.parametrize("name", ["m", "renamed"])
def test_slot_that_is_created_again_adopts_its_machine(cluster, name):
    """A claim from kubectl has no owner reference, so the garbage collector does not delete it."""
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(boot_seconds=3)
    cluster.create_manual_claim("manual")
    cluster.run(30)
    delete_slot(cluster)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, step=0.1, within=5)
    body = cluster.slot_body("m")
    body["metadata"]["name"] = name
    cluster.client.create_json(Node, body, "lab")
    cluster.run(120)
    assert [(claim.slot_name, claim.phase) for claim in cluster.claims()] == [(name, "ready")]
    assert cluster.commands() == ["on"]


def test_claim_of_a_force_deleted_slot_does_not_power_off_the_machine_of_its_replacement(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(boot_seconds=3)
    cluster.claim_and_wait_until_ready()
    cluster.kill_operator()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))
    delete_slot(cluster)
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
    cluster.start()
    cluster.run(120)
    assert ([claim.spec.request.call for claim in cluster.claims()], cluster.commands()) == (["Adopt"], ["on"])


@pytest.mark.slow
def test_boot_does_not_fail_while_the_group_is_missing(cluster):
    cluster.add_machine(boot_seconds=30)
    claim = cluster.create_claim()
    cluster.run(5)
    delete_group(cluster)
    cluster.run(1200)
    cluster.apply_group()
    cluster.run(30)
    assert (cluster.phase(claim), cluster.commands()) == ("ready", ["on"])


@pytest.mark.parametrize("trouble", ["stale cache", "server error"])
def test_deleted_slot_leaves_nothing_of_its_drain_on_the_node(cluster, trouble):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    with pause_watch_events(cluster.operator, *([CoreNode] if trouble == "stale cache" else [])):
        cluster.delete_claim(claim)
        cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, within=10)
        if trouble == "server error":
            cluster.intercept_requests(lambda *request: (500, b"") if request == NODE_PATCH else None)
        delete_slot(cluster)
        cluster.run(5)
    cluster.intercept_requests(lambda *_: None)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, within=60)
    assert not cluster.node().spec.unschedulable
    assert names.ANNOTATION_SCALE_DOWN_DISABLED not in cluster.node().metadata.annotations


@pytest.mark.parametrize(("job", "script", "is_cordoned"), SHUTDOWN_JOBS)
def test_deleted_group_keeps_the_cordon_only_if_a_power_off_may_have_been_sent(cluster, job, script, is_cordoned):
    begin_shutdown(cluster, job, script)
    delete_group(cluster)
    cluster.restart()
    cluster.run(30)
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], is_cordoned)


def test_slot_that_is_created_again_does_not_uncordon_a_machine_that_is_powering_off(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(boot_seconds=3)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.until("the power-off was sent", lambda: "off" in cluster.commands())
    replace_slot(cluster)
    cluster.run(120)
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on", "off"], True)


def test_slot_that_is_created_again_soon_is_still_reclaimed(cluster):
    cluster.add_machine(on=True, boot_seconds=3)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    cluster.run(700)
    replace_slot(cluster, after=300)
    cluster.run(120)
    assert (cluster.commands(), cluster.slot().status.phase) == ([], "reclaimed")
