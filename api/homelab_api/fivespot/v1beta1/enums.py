"""Enums of ScheduledMachine: phases, modes, condition types and reasons.

Reasons are part of the API, because users alert on them. Add each new one to docs/reference/reasons.md.
"""

from enum import StrEnum

from homelab_api.conditions import ConditionType, Polarity


class MachinePhase(StrEnum):
    """Phase of a ScheduledMachine. It is informational and never used for decisions."""

    PENDING = "Pending"
    """A window is open and the machine is being requested."""
    ACTIVE = "Active"
    """A window is open and the machine is running or starting."""
    SHUTTING_DOWN = "ShuttingDown"
    """The machine is in its grace period, or is being drained or removed."""
    INACTIVE = "Inactive"
    """No window is open, or a window is open but the machine is not requested."""
    DISABLED = "Disabled"
    """The schedule is disabled."""
    TERMINATED = "Terminated"
    """The kill switch is on."""
    EMERGENCY_REMOVE = "EmergencyRemove"
    """The machine is being reclaimed or has been reclaimed by its owner."""
    ERROR = "Error"
    """The schedule cannot be followed until a user fixes a problem."""


class Mode(StrEnum):
    """What an open window means for a slot."""

    ALWAYS = "Always"
    """The schedule requests the machine while the window is open."""
    ON_DEMAND = "OnDemand"
    """The window only allows pods and the autoscaler to request the machine. A user can set it to on at any time."""
    ON_DEMAND_OUTSIDE_WINDOWS = "OnDemandOutsideWindows"
    """Like `Always`, but pods and the autoscaler can also request the machine outside the windows."""


class EnabledField(StrEnum):
    """The path of a field that disables a ScheduledMachine while it is false."""

    SPEC = "spec.enabled"
    SCHEDULE = "spec.schedule.enabled"


class MachineCondition(ConditionType):
    """Condition types of a ScheduledMachine."""

    # The polarity says whether a status is normal, worth showing, or a problem.
    READY = "Ready", Polarity.NEUTRAL
    """The schedule is being followed, inside or outside a window."""
    SCHEDULED = "Scheduled", Polarity.NEUTRAL
    """The schedule allows the machine to be in the cluster now."""
    SPEC_VALID = "SpecValid", Polarity.PROBLEM_UNLESS_TRUE
    """The spec is valid."""
    SPOT_SCHEDULE_RESOLVED = "SpotScheduleResolved", Polarity.PROBLEM_UNLESS_TRUE
    """The schedule provider gives an answer. Otherwise, its last known answer holds."""
    MACHINE_READY = "MachineReady", Polarity.NOTICE_UNLESS_TRUE, "DrainTimedOut"
    """The machine is ready. Otherwise, the reason explains why not."""
    NODE_TAINTED = "NodeTainted", Polarity.NOTICE_UNLESS_TRUE
    """The taints in `spec.nodeTaints` are applied to the node."""
    KATA_IGNORED = "KataIgnored", Polarity.NOTICE_IF_TRUE
    """`spec.kata` is set and has no effect."""
    WORKLOAD_CLUSTER_REACHABLE = "WorkloadClusterReachable", Polarity.PROBLEM_UNLESS_TRUE
    """The operator can use the machine's workload cluster. Absent for the cluster in which the operator runs."""
    AGENT_READY = "AgentReady", Polarity.NOTICE_UNLESS_TRUE
    """The node in a workload cluster has a ready reclaim agent. Absent without `spec.killIfCommands`."""


class MachineReason(StrEnum):
    """Reasons used in the conditions and events of a ScheduledMachine."""

    # Scheduled condition
    WINDOW_OPEN = "WindowOpen"
    OUTSIDE_WINDOW = "OutsideWindow"
    EXCEPTION_DAY = "ExceptionDay"
    """An entry in `spec.schedule.exceptions` keeps the window closed today."""
    SCHEDULE_DISABLED = "ScheduleDisabled"
    RECLAIM_DISABLED_SCHEDULE = "EmergencyReclaimDisabledSchedule"
    """The schedule was disabled because the owner reclaimed the machine."""
    WAITING_FOR_CLAIMS = "WaitingForClaims"
    """An `OnDemand` window is open, and nothing has claimed the machine."""
    RETURN_BACKOFF = "ReturnBackoff"
    """The return of a reclaimed machine is delayed, because it was reclaimed a short time ago."""
    KILL_SWITCH = "KillSwitch"
    OVERRIDDEN = "Overridden"
    """A window is open because of the override annotation."""

    # Phase changes and other events
    SCHEDULE_ACTIVE = "ScheduleActive"
    SCHEDULE_INACTIVE = "ScheduleInactive"
    MACHINE_CREATED = "MachineCreated"
    MACHINE_CREATION_FAILED = "MachineCreationFailed"
    GRACE_PERIOD_ACTIVE = "GracePeriodActive"
    MACHINE_DELETION_FAILED = "MachineDeletionFailed"
    KILL_SWITCH_ACTIVATED = "KillSwitchActivated"
    DELETED = "Deleted"
    EMERGENCY_RECLAIM = "EmergencyReclaim"
    WINDOW_CLOSING = "WindowClosing"
    """The window closes within ten minutes."""

    # SpecValid condition and errors
    VALID = "Valid"
    INVALID_SPEC = "InvalidSpec"
    BACKEND_NOT_INSTALLED = "BackendNotInstalled"
    """The schedule needs Cluster API, which is not installed or not enabled in the operator."""
    KIND_NOT_SERVED = "KindNotServed"
    """The API server does not serve the kind in `spec.bootstrapSpec` or `spec.infrastructureSpec`."""
    ANOTHER_CONTROLLER = "AnotherController"
    """The upstream 5-spot controller is running, so this operator ignores schedules without a slot."""
    FOREIGN_OBJECT = "ForeignObject"
    """An object that the machine needs already exists and has another owner."""

    # SpotScheduleResolved condition
    RESOLVED = "Resolved"
    PROVIDER_CRD_NOT_INSTALLED = "ProviderCRDNotInstalled"
    PROVIDER_NOT_FOUND = "ProviderNotFound"
    STATUS_ACTIVE_MISSING = "StatusActiveMissing"
    PROVIDER_NOT_READY = "ProviderNotReady"
    PROVIDER_UNREADABLE = "ProviderUnreadable"
    """The watch of the schedule provider has failed or has not synced, or its status cannot be parsed."""
    PROVIDER_OUTDATED = "ProviderOutdated"
    """The operator is about to update the status of one of its own schedule providers."""

    # MachineReady condition
    MACHINE_READY = "MachineReady"
    MACHINE_NOT_READY = "MachineNotReady"
    NO_MACHINE = "NoMachine"
    EXHAUSTED = "Exhausted"
    """Too many boots in a row have failed."""
    SLOT_BUSY = "SlotBusy"
    """The slot cannot be claimed yet, for example because an earlier claim or Job has not finished."""
    INVALID_SLOT = "InvalidSlot"
    SLOT_NOT_FOUND = "SlotNotFound"
    SLOT_TAKEN = "SlotTaken"
    """An older ScheduledMachine already uses the slot."""
    DRAIN_TIMED_OUT = "DrainTimedOut"
    """Pods or volumes remain on a Cluster API machine after `nodeDrainTimeout`, so its removal waits."""
    NODE_PROTECTED = "NodeProtected"
    CLUSTER_PAUSED = "ClusterPaused"
    MACHINE_UNHEALTHY = "MachineUnhealthy"
    DELETION_STUCK = "DeletionStuck"
    WORKLOAD_CLUSTER = "WorkloadCluster"
    """The operator cannot find the Machine's node, so it does not drain or taint it. Cluster API drains it."""

    # WorkloadClusterReachable condition
    REACHABLE = "Reachable"
    WORKLOAD_CLUSTER_UNREACHABLE = "WorkloadClusterUnreachable"
    WORKLOAD_CLUSTERS_DISABLED = "WorkloadClustersDisabled"
    KUBECONFIG_NOT_FOUND = "KubeconfigNotFound"
    KUBECONFIG_FORBIDDEN = "KubeconfigForbidden"
    KUBECONFIG_INVALID = "KubeconfigInvalid"

    # AgentReady condition
    WORKLOAD_AGENT_READY = "WorkloadAgentReady"
    WORKLOAD_AGENT_NOT_READY = "WorkloadAgentNotReady"

    # KataIgnored condition
    NOT_SUPPORTED = "NotSupported"

    # NodeTainted condition
    APPLIED = "Applied"
    NODE_NOT_READY = "NodeNotReady"
    PATCH_FAILED = "PatchFailed"
    NO_NODE_YET = "NoNodeYet"
    TAINT_OWNERSHIP_CONFLICT = "TaintOwnershipConflict"
    """The node has a taint from another source with the same key and effect, and a different value."""
