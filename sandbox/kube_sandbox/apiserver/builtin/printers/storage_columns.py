"""Table columns of PersistentVolumes, PersistentVolumeClaims and the storage.k8s.io kinds."""

from typing import TYPE_CHECKING

from kube_sandbox.apiserver.builtin.printers.cells import (
    AGE,
    NONE,
    UNSET,
    boolean_column,
    count_cell,
    field_cell,
    integer_column,
    name_column_with_default,
    string_column,
    value_at,
)
from kube_sandbox.apiserver.registry.resources import Column

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.builtin.printers.cells import Cell

_ACCESS_MODE_ABBREVIATIONS = {
    "ReadWriteOnce": "RWO",
    "ReadOnlyMany": "ROX",
    "ReadWriteMany": "RWX",
    "ReadWriteOncePod": "RWOP",
}


def _phase(body: JsonObject, _now: datetime) -> str:
    return "Terminating" if "deletionTimestamp" in body["metadata"] else str(value_at(body, "status.phase") or "")


def _access_modes(path: str) -> Cell:
    return lambda body, _now: ",".join(
        abbreviation
        for mode, abbreviation in _ACCESS_MODE_ABBREVIATIONS.items()
        if mode in (value_at(body, path) or ())
    )


def _claim_reference(body: JsonObject, _now: datetime) -> str:
    claim_ref = body["spec"].get("claimRef")
    return f"{claim_ref.get('namespace', '')}/{claim_ref.get('name', '')}" if claim_ref else ""


def _audiences(body: JsonObject, _now: datetime) -> str:
    token_requests = body["spec"].get("tokenRequests")
    return ",".join(item["audience"] for item in token_requests) if token_requests else UNSET


def _lifecycle_modes(body: JsonObject, _now: datetime) -> str:
    return ",".join(body["spec"].get("volumeLifecycleModes") or []) or NONE


_CLASS_COLUMNS = (
    string_column("StorageClass", field_cell("spec.storageClassName"), "Its storage class."),
    string_column(
        "VolumeAttributesClass", field_cell("spec.volumeAttributesClassName", UNSET), "The class of its attributes."
    ),
)
_VOLUME_MODE = string_column("VolumeMode", field_cell("spec.volumeMode", UNSET), "Filesystem or Block.", priority=1)

COLUMNS: dict[str, tuple[Column, ...]] = {
    "persistentvolumes": (
        string_column("Capacity", field_cell("spec.capacity.storage", "0"), "Its size."),
        string_column("Access Modes", _access_modes("spec.accessModes"), "How it can be mounted."),
        string_column(
            "Reclaim Policy", field_cell("spec.persistentVolumeReclaimPolicy"), "What becomes of it after its claim."
        ),
        string_column("Status", _phase, "Available, Bound, Released or Failed."),
        string_column("Claim", _claim_reference, "The claim that it is bound to."),
        *_CLASS_COLUMNS,
        string_column("Reason", field_cell("status.reason"), "Why it is in that state."),
        AGE,
        _VOLUME_MODE,
    ),
    "persistentvolumeclaims": (
        string_column("Status", _phase, "Pending, Bound or Lost."),
        string_column("Volume", field_cell("spec.volumeName"), "The volume that it is bound to."),
        string_column(
            "Capacity",
            lambda body, _: (
                value_at(body, "status.capacity.storage") or ("0" if body["spec"].get("volumeName") else "")
            ),
            "The volume's size.",
        ),
        string_column("Access Modes", _access_modes("status.accessModes"), "How the volume can be mounted."),
        *_CLASS_COLUMNS,
        AGE,
        _VOLUME_MODE,
    ),
    "storageclasses": (
        name_column_with_default("storageclass.kubernetes.io/is-default-class"),
        string_column("Provisioner", field_cell("provisioner"), "Who makes its volumes."),
        string_column(
            "ReclaimPolicy", field_cell("reclaimPolicy", "Delete"), "What becomes of a volume after its claim."
        ),
        string_column("VolumeBindingMode", field_cell("volumeBindingMode", "Immediate"), "When volumes are bound."),
        string_column(
            "AllowVolumeExpansion", field_cell("allowVolumeExpansion", default=False), "Whether claims may grow."
        ),
        AGE,
    ),
    "csidrivers": (
        boolean_column(
            "AttachRequired", "spec.attachRequired", "Whether volumes are attached to nodes first.", default=True
        ),
        boolean_column("PodInfoOnMount", "spec.podInfoOnMount", "Whether it is told about Pods."),
        boolean_column("StorageCapacity", "spec.storageCapacity", "Whether it reports free capacity."),
        string_column("TokenRequests", _audiences, "Audiences of the tokens that it gets."),
        boolean_column("RequiresRepublish", "spec.requiresRepublish", "Whether it wants to be called again and again."),
        string_column("Modes", _lifecycle_modes, "Which lifecycles of volumes it knows."),
        AGE,
    ),
    "csinodes": (integer_column("Drivers", count_cell("spec.drivers"), "How many drivers the node has."), AGE),
    "volumeattachments": (
        Column("Attacher", "string", field_cell("spec.attacher"), "The driver that attaches.", format="name"),
        string_column("PV", field_cell("spec.source.persistentVolumeName"), "The volume."),
        string_column("Node", field_cell("spec.nodeName"), "The node."),
        boolean_column("Attached", "status.attached", "Whether it is attached."),
        AGE,
    ),
}
