"""Reasons of the Kubernetes Events that lifecycle operations record.

docs/reference/reasons.md explains them.
"""

from typing import Final

SCALE_UP_DEFERRED: Final = "ScaleUpDeferred"
SCALE_DOWN_DEFERRED: Final = "ScaleDownDeferred"
SHUTDOWN_ABORTED: Final = "ShutdownAborted"
SHUTDOWN_STARTED: Final = "ShutdownStarted"
SHUTDOWN_JOB_FAILED: Final = "ShutdownJobFailed"
SHUTDOWN_JOB_TIMEOUT: Final = "ShutdownJobTimeout"
SHUTDOWN_ATTEMPT_LIMIT_REACHED: Final = "ShutdownAttemptLimitReached"
POWER_FLAPPING: Final = "PowerFlapping"
FREQUENT_WAKES: Final = "FrequentWakes"  # One client's connections wake a machine often.
TASK_MISSED: Final = "TaskMissed"  # A task of a standalone machine was due while the machine was down.
TIMETABLE_PROBLEM: Final = "TimetableProblem"
APP_STOPPED: Final = "AppStopped"
APP_RESTORED: Final = "AppRestored"
APP_NOT_FOLLOWING: Final = "AppNotFollowing"
CERTIFICATE_EXPIRING: Final = "CertificateExpiring"
POWER_MISMATCH: Final = "PowerMismatch"  # Probes contradict the power state that the operator expects.
READINESS_GATE_TIMEOUT: Final = "ReadinessGateTimeout"
DRAIN_FORCED: Final = "DrainForced"
DRAIN_TIMED_OUT: Final = "DrainTimedOut"
CORDON_DENIED: Final = "CordonDenied"
CORDON_RESTORED: Final = "CordonRestored"
UNCORDON_DENIED: Final = "UncordonDenied"
NODE_LEFT_CORDONED: Final = "NodeLeftCordoned"
NODE_DELETION_DENIED: Final = "NodeDeletionDenied"
VOLUMES_ATTACHED: Final = "VolumesAttached"
NODE_PROTECTED: Final = "NodeProtected"  # A shutdown or reclaim was rejected, because the node is protected.
DEVICE_SHARED: Final = "DeviceShared"
NODE_BEING_DELETED: Final = "NodeBeingDeleted"
NODE_LABELS_APPLIED: Final = "NodeLabelsApplied"
NODE_METADATA_NOT_RESTORED: Final = "NodeMetadataNotRestored"
REQUEST_DENIED: Final = "RequestDenied"
JOB_DELETED: Final = "JobDeleted"
JOB_KILLED: Final = "JobKilled"
JOB_SUSPENDED: Final = "JobSuspended"
JOB_RESUMED_EXTERNALLY: Final = "JobResumedExternally"
JOB_NAME_TAKEN: Final = "JobNameTaken"
JOB_CANNOT_START: Final = "JobCannotStart"
MACHINE_RECLAIMED: Final = "MachineReclaimed"
MACHINE_RETURNED: Final = "MachineReturned"
PODS_CAME_BACK: Final = "PodsCameBack"
STILL_RECLAIMED: Final = "StillReclaimed"
POWER_KNOWN: Final = "PowerKnown"  # The condition PowerUnknown has ended.
POWERED_ON_BY_OWNER: Final = "PoweredOnByOwner"
AGENT_NOT_INSTALLED: Final = "AgentNotInstalled"
RECLAIM_NOT_ENABLED: Final = "ReclaimNotEnabled"
ANNOTATION_UNREADABLE: Final = "AnnotationUnreadable"
FROZEN: Final = "Frozen"
UNFROZEN: Final = "Unfrozen"
