"""The phase transitions of a NodeClaim, compared with a table that is independent of the operator's own."""

from contextlib import suppress
from itertools import product

import pytest

from homelab_api.v2alpha1 import ClaimPhase, Reason
from homelab_autoscaler.claim.transitions import IllegalTransitionError, check_transition

# Each row has the source phases, the target phase and the reasons. No row starts from `failed` or `completed`.
TRANSITIONS = [
    ("pending", "booting", "StartupJobCreated"),
    ("pending booting", "ready", "MachineReady MachineAdopted"),
    ("pending booting", "failed", "DeadlineExceeded AttemptLimitExceeded StartupJobFailed StartupJobTimeout"),
    ("pending booting", "failed", "ReadinessGateTimeout StuckTransition InvalidSlot"),
    ("ready", "failed", "MachineGone"),
    ("pending booting ready", "failed", "Superseded SlotDeleted EmergencyReclaim"),
    ("pending booting ready", "completed", "NodeDeleted CancelledByDecreaseTargetSize DeletedByHand"),
    ("pending booting ready", "completed", "ScheduleEnded KillSwitch KeptOff Abandoned"),
    # Additions to the specification, described in docs/reference/reasons.md.
    ("pending booting ready", "completed", "UpsShed Expired Idle Unclaimed"),
]


def test_exactly_the_specified_transitions_are_accepted():
    expected = {
        (source, target, reason)
        for sources, target, reasons in TRANSITIONS
        for source, reason in product(sources.split(), reasons.split())
    }
    accepted = set()
    for source, target, reason in product(ClaimPhase, ClaimPhase, Reason):
        with suppress(IllegalTransitionError):
            check_transition("c", source, target, reason)
            accepted.add((source.value, target.value, reason.value))
    assert accepted == expected


def test_illegal_transition_error_names_claim_phases_and_reason():
    with pytest.raises(
        IllegalTransitionError, match="worker-1 cannot move from ready to failed with reason DeadlineExceeded"
    ):
        check_transition("worker-1", ClaimPhase.READY, ClaimPhase.FAILED, Reason.DEADLINE_EXCEEDED)
