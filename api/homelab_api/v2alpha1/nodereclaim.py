"""NodeReclaim: the owner has taken a machine out of the cluster.

The operator does not power a machine on or off while a NodeReclaim exists for its slot. See docs/design/reclaim.md.
"""

from typing import Annotated, ClassVar, Final, override

from pydantic import Field

from homelab_api import names
from homelab_api.meta import Conditions, JsonObject, KubeModel, ResourceInfo, Time
from homelab_api.partial import Spec, TolerantObject
from homelab_api.schema import Bounds, CelRule, ListType, immutable
from homelab_api.v2alpha1.enums import ReclaimPhase, ReclaimSource
from homelab_api.v2alpha1.nodeclaim import SlotRef

MAX_DELETED_REPLACEMENTS: Final = 220
"""Two entries for each pod of a full node."""


class NodeReclaimSpec(Spec):
    """The reclaimed slot and the request that caused the reclaim."""

    slot_ref: Annotated[
        SlotRef, immutable("spec.slotRef", "delete this NodeReclaim and create one with the name of the slot")
    ]
    """The slot whose machine is reclaimed. Immutable."""
    node_uid: Annotated[str, Bounds(max_length=64)] = ""
    """UID of the node at the time of the request."""
    reason: Annotated[str, Bounds(max_length=1024)] = ""
    """Human-readable reason for the reclaim."""
    requested_at: Time | None = None
    """Time of the request, by the machine's clock."""
    source: ReclaimSource = ReclaimSource.MANUAL
    """What triggered the reclaim."""
    scheduled_machine: Annotated[str | None, Bounds(max_length=253)] = None
    """Name of the slot's ScheduledMachine, if it has one."""


class DeletedReplacement(KubeModel):
    """A pod that came to the node during the reclaim, and that the operator deleted."""

    workload: Annotated[str, Bounds(max_length=100)] = ""
    """UID of the pod's controller, or else the pod's namespace and name."""
    pod_uid: Annotated[str, Bounds(max_length=64)] = ""
    """UID of the pod."""


class NodeReclaimStatus(KubeModel):
    """Progress of a reclaim."""

    phase: ReclaimPhase | None = None
    """Phase of the reclaim."""
    node_name: Annotated[str, Bounds(max_length=253)] = ""
    """Name of the machine's Kubernetes node."""
    conditions: Conditions = Field(default_factory=list)
    """Conditions of the reclaim."""
    deleted_replacements: Annotated[
        list[DeletedReplacement], ListType("atomic"), Bounds(max_items=MAX_DELETED_REPLACEMENTS)
    ] = Field(default_factory=list)
    """Deleted pods that came despite the cordon. A workload that is listed twice keeps its next pods."""
    observed_generation: int | None = None
    """Generation of the spec that this status describes."""


class NodeReclaim(TolerantObject):
    """Takes a machine out of the cluster for its owner and leaves it on. Must have the same name as its slot."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(names.GROUP, "v2alpha1", "NodeReclaim", "nodereclaims")
    read_limit: ClassVar[int] = 64 * 1024
    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            # A rule that fails to evaluate would block every write to a stored object that lacks the field.
            "!has(self.spec.slotRef) || self.metadata.name == self.spec.slotRef.name",
            "metadata.name must equal spec.slotRef.name: there is one NodeReclaim per slot",
            "'metadata.name \"' + self.metadata.name + '\" must equal spec.slotRef.name \"' + self.spec.slotRef.name "
            "+ '\": there is one NodeReclaim per slot'",
        ),
    )

    spec: NodeReclaimSpec
    """The reclaimed machine and the reason."""
    status: NodeReclaimStatus = Field(default_factory=NodeReclaimStatus)
    """Progress of the reclaim."""

    @classmethod
    @override
    def _placeholders(cls, metadata: JsonObject, status: JsonObject) -> JsonObject:
        del status
        return {"slotRef": {"name": metadata.get("name")}}

    @property
    def slot_name(self) -> str:
        """Name of the reclaimed slot."""
        return self.spec.slot_ref.name
