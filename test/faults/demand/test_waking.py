"""Pending pods wake machines, and pods that waste boots back off."""

from dataclasses import replace
from datetime import timedelta

import pytest
from fit_builders import anti_affinity
from virtual.cluster import NAMESPACE
from virtual.operator import pause_watch_events
from virtual.pending_pods import CAPACITY, NEVER_SCHEDULED, create_pending_pod

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim, Reason
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.wake_backoff import WakeBackoff
from kube_sandbox.kubelet.runtime import EXIT_CODE, RUN_SECONDS

ON_B = {"kubernetes.io/hostname": "node-b"}


def add_pool(cluster, machines="m", pods="All", group="pool", **spec):
    """Add one machine for each letter. Earlier letters are cheaper."""
    cluster.apply_group(group, wakeOnDemand={"pods": pods, "idleTimeout": "2m"}, **spec)
    for name in machines:
        pricing = {"hourlyRate": str(ord(name)), "podRate": "0"}
        cluster.add_machine(name, group=group, slot={"nodeCapacity": CAPACITY, "pricing": pricing}, boot_seconds=20)
    cluster.run(2)


def add_pod(cluster, name="p", *namespace, **spec):
    create_pending_pod(cluster.client, name, *namespace, **spec)


def requested(cluster):
    return sorted(claim.slot_name for claim in cluster.claims() if claim.wants_machine)


def pod_events(cluster, name="p"):
    return [(e.reason, e.message) for e in cluster.reported if (e.kind, e.name) == (PodSummary.__name__, name)]


def pod_phase(cluster, name="p", namespace=NAMESPACE):
    return cluster.get(Pod, name, namespace).status.phase


def delete_pod(cluster, name="p"):
    cluster.client.delete(Pod, name, NAMESPACE, grace_period=0)


def wait_until_off(cluster):
    cluster.until("off", lambda: not any(claim.active for claim in cluster.claims()), step=10)
    cluster.run(5)


def backoffs(cluster):
    return WakeBackoff.read(cluster.slot()).active(cluster.time.now())


@pytest.mark.exhaustive
def test_machine_is_woken_soon_after_the_repelling_pod_in_its_zone_is_gone(cluster):
    add_pool(cluster, "ab", nodeLabels={"zone": "attic"})
    add_pod(cluster, "db", metadata={"labels": {"app": "db"}})
    cluster.run(40)
    add_pod(cluster, nodeSelector=ON_B, **anti_affinity("zone", app="db"))
    cluster.run(90)
    assert (requested(cluster), "anti-affinity on zone" in pod_events(cluster)[0][1]) == (["a"], True)
    delete_pod(cluster, "db")
    cluster.run(25)
    assert "b" in requested(cluster)


def test_pod_that_fits_nowhere_gets_one_event_across_restarts(cluster):
    add_pool(cluster)
    add_pod(cluster, cpu="64")
    cluster.run(5)
    cluster.restart()
    cluster.run(400)
    ((reason, message),) = pod_events(cluster)
    assert (reason, "cpu" in message, cluster.claims()) == ("NoMachineToWake", True, [])
    assert cluster.get(Group, "pool").status.wake_on_demand.unserved_pods == 1


@pytest.mark.slow
def test_pods_outside_the_trigger_wake_nothing(cluster):
    cluster.assembly = replace(cluster.assembly, wake_trigger=Trigger((NAMESPACE,)))
    cluster.restart()
    add_pool(cluster)
    cluster.create_namespace("other")
    add_pod(cluster, "foreign", "other")
    add_pod(cluster, "gated", schedulingGates=[{"name": "example.org/wait"}])
    add_pod(cluster, "unmarked", schedulerName="none")
    add_pod(cluster, "own", metadata={"labels": {names.LABEL_JOB_TYPE: names.JOB_TYPE_STARTUP}})
    cluster.run(10)
    assert cluster.claims() == []
    add_pod(cluster)
    cluster.run(3)
    assert requested(cluster) == ["m"]


def test_pinned_pool_wakes_only_for_pod_tied_to_a_machine(cluster):
    add_pool(cluster, "ab", pods="Pinned", minSize=1)
    add_pod(cluster)
    cluster.run(5)
    assert (cluster.claims(), pod_events(cluster)) == ([], [])
    add_pod(cluster, "tied", nodeSelector=ON_B)
    cluster.run(3)
    assert requested(cluster) == ["b"]


def test_min_size_is_restored_after_a_reclaim(cluster):
    add_pool(cluster, "ab", minSize=1)
    cluster.run(60)
    assert requested(cluster) == ["a"]
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "a"}, "spec": {"slotRef": {"name": "a"}}}, NAMESPACE)
    cluster.run(5)
    assert requested(cluster) == ["b"]


@pytest.mark.slow
def test_pod_waits_for_freeze_and_window_without_seeing_the_freeze_reason(cluster):
    add_pool(cluster)
    cluster.apply_schedule(mode="OnDemand")
    until = format_time(cluster.time.now() + timedelta(minutes=2))
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: f'{{"until":"{until}","reason":"private"}}'})
    add_pod(cluster)
    cluster.advance_to("09:04")
    assert cluster.claims() == []
    frozen, closed = pod_events(cluster)
    assert (frozen[0], "frozen" in frozen[1], "private" in frozen[1]) == ("NoMachineToWake", True, False)
    assert "outside the windows of its schedule" in closed[1]
    cluster.run(65)
    assert requested(cluster) == ["m"]


def test_pod_does_not_wait_for_a_claim_that_a_freeze_keeps_from_starting(cluster):
    add_pool(cluster, "a")
    add_pool(cluster, "b", group="other")
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "2026-03-04T19:00:00Z"})
    cluster.create_manual_claim("waiting", "a")
    add_pod(cluster)
    cluster.run(3)
    assert requested(cluster) == ["a", "b"]


@pytest.mark.exhaustive
def test_pod_with_the_longest_name_wakes_a_machine(cluster):
    add_pool(cluster)
    add_pod(cluster, "p" * 253)
    cluster.run(2)
    assert requested(cluster) == ["m"]


def test_failed_boot_moves_on_to_another_machine(cluster):
    add_pool(cluster, "ab")
    cluster.set_power_script("on", "a", commands_sent=0, code=1)
    add_pod(cluster)
    cluster.until("running", lambda: pod_phase(cluster) == "Running", within=120, step=5)
    assert requested(cluster) == ["b"]


@pytest.mark.slow
def test_claim_is_cancelled_if_pod_disappears_before_the_startup(cluster):
    add_pool(cluster, "ab")
    for name in "ab":
        cluster.client.patch(Node, name, NAMESPACE, MergePatch({"spec": {"circuit": {"name": "rack"}}}))
    cluster.set_behaviour("a", boot_seconds=300.0)
    add_pod(cluster, "first", cpu="4")
    cluster.run(5)
    add_pod(cluster, nodeSelector=ON_B)
    cluster.run(5)
    assert requested(cluster) == ["a", "b"]
    delete_pod(cluster)
    cluster.run(400)
    assert (requested(cluster), cluster.commands("b")) == (["a"], [])


def test_draining_machine_is_handed_over_without_power_cycle(cluster):
    add_pool(cluster, "ab")
    claim = cluster.claim_and_wait_until_ready("b")
    cluster.create_pod("blocker", "node-b")
    cluster.create_pdb("budget", {"app": "blocker"})
    cluster.apply_group(wakeOnDemand=None)
    cluster.delete_claim(claim, Reason.IDLE)
    cluster.run(5)
    add_pod(cluster)
    cluster.run(1)
    cluster.apply_group(wakeOnDemand={})
    cluster.run(30)
    assert (cluster.commands("a"), cluster.commands("b"), pod_phase(cluster)) == ([], ["on"], "Running")


def test_stale_claim_cache_does_not_wake_a_second_machine(cluster):
    add_pool(cluster, "ab")
    with pause_watch_events(cluster.operator, NodeClaim):
        add_pod(cluster)
        cluster.run(10)
    assert requested(cluster) == ["a"]


def test_denied_watch_is_reported_and_wakes_nothing_until_it_works(cluster):
    assert cluster.operator.cache.watches == []
    add_pool(cluster)
    cluster.operator.cache.watches[-1].fail(ForbiddenError("denied", status=403))
    add_pod(cluster)
    cluster.run(5)
    conditions = {entry.type: entry.reason for entry in cluster.get(Group, "pool").status.conditions}
    assert (conditions["WakeOnDemandReady"], cluster.claims()) == ("WatchDenied", [])
    assert cluster.reasons("pool").count("WakeOnDemandNotReady") == 1
    cluster.run(15)
    assert requested(cluster) == ["m"]
    assert cluster.condition(cluster.get(Group, "pool"), "WakeOnDemandReady")


@pytest.mark.slow
def test_wrong_guess_backs_off_exponentially_across_restarts_and_pod_names(cluster):
    add_pool(cluster)
    delays = []
    for boots, name in enumerate(("run-1", "run-2"), 1):
        add_pod(cluster, name, affinity=NEVER_SCHEDULED)
        cluster.until("woken", lambda: requested(cluster), step=60)
        cluster.until("released", lambda: backoffs(cluster), step=5)
        (backoff,) = backoffs(cluster).values()
        delays.append(round((backoff.until - cluster.time.now()) / timedelta(minutes=1)))
        wait_until_off(cluster)
        delete_pod(cluster, name)
        cluster.restart()
        assert cluster.commands() == ["on", "off"] * boots
    assert delays == [30, 60]
    add_pod(cluster, "same", affinity=NEVER_SCHEDULED)
    cluster.run(5)
    assert "backoff" in pod_events(cluster, "same")[0][1]
    add_pod(cluster, "different")
    cluster.run(3)
    assert requested(cluster) == ["m"]


@pytest.mark.slow
def test_failed_build_does_not_delay_the_next_one(cluster):
    add_pool(cluster)
    for name in ("first", "second"):
        add_pod(cluster, name, restartPolicy="Never", metadata={"annotations": {RUN_SECONDS: "5", EXIT_CODE: "1"}})
        cluster.until("failed", lambda name=name: pod_phase(cluster, name) == "Failed", within=120, step=5)
        wait_until_off(cluster)
    assert not backoffs(cluster)
