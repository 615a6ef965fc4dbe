"""Partial models of VolumeAttachment and PersistentVolumeClaim, used to wait for volumes to detach."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import KubeModel, KubeObject, ResourceInfo


class VolumeAttachmentSource(KubeModel):
    """The attached volume."""

    persistent_volume_name: str | None = None


class VolumeAttachmentSpec(KubeModel):
    """The volume and the node that it is attached to."""

    node_name: str = ""
    source: VolumeAttachmentSource = Field(default_factory=VolumeAttachmentSource)


class VolumeAttachment(KubeObject):
    """A storage.k8s.io/v1 VolumeAttachment. It exists from the attach request until the volume is detached."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "storage.k8s.io", "v1", "VolumeAttachment", "volumeattachments", namespaced=False
    )

    spec: VolumeAttachmentSpec = Field(default_factory=VolumeAttachmentSpec)

    @property
    def volume(self) -> str:
        """The name of the PersistentVolume, or the attachment's own name if there is no PersistentVolume."""
        return self.spec.source.persistent_volume_name or self.name


class PersistentVolumeClaimSpec(KubeModel):
    """The volume that a PersistentVolumeClaim is bound to."""

    volume_name: str = ""


class PersistentVolumeClaim(KubeObject):
    """A core/v1 PersistentVolumeClaim."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims")

    spec: PersistentVolumeClaimSpec = Field(default_factory=PersistentVolumeClaimSpec)
