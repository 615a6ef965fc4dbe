"""Fault injection scenarios for a Cluster API machine, each for v1beta1 and v1beta2.

A scenario combines a function that sets up a starting state with a function that performs an action. Its name consists
of both function names and the API version.
"""

from contextlib import suppress
from dataclasses import dataclass

import orjson
from harness.pool import PodDisruptionBudget
from harness.scenarios.lifecycle import Scenario
from harness.schedule_provider import NOT_READY, REPLACE_INLINE, ThirdPartyProvider
from virtual.cluster import run_sync

from capi.monitor import DRAIN_SECONDS, GRACE_SECONDS
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime import NotFoundError


@dataclass(frozen=True)
class CapiScenario(Scenario):
    """A scenario whose functions take a `FaultyCapiCluster`. Its variant is the Cluster API version.

    With the variant `workload`, the machine joins a workload cluster.

    Attributes:
        created: The expected number of creates for the bootstrap object, infrastructure object and Machine.
    """

    created: tuple[int, int, int] = (1, 1, 1)

    @property
    def name(self):
        return f"{self.before.__name__}_{self.run.__name__}_{self.variant}"


def _window(begin="09:00", end="18:00"):
    return {"windows": [{"from": begin, "to": end}]}


def _create_schedule(cluster, begin="09:00", **options):
    cluster.define(
        **options,
        schedule=_window(begin),
        gracefulShutdownTimeout=f"{GRACE_SECONDS}s",
        nodeDrainTimeout=f"{DRAIN_SECONDS}s",
        nodeTaints=[{"key": "example.com/night", "effect": "PreferNoSchedule"}],
    )


def _wait_for_phase(cluster, phase):
    cluster.wait(phase, lambda: cluster.scheduled_machine("web").status.phase == phase)


def _wait_until_removed(cluster, phase):
    _wait_for_phase(cluster, phase)
    cluster.wait("the Cluster API objects are gone", lambda: not cluster.capi_objects())


def _wait_until_ready(cluster):
    cluster.wait("the machine is ready", lambda: cluster.is_machine_ready() and cluster.has_agent_config())


def new(cluster):
    """Start without a ScheduledMachine."""


def inactive(cluster):
    _create_schedule(cluster, "09:01")
    _wait_for_phase(cluster, "Inactive")


def booting(cluster):
    _create_schedule(cluster)
    cluster.until("an object is created", cluster.capi_objects, step=0.1)


def partly_created(cluster):
    """Start with only the bootstrap object, because creating the infrastructure object is denied after its dry run."""
    denial = 403, orjson.dumps({"kind": "Status", "status": "Failure", "reason": "Forbidden", "code": 403})
    cluster.intercept_requests(
        lambda method, target: (
            denial if method == "POST" and "/simulatedchassis" in target and "dryRun" not in target else None
        )
    )
    _create_schedule(cluster)
    _wait_for_phase(cluster, "Error")
    assert cluster.capi_objects() == [cluster.kinds.bootstrap]


def running(cluster, **options):
    """Start with a ready machine that runs a pod."""
    _create_schedule(cluster, **options)
    _wait_until_ready(cluster)
    cluster.create_pod("work", "web")


def without_control_plane(cluster):
    """Start with a running machine whose node Cluster API does not drain."""
    running(cluster, keep_nodes=True)


def in_grace(cluster):
    running(cluster)
    cluster.create_pdb("never", {"app": "work"})
    cluster.apply_schedule("web", schedule=_window("17:00"))
    _wait_for_phase(cluster, "ShuttingDown")


def in_drain(cluster):
    in_grace(cluster)
    cluster.wait("draining", lambda: "lab/work" in cluster.scheduled_machine("web").status.message)


def terminated(cluster):
    running(cluster)
    kill_switch_set(cluster)


def in_reclaim(cluster):
    """Start in the middle of a reclaim."""
    running(cluster)
    cluster.request_reclaim()
    # Enabling the schedule before the reclaim has disabled it would change nothing.
    cluster.wait(
        "the schedule is disabled", lambda: not cluster.scheduled_machine("web").spec.schedule.enabled, step=0.1
    )
    assert cluster.scheduled_machine("web").status.phase == "EmergencyRemove"


def disabled(cluster):
    running(cluster)
    reclaimed(cluster)


def window_opens(cluster):
    inactive(cluster)
    _wait_until_ready(cluster)


def creation_fails_at_first(cluster):
    """Deny the creation of the infrastructure object at first, then allow it."""
    partly_created(cluster)
    cluster.intercept_requests(lambda *_: None)
    _wait_until_ready(cluster)


def window_closes(cluster):
    cluster.apply_schedule("web", schedule=_window(end="09:01"))
    _wait_until_removed(cluster, "Inactive")


def schedule_provider_decides(cluster):
    """Refer to a schedule provider that is not ready, and then inactive."""
    provider = ThirdPartyProvider(cluster.client, "lab")
    provider.install()
    provider.report(active=False, conditions=NOT_READY)
    cluster.apply_schedule("web", schedule=REPLACE_INLINE)
    cluster.wait("the answer is stored", lambda: cluster.scheduled_machine("web").status.spot_schedule)
    provider.report(active=False)
    _wait_until_removed(cluster, "Inactive")


def requested_again(cluster):
    """Open the window, enable the schedule and clear the kill switch."""
    cluster.apply_schedule("web", schedule={**_window(), "enabled": True}, killSwitch=False)
    _wait_until_ready(cluster)


def requested_and_unblocked(cluster):
    """Open the window during the drain, which cannot be undone, and let the drain finish."""
    cluster.node_client.delete(PodDisruptionBudget, "never", "lab")
    requested_again(cluster)


def invalid_time_zone(cluster):
    """Set an invalid time zone, then fix it."""
    cluster.apply_schedule("web", schedule={"timezone": "Europe/Nowhere"})
    _wait_for_phase(cluster, "Error")
    cluster.apply_schedule("web", schedule={"timezone": "UTC"})
    _wait_until_ready(cluster)


def kill_switch_set(cluster):
    cluster.apply_schedule("web", killSwitch=True)
    _wait_until_removed(cluster, "Terminated")


def reclaimed(cluster):
    cluster.request_reclaim()
    _wait_until_removed(cluster, "Disabled")


def reclaimed_and_enabled_with_provider(cluster):
    """Refer to a schedule provider, so that the reclaim sets `spec.enabled` to false. Then enable it."""
    provider = ThirdPartyProvider(cluster.client, "lab")
    provider.install()
    provider.report(active=True)
    cluster.apply_schedule("web", schedule=REPLACE_INLINE)
    cluster.wait("the answer is stored", lambda: cluster.scheduled_machine("web").status.spot_schedule)
    reclaimed(cluster)
    cluster.apply_schedule("web", enabled=True)
    _wait_until_ready(cluster)


def deleted(cluster):
    with suppress(NotFoundError):  # Its PodDisruptionBudget would keep the machine.
        cluster.node_client.delete(PodDisruptionBudget, "never", "lab")
    cluster.client.delete(ScheduledMachine, "web", "lab")
    cluster.wait(
        "everything is deleted", lambda: cluster.scheduled_machine("web") is None and not cluster.has_agent_config()
    )


def namespace_deleted(cluster):
    cluster.call_in_loop(lambda: run_sync(cluster.plane.server.local().delete("/api/v1/namespaces/lab")))
    cluster.wait(
        "everything is deleted", lambda: cluster.scheduled_machine("web") is None and not cluster.has_agent_config()
    )


def window_closes_in_outage(cluster):
    cluster.unreachable.add("https://workload")
    cluster.apply_schedule("web", schedule=_window("17:00"))
    _wait_for_phase(cluster, "ShuttingDown")
    cluster.unreachable.clear()
    _wait_until_removed(cluster, "Inactive")


_ONCE, _TWICE = (1, 1, 1), (2, 2, 2)
CAPI_SCENARIOS = tuple(
    CapiScenario(action, before, created=creates, variant=version, virtual_only=True)
    for before, action, creates in (
        (new, window_opens, _ONCE),
        (new, creation_fails_at_first, _ONCE),
        (running, schedule_provider_decides, _ONCE),
        (running, reclaimed_and_enabled_with_provider, _TWICE),
        *(
            (running, action, _ONCE)
            for action in (window_closes, invalid_time_zone, kill_switch_set, reclaimed, namespace_deleted)
        ),
        *((before, action, _ONCE) for before in (in_grace, in_drain) for action in (kill_switch_set, reclaimed)),
        (in_grace, requested_again, _ONCE),
        (in_drain, requested_and_unblocked, _TWICE),
        (without_control_plane, window_closes, _ONCE),
        *((before, requested_again, _TWICE) for before in (terminated, in_reclaim, disabled)),
        (inactive, deleted, (0, 0, 0)),
        *((partly_created, action, (1, 0, 0)) for action in (window_closes, deleted, namespace_deleted)),
        *(
            (before, deleted, _ONCE)
            for before in (booting, running, in_grace, in_drain, terminated, in_reclaim, disabled)
        ),
    )
    for version in ("v1beta1", "v1beta2")
) + tuple(
    CapiScenario(action, before, variant="workload", virtual_only=True)
    for before, action in (
        (new, window_opens),
        (in_grace, requested_again),
        *(
            (running, action)
            for action in (window_closes, window_closes_in_outage, kill_switch_set, reclaimed, deleted)
        ),
    )
)
