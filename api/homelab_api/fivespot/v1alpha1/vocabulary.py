"""The closed vocabularies of ScheduledMachine: phases, condition types and reasons.

A reason is an API: people alert on it and documentation explains each. Adding one means adding its page.
"""

from __future__ import annotations

from enum import StrEnum

from homelab_api.polarity import ConditionType, Polarity


class MachinePhase(StrEnum):
    """Phase of a ScheduledMachine: a report, which nothing reads to decide."""

    PENDING = "Pending"
    """Its window is open, and its machine is being asked for."""
    ACTIVE = "Active"
    """Its window is open, and a machine serves or is on its way."""
    SHUTTING_DOWN = "ShuttingDown"
    """Its machine leaves: grace, drain, removal."""
    INACTIVE = "Inactive"
    """Outside its windows, or with nothing to do inside one."""
    DISABLED = "Disabled"
    """Its schedule is switched off."""
    TERMINATED = "Terminated"
    """The kill switch is on."""
    EMERGENCY_REMOVE = "EmergencyRemove"
    """The machine goes back to its owner at once, or is with them."""
    ERROR = "Error"
    """Something that a person has to mend keeps it from following its schedule."""


class Mode(StrEnum):
    """What an open window means for a slot."""

    ALWAYS = "Always"
    """The machine is claimed for as long as the window is open."""
    ON_DEMAND = "OnDemand"
    """The window only lets others claim it: the autoscaler, and people."""


class MachineCondition(ConditionType):
    """Condition types of a ScheduledMachine."""

    READY = "Ready", Polarity.NEUTRAL
    """Its machine serves."""
    SCHEDULED = "Scheduled", Polarity.NEUTRAL
    """Its schedule lets the machine serve now."""
    SPEC_VALID = "SpecValid", Polarity.PROBLEM_UNLESS_TRUE
    """Everything in its spec can be read."""
    MACHINE_READY = "MachineReady", Polarity.NOTICE_UNLESS_TRUE
    """Its machine, or what keeps it from having one."""
    NODE_TAINTED = "NodeTainted", Polarity.NOTICE_UNLESS_TRUE
    """Its taints are on the machine's node."""


class MachineReason(StrEnum):
    """Why a condition of a ScheduledMachine is as it is, and the reasons of its phase and its events."""

    # Scheduled
    WINDOW_OPEN = "WindowOpen"
    OUTSIDE_WINDOW = "OutsideWindow"
    EXCEPTION_DAY = "ExceptionDay"
    SCHEDULE_DISABLED = "ScheduleDisabled"
    RECLAIM_DISABLED_SCHEDULE = "EmergencyReclaimDisabledSchedule"
    ENDED_BY_HAND = "EndedByHand"
    WAITING_FOR_CLAIMS = "WaitingForClaims"
    HELD_BY_HAND = "HeldByHand"
    RETURN_SPACED = "ReturnSpaced"
    KILL_SWITCH = "KillSwitch"
    OVERRIDDEN = "Overridden"

    # phases
    SCHEDULE_ACTIVE = "ScheduleActive"
    SCHEDULE_INACTIVE = "ScheduleInactive"
    MACHINE_CREATED = "MachineCreated"
    MACHINE_CREATION_FAILED = "MachineCreationFailed"
    GRACE_PERIOD_ACTIVE = "GracePeriodActive"
    MACHINE_DELETION_FAILED = "MachineDeletionFailed"
    KILL_SWITCH_ACTIVATED = "KillSwitchActivated"
    DELETED = "Deleted"
    EMERGENCY_RECLAIM = "EmergencyReclaim"
    WINDOW_CLOSES = "WindowCloses"

    # SpecValid and errors
    VALID = "Valid"
    INVALID_SPEC = "InvalidSpec"
    BACKEND_NOT_INSTALLED = "BackendNotInstalled"
    KIND_NOT_SERVED = "KindNotServed"
    ANOTHER_CONTROLLER = "AnotherController"
    FOREIGN_OBJECT = "ForeignObject"

    # MachineReady
    MACHINE_READY = "MachineReady"
    MACHINE_NOT_READY = "MachineNotReady"
    NO_MACHINE = "NoMachine"
    SLOT_PAUSED = "SlotPaused"
    SLOT_EXHAUSTED = "SlotExhausted"
    SLOT_BUSY = "SlotBusy"
    SLOT_INVALID = "SlotInvalid"
    SLOT_NOT_FOUND = "SlotNotFound"
    SLOT_TAKEN = "SlotTaken"
    DELETION_STUCK = "DeletionStuck"
    WORKLOAD_CLUSTER = "WorkloadCluster"

    # NodeTainted
    APPLIED = "Applied"
    NODE_NOT_READY = "NodeNotReady"
    PATCH_FAILED = "PatchFailed"
    NO_NODE_YET = "NoNodeYet"
    TAINT_OWNERSHIP_CONFLICT = "TaintOwnershipConflict"
