"""Builds and inspects the Cluster API objects of a ScheduledMachine.

An object belongs to a ScheduledMachine if it is annotated with that ScheduledMachine's UID (`ANNOTATION_MACHINE_UID`).
Other objects with the same name are never modified.

This is also the only module that handles the differences between the Machine versions:

- References have apiVersion, kind, name and namespace in v1beta1, and apiGroup, kind and name in v1beta2.
- Timeouts look like `nodeDrainTimeout: 5m0s` in v1beta1 and `deletion.nodeDrainTimeoutSeconds: 300` in v1beta2.
- `status.nodeRef` only has a UID if the object is stored as v1beta1.
"""

from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, LABEL_SCHEDULED_MACHINE, ObjectRef
from homelab_autoscaler.claim.names import label_value

if TYPE_CHECKING:
    from collections.abc import Container

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import EmbeddedObject, ExtraMetadata, ScheduledMachine
    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.schedule.backend.capi.discovery import Unstructured

LABEL_CLUSTER: Final = "cluster.x-k8s.io/cluster-name"
"""Cluster API's label for the cluster that an object belongs to."""
LABEL_MANAGED_BY: Final = "app.kubernetes.io/managed-by"


class MachinePart(StrEnum):
    """The three objects that make up a Cluster API machine, in creation order."""

    BOOTSTRAP = "bootstrap"
    INFRASTRUCTURE = "infrastructure"
    MACHINE = "machine"


def part_manifest(scheduled_machine: ScheduledMachine, template: EmbeddedObject) -> JsonObject:
    """Return the manifest of a bootstrap or infrastructure object. Cluster API makes the Machine its owner."""
    spec = {"spec": template.spec} if template.spec else {}  # A v1beta2 KubeadmConfig rejects an empty spec.
    return {"metadata": _metadata(scheduled_machine, template.metadata), **spec}


def machine_manifest(scheduled_machine: ScheduledMachine, spec: JsonObject) -> JsonObject:
    """Return the manifest of the Machine.

    It has no owner reference. On foreground deletion (`kubectl delete --cascade=foreground`, Argo CD), the garbage
    collector would delete the Machine and its infrastructure while pods are still running, even with
    `blockOwnerDeletion: false`. The ScheduledMachine's finalizer ensures that the Machine is deleted instead.
    """
    return {"metadata": _metadata(scheduled_machine, scheduled_machine.spec.machine_template), "spec": spec}


def belongs_to(obj: KubeObject, scheduled_machine: ScheduledMachine) -> bool:
    """Return whether the object is annotated with the UID of this ScheduledMachine."""
    return obj.metadata.annotations.get(ANNOTATION_MACHINE_UID) == scheduled_machine.uid


def object_ref(obj: KubeObject) -> ObjectRef:
    """Return a reference to the object for the status."""
    resource = obj.resource
    return ObjectRef(api_version=resource.api_version, kind=resource.kind, name=obj.name, uid=obj.uid)


def split_api_version(api_version: str) -> tuple[str, str]:
    """Split an apiVersion into group and version."""
    group, _, version = api_version.rpartition("/")
    return group, version


def is_allowed_group(ref: ObjectRef | EmbeddedObject | None, groups: Container[str]) -> bool:
    """Return whether the reference is in one of the API groups.

    This stops the author of a ScheduledMachine from using the operator's permissions on other kinds.
    """
    return ref is not None and split_api_version(ref.api_version)[0] in groups


def _metadata(scheduled_machine: ScheduledMachine, extra: ExtraMetadata | None) -> JsonObject:
    """Return the metadata of a new part. The operator's own keys override those in `extra`."""
    labels = {
        **(extra.labels if extra else {}),
        LABEL_SCHEDULED_MACHINE: label_value(scheduled_machine.name, scheduled_machine.uid),
        LABEL_CLUSTER: scheduled_machine.spec.cluster_name or "",
        LABEL_MANAGED_BY: names.FIELD_MANAGER,
    }
    return {
        "name": scheduled_machine.name,
        "namespace": scheduled_machine.namespace,
        "labels": labels,
        "annotations": {**(extra.annotations if extra else {}), ANNOTATION_MACHINE_UID: scheduled_machine.uid},
    }


SKIP_DRAIN: Final = "machine.cluster.x-k8s.io/exclude-node-draining"
"""Machine annotation that stops Cluster API from draining the node."""
SKIP_DETACH: Final = "machine.cluster.x-k8s.io/exclude-wait-for-node-volume-detach"
"""Machine annotation that stops Cluster API from waiting for volumes to detach."""
DRAIN_HOOK: Final = "pre-terminate.delete.hook.machine.cluster.x-k8s.io/homelab-autoscaler"
"""Machine annotation that keeps the infrastructure, in case Cluster API skips its drain."""
_V1BETA1: Final = "v1beta1"


def pre_drain_hooks(capi_machine: Unstructured) -> list[str]:
    """Return the annotations that must be removed before the Machine's node is drained."""
    prefix = "pre-drain.delete.hook.machine.cluster.x-k8s.io"
    return sorted(key for key in capi_machine.metadata.annotations if key.startswith(prefix))


def has_started_drain(capi_machine: Unstructured) -> bool:
    """Return whether Cluster API has started to drain the Machine's node."""
    return bool(as_dict(capi_machine.status.get("deletion")).get("nodeDrainStartTime"))


def is_at_pre_terminate_hook(capi_machine: Unstructured) -> bool:
    """Return whether Cluster API has finished or skipped its drain, and waits for a hook."""
    conditions = conditions_by_type(capi_machine)
    if capi_machine.resource.version == _V1BETA1:
        return conditions.get("PreTerminateDeleteHookSucceeded", {}).get("status") == "False"
    return conditions.get("Deleting", {}).get("reason") == "WaitingForPreTerminateHook"


def no_timeouts_patch(capi_machine: Unstructured) -> JsonObject:
    """Return a spec patch that removes the timeouts after which Cluster API ignores pods and volumes, or {}."""
    fields = ("nodeDrainTimeout", "nodeVolumeDetachTimeout")
    if capi_machine.resource.version == _V1BETA1:
        return {name: None for name in fields if capi_machine.spec.get(name)}
    current = as_dict(capi_machine.spec.get("deletion"))
    # Zero means no limit. Removing the fields could leave `deletion` empty, which the CRD rejects.
    deletion = {f"{name}Seconds": 0 for name in fields if current.get(f"{name}Seconds")}
    return {"deletion": deletion} if deletion else {}


def machine_spec(version: str, bootstrap: ObjectRef, infrastructure: ObjectRef, namespace: str) -> JsonObject:
    """Return the spec of a new Machine, except for `clusterName` and `version`."""

    def spec_reference(reference: ObjectRef) -> JsonObject:
        if version == _V1BETA1:
            api_fields = {"apiVersion": reference.api_version, "namespace": namespace}
        else:
            api_fields = {"apiGroup": split_api_version(reference.api_version)[0]}
        return {**api_fields, "kind": reference.kind, "name": reference.name}

    return {
        "bootstrap": {"configRef": spec_reference(bootstrap)},
        "infrastructureRef": spec_reference(infrastructure),
    }


class GroupKindVersion(NamedTuple):
    """The type of a referenced object. A field is "" if the reference does not set it."""

    group: str
    kind: str
    version: str


def parse_reference(reference: JsonObject) -> GroupKindVersion:
    """Return the type that a reference in a Machine or Cluster names."""
    group, version = split_api_version(str(reference.get("apiVersion") or ""))
    return GroupKindVersion(str(reference.get("apiGroup") or group), str(reference.get("kind") or ""), version)


def referenced_kinds(capi_machine: Unstructured) -> tuple[GroupKindVersion, GroupKindVersion]:
    """Return the types of the Machine's bootstrap and infrastructure references, in that order."""
    bootstrap = as_dict(as_dict(capi_machine.spec.get("bootstrap")).get("configRef"))
    return parse_reference(bootstrap), parse_reference(as_dict(capi_machine.spec.get("infrastructureRef")))


def machine_node_name(capi_machine: Unstructured) -> str:
    """Return the name of the Machine's node, or "" if it has none yet."""
    return str(as_dict(capi_machine.status.get("nodeRef")).get("name") or "")


def machine_provider_id(capi_machine: Unstructured) -> str:
    """Return the Machine's provider ID, or "" if it has none yet."""
    return str(capi_machine.spec.get("providerID") or "")


def is_node_of_machine(capi_machine: Unstructured, node: CoreNode) -> bool:
    """Return whether the node belongs to the Machine. Names can repeat across clusters, so compare IDs."""
    uid = as_dict(capi_machine.status.get("nodeRef")).get("uid")
    if uid and uid == node.uid:
        return True
    # A provider ID can repeat too, for example `k3s://NAME`. Cluster API copies the system UUID from the right node.
    expected, actual = as_dict(capi_machine.status.get("nodeInfo")).get("systemUUID"), node.status.node_info.system_uuid
    if expected and actual and expected != actual:
        return False
    provider_id = machine_provider_id(capi_machine)
    return bool(provider_id) and provider_id == node.spec.provider_id


def conditions_by_type(obj: Unstructured) -> dict[str, JsonObject]:
    """Return the conditions of a Cluster API object, including the newer ones that v1beta1 has in `status.v1beta2`."""
    entries = [*(as_dict(obj.status.get("v1beta2")).get("conditions") or []), *(obj.status.get("conditions") or [])]
    return {str(entry.get("type")): entry for entry in entries if isinstance(entry, dict)}


def status_summary(obj: Unstructured) -> str:
    """Return the phase and the most relevant status message of a Cluster API object, or "" if it has neither."""
    status = obj.status
    # v1beta2 moved `failureMessage` to `status.deprecated.v1beta1`.
    deprecated = as_dict(as_dict(status.get("deprecated")).get(_V1BETA1))
    conditions = conditions_by_type(obj)
    texts = [
        status.get("failureMessage") or deprecated.get("failureMessage"),
        conditions.get("Deleting", {}).get("message") if obj.deleting else None,
        conditions.get("Ready", {}).get("message"),
    ]
    phase = str(status.get("phase") or "")
    message = next((_one_line(str(text)) for text in texts if text), "")
    return ": ".join(part for part in (phase, message) if part)


def _one_line(text: str) -> str:
    """Join the bullet list that newer Cluster API versions use in messages into one line."""
    return "; ".join(filter(None, (line.strip().removeprefix("* ") for line in text.splitlines())))


def as_dict(value: Any) -> JsonObject:
    """Return the value if it is a dict, otherwise {}. Objects written by other controllers can have any shape."""
    return value if isinstance(value, dict) else {}
