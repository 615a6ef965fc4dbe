"""Strategies for PersistentVolumes, PersistentVolumeClaims, StorageClasses and CSIDrivers.

The API server only stores these objects. It does not bind or provision volumes.
"""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import Cause, required
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject


def default_volume_claim(body: JsonObject) -> None:
    """Set the defaults of a PersistentVolumeClaim or a volume claim template in place."""
    body["spec"].setdefault("volumeMode", "Filesystem")
    body.setdefault("status", {}).setdefault("phase", "Pending")


def _default_volume(body: JsonObject) -> None:
    spec = body["spec"]
    spec.setdefault("persistentVolumeReclaimPolicy", "Retain")
    spec.setdefault("volumeMode", "Filesystem")
    if spec.get("hostPath"):
        spec["hostPath"].setdefault("type", "")
    body.setdefault("status", {}).setdefault("phase", "Pending")


def _default_storage_class(body: JsonObject) -> None:
    body.setdefault("reclaimPolicy", "Delete")
    body.setdefault("volumeBindingMode", "Immediate")


def _validate_storage_class(body: JsonObject) -> list[Cause]:
    return [] if body.get("provisioner") else [required("provisioner")]


def _default_csi_driver(body: JsonObject) -> None:
    spec = body["spec"]
    spec.setdefault("attachRequired", True)
    spec.setdefault("fsGroupPolicy", "ReadWriteOnceWithFSType")
    spec.setdefault("volumeLifecycleModes", ["Persistent"])
    for field in ("podInfoOnMount", "requiresRepublish", "seLinuxMount", "storageCapacity"):
        spec.setdefault(field, False)


PERSISTENT_VOLUME = Strategy(default=_default_volume)
PERSISTENT_VOLUME_CLAIM = Strategy(default=default_volume_claim)
STORAGE_CLASS = Strategy(default=_default_storage_class, validate=_validate_storage_class)
CSI_DRIVER = Strategy(default=_default_csi_driver)
