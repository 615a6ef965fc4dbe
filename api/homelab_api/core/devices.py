"""Partial models of the resource.k8s.io/v1 kinds of Dynamic Resource Allocation (DRA).

`homelab_autoscaler.demand.pod_fit.device_summaries` reads them and keeps a summary.
"""

from typing import ClassVar, Final

from homelab_api.core.storage import NodeSelector
from homelab_api.meta import KubeModel, KubeObject, ResourceInfo

GROUP: Final = "resource.k8s.io"
CLASS_RESOURCE_PREFIX: Final = "deviceclass.resource.kubernetes.io/"
"""Followed by the name of any DeviceClass, this is an extended resource that the class serves."""


class Device(KubeModel):
    """A device in a ResourceSlice."""

    allow_multiple_allocations: bool = False


class ResourcePool(KubeModel):
    """The pool of a ResourceSlice. Only the slices of a pool's highest generation are valid."""

    name: str = ""
    generation: int = 0


class ResourceSliceSpec(KubeModel):
    """The devices of one driver, and the nodes that can use them."""

    driver: str = ""
    node_name: str = ""
    node_selector: NodeSelector | None = None
    all_nodes: bool = False
    per_device_node_selection: bool = False
    pool: ResourcePool = ResourcePool()
    devices: tuple[Device, ...] = ()


class ResourceSlice(KubeObject):
    """A ResourceSlice."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(GROUP, "v1", "ResourceSlice", "resourceslices", namespaced=False)

    spec: ResourceSliceSpec = ResourceSliceSpec()


class CelSelector(KubeModel):
    """A CEL expression that a device must satisfy."""

    expression: str = ""


class DeviceSelector(KubeModel):
    """A condition on a device."""

    cel: CelSelector = CelSelector()


class DeviceClassSpec(KubeModel):
    """The conditions that all devices of a class meet, and the extended resource that they serve."""

    selectors: tuple[DeviceSelector, ...] = ()
    extended_resource_name: str = ""


class DeviceClass(KubeObject):
    """A DeviceClass."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(GROUP, "v1", "DeviceClass", "deviceclasses", namespaced=False)

    spec: DeviceClassSpec = DeviceClassSpec()


class ClassRequest(KubeModel):
    """A request for devices of one class."""

    device_class_name: str = ""
    count: int = 1
    admin_access: bool = False
    selectors: tuple[DeviceSelector, ...] = ()


class DeviceRequest(KubeModel):
    """One request, or a list of alternatives."""

    exactly: ClassRequest | None = None
    first_available: tuple[ClassRequest, ...] = ()


class DeviceClaim(KubeModel):
    """The requests that must all be satisfied."""

    requests: tuple[DeviceRequest, ...] = ()


class ResourceClaimSpec(KubeModel):
    """The spec of a ResourceClaim."""

    devices: DeviceClaim = DeviceClaim()


class Allocation(KubeModel):
    """Where the allocated devices can be used. Without a selector, that is on every node."""

    node_selector: NodeSelector | None = None


class ResourceClaimStatus(KubeModel):
    """The status of a ResourceClaim."""

    allocation: Allocation | None = None


class ResourceClaim(KubeObject):
    """A ResourceClaim."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(GROUP, "v1", "ResourceClaim", "resourceclaims")

    spec: ResourceClaimSpec = ResourceClaimSpec()
    status: ResourceClaimStatus = ResourceClaimStatus()


class ResourceClaimTemplateSpec(KubeModel):
    """The spec of the claims that are created from a template."""

    spec: ResourceClaimSpec = ResourceClaimSpec()


class ResourceClaimTemplate(KubeObject):
    """A ResourceClaimTemplate."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(GROUP, "v1", "ResourceClaimTemplate", "resourceclaimtemplates")

    spec: ResourceClaimTemplateSpec = ResourceClaimTemplateSpec()
