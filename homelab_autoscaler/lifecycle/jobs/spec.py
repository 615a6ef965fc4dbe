"""Builds the manifests of lifecycle Jobs, which are the only way the operator sends a power command.

A lifecycle Job runs once, with a restricted security context. It never runs on a pool's machine, because it must not
depend on what it controls. Except for a probe, it is created suspended, and the operator unsuspends it in a separate
step. See docs/design/crash-safety.md.
"""

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.schema import DNS_SUBDOMAIN_PATTERN
from homelab_api.v2alpha1 import MinimalPodSpec
from homelab_autoscaler.claim.names import job_name, label_value, slot_labels
from homelab_autoscaler.lifecycle.jobs.command import CHECK_CONTAINER_SECONDS, configure_driver_container, lan_affinity
from homelab_autoscaler.power.request import CHECK_CONTAINER, CONTAINER
from homelab_autoscaler.slot.job_identity import (
    ENV_CLAIM_UID,
    ENV_JOB_TYPE,
    ENV_SLOT,
    ENV_SLOT_UID,
    LIFECYCLE_JOB_TYPES,
)
from homelab_autoscaler.slot.pod_policy import TOKEN_DIRECTORY, token_not_mounted_reason
from homelab_autoscaler.slot.tolerations import CONTROL_PLANE_TAINTS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_api.v2alpha1.pod import ContainerSpec
    from homelab_autoscaler.lifecycle.jobs.command import PowerCommand

_DEFAULT_RESOURCES: Final = {"requests": {"cpu": "10m", "memory": "256Mi"}, "limits": {"memory": "256Mi"}}
"""Default resources. A pod without any is evicted first and is rejected by a ResourceQuota."""
_NONROOT_UID: Final = 65532
JOB_ACCOUNT: Final = "homelab-autoscaler-job"
"""The default ServiceAccount. It has no permissions and its token is not mounted."""
BEFORE_CONTAINER: Final = "before"
_AFTER_CONTAINER: Final = "after"
_MAX_EXCLUDED_NODES: Final = 256
_NODE_NAME_PATTERN: Final = re.compile(DNS_SUBDOMAIN_PATTERN)
"""A DNS subdomain name (RFC 1123), as Kubernetes requires for Nodes."""
_MAX_NODE_NAME_LENGTH: Final = 253
_CONTROL_PLANE_TOLERATIONS: Final = tuple({"key": key, "operator": "Exists"} for key in CONTROL_PLANE_TAINTS)


@dataclass(frozen=True, slots=True)
class JobOptions:
    """Installation-wide settings for lifecycle Jobs.

    Attributes:
        token_accounts: Name patterns of the ServiceAccounts whose token may be mounted. Empty by default.
        lans: Returns the LANs that Nodes outside any pool are labelled with, for placing Wake-on-LAN Jobs.
        driver_image: Returns the image with the power drivers. It is the operator's own image, which the operator
            looks up when it becomes the leader.
        image_node: The operator's Node, which is certain to have that image, or "" if unknown.
        priority_class: Keeps the Job schedulable when the cluster is full. "" uses the default priority. A slot's pod
            spec can override it.
    """

    priority_class: str = ""
    token_accounts: tuple[str, ...] = ()
    driver_image: Callable[[], str] = lambda: ""
    image_node: str = ""
    lans: Callable[[], Iterable[str]] = tuple  # Called without arguments, it returns no LANs.


def startup_job_name(claim_name: str, claim_uid: str) -> str:
    """Return `<claim>-startup`. Each claim has one name, so a retry finds the existing Job."""
    return job_name(claim_name, "startup", claim_uid)


def shutdown_job_name(slot: Node, sequence: int) -> str:
    """Return `<slot>-shutdown-<sequence>`. Each shutdown that takes the slot lock gets a new number."""
    return job_name(slot.name, f"shutdown-{sequence}", slot.uid)


def build_job(  # noqa: PLR0917 - the caller supplies each part of the Job's identity
    name: str,
    job_type: str,
    slot: Node,
    claim: NodeClaim | None,
    command: PowerCommand,
    options: JobOptions,
    pool_nodes: Sequence[str] = (),
) -> JsonObject:
    """Return the manifest of a lifecycle Job. A startup, wake, shutdown or reclaim Job is suspended.

    Args:
        name: The Job's deterministic name.
        job_type: `startup`, `shutdown`, `reclaim`, `probe`, `activity` or `wake`.
        slot: An owner of the Job. It is the controller owner if there is no claim.
        claim: The claim that requests the operation, which becomes the controller owner.
        command: What the Job runs: a power driver, with its instructions in `command.request`, or a script.
        options: Installation-wide settings.
        pool_nodes: The Node names of all pool machines, which the Job must not run on. The Job also avoids Nodes with
            the group label, but a newly registered Node does not have that label yet.
    """
    pod = command.pod
    annotations = {names.ANNOTATION_SAFE_TO_EVICT: "false", names.ANNOTATION_COMMAND_DIGEST: command.digest()}
    if command.request is not None:
        annotations[names.ANNOTATION_POWER_REQUEST] = command.request.to_json()
    labels = {**slot_labels(slot), names.LABEL_JOB_TYPE: job_type}
    if claim is None:
        owners = [slot.owner_reference(controller=True)]
    else:
        labels[names.LABEL_NODECLAIM] = label_value(claim.name, claim.uid)
        owners = [claim.owner_reference(controller=True), slot.owner_reference()]
    pod_spec = _pod_spec(name, job_type, slot, claim, command, options)
    lan_expressions = lan_affinity(command.lan, options.lans()) if command.lan else []
    # Drivers and checks use the operator's image. A script uses its own.
    preferred_node = options.image_node if command.request or command.check else ""
    pod_spec["affinity"] = _node_affinity(slot.spec.kubernetes_node_name, pool_nodes, lan_expressions, preferred_node)
    return {
        "metadata": {
            "name": name,
            "namespace": slot.namespace,
            "labels": labels,
            "ownerReferences": [reference.to_json() for reference in owners],
        },
        "spec": {
            "suspend": job_type in {*LIFECYCLE_JOB_TYPES, names.JOB_TYPE_WAKE},
            "backoffLimit": 0,
            "activeDeadlineSeconds": pod.timeout_seconds + (CHECK_CONTAINER_SECONDS if command.check else 0),
            "ttlSecondsAfterFinished": pod.job_ttl,
            "template": {
                "metadata": {"labels": labels, "annotations": annotations},
                "spec": pod_spec,
            },
        },
    }


def _pod_spec(  # noqa: PLR0917 - see build_job
    name: str, job_type: str, slot: Node, claim: NodeClaim | None, command: PowerCommand, options: JobOptions
) -> JsonObject:
    job_env = {
        # These variables identify the Job (see `slot.job_identity`). Unlike labels, they are immutable.
        ENV_SLOT: slot.name,
        ENV_SLOT_UID: slot.uid,
        ENV_JOB_TYPE: job_type,
        ENV_CLAIM_UID: claim.uid if claim else "",
        "HOMELAB_CLAIM": claim.name if claim else "",
        "HOMELAB_NODE": slot.spec.kubernetes_node_name,
        "JOB_NAME": name,
    }
    pod = command.pod
    container = _container(CONTAINER, pod, job_env)
    volumes = [volume for part in (pod, command.before, command.after) if part for volume in _volumes(part)]
    if command.request is not None:
        used_names = {volume["name"] for volume in volumes}
        volumes += configure_driver_container(container, command.request, used_names)
    init_containers, containers = [], [container]
    if command.before is not None:
        init_containers = [_container(BEFORE_CONTAINER, command.before, job_env)]
    if command.after is not None:
        # Regular containers run in parallel, so the power command becomes an init container.
        init_containers, containers = [container], [_container(_AFTER_CONTAINER, command.after, job_env)]
    spec: JsonObject = {
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "serviceAccountName": pod.service_account or JOB_ACCOUNT,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "containers": containers,
        "volumes": volumes,
        "nodeSelector": pod.node_selector,
        "tolerations": [*_CONTROL_PLANE_TOLERATIONS, *pod.tolerations],
    }
    if command.lan:
        spec["hostNetwork"] = True  # Wake-on-LAN packets do not leave the pod network.
    if init_containers:
        spec["initContainers"] = init_containers
    if pod.service_account and token_not_mounted_reason(pod, options.token_accounts) is None:
        mount_service_account_token(spec, pod)
    _report_logs_on_error(spec, except_container=CONTAINER if command.request is not None else "")
    if command.check is not None:
        _add_check_container(spec, command.check, job_env)
    if priority_class := pod.priority_class_name or options.priority_class:
        spec["priorityClassName"] = priority_class
    return spec


def _add_check_container(spec: JsonObject, check: PowerCommand, job_env: Mapping[str, str]) -> None:
    assert check.request is not None
    container = _container(CHECK_CONTAINER, check.pod, job_env)
    used_names = {volume["name"] for volume in spec["volumes"]}
    spec["volumes"] += configure_driver_container(container, check.request, used_names)
    spec["initContainers"] = [container, *spec.get("initContainers", ())]


def _report_logs_on_error(spec: JsonObject, except_container: str) -> None:
    """Make the end of a failed script's log its termination message, unless the script can read credentials.

    The message is copied to conditions, events and notifications, which more users can read than the log.
    """
    credentials = {volume["name"] for volume in spec["volumes"] if "configMap" not in volume}
    for container in (*spec.get("initContainers", ()), *spec["containers"]):
        mounted = {mount["name"] for mount in container["volumeMounts"]}
        if container["name"] != except_container and not mounted & credentials:
            container["terminationMessagePolicy"] = "FallbackToLogsOnError"


def _container(name: str, spec: ContainerSpec, job_env: Mapping[str, str]) -> JsonObject:
    container: JsonObject = {
        "name": name,
        "image": spec.image,
        "resources": _DEFAULT_RESOURCES,
        "env": [entry.to_json() for entry in spec.env if entry.name not in job_env]
        + [{"name": key, "value": value} for key, value in job_env.items()],
        "volumeMounts": [
            {"name": volume.name, "mountPath": volume.mount_path, "readOnly": True} for volume in spec.volumes
        ],
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "runAsNonRoot": True,
            "runAsUser": _NONROOT_UID,
            "runAsGroup": _NONROOT_UID,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    resources = spec.resources if isinstance(spec, MinimalPodSpec) else None
    optional = {"command": spec.command, "args": spec.args, "resources": resources}
    return container | {key: value for key, value in optional.items() if value}


def _node_affinity(
    own_node: str, pool_nodes: Iterable[str], extra_expressions: Sequence[JsonObject], preferred_node: str
) -> JsonObject:
    """Return a node affinity that excludes Nodes with a pool's labels and the named Nodes.

    Every Job lists the Node names of other slots, so one unusable name would make the Jobs of all slots invalid. Nodes
    are therefore matched by `metadata.name`, because a name can be too long for a label value, and invalid names are
    skipped. A `matchFields` requirement takes only one value, so each name gets its own.

    At most 256 Nodes are named: the slot's own and then the others in sorted order. This makes the manifest
    deterministic and limits its size to 90 KiB. Further Nodes are excluded only by those labels.

    Args:
        own_node: The slot's own Node name.
        pool_nodes: The Node names of the other pool machines.
        extra_expressions: Additional `matchExpressions`.
        preferred_node: The Node to prefer, or "".
    """
    unique_names = dict.fromkeys([own_node, *sorted(set(pool_nodes))])
    valid = [name for name in unique_names if len(name) <= _MAX_NODE_NAME_LENGTH and _NODE_NAME_PATTERN.fullmatch(name)]
    excluded = valid[:_MAX_EXCLUDED_NODES]
    term = {
        "matchExpressions": [
            *({"key": key, "operator": "DoesNotExist"} for key in names.POOL_NODE_LABELS),
            *extra_expressions,
        ],
        "matchFields": [{"key": "metadata.name", "operator": "NotIn", "values": [name]} for name in excluded],
    }
    affinity: JsonObject = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    if _NODE_NAME_PATTERN.fullmatch(preferred_node):
        preference = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [preferred_node]}]}
        affinity["preferredDuringSchedulingIgnoredDuringExecution"] = [{"weight": 100, "preference": preference}]
    return {"nodeAffinity": affinity}


def _volumes(spec: ContainerSpec) -> list[JsonObject]:
    return [
        {"name": volume.name, "secret": {"secretName": volume.secret_name}}
        if volume.secret_name
        else {"name": volume.name, "configMap": {"name": volume.config_map_name}}
        for volume in spec.volumes
    ]


_TOKEN_VOLUME: Final = "service-account-token"  # noqa: S105 - a name, not a credential
_MIN_TOKEN_SECONDS: Final = 600


def mount_service_account_token(spec: JsonObject, pod: MinimalPodSpec) -> None:
    """Mount a short-lived ServiceAccount token, the cluster CA and the namespace at the standard path.

    The token is valid for the Job's timeout, but at least for the ten minutes that the API server requires.
    `automountServiceAccountToken` stays off, because an automounted token would be valid for an hour or longer.

    Args:
        spec: The pod spec to modify. It has exactly one regular container.
        pod: The slot's pod settings, which mount nothing else at that path.
    """
    used_names = {volume.name for volume in pod.volumes}
    # There is one more candidate than there are used names, so one of them is free.
    candidates = [_TOKEN_VOLUME, *(f"{_TOKEN_VOLUME}-{number}" for number in range(len(used_names)))]
    name = next(candidate for candidate in candidates if candidate not in used_names)
    namespace_item = {"fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}, "path": "namespace"}
    spec["volumes"] = [
        *spec["volumes"],
        {
            "name": name,
            "projected": {
                "sources": [
                    {
                        "serviceAccountToken": {
                            "path": "token",
                            "expirationSeconds": max(pod.timeout_seconds, _MIN_TOKEN_SECONDS),
                        }
                    },
                    {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
                    {"downwardAPI": {"items": [namespace_item]}},
                ]
            },
        },
    ]
    (container,) = spec["containers"]
    container["volumeMounts"] = [
        *container["volumeMounts"],
        {"name": name, "mountPath": TOKEN_DIRECTORY, "readOnly": True},
    ]
