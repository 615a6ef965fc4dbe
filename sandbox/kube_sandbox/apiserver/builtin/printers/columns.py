"""Table columns of the built-in kinds. kubectl shows columns of priority 1 only with `-o wide`."""

from datetime import datetime
from typing import TYPE_CHECKING

from kube_sandbox.apiserver.builtin.printers import event_columns, network_columns, storage_columns
from kube_sandbox.apiserver.builtin.printers.cells import (
    AGE,
    NONE,
    UNSET,
    Cell,
    boolean_column,
    containers_cell,
    count_cell,
    field_cell,
    integer_column,
    labels_cell,
    selector_cell,
    string_column,
    value_at,
)
from kube_sandbox.apiserver.presentation.durations import format_age, format_duration
from kube_sandbox.apiserver.registry.resources import Column

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject


def _node_status(body: JsonObject, _now: datetime) -> str:
    ready_condition = next(
        (item for item in (body.get("status") or {}).get("conditions") or [] if item.get("type") == "Ready"), None
    )
    display_status = (
        {"True": "Ready"}.get(ready_condition.get("status", ""), "NotReady") if ready_condition else "Unknown"
    )
    return display_status + (",SchedulingDisabled" if (body.get("spec") or {}).get("unschedulable") else "")


def _node_roles(body: JsonObject, _now: datetime) -> str:
    prefix = "node-role.kubernetes.io/"
    labels = body["metadata"].get("labels") or {}
    roles = {key.removeprefix(prefix) for key in labels if key.startswith(prefix) and key != prefix}
    if labels.get("kubernetes.io/role"):
        roles.add(labels["kubernetes.io/role"])
    return ",".join(sorted(roles)) or NONE


def _node_address(address_type: str) -> Cell:
    def cell(body: JsonObject, _now: datetime) -> str:
        for item in (body.get("status") or {}).get("addresses") or []:
            if item.get("type") == address_type:
                return str(item.get("address", ""))
        return NONE

    return cell


def _node_info(key: str) -> Cell:
    return field_cell(f"status.nodeInfo.{key}", "<unknown>")


def pod_status(body: JsonObject) -> str:
    """Return the STATUS of a Pod as kubectl prints it, for example "Init:Error" or "Terminating"."""
    status: JsonObject = body.get("status") or {}
    display_status: str = status.get("reason") or status.get("phase", "")
    for entry in status.get("initContainerStatuses") or []:
        state = entry.get("state") or {}
        terminated = state.get("terminated")
        if terminated and terminated.get("exitCode") == 0:
            continue
        detail = (terminated or {}).get("reason") or (state.get("waiting") or {}).get("reason")
        if detail and detail != "PodInitializing":
            display_status = f"Init:{detail}"
            break
    else:
        # No init container determines the status. Go in reverse, so that the first container with a reason wins.
        for entry in reversed(status.get("containerStatuses") or []):
            state = entry.get("state") or {}
            waiting, terminated = state.get("waiting") or {}, state.get("terminated")
            if waiting.get("reason"):
                display_status = waiting["reason"]
            elif terminated:
                display_status = terminated.get("reason") or (
                    f"Signal:{terminated['signal']}"
                    if terminated.get("signal")
                    else f"ExitCode:{terminated.get('exitCode', 0)}"
                )
    if "deletionTimestamp" in body["metadata"]:
        display_status = "Unknown" if status.get("reason") == "NodeLost" else "Terminating"
    return display_status


def _pod_ready(body: JsonObject, _now: datetime) -> str:
    statuses = (body.get("status") or {}).get("containerStatuses") or []
    ready = sum(bool(item.get("ready")) for item in statuses)
    return f"{ready}/{len((body.get('spec') or {}).get('containers') or [])}"


def _pod_restarts(body: JsonObject, _now: datetime) -> str:
    statuses = (body.get("status") or {}).get("containerStatuses") or []
    return str(sum(item.get("restartCount", 0) for item in statuses))


def _pod_readiness_gates(body: JsonObject, _now: datetime) -> str:
    gates = (body.get("spec") or {}).get("readinessGates") or []
    if not gates:
        return NONE
    conditions = {item.get("type"): item.get("status") for item in (body.get("status") or {}).get("conditions") or []}
    return f"{sum(conditions.get(gate.get('conditionType')) == 'True' for gate in gates)}/{len(gates)}"


def _job_status(body: JsonObject, _now: datetime) -> str:
    true_conditions = {
        item.get("type") for item in (body.get("status") or {}).get("conditions") or [] if item.get("status") == "True"
    }
    for condition_type, display_status in (
        ("Complete", "Complete"),
        ("Failed", "Failed"),
        ("Suspended", "Suspended"),
        ("FailureTarget", "FailureTarget"),
        ("SuccessCriteriaMet", "SuccessCriteriaMet"),
    ):
        if condition_type in true_conditions:
            return display_status
    return "Terminating" if "deletionTimestamp" in body["metadata"] else "Running"


def _job_completions(body: JsonObject, _now: datetime) -> str:
    spec, succeeded = body["spec"], (body.get("status") or {}).get("succeeded", 0)
    if spec.get("completions") is not None:
        return f"{succeeded}/{spec['completions']}"
    parallel = spec.get("parallelism", 0)
    return f"{succeeded}/1 of {parallel}" if parallel > 1 else f"{succeeded}/1"


def _job_duration(body: JsonObject, now: datetime) -> str:
    status = body.get("status") or {}
    if not status.get("startTime"):
        return ""
    started = datetime.fromisoformat(status["startTime"])
    ended = datetime.fromisoformat(status["completionTime"]) if status.get("completionTime") else now
    return format_duration((ended - started).total_seconds())


def _pdb_field(key: str) -> Cell:
    return lambda body, _now: str((body.get("spec") or {}).get(key, "N/A"))


def _role_reference(body: JsonObject, _now: datetime) -> str:
    reference = body.get("roleRef") or {}
    return f"{reference.get('kind', '')}/{reference.get('name', '')}"


def _ready_replicas(body: JsonObject, _now: datetime) -> str:
    status = body.get("status") or {}
    return f"{status.get('readyReplicas', 0)}/{(body.get('spec') or {}).get('replicas', 0)}"


def _subjects(kind: str) -> Cell:
    def cell(body: JsonObject, _now: datetime) -> str:
        subjects = [item for item in body.get("subjects") or [] if item.get("kind") == kind]
        names = [
            f"{item.get('namespace', '')}/{item['name']}" if kind == "ServiceAccount" else item["name"]
            for item in subjects
        ]
        return ", ".join(names)

    return cell


def _quota(*, limits: bool) -> Cell:
    """Return a cell with used/hard for the `limits.*` resources of a quota, or for all the others if not `limits`."""

    def cell(body: JsonObject, _now: datetime) -> str:
        status = body.get("status") or {}
        used = status.get("used") or {}
        hard = sorted((status.get("hard") or {}).items())
        return ", ".join(
            f"{key}: {used.get(key, '0')}/{value}" for key, value in hard if key.startswith("limits.") == limits
        )

    return cell


def _last_schedule(body: JsonObject, now: datetime) -> str:
    last = value_at(body, "status.lastScheduleTime")
    return format_age(last, now) if last else NONE


def _template_columns(path: str = "spec.template", selector_override: Cell | None = None) -> tuple[Column, ...]:
    return (
        string_column("Containers", containers_cell("name", path), "Names of the containers.", priority=1),
        string_column("Images", containers_cell("image", path), "Images of the containers.", priority=1),
        string_column(
            "Selector", selector_override or selector_cell("spec.selector"), "Labels that select its Pods.", priority=1
        ),
    )


_BINDING_COLUMNS = (
    string_column("Role", _role_reference, "The bound role."),
    AGE,
    string_column("Users", _subjects("User"), "Users that have it.", priority=1),
    string_column("Groups", _subjects("Group"), "Groups that have it.", priority=1),
    string_column("ServiceAccounts", _subjects("ServiceAccount"), "Service accounts that have it.", priority=1),
)
_REPLICA_COLUMNS = (
    integer_column("Desired", field_cell("spec.replicas", 0), "Wanted replicas."),
    integer_column("Current", field_cell("status.replicas", 0), "Present replicas."),
    integer_column("Ready", field_cell("status.readyReplicas", 0), "Ready replicas."),
    AGE,
)

COLUMNS: dict[str, tuple[Column, ...]] = {
    "nodes": (
        string_column("Status", _node_status, "Readiness, and whether Pods may be scheduled."),
        string_column("Roles", _node_roles, "Roles from labels."),
        AGE,
        string_column("Version", field_cell("status.nodeInfo.kubeletVersion"), "The kubelet's version."),
        string_column("Internal-IP", _node_address("InternalIP"), "Address inside the cluster.", priority=1),
        string_column("External-IP", _node_address("ExternalIP"), "Address from outside.", priority=1),
        string_column("OS-Image", _node_info("osImage"), "Operating system.", priority=1),
        string_column("Kernel-Version", _node_info("kernelVersion"), "Kernel.", priority=1),
        string_column("Container-Runtime", _node_info("containerRuntimeVersion"), "Container runtime.", priority=1),
    ),
    "pods": (
        string_column("Ready", _pod_ready, "Ready containers of all."),
        string_column("Status", lambda body, _: pod_status(body), "What the Pod is doing."),
        string_column("Restarts", _pod_restarts, "How often its containers were started again."),
        AGE,
        string_column("IP", field_cell("status.podIP", NONE), "Its address.", priority=1),
        string_column("Node", field_cell("spec.nodeName", NONE), "The node that runs the pod.", priority=1),
        string_column(
            "Nominated Node",
            field_cell("status.nominatedNodeName", NONE),
            "The node nominated after preemption.",
            priority=1,
        ),
        string_column("Readiness Gates", _pod_readiness_gates, "Further conditions of readiness.", priority=1),
    ),
    "jobs": (
        string_column("Status", _job_status, "Running, Complete, Failed or Suspended."),
        string_column("Completions", _job_completions, "Pods that succeeded, of those wanted."),
        string_column("Duration", _job_duration, "From start to end, or to now."),
        AGE,
        *_template_columns(),
    ),
    "cronjobs": (
        string_column("Schedule", field_cell("spec.schedule"), "When it runs."),
        string_column("Timezone", field_cell("spec.timeZone", NONE), "The time zone of the schedule."),
        Column("Suspend", "boolean", lambda body, _: str(body["spec"]["suspend"]), "Whether it is suspended."),
        integer_column("Active", count_cell("status.active"), "Jobs that run now."),
        string_column("Last Schedule", _last_schedule, "When it ran last."),
        AGE,
        *_template_columns("spec.jobTemplate.spec.template", selector_cell("spec.jobTemplate.spec.selector")),
    ),
    "leases": (string_column("Holder", field_cell("spec.holderIdentity"), "Who holds it."), AGE),
    "configmaps": (
        string_column(
            "Data", lambda body, _: len(body.get("data") or ()) + len(body.get("binaryData") or ()), "How many entries."
        ),
        AGE,
    ),
    "secrets": (
        string_column("Type", field_cell("type"), "What it is for."),
        string_column("Data", count_cell("data"), "How many entries."),
        AGE,
    ),
    "serviceaccounts": (AGE,),
    "namespaces": (string_column("Status", field_cell("status.phase"), "Active or Terminating."), AGE),
    "clusterrolebindings": _BINDING_COLUMNS,
    "rolebindings": _BINDING_COLUMNS,
    "poddisruptionbudgets": (
        string_column("Min Available", _pdb_field("minAvailable"), "Pods that must stay."),
        string_column("Max Unavailable", _pdb_field("maxUnavailable"), "Pods that may go."),
        integer_column("Allowed Disruptions", field_cell("status.disruptionsAllowed", 0), "Pods that may go now."),
        AGE,
    ),
    "validatingwebhookconfigurations": (integer_column("Webhooks", count_cell("webhooks"), "How many webhooks."), AGE),
    "validatingadmissionpolicies": (
        integer_column("Validations", count_cell("spec.validations"), "How many rules."),
        # The ParamKind and ParamRef columns are not implemented and always show "<unset>".
        string_column("ParamKind", lambda _body, _now: UNSET, "The kind of its parameters."),
        AGE,
    ),
    "validatingadmissionpolicybindings": (
        string_column("PolicyName", field_cell("spec.policyName"), "The policy that it puts into force."),
        string_column("ParamRef", lambda _body, _now: UNSET, "The policy's parameters."),
        AGE,
    ),
    "deployments": (
        string_column("Ready", _ready_replicas, "Ready replicas of those wanted."),
        string_column("Up-to-date", field_cell("status.updatedReplicas", 0), "Replicas of the present template."),
        string_column("Available", field_cell("status.availableReplicas", 0), "Replicas that serve."),
        AGE,
        *_template_columns(),
    ),
    "replicasets": (*_REPLICA_COLUMNS, *_template_columns()),
    "replicationcontrollers": (*_REPLICA_COLUMNS, *_template_columns(selector_override=labels_cell("spec.selector"))),
    "daemonsets": (
        integer_column("Desired", field_cell("status.desiredNumberScheduled", 0), "Nodes that should run it."),
        integer_column("Current", field_cell("status.currentNumberScheduled", 0), "Nodes that run it."),
        integer_column("Ready", field_cell("status.numberReady", 0), "Nodes with a ready pod."),
        integer_column(
            "Up-to-date", field_cell("status.updatedNumberScheduled", 0), "Nodes with the present template."
        ),
        integer_column("Available", field_cell("status.numberAvailable", 0), "Nodes with an available pod."),
        string_column("Node Selector", labels_cell("spec.template.spec.nodeSelector"), "Labels of its nodes."),
        AGE,
        *_template_columns(),
    ),
    "statefulsets": (
        string_column("Ready", _ready_replicas, "Ready replicas of those wanted."),
        AGE,
        *_template_columns()[:2],  # Without the Selector column.
    ),
    "priorityclasses": (
        integer_column("Value", field_cell("value", 0), "The priority."),
        boolean_column("Global-Default", "globalDefault", "Whether Pods without a class have it."),
        AGE,
        string_column("PreemptionPolicy", field_cell("preemptionPolicy"), "Whether its Pods push others away."),
    ),
    "runtimeclasses": (string_column("Handler", field_cell("handler"), "The runtime's own name for it."), AGE),
    "resourcequotas": (
        string_column("Request", _quota(limits=False), "What is used and what is allowed."),
        string_column("Limit", _quota(limits=True), "The same for limits."),
        AGE,
    ),
    **event_columns.COLUMNS,
    **network_columns.COLUMNS,
    **storage_columns.COLUMNS,
}
"""Columns by plural resource name. Other resources use `DEFAULT_COLUMNS`."""
