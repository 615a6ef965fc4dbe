"""Lists the pods that an action would remove, so that the user can confirm it."""

from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import (
    Node,
)
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.lifecycle.drain.eviction import list_unfinished_pods, needs_ejection, needs_eviction
from homelab_autoscaler.lifecycle.observation.slot_objects import recorded_node_name
from homelab_autoscaler.runtime import ApiError, Client, ForbiddenError
from homelab_autoscaler.runtime.client import NO_RETRY
from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import (
    KubeconfigError,
    kubeconfig_ref,
    read_kubeconfig,
)
from homelab_autoscaler.schedule.backend.capi.workload.transport import GuardedTransport

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.core import Pod
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.actions.base import Actor


@dataclass(frozen=True, slots=True)
class AffectedPods:
    """The pods that an action would remove from a machine.

    Attributes:
        names: `NAMESPACE/NAME` of each pod, sorted. None if the actor may not list pods.
        incomplete: Why there may be more pods, or "" if the list is complete.
    """

    names: tuple[str, ...] | None
    incomplete: str = ""


def pods_to_evict(actor: Actor, target: Node | ScheduledMachine) -> AffectedPods:
    """Return the pods that a drain of the machine evicts."""
    return _list_pods(actor, target, needs_eviction)


def pods_to_delete(actor: Actor, target: Node | ScheduledMachine) -> AffectedPods:
    """Return the pods that a reclaim of the machine deletes."""
    require_known_node(target)
    return _list_pods(actor, target, needs_ejection)


def require_known_node(target: Node | ScheduledMachine) -> None:
    """Raise ActionError if the operator cannot find the machine's node, and so would not see a reclaim request."""
    if not isinstance(target, Node) and _has_unknown_node(target):
        raise ActionError(
            f"cannot reclaim sm/{target.name}, because the operator has no access to its node. To remove the machine "
            f"now, set spec.killSwitch to true. Its status is: {sanitize_message(target.status.message)}"
        )


def _has_unknown_node(machine: ScheduledMachine) -> bool:
    return machine.status.node_ref is not None and not machine.status.node_ref.uid


def _list_pods(actor: Actor, target: Node | ScheduledMachine, is_removed: Callable[[Pod], bool]) -> AffectedPods:
    if isinstance(target, Node):
        claims = list_claims_for_slots(actor.client, target.namespace, {target.name})
        node_name = recorded_node_name(next((claim for claim in claims if claim.active), None), target)
    elif _has_unknown_node(target):
        return AffectedPods((), "the operator cannot find the node")
    else:
        node_name = target.status.node_ref.name if target.status.node_ref else ""
    with node_client(actor, target) as client:
        try:
            # An empty name would select the pods that are not scheduled yet.
            pods, incomplete = list_unfinished_pods(client, node_name) if node_name else ((), None)
        except ForbiddenError:
            return AffectedPods(None)
    pod_names = tuple(sorted(f"{pod.namespace}/{pod.name}" for pod in pods if is_removed(pod)))
    return AffectedPods(pod_names, incomplete.message if incomplete else "")


@contextmanager
def node_client(actor: Actor, target: Node | ScheduledMachine) -> Iterator[Client]:
    """Yield a client for the cluster of the machine's node. For a workload cluster, the user must read its Secret."""
    if isinstance(target, Node) or (workload := target.status.workload_cluster) is None:
        yield actor.client
        return
    ref = kubeconfig_ref(target, workload.secret_name.removesuffix("-kubeconfig"))
    try:
        transport = GuardedTransport(read_kubeconfig(actor.client, target.namespace, ref), actor.clock)
        with closing(Client(transport.config, actor.clock, transport=transport, retry=NO_RETRY)) as client:
            yield client
    except (ApiError, KubeconfigError) as error:
        raise ActionError(
            f'cannot reach the node of sm/{target.name} with the kubeconfig in Secret "{ref.name}": '
            f"{sanitize_message(str(error))}. To reclaim it, annotate its node in the workload cluster with "
            f"{names.ANNOTATION_RECLAIM_REQUESTED}=true."
        ) from None
