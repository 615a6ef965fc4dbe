"""Checks which rollouts a kept Node blocks now, or can block later."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import join_first
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.demand.cluster import ClusterView, key_of
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary
from homelab_autoscaler.demand.rollout.advice import how_to_power_on_pool
from homelab_autoscaler.demand.rollout.detect import targets_node_while_off
from homelab_autoscaler.demand.rollout.plan import RolloutPlanner
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.demand import reported_trigger
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_CHECK: Final = DoctorCheck.ROLLOUTS
_MAX_LISTED: Final = 10


def check_rollouts(state: DoctorState) -> Iterator[Finding]:
    """Report the rollouts that wait for a machine, and the DaemonSets that are never ready while one is off."""
    if state.workloads is None:
        yield _CHECK.skipped("You do not have permission to list the pods and DaemonSets of all namespaces.")
        return
    view = state.workloads.replacing(
        {Group: state.groups, Node: state.slots, NodeClaim: state.claims, CoreNode: state.nodes}
    ).replacing({NodeReclaim: state.reclaims, ScheduledMachine: state.schedules or ()})
    plan = RolloutPlanner(view, reported_trigger(state.groups), Settings(), state.at).plan()
    problems = [
        _CHECK.warning(sentence(sanitize_message(wait.message)), state.name_of(wait.slot), fix=sentence(wait.fix))
        for wait in plan.waits
        if wait.blocker
    ]
    problems += (finding for group in state.groups for finding in _check_daemon_sets(state, view, group))
    yield from problems
    if plan.records and not problems:
        yield _CHECK.passed("No DaemonSet counts a kept Node while its machine is off.")


def _check_daemon_sets(state: DoctorState, view: ClusterView, group: Group) -> Iterator[Finding]:
    nodes = [node for slot in view.slots_of(group) if slot.keeps_node(group) and (node := view.node_of(slot))]
    daemon_sets = view.all(DaemonSetSummary)
    counting = sorted(key_of(entry) for entry in daemon_sets if any(targets_node_while_off(entry, n) for n in nodes))
    if counting:
        upgrades = "an upgrade that leaves them unchanged" if group.wakes_for_rollouts else "every upgrade"
        message = (
            f"These DaemonSets count a kept Node while its machine is off, so Helm and Flux wait in vain in "
            f"{upgrades}: {join_first(counting, _MAX_LISTED)}."
        )
        fix = (
            f"Before such an upgrade, run {how_to_power_on_pool(group)}. Or narrow "
            "their tolerations, or set spec.nodeObjects of the Group to Delete if its storage allows that."
        )
        yield _CHECK.warning(message, f"pool/{state.name_of(group)}", fix=fix)
