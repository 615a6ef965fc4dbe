"""Partial model of batch/v1 Job. Every power command runs as a Job."""

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import JsonObject, KubeModel, KubeObject, ResourceInfo, Time


class JobSpec(KubeModel):
    """The spec of a Job. `template` is kept as plain JSON."""

    suspend: bool | None = None
    ttl_seconds_after_finished: int | None = None
    template: JsonObject = Field(default_factory=dict)


class JobCondition(KubeModel):
    """A Job condition: Complete, Failed, FailureTarget, SuccessCriteriaMet or Suspended."""

    type: str
    status: str
    reason: str = ""
    message: str = ""
    last_transition_time: Time | None = None


class JobStatus(KubeModel):
    """The status of a Job."""

    start_time: Time | None = None
    completion_time: Time | None = None
    active: int = 0
    ready: int = 0
    succeeded: int = 0
    failed: int = 0
    conditions: list[JobCondition] = Field(default_factory=list)


class Job(KubeObject):
    """A batch/v1 Job."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("batch", "v1", "Job", "jobs")

    spec: JobSpec = Field(default_factory=JobSpec)
    status: JobStatus = Field(default_factory=JobStatus)

    def condition(self, condition_type: str) -> JobCondition | None:
        """Return the condition of the given type if its status is True, otherwise None."""
        return next((c for c in self.status.conditions if c.type == condition_type and c.status == "True"), None)

    @property
    def succeeded(self) -> bool:
        """Whether the Job completed successfully. This does not prove that the machine's power state changed."""
        return self.condition("Complete") is not None

    @property
    def failed(self) -> bool:
        """Whether the Job failed, for example because of an exit code, its deadline or a rejected pod."""
        return self.condition("Failed") is not None

    @property
    def finished(self) -> bool:
        """Whether the Job succeeded or failed. A finished Job starts no more pods."""
        return self.succeeded or self.failed

    @property
    def suspended(self) -> bool:
        """Whether `spec.suspend` is set."""
        return bool(self.spec.suspend)
