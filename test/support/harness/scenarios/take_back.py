"""Scenarios in which a shutdown is taken back. Each ends with the machine's only power-off."""

from functools import partial
from typing import TYPE_CHECKING, Final

from virtual.pending_pods import create_pending_pod

from harness.scenarios.lifecycle import Scenario, boot
from homelab_api import names
from homelab_api.core import Pod
from homelab_api.core.apps import Deployment
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_auto, set_off
from homelab_autoscaler.power.result import ExitCode

if TYPE_CHECKING:
    from datetime import timedelta

    from virtual.runner import VirtualPool


def pod_arrives_after_refusal(pool: VirtualPool, machine: str) -> None:
    """The driver cannot log in, and a pod gets the machine."""
    _fail_first_shutdown(pool, ExitCode.CREDENTIALS)
    assert _run_pod(pool, machine).total_seconds() < 120


def pod_arrives_after_unconfirmed_shutdown(pool: VirtualPool, machine: str) -> None:
    """A command may have been sent, so a pod waits for ten minutes although the later Jobs are refused."""
    _fail_first_shutdown(pool, ExitCode.UNCONFIRMED)
    pool.fail_shutdowns(ExitCode.REJECTED)
    assert _run_pod(pool, machine).total_seconds() > 595


def keep_off_undone_during_drain(pool: VirtualPool, machine: str) -> None:
    """A pod that tolerates every taint blocks the drain of a keep-off, and keeps the machine when that is undone."""

    def pod_names() -> set[str]:
        return {pod.name for pod in pool.client.list(Pod, pool.namespace, label_selector="app=web").items}

    spec = {
        "nodeSelector": {names.LABEL_HOSTNAME: f"node-{machine}"},
        "tolerations": [{"operator": "Exists"}],
        "containers": [{"name": "c", "image": "app"}],
    }
    template = {"metadata": {"labels": {"app": "web"}}, "spec": spec}
    body = {"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": template}}
    pool.client.create_json(Deployment, body, pool.namespace)
    pool.pass_time(5)
    set_off(Actor(pool.client, pool.clock), pool.slot(machine), None)
    pool.until("the drain waits", lambda: "came back" in str(pool.slot(machine).status.conditions))
    pods = pod_names()
    set_auto(Actor(pool.client, pool.clock), pool.slot(machine))
    _wait_for_successor(pool)
    assert pod_names() <= pods
    pool.client.delete(Deployment, "web", pool.namespace)


def _fail_first_shutdown(pool: VirtualPool, code: ExitCode) -> None:
    pool.fail_shutdowns(code)
    pool.until("the shutdown Job has failed", lambda: any(job.failed for job in pool.jobs()))


def _wait_for_successor(pool: VirtualPool) -> None:
    # A claim loses its deadline in the last write of becoming ready.
    pool.until(
        "the successor is ready",
        lambda: any(c.replaced_uid and c.phase == "ready" and not c.spec.deadline_at for c in pool.claims()),
    )


def _run_pod(pool: VirtualPool, machine: str) -> timedelta:
    """Run a pod on the machine, and then allow the shutdown. Return how long the pod had to wait."""
    created_at = pool.clock.now()
    create_pending_pod(pool.client, "work", nodeSelector={names.LABEL_HOSTNAME: f"node-{machine}"})
    pool.until("the pod is scheduled", lambda: bool(pool.client.get(Pod, "work", pool.namespace).spec.node_name))
    waited = pool.clock.now() - created_at
    _wait_for_successor(pool)
    pool.pass_time(10)  # A pod that is deleted before it has run counts as a wasted wake.
    pool.fail_shutdowns(None)
    pool.client.delete(Pod, "work", pool.namespace)
    return waited


_scenario = partial(
    Scenario, before=boot, slot={"driver": "redfish"}, group={"wakeOnDemand": {"idleTimeout": "1m"}}, virtual_only=True
)
TAKE_BACK_SCENARIOS: Final = (
    _scenario(pod_arrives_after_refusal),
    _scenario(pod_arrives_after_unconfirmed_shutdown),
    _scenario(keep_off_undone_during_drain),
)
