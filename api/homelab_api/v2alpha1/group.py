"""Group: a pool of similar machines. Cluster Autoscaler sees it as one node group."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar

from pydantic import Field

from homelab_api import names
from homelab_api.core import Taint
from homelab_api.meta import Conditions, Duration, KubeModel, ResourceInfo, Time
from homelab_api.partial import Spec, TolerantObject
from homelab_api.schema import (
    NAME_FITS_LABEL,
    POSITIVE_DURATION,
    Bounds,
    CelRule,
    DecimalOrEmpty,
    Labels,
    ListType,
    Nullable,
    TemplateResources,
    max_duration,
)
from homelab_api.v2alpha1.demand import WakeFor, WakeOnDemand, WakeOnDemandStatus
from homelab_api.v2alpha1.energy import MAX_MANAGER_OUTAGES, ManagerOutage, Tariff
from homelab_api.v2alpha1.enums import GroupCondition, GroupHealth, NodeObjects
from homelab_api.v2alpha1.maintenance import Maintenance
from homelab_api.v2alpha1.ups import Ups, UpsStatus

DEFAULT_READINESS_TAINTS = (
    Taint(key="node.cilium.io/agent-not-ready", effect="NoSchedule"),
    Taint(key="node.cilium.io/agent-not-ready", effect="NoExecute"),
)
"""Cilium's startup taint. Its documentation recommends both effects, and clusters use either one."""

Taints = Annotated[list[Taint], ListType("map", ("key", "effect")), Bounds(max_items=32)]
"""A list of taints with one entry per key and effect."""

Size = Annotated[int, Bounds(minimum=0, maximum=10000)]


class NodeTemplate(KubeModel):
    """The node that a machine of the pool provides. Used to scale up from zero."""

    capacity: TemplateResources = Field(default_factory=dict)
    """Resources of the machine, for example `cpu: 16`."""
    allocatable: TemplateResources = Field(default_factory=dict)
    """Resources available to pods, if less than `capacity`. If too high, machines boot for pods that do not fit."""
    labels: Labels = Field(default_factory=dict)
    """Labels that the node will have."""
    taints: Taints = Field(default_factory=list)
    """Permanent taints of the node. Do not list startup taints."""


class OnDrainTimeout(StrEnum):
    """What happens if pods remain when a drain times out."""

    WAIT = "Wait"
    """Keep the machine on until the pods can be evicted."""
    FORCE = "Force"
    """Delete the pods and power off the machine."""


class Drain(KubeModel):
    """How a node is drained before its machine is powered off."""

    timeout: Annotated[Duration, max_duration()] = timedelta(minutes=5)
    """How long the pods have to leave the node before `onTimeout` applies."""
    on_timeout: OnDrainTimeout = OnDrainTimeout.WAIT
    """`Wait` keeps the machine on while pods remain. `Force` deletes them, even past a PodDisruptionBudget."""


class ManualPowerOn(KubeModel):
    """What happens after a person powers a machine on, with its button or with `wake`."""

    keep_for: Annotated[Duration | None, POSITIVE_DURATION, max_duration("30d")] = None
    """Keep the machine on for this time, at most 30d. The default is 2h, or the idle timeout with an activity check."""


# A CEL expression that is true if the variable `taint` is not one of the pool's readiness taints.
_NOT_READINESS = "!self.nodeReadinessTaints.exists(other, other.key == taint.key && other.effect == taint.effect)"


class GroupSpec(Spec):
    """Desired state of a pool. The operator never writes it."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "!has(self.maxSize) || !has(self.minSize) || self.minSize <= self.maxSize",
            "minSize is greater than maxSize: lower minSize or raise maxSize",
            field_path=".minSize",
        ),
        CelRule(
            f"!has(self.nodeTaints) || !has(self.nodeReadinessTaints) || self.nodeTaints.all(taint, {_NOT_READINESS})",
            "a taint is in both nodeTaints and nodeReadinessTaints, so the node would never become ready: remove it "
            "from one of the two lists",
            field_path=".nodeTaints",
        ),
    )

    scale_down_utilization_threshold: DecimalOrEmpty | None = None
    """A machine with a utilization below this fraction, such as 0.5, may be powered off."""
    scale_down_gpu_utilization_threshold: DecimalOrEmpty | None = None
    """Like `scaleDownUtilizationThreshold`, for machines with GPUs."""
    scale_down_unneeded_time: Annotated[Duration | None, max_duration()] = None
    """How long a machine must be unneeded before it is powered off."""
    scale_down_unready_time: Annotated[Duration | None, max_duration()] = None
    """How long a machine must be unready before it is powered off."""
    max_node_provision_time: Annotated[Duration | None, POSITIVE_DURATION, max_duration()] = None
    """How long Cluster Autoscaler waits for a node.

    A value above 12m10s also extends the operator's own startup timeouts. Raise it for machines that boot slowly.
    """
    zero_or_max_node_scaling: bool | None = None
    """Cluster Autoscaler powers on either all machines of the pool or none."""
    ignore_daemon_sets_utilization: bool | None = None
    """Exclude DaemonSet pods from the utilization."""
    node_readiness_taints: Taints = Field(default_factory=lambda: list(DEFAULT_READINESS_TAINTS))
    """A node is not ready for pods while it has one of these taints. Defaults to Cilium's taint. Use `[]` for none."""
    node_taints: Taints = Field(default_factory=list)
    """Taints kept on every node of the pool, from its registration until its claim ends."""
    node_labels: Labels = Field(default_factory=dict)
    """Labels kept on every node of the pool."""
    wake_on_demand: Annotated[WakeOnDemand | None, Nullable()] = None
    """Power on machines for pending pods, and power off idle machines, without Cluster Autoscaler."""
    ups: Annotated[Ups | None, Nullable()] = None
    """Power off the machines during a power cut, and bring them back when power returns."""
    maintenance: Annotated[Maintenance | None, Nullable()] = None
    """Boot machines that have been off for a long time, one at a time."""
    wake_for_rollouts: bool | None = None
    """Boot machines whose kept Node would block the rollout of a DaemonSet, or has a pod waiting on it.

    The default is true.
    """
    min_size: Size = 0
    """Minimum number of machines that Cluster Autoscaler keeps requested."""
    max_size: Size | None = None
    """Maximum number of machines that Cluster Autoscaler requests. Also limited by the number of usable slots."""
    template: NodeTemplate | None = None
    """Describes the nodes to Cluster Autoscaler. To scale up from zero, set this or `nodeCapacity` on slots."""
    drain: Drain = Field(default_factory=Drain)
    """How a node is drained before its machine is powered off."""
    energy: Tariff | None = None
    """Electricity price and time zone for the energy report."""
    adopt_running_machines: bool = True
    """Keep a machine on if it is already running when its slot is created. If false, it is powered off."""
    manual_power_on: ManualPowerOn | None = None
    """What happens to a machine without an owner that is powered on manually, for example for maintenance."""
    node_objects: NodeObjects = NodeObjects.AUTO
    """Whether the Node object is kept or deleted when its machine is powered off.

    `Auto` keeps a Node that has a finalizer, a pinned PersistentVolume, a node-local storage driver or a Rook OSD, or
    if that cannot be checked. It also keeps the Node of a machine that suspends. Use `Keep` if scripts suspend the
    machines. With `Delete`, a storage system may delete volumes.
    """


class GroupStatus(KubeModel):
    """Observed state of a pool."""

    slots: int | None = None
    """Number of slots in the pool."""
    on: int | None = None
    """Number of machines with a kubelet heartbeat, whether Ready or not."""
    off: int | None = None
    """Number of machines that are off or have no kubelet heartbeat."""
    target: int | None = None
    """Number of requested machines, which is Cluster Autoscaler's target size."""
    health: GroupHealth | None = None
    """Health of the pool."""
    last_scale_at: Time | None = None
    """When the target size last changed."""
    last_scale_action: Annotated[str | None, Bounds(max_length=256)] = None
    """Description of the last change of the target size."""
    manager_outages: Annotated[
        list[ManagerOutage] | None, ListType("atomic"), Bounds(max_items=MAX_MANAGER_OUTAGES)
    ] = None
    """Recent periods when the operator was not running. The energy report counts them as unknown."""
    wake_on_demand: WakeOnDemandStatus | None = None
    """State of wake on demand, if `spec.wakeOnDemand` is set."""
    ups: UpsStatus | None = None
    """State of the UPS, if `spec.ups` is set."""
    conditions: Conditions = Field(default_factory=list)
    """Conditions of the pool."""
    observed_generation: int | None = None
    """Generation of the spec that this status describes."""


class Group(TolerantObject):
    """A pool of machines. A slot joins the pool through the label `infra.homecluster.dev/group` or `group`.

    Scaling options that are not set fall back to Cluster Autoscaler's flags.
    """

    resource: ClassVar[ResourceInfo] = ResourceInfo(names.GROUP, "v2alpha1", "Group", "groups")
    rules: ClassVar[tuple[CelRule, ...]] = (NAME_FITS_LABEL,)

    spec: GroupSpec = Field(default_factory=GroupSpec)
    """Scaling options and node settings of the pool."""
    status: GroupStatus = Field(default_factory=GroupStatus)
    """Observed state of the pool."""

    @property
    def uses_cluster_autoscaler(self) -> bool:
        """Whether the pool is offered to Cluster Autoscaler. With `wakeOnDemand.pods: All`, it is not."""
        return self.spec.wake_on_demand is None or self.spec.wake_on_demand.pods is not WakeFor.ALL

    @property
    def reports_connected_autoscaler(self) -> bool:
        """Whether the condition `AutoscalerConnected` is true."""
        conditions = self.status.conditions
        return any(entry.type == GroupCondition.AUTOSCALER_CONNECTED and entry.status == "True" for entry in conditions)

    @property
    def wakes_for_rollouts(self) -> bool:
        """The value of `spec.wakeForRollouts`, or its default."""
        return self.spec.wake_for_rollouts is not False
