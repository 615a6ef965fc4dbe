"""`init --dry-run`: shows which nodes could sleep and what that would save. It needs no operator, and only reads."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.demand import WakeFor
from homelab_autoscaler.cli.init.installation import why_not_addable
from homelab_autoscaler.cli.init.preview import describe_longhorn, predict_usage
from homelab_autoscaler.cli.init.watts import check_watts_names, estimate_watts
from homelab_autoscaler.demand.cluster import VIEW_KINDS, ClusterView
from homelab_autoscaler.install.lookup import find_operator_nodes
from homelab_autoscaler.install.pool import group_manifest, slot_manifest
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.snapshot import list_if_served

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence
    from datetime import datetime

    from homelab_autoscaler.cli.cluster import Cluster

_OFF_HOURS_PER_DAY: Final = 16
_STANDBY_WATTS: Final = 2
_PRICE_PER_KWH: Final = 0.30
_MAX_LISTED_PODS: Final = 5
_POOL: Final = "dry-run"


@dataclass(frozen=True, slots=True)
class _Candidate:
    """A node that could be added to a pool, and the sentences that explain what would keep it on."""

    slot: Node
    watts: float
    reasons: Sequence[str]

    @property
    def yearly_kwh(self) -> float:
        return max(self.watts - _STANDBY_WATTS, 0) * _OFF_HOURS_PER_DAY * 365 / 1000


def describe_savings(cluster: Cluster, selected: Sequence[str], watts: Mapping[str, float]) -> Iterator[str]:
    """Yield the lines of the report for the selected nodes, or for all nodes.

    Args:
        cluster: The cluster to read.
        selected: Node names. The other nodes count as staying on.
        watts: The idle watts by node name, where "" means all nodes. The others are estimated.

    Raises:
        CommandError: A name is not that of a node.
        ApiError: A request failed.
    """
    view = ClusterView({kind: list_if_served(cluster.client, kind, None) for kind in VIEW_KINDS})
    all_nodes = {node.name: node for node in view.all(CoreNode)}
    if unknown := next((name for name in selected if name not in all_nodes), None):
        raise cluster.not_found("node", unknown, list(all_nodes))
    nodes = [all_nodes[name] for name in sorted(selected or all_nodes, key=natural_key)]
    check_watts_names(watts, [node.name for node in nodes])
    operator_nodes = find_operator_nodes(cluster.client)
    excluded = {node.name: reason for node in nodes if (reason := _why_excluded(view, node, operator_nodes))}
    idle_watts = {node.name: watts.get(node.name) or watts.get("") or estimate_watts(node) for node in nodes}
    candidates = _assess(view, [node for node in nodes if node.name not in excluded], idle_watts, cluster.clock.now())

    width = max(len(name) for name in ("NODE", *idle_watts))
    yield f"{'NODE':{width}}   IDLE WATTS   SAVING PER YEAR   COULD SLEEP"
    for node in nodes:
        if (entry := candidates.get(node.name)) is None:
            yield f"{node.name:{width}}   {'-':10}   {'-':15}   {excluded[node.name]}"
        else:
            verdict = "not yet, see below" if entry.reasons else "yes"
            yield f"{node.name:{width}}   {entry.watts:<10}   {f'{entry.yearly_kwh:.0f} kWh':15}   {verdict}"
    blocked = [entry for entry in candidates.values() if entry.reasons]
    for entry in blocked:
        yield f"\nThis would keep {entry.slot.name} on:"
        yield from (f"  {sanitize_message(reason)}" for reason in entry.reasons[:_MAX_LISTED_PODS])
        if len(entry.reasons) > _MAX_LISTED_PODS:
            yield f"  More pods need the node: {len(entry.reasons) - _MAX_LISTED_PODS}."
    yield ""
    yield from describe_longhorn(view, [entry.slot for entry in candidates.values()])
    yield f"Estimated saving per year: {_format_saving([e for e in candidates.values() if not e.reasons])}."
    if blocked:
        yield f"If nothing kept the other nodes on: {_format_saving(candidates.values())}."
    yield from (
        "This assumes that:",
        f"  - each machine is off for {_OFF_HOURS_PER_DAY} hours a day, and then draws {_STANDBY_WATTS} W;",
        "  - its idle watts are as shown. They are a guess from its CPUs and GPU, unless you set --watts NODE:WATTS;",
        "  - the pods stay as they are now, and no person or program outside Kubernetes uses the machine.",
        "Machines that are not nodes, such as a NAS, are not included. Nothing was changed.",
    )


def _why_excluded(view: ClusterView, node: CoreNode, operator_nodes: Collection[str]) -> str:
    if slots := view.slots_for_node(node.name):
        return f"already in pool {slots[0].group}"
    reason = why_not_addable(node, operator_nodes)
    return reason and f"no, it {reason}"


def _assess(
    view: ClusterView, nodes: Sequence[CoreNode], watts: Mapping[str, float], now: datetime
) -> dict[str, _Candidate]:
    """Let the nodes sleep one after the other, the most costly first, so that no free room is counted twice."""
    group = Group.from_json(group_manifest(_POOL, _POOL, nodes, WakeFor.ALL))
    candidates: dict[str, _Candidate] = {}
    for node in sorted(nodes, key=lambda node: -watts[node.name]):
        slot = Node.from_json(slot_manifest(node, node.name, _POOL, _POOL, {}))
        asleep = [entry.slot for entry in candidates.values() if not entry.reasons]
        usage = predict_usage(view, [group], [*asleep, slot], now)
        pods = usage.pods_to_evict(slot)
        reasons = [entry.describe() for entry in usage.find_blocking_pods(slot, pods)]
        if node.metadata.annotations.get(names.ANNOTATION_SCALE_DOWN_DISABLED) == "true":
            reasons.append(f"The node has the annotation {names.ANNOTATION_SCALE_DOWN_DISABLED}.")
        if len(asleep) + 1 == len(view.all(CoreNode)):
            reasons.append("The operator needs one node that stays on.")
        moved = [pod for other in asleep for pod in usage.pods_to_evict(other)]
        if not reasons and usage.find_blocking_pods(slot, [*moved, *pods]):
            others = ", ".join(other.name for other in asleep if usage.pods_to_evict(other))
            reasons.append(f"Without it, the remaining nodes have no room for the pods of {others} and its own.")
        candidates[node.name] = _Candidate(slot, watts[node.name], reasons)
    return candidates


def _format_saving(candidates: Collection[_Candidate]) -> str:
    kwh = sum(entry.yearly_kwh for entry in candidates)
    return f"{kwh:.0f} kWh, worth {kwh * _PRICE_PER_KWH:.0f} at a price of {_PRICE_PER_KWH:.2f} per kWh"
