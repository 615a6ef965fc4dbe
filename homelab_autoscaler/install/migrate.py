"""Converts the manifests of homecluster-dev/homelab-autoscaler, with notes for the user.

In v1alpha1, a slot's `spec.powerState` requested power. In v2alpha1 only a NodeClaim does, so the desired power state
cannot be converted. A v2alpha1 object only has to leave the operator's namespace and ServiceAccount. The notes list
dropped fields, and differences that affect the user's power scripts.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaimSpec
from homelab_api.v2alpha1.group import GroupSpec
from homelab_api.v2alpha1.node import Pricing, SlotSpec
from homelab_api.v2alpha1.pod import MinimalPodSpec, Volume
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.install.script_notes import script_notes
from homelab_autoscaler.slot.pod_policy import PREVIOUS_OPERATOR_ACCOUNTS
from homelab_autoscaler.util.last_applied import LAST_APPLIED

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from homelab_api.meta import JsonObject, KubeModel

OLD_VERSION: Final = f"{names.GROUP}/v1alpha1"
_VERSION: Final = Node.resource.api_version
_POD_SPECS: Final = ("startupPodSpec", "shutdownPodSpec")
_SERVER_SET_METADATA: Final = frozenset(
    {"creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid"}
)
_DROPPED_ANNOTATIONS: Final = (
    LAST_APPLIED,
    names.ANNOTATION_LOCK,
    names.ANNOTATION_LOCK_OWNER,
    names.ANNOTATION_LOCK_TIMESTAMP,
    names.ANNOTATION_LOCK_TIMEOUT,
)
_POWER_ON_VALUES: Final = ("on", "true", True)  # kubectl reads an unquoted `on` as true.
_SCALING_FIELDS: Final = (
    "scaleDownUtilizationThreshold",
    "scaleDownGpuUtilizationThreshold",
    "scaleDownUnneededTime",
    "scaleDownUnreadyTime",
    "maxNodeProvisionTime",
    "zeroOrMaxNodeScaling",
    "ignoreDaemonSetsUtilization",
)


@dataclass(frozen=True, slots=True)
class MigrationResult:
    """An object converted to v2alpha1.

    Attributes:
        body: The manifest to apply.
        notes: One sentence for each field that was dropped or added, or that needs review.
    """

    body: JsonObject
    notes: tuple[str, ...]


def find_mounted_objects(objects: Iterable[JsonObject]) -> set[tuple[str, str]]:
    """Return (kind, name) of each Secret, ConfigMap and ServiceAccount that the converted slots use."""
    specs = [body["spec"] for body in objects if body["kind"] == "Node"]
    pods = [spec[field] for spec in specs for field in _POD_SPECS if field in spec]
    volumes = [volume for pod in pods for volume in pod.get("volumes", ())]
    return {
        *(("ServiceAccount", str(pod.get("serviceAccount"))) for pod in pods),
        *(("Secret", str(volume.get("secretName"))) for volume in volumes),
        *(("ConfigMap", str(volume.get("configMapName"))) for volume in volumes),
    }


def is_pool_object(old: JsonObject) -> bool:
    """Return whether the object is a Group, a slot or a claim."""
    return old.get("apiVersion") in (OLD_VERSION, _VERSION) and old.get("kind") in ("Group", "Node", "NodeClaim")


def find_skip_reason(old: JsonObject, mounted: Collection[tuple[str, str]] = ()) -> str:
    """Return why the object does not belong in the output, or "". `mounted` comes from `find_mounted_objects`.

    Raises:
        ValueError: The object's metadata is not a mapping.
    """
    kind, metadata = old.get("kind"), _get_mapping(old, "metadata")
    if not is_pool_object(old) and not _is_mountable(old):
        return "it is not part of a pool"
    if metadata.get("deletionTimestamp"):
        return "it is being deleted"
    is_exported = "uid" in metadata
    if kind == "NodeClaim" and (is_exported or old.get("status")):
        return "a copy could power its machine on. The operator creates a new claim for a running machine"
    if kind == "ServiceAccount" and metadata.get("name") in PREVIOUS_OPERATOR_ACCOUNTS:
        return "it belongs to the previous operator"
    # An export of the operator's namespace also has its certificates and Helm releases, which Jobs must not read.
    if _is_mountable(old) and is_exported and (kind, str(metadata.get("name"))) not in mounted:
        return "no slot in the input uses it"
    return ""


def _is_mountable(old: JsonObject) -> bool:
    return old.get("apiVersion") == "v1" and old.get("kind") in ("Secret", "ConfigMap", "ServiceAccount")


def migrate_object(old: JsonObject, namespace: str = "") -> MigrationResult:
    """Convert an object that has no `find_skip_reason`. Validating the values is left to the API server.

    Args:
        old: A Group, Node, NodeClaim, Secret, ConfigMap or ServiceAccount.
        namespace: The new namespace. With "", only an object in the operator's default namespace is moved.

    Raises:
        ValueError: The object has another kind or version, has no name, or has a field of the wrong type.
    """
    kind = old.get("kind")
    if not is_pool_object(old) and not _is_mountable(old):
        raise ValueError(f"{old.get('apiVersion')} {kind} is not part of a pool")
    notes: list[str] = []
    metadata = _migrate_metadata(_get_mapping(old, "metadata"), notes)
    notes.append(_set_namespace(metadata, namespace))
    if _is_mountable(old):
        return MigrationResult({**old, "metadata": metadata}, tuple(notes))
    spec, is_v1alpha1 = _get_mapping(old, "spec"), old["apiVersion"] == OLD_VERSION
    if kind == "NodeClaim":
        spec = _migrate_claim_spec(spec, notes)
    elif kind == "Node":
        if is_v1alpha1:
            _rename_group_label(metadata, notes)
        spec = _migrate_slot_spec(spec, metadata["name"], notes)
    elif is_v1alpha1:
        spec = _migrate_group_spec(spec, metadata, notes)
    else:
        spec = _keep_known_fields(spec, GroupSpec, "spec", notes)
    if old.get("status"):
        notes.append("status was removed, because the operator writes a new one")
    return MigrationResult({"apiVersion": _VERSION, "kind": kind, "metadata": metadata, "spec": spec}, tuple(notes))


def _migrate_metadata(old: JsonObject, notes: list[str]) -> JsonObject:
    if not isinstance(old.get("name"), str) or not old["name"]:
        raise ValueError("metadata.name is missing")
    metadata = {key: value for key, value in old.items() if key not in _SERVER_SET_METADATA}
    for key in ("finalizers", "ownerReferences"):
        removed = metadata.pop(key, None)
        if removed:
            notes.append(f"metadata.{key} was removed, because its entries belong to the old object")
    for key in ("annotations", "labels"):
        if key in metadata:
            metadata[key] = dict(_get_mapping(metadata, key))  # A copy, so that later edits do not change `old`.
    for key in _DROPPED_ANNOTATIONS:
        metadata.get("annotations", {}).pop(key, None)
    if not metadata.get("annotations"):
        metadata.pop("annotations", None)
    return metadata


def _set_namespace(metadata: JsonObject, namespace: str) -> str:
    """Set the namespace if one is given or the old one is the operator's, and return a note about it.

    There is always a note, because an object in a namespace that the operator does not watch is silently ignored.
    """
    old_namespace = metadata.get("namespace")
    if not namespace and old_namespace == names.DEFAULT_NAMESPACE:
        namespace = POOLS_NAMESPACE
    if namespace:
        metadata["namespace"] = namespace
        note = f'metadata.namespace is "{namespace}"'
        if old_namespace not in {None, namespace}:
            note += f' instead of "{old_namespace}". The Secrets and ConfigMaps of a slot must move with it'
        return note
    if old_namespace:
        return (
            f'metadata.namespace "{old_namespace}" was kept. If it differs from the Helm value pools.namespace, the '
            "operator ignores the object. Use `migrate --namespace` to change it"
        )
    return (
        "no namespace is set. Apply the object in the namespace of the Helm value pools.namespace, or set it with "
        "`migrate --namespace`"
    )


def _rename_group_label(metadata: JsonObject, notes: list[str]) -> None:
    labels = metadata.setdefault("labels", {})
    group = labels.pop(names.LABEL_SHORT_GROUP, None)
    if group is not None:
        labels.setdefault(names.LABEL_GROUP, group)
        if labels[names.LABEL_GROUP] == group:
            notes.append(f'label "{names.LABEL_SHORT_GROUP}" is now "{names.LABEL_GROUP}"')
        else:
            notes.append(f'label "{names.LABEL_SHORT_GROUP}: {group}" was removed in favor of "{names.LABEL_GROUP}"')
    if names.LABEL_GROUP not in labels:
        notes.append(f'the slot is in no pool. Set the label "{names.LABEL_GROUP}" to the name of a Group')


def _migrate_claim_spec(old: JsonObject, notes: list[str]) -> JsonObject:
    new = _keep_known_fields(old, NodeClaimSpec, "spec", notes)
    if new.pop("deadlineAt", None):
        notes.append("spec.deadlineAt was removed, because it may have passed when you apply the claim")
    # The other fields identify the old slot.
    return new | {"slotRef": {"name": _get_mapping(old, "slotRef").get("name")}}


def _migrate_slot_spec(old: JsonObject, name: str, notes: list[str]) -> JsonObject:
    power_fields = ("powerState", "desiredPowerState")
    notes.extend(_power_state_note(field, old[field], name) for field in power_fields if field in old)
    new = _keep_known_fields(old, SlotSpec, "spec", notes, ignore=power_fields)
    if "pricing" in new:
        new["pricing"] = _keep_known_fields(_get_mapping(new, "pricing"), Pricing, "spec.pricing", notes)
    for field in _POD_SPECS:
        if field in new:
            new[field] = _migrate_pod_spec(_get_mapping(new, field), f"spec.{field}", notes)
    return new


def _power_state_note(field: str, value: object, name: str) -> str:
    if value in _POWER_ON_VALUES:
        return (
            f"spec.{field} was removed, although it requested the machine. To keep the machine on regardless of "
            f"Cluster Autoscaler, run `homelab-autoscaler on {name}`"
        )
    return f"spec.{field} was removed. A machine is off unless a NodeClaim exists for it"


def _migrate_pod_spec(old: JsonObject, path: str, notes: list[str]) -> JsonObject:
    new = _keep_known_fields(old, MinimalPodSpec, path, notes)
    if "volumes" in new:
        if not isinstance(new["volumes"], list):
            raise ValueError(f"{path}.volumes is not a list")
        volumes = []
        for index, volume in enumerate(new["volumes"]):
            volume_path = f"{path}.volumes[{index}]"
            volumes.append(_keep_known_fields(_require_mapping(volume, volume_path), Volume, volume_path, notes))
        new["volumes"] = volumes
    if new.get("priorityClassName") == names.FORBIDDEN_PRIORITY_CLASS:
        new["priorityClassName"] = "system-cluster-critical"
        notes.append(f'{path}.priorityClassName is now "system-cluster-critical", so it cannot preempt the operator')
    if new.get("serviceAccount") in PREVIOUS_OPERATOR_ACCOUNTS:
        account = new.pop("serviceAccount")
        notes.append(f'{path}.serviceAccount "{account}" was removed, because it belongs to the previous operator')
    elif "serviceAccount" in new:
        notes.append(
            f'{path}.serviceAccount "{new["serviceAccount"]}" was kept. To mount its token, add '
            f"--allowed-service-account={new['serviceAccount']} to the Helm value extraArgs"
        )
    notes.extend(f"{path}: {note}" for note in script_notes(new))
    return new


def _migrate_group_spec(old: JsonObject, metadata: JsonObject, notes: list[str]) -> JsonObject:
    name = metadata["name"]
    if old.get("name", name) != name:
        notes.append(f'spec.name "{old["name"]}" was removed. Use the pool name "{name}" in the labels of its slots')
    if old.get("nodeSelector"):
        notes.append(
            "spec.nodeSelector was removed, because each slot has a label that names its pool. Use spec.nodeLabels "
            "for labels to add to the nodes, and spec.template.labels for labels that the nodes already have"
        )
    new = _keep_known_fields(old, GroupSpec, "spec", notes, ignore=("name", "nodeSelector"))
    if any(field in new for field in _SCALING_FIELDS):
        notes.append(
            "scaling options were kept, but they can make Cluster Autoscaler 1.35 or later request an extra machine. "
            "Use flags in the Helm value clusterAutoscaler.extraArgs instead"
        )
    return new


def _keep_known_fields(
    old: JsonObject, model: type[KubeModel], path: str, notes: list[str], *, ignore: Iterable[str] = ()
) -> JsonObject:
    """Return the fields that `model` still has, and add a note for each unknown field.

    Unknown fields in `ignore` get no note, because the caller explains them. Empty strings and nulls are dropped,
    because v1alpha1 used them for unset fields.
    """
    known = {field.alias or name for name, field in model.model_fields.items()}
    notes.extend(
        f"{path}.{key} was removed: there is no such field" for key in old if key not in known and key not in ignore
    )
    return {key: value for key, value in old.items() if key in known and value not in (None, "")}


def _get_mapping(parent: JsonObject, key: str) -> JsonObject:
    return _require_mapping(parent.get(key) or {}, key)


def _require_mapping(value: object, path: str) -> JsonObject:
    if not isinstance(value, dict):
        raise ValueError(f"{path} is not a mapping")  # noqa: TRY004 - invalid input, not a programming error
    return value
