"""A machine that responds is still powered off when its claim, a finalizer or a Job is forcibly removed."""

import pytest
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot

pytestmark = pytest.mark.faults


def annotate(cluster, **annotations):
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": annotations}}))


def force_delete_claim(cluster, claim):
    """Remove the claim and its finalizers while the operator is down, so it never sees the deletion."""
    cluster.kill_operator()
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(NodeClaim, claim.name, "lab")
    assert cluster.refetch(claim) is None
    cluster.start()


@pytest.mark.exhaustive
@pytest.mark.parametrize("when", ["power-on sent", "ready", "hung", "never joins"])
def test_machine_is_powered_off_after_claim_is_force_deleted_only_if_it_responds(cluster, when):
    cluster.add_machine()
    if when == "never joins":
        cluster.set_behaviour("m", join_refused=True)
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.2)
    if when == "never joins":
        cluster.run(30)
    if when in {"ready", "hung"}:
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    if when == "hung":
        cluster.set_behaviour("m", kubelet_hung=True)
        cluster.run(120)
    cluster.set_power_script("off", "m", seconds=30.0)
    force_delete_claim(cluster, claim)
    if when in {"hung", "never joins"}:
        cluster.run(1500)
        assert (job_commands(cluster), cluster.slot().status.display_status) == (["on"], "Off")
    else:
        cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=400)
        assert job_commands(cluster) == ["on", "off"]
    assert names.FINALIZER_SLOT not in cluster.slot().metadata.finalizers
    assert cluster.increase_size(), "the slot is available again"


@pytest.mark.slow
def test_removed_finalizer_of_active_claim_is_restored(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.run(1)
    assert cluster.refetch(claim).committed
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_removed_slot_finalizer_is_restored_while_machine_is_on(cluster):
    cluster.add_machine()
    cluster.claim_and_wait_until_ready()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.run(1)
    assert names.FINALIZER_SLOT in cluster.slot().metadata.finalizers


@pytest.mark.exhaustive
def test_abandon_annotation_ends_the_report_of_a_silent_machine(cluster):
    cluster.add_machine(slot=redfish_slot_spec("m"), join_refused=True)
    claim = cluster.create_claim()
    cluster.run(30)
    force_delete_claim(cluster, claim)
    cluster.until("reported", lambda: cluster.condition(cluster.slot(), "PowerUnknown"), within=900, step=30)
    annotate(cluster, **{names.ANNOTATION_ABANDON: cluster.slot().uid})
    cluster.run(400)
    assert not cluster.condition(cluster.slot(), "PowerUnknown")
    assert (cluster.slot().status.display_status, cluster.reasons("m").count("PowerUnknown")) == ("Off", 1)


@pytest.mark.exhaustive
def test_unused_and_idle_slots_only_have_the_finalizer_that_saves_their_settings(cluster):
    cluster.add_machine()
    cluster.run(60)
    assert cluster.slot().metadata.finalizers == [names.FINALIZER_SAVE]
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    cluster.run(60)
    assert cluster.slot().metadata.finalizers == [names.FINALIZER_SAVE]


@pytest.mark.exhaustive
def test_unneeded_finalizers_are_removed_and_machine_with_lost_record_is_powered_off(cluster):
    cluster.add_machine()
    cluster.add_machine("n")
    claim = cluster.claim_and_wait_until_ready()
    cluster.kill_operator()
    cluster.client.patch(Node, "n", "lab", MergePatch({"metadata": {"finalizers": [names.FINALIZER_SLOT]}}))
    annotate(cluster, **{Boot.annotation: None})
    cluster.start()
    cluster.run(60)
    assert cluster.slot("n").metadata.finalizers == [names.FINALIZER_SAVE]
    assert cluster.phase(claim) == "ready"
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    cluster.run(60)
    assert cluster.commands() == ["on", "off"]
    assert cluster.slot().metadata.finalizers == [names.FINALIZER_SAVE]


@pytest.mark.exhaustive
def test_shutdown_is_not_repeated_when_succeeded_job_is_deleted_immediately(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("shutdown command sent", lambda: cluster.commands() == ["on", "off"], step=0.2)
    cluster.until("ended", lambda: any(job.succeeded and "shutdown" in job.name for job in cluster.jobs()), step=0.2)
    cluster.run(0.2)
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
