"""infra.homecluster.dev/v2alpha1: the kinds Group (pool), Node (slot), NodeClaim, NodeReclaim and NodeHistory.

Start reading with the modules `node` and `nodeclaim`. The terms are defined in docs/reference/glossary.md.
"""

from homelab_api.v2alpha1.demand import WakeFor, WakeOnDemand, WakeOnDemandStatus
from homelab_api.v2alpha1.enums import (
    STARTUP_FAILURE_REASONS,
    Call,
    ClaimCondition,
    ClaimPhase,
    DisplayStatus,
    GroupCondition,
    GroupHealth,
    NodeObjects,
    PowerState,
    Reason,
    ReclaimCondition,
    ReclaimPhase,
    ReclaimSource,
    SlotCondition,
    SlotHealth,
    SlotPhase,
)
from homelab_api.v2alpha1.group import Drain, Group, GroupSpec, GroupStatus, NodeTemplate, OnDrainTimeout
from homelab_api.v2alpha1.history import NodeHistory
from homelab_api.v2alpha1.maintenance import Maintenance
from homelab_api.v2alpha1.node import (
    Circuit,
    DisplayStatusChange,
    LastClaim,
    Node,
    Pricing,
    SlotSpec,
    SlotStatus,
    SlotTransition,
    Watts,
)
from homelab_api.v2alpha1.nodeclaim import (
    MAX_DRAIN_TIMEOUT,
    ClaimSlotRef,
    NodeClaim,
    NodeClaimRequest,
    NodeClaimSpec,
    NodeClaimStatus,
    SlotRef,
)
from homelab_api.v2alpha1.nodereclaim import NodeReclaim, NodeReclaimSpec, NodeReclaimStatus
from homelab_api.v2alpha1.pod import EnvVar, MinimalPodSpec, ResourceRequirements, Toleration, Volume
from homelab_api.v2alpha1.power import SlotPower
from homelab_api.v2alpha1.request import RequestStatus
from homelab_api.v2alpha1.ups import NutServer, Ups, UpsState, UpsStatus

__all__ = [
    "MAX_DRAIN_TIMEOUT",
    "STARTUP_FAILURE_REASONS",
    "Call",
    "Circuit",
    "ClaimCondition",
    "ClaimPhase",
    "ClaimSlotRef",
    "DisplayStatus",
    "DisplayStatusChange",
    "Drain",
    "EnvVar",
    "Group",
    "GroupCondition",
    "GroupHealth",
    "GroupSpec",
    "GroupStatus",
    "LastClaim",
    "Maintenance",
    "MinimalPodSpec",
    "Node",
    "NodeClaim",
    "NodeClaimRequest",
    "NodeClaimSpec",
    "NodeClaimStatus",
    "NodeHistory",
    "NodeObjects",
    "NodeReclaim",
    "NodeReclaimSpec",
    "NodeReclaimStatus",
    "NodeTemplate",
    "NutServer",
    "OnDrainTimeout",
    "PowerState",
    "Pricing",
    "Reason",
    "ReclaimCondition",
    "ReclaimPhase",
    "ReclaimSource",
    "RequestStatus",
    "ResourceRequirements",
    "SlotCondition",
    "SlotHealth",
    "SlotPhase",
    "SlotPower",
    "SlotRef",
    "SlotSpec",
    "SlotStatus",
    "SlotTransition",
    "Toleration",
    "Ups",
    "UpsState",
    "UpsStatus",
    "Volume",
    "WakeFor",
    "WakeOnDemand",
    "WakeOnDemandStatus",
    "Watts",
]
