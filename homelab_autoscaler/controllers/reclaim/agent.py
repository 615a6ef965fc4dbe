"""The agent controller: enables the reclaim agent only on nodes whose slot or schedule sets `killIfCommands`.

`killIfCommands` is a list of process patterns. The agent runs on a machine and requests a reclaim when a process
matches one of them. A label on the node enables the agent, and a ConfigMap passes it the patterns. The controller also
reports a node that should have an agent and has no ready one.
"""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, MachineReason, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim, PowerState, SlotCondition
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.reclaim.agent_health import NOT_INSTALLED, AgentProblem, find_agent_problem, list_agent_pods
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.runtime import DEDUPE_BY_REASON, ControllerBuilder, Manager, Result
from homelab_autoscaler.runtime.controller.predicate import annotations_changed, any_of, labels_changed
from homelab_autoscaler.schedule.validation import valid_patterns, validate_patterns
from homelab_autoscaler.slot.reclaim_request import read_reclaim_request

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
    from homelab_autoscaler.runtime import Request

_POLL_INTERVAL: Final = 30.0
"""Seconds between checks of a node's ConfigMap and agent pod.

They are not watched, because the agent's namespace is optional and a watch that cannot start blocks the operator.
"""
_START_TIME: Final = 120.0
"""Seconds that an agent's pod may take to become ready before it is reported."""
_EVENT_INTERVAL: Final = 3600.0


class AgentReconciler:
    """Reconciles each node's agent label and agent ConfigMap."""

    def __init__(self, deps: ControllerDependencies, agent_config: AgentConfigWriter) -> None:
        self.nodes_without_agent: set[str] = set()
        self._deps = deps
        self._agent_config = agent_config
        self._not_ready_since: dict[str, float] = {}  # Monotonic time, by node name.

    def reconcile(self, request: Request) -> Result:
        """Update the agent configuration of one node, and report whether its agent is ready."""
        node = self._deps.cached.nodes.get(request.name)
        slot = self._deps.cached.oldest_slot_for_node(request.name)
        if node is None:
            self._report(request.name, slot, configured_by=None, problem=None)
            return Result()
        snapshot = self._deps.snapshots.read(slot.namespace, slot.name) if slot is not None else None
        if slot is not None:
            self._warn_invalid_patterns(slot)
        configured_by, patterns = _configured_patterns(
            node, snapshot, self._deps.cached.cluster_api_schedules(node.name)
        )
        valid = valid_patterns(patterns)
        problem = self._sync_agent(node, slot, valid)
        self._report(node.name, slot, configured_by, problem)
        return Result(requeue_after=_POLL_INTERVAL if valid else None)

    def _sync_agent(self, node: CoreNode, slot: Node | None, patterns: Sequence[str]) -> AgentProblem | None:
        """Write the node's label and ConfigMap. Return why the node has no ready agent although it should have one."""
        deps = self._deps
        # The operator does not eject pods from a protected node, such as a control plane node, so it gets no agent.
        protection_reason = deps.protection.removal_reason(node.name, node, slot)
        if not self._agent_config.sync(node, () if protection_reason else patterns):
            return NOT_INSTALLED
        if not patterns or observed_power(node) is not PowerState.ON:
            return None
        if protection_reason:
            return AgentProblem(events.NODE_PROTECTED, protection_reason, "Remove killIfCommands for this machine")
        namespace = deps.options.agent_namespace
        return find_agent_problem(node.name, list_agent_pods(deps.client, namespace, node.name), namespace)

    def _report(
        self,
        node_name: str,
        slot: Node | None,
        configured_by: Node | ScheduledMachine | None,
        problem: AgentProblem | None,
    ) -> None:
        """Show the problem in an event, a metric and the slot's AgentNotReady condition, or clear them."""
        deps, now = self._deps, self._deps.clock.monotonic()
        if problem is None or configured_by is None:
            self._not_ready_since.pop(node_name, None)
            self.nodes_without_agent.discard(node_name)
            if slot is not None:
                deps.slot_status.set_conditions(slot, drop=[SlotCondition.AGENT_NOT_READY])
            return
        since = self._not_ready_since.setdefault(node_name, now)
        if problem.may_be_starting and now < since + _START_TIME:
            return
        self.nodes_without_agent.add(node_name)
        reason = events.AGENT_NOT_INSTALLED if problem is NOT_INSTALLED else SlotCondition.AGENT_NOT_READY
        deps.recorder.event(
            configured_by, "Warning", reason, problem.message, dedupe=DEDUPE_BY_REASON, dedupe_window=_EVENT_INTERVAL
        )
        if slot is not None:
            condition = new_condition(SlotCondition.AGENT_NOT_READY, True, problem.reason, problem.message)
            deps.slot_status.set_conditions(slot, condition)

    def _warn_invalid_patterns(self, slot: Node) -> None:
        """Publish an event for each invalid pattern of a slot. A ScheduledMachine uses a condition instead."""
        for error in validate_patterns(slot.spec.kill_if_commands):
            message = f"{error}. The pattern is ignored"
            self._deps.recorder.event(slot, "Warning", MachineReason.INVALID_SPEC, message, dedupe=(message,))


def _configured_patterns(
    node: CoreNode, snapshot: SlotSnapshot | None, machines: Sequence[ScheduledMachine]
) -> tuple[Node | ScheduledMachine | None, Sequence[str]]:
    """Return the object that configures the node's agent, and the patterns to watch for now.

    A slot takes precedence over a ScheduledMachine that uses Cluster API. The object is None if neither applies. A
    machine that is reclaimed gets no patterns until it is returned.
    """
    if snapshot is not None and (snapshot.is_reclaimable or snapshot.is_reclaimed):
        patterns = reclaim_patterns(snapshot) if _should_run_agent(snapshot) else ()
        return snapshot.slot, patterns
    # The annotation identifies the ScheduledMachine that the node belongs to.
    machine_uid = node.metadata.annotations.get(ANNOTATION_MACHINE_UID)
    machine = next((machine for machine in machines if machine.uid == machine_uid), None)
    if machine is None or is_capi_reclaimed(machine) or read_reclaim_request(node) is not None:
        return machine, ()
    return machine, machine.spec.kill_if_commands or ()


def reclaim_patterns(snapshot: SlotSnapshot) -> tuple[str, ...]:
    """Return the `killIfCommands` of the slot and its ScheduledMachines, without duplicates."""
    of_schedules = (command for machine in snapshot.schedules for command in machine.spec.kill_if_commands or ())
    return tuple(dict.fromkeys((*snapshot.slot.spec.kill_if_commands, *of_schedules)))


def _should_run_agent(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine is reclaimable and is in its pool or returning to it."""
    return snapshot.is_reclaimable and (not snapshot.is_reclaimed or snapshot.is_returning)


def setup(manager: Manager, deps: ControllerDependencies, agent_config: AgentConfigWriter) -> set[str]:
    """Register the controller. Return the set in which it keeps the nodes that lack a ready reclaim agent."""
    reconciler = AgentReconciler(deps, agent_config)
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    (
        ControllerBuilder(manager, "agent")
        .for_(CoreNode, predicate=any_of(labels_changed, annotations_changed))
        .watches(Node, mappers.to_nodes(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(
            ScheduledMachine,
            mappers.nodes_of_schedule,
            namespace=deps.options.schedule_namespace,
            in_informer_thread=True,
        )
        .watches(NodeReclaim, mappers.to_nodes(mappers.slot), namespace=namespace, in_informer_thread=True)
        .complete(ErrorReporter(deps, reconciler, lambda name, _: deps.cached.oldest_slot_for_node(name)))
    )
    return reconciler.nodes_without_agent
