"""The second read of a shutdown asks the drain's own question again: no machine goes off over pods by an old answer.

Between the suspended Job and its release the node may have changed: pods arrived, a cordon was lifted, the node is
another one. Each of it leads back to the drain, and the drain's limit leads out of it.
"""

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults
MANAGER = "*homelab:manager"


def patch_node(cluster, **body):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(body))


def uncordon(cluster, *, thoroughly=False):
    marks = {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: None}}} if thoroughly else {}
    taints = {"taints": []} if thoroughly else {}
    patch_node(cluster, spec={"unschedulable": None, **taints}, **marks)


def no_evictions(cluster):
    """As by a budget that allows none."""
    cluster.plane.server.faults.add(Fault(kind="too-many-requests", subresource="eviction", user=MANAGER))


def asked_to_go(cluster, name):
    """Whether the operator asked for the eviction or the deletion of a pod."""
    return any(
        write.resource == "pods"
        and write.name == name
        and "manager" in write.user
        and write.verb in {"create", "delete"}
        for write in cluster.writes()
    )


def withdrawn(cluster, **group):
    cluster.group(**group)
    cluster.machine()
    claim = cluster.ready()
    cluster.delete_claim(claim)
    return claim


def ends_well(cluster, claim):
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.requirement("FAULT-81", "FIELD-150", "FIELD-184")
@pytest.mark.parametrize("opened", ["still cordoned", "uncordoned", "uncordoned and untainted"])
@pytest.mark.parametrize("killed", [True, False])
def test_a_pod_that_came_between_job_and_release_is_evicted_before_the_power_command(cluster, killed, opened):
    claim = withdrawn(cluster)

    def arrive():
        if opened != "still cordoned":
            uncordon(cluster, thoroughly="untainted" in opened)
        cluster.pod("late")

    strike = RequestHook(cluster, is_job_creation, action=None if killed else arrive, kills=killed)
    cluster.until("the Job is made", lambda: strike.triggered, step=0.1)
    if killed:
        cluster.kill()
        arrive()
        cluster.run(20)
        cluster.start()
    cluster.until("off", lambda: "off" in cluster.commands())
    assert asked_to_go(cluster, "late")
    assert "late" not in [pod.name for pod in cluster.pods()]
    ends_well(cluster, claim)
    digest = cluster.slot().status.last_claim
    assert digest is not None
    assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1"], "it was no attempt"
    if not killed:
        said = [entry.message for entry in cluster.reported if entry.reason == "ScaleDownDeferred"]
        assert any(("not cordoned" if "untainted" in opened else "lab/late") in message for message in said)


@pytest.mark.slow
@pytest.mark.requirement("FAULT-81")
def test_a_job_that_went_back_to_the_drain_is_not_counted_as_an_attempt(cluster):
    claim = withdrawn(cluster)
    strike = RequestHook(cluster, is_job_creation, action=lambda: (cluster.pod("late"), no_evictions(cluster)))
    cluster.until("the Job is made", lambda: strike.triggered, step=0.1)
    cluster.run(60)
    assert cluster.jobs() == [job for job in cluster.jobs() if "startup" in job.name]
    assert cluster.refetch(claim).status.shutdown_attempts == 0
    assert "lab/late" in cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED).message
    cluster.until("off", lambda: "off" in cluster.commands(), within=300)
    assert cluster.refetch(claim).status.shutdown_attempts == 1
    ends_well(cluster, claim)


def test_a_machine_that_nobody_asked_for_is_drained_again_and_counted_once(cluster):
    cluster.machine(on=True)
    strike = RequestHook(cluster, is_job_creation, action=lambda: cluster.pod("late"))
    cluster.until("the Job is made", lambda: strike.triggered, step=0.1)
    cluster.until("off", lambda: "off" in cluster.commands())
    assert asked_to_go(cluster, "late")
    assert '"attempts":1' in cluster.slot().metadata.annotations[names.ANNOTATION_SHUTDOWN_LEDGER]
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["off"]


@pytest.mark.slow
def test_the_drain_of_a_machine_that_nobody_asked_for_counts_one_attempt_however_long_it_lasts(cluster):
    cluster.group(drain={"timeout": "17m", "force": True})
    cluster.machine(on=True)
    cluster.until("it joins", lambda: cluster.node() is not None)
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.until("off", lambda: "off" in cluster.commands())
    assert [job.name for job in cluster.jobs()] == ["m-shutdown-1"]
    assert "ShutdownAttemptLimitReached" not in cluster.reasons()


@pytest.mark.slow
@pytest.mark.parametrize("force", [True, False])
def test_pods_that_stay_by_design_past_the_limit_do_not_hold_the_release(cluster, force):
    claim = withdrawn(cluster, drain={"timeout": "3m", "force": force})
    cluster.pod("app")
    no_evictions(cluster)
    began = cluster.seconds
    cluster.until("off", lambda: "off" in cluster.commands())
    assert 170 <= cluster.seconds - began <= 200
    ends_well(cluster, claim)


@pytest.mark.slow
@pytest.mark.parametrize("force", [True, False])
def test_a_limit_that_passed_while_nobody_led_leads_to_the_release(cluster, force):
    claim = withdrawn(cluster, drain={"timeout": "3m", "force": force})
    strike = RequestHook(cluster, is_job_creation, kills=True)
    cluster.until("the Job is made", lambda: strike.triggered, step=0.1)
    cluster.kill()
    cluster.pod("late")
    no_evictions(cluster)
    cluster.run(400)
    cluster.start()
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert asked_to_go(cluster, "late") is force, "what the group says about pods past the limit holds for it, too"
    ends_well(cluster, claim)


@pytest.mark.slow
@pytest.mark.parametrize("who", ["a person", "the autoscaler"])
def test_a_cordon_that_somebody_else_set_first_is_as_good_as_ours(cluster, who):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    taints = [{"key": names.TAINT_TO_BE_DELETED, "effect": "NoSchedule", "value": "1"}] if "auto" in who else []
    patch_node(cluster, spec={"unschedulable": True, "taints": taints})
    cluster.delete_claim(claim)
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert asked_to_go(cluster, "app")
    ends_well(cluster, claim)


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["before the drain", "between Job and release"])
def test_a_node_that_is_gone_leaves_nothing_to_drain(cluster, moment):
    cluster.machine()
    claim = cluster.ready()
    if moment == "before the drain":
        cluster.kill()
        cluster.client.delete(CoreNode, "node-m")
        cluster.start()
        cluster.delete_claim(claim)
    else:
        cluster.delete_claim(claim)
        RequestHook(cluster, is_job_creation, action=lambda: cluster.client.delete(CoreNode, "node-m"))
    cluster.until("off", lambda: "off" in cluster.commands(), within=120)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")


@pytest.mark.slow
def test_a_kubelet_that_fell_silent_between_job_and_release_leaves_nothing_to_wait_for(cluster):
    claim = withdrawn(cluster)
    strike = RequestHook(cluster, is_job_creation, kills=True)
    cluster.until("the Job is made", lambda: strike.triggered, step=0.1)
    cluster.kill()
    cluster.pod("late")
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.run(120)
    cluster.start()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300)
    assert cluster.power() == "off"


def test_a_node_of_another_uid_between_job_and_release_is_drained_as_well(cluster):
    claim = withdrawn(cluster)

    def replace():
        old = cluster.raw("", "nodes", "node-m", "")
        cluster.client.delete(CoreNode, "node-m")
        metadata = {"name": "node-m", "labels": old["metadata"]["labels"]}
        spec = {"providerID": old["spec"]["providerID"]}
        cluster.client.create_json(CoreNode, {"metadata": metadata, "spec": spec}, None)
        status = MergePatch({"status": old["status"]})
        cluster.client.patch(CoreNode, "node-m", None, status, subresource="status")
        cluster.pod("late")

    RequestHook(cluster, is_job_creation, action=replace)
    cluster.until("off", lambda: "off" in cluster.commands(), within=360)
    assert asked_to_go(cluster, "late")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-151")
def test_somebody_elses_uncordon_during_a_drain_is_an_event_and_the_cordon_is_set_again(cluster):
    claim = withdrawn(cluster)
    cluster.pod("app")
    no_evictions(cluster)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable)
    uncordon(cluster)
    cluster.run(3)
    assert cluster.node().spec.unschedulable
    said = [entry for entry in cluster.reported if entry.reason == "CordonRestored"]
    assert len(said) == 1
    assert "node-m" in said[0].message
    ends_well(cluster, claim)


@pytest.mark.slow
@pytest.mark.requirement("FIELD-151")
def test_hands_that_lift_every_mark_of_a_drain_time_and_again_do_not_move_its_limit(cluster):
    claim = withdrawn(cluster, drain={"timeout": "3m", "force": True})
    cluster.pod("app")
    no_evictions(cluster)
    began = cluster.seconds
    while "off" not in cluster.commands():
        assert cluster.seconds - began < 210, cluster.describe()
        uncordon(cluster, thoroughly=True)
        cluster.run(7)
    assert cluster.seconds - began >= 170
    ends_well(cluster, claim)


@pytest.mark.requirement("FAULT-82")
def test_restarts_do_not_move_the_limit_of_a_drain_whose_cordon_is_refused(cluster):
    fault = Fault(kind="error", code=403, verb="patch", resource="/nodes", user=MANAGER, message="nodes are frozen")
    cluster.machine()
    claim = cluster.ready()
    cluster.group(drain={"timeout": "3m", "force": True})
    cluster.plane.server.faults.add(fault)
    cluster.delete_claim(claim)
    began = cluster.seconds
    while "off" not in cluster.commands():
        assert cluster.seconds - began < 210, cluster.describe()
        cluster.run(40)
        if "off" not in cluster.commands():
            assert "nodes are frozen" in cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED).message
        cluster.restart()
    assert cluster.seconds - began >= 170
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-153")
@pytest.mark.parametrize("code", [403, 422, 429, 500])
@pytest.mark.parametrize("force", [True, False])
def test_a_cordon_that_is_refused_is_a_reason_then_a_wait_then_as_past_the_limit(cluster, code, force):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.group(drain={"timeout": "3m", "force": force})
    cluster.plane.server.faults.add(
        Fault(kind="error", code=code, verb="patch", resource="/nodes", user=MANAGER, message="nodes are frozen")
    )
    cluster.delete_claim(claim)
    began = cluster.seconds
    cluster.run(2)
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert blocked.reason == "CordonRefused"
    assert "nodes are frozen" in blocked.message
    cluster.run(160)
    assert not asked_to_go(cluster, "app"), "what is evicted from an open node comes back to it"
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert 170 <= cluster.seconds - began <= 200
    assert asked_to_go(cluster, "app") is force
    (said,) = [entry for entry in cluster.reported if entry.reason == "DrainForced"]
    assert "nodes are frozen" in said.message
    assert "lab/app" in said.message
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


def test_a_cordon_that_is_refused_no_more_is_set_within_moments(cluster):
    cluster.machine()
    claim = cluster.ready()
    rule = cluster.plane.server.faults.add(
        Fault(kind="error", code=403, verb="patch", resource="/nodes", user=MANAGER, message="nodes are frozen")
    )
    cluster.delete_claim(claim)
    cluster.run(60)
    assert cluster.commands() == ["on"]
    cluster.plane.server.faults.remove(rule)
    cluster.until("off", lambda: "off" in cluster.commands(), within=30)
    assert not cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    ends_well(cluster, claim)


@pytest.mark.parametrize("killed", [True, False])
def test_a_node_that_became_protected_between_job_and_release_is_not_switched_off(cluster, killed):
    withdrawn(cluster)

    def promote():
        patch_node(cluster, metadata={"labels": {"node-role.kubernetes.io/control-plane": ""}})

    strike = RequestHook(cluster, is_job_creation, action=None if killed else promote, kills=killed)
    cluster.until("the Job is made", lambda: strike.triggered, step=0.1)
    if killed:
        cluster.kill()
        promote()
        cluster.start()
    cluster.run(300)
    assert cluster.commands() == ["on"]
    assert cluster.condition(cluster.slot(), SlotCondition.PROTECTED)
    assert not cluster.node().spec.unschedulable
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"allowControlPlane": True}}))
    cluster.until("off", lambda: "off" in cluster.commands(), within=120)


@pytest.mark.requirement("FIELD-156")
def test_a_machine_whose_node_the_cache_has_not_seen_is_drained_by_what_the_api_server_shows(cluster):
    cluster.machine()
    cluster.operator.paused_kinds.add(CoreNode)
    claim = cluster.claim()
    cluster.until("it registers", lambda: cluster.node() is not None)
    cluster.run(10)
    cluster.pod("app", labels={"app": "db"})
    cluster.create_pdb("keep", {"app": "db"})
    cluster.delete_claim(claim)
    cluster.run(60)
    assert cluster.node().spec.unschedulable
    assert "off" not in cluster.commands()
    made = [write for write in cluster.writes() if write.resource == "jobs" and "shutdown" in str(write.name)]
    assert made == [], "a Job that the second read sends back is none to be made"
    cluster.until("past the drain's limit", lambda: "off" in cluster.commands(), within=400)
    cluster.operator.paused_kinds.clear()
    cluster.until("at rest", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]
