"""Scenarios in which a pending pod wakes the machine."""

from typing import TYPE_CHECKING, Final

from virtual.pending_pods import CAPACITY, NEVER_SCHEDULED, create_pending_pod

from harness.scenarios.lifecycle import Scenario, boot, wait_until_off
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1.pod import MIN_JOB_TTL
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_off
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

if TYPE_CHECKING:
    from virtual.runner import VirtualPool

_SCHEDULABLE: Final = {"kubevirt.io/schedulable": "true"}


def wake_for_wrong_guess(pool: VirtualPool, machine: str) -> None:
    """A pod wakes the machine and stays unschedulable, so the machine is released and the pod backs off."""
    create_pending_pod(pool.client, "stuck", pool.namespace, affinity=NEVER_SCHEDULED)
    pool.until("a backoff", lambda: bool(WakeBackoff.read(pool.slot(machine)).backoffs))
    assert [entry.failures for entry in WakeBackoff.read(pool.slot(machine)).active(pool.clock.now()).values()] == [1]


def request_during_shutdown(pool: VirtualPool, machine: str) -> None:
    """A pod arrives while the machine shuts down, and runs after the next boot. The device confirms the power-off."""
    pool.delete_claim(pool.claims()[0], "DeletedByHand")
    pool.until("the shutdown Job", lambda: any("shutdown" in job.name and not job.suspended for job in pool.jobs()))
    create_pending_pod(pool.client, "request", pool.namespace)
    _serve_request(pool)
    assert not WakeBackoff.read(pool.slot(machine)).active(pool.clock.now())


def wake_during_slow_shutdown(pool: VirtualPool, machine: str) -> None:
    """A pod arrives while the kubelet outlives the shutdown Job by 70 s. It runs only after a magic packet."""
    del machine
    pool.delete_claim(pool.claims()[0], "Idle")
    pool.until("the shutdown Job", lambda: any("shutdown" in job.name and job.succeeded for job in pool.jobs()))
    create_pending_pod(pool.client, "request", pool.namespace)
    pool.pass_time(60)
    assert not pool.client.get(Pod, "request", pool.namespace).spec.node_name
    assert any(claim.phase == "booting" for claim in pool.claims())
    _serve_request(pool)


def wake_after_manual_shutdown(pool: VirtualPool, machine: str) -> None:
    """A user shuts the idle machine down, and a pod wakes it before its idle timeout has ended."""
    pool.send_manual_command("off")
    pool.until("the heartbeat expires", lambda: pool.node(f"node-{machine}").status_unknown)
    create_pending_pod(pool.client, "request", pool.namespace)
    pool.until("the boot", lambda: pool.power(machine) != "off", limit=60)
    _serve_request(pool)


def _wait_until_jobs_expire(pool: VirtualPool, machine: str) -> None:
    """Outlast the Jobs of the superseded claim. Otherwise they would expire in only some runs."""
    wait_until_off(pool, machine)
    pool.settle(MIN_JOB_TTL)


def _serve_request(pool: VirtualPool) -> None:
    pool.until("the pod runs", lambda: pool.client.get(Pod, "request", pool.namespace).status.phase == "Running")
    pool.settle()
    pool.client.delete(Pod, "request", pool.namespace, grace_period=0)
    pool.until("the release", lambda: not any(claim.wants_machine for claim in pool.claims()))


def wait_for_late_label(pool: VirtualPool, machine: str) -> None:
    """A pod wakes the machine for a label that is not restored, and that appears only after the idle timeout."""

    def set_label() -> None:
        pool.client.patch(CoreNode, f"node-{machine}", None, MergePatch({"metadata": {"labels": _SCHEDULABLE}}))

    set_label()
    pool.settle()
    pool.delete_claim(pool.claims()[0], "DeletedByHand")
    pool.until("the Node is deleted", lambda: pool.node(f"node-{machine}") is None)
    create_pending_pod(pool.client, "vm", pool.namespace, nodeSelector=_SCHEDULABLE)
    pool.until("the boot", lambda: any(claim.wants_machine and claim.phase == "ready" for claim in pool.claims()))
    pool.pass_time(90)
    set_label()
    pool.until("the pod runs", lambda: pool.client.get(Pod, "vm", pool.namespace).status.phase == "Running", limit=120)
    pool.settle()
    pool.client.delete(Pod, "vm", pool.namespace, grace_period=0)
    pool.until("the release", lambda: not any(claim.wants_machine for claim in pool.claims()))
    assert not WakeBackoff.read(pool.slot(machine)).backoffs


def keep_off_despite_pod(pool: VirtualPool, machine: str) -> None:
    """A machine that is kept off powers off, and the pod that woke it does not wake it again."""
    create_pending_pod(pool.client, "waiting", pool.namespace, affinity=NEVER_SCHEDULED)
    pool.until("ready", lambda: any(claim.phase == "ready" for claim in pool.claims()))
    set_off(Actor(pool.client, pool.clock), pool.slot(machine), None)


WAKE_SCENARIOS: Final = (
    Scenario(wait_for_late_label, before=boot, group={"wakeOnDemand": {"idleTimeout": "1m"}}, virtual_only=True),
    Scenario(keep_off_despite_pod, group={"wakeOnDemand": {}, "template": {"capacity": CAPACITY}}, virtual_only=True),
    Scenario(
        request_during_shutdown,
        before=boot,
        slot={"driver": "redfish"},
        group={"wakeOnDemand": {"idleTimeout": "1m"}},
        virtual_only=True,
    ),
    Scenario(
        wake_during_slow_shutdown,
        before=boot,
        wait_for_end=_wait_until_jobs_expire,
        slot={"driver": "wakeOnLan"},
        # After a slower stop, the heartbeat outlasts powerOffWait. The shutdown is then repeated and the Node kept.
        machine={"stop_seconds": 70, "boot_seconds": 20},
        group={"wakeOnDemand": {"idleTimeout": "1m"}},
        virtual_only=True,
    ),
    Scenario(
        wake_after_manual_shutdown,
        before=boot,
        wait_for_end=_wait_until_jobs_expire,
        slot={"driver": "wakeOnLan"},
        group={"wakeOnDemand": {"idleTimeout": "5m"}},
        virtual_only=True,
    ),
    Scenario(
        wake_for_wrong_guess,
        group={"wakeOnDemand": {"idleTimeout": "2m"}, "template": {"capacity": CAPACITY}},
        virtual_only=True,
    ),
)
