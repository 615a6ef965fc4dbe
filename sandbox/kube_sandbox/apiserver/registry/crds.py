"""The CRD controller: registers custom resources, sets CRD conditions and finalizes deleted CRDs.

It runs synchronously within each commit, so a resource is served by the time the client receives the response to
creating its CRD.
"""

from functools import lru_cache
from typing import TYPE_CHECKING

import orjson

from kube_sandbox.apiserver.handlers.delete import CRD_FINALIZER
from kube_sandbox.apiserver.presentation.jsonpath import find
from kube_sandbox.apiserver.presentation.tables import crd_columns
from kube_sandbox.apiserver.registry.resources import Resource, Strategy, Subresource
from kube_sandbox.apiserver.schema.structural import StructuralSchema, prune_and_default
from kube_sandbox.apiserver.store import Change, Key, StoredObject

if TYPE_CHECKING:
    from collections.abc import Callable

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ServerState
    from kube_sandbox.apiserver.registry.selectors import FieldGetter

CRD_COLLECTION = "apiextensions.k8s.io/customresourcedefinitions"
_SUBRESOURCE_VERBS = ("get", "patch", "update")
_STRATEGY = Strategy(tracks_generation=True, unconditional_update=False)


class CrdController:
    """Keeps the registry in sync with the stored CRDs."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        # The (group, version, plural) paths registered for each CRD, by CRD name.
        self._served: dict[str, list[tuple[str, str, str]]] = {}
        # The spec that was last registered, by CRD name.
        self._specs: dict[str, JsonObject] = {}
        self._crd_by_collection: dict[str, str] = {}

    def start(self) -> None:
        """Subscribe to changes."""
        self._state.store.listeners.append(self.on_change)

    def on_change(self, change: Change) -> None:
        """Handle a change to a CRD, or the deletion of a custom resource."""
        if change.collection == CRD_COLLECTION:
            body = change.stored.load()
            if change.type == "DELETED":
                self._unregister(body["metadata"]["name"])
                return
            self._register(body)
            if "deletionTimestamp" in body["metadata"]:
                self._finalize(body)
            else:
                self._establish(body)
        elif change.type == "DELETED" and change.collection in self._crd_by_collection:
            # A terminating CRD may have been waiting for this custom resource to go away.
            stored = self._state.store.collection(CRD_COLLECTION).get(
                Key(namespace="", name=self._crd_by_collection[change.collection])
            )
            if stored is not None:
                body = stored.load()
                if "deletionTimestamp" in body["metadata"]:
                    self._finalize(body)

    def _establish(self, body: JsonObject) -> None:
        """Set the NamesAccepted and Established conditions. Commit only if the status changes."""
        spec, status = body["spec"], body.get("status") or {}
        now = self._state.timestamp()
        names = {key: value for key, value in spec["names"].items() if value not in (None, [], "")}
        desired = [
            ("NamesAccepted", "NoConflicts", "no conflicts found"),
            ("Established", "InitialNamesAccepted", "the initial names have been accepted"),
        ]
        conditions = status.get("conditions") or []
        current = {item["type"]: item["status"] for item in conditions}
        stored_versions = list(status.get("storedVersions") or [])
        storage_version = next(item["name"] for item in spec["versions"] if item["storage"])
        if storage_version not in stored_versions:
            stored_versions.append(storage_version)
        if (
            all(current.get(condition_type) == "True" for condition_type, _, _ in desired)
            and status.get("acceptedNames") == names
            and stored_versions == status.get("storedVersions")
        ):
            return
        for condition_type, reason, message in desired:
            if current.get(condition_type) != "True":
                conditions = [item for item in conditions if item["type"] != condition_type]
                conditions.append(
                    {
                        "type": condition_type,
                        "status": "True",
                        "lastTransitionTime": now,
                        "reason": reason,
                        "message": message,
                    }
                )
        body["status"] = {
            **status,
            "conditions": conditions,
            "acceptedNames": names,
            "storedVersions": stored_versions,
        }
        self._state.store.put(CRD_COLLECTION, Key(namespace="", name=body["metadata"]["name"]), body)

    def _finalize(self, body: JsonObject) -> None:
        """Delete the custom resources of a terminating CRD, and remove its finalizer when none remain."""
        meta = body["metadata"]
        if CRD_FINALIZER not in (meta.get("finalizers") or []):
            return
        spec = body["spec"]
        collection_name = f"{spec['group']}/{spec['names']['plural']}"
        collection = self._state.store.collection(collection_name)
        for stored in collection.items():
            if collection.get(stored.key) is None:
                continue  # Already deleted by a recursive call through `on_change`.
            item = stored.load()
            item_meta = item["metadata"]
            if not item_meta.get("finalizers"):
                # This calls `on_change` again, which removes the CRD finalizer after the last object.
                self._state.store.delete(collection_name, stored.key)
            elif "deletionTimestamp" not in item_meta:
                item_meta["deletionTimestamp"] = self._state.timestamp()
                item_meta["deletionGracePeriodSeconds"] = 0
                item_meta["generation"] = item_meta.get("generation", 0) + 1
                self._state.store.put(collection_name, stored.key, item)
        # Read the CRD again, because a recursive call may have changed or deleted it.
        key = Key(namespace="", name=meta["name"])
        stored_crd = self._state.store.collection(CRD_COLLECTION).get(key)
        if len(collection) or stored_crd is None:
            return
        crd = stored_crd.load()
        remaining = [item for item in crd["metadata"].get("finalizers") or [] if item != CRD_FINALIZER]
        if remaining:
            crd["metadata"]["finalizers"] = remaining
            self._state.store.put(CRD_COLLECTION, key, crd)
        else:
            crd["metadata"].pop("finalizers", None)
            self._state.store.delete(CRD_COLLECTION, key, last=crd)

    def _unregister(self, name: str) -> None:
        for path in self._served.pop(name, ()):
            self._state.registry.remove(*path)
        self._specs.pop(name, None)
        for collection, owner in list(self._crd_by_collection.items()):
            if owner == name:
                del self._crd_by_collection[collection]
                # kube-apiserver ends the watches of a custom resource when its CRD is changed or deleted.
                for watcher in self._state.store.collection(collection).watchers:
                    watcher.close()

    def _register(self, body: JsonObject) -> None:
        name, spec = body["metadata"]["name"], body["spec"]
        old_spec = self._specs.get(name)
        if old_spec == spec:
            return
        self._unregister(name)
        self._specs[name] = spec
        collection = f"{spec['group']}/{spec['names']['plural']}"
        self._crd_by_collection[collection] = name
        storage = next(item for item in spec["versions"] if item["storage"])
        paths = []
        for version in spec["versions"]:
            if version.get("served"):
                resource = build_custom_resource(spec, version, storage, collection)
                self._state.registry.add(resource)
                paths.append((resource.group, resource.version, resource.plural))
                if version is storage and old_spec is not None:
                    self._apply_schema_to_stored(resource)
        self._served[name] = paths

    def _apply_schema_to_stored(self, resource: Resource) -> None:
        """Apply a changed schema's defaults and pruning to stored objects without changing their revisions.

        This emulates kube-apiserver, which applies them on every read.
        """
        collection = self._state.store.collection(resource.collection)
        for stored in collection.items():
            body = stored.load()
            metadata = body.pop("metadata")
            converted = prune_and_default(body, resource.shape, path="", unknown=[])
            converted = {
                "kind": converted.pop("kind"),
                "apiVersion": converted.pop("apiVersion"),
                "metadata": metadata,
                **converted,
            }
            collection.upsert(StoredObject.from_body(stored.key, stored.revision, converted))


def build_custom_resource(spec: JsonObject, version: JsonObject, storage: JsonObject, collection: str) -> Resource:
    """Build the `Resource` for one version of a CRD. `version` and `storage` are entries of `spec.versions`."""
    group, names = spec["group"], spec["names"]
    subresources = version.get("subresources") or {}
    served_subresources = {}
    if "status" in subresources:
        served_subresources["status"] = Subresource("status", names["kind"], _SUBRESOURCE_VERBS)
    scale = subresources.get("scale")
    if scale:
        served_subresources["scale"] = Subresource(
            "scale", "Scale", _SUBRESOURCE_VERBS, group="autoscaling", version="v1"
        )
    openapi = (version.get("schema") or {}).get("openAPIV3Schema") or {"type": "object"}
    schema = _compile_schema(orjson.dumps(openapi), scale["specReplicasPath"] if scale else None)
    api_version, stored_version = f"{group}/{version['name']}", f"{group}/{storage['name']}"
    storage_version_only = (
        len([item for item in spec["versions"] if item.get("served")]) == 1 and api_version == stored_version
    )
    return Resource(
        group=group,
        version=version["name"],
        plural=names["plural"],
        singular=names.get("singular") or names["kind"].lower(),
        kind=names["kind"],
        list_kind=names.get("listKind", ""),
        namespaced=spec["scope"] == "Namespaced",
        shape=schema.shape,
        collection=collection,
        custom=True,
        short_names=tuple(names.get("shortNames") or ()),
        categories=tuple(names.get("categories") or ()),
        subresources=served_subresources,
        strategy=_STRATEGY,
        schema=schema,
        selectable_fields={
            item["jsonPath"].lstrip("."): _field_getter(item["jsonPath"])
            for item in version.get("selectableFields") or ()
        },
        columns=crd_columns(version),
        to_storage=None if storage_version_only else _to_storage_converter(stored_version),
        from_storage=None if storage_version_only else _from_storage_converter(api_version, schema),
        deprecation=_deprecation_warning(spec, version, storage),
        scale=scale,
    )


@lru_cache(maxsize=32)
def _compile_schema(openapi: bytes, replicas_path: str | None) -> StructuralSchema:
    """Compile a schema once per process, because the test suite installs the same CRDs in hundreds of servers."""
    return StructuralSchema(orjson.loads(openapi), replicas_path=replicas_path)


def _deprecation_warning(spec: JsonObject, version: JsonObject, storage: JsonObject) -> str:
    if not version.get("deprecated"):
        return ""
    kind, group = spec["names"]["kind"], spec["group"]
    default = f"{group}/{version['name']} {kind} is deprecated; use {group}/{storage['name']} {kind}"
    text: str = version.get("deprecationWarning") or default
    return text


def _field_getter(path: str) -> FieldGetter:
    def get(body: JsonObject) -> str:
        values = find(body, path)
        if not values or values[0] is None:
            return ""
        value = values[0]
        return str(value).lower() if isinstance(value, bool) else str(value)

    return get


def _to_storage_converter(api_version: str) -> Callable[[JsonObject], JsonObject]:
    return lambda body: {**body, "apiVersion": api_version, "metadata": {**body["metadata"]}}


def _from_storage_converter(api_version: str, schema: StructuralSchema) -> Callable[[JsonObject], JsonObject]:
    """Return the conversion from the storage version for conversion strategy None.

    It sets the apiVersion, then prunes and defaults the object with the schema of the served version.
    """

    def convert(body: JsonObject) -> JsonObject:
        metadata = body.pop("metadata")
        converted = prune_and_default(body, schema.shape, path="", unknown=[])
        return {**converted, "kind": converted["kind"], "apiVersion": api_version, "metadata": metadata}

    return convert
