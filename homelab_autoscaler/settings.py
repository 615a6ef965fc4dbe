"""The operator's timeouts, intervals and limits.

Each field in `CONFIGURABLE` can be set by a flag of the manager or by an environment variable, for example
`HOMELAB_AUTOSCALER_JOB_TIMEOUT=6m`. Times are stored as seconds and can be given as a number or as a duration with
units. `--time-factor` divides all of them (see `Settings.scaled`). It does not affect times set on objects, such as a
slot's `timeoutSeconds` or a Group's `maxNodeProvisionTime`.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Annotated, Final, Self

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field

from homelab_autoscaler.util.durations import parse_typed_duration

if TYPE_CHECKING:
    from pydantic.fields import FieldInfo

ENV_PREFIX: Final = "HOMELAB_AUTOSCALER_"
"""Prefix of the environment variables. Their names are case-insensitive."""
_BUDGETED_JOB_TIMEOUT: Final = 300.0
"""The largest `timeoutSeconds` of a slot's Job that `Settings.job_timeout` already covers.

If a slot sets more, the difference is added to the Job's timeout and, for a startup, to the boot window.
"""


def to_seconds(text: str | float) -> float:
    """Parse a duration or a number of seconds. Raises ValueError for any other text."""
    try:
        return float(text)
    except ValueError:
        return parse_typed_duration(str(text)).total_seconds()


Seconds = Annotated[float, BeforeValidator(to_seconds), Field(gt=0, allow_inf_nan=False)]
SecondsOrOff = Annotated[float, BeforeValidator(to_seconds), Field(ge=0, allow_inf_nan=False)]
Count = Annotated[int, Field(ge=1)]


class Constants(BaseModel):
    """The durations and limits that users cannot set. `--time-factor` scales them, and tests may change them."""

    model_config = ConfigDict(frozen=True, extra="forbid", defer_build=True)

    lock_hold_limit: float = 86400.0
    """Maximum time to respect another process's lock unless renewed. Also the limit of a stored return grace period."""
    job_failure_target_grace: float = 30.0
    """Time until a Job with the FailureTarget condition counts as failed."""
    job_pod_wait: float = 20.0
    """Time for a Job's pod to be created or removed."""
    job_pod_force_after: float = 2.0
    """Time until a stopped Job's pod is force-deleted."""
    forced_pod_wait: float = 30.0
    """Time for deleted pods to exit after a drain timeout."""
    device_pause: float = 3.0
    """Minimum pause between Jobs for the same power device."""
    drain_interval: float = 1.0
    """Maximum length of a drain step, and the pause between steps."""
    requeue_delay: float = 1.0
    """Requeue delay when a change is expected soon."""
    retry_interval: float = 15.0
    """Interval for retrying a blocked operation."""
    eject_force_after: float = 10.0
    """Time after its grace period until a reclaim force-deletes a pod."""
    node_detach_wait: float = 390.0  # Longer than the six minutes after which Kubernetes force-detaches volumes.
    """How long to keep a powered-off Node that has volumes attached."""
    flapping_window: float = 3600.0
    """Period in which shutdown Jobs count towards `--flapping-limit`."""
    min_claim_ttl: float = 120.0
    """Minimum time to keep a finished claim."""
    claim_record_wait: float = 1.0
    """Time for a finished claim to be recorded on its slot."""
    slot_refresh_age: float = 10.0
    """Maximum age of the slot data used to create a claim."""
    mass_failure_window: float = 120.0
    """Heartbeats lost within this period count as one mass failure."""
    clock_settle_time: float = 120.0
    """How long the cluster's clock has to run steadily before the operator acts on it."""
    ups_poll: float = 2.0
    """Interval for reading a UPS."""
    machine_poll: float = 1.0
    """Interval of a slot's `spec.probe` during a boot. It is 10 times longer while on, and 60 times while off."""
    wake_batch_idle: float = 0.15
    """How long to wait for another pending pod before machines are woken."""
    wake_batch_window: float = 0.5
    """Longest time to collect pending pods that keep arriving."""
    wake_backoff: float = 1800.0
    """First pause after a boot that pods did not use. It doubles each time."""
    wake_backoff_max: float = 43200.0
    """Longest pause after boots that pods did not use."""
    max_transitions: int = 32
    """Maximum entries in a slot's `status.recentTransitions`."""
    history_window: float = 86400.0
    """How long to keep a slot's transitions and activations."""
    max_activations: int = 512
    """Maximum entries in a slot's `status.recentActivations`."""


class Settings(Constants):
    """The operator's settings. They are immutable, so a change requires a restart.

    Raises:
        pydantic.ValidationError: A value is invalid. The error names the field and what it accepts.
    """

    # Startup
    job_timeout: Seconds = 300.0
    """How long a startup or shutdown Job may run."""
    monitor_poll: Seconds = 30.0
    """Fallback interval for checking a running Job."""
    registration_wait: Seconds = 90.0
    """Time for a node to register after its startup Job."""
    gate_timeout: Seconds = 240.0
    """Time for a registered node to pass the readiness gate."""
    uncordon_retry_max: Seconds = 10.0
    """Maximum backoff between attempts to uncordon a node."""
    deadline_slack: Seconds = 60.0
    """Margin added to a claim's boot deadline."""
    autoscaler_max_node_provision_time: Seconds = 900.0
    """Cluster Autoscaler's boot timeout, for pools without `maxNodeProvisionTime`."""

    # Operations
    lock_timeout: Seconds = 300.0
    """Time until a slot's operation lock expires unless renewed."""
    min_stuck_time: Seconds = 900.0
    """Minimum time before an operation counts as stuck."""
    probe_after: SecondsOrOff = 300.0
    """Interval between queries of a power device. 0 queries only on request."""
    activity_interval: Seconds = 300.0
    """Interval between activity checks while a machine is in use, or while its check fails."""
    return_grace: Annotated[Seconds, Field(le=86400)] = 600.0
    """How long a returned machine stays on without a claim. At most a day."""
    never_used_wait: Seconds = 60.0
    """Delay before powering off a machine that was never claimed."""

    # Shutdown
    power_off_wait: Seconds = 120.0
    """Time for a machine to power off after its shutdown Job."""
    detach_wait: Seconds = 60.0
    """Time for volumes to detach between drain and power-off."""
    heartbeat_timeout: Seconds = 40.0
    """Time without a Lease renewal until the heartbeat is missing. Match the kubelet's nodeLeaseDurationSeconds."""
    shutdown_pause: Seconds = 1800.0
    """Pause after `--max-attempts` failed shutdowns, or after `--flapping-limit` is reached."""
    flapping_limit: Count = 6
    """Shutdown Jobs allowed per machine within an hour."""

    # Claims and schedules
    max_attempts: Count = 3
    """Consecutive failed startups or shutdowns before retries pause."""
    exhausted_after: SecondsOrOff = 1800.0
    """Pause after `--max-attempts` failed startups. 0 requires a manual claim."""
    finalizer_poll: Seconds = 15.0
    """Interval for checking the machine of a deleted claim."""
    claim_ttl: Seconds = 3600.0
    """How long to keep a finished claim by default."""

    # Pools
    idle_resync: Seconds = 300.0
    """Reconcile interval when nothing changes."""

    # Wake on demand
    wake_settle_time: Seconds = 60.0
    """Time for the scheduler to use a machine that has become ready."""

    @property
    def take_back_wait(self) -> float:
        """Seconds that a Node must stay Ready after a possible power-off before it gets pods. 600 by default."""
        return max(2 * self.lock_timeout, self.power_off_wait)

    @property
    def boot_budget(self) -> float:
        """The minimum boot window in seconds, which is the sum of all waits in a startup. 730 by default."""
        return (
            self.job_timeout
            + self.monitor_poll
            + self.registration_wait
            + self.gate_timeout
            + self.uncordon_retry_max
            + self.deadline_slack
        )

    def effective_job_timeout(self, timeout_seconds: float | None = None) -> float:
        """Return the seconds that a Job may run.

        This is `job_timeout`, plus the amount by which the slot's `timeoutSeconds` exceeds `_BUDGETED_JOB_TIMEOUT`. A
        smaller `timeoutSeconds`, or None, does not shorten it.
        """
        return self.job_timeout + _extra_job_timeout(timeout_seconds)

    def registration_timeout(self, timeout_seconds: float | None) -> float:
        """Return the seconds from a power-on until the node must register, for a slot with this `timeoutSeconds`."""
        return self.effective_job_timeout(timeout_seconds) + self.registration_wait

    def extra_provision_time(self, max_node_provision_time: timedelta | None) -> float:
        """Return the seconds by which a pool's `maxNodeProvisionTime` exceeds `boot_budget`, or 0."""
        seconds = max_node_provision_time.total_seconds() if max_node_provision_time else 0.0
        return max(0.0, seconds - self.boot_budget)

    def boot_window(
        self, max_node_provision_time: timedelta | float | None = None, timeout_seconds: float | None = None
    ) -> float:
        """Return the seconds that a claim has to become ready.

        This is the larger of `boot_budget` and `max_node_provision_time`, plus the amount by which `timeout_seconds`
        exceeds `_BUDGETED_JOB_TIMEOUT`. Besides the claim's `deadlineAt`, it determines how long a ready claim may have
        no heartbeat before it fails as MachineGone, how long a mass failure delays shutdowns, and `stuck_threshold`.

        Args:
            max_node_provision_time: The claim's `spec.maxNodeProvisionTime`, or None if it is unset.
            timeout_seconds: The slot's `startupPodSpec.timeoutSeconds`, or None if it is unknown.
        """
        provision_time = max_node_provision_time or 0.0
        if isinstance(provision_time, timedelta):
            provision_time = provision_time.total_seconds()
        return max(self.boot_budget, provision_time) + _extra_job_timeout(timeout_seconds)

    def stuck_threshold(
        self, max_node_provision_time: timedelta | float | None = None, timeout_seconds: float | None = None
    ) -> float:
        """Return the seconds after which an operation is stuck: at least a boot window plus a lock timeout."""
        return max(self.min_stuck_time, self.boot_window(max_node_provision_time, timeout_seconds) + self.lock_timeout)

    def scaled(self, factor: float) -> Self:
        """Return a copy with every duration divided by `factor`. Counts are unchanged.

        Raises:
            ValueError: The factor is not a positive, finite number.
        """
        if not 0 < factor < float("inf"):
            raise ValueError(
                f"time factor {factor} is invalid. Use a positive number, such as 10 for ten times faster."
            )
        fields = type(self).model_fields
        times = {name: getattr(self, name) / factor for name, field in fields.items() if is_duration(field)}
        return self.model_copy(update=times)


CONFIGURABLE: Final = {
    name: field for name, field in Settings.model_fields.items() if name not in Constants.model_fields
}
"""The fields that have a flag and an environment variable."""


def is_duration(field: FieldInfo) -> bool:
    """Return whether a setting is a duration in seconds, and not a count."""
    return field.annotation is float


def _extra_job_timeout(timeout_seconds: float | None) -> float:
    return max(0.0, (timeout_seconds or 0.0) - _BUDGETED_JOB_TIMEOUT)
