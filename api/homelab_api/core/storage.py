"""Partial models of the storage kinds, used to wait for volumes to detach and to find node-local storage."""

import re
from typing import Annotated, ClassVar, Final

from pydantic import AfterValidator, Field

from homelab_api.meta import KubeModel, KubeObject, ResourceInfo

_SERVER_KEY: Final = re.compile(
    r"(?i)(nfs|smb|cifs|iscsi|nvmeof|target|share)?[._-]?"
    r"((server|portal|transport)s?|source|host|address|endpoint|url|dsm)"
)
"""The usual keys for the server of a CSI volume. `hosts` is left out, because it lists an export's clients."""


def _only_servers(attributes: dict[str, str]) -> dict[str, str]:
    return {key: value for key, value in attributes.items() if _SERVER_KEY.fullmatch(key)}


ServerAttributes = Annotated[dict[str, str], AfterValidator(_only_servers)]
"""The settings of a CSI driver that name a server. The others are dropped, because they can contain passwords."""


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


class Resources(KubeModel):
    """The resources of a container, a pod or a PersistentVolumeClaim."""

    requests: dict[str, str] = Field(default_factory=dict)
    limits: dict[str, str] = Field(default_factory=dict)


class PersistentVolumeClaimSpec(KubeModel):
    """The volume that a PersistentVolumeClaim requests or is bound to."""

    volume_name: str = ""
    storage_class_name: str | None = None
    access_modes: list[str] = Field(default_factory=list)
    resources: Resources = Field(default_factory=Resources)


class PersistentVolumeClaimStatus(KubeModel):
    """The phase of a PersistentVolumeClaim: Pending, Bound or Lost."""

    phase: str = ""


class PersistentVolumeClaim(KubeObject):
    """A core/v1 PersistentVolumeClaim."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims")

    spec: PersistentVolumeClaimSpec = Field(default_factory=PersistentVolumeClaimSpec)
    status: PersistentVolumeClaimStatus = Field(default_factory=PersistentVolumeClaimStatus)


class NodeSelectorRequirement(KubeModel):
    """A condition on one label or field of a node."""

    key: str = ""
    operator: str = ""
    values: list[str] = Field(default_factory=list)


class NodeSelectorTerm(KubeModel):
    """Requirements that a node must all meet."""

    match_expressions: list[NodeSelectorRequirement] = Field(default_factory=list)
    match_fields: list[NodeSelectorRequirement] = Field(default_factory=list)


class NodeSelector(KubeModel):
    """Selects the nodes that match any of the terms."""

    node_selector_terms: list[NodeSelectorTerm] = Field(default_factory=list)


class VolumeNodeAffinity(KubeModel):
    """The nodes from which a volume can be used."""

    required: NodeSelector = Field(default_factory=NodeSelector)


class ClaimReference(KubeModel):
    """The PersistentVolumeClaim that a volume is bound to or reserved for."""

    namespace: str = ""
    name: str = ""


class NfsSource(KubeModel):
    """An NFS export."""

    server: str = ""


class IscsiSource(KubeModel):
    """An iSCSI target."""

    target_portal: str = ""
    portals: list[str] = Field(default_factory=list)


class CsiSource(KubeModel):
    """A volume of a CSI driver."""

    driver: str = ""
    volume_attributes: ServerAttributes = Field(default_factory=dict)


class NetworkVolume(KubeModel):
    """The sources of a pod volume or PersistentVolume that can name a file server."""

    nfs: NfsSource | None = None
    csi: CsiSource | None = None


class PersistentVolumeSpec(NetworkVolume):
    """Where a PersistentVolume can be used, and by which claims."""

    storage_class_name: str = ""
    capacity: dict[str, str] = Field(default_factory=dict)
    iscsi: IscsiSource | None = None
    host_path: dict[str, str] | None = None
    local: dict[str, str] | None = None
    claim_ref: ClaimReference | None = None
    node_affinity: VolumeNodeAffinity = Field(default_factory=VolumeNodeAffinity)


class PersistentVolume(KubeObject):
    """A core/v1 PersistentVolume."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "PersistentVolume", "persistentvolumes", namespaced=False)

    spec: PersistentVolumeSpec = Field(default_factory=PersistentVolumeSpec)

    @property
    def node_terms(self) -> list[NodeSelectorTerm]:
        """The terms of the volume's node affinity. Empty if every node can use the volume."""
        return self.spec.node_affinity.required.node_selector_terms


class TopologyRequirement(KubeModel):
    """The allowed values of one node label."""

    key: str = ""
    values: list[str] = Field(default_factory=list)


class TopologyTerm(KubeModel):
    """Requirements that a node must all meet."""

    match_label_expressions: list[TopologyRequirement] = Field(default_factory=list)


class StorageClass(KubeObject):
    """A storage.k8s.io/v1 StorageClass."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "storage.k8s.io", "v1", "StorageClass", "storageclasses", namespaced=False
    )

    provisioner: str = ""
    parameters: ServerAttributes = Field(default_factory=dict)
    volume_binding_mode: str = "Immediate"
    allowed_topologies: list[TopologyTerm] = Field(default_factory=list)


class CSINodeDriver(KubeModel):
    """A CSI driver that is registered on a node."""

    name: str = ""
    topology_keys: list[str] | None = None


class CSINodeSpec(KubeModel):
    """The CSI drivers of a node. The API server returns null if there is none."""

    drivers: list[CSINodeDriver] | None = None


class CSINode(KubeObject):
    """A storage.k8s.io/v1 CSINode. It has the name of its Node."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("storage.k8s.io", "v1", "CSINode", "csinodes", namespaced=False)

    spec: CSINodeSpec = Field(default_factory=CSINodeSpec)
