"""Scenarios in which wake on demand releases an idle machine, or keeps it for a pod."""

from typing import TYPE_CHECKING, Final

from harness.scenarios.lifecycle import Scenario, boot
from harness.schedule import ALWAYS_OPEN, LONG_OVERRIDE, ScheduleClient
from homelab_api.core import Pod
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.v2alpha1 import Call, ClaimCondition, Group
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.remembered_node import RememberedNode

if TYPE_CHECKING:
    from virtual.runner import VirtualPool

_SERVICE_OWNER: Final = {"apiVersion": "example.org/v1", "kind": "App", "name": "web", "uid": "1", "controller": True}
_LONGHORN_OWNER: Final = _SERVICE_OWNER | {"apiVersion": "longhorn.io/v1beta2", "kind": "InstanceManager"}


def idle_release(pool: VirtualPool, machine: str) -> None:
    """The only pod can move to the control plane node, so the machine is released after the idle timeout."""
    _create_pod(pool, machine, ownerReferences=[_SERVICE_OWNER])
    _enable_wake_on_demand(pool, machine)
    pool.until("the claim is released", lambda: not any(claim.wants_machine for claim in pool.claims()))


def pod_arrives_after_idle_release(pool: VirtualPool, machine: str) -> None:
    """A pod arrives just after the release, and the machine gets a new claim. It is released again after the pod."""
    pool.after_write(lambda write: write.method == "DELETE", lambda: _create_pod(pool, machine))
    _enable_wake_on_demand(pool, machine)
    pool.until(
        "the successor is ready",
        lambda: any(
            claim.spec.request.call is Call.WAKE_ON_DEMAND and claim.phase == "ready" for claim in pool.claims()
        ),
    )
    pool.settle()
    pool.client.delete(Pod, "work", pool.slot(machine).namespace)  # Fails if the pod was evicted.
    pool.until("the claim is released", lambda: not any(claim.wants_machine for claim in pool.claims()))


def idle_release_given_up(pool: VirtualPool, machine: str) -> None:
    """Longhorn keeps its PodDisruptionBudget, so the machine gets a new claim and its node is uncordoned."""
    _create_pod(pool, machine, ownerReferences=[_LONGHORN_OWNER], labels={"app": "longhorn"})
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "longhorn"}}}
    body = {"metadata": {"name": "longhorn"}, "spec": spec}
    pool.client.create_json(PodDisruptionBudget, body, pool.slot(machine).namespace)
    _enable_wake_on_demand(pool, machine)
    pool.until("the successor is ready", lambda: any(claim.status.stray_pod for claim in pool.claims()))
    pool.until("the node is uncordoned", lambda: not pool.node(f"node-{machine}").spec.unschedulable)
    # Otherwise this timer would end in only some runs.
    pool.until("the wait for devices has ended", lambda: not RememberedNode.read(pool.slot(machine)).waiting_since)
    pool.settle()


def idle_timer_cleared(pool: VirtualPool, machine: str) -> None:
    """A change to `pods: Pinned` returns the claim to Cluster Autoscaler, which removes its `Idle` condition."""
    slot = pool.slot(machine)
    for pods, has_timer in (("All", True), ("Pinned", False)):
        pool.client.patch(Group, slot.group, slot.namespace, MergePatch({"spec": {"wakeOnDemand": {"pods": pods}}}))
        pool.until(pods, lambda wanted=has_timer: bool(pool.claims()[0].condition(ClaimCondition.IDLE)) == wanted)
    pool.settle()


def pod_outlasts_window(pool: VirtualPool, machine: str) -> None:
    """A window closes in mode OnDemandOutsideWindows. The machine stays on for its pod, and is released after it."""
    schedule = ScheduleClient(pool)
    _enable_wake_on_demand(pool, machine)
    schedule.define(machine, ALWAYS_OPEN, mode="OnDemandOutsideWindows")
    pool.until("ready", lambda: any(claim.phase == "ready" for claim in pool.claims()))
    _create_pod(pool, machine)
    schedule.set_override(schedule.override_text(LONG_OVERRIDE, is_open=False))
    pool.until("the pod keeps the claim", lambda: any(claim.status.stray_pod for claim in pool.claims()))
    pool.client.delete(Pod, "work", pool.slot(machine).namespace)  # Fails if the pod was evicted.
    pool.until("the claim is released", lambda: not any(claim.wants_machine for claim in pool.claims()))


def _enable_wake_on_demand(pool: VirtualPool, machine: str) -> None:
    slot = pool.slot(machine)
    spec = {"wakeOnDemand": {"idleTimeout": "1m"}}
    pool.client.patch(Group, slot.group, slot.namespace, MergePatch({"spec": spec}))


def _create_pod(pool: VirtualPool, machine: str, **metadata: object) -> None:
    spec = {
        "nodeName": f"node-{machine}",
        "containers": [{"name": "c", "image": "app"}],
        "tolerations": [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}],
    }
    pool.client.create_json(Pod, {"metadata": {"name": "work", **metadata}, "spec": spec}, pool.slot(machine).namespace)


IDLE_SCENARIOS: Final = (
    Scenario(idle_release, before=boot, virtual_only=True),
    Scenario(pod_arrives_after_idle_release, before=boot, virtual_only=True),
    Scenario(pod_outlasts_window, virtual_only=True),
    Scenario(idle_release_given_up, before=boot, wait_for_end=lambda *_: None, virtual_only=True),
    Scenario(idle_timer_cleared, before=boot, wait_for_end=lambda *_: None, virtual_only=True),
)
