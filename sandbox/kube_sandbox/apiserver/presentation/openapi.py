"""OpenAPI v3 documents, sufficient for `kubectl explain` and kubectl's server-side field validation.

Custom resources use the schema of their CRD. Schemas of built-in kinds have fields and types but no descriptions.
"""

import hashlib
from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apiserver.builtin.types import OBJECT_META

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.resources import Registry, Resource
    from kube_sandbox.apiserver.schema.shape import Shape

_JSON_SCALAR_TYPES = {"string", "integer", "number", "boolean"}
_WRITE_PARAMETERS = ("dryRun", "fieldManager", "fieldValidation", "force", "pretty")


class OpenApi:
    """Builds one OpenAPI document per group version on demand and caches it until the registry changes."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry
        self._registry_generation = -1
        self._documents: dict[str, bytes] = {}
        self._hashes: dict[str, str] = {}

    def _refresh(self) -> None:
        """If the registry has changed, drop the cached documents and compute the hashes that their URLs contain."""
        if self._registry_generation == self._registry.generation:
            return
        self._registry_generation = self._registry.generation
        self._documents.clear()
        self._hashes = {
            _document_key(group, version): hashlib.sha256(
                orjson.dumps(
                    [[item.plural, item.kind, item.schema.openapi if item.schema else None] for item in served]
                )
            )
            .hexdigest()
            .upper()[:32]
            for (group, version), served in self._registry.group_versions().items()
        }

    def root(self) -> JsonObject:
        """Return the index document for GET /openapi/v3."""
        self._refresh()
        return {
            "paths": {
                key: {"serverRelativeURL": f"/openapi/v3/{key}?hash={digest}"} for key, digest in self._hashes.items()
            }
        }

    def current_hash(self, key: str) -> str | None:
        """Return the hash of the document for a key such as `apis/batch/v1`, or None if there is none."""
        self._refresh()
        return self._hashes.get(key)

    def document(self, key: str) -> bytes | None:
        """Return the encoded document for GET /openapi/v3/KEY, or None if there is none."""
        self._refresh()
        if key not in self._hashes:
            return None
        if key not in self._documents:
            resources = next(
                served
                for (group, version), served in self._registry.group_versions().items()
                if _document_key(group, version) == key
            )
            self._documents[key] = orjson.dumps(_document(resources))
        return self._documents[key]


def _document_key(group: str, version: str) -> str:
    return f"apis/{group}/{version}" if group else f"api/{version}"


def _gvk(resource: Resource) -> JsonObject:
    return {"group": resource.group, "version": resource.version, "kind": resource.kind}


def _document(resources: list[Resource]) -> JsonObject:
    schemas: dict[str, JsonObject] = {}
    builder = _SchemaBuilder(schemas)
    paths: JsonObject = {}
    for resource in resources:
        name = _schema_name(resource)
        if resource.schema is not None:
            schema = _with_standard_fields(resource.schema.openapi, builder)
        else:
            schema = builder.inline(resource.shape)
        schema["x-kubernetes-group-version-kind"] = [_gvk(resource)]
        schemas[name] = schema
        _add_paths(paths, resource, name)
    return {
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": "unversioned"},
        "paths": paths,
        "components": {"schemas": schemas},
    }


def _schema_name(resource: Resource) -> str:
    reversed_group = ".".join(reversed(resource.group.split("."))) if resource.group else "io.k8s.api.core"
    return f"{reversed_group}.{resource.version}.{resource.kind}"


def _add_paths(paths: JsonObject, resource: Resource, schema_name: str) -> None:
    """Add the operations on a resource's collection, objects and subresources to `paths`."""
    base = f"/apis/{resource.group}/{resource.version}" if resource.group else f"/api/{resource.version}"
    if resource.namespaced:
        base += "/namespaces/{namespace}"
    reference = {"$ref": f"#/components/schemas/{schema_name}"}
    content = {"application/json": {"schema": reference}}
    operation = {
        "responses": {"200": {"description": "OK", "content": content}},
        "x-kubernetes-group-version-kind": _gvk(resource),
    }
    parameters = [{"name": item, "in": "query", "schema": {"type": "string"}} for item in _WRITE_PARAMETERS]
    body = {"content": {"*/*": {"schema": reference}}}
    collection_operations: JsonObject = {}
    if "list" in resource.verbs:
        collection_operations["get"] = {**operation, "x-kubernetes-action": "list"}
    if "create" in resource.verbs:
        collection_operations["post"] = {
            **operation,
            "x-kubernetes-action": "post",
            "parameters": parameters,
            "requestBody": body,
        }
    paths[f"{base}/{resource.plural}"] = collection_operations
    if "get" not in resource.verbs:
        return
    object_operations: JsonObject = {"get": {**operation, "x-kubernetes-action": "get"}}
    for method, action in (("put", "put"), ("patch", "patch")):
        object_operations[method] = {
            **operation,
            "x-kubernetes-action": action,
            "parameters": parameters,
            "requestBody": body,
        }
    object_operations["delete"] = {**operation, "x-kubernetes-action": "delete"}
    paths[f"{base}/{resource.plural}/{{name}}"] = object_operations
    for item in resource.subresources.values():
        entry: JsonObject = {}
        for verb, method in (("get", "get"), ("update", "put"), ("patch", "patch"), ("create", "post")):
            if verb in item.verbs:
                entry[method] = {**operation, "x-kubernetes-action": method}
                if method != "get":
                    entry[method]["parameters"] = parameters
        paths[f"{base}/{resource.plural}/{{name}}/{item.name}"] = entry


def _with_standard_fields(schema: JsonObject, builder: _SchemaBuilder) -> JsonObject:
    """Return a CRD schema with the apiVersion, kind and metadata properties added."""
    properties = dict(schema.get("properties") or {})
    properties["apiVersion"] = {"type": "string", "description": "The version of this representation."}
    properties["kind"] = {"type": "string", "description": "The kind of this object."}
    properties["metadata"] = {
        "description": "Standard object's metadata.",
        "allOf": [builder.reference(OBJECT_META)],
    }
    return {**schema, "properties": properties}


class _SchemaBuilder:
    """Converts the shapes of built-in types to OpenAPI schemas. Named types become components."""

    def __init__(self, schemas: dict[str, JsonObject]) -> None:
        self._schemas = schemas

    def reference(self, shape: Shape) -> JsonObject:
        """Return a `$ref` to a named type, adding the type to the components on first use."""
        name = f"io.k8s.{shape.name}"
        if name not in self._schemas:
            self._schemas[name] = {}  # The placeholder ends the recursion for a type that refers to itself.
            self._schemas[name] = self.inline(shape)
        return {"$ref": f"#/components/schemas/{name}"}

    def inline(self, shape: Shape) -> JsonObject:
        """Return the full schema of an object type."""
        return {
            "type": "object",
            "properties": {key: self.schema_for(child) for key, child in shape.fields.items()},
        }

    def schema_for(self, shape: Shape) -> JsonObject:
        """Return the schema of any shape, with references for object types."""
        kind = shape.kind
        if kind == "object":
            return {"allOf": [self.reference(shape)]}
        if kind == "map":
            assert shape.values is not None
            return {"type": "object", "additionalProperties": self.schema_for(shape.values)}
        if kind == "list":
            assert shape.items is not None
            schema: dict[str, Any] = {"type": "array", "items": self.schema_for(shape.items)}
            if shape.keys:
                schema["x-kubernetes-list-type"] = "map"
                schema["x-kubernetes-list-map-keys"] = list(shape.keys)
            if shape.merge is not None:
                schema["x-kubernetes-patch-strategy"] = "merge"
                if shape.merge:  # An empty merge key means a list of scalars.
                    schema["x-kubernetes-patch-merge-key"] = shape.merge
            return schema
        if kind in _JSON_SCALAR_TYPES:
            return {"type": kind}
        if kind == "long":
            return {"type": "integer", "format": "int64"}
        if kind in {"time", "microtime"}:
            return {"type": "string", "format": "date-time"}
        if kind == "bytes":
            return {"type": "string", "format": "byte"}
        if kind in {"int-or-string", "quantity"}:
            return {"oneOf": [{"type": "string"}, {"type": "number"}]}
        return {"type": "object"}
