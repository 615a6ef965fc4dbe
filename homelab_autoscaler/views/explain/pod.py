"""Explains why a pod does or does not wake a machine. `WakePlanner` decides, and this module adds the fixes."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group, Node, PowerState
from homelab_autoscaler.demand.machine_needs import MachineNeed, may_need_machine
from homelab_autoscaler.demand.plan import WakePlanner
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.rollout.plan import RolloutPlanner
from homelab_autoscaler.lifecycle.observation.snapshot_readers import node_name_of_slot
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.demand import reported_trigger
from homelab_autoscaler.views.explain.features import pool_conditions
from homelab_autoscaler.views.explain.hosts import describe_awaited_hosts
from homelab_autoscaler.views.models import Action, Line
from homelab_autoscaler.views.slot_summary import describe_machine
from homelab_autoscaler.views.text import condition_lines, sentence

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.text import CommandBuilder

_FIXES: Final = {
    RejectionCause.LABELS: "Change the pod, or add the label to nodeLabels of the slot or the Group",
    RejectionCause.VOLUME: "Use a volume that this machine can reach",
    RejectionCause.TAINT: "Add a toleration to the pod",
    RejectionCause.TOO_SMALL: "Lower the requests of the pod, or correct spec.nodeCapacity of the slot",
    RejectionCause.MISSING_RESOURCE: "If the machine has this resource, add it to spec.nodeCapacity of the slot",
    RejectionCause.DEVICE: "If the machine has such a device, keep the machine on until its DRA driver has started",
    RejectionCause.TOO_FEW_DEVICES: (
        "Request fewer devices. If the machine has more, keep the machine on until its DRA driver has published them"
    ),
    RejectionCause.ALLOCATED_DEVICE: "Give the pod a ResourceClaim of its own",
    RejectionCause.HOST_PORT: "Change or remove the pod's hostPort",
    RejectionCause.ANTI_AFFINITY: (
        "Add a machine, run fewer replicas, or make the anti-affinity of this pod or the other pod preferred"
    ),
    RejectionCause.TOPOLOGY_SPREAD: (
        "Raise maxSkew, or set whenUnsatisfiable to ScheduleAnyway. To leave out nodes that are tainted or off, set "
        "nodeTaintsPolicy to Honor"
    ),
    RejectionCause.ANNOTATION: f"Change the annotation {names.ANNOTATION_WAKE_SLOT} or {names.ANNOTATION_WAKE_POOL}",
    RejectionCause.FOLLOWED: f"Remove the annotation {names.ANNOTATION_FOLLOWS_MACHINE} from the pod's app",
    RejectionCause.IGNORED: "Remove the entry from wakeOnDemand.ignorePods of the Group",
    RejectionCause.PINNED_ONLY: (
        f"Select the node by {names.LABEL_HOSTNAME}, or set the pool's wakeOnDemand.pods to All"
    ),
    RejectionCause.MAX_SIZE: "Raise spec.maxSize of the Group",
    RejectionCause.NO_WAKE_ON_DEMAND: "Set spec.wakeOnDemand in the Group",
    RejectionCause.FROZEN: "Run `homelab-autoscaler unfreeze POOL`",
    RejectionCause.BACKOFF: "Find out why those pods did not run. To skip the wait, power the machine on",
    RejectionCause.ALREADY_ON: "Fix what the scheduler reports",
    RejectionCause.BLOCKED: "For the fix, run `{explain}`",
    RejectionCause.SCHEDULE: "For the fix, run `{explain}`",
    RejectionCause.UNAVAILABLE: "For the fix, run `{explain}`",
}
"""The other causes need no fix, or their message already contains it."""


@dataclass(frozen=True, slots=True)
class MachineVerdict(JsonView):
    """Why a machine is not woken for a pod."""

    name: str
    reason: str
    fix: str | None


@dataclass(frozen=True, slots=True)
class PodExplanation(JsonView):
    """Why a pod does or does not wake a machine, as `explain pod/NAME` shows it."""

    namespace: str
    name: str
    summary: str
    machine: str | None
    """The machine that the pod runs on, wakes or waits for."""
    machines: tuple[MachineVerdict, ...]
    """The other machines."""
    conditions: tuple[Line, ...]
    actions: tuple[Action, ...]


def explain_pod(
    pod: PodSummary, view: ClusterView, settings: Settings, commands: CommandBuilder, now: datetime
) -> PodExplanation:
    """Explain a pod with the limits that the running operator reports in the status of its pools."""
    groups = view.all(Group)
    planner = WakePlanner(view, reported_trigger(groups), settings, now)
    verdict, needed = planner.explain(pod), [] if pod.ended else planner.needs.of_pod(pod)
    waits = RolloutPlanner(view, reported_trigger(groups), settings, now).plan().waits
    wait = next((wait for wait in waits if any(other.uid == pod.uid for other in wait.rollout.pods)), None)
    bound = (slot for slot in view.all(Node) if pod.state.node_name in node_name_of_slot(slot))
    slot = verdict.slot or next(bound, None)
    shown = dict.fromkeys(entry.name for entry in (slot, *(need.slot for need in needed)) if entry)
    actions = [Action(f"Show the state of machine {name}", commands.own("explain", name)) for name in shown]
    # The verdict covers only the machine to run on.
    message = verdict.message.replace("wakes no machine", "wakes no machine to run on") if needed else verdict.message
    summary = [sentence(sanitize_message(wait.message)) if wait else _summary(pod, message)]
    summary += _describe_chain(verdict.slot, view) if verdict.slot and verdict.slot.spec.depends_on else ()
    summary += map(sanitize_message, _describe_needs(pod, needed, planner, view))
    is_off = slot is not None and slot.status.power_state is PowerState.OFF
    if wait and wait.blocker:
        actions.append(Action(wait.fix, None))
    elif slot and is_off and not wait and pod.state.phase == "Pending" and _has_node_name(pod):
        advice = f"A pod with spec.nodeName wakes no machine. Use a node selector for {names.LABEL_HOSTNAME}, or run"
        actions.append(Action(advice, commands.own("on", slot.name)))
    if pod.state.unschedulable_since is not None:
        actions += _actions_without_wake_on_demand(groups, commands)
    return PodExplanation(
        namespace=pod.namespace,
        name=pod.name,
        summary=" ".join(summary),
        machine=slot.name if slot else None,
        machines=tuple(
            _verdict(name, verdict.machines[name], commands) for name in sorted(verdict.machines, key=natural_key)
        ),
        conditions=tuple(_conditions(pod, groups)),
        actions=(*actions, _describe_action(pod, commands)),
    )


def explain_pod_partly(
    pod: PodSummary, groups: Sequence[Group], denial: str, commands: CommandBuilder
) -> PodExplanation:
    """Explain a pod to a user who may not list all that the planner needs. `denial` is the API server's message."""
    ignored = reported_trigger(groups).why_ignored(pod)
    verdict = f"it wakes no machine{' to run on' if may_need_machine(pod) else ''}, because {ignored}"
    if not ignored:
        verdict = "it is unschedulable. Its events show what the operator has decided"
    denied = Line("Forbidden", sentence(sanitize_message(f"the pod cannot be compared with the machines: {denial}")))
    conditions = () if ignored else (denied, *_conditions(pod, groups))
    actions = (_describe_action(pod, commands),)
    return PodExplanation(pod.namespace, pod.name, _summary(pod, verdict), None, (), conditions, actions)


def _describe_needs(
    pod: PodSummary, needed: list[MachineNeed], planner: WakePlanner, view: ClusterView
) -> Iterator[str]:
    """Yield sentences about the machines that the pod names or mounts."""
    for need in needed:
        source = "one of its volumes" if need.is_from_volume else f"its annotation {names.ANNOTATION_NEEDS_MACHINES}"
        yield f"The pod needs machine {need.slot.name} because of {source}."
        if not planner.needs.is_current(need):
            yield "That has no effect until the pod is scheduled to a running machine, or a machine boots for it."
        yield from _describe_chain(need.slot, view)
    if needed:
        yield from (sentence(message) for other, message in planner.plan().unmet if other.uid == pod.uid)
    if error := planner.needs.describe_unknown(pod):
        yield sentence(error)


def _describe_chain(slot: Node, view: ClusterView) -> list[str]:
    slots = {other.name: other for other in view.all(Node) if other.namespace == slot.namespace}
    return [f"{describe_machine(slot)}.", *describe_awaited_hosts(slot, slots.get)]


def _has_node_name(pod: PodSummary) -> bool:
    """Return whether the pod was created on its node, without the scheduler."""
    return bool(pod.state.node_name) and not pod.state.awaits_kubelet


def _summary(pod: PodSummary, verdict: str) -> str:
    return sanitize_message(f"Pod {pod.key}: {verdict}.")


def _verdict(name: str, rejection: Rejection, commands: CommandBuilder) -> MachineVerdict:
    fix = _FIXES.get(rejection.cause)
    explain = commands.own("explain", name.rpartition("/")[2])  # The name can be `namespace/name`.
    return MachineVerdict(name, sanitize_message(rejection.message), fix and fix.format(explain=explain))


def _conditions(pod: PodSummary, groups: Sequence[Group]) -> Iterator[Line]:
    if pod.state.unschedulable_since is None:
        return
    if pod.state.scheduler_message:
        yield Line("Unschedulable", sanitize_message(pod.state.scheduler_message))
    for group in (group for group in groups if group.spec.wake_on_demand is not None):
        yield from condition_lines(pool_conditions(group))
        if group.status.wake_on_demand is None:
            text = f"The operator has not reported on pool {group.name}. Run `homelab-autoscaler doctor`."
            yield Line("NotReconciled", text)


def _actions_without_wake_on_demand(groups: Sequence[Group], commands: CommandBuilder) -> Iterator[Action]:
    if all(group.spec.wake_on_demand is None for group in groups):
        for group in groups:
            patch = commands.kubectl_on("patch", group, "--type=merge", "-p", '{"spec":{"wakeOnDemand":{}}}')
            yield Action(f"Let the operator scale pool {group.name} instead of Cluster Autoscaler", patch)


def _describe_action(pod: PodSummary, commands: CommandBuilder) -> Action:
    return Action("Read the events of the pod", commands.kubectl("describe", "pod", pod.name, "-n", pod.namespace))
