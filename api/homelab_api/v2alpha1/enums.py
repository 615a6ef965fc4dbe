"""Enums of v2alpha1: phases, sources of requests, power states, condition types and reasons.

Reasons are part of the API, because users alert on them. Add each new reason and condition type to
docs/reference/reasons.md.

A condition type is written as `NAME = "Type", polarity, *problem_reasons`. The polarity tells which status needs
attention. A condition with one of the problem reasons is a problem regardless of the polarity.
"""

from enum import StrEnum

from homelab_api.conditions import ConditionType, Polarity


class ClaimPhase(StrEnum):
    """Phase of a NodeClaim. An empty phase means pending."""

    PENDING = "pending"
    """The startup has not begun."""
    BOOTING = "booting"
    """The machine is being powered on."""
    READY = "ready"
    """The machine is on, has joined the cluster and can accept pods."""
    FAILED = "failed"
    """The attempt did not produce a usable machine. This phase is final."""
    COMPLETED = "completed"
    """The claim ended normally. This phase is final."""

    @property
    def active(self) -> bool:
        """Whether the phase is pending, booting or ready. An active claim owns its slot."""
        return self in _ACTIVE_PHASES

    @property
    def terminal(self) -> bool:
        """Whether the phase is failed or completed."""
        return self not in _ACTIVE_PHASES


_ACTIVE_PHASES = frozenset({ClaimPhase.PENDING, ClaimPhase.BOOTING, ClaimPhase.READY})


class Call(StrEnum):
    """Source of a request for a machine."""

    INCREASE_SIZE = "IncreaseSize"
    """Cluster Autoscaler, or a user who lets Cluster Autoscaler scale the machine down."""
    MANUAL = "Manual"
    """A user."""
    SCRIPT = "Script"
    """A command that runs with `run MACHINE -- COMMAND`."""
    POWER_TEST = "PowerTest"
    """A power test, or the wait for the first one."""
    SCHEDULE = "Schedule"
    """A ScheduledMachine whose window is open."""
    ADOPT = "Adopt"
    """The operator, for a machine that was already on when its slot was first seen."""
    MANUAL_POWER_ON = "ManualPowerOn"
    """The operator, for a machine that a person has powered on. See `manualPowerOn.keepFor` of a Group."""
    WAKE = "Wake"
    """A user who ran `wake MACHINE`."""
    CONNECTION = "Connection"
    """A client that connected to a machine with `spec.wakeOnConnection`."""
    TIMETABLE = "Timetable"
    """The operator, for a scheduled task that the activity check of a standalone machine has reported."""
    WAKE_ON_DEMAND = "WakeOnDemand"
    """The operator, for a pending pod in a pool with `wakeOnDemand`."""
    MAINTENANCE = "Maintenance"
    """The operator, for a machine that has been off for longer than its pool's `maintenance.afterOff`."""
    ROLLOUT = "Rollout"
    """The operator, for a DaemonSet or pod that waits on the kept Node of a machine that is off."""
    DEPENDENCY = "Dependency"
    """The operator, for a requested slot that lists this slot in `spec.dependsOn`."""
    DELETE_NODES = "DeleteNodes"
    """A scale-down that homecluster-dev/homelab-autoscaler recorded. Such a claim never powers a machine on."""
    DECREASE_TARGET_SIZE = "DecreaseTargetSize"
    """A cancelled scale-up that homecluster-dev/homelab-autoscaler recorded. Such a claim never powers a machine on."""


class SlotPhase(StrEnum):
    """Phase of a slot. It is informational and never used for decisions."""

    OFF = "off"
    """The slot is free: the machine is not requested and there is no sign that it is on."""
    PENDING = "pending"
    """The machine is requested, but its startup has not begun."""
    BOOTING = "booting"
    """The machine is requested, but cannot accept pods yet or any more."""
    READY = "ready"
    """The machine can accept pods."""
    DRAINING = "draining"
    """The machine is not requested, but is on or not confirmed to be off."""
    RECLAIMED = "reclaimed"
    """The machine's owner has reclaimed it."""


class DisplayStatus(StrEnum):
    """What is happening to a machine, in one word. It is only displayed and never used for decisions."""

    OFF = "Off"
    """The machine is off. It may be requested, but unable to start yet."""
    STARTING = "Starting"
    """The machine is being powered on, and is not ready yet."""
    ON = "On"
    """The machine is on, because it is requested or because something delays its power-off."""
    STOPPING = "Stopping"
    """The machine is being drained or shut down."""
    RECLAIMED = "Reclaimed"
    """The machine's owner has taken it out of the cluster."""
    PROBLEM = "Problem"
    """The machine does not respond, a power operation has failed, or its configuration is invalid."""


class PowerState(StrEnum):
    """Observed power state, derived from the node's Ready condition."""

    ON = "on"
    """The node's Ready condition is True."""
    OFF = "off"
    """The node is not Ready or does not exist. The machine may still be running. See the Observed condition."""


class ReclaimPhase(StrEnum):
    """Phase of a NodeReclaim."""

    EJECTING = "Ejecting"
    """Power Jobs are being stopped, pods deleted and claims ended."""
    HELD = "Held"
    """The machine is out of the cluster and available to its owner."""
    RETURNING = "Returning"
    """The owner has returned the machine, and it is rejoining the pool."""


class ReclaimSource(StrEnum):
    """What triggered a reclaim."""

    AGENT = "Agent"
    """The agent on the machine found a matching process."""
    MANUAL = "Manual"
    """A user created the NodeReclaim."""
    POWER_BUTTON = "PowerButton"
    """The owner powered the machine on manually."""


class NodeObjects(StrEnum):
    """What happens to the Kubernetes Node of a machine that is powered off."""

    AUTO = "Auto"
    """The Node is kept if it may have node-local storage, and deleted otherwise."""
    KEEP = "Keep"
    """The Node is always kept."""
    DELETE = "Delete"
    """The Node is deleted. A storage system may then delete the node's volumes."""


class GroupHealth(StrEnum):
    """Health of a pool."""

    HEALTHY = "healthy"
    """Every requested machine is ready or starting."""
    DEGRADED = "degraded"
    """Some startups, shutdowns or power checks failed."""
    OFFLINE = "offline"
    """Startups failed and no machine is ready."""
    UNKNOWN = "unknown"
    """The pool has no slots or no status yet."""


class SlotHealth(StrEnum):
    """Health of a slot's machine. It is only displayed and never used for decisions."""

    HEALTHY = "healthy"
    """The node's Ready condition is True."""
    OFFLINE = "offline"
    """The machine is off, or its node is not Ready."""
    UNKNOWN = "unknown"
    """The machine has no heartbeat, but no shutdown has confirmed that it is off."""


class Reason(StrEnum):
    """Values of a claim's `status.reason`, which explains its phase."""

    # Reasons for the phases booting and ready.
    STARTUP_JOB_CREATED = "StartupJobCreated"
    MACHINE_READY = "MachineReady"
    MACHINE_ADOPTED = "MachineAdopted"

    # Reasons for the phase failed.
    DEADLINE_EXCEEDED = "DeadlineExceeded"
    ATTEMPT_LIMIT_EXCEEDED = "AttemptLimitExceeded"
    STARTUP_JOB_FAILED = "StartupJobFailed"
    STARTUP_JOB_TIMEOUT = "StartupJobTimeout"
    READINESS_GATE_TIMEOUT = "ReadinessGateTimeout"
    STUCK_TRANSITION = "StuckTransition"
    INVALID_SLOT = "InvalidSlot"
    MACHINE_GONE = "MachineGone"
    SUPERSEDED = "Superseded"
    SLOT_DELETED = "SlotDeleted"
    EMERGENCY_RECLAIM = "EmergencyReclaim"

    # Reasons for the phase completed. The first two come from Cluster Autoscaler's scale-down calls.
    NODE_DELETED = "NodeDeleted"
    CANCELLED_BY_DECREASE = "CancelledByDecreaseTargetSize"
    DELETED_BY_HAND = "DeletedByHand"
    UNCLAIMED = "Unclaimed"
    SCHEDULE_ENDED = "ScheduleEnded"
    KILL_SWITCH = "KillSwitch"
    KEPT_OFF = "KeptOff"
    UPS_SHED = "UpsShed"
    EXPIRED = "Expired"
    IDLE = "Idle"
    ABANDONED = "Abandoned"


STARTUP_FAILURE_REASONS = frozenset(
    {
        Reason.STARTUP_JOB_FAILED,
        Reason.STARTUP_JOB_TIMEOUT,
        Reason.READINESS_GATE_TIMEOUT,
        Reason.DEADLINE_EXCEEDED,
        Reason.STUCK_TRANSITION,
    }
)
"""Reasons that increase the count of consecutive failed startups. All other reasons leave it unchanged."""


class ClaimCondition(ConditionType):
    """Condition types of a NodeClaim."""

    READY = "Ready", Polarity.NEUTRAL
    MACHINE_COMMITTED = "MachineCommitted", Polarity.NEUTRAL
    MACHINE_OBSERVED_OFF = "MachineObservedOff", Polarity.NEUTRAL, "NoHeartbeat"
    IDLE = "Idle", Polarity.NEUTRAL
    """Whether wake on demand could release the machine. If False, the message names what keeps the machine on."""
    NEEDS_HUMAN = "NeedsHuman", Polarity.PROBLEM_IF_TRUE
    PROTECTED = "Protected", Polarity.PROBLEM_IF_TRUE
    LOCKED = "Locked", Polarity.NOTICE_IF_TRUE, "LockUnreadable"
    STARTUP_PAUSED = "StartupPaused", Polarity.NOTICE_IF_TRUE
    WAITING = "Waiting", Polarity.NOTICE_IF_TRUE, "JobCannotStart", "JobNameTaken", "ActivityUnknown"
    JOB_FAILED = "JobFailed", Polarity.PROBLEM_IF_TRUE
    """Why the last Job failed, as reported by its power driver or by Kubernetes."""
    JOB_LOST = "JobLost", Polarity.PROBLEM_IF_TRUE


class SlotCondition(ConditionType):
    """Condition types of a Node (slot). All are informational."""

    READY = "Ready", Polarity.NEUTRAL
    """The machine is in its intended state, on or off. `Usable` tells whether it can accept pods."""
    OBSERVED = "Observed", Polarity.NEUTRAL
    USABLE = "Usable", Polarity.NEUTRAL
    AUTOSCALER = "Autoscaler", Polarity.NEUTRAL
    NODE_KEPT = "NodeKept", Polarity.NEUTRAL
    """The Kubernetes Node is kept while the machine is off."""
    UNKNOWN_GROUP = "UnknownGroup", Polarity.PROBLEM_IF_TRUE
    INVALID_SLOT = "InvalidSlot", Polarity.PROBLEM_IF_TRUE
    EXHAUSTED = "Exhausted", Polarity.PROBLEM_IF_TRUE
    JOB_FAILED = "JobFailed", Polarity.PROBLEM_IF_TRUE
    """Why the last Job failed, as reported by its power driver or by Kubernetes."""
    POWER_UNKNOWN = "PowerUnknown", Polarity.PROBLEM_IF_TRUE
    POWER_FLAPPING = "PowerFlapping", Polarity.PROBLEM_IF_TRUE
    POWERS_ON_BY_ITSELF = "PowersOnByItself", Polarity.PROBLEM_IF_TRUE
    POWER = "Power", Polarity.NEUTRAL
    POWER_MISMATCH = "PowerMismatch", Polarity.PROBLEM_IF_TRUE
    NEEDS_HUMAN = "NeedsHuman", Polarity.PROBLEM_IF_TRUE
    PROTECTED = "Protected", Polarity.PROBLEM_IF_TRUE
    DRAIN_BLOCKED = "DrainBlocked", Polarity.NOTICE_IF_TRUE, "PodsNotEvicted", "CordonDenied", "DrainTimedOut"
    LOCKED = "Locked", Polarity.NOTICE_IF_TRUE, "LockUnreadable"
    STARTUP_PAUSED = "StartupPaused", Polarity.NOTICE_IF_TRUE
    WAITING = "Waiting", Polarity.NOTICE_IF_TRUE, "JobCannotStart", "JobNameTaken", "ActivityUnknown"
    ANNOTATION_UNREADABLE = "AnnotationUnreadable", Polarity.PROBLEM_IF_TRUE
    REQUEST_DENIED = "RequestDenied", Polarity.PROBLEM_IF_TRUE
    WRONG_MACHINE = "WrongMachine", Polarity.PROBLEM_IF_TRUE
    SHARED_MACHINE_ID = "SharedMachineId", Polarity.NOTICE_IF_TRUE, "DuplicateIdWithAgent"
    SHARED_PROVIDER_ID = "SharedProviderId", Polarity.PROBLEM_IF_TRUE
    NODE_METADATA_DROPPED = "NodeMetadataDropped", Polarity.NOTICE_IF_TRUE
    NODE_METADATA_SKIPPED = "NodeMetadataSkipped", Polarity.NOTICE_IF_TRUE
    NODE_CAPACITY_MISMATCH = "NodeCapacityMismatch", Polarity.NOTICE_IF_TRUE
    NODE_FEATURES_MISSING = "NodeFeaturesMissing", Polarity.NOTICE_IF_TRUE
    MAINTENANCE_BOOT_FAILED = "MaintenanceBootFailed", Polarity.PROBLEM_IF_TRUE
    MAINTENANCE_BLOCKED = "MaintenanceBlocked", Polarity.PROBLEM_IF_TRUE
    TOKEN_NOT_MOUNTED = "TokenNotMounted", Polarity.PROBLEM_IF_TRUE
    AGENT_NOT_READY = "AgentNotReady", Polarity.PROBLEM_IF_TRUE
    WAKE_ON_CONNECTION_READY = "WakeOnConnectionReady", Polarity.PROBLEM_UNLESS_TRUE


class GroupCondition(ConditionType):
    """Condition types of a Group."""

    READY = "Ready", Polarity.NEUTRAL
    # A mass failure: more than half of the pool's ready machines lost their heartbeat at about the same time.
    MASS_FAILURE = "MassFailure", Polarity.PROBLEM_IF_TRUE
    NO_CAPACITY = "NoCapacity", Polarity.PROBLEM_IF_TRUE
    INVALID_MAINTENANCE = "InvalidMaintenance", Polarity.PROBLEM_IF_TRUE
    STARTUP_TAINT_UNKNOWN = "StartupTaintUnknown", Polarity.PROBLEM_IF_TRUE
    WAKE_ON_DEMAND_READY = "WakeOnDemandReady", Polarity.PROBLEM_UNLESS_TRUE
    AUTOSCALER_CONNECTED = "AutoscalerConnected", Polarity.NEUTRAL
    FROZEN = "Frozen", Polarity.NOTICE_IF_TRUE, "FreezeUnreadable", "NewerSchema"
    POWER_CUT = "PowerCut", Polarity.NOTICE_IF_TRUE
    UPS_UNREACHABLE = "UpsUnreachable", Polarity.PROBLEM_IF_TRUE
    UPS_BLOCKED = "UpsBlocked", Polarity.PROBLEM_IF_TRUE


class ReclaimCondition(ConditionType):
    """Condition types of a NodeReclaim."""

    READY = "Ready", Polarity.NEUTRAL
    JOBS_STOPPED = "JobsStopped", Polarity.NEUTRAL
    CORDONED = "Cordoned", Polarity.NEUTRAL
    PODS_GONE = "PodsGone", Polarity.NEUTRAL, "PodsCameBack"
    LEFT_CLUSTER = "LeftCluster", Polarity.NOTICE_UNLESS_TRUE, "JobCannotStart", "GivenUp"
