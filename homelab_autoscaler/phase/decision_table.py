"""The decision table: maps a slot's input to its phase, state machine state and next operation.

`derive` returns the phase, `state` the state and `next_event` the operation. These functions and the documentation
generator all read `RULES`, so they cannot disagree.

The functions are pure. The uncached check before a Job is unsuspended relies on that: it evaluates the table again with
fresh input and expects the same operation.

See docs/design/decision-rules.md.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from homelab_api.v2alpha1 import PowerState, SlotPhase
from homelab_autoscaler.phase.input import ClaimKind, Input, Operation


class MachineState(StrEnum):
    """A state of the state machine that runs a slot's power operations. See docs/design/state-machine.md.

    It is not the slot's phase. For example, `ready` only means that the machine is on and no shutdown is in progress,
    so a slot can report the phase `draining` in this state.
    """

    SHUTDOWN = "shutdown"
    STARTINGUP = "startingup"
    READY = "ready"
    SHUTTINGDOWN = "shuttingdown"


class RuleName(StrEnum):
    """The name of a rule. Code refers to rules by name, never by number.

    Most names combine the state of the owning claim with the machine's power state. "Released" is a claim that is being
    deleted, and "Ended" is a terminal claim.
    """

    RECLAIMED = "Reclaimed"
    UNCLAIMED_OFF = "UnclaimedOff"
    UNCLAIMED_ON = "UnclaimedOn"
    PENDING_OFF = "PendingOff"
    PENDING_ON = "PendingOn"
    BOOTING = "Booting"
    READY = "Ready"
    READY_UNUSABLE = "ReadyUnusable"
    READY_OFF = "ReadyOff"
    RELEASED_ON = "ReleasedOn"
    RELEASED_OFF = "ReleasedOff"
    ENDED_ON = "EndedOn"
    ENDED_OFF = "EndedOff"


@dataclass(frozen=True, slots=True)
class Rule:
    """One rule of the decision table.

    Attributes:
        number: The rule's number, used only for display.
        name: The name by which code refers to the rule.
        reclaimed: The rule matches reclaimed machines.
        claim_kinds: The kinds of owning claim that the rule matches.
        power: The power state that the rule matches. None matches both.
        unrequested: The rule is for a machine that no claim requests. `power` is then compared with
            `Input.counts_as_on`, which also covers a machine that looks off but may still be running.
        usable: The value of `Input.usable` that the rule matches. None matches both.
        slot_phase: The phase that the slot reports.
        state: The state of the slot's state machine.
        state_when_off: Replaces `state` when the machine is observed off. None if there is no difference.
        operation: The operation to start, or None.
        title: A description of the situation, for users.
        action: A description of what the operator does in it, for users.
    """

    number: int
    name: RuleName
    reclaimed: bool
    claim_kinds: frozenset[ClaimKind]
    power: PowerState | None
    unrequested: bool
    usable: bool | None
    slot_phase: SlotPhase
    state: MachineState
    state_when_off: MachineState | None
    operation: Operation | None
    title: str
    action: str

    def matches(self, inputs: Input) -> bool:
        """Return whether this rule applies to the input."""
        if self.reclaimed or inputs.reclaimed:
            return self.reclaimed and inputs.reclaimed
        is_on = inputs.counts_as_on if self.unrequested else inputs.power is PowerState.ON
        power = PowerState.ON if is_on else PowerState.OFF
        return (
            inputs.claim_kind in self.claim_kinds
            and self.power in (None, power)
            and self.usable in (None, inputs.usable)
        )


def _rule(
    *,
    number: int,
    name: RuleName,
    claims: ClaimKind | frozenset[ClaimKind],
    power: PowerState | None,
    slot_phase: SlotPhase,
    state: MachineState,
    title: str,
    action: str,
    operation: Operation | None = None,
    usable: bool | None = None,
    reclaimed: bool = False,
    state_when_off: MachineState | None = None,
) -> Rule:
    """Build a `Rule` with defaults, and derive `unrequested` from `claims`."""
    kinds = claims if isinstance(claims, frozenset) else frozenset({claims})
    return Rule(
        number=number,
        name=name,
        reclaimed=reclaimed,
        claim_kinds=kinds,
        power=power,
        unrequested=not reclaimed and kinds <= _UNREQUESTED_KINDS,
        usable=usable,
        slot_phase=slot_phase,
        state=state,
        state_when_off=state_when_off,
        operation=operation,
        title=title,
        action=action,
    )


_UNREQUESTED_KINDS: Final = frozenset({ClaimKind.NONE, ClaimKind.DELETING, ClaimKind.TERMINAL})

RULES: Final[tuple[Rule, ...]] = (
    _rule(
        number=0,
        name=RuleName.RECLAIMED,
        claims=frozenset(ClaimKind),
        power=None,
        slot_phase=SlotPhase.RECLAIMED,
        state=MachineState.READY,
        title="The machine is reclaimed by its owner.",
        action="none until the NodeReclaim is deleted",
        reclaimed=True,
        state_when_off=MachineState.SHUTDOWN,
    ),
    _rule(
        number=1,
        name=RuleName.UNCLAIMED_OFF,
        claims=ClaimKind.NONE,
        power=PowerState.OFF,
        slot_phase=SlotPhase.OFF,
        state=MachineState.SHUTDOWN,
        title="The machine is off and has no claim.",
        action="none",
    ),
    _rule(
        number=2,
        name=RuleName.UNCLAIMED_ON,
        claims=ClaimKind.NONE,
        power=PowerState.ON,
        slot_phase=SlotPhase.DRAINING,
        state=MachineState.READY,
        title="The machine is on but has no claim.",
        action="drain and power off the machine, after a one-minute delay if it has never been claimed",
        operation=Operation.SHUTDOWN_NODE,
    ),
    _rule(
        number=3,
        name=RuleName.PENDING_OFF,
        claims=ClaimKind.PENDING,
        power=PowerState.OFF,
        slot_phase=SlotPhase.PENDING,
        state=MachineState.SHUTDOWN,
        title="The machine is claimed and its boot has not started yet.",
        action="power on the machine",
        operation=Operation.START_NODE,
    ),
    _rule(
        number=4,
        name=RuleName.PENDING_ON,
        claims=ClaimKind.PENDING,
        power=PowerState.ON,
        slot_phase=SlotPhase.BOOTING,
        state=MachineState.STARTINGUP,
        title="The machine is claimed and was already on.",
        action="wait until the node can accept pods",
    ),
    _rule(
        number=5,
        name=RuleName.BOOTING,
        claims=ClaimKind.BOOTING,
        power=None,
        slot_phase=SlotPhase.BOOTING,
        state=MachineState.STARTINGUP,
        title="The machine is booting.",
        action="wait for the startup Job to finish, then until the node can accept pods",
    ),
    _rule(
        number=6,
        name=RuleName.READY,
        claims=ClaimKind.READY,
        power=PowerState.ON,
        slot_phase=SlotPhase.READY,
        state=MachineState.READY,
        title="The machine is on and ready.",
        action="none",
        usable=True,
    ),
    _rule(
        number=7,
        name=RuleName.READY_UNUSABLE,
        claims=ClaimKind.READY,
        power=PowerState.ON,
        slot_phase=SlotPhase.BOOTING,
        state=MachineState.STARTINGUP,
        title="The machine is claimed and on, but cannot be used.",
        action="none until the node can accept pods again",
        usable=False,
    ),
    _rule(
        number=8,
        name=RuleName.READY_OFF,
        claims=ClaimKind.READY,
        power=PowerState.OFF,
        slot_phase=SlotPhase.BOOTING,
        state=MachineState.STARTINGUP,
        title="The machine is claimed, but is not ready or does not respond.",
        action="end the claim if the heartbeat is missing for one boot window",
    ),
    _rule(
        number=9,
        name=RuleName.RELEASED_ON,
        claims=ClaimKind.DELETING,
        power=PowerState.ON,
        slot_phase=SlotPhase.DRAINING,
        state=MachineState.READY,
        title="The claim is being deleted and the machine is on.",
        action="drain and power off the machine, then remove the claim's finalizer",
        operation=Operation.SHUTDOWN_NODE,
    ),
    _rule(
        number=10,
        name=RuleName.RELEASED_OFF,
        claims=ClaimKind.DELETING,
        power=PowerState.OFF,
        slot_phase=SlotPhase.OFF,
        state=MachineState.SHUTDOWN,
        title="The claim is being deleted and the machine appears to be off.",
        action="complete the claim when the machine is confirmed off",
    ),
    _rule(
        number=11,
        name=RuleName.ENDED_ON,
        claims=ClaimKind.TERMINAL,
        power=PowerState.ON,
        slot_phase=SlotPhase.DRAINING,
        state=MachineState.READY,
        title="The claim has finished and the machine is on.",
        action="drain and power off the machine",
        operation=Operation.SHUTDOWN_NODE,
    ),
    _rule(
        number=12,
        name=RuleName.ENDED_OFF,
        claims=ClaimKind.TERMINAL,
        power=PowerState.OFF,
        slot_phase=SlotPhase.OFF,
        state=MachineState.SHUTDOWN,
        title="The claim has finished and the machine appears to be off.",
        action="remove the claim's finalizer when the machine is confirmed off",
    ),
)
"""The decision table. Every input matches exactly one rule."""


def matching_rule(inputs: Input) -> Rule:
    """Return the rule that applies to the input."""
    return next(rule for rule in RULES if rule.matches(inputs))


def state(inputs: Input) -> MachineState:
    """Return the state in which the slot's state machine starts a reconcile.

    The state stays `startingup` or `shuttingdown` until the end of the operation has been recorded, whatever happens to
    the machine and the claim in the meantime. If the rule calls for a shutdown while one is in flight (its Job is
    unfinished or its settle time has not passed), the state is also `shuttingdown`, so that no second shutdown can be
    triggered.
    """
    if inputs.unrecorded_operation is not None:
        is_startup = inputs.unrecorded_operation is Operation.START_NODE
        return MachineState.STARTINGUP if is_startup else MachineState.SHUTTINGDOWN
    rule = matching_rule(inputs)
    if rule.state_when_off and inputs.power is PowerState.OFF:
        return rule.state_when_off
    if rule.operation is Operation.SHUTDOWN_NODE and inputs.shutdown_in_flight:
        return MachineState.SHUTTINGDOWN
    return rule.state


def derive(inputs: Input) -> SlotPhase:
    """Return the phase that the slot reports. The phase is informational and never drives a decision."""
    return matching_rule(inputs).slot_phase


def next_event(inputs: Input) -> Operation | None:
    """Return the operation that is due now, or None.

    No operation is due while the slot has duplicate claims, or until the previous operation has ended and that end
    is recorded. A machine that is requested again therefore waits for its shutdown to end before it starts. The
    operation's guards can still block it.
    """
    if inputs.has_duplicate_claims or inputs.shutdown_in_flight or inputs.other_job_unfinished:
        return None
    if inputs.unrecorded_operation is not None:
        return None
    return matching_rule(inputs).operation


def can_finalize_claim(inputs: Input) -> bool:
    """Return whether a released or terminal claim may drop its finalizer because the machine is off.

    The machine must be confirmed off. A node that is merely not Ready proves nothing.
    """
    return matching_rule(inputs).name in {RuleName.RELEASED_OFF, RuleName.ENDED_OFF} and inputs.off_confirmed
