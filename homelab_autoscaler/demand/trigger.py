"""Decides which pods may wake a machine. See docs/design/wake-on-demand.md."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names

if TYPE_CHECKING:
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary

DEFAULT_PRIORITY_CUTOFF: Final = -10
"""The same as the default of Cluster Autoscaler's `--expendable-pods-priority-cutoff`."""


@dataclass(frozen=True, slots=True)
class Trigger:
    """The installation's limits on the pods that may wake a machine.

    Attributes:
        namespaces: The namespaces of those pods. Empty allows all namespaces.
        priority_cutoff: The lowest priority of those pods.
    """

    namespaces: tuple[str, ...] = ()
    priority_cutoff: int = DEFAULT_PRIORITY_CUTOFF

    def why_ignored(self, pod: PodSummary) -> str:
        """Return why the pod wakes no machine, whatever the machines are, or "" if it may wake one."""
        state, restriction = pod.state, self.why_restricted(pod)
        rules = (
            (pod.deleting, "it is being deleted"),
            (pod.ended, "it has finished"),
            (state.node_name, f"it is already scheduled on node {state.node_name}"),
            (state.is_gated, "it has scheduling gates. Remove spec.schedulingGates to let it be scheduled"),
            (pod.controller_kind == "DaemonSet", "it belongs to a DaemonSet"),
            (names.LABEL_JOB_TYPE in pod.metadata.labels, "it belongs to one of the operator's own Jobs"),
            (restriction, restriction),
            (state.nominated_node, f"the scheduler is making room for it on node {state.nominated_node}"),
            (state.unschedulable_since is None, "the scheduler has not marked it Unschedulable"),
        )
        return next((reason for applies, reason in rules if applies), "")

    def why_restricted(self, pod: PodSummary) -> str:
        """Return why the pod's namespace or priority may not wake machines, or ""."""
        if (reason := self.why_namespace_ignored(pod.namespace)) or pod.state.priority >= self.priority_cutoff:
            return reason
        return (
            f"its priority {pod.state.priority} is below the cutoff {self.priority_cutoff}. Give it a higher "
            "PriorityClass, or lower the Helm value wakeOnDemand.priorityCutoff"
        )

    def why_namespace_ignored(self, namespace: str) -> str:
        """Return why the pods of a namespace wake no machine, or "" if they may."""
        if not self.namespaces or namespace in self.namespaces:
            return ""
        return (
            f'pods in namespace "{namespace}" may not wake machines. To allow it, add the namespace to the Helm value '
            "wakeOnDemand.namespaces"
        )
