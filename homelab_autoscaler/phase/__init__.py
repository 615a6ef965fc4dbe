"""Pure functions that decide a slot's phase, its state and its next power operation.

Three functions evaluate the decision table for an `Input`:

- `derive` returns the `SlotPhase` that the slot reports in its status. The phase never drives a decision.
- `state` returns the `MachineState` in which the slot's state machine starts a reconcile.
- `next_event` returns the `Operation` that is due now (`StartNode` or `ShutdownNode`), or None if none is due.

Nothing in this package reads a clock, a cache or a file, or has side effects. Start with `decision_table`. `input`
defines what the table may read and picks a slot's owning claim. `usable` decides whether a node can accept pods.
`history` computes the records that are written along with a phase change.
"""

from homelab_autoscaler.phase.decision_table import (
    RULES,
    MachineState,
    Rule,
    RuleName,
    can_finalize_claim,
    derive,
    matching_rule,
    next_event,
    state,
)
from homelab_autoscaler.phase.history import (
    HistoryLimits,
    expire_history,
    next_history_expiry,
    record_display_status,
    record_health,
    record_phase,
)
from homelab_autoscaler.phase.input import (
    ClaimInput,
    ClaimKind,
    Input,
    Operation,
    find_owning_claim,
    has_duplicate_claims,
    superseded_claims,
)
from homelab_autoscaler.phase.usable import (
    KUBERNETES_TAINTS,
    describe_deletion,
    describe_finalizers,
    has_foreign_cordon,
    has_lasting_cordon,
    is_being_scaled_down,
    is_cordoned_by_operator,
    is_cordoned_by_talos,
    is_excluded_by_operator,
    is_powered_off_taint,
    is_usable,
    labels_in_service,
    observed_power,
    unusable_reason,
)

__all__ = [
    "KUBERNETES_TAINTS",
    "RULES",
    "ClaimInput",
    "ClaimKind",
    "HistoryLimits",
    "Input",
    "MachineState",
    "Operation",
    "Rule",
    "RuleName",
    "can_finalize_claim",
    "derive",
    "describe_deletion",
    "describe_finalizers",
    "expire_history",
    "find_owning_claim",
    "has_duplicate_claims",
    "has_foreign_cordon",
    "has_lasting_cordon",
    "is_being_scaled_down",
    "is_cordoned_by_operator",
    "is_cordoned_by_talos",
    "is_excluded_by_operator",
    "is_powered_off_taint",
    "is_usable",
    "labels_in_service",
    "matching_rule",
    "next_event",
    "next_history_expiry",
    "observed_power",
    "record_display_status",
    "record_health",
    "record_phase",
    "state",
    "superseded_claims",
    "unusable_reason",
]
