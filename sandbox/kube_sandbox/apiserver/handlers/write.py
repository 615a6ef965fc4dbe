"""The write path shared by create, update and patch.

A write sets defaults and server-managed fields, validates the object, updates managedFields, runs admission and stores
the result. Only admission can yield to the event loop, so a write without admission is atomic. An update is retried if
the object changed while admission was running.
"""

import uuid
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import (
    Cause,
    already_exists,
    bad_request,
    conflict,
    failure,
    forbidden,
    invalid,
    invalid_value,
    not_found,
    stale,
)
from kube_sandbox.apiserver.fieldmanager import managed_fields
from kube_sandbox.apiserver.fieldmanager.managed_fields import FieldManager, FieldOwners
from kube_sandbox.apiserver.patch.json_patch import json_equal
from kube_sandbox.apiserver.registry import metadata
from kube_sandbox.apiserver.schema.structural import prune_and_default
from kube_sandbox.apiserver.serializer.decode import zero_value
from kube_sandbox.apiserver.serializer.request_object import check_name
from kube_sandbox.apiserver.store import Key

if TYPE_CHECKING:
    from collections.abc import Callable

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
    from kube_sandbox.apiserver.handlers.options import WriteOptions
    from kube_sandbox.apiserver.registry.resources import Resource

# How many times an update is attempted if concurrent writes interfere.
_MAX_ATTEMPTS = 6
# The top-level keys whose changes never increment the generation.
_META_KEYS = {"apiVersion", "kind", "metadata"}

# Computes the new object from the stored one, which is None if it does not exist. It may modify its argument and may
# raise `ApiStatusError`. The second result is the field owners for server-side apply, and None for any other write.
type UpdateFunc = Callable[[JsonObject | None], tuple[JsonObject, FieldOwners | None]]


class WriteHandler:
    """Creates and updates objects."""

    def __init__(self, state: ServerState) -> None:
        self._state = state

    async def create(
        self, call: ApiCall, body: JsonObject, options: WriteOptions, owners: FieldOwners | None = None
    ) -> JsonObject:
        """Create an object and return it as stored.

        Args:
            call: The request.
            body: The decoded object.
            options: The write options.
            owners: The field owners, if server-side apply has already computed them.

        Raises:
            ApiStatusError: The object is invalid, already exists or was denied by admission.
        """
        resource = call.resource
        state = self._state
        meta = body["metadata"]
        namespace = call.target.namespace or ""
        self._prepare_namespace(call, meta, namespace)
        if not options.dry_run and _is_nonzero_number(meta.get("resourceVersion", "")):
            raise failure(500, reason="", message="resourceVersion should not be set on objects to be created")
        if not meta.get("name") and meta.get("generateName"):
            meta["name"] = metadata.generate_name(meta["generateName"])
        metadata.prepare_for_create(
            meta,
            namespace=namespace,
            uid=str(uuid.uuid4()),
            now=state.timestamp(),
            generation=1 if resource.custom or resource.strategy.tracks_generation else None,
        )
        if resource.has_status and not resource.strategy.keeps_status_on_create:
            body.pop("status", None)
            if "status" in resource.shape.zero:  # Go serializes this kind's status even when it is unset.
                body["status"] = zero_value(resource.shape.fields["status"])
            if resource.custom:  # A real API server applies the schema's defaults again when it reads the object.
                prune_and_default(body, resource.shape, "", unknown=[])
        resource.strategy.default(body)
        resource.strategy.prepare_create(body)
        resource.strategy.allocate(body, state.collection(resource))
        metadata.drop_empty_fields(meta)
        self._validate(resource, body, old=None)
        key = Key(namespace, meta["name"])
        if owners is None:
            owners = managed_fields.after_update(
                owners={},
                old=None,
                new=body,
                shape=resource.shape,
                manager=FieldManager(options.field_manager or call.agent, operation="Update"),
                api_version=resource.api_version,
                now=state.timestamp(),
                ignored=self._ignored_subtrees(resource, subresource=""),
            )
        managed_fields.write(meta, owners)
        if state.admission.handles(call, "CREATE", subresource=""):
            await state.admission.review(
                call,
                "CREATE",
                new=body,
                old=None,
                options=_admission_options(options, "CreateOptions"),
                name=key.name,
                dry_run=options.dry_run,
            )
        self._check_not_exists(resource, key)
        if options.dry_run:
            return body
        return state.put(call, key, body)

    def _check_not_exists(self, resource: Resource, key: Key) -> None:
        existing = self._state.collection(resource).get(key)
        if existing is not None:
            deleting = "deletionTimestamp" in existing.load()["metadata"]
            raise already_exists(resource.plural, resource.group, key.name, deleting=deleting)

    def _prepare_namespace(self, call: ApiCall, meta: JsonObject, namespace: str) -> None:
        """Check the namespace of a new object, or remove it from `meta` if the resource is cluster-scoped."""
        resource = call.resource
        if not resource.namespaced:
            meta.pop("namespace", None)
            return
        body_namespace = meta.get("namespace")
        if body_namespace and body_namespace != namespace:
            raise bad_request("the namespace of the provided object does not match the namespace sent on the request")
        self.check_namespace_active(resource, namespace, meta.get("name", ""))

    def check_namespace_active(self, resource: Resource, namespace: str, name: str) -> None:
        """Reject a create in a missing or terminating namespace, like the NamespaceLifecycle admission plugin.

        Raises:
            ApiStatusError: 404 if the namespace does not exist, 403 if it is terminating.
        """
        stored = self._state.store.collection("/namespaces").get(Key("", namespace))
        if stored is None:
            raise not_found("namespaces", "", namespace)
        # Searching the raw JSON first avoids parsing the Namespace on every create.
        if b'"deletionTimestamp"' in stored.raw and "deletionTimestamp" in stored.load()["metadata"]:
            raise forbidden(
                resource.plural,
                resource.group,
                name,
                f"unable to create new content in namespace {namespace} because it is being terminated",
                [Cause("NamespaceTerminating", f"namespace {namespace} is being terminated", "metadata.namespace")],
            )

    async def update(
        self,
        call: ApiCall,
        update_func: UpdateFunc,
        options: WriteOptions,
        *,
        patching: bool,
        operation: str = "Update",
    ) -> tuple[JsonObject, bool]:
        """Replace an object with the result of `update_func`, or create it if it is missing.

        To forbid the creation, `update_func` raises an error when it is called with None.

        Args:
            call: The request.
            update_func: Computes the new object. It is called again after a concurrent write.
            options: The write options.
            patching: Whether the request is a patch. A patch needs no resourceVersion and has no UID precondition.
            operation: "Update" or "Apply", for managedFields.

        Returns:
            The object as stored, and whether it was created.

        Raises:
            ApiStatusError: The update conflicts, is invalid or was denied by admission.
        """
        resource = call.resource
        state = self._state
        for _ in range(_MAX_ATTEMPTS):
            stored = state.collection(resource).get(call.key)
            if stored is None:
                return await self._create_on_update(call, update_func, options)
            old = state.load(resource, stored)
            # Load a second copy, because `update_func` may modify its argument.
            new, owners = update_func(state.load(resource, stored))
            new = self._prepare_update(call, new, old, patching=patching)
            changed = not _has_same_content(old, new)
            if changed and self._increments_generation(resource, old, new, call.target.subresource):
                new["metadata"]["generation"] = old["metadata"].get("generation", 0) + 1
            self._validate(resource, new, old, call.target.subresource)
            self._update_managed_fields(call, old, new, owners, options, operation, changed=changed)
            if state.admission.handles(call, "UPDATE", call.target.subresource):
                await state.admission.review(
                    call,
                    "UPDATE",
                    new,
                    old,
                    _admission_options(options, "UpdateOptions"),
                    name=call.target.name,
                    dry_run=options.dry_run,
                )
                if state.collection(resource).get(call.key) is not stored:
                    continue  # Another write changed the object during admission.
            if not changed and managed_fields.equal_ignoring_timestamps(old, new):
                return old, False
            return self._commit_update(call, new, options), False
        raise stale(resource.plural, resource.group, call.target.name)

    async def _create_on_update(
        self, call: ApiCall, update_func: UpdateFunc, options: WriteOptions
    ) -> tuple[JsonObject, bool]:
        body, owners = update_func(None)
        check_name(call, body)
        body["metadata"].pop("resourceVersion", None)
        return await self.create(call, body, options, owners), True

    def _commit_update(self, call: ApiCall, new: JsonObject, options: WriteOptions) -> JsonObject:
        """Store an update, or remove a terminating object if nothing blocks its deletion any more."""
        meta = new["metadata"]
        deletion_complete = (
            "deletionTimestamp" in meta and not meta.get("finalizers") and not meta.get("deletionGracePeriodSeconds")
        )
        if call.resource.collection == "/namespaces" and (new.get("spec") or {}).get("finalizers"):
            deletion_complete = False
        if options.dry_run:
            return new
        if deletion_complete:
            return self._state.remove(call, call.key, new)
        return self._state.put(call, call.key, new)

    def _prepare_update(self, call: ApiCall, new: JsonObject, old: JsonObject, *, patching: bool) -> JsonObject:
        """Check the name, namespace, UID and resourceVersion, then apply server-managed fields and defaults."""
        resource = call.resource
        meta, old_meta = new["metadata"], old["metadata"]
        name = call.target.name
        check_name(call, new)
        if meta.get("namespace") and resource.namespaced and meta["namespace"] != old_meta.get("namespace"):
            raise bad_request("the namespace of the provided object does not match the namespace sent on the request")
        if resource.namespaced:
            meta["namespace"] = old_meta["namespace"]
        else:
            meta.pop("namespace", None)
        if meta.get("uid") and meta["uid"] != old_meta["uid"] and not patching:
            etcd_key = f"/registry/{resource.group or 'core'}/{resource.plural}/{call.target.namespace or ''}/{name}"
            raise conflict(
                resource.plural,
                resource.group,
                name,
                f"StorageError: invalid object, Code: 4, Key: {etcd_key}, ResourceVersion: 0, AdditionalErrorMsg: "
                f"Precondition failed: UID in precondition: {meta['uid']}, UID in object meta: {old_meta['uid']}",
            )
        version = meta.get("resourceVersion", "")
        if version and version != "0":
            if not (version.isascii() and version.isdigit()):
                raise failure(500, reason="", message=f'strconv.ParseUint: parsing "{version}": invalid syntax')
            if version != old_meta["resourceVersion"]:
                raise stale(resource.plural, resource.group, name)
        elif not patching and not resource.strategy.unconditional_update:
            raise invalid(
                resource.plural,
                resource.group,
                name,
                [invalid_value("metadata.resourceVersion", 0, "must be specified for an update")],
            )
        new = self._reset_read_only_fields(call, new, old)
        meta = new["metadata"]
        metadata.prepare_for_update(meta, old_meta)
        meta["resourceVersion"] = old_meta["resourceVersion"]
        resource.strategy.default(new)
        if call.target.subresource in {"", "status"}:
            resource.strategy.prepare_update(new, old)
            resource.strategy.allocate(new, self._state.collection(resource))
        metadata.drop_empty_fields(meta)
        return new

    @staticmethod
    def _reset_read_only_fields(call: ApiCall, new: JsonObject, old: JsonObject) -> JsonObject:
        """Discard what the request cannot change: the spec through /status, the status through the main resource."""
        resource = call.resource
        if call.target.subresource == "status":
            if resource.custom:
                # A custom resource also keeps its old metadata, apart from the three fields below.
                result = {**old, "metadata": {**old["metadata"]}}
                if "managedFields" in new["metadata"]:
                    result["metadata"]["managedFields"] = new["metadata"]["managedFields"]
                for key in ("uid", "resourceVersion"):
                    if key in new["metadata"]:
                        result["metadata"][key] = new["metadata"][key]
                new_status = new.get("status")
                result.pop("status", None)
                return {**result, "status": new_status} if new_status is not None else result
            # A built-in kind accepts metadata changes through /status.
            result = {key: value for key, value in old.items() if key not in {"status", "metadata"}}
            return {**result, "metadata": new["metadata"], **({"status": new["status"]} if "status" in new else {})}
        if resource.has_status and not call.target.subresource:
            new.pop("status", None)
            if "status" in old:
                new["status"] = old["status"]
        return new

    @staticmethod
    def _increments_generation(resource: Resource, old: JsonObject, new: JsonObject, subresource: str) -> bool:
        """Return whether a change increments metadata.generation."""
        if not (resource.custom or resource.strategy.tracks_generation):
            return False
        ignored = {*_META_KEYS, "status"} if resource.has_status else _META_KEYS
        if subresource not in {"", "scale"}:
            return False
        keys = (old.keys() | new.keys()) - ignored
        return any(not json_equal(old.get(key), new.get(key)) or (key in old) != (key in new) for key in keys)

    def _update_managed_fields(
        self,
        call: ApiCall,
        old: JsonObject,
        new: JsonObject,
        owners: FieldOwners | None,
        options: WriteOptions,
        operation: str,
        *,
        changed: bool,
    ) -> None:
        """Write the managedFields of `new`. `owners` is None unless server-side apply has already computed them."""
        resource = call.resource
        meta = new["metadata"]
        if owners is None:
            # A client may send its own managedFields, which then replace the stored ones.
            owners = managed_fields.read(meta) or managed_fields.read(old["metadata"])
            if changed:
                subresource = call.target.subresource
                owners = managed_fields.after_update(
                    owners,
                    old,
                    new,
                    resource.shape,
                    FieldManager(options.field_manager or call.agent, operation, subresource),
                    resource.api_version,
                    self._state.timestamp(),
                    self._ignored_subtrees(resource, subresource),
                )
        managed_fields.write(meta, owners)

    @staticmethod
    def _ignored_subtrees(resource: Resource, subresource: str) -> list[tuple[str, ...]]:
        """Return the subtrees that a request cannot write and therefore cannot own, as managedFields paths."""
        if subresource == "status":
            return [("f:spec",), ("f:metadata",)] if resource.custom else [("f:spec",)]
        return [("f:status",)] if resource.has_status else []

    @staticmethod
    def _validate(resource: Resource, body: JsonObject, old: JsonObject | None, subresource: str = "") -> None:
        """Raise a 422 error if the object is invalid. `old` is None for a create."""
        meta = body["metadata"]
        strategy = resource.strategy
        qualified_finalizers = strategy.qualified_finalizers and not resource.custom
        problems = metadata.validate_name(meta, strategy.name_rule, new=old is None)
        problems += metadata.validate(meta, qualified_finalizers=qualified_finalizers)
        if old is not None:
            update_problems = metadata.validate_update(meta, old["metadata"])
            # kube-apiserver validates the metadata of an update twice and reports each error twice.
            problems += [*update_problems, *update_problems]
        kind_problems: list[Cause] = []
        if resource.schema is not None:  # A custom resource.
            kind_problems = resource.schema.validate(body, old, earlier=problems)
        elif subresource == "status" and old is not None:
            kind_problems = strategy.validate_status(body, old)
        else:
            kind_problems = strategy.validate(body)
            if old is not None and not subresource:
                kind_problems += strategy.validate_update(body, old)
        problems = (
            kind_problems
            if kind_problems and strategy.kind_errors_hide_metadata_errors
            else [*problems, *kind_problems]
        )
        if problems:
            # kube-apiserver reports Events of both API groups as the core kind.
            group = "" if resource.collection == "/events" else resource.group
            raise invalid(resource.kind, group, meta.get("name", ""), problems)


def _is_nonzero_number(text: str) -> bool:
    """Return whether a resourceVersion counts as set in a create request. Any other value is ignored."""
    return text.isascii() and text.isdigit() and int(text) != 0


def _admission_options(options: WriteOptions, kind: str) -> JsonObject:
    """Return the options for an AdmissionReview. `kind` is replaced, as admission sees a patch as create or update."""
    return {**options.to_json(), "kind": kind}


def _has_same_content(old: JsonObject, new: JsonObject) -> bool:
    """Return whether two objects are equal apart from managedFields."""
    if old.keys() != new.keys():
        return False
    old_meta, new_meta = old["metadata"], new["metadata"]
    skip = {"managedFields"}
    if old_meta.keys() - skip != new_meta.keys() - skip:
        return False
    return all(json_equal(old[key], new[key]) for key in old if key != "metadata") and all(
        json_equal(old_meta[key], new_meta[key]) for key in old_meta if key not in skip
    )
