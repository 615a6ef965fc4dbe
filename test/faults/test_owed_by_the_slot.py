"""A claim, a finalizer or a Job that somebody takes away changes nothing about what a machine is owed.

What the slot remembers is enough to switch it off. On virtual time, with true numbers.
"""

from types import SimpleNamespace

import pytest
from virtual.cluster import run_sync
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch, Result
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

pytestmark = pytest.mark.faults


def annotate(cluster, **marks):
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": marks}}))


def debt(cluster):
    return cluster.slot().metadata.annotations.get(names.ANNOTATION_POWER_DEBT)


def tear_away(cluster, claim):
    """Finalizers off and deleted, in one breath: the object is gone before anybody sees it marked."""
    cluster.kill()
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(NodeClaim, claim.name, "lab")
    assert cluster.refetch(claim) is None
    cluster.start()


@pytest.mark.slow
@pytest.mark.requirement("FIELD-128")
@pytest.mark.parametrize("when", ["asked", "booting", "ready", "hung", "never joins"])
def test_a_claim_torn_away_leaves_a_slot_that_switches_its_machine_off(cluster, when):
    cluster.machine()
    if when == "never joins":
        cluster.set_behaviour("m", join_refused=True)
    claim = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.2)
    if when in {"booting", "never joins"}:
        cluster.run(30)
    if when in {"ready", "hung"}:
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    if when == "hung":
        cluster.set_behaviour("m", kubelet_hung=True)
        cluster.run(120)
    cluster.script("off", "m", seconds=30.0)
    tear_away(cluster, claim)
    cluster.run(2)
    assert not cluster.increase(), "nobody is offered a machine that may be on"
    assert cluster.condition(cluster.slot(), "PowerOwed").reason == "ClaimGone"
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.until("free", lambda: is_off_and_idle(cluster, by_us=when != "hung"), within=7200)
    assert job_commands(cluster) == ["on", "off"]
    assert names.FINALIZER_SLOT not in cluster.slot().metadata.finalizers
    assert debt(cluster) is None
    assert not cluster.condition(cluster.slot(), "PowerOwed")
    assert cluster.increase(), "and offered again"


def test_a_claims_finalizer_that_somebody_takes_off_is_put_back_while_the_claim_lives(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.run(1)
    assert cluster.refetch(claim).committed
    cluster.delete_claim(claim)
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
def test_a_slots_finalizer_that_somebody_takes_off_is_put_back_while_something_is_owed(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.run(1)
    assert names.FINALIZER_SLOT in cluster.slot().metadata.finalizers
    cluster.client.delete(Node, "m", "lab")
    cluster.until("gone", lambda: cluster.slot() is None)
    assert cluster.power() == "off"
    assert cluster.phase(claim) == "gone"


@pytest.mark.slow
@pytest.mark.parametrize(
    "text", ["", "{", "[]", '"x"', "5", '{"since": "soon"}', '{"paidAt": "2026-03-04T09:00:00Z"}', "{}"]
)
def test_a_debt_that_cannot_be_read_is_one_until_a_shutdown_proves_the_opposite(cluster, text):
    cluster.machine()
    cluster.script("off", "m", seconds=30.0)
    cluster.run(1)
    annotate(cluster, **{names.ANNOTATION_POWER_DEBT: text})
    cluster.run(1)
    assert cluster.condition(cluster.slot(), "PowerOwed").reason == "Unreadable"
    assert not cluster.increase()
    cluster.until("free", lambda: is_off_and_idle(cluster))
    cluster.run(300)
    assert cluster.commands() == ["off"]
    assert debt(cluster) is None


@pytest.mark.slow
def test_a_debt_that_cannot_be_read_does_not_touch_a_machine_that_is_wanted(cluster):
    cluster.machine()
    claim = cluster.ready()
    annotate(cluster, **{names.ANNOTATION_POWER_DEBT: "nonsense"})
    cluster.run(1800)
    assert cluster.commands() == ["on"]
    assert cluster.phase(claim) == "ready"
    cluster.delete_claim(claim)
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


def test_a_debt_that_no_shutdown_pays_ends_in_doubt_and_not_in_silence(cluster):
    cluster.machine(join_refused=True)
    claim = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.2)
    cluster.script("off", "m", sends=0, code=1)
    tear_away(cluster, claim)
    cluster.until("in doubt", lambda: cluster.condition(cluster.slot(), "PowerUnknown"), within=7200)
    assert cluster.reasons("m").count("PowerUnknown") == 1
    assert debt(cluster) is None
    assert cluster.slot().status.phase == "off"


def test_its_owner_can_give_up_a_debt(cluster):
    cluster.machine(join_refused=True)
    claim = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.2)
    cluster.script("off", "m", sends=0, code=1)
    tear_away(cluster, claim)
    cluster.run(10)
    annotate(cluster, **{names.ANNOTATION_ABANDON: cluster.slot().uid})
    cluster.until("given up", lambda: debt(cluster) is None)
    cluster.until("off as far as we know", lambda: cluster.slot().status.phase == "off")


@pytest.mark.slow
@pytest.mark.requirement("FIELD-129")
@pytest.mark.parametrize("deleted", ["together", "group first"])
def test_a_group_and_a_slot_deleted_while_a_drain_is_held_up_still_drain_and_switch_off(cluster, deleted):
    cluster.group(drain={"timeout": "5m", "force": True})
    cluster.machine(on=True)
    cluster.until("on", lambda: cluster.slot().status.power_state == "on")
    cluster.pod("app")
    cluster.create_pdb("pdb", {"app": "app"})
    cluster.until("draining", lambda: cluster.node() is not None and cluster.node().spec.unschedulable)
    cluster.client.delete(Group, "pool", "lab")
    if deleted == "group first":
        cluster.run(30)
        assert cluster.get(Group, "pool") is not None, "its rules are needed"
    cluster.client.delete(Node, "m", "lab")
    cluster.until("gone", lambda: cluster.slot() is None and cluster.get(Group, "pool") is None)
    assert cluster.power() == "off"
    assert cluster.commands() == ["off"]


def test_a_slot_that_leaves_after_its_group_was_torn_away_is_switched_off_all_the_same(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.client.patch(Group, "pool", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.kill()
    cluster.client.patch(Group, "pool", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(Group, "pool", "lab")
    assert cluster.get(Group, "pool") is None
    cluster.start()
    cluster.client.delete(Node, "m", "lab")
    cluster.until("gone", lambda: cluster.slot() is None)
    assert cluster.power() == "off"
    assert cluster.phase(claim) == "gone"


@pytest.mark.slow
@pytest.mark.requirement("FIELD-130")
def test_what_never_worked_and_what_is_over_hangs_on_nothing_of_ours(cluster):
    cluster.machine()
    cluster.group("empty")
    cluster.run(60)
    assert not cluster.slot().metadata.finalizers
    assert not cluster.get(Group, "pool").metadata.finalizers
    claim = cluster.ready()
    assert cluster.get(Group, "pool").metadata.finalizers == [names.FINALIZER_GROUP]
    cluster.delete_claim(claim)
    cluster.until("free", lambda: is_off_and_idle(cluster))
    cluster.run(60)
    assert not cluster.slot().metadata.finalizers
    assert not cluster.get(Group, "pool").metadata.finalizers
    assert not cluster.get(Group, "empty").metadata.finalizers


@pytest.mark.slow
def test_objects_of_an_earlier_version_are_kept_and_cleaned(cluster):
    """It put finalizers on with the first pass, and wrote no debt on slots."""
    cluster.machine()
    cluster.machine("n")
    claim = cluster.ready()
    cluster.kill()
    for kind, name, mark in ((Node, "n", names.FINALIZER_SLOT), (Group, "pool", names.FINALIZER_GROUP)):
        cluster.client.patch(kind, name, "lab", MergePatch({"metadata": {"finalizers": [mark]}}))
    annotate(cluster, **{names.ANNOTATION_POWER_DEBT: None})
    cluster.start()
    cluster.run(60)
    assert not cluster.slot("n").metadata.finalizers
    assert cluster.phase(claim) == "ready"
    cluster.delete_claim(claim)
    cluster.until("free", lambda: is_off_and_idle(cluster))
    cluster.run(60)
    assert cluster.commands() == ["on", "off"]
    assert not cluster.slot().metadata.finalizers
    assert not cluster.get(Group, "pool").metadata.finalizers


def test_a_deleted_namespace_still_has_its_exit(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.call_in_loop(lambda: run_sync(cluster.plane.server.local().delete("/api/v1/namespaces/lab")))
    cluster.until("it says so", lambda: cluster.condition(cluster.refetch(claim), "NeedsHuman"))
    for kind, name in ((NodeClaim, claim.name), (Node, "m")):
        uid = cluster.get(kind, name).uid
        cluster.client.patch(
            kind, name, "lab", MergePatch({"metadata": {"annotations": {names.ANNOTATION_ABANDON: uid}}})
        )
    cluster.until("all is gone", lambda: cluster.slot() is None and cluster.get(Group, "pool") is None)
    assert cluster.power() == "up"


@pytest.mark.slow
def test_a_succeeded_shutdown_job_that_is_swept_at_once_has_paid_all_the_same(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("told", lambda: cluster.commands() == ["on", "off"], step=0.2)
    cluster.until("ended", lambda: any(job.succeeded and "shutdown" in job.name for job in cluster.jobs()), step=0.2)
    cluster.run(0.2)
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
def test_a_claim_that_goes_before_its_shutdown_was_recorded_leaves_the_slot_paid_for_it(cluster):
    cluster.group(deleteNodeObjects=False)
    cluster.machine()
    claim = cluster.ready()
    cluster.script("off", "m", seconds=30.0)
    cluster.delete_claim(claim)
    cluster.until("released", lambda: any("shutdown" in job.name and not job.suspended for job in cluster.jobs()))
    cluster.kill()
    cluster.run(200)
    successor = cluster.start()
    # Of a new manager's threads that of the claims is the first.
    for name in successor.reconcilers:
        if "claim" not in name:
            successor.reconcilers[name] = SimpleNamespace(reconcile=lambda _: Result())
    cluster.until("gone", lambda: cluster.refetch(claim) is None)
    paid = PendingShutdown.read(cluster.slot())
    assert paid is not None
    assert (paid.claim_uid, paid.is_pending) == (claim.uid, False)
