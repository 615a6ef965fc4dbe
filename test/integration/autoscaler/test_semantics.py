"""Tests of how the autoscaler interprets the provider's sizes, IDs, instance states and timeouts."""

from datetime import timedelta

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import NodeReclaim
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
def test_failed_startup_falls_back_to_another_group_quickly(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group("a", slots=1, template={"capacity": {"cpu": "3", "memory": "2Gi"}})
    env.group("b", slots=1)
    env.broken.add("a-0")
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
    env.pod()
    env.until(lambda: env.calls("NodeGroupDeleteNodes"))
    env.tick(loops=4)
    assert [call.code for call in env.calls("NodeGroupDeleteNodes")] == ["OK"]
    assert env.cloud.instances("lab") == []
    assert env.journal("CreateErrorNotCleaned") == []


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
def test_unregistered_machine_causes_no_lasting_size_mismatch(env):
    env.group(slots=3)
    env.never_registers.add("lab-1")
    for _ in range(2):
        env.pod()
    env.tick(30, loops=80)
    assert env.autoscaler.state.mismatch_since == {}
    assert env.journal("SizeNotFixed") == []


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
