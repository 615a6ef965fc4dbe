"""A machine whose kept Node would block a rollout is woken once, and powers off again."""

from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE, run_sync
from virtual.daemon_sets import LONGHORN_MANAGER, DaemonSet
from virtual.kept_nodes import NEVER_READY, boots, sleeping_pool, sources, wait_until_off
from virtual.pending_pods import create_pending_pod
from virtual.ups import BATTERY, MAINS, UPS_SPEC

from homelab_api.core import CoreNode, Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, NodeReclaim
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import Off, StoredRequests
from homelab_autoscaler.slot.rollout_record import RolloutRecord
from kube_sandbox.apimachinery import resources
from kube_sandbox.controllers.replicas import REPLICA_SETS
from kube_sandbox.kubelet.runtime import RUN_SECONDS

CYCLE = ["on", "off"]
EVERY_TAINT = [{"operator": "Exists"}]


def warnings(cluster, kind="DaemonSetSummary"):
    return [event.message for event in cluster.reported if (event.kind, event.reason) == (kind, "NoMachineToWake")]


def create_replica_set(cluster, name="app", **spec):
    pod = {"containers": [{"name": "c", "image": "app"}], "tolerations": EVERY_TAINT, **spec}
    pod |= {"nodeSelector": {"kubernetes.io/hostname": "node-m"}}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    body = {"metadata": {"name": name}, "spec": {"selector": {"matchLabels": {"app": name}}, "template": template}}
    run_sync(cluster.plane.server.local().create(resources.path(REPLICA_SETS, NAMESPACE), body))


@pytest.mark.exhaustive
def test_upgrade_wakes_all_machines_and_releases_none_before_the_timeout_of_helm(cluster):
    agent = sleeping_pool(cluster, "ab", graceful=True)
    cluster.apply_group(maxSize=1)
    agent.set_image("v2")
    seconds = cluster.until("rolled out", agent.is_rolled_out, within=150)
    assert {claim.spec.requested_by for claim in cluster.claims() if claim.active} == {"DaemonSet lab/agent"}
    cluster.run(20)
    cluster.restart()
    cluster.run(279 - seconds)
    assert (agent.is_rolled_out(), sources(cluster)) == (True, [Call.ROLLOUT] * 2)
    cluster.run(6)
    assert sources(cluster) == []
    cluster.run(600)
    assert [cluster.commands(name) for name in "ab"] == [CYCLE * 2] * 2
    assert warnings(cluster) == []


@pytest.mark.exhaustive
def test_machines_are_released_together_although_one_becomes_ready_later(cluster):
    agent = sleeping_pool(cluster, "ab", graceful=True)
    cluster.set_taints({"key": "example.com/starting", "effect": "NoSchedule"}, machine="b")
    cluster.apply_group(nodeReadinessTaints=[{"key": "example.com/starting", "effect": "NoSchedule"}])
    agent.set_image("v2")
    cluster.until("rolled out", agent.is_rolled_out, within=60)
    cluster.run(300)
    assert sorted(cluster.phase(claim) for claim in cluster.claims() if claim.active) == ["booting", "ready"]
    cluster.set_taints(machine="b")
    cluster.run(25)
    assert sources(cluster) == [Call.ROLLOUT] * 2
    wait_until_off(cluster, within=120)
    assert [cluster.commands(name) for name in "ab"] == [CYCLE * 2] * 2


@pytest.mark.exhaustive
@pytest.mark.parametrize("graceful", [False, True])
def test_no_machine_boots_without_a_rollout(cluster, graceful):
    agent = sleeping_pool(cluster, graceful=graceful)
    agent.patch({"metadata": {"labels": {"chart": "2"}}, "spec": {"minReadySeconds": 5}})
    DaemonSet(cluster, "on-delete", strategy={"type": "OnDelete"}).set_image("v2")
    DaemonSet(cluster, "elsewhere", nodeSelector={"kubernetes.io/hostname": "node-small"})
    DaemonSet(cluster, "intolerant", tolerations=[])
    create_pending_pod(cluster.client, "named", nodeName="node-m", tolerations=EVERY_TAINT)
    create_replica_set(cluster, "named", nodeName="node-m")
    for _ in range(2):
        cluster.run(1200)
        cluster.restart()
    assert (cluster.commands(), warnings(cluster)) == (CYCLE, [])


@pytest.mark.slow
def test_old_pod_wakes_the_machine_although_the_daemon_set_does_not_tolerate_its_node(cluster):
    cluster.add_machine("second", on=True, create_slot=False, boot_seconds=1)
    agent = sleeping_pool(cluster, pool={}, **LONGHORN_MANAGER)
    cluster.kill_operator()
    agent.set_image("v2")
    cluster.annotate(cluster.slot(), {RolloutRecord.annotation: None})
    cluster.run(60)
    assert (agent.is_rolled_out(), agent.images()) == (True, {"v1", "v2"})
    cluster.start()
    cluster.until("the old pod is gone", lambda: agent.images() == {"v2"}, within=60)
    wait_until_off(cluster)
    assert cluster.commands() == CYCLE * 2


@pytest.mark.exhaustive
@pytest.mark.parametrize("can_watch", [True, False])
def test_version_that_never_becomes_ready_keeps_the_machine_on_once_for_15_minutes(cluster, can_watch):
    agent = sleeping_pool(cluster)
    agent.set_image("v2", NEVER_READY)
    cluster.run(600)
    cluster.restart()
    cluster.run(5)
    if not can_watch:
        cluster.intercept_requests(lambda _, target: (403, b"{}") if "daemonsets" in target else None)
        for watch in cluster.operator.cache.watches:
            watch.fail(ForbiddenError("denied", status=403))
    cluster.run(300)
    assert sources(cluster) == [Call.ROLLOUT]
    cluster.run(30)
    assert sources(cluster) == []
    cluster.run(1200)
    assert cluster.commands() == CYCLE * 2
    if can_watch:
        assert "not woken again for this change" in warnings(cluster)[-1]
    else:
        assert "WakeOnDemandNotReady" in cluster.reasons("m")


@pytest.mark.exhaustive
def test_rollout_that_begins_in_the_second_in_which_a_deleted_claim_ends_wakes_the_machine(cluster):
    cluster.run(0.2)
    cluster.restart()
    agent = sleeping_pool(cluster)
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.until("off", lambda: cluster.power() == "off")
    agent.set_image("v2")
    cluster.until("the claim has ended", lambda: not cluster.refetch(claim))
    assert cluster.slot().status.last_claim.finished_at.microsecond
    cluster.until("rolled out", agent.is_rolled_out, within=60)
    assert boots(cluster) == 2


@pytest.mark.exhaustive
@pytest.mark.parametrize("ending", ["failed boot", "unclaim"])
def test_wake_that_ends_early_is_not_repeated(cluster, ending):
    agent = sleeping_pool(cluster)
    if ending == "failed boot":
        cluster.make_unbootable("m")
    agent.set_image("v2", NEVER_READY)
    cluster.run(60)
    if ending == "unclaim":
        cluster.delete_claim(next(claim for claim in cluster.claims() if claim.active), "DeletedByHand")
    cluster.run(2400)
    assert (boots(cluster), cluster.power()) == (1, "booting" if ending == "failed boot" else "off")


@pytest.mark.exhaustive
def test_machine_stays_on_after_the_rollout_for_a_pod_or_a_cordon(cluster):
    agent = sleeping_pool(cluster, "ab")
    agent.set_image("v2")
    cluster.run(40)
    create_pending_pod(cluster.client, "p", nodeSelector={"kubernetes.io/hostname": "node-a"})
    cluster.client.patch(CoreNode, "node-b", None, MergePatch({"spec": {"unschedulable": True}}))
    cluster.run(1200)
    assert sorted(sources(cluster)) == [Call.ROLLOUT, Call.WAKE_ON_DEMAND]
    cluster.client.patch(CoreNode, "node-b", None, MergePatch({"spec": {"unschedulable": False}}))
    cluster.run(120)
    assert [cluster.commands(name) for name in "ab"] == [[*CYCLE, "on"], CYCLE * 2]


def reclaim(cluster):
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    return lambda: cluster.client.delete(NodeReclaim, "m", NAMESPACE)


def freeze(cluster):
    until = format_time(cluster.time.now() + timedelta(minutes=3))
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: f'{{"until":"{until}","reason":"private"}}'})
    return lambda: cluster.run(60)


def cut_power(cluster):
    cluster.apply_group(ups=UPS_SPEC | {"resumeAfter": "0s"})
    cluster.ups.report(BATTERY)
    return lambda: cluster.ups.report(MAINS)


def keep_off(cluster):
    cluster.annotate(
        cluster.slot(), StoredRequests(off=Off(until=cluster.time.now() + timedelta(minutes=3))).to_annotation()
    )
    return lambda: cluster.run(60)


def close_window(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:07", "to": "09:20"}]})
    return lambda: None


def turn_field_off(cluster):
    cluster.apply_group(wakeForRollouts=False)
    return lambda: cluster.apply_group(wakeForRollouts=None)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("block", "text"),
    [
        (reclaim, "reclaimed"),
        (freeze, "frozen"),
        (cut_power, "power cut"),
        (keep_off, "set to off"),
        (close_window, "schedule"),
        (turn_field_off, "wakeForRollouts"),
    ],
)
def test_blocked_wake_is_reported_and_follows_later(cluster, block, text):
    agent = sleeping_pool(cluster)
    unblock = block(cluster)
    cluster.run(10)
    agent.set_image("v2")
    cluster.run(120)
    assert (boots(cluster), sources(cluster)) == (0, [])
    for kind in ("DaemonSetSummary", "PodSummary"):
        assert text in warnings(cluster, kind)[-1]
        assert "private" not in warnings(cluster, kind)[-1]
    unblock()
    cluster.until("rolled out", agent.is_rolled_out, within=400, step=5)
    assert boots(cluster) == 1


@pytest.mark.exhaustive
def test_wake_that_mode_off_interrupts_continues_when_it_ends(cluster):
    agent = sleeping_pool(cluster)
    agent.set_image("v2", NEVER_READY)
    cluster.run(8)
    keep_off(cluster)
    cluster.run(175)
    assert (cluster.power(), sources(cluster)) == ("off", [])
    cluster.run(25)
    assert sources(cluster) == [Call.ROLLOUT]


@pytest.mark.exhaustive
def test_rollout_that_ends_on_a_reclaimed_machine_does_not_claim_it_again(cluster):
    agent = sleeping_pool(cluster)
    agent.set_image("v2")
    cluster.run(8)
    give_back = reclaim(cluster)
    cluster.until("rolled out", agent.is_rolled_out, within=60)
    cluster.run(5)
    cluster.press_power_button()
    cluster.run(70)
    give_back()
    cluster.run(90)
    assert (boots(cluster), cluster.power()) == (1, "off")


@pytest.mark.exhaustive
def test_window_that_opens_during_the_boot_is_not_reported_as_a_failure(cluster):
    agent = sleeping_pool(cluster)
    agent.set_image("v2")
    cluster.run(8)
    cluster.apply_schedule(mode="OnDemandOutsideWindows", schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.until("rolled out", agent.is_rolled_out, within=60)
    assert (sources(cluster), warnings(cluster)) == ([Call.SCHEDULE, Call.ROLLOUT], [])


@pytest.mark.exhaustive
def test_only_allowed_namespaces_wake_machines_and_only_six_times_a_day(cluster):
    cluster.assembly = replace(cluster.assembly, wake_trigger=Trigger((NAMESPACE,)))
    cluster.restart()
    agent = sleeping_pool(cluster, "a")
    cluster.create_namespace("other")
    DaemonSet(cluster, namespace="other")
    cluster.run(60)
    assert boots(cluster, "a") == 0
    assert "wakeOnDemand.namespaces" in warnings(cluster)[-1]
    for version in range(2, 9):
        agent.set_image(f"v{version}")
        cluster.run(1200)
        cluster.restart()
    assert boots(cluster, "a") == 6
    assert any("6 wakes within a day" in message for message in warnings(cluster))
    DaemonSet(cluster, namespace="kube-system")
    cluster.run(400)
    assert (boots(cluster, "a"), cluster.power("a")) == (7, "off")


@pytest.mark.exhaustive
def test_series_of_unfinished_rollouts_does_not_keep_the_machine_on(cluster):
    agent = sleeping_pool(cluster)
    for version in range(2, 14):
        agent.set_image(f"v{version}", NEVER_READY)
        cluster.run(600)
    assert cluster.power() == "off"


@pytest.mark.slow
def test_pod_that_is_bound_to_the_node_wakes_the_machine_once_a_day(cluster):
    sleeping_pool(cluster, pool={"wakeOnDemand": {"idleTimeout": "20s"}})
    create_replica_set(cluster)
    cluster.run(320)
    (pod,) = (pod for pod in cluster.pods() if pod.name.startswith("app"))
    assert (pod.status.phase, sources(cluster)) == ("Running", [Call.WAKE_ON_DEMAND])
    path = resources.path(REPLICA_SETS, NAMESPACE, "app")
    for replicas in (0, 1):
        run_sync(cluster.plane.server.local().patch(path, {"spec": {"replicas": replicas}}))
        cluster.run(180)
    assert cluster.commands() == CYCLE * 2
    assert "same controller" in warnings(cluster, "PodSummary")[-1]


@pytest.mark.exhaustive
@pytest.mark.parametrize("has_autoscaler", [False, True])
def test_bound_pod_is_not_evicted_after_its_wake_in_a_pool_without_wake_on_demand(cluster, has_autoscaler):
    calls = AutoscalerCallTracker(cluster.clock)
    cluster.assembly = replace(cluster.assembly, autoscaler_calls=calls)
    cluster.restart()
    sleeping_pool(cluster, pool={})
    create_replica_set(cluster)
    cluster.run(280)
    (pod,) = (pod for pod in cluster.pods() if pod.name.startswith("app"))
    if has_autoscaler:
        calls.record_call()
    cluster.run(50)
    assert (sources(cluster), cluster.get(type(pod), pod.name).deleting) == ([Call.WAKE_ON_DEMAND], False)
    if not has_autoscaler:
        run_sync(cluster.plane.server.local().delete(resources.path(REPLICA_SETS, NAMESPACE, "app")))
        wait_until_off(cluster, within=800)


@pytest.mark.exhaustive
def test_runs_of_a_cron_job_count_as_one_controller(cluster):
    sleeping_pool(cluster, pool={"wakeOnDemand": {"idleTimeout": "20s"}})
    pod = {"containers": [{"name": "c", "image": "app"}], "tolerations": EVERY_TAINT, "restartPolicy": "Never"}
    pod |= {"nodeSelector": {"kubernetes.io/hostname": "node-m"}}
    spec = {"template": {"metadata": {"annotations": {RUN_SECONDS: "5"}}, "spec": pod}}
    for name in ("trim-29000000", "trim-29000002"):
        cluster.client.create_json(Job, {"metadata": {"name": name}, "spec": spec}, NAMESPACE)
        cluster.run(120)
    assert cluster.commands() == CYCLE * 2
    assert "same controller" in warnings(cluster, "PodSummary")[-1]


@pytest.mark.exhaustive
def test_ignored_pod_that_is_bound_to_the_node_wakes_nothing(cluster):
    sleeping_pool(cluster, pool={"wakeOnDemand": {"ignorePods": [{"namespace": NAMESPACE}]}})
    create_replica_set(cluster)
    cluster.run(60)
    assert cluster.commands() == CYCLE


@pytest.mark.exhaustive
def test_malformed_daemon_set_does_not_delay_another_rollout(cluster):
    agent = sleeping_pool(cluster)
    huge = [{"key": f"example.org/key-{number}", "operator": "Exists"} for number in range(5000)]
    DaemonSet(cluster, "huge", tolerations=huge, nodeSelector={"no": "node"})
    cluster.run(10)
    assert boots(cluster) == 0
    agent.patch({"metadata": {"annotations": {"example.org/notes": "x" * 200_000}}})
    agent.set_image("v2")
    cluster.until("rolled out", agent.is_rolled_out, within=60)
    wait_until_off(cluster)
    assert cluster.commands() == CYCLE * 2


@pytest.mark.exhaustive
def test_machine_that_is_about_to_power_off_stays_on_after_a_change_that_rolls_out_immediately(cluster):
    agent = sleeping_pool(cluster, pool={"wakeOnDemand": {"idleTimeout": "1m"}})
    cluster.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    cluster.kill_operator()
    agent.set_image("v2")
    cluster.run(20)
    cluster.start()
    cluster.run(280)
    assert agent.is_rolled_out()
    wait_until_off(cluster, within=120)
    assert boots(cluster) == 1


@pytest.mark.exhaustive
def test_boot_for_a_rollout_leaves_no_time_to_log_in(cluster):
    agent = sleeping_pool(cluster, slot={"activityCheck": ACTIVITY_CHECK})
    agent.set_image("v2")
    cluster.run(400)
    assert cluster.commands() == CYCLE * 2
