"""Tests of how the autoscaler interprets the provider's sizes, IDs, instance states and timeouts."""

from dataclasses import replace
from datetime import timedelta

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_simulation.autoscaler.options import Generation

NEW = [Generation.V1_35, Generation.V1_36]


@pytest.fixture
def running(env):
    """Return an environment with one running machine that has a pod."""
    env.group(slots=3)
    env.pod("3")
    env.until(env.running)
    return env


@pytest.mark.exhaustive
def test_booting_machine_prevents_second_scale_up(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group(slots=3)
    env.pod()
    env.boot_time = 300.0
    env.tick(loops=20)
    assert len(env.requested_slots()) == 1
    assert [entry.text for entry in env.journal("ScaledUp")] == ["+1"]


@pytest.mark.exhaustive
def test_registered_unready_node_counts_as_upcoming(env):
    env.group(slots=3)
    env.pod()
    env.not_ready.add("lab-0")
    env.tick(loops=20)
    assert len(env.requested_slots()) == 1


def test_target_size_ignores_node_readiness(running):
    node = running.store.get(CoreNode, "lab-0")
    running.store.change(node, {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}})
    running.tick(loops=5)
    assert running.cloud.target_size("lab") == 1


@pytest.mark.exhaustive
def test_max_size_limits_scale_up_after_autoscaler_restarts(env):
    env.group(slots=4, maxSize=2)
    env.pod()
    env.boot_time = 600.0
    env.tick(loops=3)
    assert len(env.requested_slots()) == 1
    for _ in range(3):
        env.restart_autoscaler(generation=Generation.V1_36)
        env.tick(loops=3)
    assert len(env.requested_slots()) == 2
    assert env.journal("FailedToScaleUp") == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("provider_id", ["", "k3s://lab-0", "azure:///subscriptions/A/lab-0"])
def test_node_with_any_provider_id_counts_as_registered(env, provider_id):
    env.group(slots=1)
    if provider_id:
        env.provider_ids["lab-0"] = provider_id
    env.pod()
    env.until(env.running)
    env.tick(60, loops=30)
    assert env.journal("UnregisteredRemoved") == []
    assert env.running()


@pytest.mark.exhaustive
def test_late_provider_id_replaces_placeholder(env):
    env.group(slots=1)
    env.provider_ids["lab-0"] = "k3s://lab-0"
    env.pod()
    env.until(lambda: env.autoscaler.state.unregistered_since)
    (placeholder,) = env.autoscaler.state.unregistered_since
    assert placeholder.startswith("homelab://pool/lab-0/")
    env.until(env.running)
    env.tick(loops=15)
    assert [instance.id for instance in env.autoscaler.state.instances["lab"]] == ["k3s://lab-0"]
    assert env.autoscaler.state.unregistered_since == {}


@pytest.mark.exhaustive
def test_each_startup_has_a_unique_instance_id(env):
    env.group(slots=1)
    seen = set()
    for _ in range(2):
        name = env.pod()
        env.until(env.running)
        (claim,) = env.claims()
        seen.add(claim_provider_id(claim))
        del env.cluster.pods_by_name[name]
        env.until(lambda: not env.claims())
    assert len(seen) == 2
    assert env.journal("UnregisteredRemoved") == []


@pytest.mark.exhaustive
def test_failed_startup_falls_back_to_another_group_quickly(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group("a", slots=1, template={"capacity": {"cpu": "3", "memory": "2Gi"}})
    env.group("b", slots=1)
    env.broken.add("a-0")
    env.off_time = 600.0
    env.pod("3")
    started_at = env.clock.monotonic()
    env.until(lambda: "b-0" in env.requested_slots())
    assert [entry.subject for entry in env.journal("ScaledUp")] == ["a", "b"]
    assert env.clock.monotonic() - started_at < 120


@pytest.mark.slow
@pytest.mark.matrix
def test_one_failed_startup_shrinks_request_and_backs_off_group(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group("a", slots=3)
    env.broken.add("a-0")
    env.never_registers.add("a-1")
    for _ in range(3):
        env.pod()
    env.until(lambda: env.journal("ScaleUpFailed"))
    (failure,) = env.journal("ScaleUpFailed")
    assert failure.subject == "a"
    assert "StartupJobFailed" in failure.text
    assert "slot a-0" in failure.text
    assert env.autoscaler.state.is_backed_off("a", env.clock.monotonic())
    assert env.autoscaler.state.scale_up_requests["a"].increase == 2


def test_failed_startup_is_cleaned_up_once(env):
    env.group(slots=1)
    env.broken.add("lab-0")
    env.off_time = 600.0
    env.pod()
    env.until(lambda: env.calls("NodeGroupDeleteNodes"))
    env.tick(loops=4)
    assert [call.code for call in env.calls("NodeGroupDeleteNodes")] == ["OK"]
    assert env.cloud.instances("lab") == []
    assert env.journal("CreateErrorNotCleaned") == []


def test_failed_startup_is_cleaned_up_after_autoscaler_restart(env):
    env.group(slots=1)
    env.broken.add("lab-0")
    env.cloud.increase("lab", 1)
    env.work()
    env.clock.step(120)
    env.work()
    env.restart_autoscaler()
    env.tick(loops=2)
    assert env.cloud.instances("lab") == []


@pytest.mark.exhaustive
def test_machine_that_never_registers_is_released_and_retried(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group(slots=2)
    env.never_registers.update({"lab-0"})
    env.pod()
    env.until(lambda: env.requested_slots() == ["lab-0"])
    (first,) = env.claims()
    env.until(lambda: first.uid not in {claim.uid for claim in env.claims() if claim.wants_machine})
    assert env.journal("SizeNotFixed") == []
    assert env.journal("SizeFixed") == []
    env.never_registers.clear()
    env.until(env.running)


@pytest.mark.exhaustive
def test_decrease_by_three_releases_only_the_unregistered_machine(env):
    env.group(slots=3, maxSize=3)
    env.never_registers.add("lab-2")
    pods = [env.pod() for _ in range(3)]
    env.until(lambda: env.journal("TookBack"))
    assert [entry.text for entry in env.journal("TookBack")] == ["-3"]
    assert [slot for slot in env.requested_slots() if slot != "lab-2"] == ["lab-0", "lab-1"]
    assert len(env.running()) == len(pods) - 1


@pytest.mark.exhaustive
def test_unregistered_machine_causes_no_lasting_size_mismatch(env):
    env.group(slots=3)
    env.never_registers.add("lab-1")
    for _ in range(2):
        env.pod()
    env.tick(30, loops=80)
    assert env.autoscaler.state.mismatch_since == {}
    assert env.journal("SizeNotFixed") == []


@pytest.mark.exhaustive
def test_repeated_deletion_of_slow_machine_counts_once(env):
    env.group(slots=2)
    kept, gone = env.pod(), env.pod()
    env.until(lambda: len(env.running()) == 2)
    env.off_time = 3600.0
    slot = env.cluster.pods_by_name[gone]["spec"]["nodeName"]
    del env.cluster.pods_by_name[gone]
    env.until(lambda: len([call for call in env.calls("NodeGroupDeleteNodes") if slot in call.subject]) >= 2)
    assert {call.code for call in env.calls("NodeGroupDeleteNodes")} == {"OK"}
    assert env.cloud.target_size("lab") == 1
    assert env.running() == [kept]


@pytest.mark.exhaustive
def test_scale_down_respects_min_size(env):
    env.group(slots=2, minSize=1)
    names_of_pods = [env.pod(), env.pod()]
    env.until(lambda: len(env.running()) == 2)
    for name in names_of_pods:
        del env.cluster.pods_by_name[name]
    env.tick(60, loops=60)
    assert len(env.requested_slots()) == 1


@pytest.mark.exhaustive
def test_node_keeps_its_group_until_deleted(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group(slots=1)
    name = env.pod()
    env.until(env.running)
    del env.cluster.pods_by_name[name]
    env.until(lambda: env.journal("ScaleDownStarted"))
    while env.ready_nodes():
        node = next(n for n in env.cluster.nodes() if n["metadata"]["name"] == "lab-0")
        env.cloud._group_by_node.clear()
        assert env.cloud.group_of(node).id == "lab"
        env.tick()


@pytest.mark.exhaustive
def test_scale_down_completes_after_autoscaler_restart(running):
    env = running
    env.off_time = 300.0
    env.cluster.pods_by_name.clear()
    env.until(lambda: env.journal("NodeDeleted"))
    env.restart_autoscaler()
    env.tick()
    node = env.store.get(CoreNode, "lab-0")
    assert not [taint for taint in node.spec.taints if taint.key == names.TAINT_TO_BE_DELETED]
    assert env.cloud.target_size("lab") == 0
    env.until(lambda: not env.ready_nodes())
    assert env.claims() == []


@pytest.mark.exhaustive
def test_scale_up_completes_after_autoscaler_restart(env):
    env.group(slots=1)
    env.pod()
    env.boot_time = 300.0
    env.tick(loops=5)
    env.restart_autoscaler()
    env.until(env.running)
    assert env.requested_slots() == ["lab-0"]
    assert len(env.claims()) == 1


def test_group_without_options_uses_autoscaler_flags(env):
    env.group(slots=1)
    flags = env.options.times
    options = env.cloud.group_options("lab")
    assert (options.provision_time, options.unneeded_time) == (
        flags.max_node_provision_time,
        flags.scale_down_unneeded_time,
    )
    assert options.startup_time == flags.max_node_startup_time


def test_options_are_complete_for_every_autoscaler_version(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group(slots=1, scaleDownUnneededTime="3m", maxNodeProvisionTime="25m")
    options = env.cloud.group_options("lab")
    assert (options.unneeded_time, options.provision_time) == (3 * 60, 25 * 60)
    assert options.unready_time == env.options.times.scale_down_unready_time
    assert options.utilization_threshold == env.options.utilization_threshold


@pytest.mark.matrix
def test_group_with_options_scales_up_and_down(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group(slots=1, scaleDownUnneededTime="1m")
    name = env.pod()
    env.until(env.running)
    assert env.journal("UnregisteredRemoved") == []
    del env.cluster.pods_by_name[name]
    env.until(lambda: not env.ready_nodes())


def test_zero_or_max_group_scales_as_a_whole(env):
    env.group(slots=3, zeroOrMaxNodeScaling=True)
    env.pod()
    env.until(lambda: len(env.requested_slots()) == 3)
    env.broken.add("lab-1")
    env.until(lambda: any(claim.phase == "failed" for claim in env.claims()))
    env.until(lambda: not env.requested_slots(), loops=5)


@pytest.mark.exhaustive
def test_powered_off_machines_do_not_block_autoscaling(env):
    env.group(slots=6)
    for _ in range(6):
        env.pod()
    env.until(lambda: len(env.running()) == 6)
    env.cluster.pods_by_name.clear()
    env.until(lambda: not env.ready_nodes())
    env.pod()
    env.until(env.running)
    assert not [entry for entry in env.journal("LoopEnded") if "not ready for autoscaling" in entry.text]


@pytest.mark.exhaustive
def test_manually_powered_off_machine_is_released(running):
    env = running
    stamp = format_time(env.clock.now() - timedelta(hours=1))
    node = env.store.get(CoreNode, "lab-0")
    off = [{"type": "Ready", "status": "Unknown", "lastTransitionTime": stamp}]
    env.store.change(node, {"metadata": {"creationTimestamp": stamp}, "status": {"conditions": off}})
    env.cluster.pods_by_name.clear()
    env.until(lambda: not env.requested_slots())


@pytest.mark.exhaustive
def test_reclaimed_machine_is_not_counted_or_drained(running):
    env = running
    env.store.put(
        NodeReclaim.from_json(
            {"metadata": {"name": "lab-0", "namespace": "pool"}, "spec": {"slotRef": {"name": "lab-0"}}}
        )
    )
    (claim,) = env.claims()
    env.store.change(claim, {"status": {"phase": "failed", "reason": "EmergencyReclaim"}})
    env.cluster.pods_by_name.clear()
    env.tick(60, loops=30)
    assert env.journal("ScaleDownStarted") == []
    assert env.cloud.target_size("lab") == 0
    assert env.ready_nodes() == ["lab-0"]


@pytest.mark.exhaustive
def test_cordoned_node_triggers_scale_up(running):
    env = running
    node = env.store.get(CoreNode, "lab-0")
    env.store.change(node, {"spec": {"unschedulable": True}})
    env.pod("3")
    env.until(lambda: len(env.running()) == 2)
    assert env.requested_slots() == ["lab-0", "lab-1"]


@pytest.mark.exhaustive
def test_scale_down_disabled_annotation_protects_manual_claim(env):
    env.group(slots=1)
    body = {
        "metadata": {"name": "by-hand", "namespace": "pool"},
        "spec": {"slotRef": {"name": "lab-0"}, "request": {"call": "Manual", "group": "lab"}},
    }
    env.store.put(NodeClaim.from_json(body))
    env.until(env.ready_nodes)
    node = env.store.get(CoreNode, "lab-0")
    env.store.change(node, {"metadata": {"annotations": {names.ANNOTATION_SCALE_DOWN_DISABLED: "true"}}})
    env.tick(60, loops=30)
    assert env.requested_slots() == ["lab-0"]


def test_claim_follows_slot_to_another_group(running):
    env = running
    env.group("other")
    slot = env.store.get(Node, "lab-0", "pool")
    env.store.change(slot, {"metadata": {"labels": {names.LABEL_GROUP: "other"}}})
    env.tick(loops=3)
    assert (env.cloud.target_size("lab"), env.cloud.target_size("other")) == (0, 1)
    assert env.journal("SizeNotFixed") == []


def test_deleting_group_is_listed_until_its_machines_are_off(running):
    env = running
    group = env.store.get(Group, "lab", "pool")
    env.store.change(group, {"metadata": {"deletionTimestamp": format_time(env.clock.now())}})
    env.tick()
    assert [known.id for known in env.cloud.groups()] == ["lab"]
    env.cluster.pods_by_name.clear()
    env.until(lambda: not env.ready_nodes())
    env.tick()
    assert env.cloud.groups() == []


def test_scaled_options_divide_durations_but_not_call_timeout(options):
    fast = options.scaled(60)
    assert fast.times.max_node_provision_time == 15
    assert fast.call_timeout == options.call_timeout
    with pytest.raises(ValueError, match="greater than 0"):
        replace(options).scaled(0)
