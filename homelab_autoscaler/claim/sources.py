"""The sources of requests. In the API, their enum is named `Call`. See docs/contributing/extending.md."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Call, ClaimCondition, Reason
from homelab_autoscaler.util.user_names import display_name

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim

IDLE_TIMEOUT_ENDED: Final = "IdleTimeoutEnded"
"""The reason of a claim's `Idle` condition once pods no longer request the machine."""
_MAX_NAME_LENGTH: Final = 256


@dataclass(frozen=True, slots=True)
class Source:
    """Something that requests machines.

    Attributes:
        call: Its name in the API.
        description: Its name for users, as in "requested by a schedule".
        end: What ends one of its requests that has no end time.
        end_reason: The reason with which a claim ends if its last request came from this source.
    """

    call: Call
    description: str
    end: str
    end_reason: Reason = Reason.EXPIRED

    def describe(self, name: str | None) -> str:
        """Return who requests a machine, given the name of a user, pod or machine. A user's name is not verified."""
        name = sanitize_message(display_name(name or ""), _MAX_NAME_LENGTH)
        if not name or name == AUTOSCALER_NAME:
            return self.description
        requester = MANUAL if self is AUTOSCALER else self  # A user can apply a claim with its call.
        return name if self is WAKE_ON_DEMAND else f"{requester.description} ({name})"


MANUAL: Final = Source(Call.MANUAL, "a user", "until its mode is changed", Reason.UNCLAIMED)
SCRIPT: Final = Source(Call.SCRIPT, "a command", "until the command exits")
WAKE: Final = Source(Call.WAKE, "a wake command", "until the machine responds")
CONNECTION: Final = Source(Call.CONNECTION, "a connection", "until the machine responds", Reason.IDLE)
TIMETABLE: Final = Source(Call.TIMETABLE, "a scheduled task", "until the task has begun", Reason.IDLE)
POWER_TEST: Final = Source(Call.POWER_TEST, "a power test", "until a test has passed")
ADOPTION: Final = Source(
    Call.ADOPT,
    "the operator (it found the machine running)",
    "until its pool no longer needs it, or you run `auto` for it",
    Reason.UNCLAIMED,
)
MANUAL_POWER_ON: Final = Source(Call.MANUAL_POWER_ON, "a manual power-on", "")
AUTOSCALER: Final = Source(Call.INCREASE_SIZE, "Cluster Autoscaler", "until it is scaled down", Reason.IDLE)
SCHEDULE: Final = Source(Call.SCHEDULE, "a schedule", "until its window closes", Reason.SCHEDULE_ENDED)
WAKE_ON_DEMAND: Final = Source(Call.WAKE_ON_DEMAND, "a pod", "while it needs the machine", Reason.IDLE)
DEPENDENCY: Final = Source(Call.DEPENDENCY, "a machine that depends on it", "until that machine is off")
ROLLOUT: Final = Source(Call.ROLLOUT, "a rollout", "until the rollout has ended")
MAINTENANCE: Final = Source(Call.MAINTENANCE, "a maintenance wake", "until the wake has ended")
SCALE_DOWNS: Final = tuple(
    Source(call, AUTOSCALER.description, "") for call in (Call.DELETE_NODES, Call.DECREASE_TARGET_SIZE)
)
"""The CRD accepts these calls of homecluster-dev/homelab-autoscaler, but they request nothing."""

FROM_USERS: Final = frozenset({MANUAL, SCRIPT, WAKE, POWER_TEST})
"""Their requests also count outside the windows of a schedule."""
SCALABLE: Final = frozenset({AUTOSCALER, ADOPTION})
"""Cluster Autoscaler's scale-down ends their requests."""
BACKGROUND: Final = frozenset({ROLLOUT, MAINTENANCE})
"""They run a machine that no workload has requested, which does not count towards its pool's target size."""

SOURCES: Final[dict[str, Source]] = {
    source.call: source
    for source in (
        *(MANUAL, SCRIPT, WAKE, POWER_TEST, ADOPTION, MANUAL_POWER_ON, AUTOSCALER),
        *(SCHEDULE, CONNECTION, TIMETABLE, WAKE_ON_DEMAND, DEPENDENCY, ROLLOUT, MAINTENANCE, *SCALE_DOWNS),
    )
}
AUTOSCALER_NAME: Final = "cluster-autoscaler"
"""The `spec.requestedBy` of the claims that the provider creates."""


def source_of(claim: NodeClaim) -> Source:
    """Return the source of the claim's first request."""
    return SOURCES[claim.spec.request.call]


def current_sources(claim: NodeClaim) -> set[Source]:
    """Return the sources that the claim's status lists, or its first source while it lists none."""
    listed = {SOURCES.get(entry.source, MANUAL) for entry in claim.status.requests} or {source_of(claim)}
    return listed | {AUTOSCALER} if names.ANNOTATION_AUTOSCALER_REQUEST in claim.metadata.annotations else listed


def is_background(claim: NodeClaim) -> bool:
    """Return whether only a rollout or a maintenance wake requests the claim's machine."""
    return current_sources(claim) <= BACKGROUND


def is_in_target(claim: NodeClaim) -> bool:
    """Return whether the claim counts towards its pool's target size."""
    return claim.wants_machine and not is_background(claim)


def wakes_machine(claim: NodeClaim) -> bool:
    """Return whether one of the claim's requests powers its machine on. That is assumed while it lists none."""
    return not claim.status.requests or any(entry.wakes for entry in claim.status.requests)


def has_idle_timeout_ended(claim: NodeClaim) -> bool:
    """Return whether wake on demand has ended its request for the claim's machine."""
    idle = claim.condition(ClaimCondition.IDLE)
    return idle is not None and idle.reason == IDLE_TIMEOUT_ENDED


def describe_requester(claim: NodeClaim) -> str:
    """Return who requests the machine, as in "requested by a schedule"."""
    listed = dict.fromkeys(sanitize_message(entry.requester) for entry in claim.status.requests)
    return ", ".join(listed) or source_of(claim).describe(claim.spec.requested_by)
