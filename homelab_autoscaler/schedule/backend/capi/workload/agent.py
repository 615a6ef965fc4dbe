"""Configures the reclaim agent of a node in a workload cluster. The agent controller only sees management nodes."""

from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.core import Pod
from homelab_api.fivespot.v1beta1 import MachineCondition, MachineReason
from homelab_autoscaler.reclaim.agent_health import find_agent_problem
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.schedule.validation import valid_patterns

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import Condition
    from homelab_autoscaler.schedule.backend.capi.cluster import NodeCluster


def sync_agent(cluster: NodeCluster, machine: ScheduledMachine, node: CoreNode) -> Condition | None:
    """Write the node's agent label and ConfigMap. Return the AgentReady condition, or None without `killIfCommands`.

    Raises:
        ApiError: A request failed with a transient error.
    """
    patterns = valid_patterns(machine.spec.kill_if_commands or ())
    try:
        problem = _sync(cluster, node, patterns)
    except ApiError as error:
        if not error.refused:
            raise
        problem = f"killIfCommands may have no effect because the workload cluster denied a request: {error.message}"
    if problem:
        return new_condition(MachineCondition.AGENT_READY, False, MachineReason.WORKLOAD_AGENT_NOT_READY, problem)
    return new_condition(MachineCondition.AGENT_READY, True, MachineReason.WORKLOAD_AGENT_READY) if patterns else None


def _sync(cluster: NodeCluster, node: CoreNode, patterns: list[str]) -> str:
    """Return why the node has no ready agent although it should have one, or ""."""
    protection_reason, namespace = cluster.node_writer.protection_reason(node), cluster.agent_config.namespace
    if not cluster.agent_config.sync(node, () if protection_reason else patterns):
        return (
            f"killIfCommands has no effect because the operator cannot write ConfigMaps in the namespace {namespace} "
            "of the workload cluster. Install config/workload-cluster there"
        )
    if not patterns:
        return ""
    if protection_reason:
        return f"killIfCommands has no effect because {protection_reason}. Remove killIfCommands for this machine"
    # An ordinary list would follow any number of pages that the cluster sends.
    pods = cluster.client.list_bounded(Pod, f"spec.nodeName={node.name},metadata.namespace={namespace}").items
    agents = [pod for pod in pods if AGENT_LABELS.items() <= pod.metadata.labels.items()]
    problem = find_agent_problem(node.name, agents, namespace)
    return f"{problem.message} in the workload cluster" if problem is not None else ""
