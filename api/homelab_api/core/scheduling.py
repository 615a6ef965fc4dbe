"""Partial models of Pods and DaemonSets, with the fields that decide where a pod can run.

They are too large to cache for every pod. `homelab_autoscaler.demand.pod_fit.pods` reads them and keeps a summary.
"""

from typing import ClassVar

from pydantic import Field

from homelab_api.core.pod import Pod, PodCondition, PodToleration, PodVolume
from homelab_api.core.storage import IscsiSource, NetworkVolume, NodeSelector, NodeSelectorRequirement, Resources
from homelab_api.meta import KubeModel, KubeObject, ResourceInfo, Time


class Present(KubeModel):
    """A value of which only the presence matters."""

    name: str = ""


class ContainerPort(KubeModel):
    """A port of a container."""

    container_port: int = 0
    host_port: int = 0
    host_ip: str = Field(default="", alias="hostIP")
    protocol: str = "TCP"


class VolumeMount(KubeModel):
    """Where a container mounts a volume, or a part of it."""

    name: str = ""
    mount_path: str = ""


class SchedulingContainer(KubeModel):
    """A container. An init container with the restart policy `Always` is a sidecar."""

    name: str = ""
    image: str = ""
    command: tuple[str, ...] = ()
    args: tuple[str, ...] = ()
    resources: Resources = Resources()
    ports: tuple[ContainerPort, ...] = ()
    restart_policy: str = ""
    volume_mounts: tuple[VolumeMount, ...] = ()


class EmptyDir(KubeModel):
    """A volume that is deleted with its pod."""

    medium: str = ""

    @property
    def is_on_disk(self) -> bool:
        """Whether the volume is stored neither in memory nor in huge pages."""
        return not self.medium.startswith(("Memory", "HugePages"))


class HostPath(KubeModel):
    """A file or directory of the node."""

    path: str = ""
    type: str = ""


class SchedulingVolume(PodVolume, NetworkVolume):
    """A pod volume, with the sources that hold local data or that the scheduler checks for conflicts."""

    empty_dir: EmptyDir | None = None
    host_path: HostPath | None = None
    aws_elastic_block_store: Present | None = None
    gce_persistent_disk: Present | None = None
    iscsi: IscsiSource | None = None
    rbd: Present | None = None


class LabelSelector(KubeModel):
    """Selects the objects that meet all requirements."""

    match_labels: dict[str, str] = Field(default_factory=dict)
    match_expressions: tuple[NodeSelectorRequirement, ...] = ()


class PodAffinityTerm(KubeModel):
    """Selects pods in the same topology domain, for example on the same node.

    The API server adds `matchLabelKeys` and `mismatchLabelKeys` to the label selector when it creates the pod.
    """

    label_selector: LabelSelector | None = None
    namespaces: tuple[str, ...] = ()
    namespace_selector: LabelSelector | None = None
    topology_key: str = ""


class PodAffinity(KubeModel):
    """The required terms of a pod affinity or anti-affinity."""

    required: tuple[PodAffinityTerm, ...] = Field(default=(), alias="requiredDuringSchedulingIgnoredDuringExecution")


class NodeAffinity(KubeModel):
    """The required terms of a node affinity."""

    required: NodeSelector | None = Field(default=None, alias="requiredDuringSchedulingIgnoredDuringExecution")


class Affinity(KubeModel):
    """The affinities of a pod."""

    node_affinity: NodeAffinity = NodeAffinity()
    pod_affinity: PodAffinity = PodAffinity()
    pod_anti_affinity: PodAffinity = PodAffinity()


class SpreadConstraint(KubeModel):
    """A topology spread constraint."""

    when_unsatisfiable: str = ""
    topology_key: str = ""
    label_selector: LabelSelector | None = None
    match_label_keys: tuple[str, ...] = ()
    max_skew: int = 1
    min_domains: int = 1
    node_affinity_policy: str = "Honor"
    node_taints_policy: str = "Ignore"


class PodResourceClaim(KubeModel):
    """An entry of a pod's `resourceClaims` or `resourceClaimStatuses`."""

    name: str = ""
    resource_claim_name: str = ""
    resource_claim_template_name: str = ""


class SchedulingSpec(KubeModel):
    """The fields of a pod spec that the scheduler reads."""

    node_name: str = ""
    scheduler_name: str = ""
    restart_policy: str = "Always"
    priority: int = 0
    host_network: bool = False
    containers: tuple[SchedulingContainer, ...] = ()
    init_containers: tuple[SchedulingContainer, ...] = ()
    resources: Resources = Resources()
    overhead: dict[str, str] = Field(default_factory=dict)
    node_selector: dict[str, str] = Field(default_factory=dict)
    affinity: Affinity = Affinity()
    tolerations: tuple[PodToleration, ...] = ()
    volumes: tuple[SchedulingVolume, ...] = ()
    topology_spread_constraints: tuple[SpreadConstraint, ...] = ()
    resource_claims: tuple[PodResourceClaim, ...] = ()
    scheduling_gates: tuple[Present, ...] = ()


class Termination(KubeModel):
    """The end of a container."""

    finished_at: Time | None = None
    exit_code: int = 0
    reason: str = ""

    @property
    def is_failed_run(self) -> bool:
        """Whether the container ran and failed. The kubelet also reports an exit code if it never started."""
        return self.exit_code != 0 and self.reason not in {"StartError", "ContainerCannotRun", "ContainerStatusUnknown"}


class ContainerState(KubeModel):
    """The state of a container. Only its end is modelled."""

    terminated: Termination = Termination()


class ContainerAllocation(KubeModel):
    """The resources that a container has. They differ from its spec while it is resized."""

    name: str = ""
    resources: Resources = Resources()
    allocated_resources: dict[str, str] = Field(default_factory=dict)
    restart_count: int = 0
    state: ContainerState = ContainerState()


class SchedulingStatus(KubeModel):
    """The fields of a pod status that the scheduler reads or writes."""

    phase: str = ""
    nominated_node_name: str = ""
    conditions: tuple[PodCondition, ...] = ()
    container_statuses: tuple[ContainerAllocation, ...] = ()
    init_container_statuses: tuple[ContainerAllocation, ...] = ()
    resource_claim_statuses: tuple[PodResourceClaim, ...] = ()

    @property
    def may_have_run(self) -> bool:
        """Whether a container may have run. A pod is still pending while only some of its containers run."""
        return self.phase != "Pending" or bool(self.container_statuses or self.init_container_statuses)


class PodManifest(KubeObject):
    """A core/v1 Pod."""

    resource: ClassVar[ResourceInfo] = Pod.resource

    spec: SchedulingSpec = SchedulingSpec()
    status: SchedulingStatus = SchedulingStatus()


class PodTemplate(KubeModel):
    """A pod template."""

    spec: SchedulingSpec = SchedulingSpec()


class UpdateStrategy(KubeModel):
    """How a DaemonSet replaces its pods."""

    type: str = "RollingUpdate"


class DaemonSetSpec(KubeModel):
    """The spec of a DaemonSet."""

    template: PodTemplate = PodTemplate()
    update_strategy: UpdateStrategy = UpdateStrategy()


class DaemonSetStatus(KubeModel):
    """The progress of a DaemonSet's rollout."""

    observed_generation: int = 0
    desired_number_scheduled: int = 0
    current_number_scheduled: int = 0
    updated_number_scheduled: int = 0
    number_available: int = 0


class DaemonSetManifest(KubeObject):
    """An apps/v1 DaemonSet."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "DaemonSet", "daemonsets")

    spec: DaemonSetSpec = DaemonSetSpec()
    status: DaemonSetStatus = DaemonSetStatus()
