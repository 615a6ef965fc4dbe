"""Summaries of the kinds of Dynamic Resource Allocation (DRA) that are small enough to cache. They are read-only."""

from typing import TYPE_CHECKING, Final, NamedTuple, Self, final, override

from homelab_api.core.devices import DeviceClass, ResourceClaim, ResourceClaimTemplate, ResourceSlice
from homelab_api.partial import from_stored_json
from homelab_autoscaler.demand.pod_fit.driver_names import Drivers, common_drivers, selected_drivers
from homelab_autoscaler.demand.pod_fit.pods import Summary, used_metadata
from homelab_autoscaler.slot.remembered_node import UNLIMITED_DEVICES
from homelab_autoscaler.slot.selectors import EVERY_NODE, Term, node_terms

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core.devices import ClassRequest, DeviceSelector, ResourceClaimSpec
    from homelab_api.meta import JsonObject, KubeObject


class DeviceOption(NamedTuple):
    """One way to satisfy a request.

    Attributes:
        class_name: The DeviceClass.
        drivers: The drivers that the request's own selectors allow.
        amount: The fewest devices that the request takes from other pods.
    """

    class_name: str
    drivers: Drivers
    amount: int


@final
class SliceSummary(Summary):
    """A ResourceSlice.

    Attributes:
        driver: The DRA driver.
        pool: The name of the pool, which is unique for the driver.
        generation: The generation of the pool.
        device_count: The most devices that can be allocated at the same time, or `UNLIMITED_DEVICES`.
        node_name: The node of the devices, or "".
        shared_with: The nodes that can use devices which are not on one node.
    """

    manifest = ResourceSlice
    resource = manifest.resource

    driver: str = ""
    pool: str = ""
    generation: int = 0
    device_count: int = 0
    node_name: str = ""
    shared_with: tuple[Term, ...] = ()

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Summarize a manifest."""
        obj = from_stored_json(ResourceSlice, body)
        spec = obj.spec
        selected = node_terms(spec.node_selector.node_selector_terms) if spec.node_selector else ()
        is_unlimited = obj.unreadable_reason or any(device.allow_multiple_allocations for device in spec.devices)
        return cls.model_construct(
            metadata=used_metadata(obj.metadata),
            driver=spec.driver,
            pool=spec.pool.name,
            generation=spec.pool.generation,
            device_count=UNLIMITED_DEVICES if spec.devices and is_unlimited else len(spec.devices),
            node_name=spec.node_name,
            shared_with=EVERY_NODE if spec.all_nodes or spec.per_device_node_selection else selected,
        )


@final
class DeviceClassSummary(Summary):
    """A DeviceClass. A selector that cannot be read allows every driver."""

    manifest = DeviceClass
    resource = manifest.resource

    drivers: Drivers = None
    extended_resource: str = ""

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Summarize a manifest."""
        obj = from_stored_json(DeviceClass, body)
        return cls.model_construct(
            metadata=used_metadata(obj.metadata),
            drivers=_drivers_of(obj.spec.selectors),
            extended_resource=obj.spec.extended_resource_name,
        )


class DeviceRequests(Summary):
    """What a ResourceClaim or its template requests.

    Attributes:
        requests: The options of each request. None if the object cannot be read completely.
        allocated_on: The nodes that can use the allocated devices. None if there is no allocation.
    """

    requests: tuple[tuple[DeviceOption, ...], ...] | None = None
    allocated_on: tuple[Term, ...] | None = None


@final
class ResourceClaimSummary(DeviceRequests):
    """A ResourceClaim."""

    manifest = ResourceClaim
    resource = manifest.resource

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Summarize a manifest."""
        obj = from_stored_json(ResourceClaim, body)
        allocated_on = None
        if (allocation := obj.status.allocation) is not None:
            selector = allocation.node_selector
            allocated_on = node_terms(selector.node_selector_terms) if selector else EVERY_NODE
        requests = _requests_of(obj, obj.spec)
        return cls.model_construct(metadata=used_metadata(obj.metadata), requests=requests, allocated_on=allocated_on)


@final
class ClaimTemplateSummary(DeviceRequests):
    """A ResourceClaimTemplate."""

    manifest = ResourceClaimTemplate
    resource = manifest.resource

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Summarize a manifest."""
        obj = from_stored_json(ResourceClaimTemplate, body)
        return cls.model_construct(metadata=used_metadata(obj.metadata), requests=_requests_of(obj, obj.spec.spec))


DEVICE_KINDS: Final[tuple[type[KubeObject], ...]] = (
    SliceSummary,
    DeviceClassSummary,
    ResourceClaimSummary,
    ClaimTemplateSummary,
)
"""The kinds that a cluster may not serve, or that RBAC may deny. They are used only if all can be read."""


def _requests_of(obj: KubeObject, spec: ResourceClaimSpec) -> tuple[tuple[DeviceOption, ...], ...] | None:
    if obj.unreadable_reason:
        return None
    alternatives = (
        [request.exactly] if request.exactly else request.first_available for request in spec.devices.requests
    )
    return tuple(tuple(map(_option_of, options)) for options in alternatives)


def _option_of(request: ClassRequest) -> DeviceOption:
    # A request for all devices has no count, and needs at least one device.
    amount = 0 if request.admin_access else max(1, request.count)
    return DeviceOption(request.device_class_name, _drivers_of(request.selectors), amount)


def _drivers_of(selectors: Iterable[DeviceSelector]) -> Drivers:
    return common_drivers(selected_drivers(selector.cel.expression) for selector in selectors)
