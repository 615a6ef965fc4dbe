"""The objects through which the backend reads and changes the nodes and pods of one cluster."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import MachineReason

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import MachineCondition
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.drain.eviction import PodEvictor
    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.slot.node_protection import NodeProtection

CLUSTER_PROBLEM_REASONS: Final = frozenset(
    {
        MachineReason.WORKLOAD_CLUSTER_UNREACHABLE,
        MachineReason.WORKLOAD_CLUSTERS_DISABLED,
        MachineReason.KUBECONFIG_NOT_FOUND,
        MachineReason.KUBECONFIG_FORBIDDEN,
        MachineReason.KUBECONFIG_INVALID,
    }
)
"""The reasons of a `ClusterUnusableError`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeCluster:
    """The management cluster, in which the operator runs, or a workload cluster.

    Attributes:
        client: The uncached client.
        get_node: Returns a node by name, with its full metadata and spec, or None if it does not exist.
        node_writer: Writes cordons, taints and annotations to nodes.
        evictor: Removes pods from a node, in a drain or a reclaim.
        agent_config: Writes the agent's node label and ConfigMap.
        protection: Identifies the operator's own node and pod.
        managed_by_slot: Returns whether a slot has reclaimed the node or handles its agent and reclaim requests.
    """

    client: Client
    get_node: Callable[[str], CoreNode | None]
    node_writer: NodeWriter
    evictor: PodEvictor
    agent_config: AgentConfigWriter
    protection: NodeProtection
    managed_by_slot: Callable[[CoreNode], bool] = lambda _: False


class ClusterUnusableError(Exception):
    """The operator cannot use the workload cluster of a machine. `text` contains nothing from the kubeconfig."""

    def __init__(self, reason: MachineReason, text: str) -> None:
        super().__init__(text)
        self.reason = reason
        self.text = text

    def to_condition(self, condition_type: MachineCondition, suffix: str = "") -> Condition:
        """Return a condition of this type that reports the problem."""
        return new_condition(condition_type, False, self.reason, self.text + suffix)
