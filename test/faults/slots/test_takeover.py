"""Taking over from homecluster-dev/homelab-autoscaler sends no power command, and leaves slots that work normally."""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta

import pytest
import yaml
from typer.testing import CliRunner
from upstream.homelab_state import CLAIM_FINALIZER, PreviousController, hold_lease
from virtual.cluster import NAMESPACE, VirtualCluster

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import explain
from homelab_autoscaler.cli.commands.manifests import app
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.local_storage import LocalStorage

pytestmark = pytest.mark.faults

LONGER_THAN_ANY_WAIT = 1200
KINDS = {"Node": Node, "NodeClaim": NodeClaim}


@pytest.fixture
def cluster():
    """A cluster in which the operator is not running yet."""
    with VirtualCluster() as cluster:
        yield cluster


def running(cluster, phase="ready", *, cordon=False):
    cluster.add_machine(on=True)
    cluster.run(90)
    previous = PreviousController(cluster.client, NAMESPACE, "m")
    previous.observe(phase)
    previous.mark_node(cordon=cordon)
    return previous


def powered_off(cluster, phase="off"):
    """Return the controller of a machine that it has shut down. The node is still there, and cordoned."""
    previous = running(cluster, phase, cordon=True)
    job = previous.run_job("shutdown")
    cluster.run(120)
    cluster.client.delete(Job, job.name, NAMESPACE)
    return previous


def ready(cluster):
    return running(cluster).claim("ready")


def ready_with_stale_lock(cluster):
    previous = running(cluster)
    previous.lock("scale-up", cluster.clock.now(), age=3600)
    return previous.claim("ready")


def booting(cluster, phase="booting", seconds=10):
    previous = powered_off(cluster, "booting")
    claim = previous.claim(phase)
    previous.lock("scale-up", cluster.clock.now())
    previous.run_job("startup")
    cluster.run(seconds)
    return claim


def booting_with_running_job(cluster):
    cluster.set_power_script("on", "m", seconds=100)
    return booting(cluster)


def booting_before_job_is_recorded(cluster):
    return booting(cluster, "pending")


def pending_and_on(cluster):
    return running(cluster).claim("pending")


def unclaimed(cluster):
    running(cluster, "draining")


def draining(cluster):
    previous = running(cluster, "draining", cordon=True)
    previous.claim("ready", deleting=True)
    previous.lock("scale-down", cluster.clock.now())


def on_after_failed_claim(cluster):
    running(cluster, "draining").claim("failed", reason="ShutdownJobFailed")


def booting_with_deleted_claim(cluster):
    cluster.client.delete(NodeClaim, booting(cluster).name, NAMESPACE)


def off(cluster):
    powered_off(cluster)


def off_after_failed_claim(cluster):
    powered_off(cluster).claim("failed", reason="DeadlineExceeded")


def off_with_deleted_claim(cluster):
    powered_off(cluster).claim("ready", deleting=True)


def shutting_down(cluster):
    previous = running(cluster, "draining", cordon=True)
    previous.claim("ready", deleting=True)
    previous.lock("scale-down", cluster.clock.now())
    previous.run_job("shutdown")
    cluster.run(2)


ON = [
    ready_with_stale_lock,
    booting_with_running_job,
    booting_before_job_is_recorded,
    pending_and_on,
    unclaimed,
    draining,
    on_after_failed_claim,
    booting_with_deleted_claim,
]
OFF = [off, off_after_failed_claim, off_with_deleted_claim, shutting_down]


def take_over(cluster):
    """Run the operator for a long time, and check that it sends no command and removes the previous one's traces."""
    commands = cluster.commands()
    if cluster.operator is None:
        cluster.start()
    cluster.run(LONGER_THAN_ANY_WAIT)
    assert cluster.commands() == commands
    assert not [claim.name for claim in cluster.claims() if CLAIM_FINALIZER in claim.metadata.finalizers]
    assert names.ANNOTATION_LOCK not in cluster.slot().metadata.annotations
    assert cluster.condition(cluster.slot(), "NodeReadinessTaints") is None
    assert "TakenOver" in cluster.reasons()
    return commands


def waiting_message(cluster):
    return cluster.condition(cluster.slot(), "Waiting").message


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("state", ON, ids=lambda state: state.__name__)
def test_running_machine_stays_on_until_its_claim_is_deleted(cluster, state):
    inherited = state(cluster)
    commands = take_over(cluster)
    (claim,) = (claim for claim in cluster.claims() if claim.active)
    assert claim.phase == "ready"
    assert claim.uid == inherited.uid if inherited else claim.spec.request.call is Call.ADOPT
    assert not cluster.node().spec.unschedulable
    assert cluster.target_size() == 1

    cluster.delete_claim(claim)
    cluster.until("the claims are gone", lambda: not cluster.claims())
    assert cluster.commands() == [*commands, "off"]


@pytest.mark.matrix
@pytest.mark.parametrize("state", OFF, ids=lambda state: state.__name__)
def test_machine_that_is_off_stays_off_until_the_next_scale_up(cluster, state):
    state(cluster)
    commands = take_over(cluster)
    assert (cluster.power(), cluster.claims()) == ("off", [])
    assert cluster.node() is not None, "the node may have local storage"

    cluster.claim_and_wait_until_ready()
    assert cluster.commands() == [*commands, "on"]
    cluster.run(5)
    assert LocalStorage.annotation not in cluster.slot().metadata.annotations


def test_pending_claim_with_old_deadline_gets_its_machine(cluster):
    claim = powered_off(cluster, "pending").claim("pending")
    cluster.start()
    cluster.until("the claim is ready", lambda: cluster.phase(claim) == "ready", within=300)


@pytest.mark.exhaustive
def test_frozen_pool_is_taken_over_and_stays_on_after_the_freeze(cluster):
    draining(cluster)
    until = format_time(cluster.clock.now() + timedelta(minutes=8))
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: until})
    take_over(cluster)
    assert [claim.phase for claim in cluster.claims()] == ["ready"]


def test_reclaim_before_the_takeover_ends_the_claim_without_a_shutdown(cluster):
    ready(cluster)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    cluster.start()
    cluster.run(300)
    assert (cluster.slot().status.last_claim.reason, cluster.commands()) == ("EmergencyReclaim", [])


def test_cordon_of_a_ready_claims_node_stays_the_users(cluster):
    running(cluster, cordon=True).claim("ready")
    cluster.start()
    cluster.run(60)
    assert cluster.node().spec.unschedulable
    assert names.ANNOTATION_CORDONED_BY not in cluster.node().metadata.annotations


def test_takeover_waits_while_the_previous_controller_holds_its_lease(cluster):
    claim = ready(cluster)
    hold_lease(cluster.client, cluster.clock.now(), seconds=120)
    cluster.start()
    cluster.run(100)
    assert '"old-0" holds the Lease default/1076db86.homecluster.dev' in waiting_message(cluster)
    assert cluster.refetch(claim).metadata.finalizers == [CLAIM_FINALIZER]
    cluster.run(60)
    assert cluster.refetch(claim).metadata.finalizers == [names.FINALIZER_MACHINE]


def test_stuck_job_is_reported_with_the_command_that_deletes_it(cluster, monkeypatch, capsys):
    cluster.set_power_script("off", "m", image_missing=True)
    job = running(cluster, "draining", cordon=True).run_job("shutdown")
    cluster.start()
    cluster.run(60)
    assert f"kubectl delete job -n lab {job.name}" in waiting_message(cluster)

    monkeypatch.setenv("COLUMNS", "200")
    monkeypatch.setattr(explain, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))
    explain.explain(["m"])
    output = capsys.readouterr().out
    assert job.name in output
    assert "not powered on or off until its slot is taken over" in output


@pytest.mark.matrix
@pytest.mark.parametrize("state", [draining, booting], ids=lambda state: state.__name__)
def test_dry_run_leaves_the_takeover_to_the_real_run(cluster, state):
    state(cluster)
    cluster.assembly = replace(cluster.assembly, dry_run=True)
    cluster.start()
    cluster.run(900)
    assert waiting_message(cluster).startswith("would take over the slot")
    assert ("adopt the running machine" in waiting_message(cluster)) is (state is draining)
    cluster.kill_operator()
    cluster.assembly = replace(cluster.assembly, dry_run=False)
    take_over(cluster)
    assert [claim.phase for claim in cluster.claims()] == ["ready"]


def test_slot_with_the_previous_service_account_waits_and_can_be_deleted(cluster):
    ready(cluster)
    patch = MergePatch({"spec": {"shutdownPodSpec": {"serviceAccount": "controller-manager"}}})
    cluster.client.patch(Node, "m", NAMESPACE, patch)
    cluster.start()
    cluster.run(60)
    assert "manifests migrate" in waiting_message(cluster)
    assert cluster.condition(cluster.slot(), "InvalidSlot").reason == "PodNotAllowed"
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("the claim is gone", lambda: not cluster.claims(), within=60)
    assert cluster.commands() == []


@pytest.mark.matrix
@pytest.mark.parametrize("state", [ready, booting, draining, off_after_failed_claim], ids=lambda state: state.__name__)
def test_objects_from_manifests_migrate_are_taken_over_when_applied_one_by_one(cluster, state):
    inherited = state(cluster)
    (claim,) = cluster.claims()
    exported = [cluster.raw(names.GROUP, "nodeclaims", claim.name), cluster.raw(names.GROUP, "nodes", "m")]
    output = CliRunner().invoke(app, ["migrate"], input=yaml.dump({"kind": "List", "items": exported})).stdout
    cluster.client.patch(NodeClaim, claim.name, NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.run(5)
    cluster.start()
    for body in yaml.safe_load_all(output):
        cluster.client.create_json(KINDS[body["kind"]], body, NAMESPACE)
        cluster.run(5)

    take_over(cluster)
    assert [claim.phase for claim in cluster.claims()] == ([] if state in OFF else ["ready"])
    assert inherited is None or cluster.claims()[0].name == inherited.name


@pytest.mark.slow
def test_running_machine_is_adopted_if_its_slot_was_moved_without_migrate(cluster):
    cluster.add_machine(on=True)
    cluster.run(90)
    PreviousController(cluster.client, NAMESPACE, "m").mark_node()
    cluster.start()
    cluster.run(120)
    assert [(claim.spec.request.call, claim.phase) for claim in cluster.claims()] == [(Call.ADOPT, "ready")]
    assert cluster.commands() == []


@pytest.mark.slow
def test_slot_in_the_operators_namespace_is_not_taken_over_and_can_be_deleted(cluster):
    claim = ready(cluster)
    cluster.assembly = replace(cluster.assembly, operator_namespace=NAMESPACE)
    cluster.start()
    cluster.run(60)
    assert "manifests migrate" in waiting_message(cluster)
    cluster.client.patch(NodeClaim, claim.name, NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(NodeClaim, claim.name, NAMESPACE)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.run(120)
    assert (cluster.slot(), cluster.claims(), cluster.commands()) == (None, [], [])
    assert not cluster.node().spec.unschedulable
