"""Shows what will happen to the pods on the nodes that `init` adds, before anything is applied."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.demand.cluster import key_of, read_cluster_view
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.usage import Usage
from homelab_autoscaler.doctor.longhorn import eviction_command
from homelab_autoscaler.doctor.neighbours import read_neighbours
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget
from homelab_autoscaler.doctor.taints import check_daemon_sets
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.slot.ignored_pods import is_instance_manager
from homelab_autoscaler.views.demand import reported_trigger

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from homelab_autoscaler.cli.init.installation import Installation
    from homelab_autoscaler.demand.cluster import ClusterView

_LONGHORN_ADVICE: Final = (
    "Longhorn is installed. A replica on a machine that is off leaves its volume degraded, so disable replica "
    "scheduling on these machines and move their replicas away. For each node, run:"
)


def preview_pods(installation: Installation, groups: Sequence[Group], slots: Sequence[Node]) -> Iterator[str]:
    """Yield the lines to print for slots that join pools. `groups` are their pools, which need not exist yet."""
    yield from _describe_daemon_sets(installation, groups, slots)
    try:
        view = read_cluster_view(installation.client, None)
    except ApiError as error:
        yield f"Cannot show which pods keep the machines on: {error.message}"
        return
    usage = predict_usage(view, groups, slots, installation.clock.now())
    view = usage.view
    for slot in slots:
        if (group := view.group_of(slot)) is not None and not group.uses_cluster_autoscaler:
            yield from map(sanitize_message, _describe_node(usage, slot))
    yield from describe_longhorn(view, slots)


def predict_usage(view: ClusterView, groups: Sequence[Group], slots: Sequence[Node], now: datetime) -> Usage:
    """Return which pods would need their machines after these Groups and slots are applied."""
    all_groups = {key_of(group): group for group in (*view.all(Group), *groups)}
    all_slots = {key_of(slot): slot for slot in (*view.all(Node), *slots)}
    view = view.replacing({Group: list(all_groups.values()), Node: list(all_slots.values())})
    return Usage(view, reported_trigger(view.all(Group)), now)


def describe_longhorn(view: ClusterView, slots: Sequence[Node]) -> Iterator[str]:
    """Yield how to move Longhorn's replicas off these machines, if Longhorn is installed."""
    if slots and (longhorn := next(filter(is_instance_manager, view.all(PodSummary)), None)):
        yield _LONGHORN_ADVICE
        for slot in slots:
            yield f"  {eviction_command(longhorn.namespace, slot.spec.kubernetes_node_name)}"


def _describe_daemon_sets(installation: Installation, groups: Sequence[Group], slots: Sequence[Node]) -> Iterator[str]:
    target, nodes = DoctorTarget((installation.namespace,)), tuple(installation.nodes.values())
    neighbours = read_neighbours(installation.client, [DaemonSetSummary])
    state = DoctorState(target, tuple(groups), tuple(slots), nodes=nodes, neighbours=neighbours)
    for finding in check_daemon_sets(state):
        yield f"Warning: {finding.subject}: {finding.message} {finding.fix}" if finding.fix else finding.message


def _describe_node(usage: Usage, slot: Node) -> Iterator[str]:
    pods = usage.pods_to_evict(slot)
    blocking_pods = usage.find_blocking_pods(slot, pods)
    staying = {entry.pod.uid for entry in blocking_pods}
    yield f"These pods keep {slot.name} on:" if staying else f"No pod keeps {slot.name} on."
    yield from (f"  {entry.describe()}" for entry in blocking_pods)
    for pod in sorted(pods, key=key_of):
        if pod.uid not in staying and not is_instance_manager(pod):
            loss = f', and loses the data in its emptyDir volume "{pod.state.empty_dir}"' if pod.state.empty_dir else ""
            yield f"  {'Afterwards, pod' if staying else 'Pod'} {pod.key} {_describe_eviction(usage, slot, pod)}{loss}."


def _describe_eviction(usage: Usage, slot: Node, pod: PodSummary) -> str:
    if not pod.controller_kind:
        return "is deleted and not replaced"
    return "moves to another node" if usage.find_fitting(slot, [pod]) else "is evicted and may stay pending"
