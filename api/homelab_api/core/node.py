"""Partial model of core/v1 Node. The class is called CoreNode because `Node` is this project's slot resource."""

from ipaddress import ip_address
from typing import Annotated, ClassVar, Final

from pydantic import Field

from homelab_api.meta import KubeModel, KubeObject, ResourceInfo, Time
from homelab_api.schema import LabelKey, LabelValue, OneOf

INTERNAL_IP: Final = "InternalIP"
"""Address type of a node's cluster-internal IP addresses."""


class Taint(KubeModel):
    """A node taint, identified by its key and effect."""

    key: LabelKey
    """Taint key: NAME or DOMAIN/NAME."""
    effect: Annotated[str, OneOf(("NoSchedule", "PreferNoSchedule", "NoExecute"))]
    """Effect on pods that do not tolerate the taint."""
    value: LabelValue | None = None
    """Optional value. It is not part of the taint's identity."""
    time_added: Time | None = None
    """When the taint was added."""


class NodeSpec(KubeModel):
    """The fields of a node's spec that the operator reads or patches."""

    provider_id: str = Field(default="", alias="providerID")
    unschedulable: bool = False
    taints: list[Taint] = Field(default_factory=list)


class NodeCondition(KubeModel):
    """A node condition, written by the kubelet or the node lifecycle controller."""

    type: str
    status: str
    reason: str = ""
    message: str = ""
    last_transition_time: Time | None = None


class NodeInfo(KubeModel):
    """The machine's identifiers and the kubelet's version, as the kubelet reports them."""

    system_uuid: str = Field(default="", alias="systemUUID")
    machine_id: str = Field(default="", alias="machineID")
    boot_id: str = Field(default="", alias="bootID")
    kubelet_version: str = ""


class NodeAddress(KubeModel):
    """A node address, reported by the kubelet or a cloud controller."""

    type: str
    address: str


class NodeStatus(KubeModel):
    """The fields of a node's status that the operator reads."""

    conditions: list[NodeCondition] = Field(default_factory=list)
    capacity: dict[str, str] = Field(default_factory=dict)
    allocatable: dict[str, str] = Field(default_factory=dict)
    node_info: NodeInfo = Field(default_factory=NodeInfo)
    addresses: list[NodeAddress] = Field(default_factory=list)


class CoreNode(KubeObject):
    """A core/v1 Node."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Node", "nodes", namespaced=False)

    spec: NodeSpec = Field(default_factory=NodeSpec)
    status: NodeStatus = Field(default_factory=NodeStatus)

    def condition(self, condition_type: str) -> NodeCondition | None:
        """Return the condition of the given type, or None."""
        return next((entry for entry in self.status.conditions if entry.type == condition_type), None)

    @property
    def is_ready(self) -> bool:
        """Whether the Ready condition is True. It can be outdated, for example directly after a power-off."""
        ready = self.condition("Ready")
        return ready is not None and ready.status == "True"

    @property
    def status_unknown(self) -> bool:
        """Whether the node lifecycle controller set Ready to Unknown because the kubelet's heartbeat is missing."""
        ready = self.condition("Ready")
        return ready is not None and ready.status == "Unknown" and ready.reason == "NodeStatusUnknown"

    @property
    def internal_ip(self) -> str:
        """The node's first InternalIP address, or "" if it has none. The API server accepts any text from a kubelet."""
        address = next((entry.address for entry in self.status.addresses if entry.type == INTERNAL_IP), "")
        try:
            return str(ip_address(address.partition("%")[0]))  # The zone after "%" can be any text too.
        except ValueError:
            return ""
