"""From a slot's MinimalPodSpec to a Job: the only shape in which a power command leaves this program.

A lifecycle Job runs one restricted container, once, never on a machine of a pool (it must not depend on what it
controls), and starts suspended: only `release` lets it run. Source: model sections 6, 13.7, 13.14.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import MinimalPodSpec
from homelab_autoscaler.claim.job_identity import ENV_CLAIM_UID, ENV_OPERATION, ENV_SLOT, ENV_SLOT_UID
from homelab_autoscaler.claim.names import job_name, label_value, slot_labels
from homelab_autoscaler.lifecycle.driver_container import give_order
from homelab_autoscaler.lifecycle.job_token import mount_token
from homelab_autoscaler.lifecycle.lan import requirement
from homelab_autoscaler.pod_policy import token_refusal
from homelab_autoscaler.power.order import CONTAINER

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_api.v2alpha1.pod import ContainerSpec
    from homelab_autoscaler.lifecycle.power_command import PowerCommand

_SCRIPT_RESOURCES: Final = {"requests": {"cpu": "10m", "memory": "256Mi"}, "limits": {"memory": "256Mi"}}
"""Of a container that names none: without any it is the first to be evicted, and a quota refuses its pod."""
_USER: Final = 65532
_BEFORE: Final = "before"
_AFTER: Final = "after"
_NAMED_NODES: Final = 256
_NODE_NAME: Final = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*")
_NODE_NAME_LIMIT: Final = 253
_CONTROL_PLANE_TAINTS: Final = tuple(
    {"key": key, "operator": "Exists", "effect": effect}
    for key in names.CONTROL_PLANE_LABELS
    for effect in ("NoSchedule", "NoExecute")
)


@dataclass(frozen=True, slots=True)
class JobOptions:
    """What the installation decides about lifecycle Jobs.

    Attributes:
        service_account: used when a slot names none; it has no rights and its token is not mounted.
        token_accounts: patterns of the accounts whose token a slot that names them gets; by default of none.
        lans: networks that nodes of no pool are labelled with, for Jobs that wake machines.
        driver_image: the image with the power drivers: the manager's own, which it learns when it leads.
        image_node: a node that has that image for certain, the manager's; "" if none is known.
        priority_class: so that a power command is not starved by the load it is to relieve; "" for the default.
    """

    service_account: str = "homelab-autoscaler-job"
    priority_class: str = ""
    token_accounts: tuple[str, ...] = ()
    driver_image: Callable[[], str] = lambda: ""
    image_node: str = ""
    lans: Callable[[], Iterable[str]] = tuple


def startup_job_name(claim_name: str, claim_uid: str) -> str:
    """`<claim>-startup`: one per claim, so that a repeat finds the first try."""
    return job_name(claim_name, "startup", claim_uid)


def shutdown_job_name(slot: Node, sequence: int) -> str:
    """`<slot>-shutdown-<seq>`: one per shutdown that took the lock."""
    return job_name(slot.name, f"shutdown-{sequence}", slot.uid)


def build_job(  # noqa: PLR0917 - every part of a Job's identity is given by the caller
    name: str,
    kind: str,
    slot: Node,
    claim: NodeClaim | None,
    command: PowerCommand,
    options: JobOptions,
    pool_nodes: Sequence[str] = (),
) -> JsonObject:
    """The Job object to create; suspended, unless it only asks.

    Args:
        name: deterministic name of the operation.
        kind: `startup`, `shutdown`, `reclaim` or `probe`.
        slot: the slot; second owner, or the controller owner when there is no claim.
        claim: the claim that asks for the operation; controller owner.
        command: what switches the machine.
        options: of the installation.
        pool_nodes: names of the nodes of pools. Our group label keeps Jobs away from them, but a node that has just
            registered does not carry it yet.
    """
    pod = command.pod
    annotations = {names.ANNOTATION_SAFE_TO_EVICT: "false", names.ANNOTATION_MADE_FROM: command.digest()}
    if command.order is not None:
        annotations[names.ANNOTATION_POWER_ORDER] = command.order.text()
    labels = {
        **slot_labels(slot),
        names.LABEL_JOB_TYPE: kind,
        **({names.LABEL_NODECLAIM: label_value(claim.name, claim.uid)} if claim else {}),
    }
    owners = (
        [claim.owner_reference(controller=True), slot.owner_reference()]
        if claim
        else [slot.owner_reference(controller=True)]
    )
    return {
        "metadata": {
            "name": name,
            "namespace": slot.namespace,
            "labels": labels,
            "ownerReferences": [reference.to_json() for reference in owners],
        },
        "spec": {
            "suspend": kind != names.JOB_TYPE_PROBE,
            "backoffLimit": 0,
            "activeDeadlineSeconds": pod.timeout_seconds,
            "ttlSecondsAfterFinished": pod.ttl_seconds_after_finished,
            "template": {
                "metadata": {"labels": labels, "annotations": annotations},
                "spec": {
                    **_pod_spec(name, kind, slot, claim, command, options),
                    "affinity": _away_from(
                        slot.spec.kubernetes_node_name,
                        pool_nodes,
                        requirement(command.lan, options.lans()) if command.lan else [],
                        options.image_node if command.order else "",
                    ),
                },
            },
        },
    }


def _pod_spec(  # noqa: PLR0917 - see build_job
    name: str, kind: str, slot: Node, claim: NodeClaim | None, command: PowerCommand, options: JobOptions
) -> JsonObject:
    context = {
        # What identifies the Job (`claim.job_identity`): nobody can change it once the Job exists.
        ENV_SLOT: slot.name,
        ENV_SLOT_UID: slot.uid,
        ENV_OPERATION: kind,
        ENV_CLAIM_UID: claim.uid if claim else "",
        "HOMELAB_CLAIM": claim.name if claim else "",
        "HOMELAB_NODE": slot.spec.kubernetes_node_name,
        "JOB_NAME": name,
    }
    pod = command.pod
    container = _container(CONTAINER, pod, context)
    volumes = _volumes(pod)
    own = command.before or command.after
    volumes += _volumes(own) if own else []
    if command.order is not None:
        volumes += give_order(container, command.order, {volume["name"] for volume in volumes})
    first, then = [], [container]
    if command.before is not None:
        first = [_container(_BEFORE, command.before, context)]
    if command.after is not None:
        # A pod's containers run beside each other: what comes first has to be one that the pod is prepared with.
        first, then = [container], [_container(_AFTER, command.after, context)]
    spec: JsonObject = {
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "serviceAccountName": pod.service_account or options.service_account,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        **({"hostNetwork": True} if command.lan else {}),
        **({"initContainers": first} if first else {}),
        "containers": then,
        "volumes": volumes,
        "nodeSelector": pod.node_selector,
        "tolerations": [*_CONTROL_PLANE_TAINTS, *pod.tolerations],
    }
    if pod.service_account and token_refusal(pod, options.token_accounts) is None:
        mount_token(spec, pod)
    if options.priority_class:
        spec["priorityClassName"] = options.priority_class
    return spec


def _container(name: str, said: ContainerSpec, context: Mapping[str, str]) -> JsonObject:
    container: JsonObject = {
        "name": name,
        "image": said.image,
        "resources": _SCRIPT_RESOURCES,
        "env": [entry.to_json() for entry in said.env if entry.name not in context]
        + [{"name": key, "value": value} for key, value in context.items()],
        "volumeMounts": [
            {"name": volume.name, "mountPath": volume.mount_path, "readOnly": True} for volume in said.volumes
        ],
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "runAsNonRoot": True,
            "runAsUser": _USER,
            "runAsGroup": _USER,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    if said.command:
        container["command"] = said.command
    if said.args:
        container["args"] = said.args
    if isinstance(said, MinimalPodSpec) and said.resources:
        container["resources"] = said.resources
    return container


def _away_from(own: str, others: Iterable[str], wanted: Sequence[JsonObject], preferred: str) -> JsonObject:
    """Neither a node with our group label nor one of these: the slot's own machine first, then others by name.

    `wanted` is what else its labels have to say, `preferred` the node that is taken if it fits.

    Nodes are named by their names and not by a label's value, which is shorter than a name may be: what one slot calls
    its node must not make the Jobs of all others invalid. A name that no node can have is left out for the same
    reason. A field selector takes one value for each requirement, and the requirements of a term all have to hold. At
    most 256 are named, 255 of them in the order of their names, so that a Job's size has a bound (some 20 KiB, never
    above 90) and equal pools give equal Jobs; the nodes beyond that are kept off by their group label alone.
    """
    nodes = dict.fromkeys([own, *sorted(set(others))])
    named = [name for name in nodes if len(name) <= _NODE_NAME_LIMIT and _NODE_NAME.fullmatch(name)][:_NAMED_NODES]
    term = {
        "matchExpressions": [{"key": names.LABEL_GROUP, "operator": "DoesNotExist"}, *wanted],
        "matchFields": [{"key": "metadata.name", "operator": "NotIn", "values": [name]} for name in named],
    }
    affinity: JsonObject = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    if _NODE_NAME.fullmatch(preferred):
        there = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [preferred]}]}
        affinity["preferredDuringSchedulingIgnoredDuringExecution"] = [{"weight": 100, "preference": there}]
    return {"nodeAffinity": affinity}


def _volumes(said: ContainerSpec) -> list[JsonObject]:
    return [
        {"name": volume.name}
        | (
            {"secret": {"secretName": volume.secret_name}}
            if volume.secret_name
            else {"configMap": {"name": volume.config_map_name}}
        )
        for volume in said.volumes
    ]
