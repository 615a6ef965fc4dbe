"""Limits how often a reclaim deletes the pods of a workload that the cordon does not keep away.

Deleting each replacement would restart the workload for as long as the machine is reclaimed. The deletions are counted
in the NodeReclaim's status, so the limit also holds across restarts of the operator.
"""

from typing import TYPE_CHECKING, Final

from homelab_api.meta import join_first
from homelab_api.v2alpha1.nodereclaim import MAX_DELETED_REPLACEMENTS, DeletedReplacement
from homelab_autoscaler.lifecycle.drain.policy import describe_return, workload_id

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.core import Pod
    from homelab_api.v2alpha1 import NodeReclaim

_MAX_PER_WORKLOAD: Final = 2
"""How often the replacements of one workload are deleted. Each one is a chance to be scheduled on another node."""
_MAX_LISTED: Final = 3


class ReplacementLimit:
    """Decides for one reconcile which pods stay on a reclaimed node.

    Args:
        reclaim: The NodeReclaim. Without one, nothing can be counted, and no pod stays.

    Attributes:
        spared: The pods that stay.
    """

    def __init__(self, reclaim: NodeReclaim | None) -> None:
        self._since = reclaim.metadata.creation_timestamp if reclaim else None
        self._earlier = reclaim.status.deleted_replacements if reclaim else []
        self._current: dict[str, DeletedReplacement] = {}
        self.spared: list[Pod] = []

    def spare_or_count(self, pod: Pod) -> bool:
        """Return whether a pod on the node stays. If a new pod does not, count its deletion."""
        created_at = pod.metadata.creation_timestamp
        if pod.deleting or self._since is None or created_at is None or created_at < self._since:
            return False
        workload = workload_id(pod)
        counted = [entry.pod_uid for entry in self._earlier if entry.workload == workload]
        if pod.uid in counted:  # Its deletion failed, and is repeated.
            return False
        if len(counted) >= _MAX_PER_WORKLOAD:
            self.spared.append(pod)
            return True
        # Replicas that are deleted together count once.
        self._current.setdefault(workload, DeletedReplacement(workload=workload, pod_uid=pod.uid))
        return False

    @property
    def deletions(self) -> list[DeletedReplacement]:
        """The new value of `status.deletedReplacements`."""
        return [*self._earlier, *self._current.values()][-MAX_DELETED_REPLACEMENTS:]


def describe_spared(pods: Sequence[Pod]) -> str:
    """Return the message that names the pods that a reclaim no longer deletes, with the cause and the fix."""
    causes = [f"{pod.namespace}/{pod.name}: {describe_return(pod)}" for pod in pods]
    return (
        f"the operator has stopped deleting pods that keep coming back. {join_first(causes, _MAX_LISTED, '; ')}. "
        "Remove that setting from the workload's pod template, or scale the workload to 0"
    )
