"""Partial model of core/v1 Pod, used to drain nodes and to inspect the pods of Jobs."""

from datetime import datetime
from typing import TYPE_CHECKING, ClassVar

from pydantic import Field

from homelab_api.meta import ALL_FIELDS, KubeModel, KubeObject, ResourceInfo, Time

if TYPE_CHECKING:
    from collections.abc import Sequence


class PersistentVolumeClaimSource(KubeModel):
    """A pod volume's reference to a PersistentVolumeClaim."""

    claim_name: str = ""


class PodVolume(KubeModel):
    """A pod volume. Only the sources that involve a PersistentVolumeClaim are modelled."""

    name: str = ""
    persistent_volume_claim: PersistentVolumeClaimSource | None = None
    ephemeral: dict[str, object] | None = None


class PodContainer(KubeModel):
    """The fields of a container that identify it and explain its failure."""

    name: str = ""
    image: str = ""
    termination_message_policy: str = ""


class PodToleration(KubeModel):
    """A toleration. An empty key or effect matches every key or effect."""

    key: str = ""
    operator: str = "Equal"
    value: str = ""
    effect: str = ""


class PodSpec(KubeModel):
    """The node, restart policy, containers, volumes and tolerations of a pod."""

    node_name: str = ""
    restart_policy: str = "Always"
    containers: list[PodContainer] = Field(default_factory=list)
    init_containers: list[PodContainer] = Field(default_factory=list)
    volumes: list[PodVolume] = Field(default_factory=list)
    tolerations: list[PodToleration] = Field(default_factory=list)


class ContainerStatus(KubeModel):
    """The status of a container, as reported by the kubelet."""

    name: str = ""
    # Both states map "waiting", "running" or "terminated" to the details of that state.
    state: dict[str, dict[str, object] | None] = Field(default_factory=dict)
    last_state: dict[str, dict[str, object] | None] = Field(default_factory=dict)
    restart_count: int = 0

    @property
    def ever_started(self) -> bool:
        """Whether the container is running or has run. False if it was killed before it started."""
        if self.restart_count or any(self.last_state.values()):
            return True
        return any(entry.get("startedAt") for entry in self.state.values() if entry)

    @property
    def terminated(self) -> tuple[int, str] | None:
        """The exit code (-1 if missing) and termination message, or None if the container has not terminated."""
        entry = self.state.get("terminated")
        if not entry:
            return None
        code = entry.get("exitCode")
        exit_code = code if isinstance(code, int) else -1
        return exit_code, str(entry.get("message") or "")

    @property
    def succeeded_at(self) -> datetime | None:
        """When the container exited with code 0, by its Node's clock, or None."""
        entry = self.state.get("terminated") or {}
        at = entry.get("finishedAt")
        return datetime.fromisoformat(at) if isinstance(at, str) and entry.get("exitCode") == 0 else None

    @property
    def termination_reason(self) -> str:
        """The reason of the terminated state, or "" if the container has not terminated."""
        return str((self.state.get("terminated") or {}).get("reason") or "")

    @property
    def waiting_reason(self) -> str:
        """The reason of the waiting state, or "" if the container is not waiting."""
        waiting = self.state.get("waiting")
        return str(waiting.get("reason") or "") if waiting else ""


class PodCondition(KubeModel):
    """A pod condition."""

    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""
    last_transition_time: Time | None = None


class PodStatus(KubeModel):
    """The status of a pod."""

    phase: str = ""
    reason: str = ""
    message: str = ""
    conditions: list[PodCondition] = Field(default_factory=list)
    container_statuses: list[ContainerStatus] = Field(default_factory=list)
    init_container_statuses: list[ContainerStatus] = Field(default_factory=list)


class Pod(KubeObject):
    """A core/v1 Pod."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Pod", "pods")
    read_limit: ClassVar[int] = 16 * 1024
    expendable_fields: ClassVar[tuple[str, ...]] = ALL_FIELDS

    spec: PodSpec = Field(default_factory=PodSpec)
    status: PodStatus = Field(default_factory=PodStatus)

    @property
    def ended(self) -> bool:
        """Whether the pod is in a terminal phase, Succeeded or Failed."""
        return self.status.phase in {"Succeeded", "Failed"}

    @property
    def all_container_statuses(self) -> tuple[ContainerStatus, ...]:
        """The statuses of the pod's containers, followed by those of its init containers."""
        return (*self.status.container_statuses, *self.status.init_container_statuses)

    @property
    def ever_ran(self) -> bool:
        """Whether the kubelet has reported that any container of the pod started."""
        has_started = any(entry.ever_started for entry in self.all_container_statuses)
        return self.status.phase in {"Running", "Succeeded"} or has_started

    @property
    def pvc_names(self) -> list[str]:
        """Names of the pod's PersistentVolumeClaims."""
        return pvc_names(self.name, self.spec.volumes)

    def was_scheduled_after(self, at: datetime) -> bool:
        """Return whether the pod was bound to its node after `at`."""
        times = (entry.last_transition_time for entry in self.status.conditions if entry.type == "PodScheduled")
        scheduled_at = next(times, None) or self.metadata.creation_timestamp
        return scheduled_at is not None and scheduled_at > at


def pvc_names(pod_name: str, volumes: Sequence[PodVolume]) -> list[str]:
    """Return the names of a pod's PersistentVolumeClaims, including the `<pod>-<volume>` of ephemeral volumes."""
    named_claims = [volume.persistent_volume_claim.claim_name for volume in volumes if volume.persistent_volume_claim]
    return [*named_claims, *(f"{pod_name}-{volume.name}" for volume in volumes if volume.ephemeral is not None)]
