"""The result of a check: one entry in the output of `homelab-autoscaler doctor`."""

from dataclasses import dataclass
from enum import StrEnum


class CheckOutcome(StrEnum):
    """The outcome of a check."""

    PASS = "PASS"  # noqa: S105 - not a password
    WARN = "WARN"
    """Power control works, but something needs attention."""
    FAIL = "FAIL"
    SKIP = "SKIP"
    """Nothing was checked, for example because a permission is missing or there are no machines."""


class DoctorCheck(StrEnum):
    """The name of a check, and a factory for its findings. Scripts may depend on these values."""

    CRDS = "CRDs"
    MIGRATION = "Migration"
    OPERATOR = "Operator"
    WEBHOOK = "Webhook"
    ADMISSION_POLICY = "AdmissionPolicy"
    CERTIFICATES = "Certificates"
    CLOCKS = "Clocks"
    POOLS = "Pools"
    OBJECTS = "Objects"
    NODE_NAMES = "NodeNames"
    UNMANAGED_NODES = "UnmanagedNodes"
    JOB_PLACEMENT = "JobPlacement"
    BOOT_TIME = "BootTime"
    POWER_CONTROL = "PowerControl"
    PROBES = "Probes"
    VOLUMES = "Volumes"
    DEPENDENCIES = "Dependencies"
    ACTIVITY = "ActivityCheck"
    TIMETABLE = "Timetable"
    SHARED_DEVICES = "SharedDevices"
    POWER_METERS = "PowerMeters"
    MAC_ADDRESSES = "MACAddresses"
    NODE_OBJECTS = "NodeObjects"
    LONGHORN = "Longhorn"
    DAEMON_SETS = "DaemonSets"
    DESCHEDULER = "Descheduler"
    RECLAIM_AGENT = "ReclaimAgent"
    SCHEDULES = "Schedules"
    SCHEDULE_PROVIDERS = "ScheduleProviders"
    WORKLOAD_CLUSTERS = "WorkloadClusters"
    WAKE_ON_DEMAND = "WakeOnDemand"
    WAKE_ON_CONNECTION = "WakeOnConnection"
    FOLLOWING_APPS = "FollowingApps"
    UPS = "UPS"
    MAINTENANCE = "Maintenance"
    ROLLOUTS = "Rollouts"
    CONDITIONS = "Conditions"
    AUTOSCALER = "Autoscaler"

    def passed(self, message: str, subject: str = "") -> Finding:
        """Return a finding for something that was checked and works."""
        return Finding(self, CheckOutcome.PASS, subject, message)

    def warning(self, message: str, subject: str = "", *, fix: str) -> Finding:
        """Return a finding for something that needs attention."""
        return Finding(self, CheckOutcome.WARN, subject, message, fix)

    def failed(self, message: str, subject: str = "", *, fix: str) -> Finding:
        """Return a finding for something that does not work."""
        return Finding(self, CheckOutcome.FAIL, subject, message, fix)

    def skipped(self, message: str, subject: str = "") -> Finding:
        """Return a finding that explains why nothing was checked."""
        return Finding(self, CheckOutcome.SKIP, subject, message)


@dataclass(frozen=True, slots=True)
class Finding:
    """One result of a check. The field names are the keys in the output of `doctor -o json`.

    Attributes:
        check: The check that produced the finding.
        status: The outcome.
        subject: The affected object, or "" for the whole cluster.
        message: What was observed.
        fix: What the user should do. Set for WARN and FAIL.
    """

    check: DoctorCheck
    status: CheckOutcome
    subject: str
    message: str
    fix: str = ""
