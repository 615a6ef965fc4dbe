"""Explains why a Cluster API ("capi") machine, which has no slot, is in or out of the cluster."""

import json
from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.conditions import Severity, sanitize_message
from homelab_api.fivespot.v1beta1 import MachineCondition, enabled_patch
from homelab_api.meta import format_time
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.views.models import Action, Explanation, Line
from homelab_autoscaler.views.text import CommandBuilder, condition_lines, sentence

if TYPE_CHECKING:
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import JsonObject


def explain_capi_machine(machine: ScheduledMachine, commands: CommandBuilder) -> Explanation:
    """Explain why a Cluster API machine is in or out of the cluster, and what the user can do.

    Only the ScheduledMachine is used, so the user needs no permissions for Cluster API resources.
    """
    status, reclaim, workload = machine.status, machine.status.reclaim, machine.status.workload_cluster
    schedule_messages = (entry.message for entry in status.conditions if entry.type == MachineCondition.SCHEDULED)
    next_step = sentence(next(schedule_messages, "the machine follows its schedule"))
    if status.phase is None:
        summary = "has not been reconciled by the operator."
        next_step = "Nothing happens until the operator runs with the Helm value clusterAPI.enabled=true."
    elif reclaim is not None and is_capi_reclaimed(machine):
        since = f" at {format_time(reclaim.handled_at)}" if reclaim.handled_at else ""
        how = " manually" if reclaim.by_hand else ""
        summary = f"was reclaimed{how}{since}: {reclaim.reason}"
        next_step = "It stays out of the cluster until it is returned."
    else:
        summary = f"is {status.phase}. {sentence(status.message)}"
    if machine.deleting:
        next_step = "The ScheduledMachine is being deleted. It disappears once its Cluster API objects are gone."
    elif status.phase and status.observed_generation != machine.metadata.generation:
        next_step = "The operator has not processed the latest change of the spec yet."
    abnormal = (entry for entry in status.conditions if MachineCondition.severity(entry) is not Severity.NORMAL)
    return Explanation(
        namespace=machine.namespace,
        name=machine.name,
        status=status.phase,
        summary=sanitize_message(f"{machine.name} {summary}"),
        requests=(),
        power_off_delays=(),
        conditions=tuple(replace(line, text=sanitize_message(line.text)) for line in condition_lines(abnormal)),
        next=sanitize_message(next_step),
        deadlines=(),
        actions=() if machine.deleting else (_capi_action(machine, commands),),
        details=(
            Line("Cluster", sanitize_message(machine.spec.cluster_name or "unknown")),
            *([Line("Kubeconfig", sanitize_message(f"Secret {workload.secret_name}"))] if workload else []),
            Line("Node", sanitize_message(status.node_ref.name) if status.node_ref else "none"),
        ),
    )


def _capi_action(machine: ScheduledMachine, commands: CommandBuilder) -> Action:
    def patch(body: JsonObject) -> str:
        return commands.kubectl_on("patch", machine, "--type=merge", "-p", json.dumps(body, separators=(",", ":")))

    if machine.status.phase is None:
        return Action("Check the installation", commands.own("doctor"))
    if machine.spec.kill_switch:
        return Action("Turn off the kill switch", patch({"spec": {"killSwitch": False}}))
    if is_capi_reclaimed(machine):
        return Action("Return the machine when its owner has finished", commands.own("return", f"sm/{machine.name}"))
    if not machine.spec.is_enabled:
        return Action("Enable the schedule", patch(enabled_patch(machine.spec.disabled_fields, enabled=True)))
    flags = "--extend" if machine.spec.schedule.is_reference else "--extend or --skip"
    return Action(f"Show the schedule. Add {flags} to change it once", commands.own("schedule", machine.name))
