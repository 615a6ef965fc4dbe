"""Informer transforms that drop unused fields from cached objects to save memory."""

from typing import TYPE_CHECKING, Final

from homelab_api.core import NodeInfo, NodeStatus
from homelab_api.core.node import INTERNAL_IP
from homelab_autoscaler.lifecycle.powered_off import SUSPENDED
from homelab_autoscaler.power.request import ENV_REQUEST
from homelab_autoscaler.slot.job_identity import IDENTITY_ENV_VARS

if TYPE_CHECKING:
    from collections.abc import Container

    from homelab_api.meta import JsonObject

_USED_STATUS_FIELDS: Final = frozenset(field.alias or name for name, field in NodeStatus.model_fields.items())
_USED_NODE_INFO_FIELDS: Final = frozenset(field.alias or name for name, field in NodeInfo.model_fields.items())
_USED_TYPES: Final = {"conditions": {"Ready", SUSPENDED}, "addresses": {INTERNAL_IP}}


def trim_node(node: JsonObject) -> JsonObject:
    """Return a Kubernetes node with only the status fields that the operator reads.

    The dropped fields make up most of a node. For example, a kubelet reports up to 50 images (`nodeStatusMaxImages`),
    each under several names.
    """
    status = node.get("status")
    if not isinstance(status, dict):
        return node
    kept = {key: value for key, value in status.items() if key in _USED_STATUS_FIELDS}
    if isinstance(info := status.get("nodeInfo"), dict):
        kept["nodeInfo"] = {key: value for key, value in info.items() if key in _USED_NODE_INFO_FIELDS}
    for key, used_types in _USED_TYPES.items():
        if isinstance(entries := status.get(key), list):
            # Keep malformed entries, so that model validation reports them.
            kept[key] = [entry for entry in entries if not isinstance(entry, dict) or entry.get("type") in used_types]
    return node if kept == status else {**node, "status": kept}


def trim_job(job: JsonObject) -> JsonObject:
    """Return a Job whose pod template has only annotations, identifying variables and the init containers' requests.

    The template makes up most of a lifecycle Job, because its node affinity lists up to 256 nodes to avoid.
    """
    spec = job.get("spec")
    template = spec.get("template") if isinstance(spec, dict) else None
    if not isinstance(spec, dict) or not isinstance(template, dict):
        return job
    kept: JsonObject = {}
    metadata, pod = template.get("metadata"), template.get("spec")
    if isinstance(metadata, dict) and "annotations" in metadata:
        kept["metadata"] = {"annotations": metadata["annotations"]}
    containers = pod.get("containers") if isinstance(pod, dict) else None
    if isinstance(containers, list) and containers and isinstance(containers[0], dict):
        kept["spec"] = {"containers": [{"env": _kept_env_vars(containers[0].get("env"), IDENTITY_ENV_VARS)}]}
        if isinstance(pod, dict) and pod.get("initContainers"):
            kept["spec"]["initContainers"] = [
                {"name": entry["name"], "env": _kept_env_vars(entry.get("env"), {ENV_REQUEST})}
                for entry in pod["initContainers"]
            ]
    return {**job, "spec": {**spec, "template": kept}}


def _kept_env_vars(variables: object, kept: Container[str]) -> list[JsonObject]:
    if not isinstance(variables, list):
        return []
    return [entry for entry in variables if isinstance(entry, dict) and entry.get("name") in kept]
