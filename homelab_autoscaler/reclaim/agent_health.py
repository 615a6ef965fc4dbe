"""Finds out why a node has no ready reclaim agent. Without one, no program can trigger a reclaim."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Pod
from homelab_autoscaler.lifecycle.jobs.pod_problems import problem_from_status
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.runtime import Client


@dataclass(frozen=True, slots=True)
class AgentProblem:
    """Why a node has no ready agent.

    Attributes:
        reason: The reason of the slot's AgentNotReady condition.
        cause: What is wrong.
        fix: What the user should do.
        may_be_starting: The agent may become ready without any help.
    """

    reason: str
    cause: str
    fix: str
    may_be_starting: bool = False

    @property
    def message(self) -> str:
        """The text for conditions and events."""
        return f"killIfCommands has no effect because {self.cause}. {self.fix}"


NOT_INSTALLED: Final = AgentProblem(
    "AgentNotInstalled",
    "the reclaim agent is not installed",
    "Set the Helm value agent.enabled=true, or add config/agent to your Kustomize overlay",
)


def list_agent_pods(client: Client, namespace: str, node_name: str | None = None) -> list[Pod]:
    """List the agents' pods on one node, or on all nodes."""
    labels = ",".join(f"{key}={value}" for key, value in AGENT_LABELS.items())
    fields = f"spec.nodeName={node_name}" if node_name else None
    return client.list(Pod, namespace, label_selector=labels, field_selector=fields).items


def find_agent_problem(
    node_name: str, agent_pods: Iterable[Pod], namespace: str = names.AGENT_NAMESPACE
) -> AgentProblem | None:
    """Return why none of the pods is a ready agent on this node, or None if one is."""
    pods = [pod for pod in agent_pods if pod.spec.node_name == node_name and not pod.deleting]
    if any((entry.type, entry.status) == ("Ready", "True") for pod in pods for entry in pod.status.conditions):
        return None
    if not pods:
        return AgentProblem(
            "AgentPodMissing",
            f"node {node_name} has no reclaim agent pod",
            f"Run `kubectl describe daemonset -n {namespace}`",
            may_be_starting=True,
        )
    pod = pods[0]
    problem = problem_from_status(pod)
    return AgentProblem(
        "AgentPodNotReady",
        f"the reclaim agent's pod is not ready{f' ({problem})' if problem else ''}",
        f"Run `kubectl describe pod {pod.name} -n {namespace}` and read the pod's log",
        may_be_starting=not problem,
    )
