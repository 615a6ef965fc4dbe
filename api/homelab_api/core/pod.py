"""corev1 Pod: for draining nodes and for knowing that a Job's container is gone."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import KubeModel, KubeObject, ResourceInfo


class ClaimedVolume(KubeModel):
    """The claim that a volume of a pod stands for."""

    claim_name: str = ""


class PodVolume(KubeModel):
    """A volume of a pod, as far as it may be a persistent one."""

    name: str = ""
    persistent_volume_claim: ClaimedVolume | None = None
    ephemeral: dict[str, object] | None = None


class PodContainer(KubeModel):
    """A container of a pod, as far as somebody asks."""

    name: str = ""
    image: str = ""


class PodSpec(KubeModel):
    """Where a pod runs, and with which images and volumes."""

    node_name: str = ""
    containers: list[PodContainer] = Field(default_factory=list)
    volumes: list[PodVolume] = Field(default_factory=list)


class ContainerStatus(KubeModel):
    """What became of a container, as its kubelet says."""

    name: str = ""
    state: dict[str, dict[str, object] | None] = Field(default_factory=dict)
    last_state: dict[str, dict[str, object] | None] = Field(default_factory=dict)
    restart_count: int = 0

    @property
    def ever_started(self) -> bool:
        """Whether it runs, or ran; one that was killed before it began has no start."""
        if self.restart_count or any(self.last_state.values()):
            return True
        return any(entry.get("startedAt") for entry in self.state.values() if entry)

    @property
    def terminated(self) -> tuple[int, str] | None:
        """Exit code and termination message; None while it has not ended."""
        entry = self.state.get("terminated")
        if not entry:
            return None
        code = entry.get("exitCode")
        return (code if isinstance(code, int) else -1), str(entry.get("message") or "")

    @property
    def end_reason(self) -> str:
        """Kubernetes' word for how it ended; "" while it has not."""
        return str((self.state.get("terminated") or {}).get("reason") or "")

    @property
    def waits_for(self) -> str:
        """Kubernetes' word for why it does not run; "" if it does, or did."""
        waiting = self.state.get("waiting")
        return str(waiting.get("reason") or "") if waiting else ""


class PodCondition(KubeModel):
    """A step of a pod's way, and why it has not been taken."""

    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""


class PodStatus(KubeModel):
    """How far a pod got."""

    phase: str = ""
    reason: str = ""
    message: str = ""
    conditions: list[PodCondition] = Field(default_factory=list)
    container_statuses: list[ContainerStatus] = Field(default_factory=list)
    init_container_statuses: list[ContainerStatus] = Field(default_factory=list)


class Pod(KubeObject):
    """corev1 Pod."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Pod", "pods")

    spec: PodSpec = Field(default_factory=PodSpec)
    status: PodStatus = Field(default_factory=PodStatus)

    @property
    def ended(self) -> bool:
        """Whether nothing of it runs any more, nor ever will."""
        return self.status.phase in {"Succeeded", "Failed"}

    @property
    def ever_ran(self) -> bool:
        """Whether any container of it was ever started, as far as a kubelet has said."""
        told = (*self.status.container_statuses, *self.status.init_container_statuses)
        return self.status.phase in {"Running", "Succeeded"} or any(entry.ever_started for entry in told)

    @property
    def volume_claims(self) -> list[str]:
        """Names of the PersistentVolumeClaims that it uses; Kubernetes names those of ephemeral volumes by a rule."""
        found = [
            volume.persistent_volume_claim.claim_name for volume in self.spec.volumes if volume.persistent_volume_claim
        ]
        return [*found, *(f"{self.name}-{volume.name}" for volume in self.spec.volumes if volume.ephemeral is not None)]
