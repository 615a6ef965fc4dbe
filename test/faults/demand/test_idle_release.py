"""Wake on demand releases idle machines, and keeps those that a pod needs. Runs on virtual time."""

from datetime import timedelta

import orjson
import pytest
from virtual.cluster import NAMESPACE
from virtual.people import shown
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.core.apps import Deployment
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, NodeClaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.demand.idle_claims import release_due_at
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

TIMEOUT = 120
DISABLED = names.ANNOTATION_SCALE_DOWN_DISABLED


@pytest.fixture(autouse=True)
def pool(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": f"{TIMEOUT}s"})


def boot(cluster, *machines, call=Call.WAKE_ON_DEMAND, **request):
    for machine in machines:
        cluster.add_machine(machine, boot_seconds=3, stop_seconds=1)
    claims = [cluster.create_claim(machine, call, **request) for machine in machines]
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims))
    cluster.run(2)
    return claims[0]


def requested(cluster):
    return {claim.slot_name: claim.spec.request.call for claim in cluster.claims() if claim.wants_machine}


def idle_message(cluster, claim):
    return cluster.refetch(claim).condition("Idle").message


def expect_release_after(cluster, seconds, machine="m"):
    cluster.run(seconds - 10)
    assert machine in requested(cluster)
    cluster.run(20)
    assert machine not in requested(cluster)


def expect_kept(cluster, claim, text):
    cluster.run(2 * TIMEOUT)
    assert cluster.refetch(claim).wants_machine
    assert text in idle_message(cluster, claim)


def deploy(cluster, name="web", **spec):
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "app"}], **spec}}
    body = {"metadata": {"name": name}, "spec": {"selector": {"matchLabels": labels}, "template": template}}
    cluster.client.create_json(Deployment, body, NAMESPACE)
    cluster.run(5)


def workloads(cluster):
    return {pod.name: pod for pod in cluster.pods() if "app" in pod.metadata.labels and not pod.deleting}


def delete_pod(cluster, name):
    cluster.client.delete(Pod, name, NAMESPACE, grace_period=0)


def annotate_node(cluster, value):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": {DISABLED: value}}}))


def is_cordon(method, target, body):
    return method == "PATCH" and target.startswith("/api/v1/nodes/") and b'"unschedulable":true' in body


def test_machine_powers_off_after_its_last_pod_without_periodic_writes(cluster):
    claim = boot(cluster, "m")
    cluster.create_pod("task")
    expect_kept(cluster, claim, "Pod lab/task has no controller")
    delete_pod(cluster, "task")
    cluster.run(2)
    idle = cluster.refetch(claim)
    due_at = release_due_at(idle, cluster.get(Group, "pool"))
    assert format_time(due_at) in idle_message(cluster, claim)
    cluster.run(TIMEOUT / 2)
    cluster.restart()
    cluster.run(TIMEOUT / 2 - 10)
    assert cluster.refetch(claim).metadata.resource_version == idle.metadata.resource_version
    cluster.until("the claim is gone", lambda: cluster.phase(claim) == "gone", within=300, step=10)
    assert cluster.slot().status.last_claim.scaled_down_at - due_at <= timedelta(seconds=2)
    assert (cluster.slot().status.last_claim.reason, cluster.commands()) == ("Idle", ["on", "off"])


@pytest.mark.exhaustive
def test_pod_that_runs_between_two_plans_restarts_the_timeout(cluster):
    boot(cluster, "m")
    cluster.run(TIMEOUT / 2)
    cluster.create_pod("short")
    cluster.operator.sync_caches()
    delete_pod(cluster, "short")
    expect_release_after(cluster, TIMEOUT)


@pytest.mark.slow
def test_pod_that_finished_while_the_operator_was_down_restarts_the_timeout_from_its_end(cluster):
    boot(cluster, "m")
    cluster.kill_operator()
    cluster.run(TIMEOUT)
    cluster.create_pod("short")
    cluster.run(3)
    ended = {"name": "c", "state": {"terminated": {"exitCode": 0, "finishedAt": format_time(cluster.time.now())}}}
    cluster.client.patch_status(cluster.get(Pod, "short"), {"phase": "Succeeded", "containerStatuses": [ended]})
    cluster.run(40)
    cluster.start()
    expect_release_after(cluster, TIMEOUT - 40)


@pytest.mark.parametrize("has_pdb", [False, True])
@pytest.mark.matrix
def test_ignored_pod_that_comes_back_during_the_drain_keeps_the_machine_only_with_a_pdb(cluster, has_pdb):
    cluster.apply_group(wakeOnDemand={"ignorePods": [{"namespace": NAMESPACE}]})
    boot(cluster, "m")
    deploy(cluster, nodeName="node-m")
    if has_pdb:
        cluster.create_pdb("web", {"app": "web"}, 1)
    cluster.run(TIMEOUT + 40)
    pods = list(workloads(cluster))
    if has_pdb:
        cluster.run(2 * TIMEOUT)
        assert (list(workloads(cluster)), cluster.node().spec.unschedulable) == (pods, False)
    assert cluster.commands() == (["on"] if has_pdb else ["on", "off"])


def add_instance_manager(cluster):
    owner = {"apiVersion": "longhorn.io/v1beta2", "kind": "InstanceManager", "name": "i", "uid": "i"}
    metadata = {"name": "manager", "labels": {"app": "manager"}, "ownerReferences": [owner | {"controller": True}]}
    spec = {"nodeName": "node-m", "restartPolicy": "Never", "containers": [{"name": "c", "image": "app"}]}
    cluster.client.create_json(Pod, {"metadata": metadata, "spec": spec}, NAMESPACE)
    cluster.create_pdb("manager", {"app": "manager"})


def is_cordoned(cluster):
    return cluster.node().spec.unschedulable


@pytest.mark.parametrize(
    ("end", "on_timeout"),
    [
        ("idle", "Force"),
        *(pytest.param(*case, marks=pytest.mark.slow) for case in [("idle", "Wait"), ("expired", "Force")]),
    ],
)
def test_release_is_given_up_while_longhorn_keeps_its_pdb(cluster, end, on_timeout):
    cluster.apply_group(drain={"timeout": "0s", "onTimeout": on_timeout})
    expiry = {"call": Call.MANUAL, "expires_at": cluster.time.now() + timedelta(seconds=60)}
    boot(cluster, "m", **(expiry if end == "expired" else {}))
    add_instance_manager(cluster)
    cluster.until("cordoned", lambda: is_cordoned(cluster), step=5)
    cluster.run(200)
    cluster.restart()
    assert cluster.until("uncordoned", lambda: not is_cordoned(cluster), within=130, step=5) > 80
    cluster.run(5)
    (claim,) = (entry for entry in cluster.claims() if entry.wants_machine)
    expect_kept(cluster, claim, "Pod lab/manager was still protected by Longhorn's PodDisruptionBudget")
    assert (list(workloads(cluster)), cluster.commands(), is_cordoned(cluster)) == (["manager"], ["on"], False)


@pytest.mark.slow
def test_release_is_given_up_if_an_eviction_is_denied(cluster):
    boot(cluster, "m")
    deploy(cluster)
    boot(cluster, "other", call=Call.MANUAL)
    denied = (403, orjson.dumps({"kind": "Status", "reason": "Forbidden", "code": 403, "message": "denied"}))
    cluster.intercept_requests(lambda _, target: denied if "/eviction" in target else None)
    cluster.run(TIMEOUT + 360)
    (claim,) = (entry for entry in cluster.claims() if entry.wants_machine and entry.slot_name == "m")
    expect_kept(cluster, claim, "did not leave in the last drain")
    assert not is_cordoned(cluster)


@pytest.mark.exhaustive
def test_workload_that_comes_back_is_not_evicted_again(cluster):
    boot(cluster, "m")
    boot(cluster, "other", call=Call.MANUAL)
    deploy(cluster, nodeName="node-m")  # Looks movable, because a scheduled pod has `nodeName` too.
    (first,) = workloads(cluster)
    cluster.run(TIMEOUT + 30)
    (second,) = workloads(cluster)
    cluster.run(5 * TIMEOUT)
    assert first != second
    assert (list(workloads(cluster)), cluster.commands()) == ([second], ["on"])


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["release", "cordon"])
@pytest.mark.parametrize("watch", ["current", pytest.param("stalled", marks=pytest.mark.slow)])
def test_pod_that_arrives_just_before_the_drain_keeps_the_machine(cluster, monkeypatch, moment, watch):
    def is_release(method, target, _body):
        return method == "DELETE" and "/nodeclaims/" in target

    claim = boot(cluster, "m")
    matches = is_cordon if moment == "cordon" else is_release
    hook = RequestHook(cluster, matches, before=True, action=lambda: cluster.create_pod("task"))
    with monkeypatch.context() as patch:
        for running in cluster.operator.cache.watches if watch == "stalled" else ():
            patch.setattr(running, "poll", lambda: None)
        cluster.run(TIMEOUT + 20)
    cluster.run(TIMEOUT)
    assert hook.triggered
    assert (list(workloads(cluster)), cluster.commands()) == (["task"], ["on"])
    (successor,) = (entry for entry in cluster.claims() if entry.wants_machine)
    assert (successor.replaced_uid, successor.spec.requested_by) == (claim.uid, "pod lab/task")
    assert not cluster.node().spec.unschedulable


@pytest.mark.exhaustive
def test_pod_that_the_cache_does_not_show_prevents_the_release(cluster, monkeypatch):
    claim = boot(cluster, "m")
    for running in cluster.operator.cache.watches:
        monkeypatch.setattr(running, "poll", lambda: None)
    cluster.create_pod("task")
    cluster.run(TIMEOUT + 30)
    assert cluster.refetch(claim).wants_machine


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["user", "window"])
def test_busy_machine_is_not_handed_over_against_a_user_or_a_schedule(cluster, cause):
    claim = boot(cluster, "m")
    cluster.create_pod("task")
    if cause == "user":
        cluster.client.delete(NodeClaim, claim.name, NAMESPACE)
    else:
        cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:01"}]}, mode="OnDemand")
    cluster.until("off", lambda: cluster.power() == "off", within=900, step=20)
    assert requested(cluster) == {}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("pods", "kept"),
    [("All", {"manual"}), ("Pinned", {"manual", "adopted", "autoscaler"})],
)
def test_only_the_claims_that_belong_to_wake_on_demand_are_released(cluster, pods, kept):
    cluster.apply_group(wakeOnDemand={"pods": pods}, adoptRunningMachines=True)
    cluster.add_machine("adopted", on=True, boot_seconds=3)
    for machine, call in {"manual": Call.MANUAL, "autoscaler": Call.INCREASE_SIZE, "m": Call.WAKE_ON_DEMAND}.items():
        boot(cluster, machine, call=call)
    assert len(requested(cluster)) == 4
    cluster.run(TIMEOUT + 30)
    assert set(requested(cluster)) == kept


@pytest.mark.slow
def test_machines_are_released_one_at_a_time_down_to_min_size(cluster):
    def draining():
        return [claim for claim in cluster.claims() if claim.deleting and not claim.status.shutdown_job_name]

    def after_request(method, target, _body):
        if method == "DELETE" and "/nodeclaims/" in target:
            concurrent.append(len(draining()))

    cluster.apply_group(minSize=1)
    boot(cluster, "a", "b", "c")
    concurrent = []
    cluster.operator.client.transport.after = after_request
    cluster.run(TIMEOUT + 20)
    assert concurrent == [1, 1]
    (last,) = (claim for claim in cluster.claims() if claim.wants_machine)
    assert "spec.minSize of pool pool is 1" in idle_message(cluster, last)


@pytest.mark.exhaustive
def test_scale_down_disabled_of_a_user_keeps_the_machine(cluster):
    claim = boot(cluster, "m")
    annotate_node(cluster, "true")
    expect_kept(cluster, claim, DISABLED)
    assert DISABLED in shown(cluster)[1]
    annotate_node(cluster, None)
    cluster.run(5)
    assert requested(cluster) == {}


@pytest.mark.exhaustive
def test_scale_down_disabled_of_a_user_outlasts_a_short_claim(cluster):
    claim = boot(cluster, "m")
    annotate_node(cluster, "true")
    modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(), cluster.time.now() + timedelta(minutes=12))
    cluster.run(800)
    expect_kept(cluster, claim, DISABLED)


@pytest.mark.exhaustive
def test_scale_down_disabled_follows_the_mode_and_does_not_prevent_the_release(cluster):
    def is_disabled_with(pods):
        cluster.apply_group(wakeOnDemand={"pods": pods})
        cluster.run(3)
        return DISABLED in cluster.node().metadata.annotations

    boot(cluster, "m")
    assert [is_disabled_with(pods) for pods in ("All", "Pinned", "All", "Pinned")] == [False, True, False, True]
    expect_release_after(cluster, TIMEOUT - 14)


@pytest.mark.exhaustive
def test_claim_outlives_the_removal_of_wake_on_demand_only_while_it_is_needed(cluster):
    claim = boot(cluster, "m")
    cluster.create_pod("task")
    cluster.apply_group(wakeOnDemand=None)
    cluster.restart()
    cluster.run(600)
    expect_kept(cluster, claim, "Pod lab/task")
    delete_pod(cluster, "task")
    expect_release_after(cluster, 600)


@pytest.mark.slow
@pytest.mark.parametrize("meanwhile", [{"pods": "Pinned"}, pytest.param(None, marks=pytest.mark.slow)])
def test_timer_starts_again_when_a_claim_returns_to_wake_on_demand(cluster, meanwhile):
    claim = boot(cluster, "m", call=Call.INCREASE_SIZE)
    cluster.apply_group(wakeOnDemand=meanwhile)
    cluster.run(TIMEOUT)
    assert cluster.refetch(claim).condition("Idle") is None
    cluster.apply_group(wakeOnDemand={"pods": "All", "idleTimeout": f"{TIMEOUT}s"})
    expect_release_after(cluster, TIMEOUT)


@pytest.mark.slow
def test_machine_stays_on_while_pods_cannot_be_read(cluster):
    claim = boot(cluster, "m")
    for running in cluster.operator.cache.watches:
        running.stop()
    cluster.run(TIMEOUT)
    expect_kept(cluster, claim, "cannot read the pods")
