"""The description of a served resource, built-in or custom, and the registry of all served resources."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from kube_sandbox.apiserver.schema.shape import Shape, without_defaults

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from kube_sandbox.apimachinery.status import Cause
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.selectors import FieldGetter
    from kube_sandbox.apiserver.schema.structural import StructuralSchema
    from kube_sandbox.apiserver.store import Collection

ALL_VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")


@dataclass(frozen=True, slots=True)
class Subresource:
    """A subresource, such as `status` or `scale`.

    Attributes:
        name: The last segment of the path.
        kind: The kind of its request and response bodies.
        verbs: The supported verbs.
        group: The API group of `kind`, if it differs from that of the resource.
        version: The API version of `kind`, if it differs from that of the resource.
    """

    name: str
    kind: str
    verbs: tuple[str, ...]
    group: str | None = None
    version: str | None = None


@dataclass(frozen=True, slots=True)
class Column:
    """A column of a Table.

    Attributes:
        name: The column heading.
        type: The column type, for example "string", "integer" or "date".
        cell: Computes the cell from an object and the current time.
        description: The description in the column definition.
        priority: 0 is always shown. Higher values are shown only with `-o wide`.
        format: "name" for a column that contains an object name.
    """

    name: str
    type: str
    cell: Callable[[JsonObject, Any], Any]
    description: str = ""
    priority: int = 0
    format: str = ""


def _noop(*_: Any) -> None:
    return None


def _no_problems(*_: Any) -> list[Cause]:
    return []


@dataclass(frozen=True, slots=True)
class Strategy:
    """The kind-specific behavior of writes, like the REST strategies in k8s.io/apiserver.

    The hooks receive parsed objects. The `validate*` hooks return errors. The others modify the new object in place.

    Attributes:
        name_rule: The format of names: "subdomain" (DNS subdomain), "label" (DNS label) or "path" (URL path segment).
        kind_errors_hide_metadata_errors: Report metadata errors only if there are no other errors.
        qualified_finalizers: Non-standard finalizers must have a domain prefix.
        tracks_generation: Increment metadata.generation when anything but metadata and status changes.
        unconditional_update: Allow PUT without a resourceVersion.
        create_on_update: PUT creates a missing object.
        returns_deleted: DELETE returns the removed object instead of a Status.
        keeps_status_on_create: POST keeps the status even though there is a status subresource.
        garbage_collected: DELETE honors propagation policies by adding garbage collector finalizers.
        orphans_by_default: DELETE without a propagation policy orphans the dependents.
        default: Sets defaults on every write, before `prepare_create` or `prepare_update`.
        prepare_create: Sets server-managed fields on a new object.
        prepare_update: Sets server-managed fields on update. Receives the new and the old object.
        allocate: Assigns values that must be unique in the collection, such as cluster IPs.
        validate: Validates a new or updated object.
        validate_update: Validates an update. Receives the new and the old object.
        validate_status: Validates an update through /status. Receives the new and the old object.
    """

    name_rule: str = "subdomain"
    kind_errors_hide_metadata_errors: bool = False
    qualified_finalizers: bool = True
    tracks_generation: bool = False
    unconditional_update: bool = True
    create_on_update: bool = False
    returns_deleted: bool = False
    keeps_status_on_create: bool = False
    garbage_collected: bool = True
    orphans_by_default: bool = False
    default: Callable[[JsonObject], None] = _noop
    prepare_create: Callable[[JsonObject], None] = _noop
    prepare_update: Callable[[JsonObject, JsonObject], None] = _noop
    allocate: Callable[[JsonObject, Collection], None] = _noop
    validate: Callable[[JsonObject], list[Cause]] = _no_problems
    validate_update: Callable[[JsonObject, JsonObject], list[Cause]] = _no_problems
    validate_status: Callable[[JsonObject, JsonObject], list[Cause]] = _no_problems


DEFAULT_STRATEGY = Strategy()


@dataclass(eq=False, slots=True)
class Resource:
    """One resource in one API version.

    Attributes:
        shape: The fields of the kind, with their types, defaults and merge behavior.
        collection: The name under which the store keeps the objects, for example `batch/jobs` or `/pods`. All versions
            of the resource share it.
        custom: Whether a CRD defines the resource.
        schema: The validator of a custom resource.
        selectable_fields: The fields that field selectors support besides metadata.name and metadata.namespace.
        columns: The Table columns.
        name_column: Whether to add the standard Name column before `columns`.
        to_storage: Converts an object to the storage version. It may modify its argument.
        from_storage: Converts a stored object to this version. It may modify its argument.
        deprecation: A warning to return with every request.
        scale: The field paths of the scale subresource, in the format of a CRD.
    """

    group: str
    version: str
    plural: str
    singular: str
    kind: str
    namespaced: bool
    shape: Shape
    collection: str
    list_kind: str = ""
    custom: bool = False
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ALL_VERBS
    subresources: Mapping[str, Subresource] = field(default_factory=dict)
    strategy: Strategy = DEFAULT_STRATEGY
    schema: StructuralSchema | None = None
    selectable_fields: Mapping[str, FieldGetter] = field(default_factory=dict)
    columns: tuple[Column, ...] = ()
    name_column: bool = True
    to_storage: Callable[[JsonObject], JsonObject] | None = None
    from_storage: Callable[[JsonObject], JsonObject] | None = None
    deprecation: str = ""
    scale: JsonObject | None = None
    # The kind and apiVersion at the start of each stored built-in object. List responses strip this prefix.
    json_prefix: bytes = b""
    _shape_without_defaults: Shape | None = None

    def __post_init__(self) -> None:
        """Compute the derived fields."""
        self.list_kind = self.list_kind or f"{self.kind}List"
        self.json_prefix = f'{{"kind":"{self.kind}","apiVersion":"{self.api_version}",'.encode()

    @property
    def api_version(self) -> str:
        """The apiVersion of objects, for example `v1` or `batch/v1`."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def has_status(self) -> bool:
        """Whether the resource has a status subresource."""
        return "status" in self.subresources

    def shape_without_defaults(self) -> Shape:
        """Return the shape without defaults, with which server-side apply decodes only the fields that were sent."""
        if self._shape_without_defaults is None:
            self._shape_without_defaults = without_defaults(self.shape)
        return self._shape_without_defaults

    def qualified_name(self) -> str:
        """Return the plural name with its group, for example `jobs.batch`."""
        return f"{self.plural}.{self.group}" if self.group else self.plural


class Registry:
    """The resources that are currently served."""

    def __init__(self) -> None:
        self._resources: dict[tuple[str, str, str], Resource] = {}
        # Incremented on every change, to invalidate the discovery and OpenAPI caches.
        self.generation = 0

    def add(self, resource: Resource) -> None:
        """Register a resource, replacing any with the same group, version and plural."""
        self._resources[resource.group, resource.version, resource.plural] = resource
        self.generation += 1

    def remove(self, group: str, version: str, plural: str) -> None:
        """Unregister a resource if it is registered."""
        if self._resources.pop((group, version, plural), None) is not None:
            self.generation += 1

    def find(self, group: str, version: str, plural: str) -> Resource | None:
        """Return a resource, or None if it is not served."""
        return self._resources.get((group, version, plural))

    def group_versions(self) -> dict[tuple[str, str], list[Resource]]:
        """Return all resources by (group, version), in order of registration."""
        grouped: dict[tuple[str, str], list[Resource]] = {}
        for resource in self._resources.values():
            grouped.setdefault((resource.group, resource.version), []).append(resource)
        return grouped

    def all(self) -> list[Resource]:
        """Return all served resources."""
        return list(self._resources.values())
