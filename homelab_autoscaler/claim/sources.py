"""The sources of claims, and how the operator treats the claims of each.

A *source* is something that requests machines, such as Cluster Autoscaler or a schedule. In the API, the enum of
sources is named `Call`, and a claim stores its source in `spec.request.call`.

docs/contributing/extending.md explains how to add a source.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Call

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim


@dataclass(frozen=True, slots=True, kw_only=True)
class ClaimSource:
    """Something that requests machines by creating claims.

    Attributes:
        call: The source's name in the API, stored in `spec.request.call` of its claims.
        description: The requester as shown to users, as in "requested by a schedule".
        requested_by: The `spec.requestedBy` of its claims, if any.
        machine_already_running: Its claims are for a running machine, and do not power it on.
        never_powers_on: Its claims wait for a machine that is off, without a deadline, instead of powering it on.
        protects_from_scale_down: Cluster Autoscaler must not remove the node while the claim is active.
        kept_by_provider: The provider never releases its claims, even if Cluster Autoscaler asks for it.
        released_when_idle: Wake on demand releases its claims in a pool that is not offered to Cluster Autoscaler.
        resets_attempts: Its claims may start a machine whose recent startups all failed, and count as attempt 1.
        manager_only: An admission policy rejects its claims unless the manager creates them.
        cancelled_first: Its claims are released before others when Cluster Autoscaler lowers the target size.
        early_deletion_is_deliberate: If one of its claims is deleted before the startup begins, the machine's schedule
            assumes that a user wants the machine off, and skips the rest of its window.
        cancels_schedule_skip: One of its claims makes a schedule stop skipping the current window.
        restored_after_power_cycle_test: The operator recreates its claim after `power test` has tested the machine. If
            False, `power test` does not test a machine that has such a claim.
        restored_after_power_cut: The operator recreates its claim after UPS shedding. Other sources ask again.
        yields_to_users: Its machine is handed over to a user's claim, instead of being rejected as a second claim.
        is_background: Its claims run a machine that no workload has requested. Any source may get the running
            machine. Cluster Autoscaler sees a free slot, and a failed boot does not count towards the slot's attempts.
        extended_by_cordon: Its claims outlast their expiry while another controller has cordoned the node.
    """

    call: Call
    description: str
    requested_by: str | None = None
    machine_already_running: bool = False
    never_powers_on: bool = False
    protects_from_scale_down: bool = False
    kept_by_provider: bool = False
    released_when_idle: bool = False
    resets_attempts: bool = False
    manager_only: bool = False
    cancelled_first: bool = False
    early_deletion_is_deliberate: bool = False
    cancels_schedule_skip: bool = False
    restored_after_power_cycle_test: bool = False
    restored_after_power_cut: bool = False
    yields_to_users: bool = False
    is_background: bool = False
    extended_by_cordon: bool = False


AUTOSCALER: Final = ClaimSource(
    call=Call.INCREASE_SIZE,
    description="Cluster Autoscaler",
    requested_by="cluster-autoscaler",
    released_when_idle=True,
    cancelled_first=True,
    restored_after_power_cycle_test=True,
)
SCHEDULE: Final = ClaimSource(
    call=Call.SCHEDULE,
    description="a schedule",
    yields_to_users=True,
    protects_from_scale_down=True,
    manager_only=True,
    early_deletion_is_deliberate=True,
)
ADOPTION: Final = ClaimSource(
    call=Call.ADOPT,
    description="the operator",
    released_when_idle=True,
    machine_already_running=True,
    manager_only=True,
    yields_to_users=True,
    restored_after_power_cycle_test=True,
    restored_after_power_cut=True,
)
MANUAL: Final = ClaimSource(
    call=Call.MANUAL,
    description="a user",
    protects_from_scale_down=True,
    resets_attempts=True,
    early_deletion_is_deliberate=True,
    cancels_schedule_skip=True,
    restored_after_power_cycle_test=True,
    restored_after_power_cut=True,
)
MANUAL_POWER_ON: Final = ClaimSource(
    call=Call.MANUAL_POWER_ON,
    description="a manual power-on",
    machine_already_running=True,
    never_powers_on=True,
    protects_from_scale_down=True,
    resets_attempts=True,
    manager_only=True,
    yields_to_users=True,
)
WAKE_ON_DEMAND: Final = ClaimSource(
    call=Call.WAKE_ON_DEMAND,
    description="a pending pod",
    yields_to_users=True,
    protects_from_scale_down=True,
    kept_by_provider=True,
    released_when_idle=True,
    restored_after_power_cycle_test=True,
    manager_only=True,
)
MAINTENANCE: Final = ClaimSource(
    call=Call.MAINTENANCE,
    description="a maintenance wake",
    yields_to_users=True,
    is_background=True,
    extended_by_cordon=True,
    protects_from_scale_down=True,
    kept_by_provider=True,
    manager_only=True,
)
ROLLOUT: Final = replace(MAINTENANCE, call=Call.ROLLOUT, description="a rollout")
DEPENDENCY: Final = ClaimSource(
    call=Call.DEPENDENCY,
    description="a machine that depends on it",
    yields_to_users=True,
    protects_from_scale_down=True,
    kept_by_provider=True,
    manager_only=True,
)
SCALE_DOWNS: Final = tuple(
    ClaimSource(call=call, description="Cluster Autoscaler", never_powers_on=True)
    for call in (Call.DELETE_NODES, Call.DECREASE_TARGET_SIZE)
)
"""The CRD accepts these calls of homecluster-dev/homelab-autoscaler, but the webhook rejects them."""

SOURCES: Final = {
    source.call: source
    for source in (
        AUTOSCALER,
        SCHEDULE,
        ADOPTION,
        MANUAL,
        MANUAL_POWER_ON,
        WAKE_ON_DEMAND,
        MAINTENANCE,
        ROLLOUT,
        DEPENDENCY,
        *SCALE_DOWNS,
    )
}
"""Every source by its `Call`. Use it for records that store only the call, such as `status.lastClaim`."""
INIT_REQUESTER: Final = "homelab-autoscaler init"
"""The `spec.requestedBy` of the manual claim that keeps a new machine on until its power test passes."""
RESUMED_ADOPTION: Final = "resumed adoption"
"""The `spec.requestedBy` of an adoption that must not power its machine on, because a user may be repairing it."""


def source_of(claim: NodeClaim) -> ClaimSource:
    """Return the source that created the claim."""
    return SOURCES[claim.spec.request.call]


def may_power_on(claim: NodeClaim) -> bool:
    """Return whether the claim starts a machine that is off, instead of waiting for it."""
    return not source_of(claim).never_powers_on and claim.spec.requested_by != RESUMED_ADOPTION


def awaits_power_test(claim: NodeClaim) -> bool:
    """Return whether the claim only keeps its machine on until a power test passes."""
    return source_of(claim) is MANUAL and claim.spec.requested_by == INIT_REQUESTER


def is_in_target(claim: NodeClaim) -> bool:
    """Return whether the claim counts towards its pool's target size."""
    return claim.wants_machine and not source_of(claim).is_background


def describe_requester(claim: NodeClaim) -> str:
    """Return who requested the machine, as in "requested by a schedule". A user's `requestedBy` is not verified."""
    source, name = source_of(claim), claim.spec.requested_by
    if name and source is WAKE_ON_DEMAND:
        return sanitize_message(name)
    if name and source in {ROLLOUT, DEPENDENCY}:
        return f"{source.description} ({sanitize_message(name)})"
    if name and name != AUTOSCALER.requested_by and source in {AUTOSCALER, MANUAL}:
        return f"{MANUAL.description} ({sanitize_message(name)})"
    return source.description
