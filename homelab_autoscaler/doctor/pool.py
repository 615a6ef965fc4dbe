"""Checks the pools: node names, unmanaged nodes, Job placement, boot times, Node objects and agents."""

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import find_condition, sanitize_message
from homelab_api.fivespot.v1beta1 import MachineCondition, MachinePhase, MachineReason
from homelab_api.meta import join_first
from homelab_api.partial import UNREADABLE_FIX
from homelab_api.v2alpha1 import Node, PowerState, SlotCondition
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.doctor.finding import DoctorCheck, Finding
from homelab_autoscaler.lifecycle.node.retention import DELETED_DESPITE_STORAGE
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.reclaim.agent_health import find_agent_problem
from homelab_autoscaler.schedule.status import CANNOT_FOLLOW_REASONS
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.slot.remembered_node import StorageReason
from homelab_autoscaler.slot.requests import find_keep_off
from homelab_autoscaler.slot.schedule_mode import CLOSED_SCHEDULE_FIX
from homelab_autoscaler.slot.taint_conflicts import HIDDEN_TAINTS_FIX, describe_hidden_taints
from homelab_autoscaler.slot.tolerations import accepts_own_pods
from homelab_autoscaler.util.sorting import natural_key

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.doctor.state import DoctorState

_MAX_LISTED_PODS = 3
_SCHEDULE_WARNINGS = frozenset(
    {
        MachineReason.CLUSTER_PAUSED,
        MachineReason.DRAIN_TIMED_OUT,
        MachineReason.MACHINE_UNHEALTHY,
        MachineReason.NODE_PROTECTED,
    }
)


def check_pools(state: DoctorState) -> Iterator[Finding]:
    """Report which pools were checked, so that a wrong namespace cannot look like a healthy one."""
    where = f"in namespace {', '.join(state.target.namespaces)}"
    if state.slots:
        yield DoctorCheck.POOLS.passed(f"Found {len(state.groups)} pool(s) and {len(state.slots)} machine(s) {where}.")
        groups = {(group.namespace, group.name): group for group in state.groups}
        for slot in state.slots:
            if keep_off := find_keep_off(slot, state.at):
                yield DoctorCheck.POOLS.passed(f"The machine is {keep_off.describe()}.", state.name_of(slot))
            if warning := describe_hidden_taints(slot, groups.get((slot.namespace, slot.group))):
                yield DoctorCheck.POOLS.warning(f"{warning}.", state.name_of(slot), fix=f"{HIDDEN_TAINTS_FIX}.")
    elif count := sum(machine.spec.slot_ref is None for machine in state.schedules or ()):
        yield DoctorCheck.POOLS.passed(f"Found {count} Cluster API machine(s) {where}.")
    else:
        yield DoctorCheck.POOLS.warning(
            f"There are no machines {where}.",
            fix="Run `homelab-autoscaler init` to add machines. To check other namespaces, use -A.",
        )


def check_objects(state: DoctorState) -> Iterator[Finding]:
    """Report the objects that cannot be parsed, even if the operator is not running or their events have expired."""
    check = DoctorCheck.OBJECTS
    objects = (*state.groups, *state.slots, *state.claims, *state.reclaims, *(state.schedules or ()))
    problems = [
        check.failed(
            sanitize_message(f"It cannot be read completely: {reason}."),
            f"{obj.resource.kind.lower()}/{state.name_of(obj)}",
            fix=f"{UNREADABLE_FIX}. Run `kubectl edit {obj.resource.group_resource} {obj.name} -n {obj.namespace}`.",
        )
        for obj in objects
        if (reason := obj.unreadable_reason or (obj.spec.unsupported_reason if isinstance(obj, Node) else ""))
    ]
    if objects:
        yield from problems or [check.passed(f"All {len(objects)} stored object(s) can be read.")]
    else:
        yield check.skipped("There are no objects to check.")


def check_node_names(state: DoctorState) -> Iterator[Finding]:
    """Check for slots whose node name differs from a registered node only by domain or letter case."""
    check = DoctorCheck.NODE_NAMES
    registered = {node.name for node in state.nodes}
    referenced = {slot.spec.kubernetes_node_name for slot in node_slots(state.slots)}
    problems = []
    for slot in node_slots(state.slots):
        name = slot.spec.kubernetes_node_name
        similar = [other for other in registered - referenced if _short_hostname(other) == _short_hostname(name)]
        if name not in registered and similar:
            problems.append(
                check.failed(
                    f'The slot refers to node "{name}", but the node is named "{similar[0]}".',
                    state.name_of(slot),
                    fix=f'Set spec.kubernetesNodeName to "{similar[0]}".',
                )
            )
    yield from problems
    if problems:
        return
    if matched := len(referenced & registered):
        yield check.passed(f"{matched} of {len(referenced)} machine(s) match a registered node.")
    else:
        yield check.skipped("No machine has a registered node to compare with.")


def _short_hostname(name: str) -> str:
    return name.lower().partition(".")[0]


def check_unmanaged_nodes(state: DoctorState) -> Iterator[Finding]:
    """Check for nodes that have a pool's label but no slot. The operator would never power them off."""
    check = DoctorCheck.UNMANAGED_NODES
    referenced = {slot.spec.kubernetes_node_name for slot in state.slots}
    pools = {group.name for group in state.groups}
    unmanaged = [
        node.name
        for node in state.nodes
        if node.metadata.labels.get(names.LABEL_GROUP) in pools and node.name not in referenced
    ]
    if not pools:
        yield check.skipped("There are no pools to check.")
    elif unmanaged:
        yield check.warning(
            "Nodes with a pool label but no slot are never powered off: "
            f"{', '.join(sorted(unmanaged, key=natural_key))}.",
            fix="Add them with `homelab-autoscaler init`, or remove their labels "
            f"{' and '.join(names.POOL_NODE_LABELS)}.",
        )
    else:
        yield check.passed("Every node with a pool label has a slot.")


def check_job_placement(state: DoctorState) -> Iterator[Finding]:
    """Check that a node outside the pools can run lifecycle Jobs, which never run on a pool's machines."""
    referenced = {slot.spec.kubernetes_node_name for slot in state.slots}
    eligible_nodes = [node.name for node in state.nodes if node.name not in referenced and accepts_own_pods(node)]
    if eligible_nodes:
        examples = sorted(eligible_nodes, key=natural_key)[:3]
        yield DoctorCheck.JOB_PLACEMENT.passed(f"Power Jobs can run on {', '.join(examples)}.")
    else:
        yield DoctorCheck.JOB_PLACEMENT.failed(
            "No node can run power Jobs. Every node is in a pool, not Ready, cordoned or tainted.",
            fix="Keep one node outside the pools, for example a control plane node.",
        )


def check_boot_times(state: DoctorState) -> Iterator[Finding]:
    """Check for boots that took more than half of their timeout. A slower boot could fail."""
    check = DoctorCheck.BOOT_TIME
    # A claim without a Job did not boot its machine. `requestedAt` is not used, because it can be any time.
    boots = [
        (claim, (claim.status.ready_at - claim.metadata.creation_timestamp).total_seconds())
        for claim in state.claims
        if claim.metadata.creation_timestamp and claim.status.ready_at and claim.status.job_name
    ]
    problems = []
    for claim, seconds in boots:
        timeout = (claim.spec.max_node_provision_time or timedelta(seconds=Settings().boot_budget)).total_seconds()
        if advice := slow_boot_advice(seconds, timeout):
            message = f"The boot took {seconds:.0f}s of the {timeout:.0f}s timeout."
            problems.append(check.warning(message, f"nodeclaim/{state.name_of(claim)}", fix=advice))
    if not boots:
        yield check.skipped("No running machine has a known boot time.")
    else:
        yield from problems or [check.passed("Recent boots took less than half of their timeout.")]


def slow_boot_advice(seconds: float, timeout: float) -> str:
    """Return how to raise the timeout if a boot took more than half of it, because the next may be slower. Else ""."""
    if seconds <= timeout / 2:
        return ""
    return (
        f"Set spec.maxNodeProvisionTime of the Group to {seconds * 2:.0f}s. If you use Cluster Autoscaler, also add "
        f"--max-node-provision-time={seconds * 2:.0f}s to the Helm value clusterAutoscaler.extraArgs."
    )


def check_node_objects(state: DoctorState) -> Iterator[Finding]:
    """Report for each machine whether its Node object is kept or deleted while the machine is off, and why."""
    check = DoctorCheck.NODE_OBJECTS
    machines: dict[tuple[str, str], list[str]] = {}
    for slot in state.slots:
        for entry in slot.status.conditions:
            if entry.type == SlotCondition.NODE_KEPT:
                machines.setdefault((entry.reason, entry.message), []).append(state.name_of(slot))
    if not machines:
        yield check.skipped("No machine reports yet whether its Node object is kept.")
    for (reason, message), slot_names in machines.items():
        sentence, subject = f"{message[:1].upper()}{message[1:]}.", ", ".join(slot_names)
        if reason == DELETED_DESPITE_STORAGE:
            fix = "A storage system may delete the node's volumes. Set spec.nodeObjects of the Group to Auto."
            yield check.warning(sentence, subject, fix=fix)
        elif reason == StorageReason.UNKNOWN:
            fix = (
                "The operator checks again while the machine is on. It needs permission to list PersistentVolumes and "
                "pods, and to get CSINodes. To decide yourself, set spec.nodeObjects of the Group."
            )
            yield check.warning(sentence, subject, fix=fix)
        else:
            yield check.passed(sentence, subject)


def check_reclaim_agents(state: DoctorState) -> Iterator[Finding]:
    """Check the agent's pod on each running node that has the agent's label. This includes Cluster API machines."""
    check = DoctorCheck.RECLAIM_AGENT
    nodes = [
        node
        for node in state.nodes
        if names.LABEL_RECLAIM_AGENT in node.metadata.labels and observed_power(node) is PowerState.ON
    ]
    if not nodes:
        return  # Most pools use no agent. If it is not installed, the slots' conditions report that.
    if state.agent_pods is None:
        yield check.skipped(f"You do not have permission to list pods in namespace {names.AGENT_NAMESPACE}.")
        return
    findings = []
    for node in nodes:
        if problem := find_agent_problem(node.name, state.agent_pods):
            report = check.warning if problem.may_be_starting else check.failed
            message = f"killIfCommands has no effect because {problem.cause}."
            findings.append(report(message, f"node/{node.name}", fix=f"{problem.fix}."))
    yield from findings or [check.passed(f"The reclaim agent is ready on {len(nodes)} node(s).")]


def check_schedules(state: DoctorState) -> Iterator[Finding]:
    """Report the ScheduledMachines that cannot add or remove their machine, or that block a pod."""
    check, findings = DoctorCheck.SCHEDULES, []
    for obj in state.schedules or ():
        is_error = obj.status.phase is MachinePhase.ERROR
        condition_type = MachineCondition.READY if is_error else MachineCondition.MACHINE_READY
        entry = find_condition(obj.status.conditions, condition_type)
        if entry is not None and (is_error or entry.reason in CANNOT_FOLLOW_REASONS | _SCHEDULE_WARNINGS):
            report = check.warning if entry.reason in _SCHEDULE_WARNINGS else check.failed
            fix = sanitize_message(f"See {docs_link('reference/reasons.md')}#{entry.reason.lower()}.")
            text = sanitize_message(f"{entry.reason}: {entry.message}")
            findings.append(report(text, f"sm/{state.name_of(obj)}", fix=fix))
    for slot in state.slots:
        if blocked := [entry for entry in slot.status.requests if entry.overruled_by.endswith(CLOSED_SCHEDULE_FIX)]:
            pods = join_first([entry.requester for entry in blocked], _MAX_LISTED_PODS)
            cause = blocked[0].overruled_by.removesuffix(CLOSED_SCHEDULE_FIX).rstrip()
            message = sanitize_message(f"The machine is not woken for {pods}, because {cause}")
            findings.append(check.warning(message, state.name_of(slot), fix=f"{CLOSED_SCHEDULE_FIX}."))
    if state.schedules or findings:
        yield from findings or [check.passed(f"{len(state.schedules or ())} schedule(s) report no error.")]


def check_schedule_providers(state: DoctorState) -> Iterator[Finding]:
    """Report the ScheduledMachines whose schedule provider gives no answer."""
    check = DoctorCheck.SCHEDULE_PROVIDERS
    if state.schedules is None:
        yield check.skipped("You do not have permission to list ScheduledMachines.")
        return
    answers = [(obj, answer) for obj in state.schedules if (answer := obj.status.spot_schedule) is not None]
    fix = f"See {docs_link('reference/reasons.md#spotscheduleresolved')}. Until then, the machine keeps its last state."
    findings = [
        check.failed(sanitize_message(f"{answer.reason}: {answer.message}"), f"sm/{state.name_of(obj)}", fix=fix)
        for obj, answer in answers
        if not answer.resolved
    ]
    if answers:  # Most installations use no schedule provider.
        yield from findings or [check.passed(f"The schedule providers of {len(answers)} schedule(s) give an answer.")]


def check_workload_clusters(state: DoctorState) -> Iterator[Finding]:
    """Report the Cluster API machines whose workload cluster cannot be used, or has no ready reclaim agent."""
    check = DoctorCheck.WORKLOAD_CLUSTERS
    reported = [
        (f"sm/{state.name_of(obj)}", entry)
        for obj in state.schedules or ()
        for entry in obj.status.conditions
        if entry.type in {MachineCondition.WORKLOAD_CLUSTER_REACHABLE, MachineCondition.AGENT_READY}
    ]
    findings = [
        (check.warning if entry.type == MachineCondition.AGENT_READY else check.failed)(
            sanitize_message(f"{entry.reason}: {entry.message}"),
            subject,
            fix=f"See {docs_link('reference/reasons.md')}#{entry.type.lower()}.",
        )
        for subject, entry in reported
        if entry.status != "True"
    ]
    if count := len({subject for subject, _ in reported}):  # Most installations have no workload cluster.
        yield from findings or [check.passed(f"The operator can reach the workload clusters of {count} machine(s).")]
