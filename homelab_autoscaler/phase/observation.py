"""What is known about a machine: whether it is up, whether it is usable, and since when."""

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import PowerState
from homelab_api.v2alpha1.probe import ProbeState, ProbeStatus
from homelab_autoscaler.phase.usable import observed_power, unusable_reason

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group, Node


class Heartbeat(StrEnum):
    """What is known about a kubelet.

    NOT_FOUND means that its Node does not exist, or that its Lease has been missing for less than `heartbeat_timeout`.
    """

    STOPPED = "stopped"
    ALIVE = "alive"
    NOT_FOUND = "not_found"
    UNKNOWN = "unknown"


class Liveness(StrEnum):
    """Whether a machine responds. A machine that is down may be off, hung or disconnected."""

    UP = "up"
    DOWN = "down"
    UNKNOWN = "unknown"


_PROBE_MEANINGS: Final = {
    ProbeState.READY: (Liveness.UP, None),
    ProbeState.NOT_READY: (Liveness.UP, "the machine is on, but its readiness probe fails"),
    ProbeState.NO_RESPONSE: (Liveness.DOWN, "the machine does not respond to its probe"),
    ProbeState.NOT_ALLOWED: (Liveness.DOWN, "the machine cannot be probed"),
    None: (Liveness.UNKNOWN, "the machine has not been probed yet"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Observation:
    """The state of a machine, as far as the operator can see it.

    Attributes:
        liveness: Whether the machine responds.
        is_running: It is up, or its last report is not known to be outdated.
        power: The input of the decision table. ON means that the Node is Ready, or that the probe succeeds.
        unusable_reason: Why it cannot be used, or None if it can.
        gate_blocker: The same, but without the cordon that the readiness gate removes.
        since: When it last came up or went down, or None if that is unknown. A kubelet's clock may be wrong.
    """

    liveness: Liveness
    is_running: bool
    power: PowerState
    unusable_reason: str | None
    gate_blocker: str | None
    since: datetime | None


def observe(
    slot: Node, node: CoreNode | None, group: Group | None = None, heartbeat: Heartbeat = Heartbeat.UNKNOWN
) -> Observation:
    """Return what the slot's probe or its Node shows. `group` adds the pool's readiness taints."""
    return _observe_node(node, group, heartbeat) if slot.spec.probe is None else observe_probe(slot.status.probe)


def observe_probe(status: ProbeStatus | None) -> Observation:
    """Return the observation of a standalone machine. None means that it has not been probed yet."""
    liveness, problem = _PROBE_MEANINGS[status.state if status else None]
    problem = f"{problem} ({status.message})" if problem and status and status.message else problem
    return Observation(
        liveness=liveness,
        is_running=liveness is Liveness.UP,
        power=PowerState.ON if liveness is Liveness.UP else PowerState.OFF,
        unusable_reason=problem,
        gate_blocker=problem,
        since=status.since if status else None,
    )


def _observe_node(node: CoreNode | None, group: Group | None, heartbeat: Heartbeat) -> Observation:
    power, ready = observed_power(node), node.condition("Ready") if node else None
    if power is PowerState.ON or heartbeat is Heartbeat.ALIVE:
        liveness = Liveness.UP
    else:  # It takes two reads to see that a Lease is not renewed.
        liveness = Liveness.DOWN if node is None or heartbeat is Heartbeat.STOPPED else Liveness.UNKNOWN
    # Only a running kubelet writes Ready=False. About 40 seconds after it stops, Kubernetes writes Ready=Unknown.
    reports_not_ready = liveness is Liveness.UNKNOWN and ready is not None and ready.status == "False"
    taints = group.spec.node_readiness_taints if group else ()
    problem = unusable_reason(node, taints)
    return Observation(
        liveness=liveness,
        is_running=liveness is Liveness.UP or reports_not_ready,
        power=power,
        unusable_reason=problem,
        gate_blocker=problem and unusable_reason(node, taints, ignore_own_cordon=True),
        since=ready.last_transition_time if ready else None,
    )
