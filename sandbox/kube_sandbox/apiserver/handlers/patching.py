"""The patch verb: builds the update function for JSON, merge, strategic merge and apply patches.

An update function receives the stored object, or None if there is none. It returns the new object and its field owners.
Only server-side apply computes the owners. The other patch types return None and leave that to the write handler.

The errors imitate those of kube-apiserver, which is why some of them name Go types.
"""

from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apimachinery.status import (
    ApiStatusError,
    Cause,
    bad_request,
    conflict,
    failure,
    invalid,
    invalid_value,
    not_found,
    unsupported_media_type,
)
from kube_sandbox.apiserver.fieldmanager import managed_fields
from kube_sandbox.apiserver.fieldmanager.managed_fields import FieldManager, FieldOwners
from kube_sandbox.apiserver.fieldmanager.type_check import find_type_errors
from kube_sandbox.apiserver.patch import json_patch, merge_patch, strategic_patch
from kube_sandbox.apiserver.serializer import body as bodies
from kube_sandbox.apiserver.serializer import request_object
from kube_sandbox.apiserver.serializer.decode import DecodeError, json_type

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
    from kube_sandbox.apiserver.handlers.options import WriteOptions
    from kube_sandbox.apiserver.handlers.write import UpdateFunc
    from kube_sandbox.apiserver.schema.shape import Shape

MERGE_PATCH = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
_KUBECTL = "kubectl"


def patch_type(call: ApiCall) -> str:
    """Return the media type of a patch request.

    Raises:
        ApiStatusError: 415 if the resource does not support the patch type, 413 if the body is too large.
    """
    accepted = (
        [JSON_PATCH, MERGE_PATCH, APPLY_PATCH]
        if call.resource.custom
        else [JSON_PATCH, MERGE_PATCH, STRATEGIC_MERGE_PATCH, APPLY_PATCH]
    )
    media_type = bodies.media_type(call.request.headers.get("content-type", ""))
    if media_type not in accepted:
        raise unsupported_media_type(accepted)
    if len(call.request.body) > bodies.MAX_BYTES:
        raise bodies.too_large()
    return media_type


def patch_update_func(call: ApiCall, media_type: str, options: WriteOptions) -> UpdateFunc:
    """Return the function that applies a JSON, merge or strategic merge patch to the stored object.

    `media_type` is the result of `patch_type`.

    Raises:
        ApiStatusError: 400 if the patch is malformed.
    """
    patch = bodies.parse_json(call.request.body, "error decoding patch: ")
    if media_type == JSON_PATCH and not isinstance(patch, list):
        raise bad_request(
            "error decoding patch: json: cannot unmarshal object into Go value of type []jsonpatch.Operation"
        )
    if media_type == JSON_PATCH and not all(isinstance(item, dict) for item in patch):
        raise bad_request("error decoding patch: json: cannot unmarshal into Go value of type jsonpatch.Operation")
    if media_type != JSON_PATCH and not isinstance(patch, dict):
        raise bad_request(
            "error decoding patch: json: cannot unmarshal array into Go value of type map[string]interface {}"
        )
    resource = call.resource

    def update(old: JsonObject | None) -> tuple[JsonObject, FieldOwners | None]:
        if old is None:
            raise not_found(resource.plural, resource.group, call.target.name)
        patched = _patch_object(media_type, old, patch, call)
        patched_json = request_object.to_compact_json(patched)
        try:
            _check_top_level_types(patched)
            if media_type != STRATEGIC_MERGE_PATCH:
                _check_kind_unchanged(call, patched, strict=options.field_validation == "Strict")
            return request_object.decode_and_check_fields(call, patched, options.field_validation, duplicates=[]), None
        except request_object.UnknownFieldsError as error:
            raise _invalid_patch_error(
                request_object.to_compact_json(patch), f"strict decoding error: {error}"
            ) from None
        except DecodeError as error:
            raise _invalid_patch_error(patched_json, str(error)) from None

    return update


def _invalid_patch_error(value: str, message: str) -> ApiStatusError:
    """Return the 422 error for a patch whose result cannot be decoded."""
    cause = Cause("FieldValueInvalid", f"Invalid value: {value}: {message}", field="patch")
    return invalid(kind="", group="", name="", causes=[cause])


def _patch_object(media_type: str, old: JsonObject, patch: Any, call: ApiCall) -> JsonObject:
    try:
        if media_type == JSON_PATCH:
            patched = json_patch.apply_request(old, patch, call.request.body)
        elif media_type == MERGE_PATCH:
            patched = merge_patch.merge(old, patch)
        else:
            patched = strategic_patch.apply(old, patch, call.resource.shape)
    except json_patch.JsonPatchError:
        raise failure(
            422, "Invalid", "the server rejected our request due to an error in our request", details={}
        ) from None
    except strategic_patch.MissingMergeKeyError as error:
        raise failure(500, reason="", message=str(error), details={}) from None
    except strategic_patch.StrategicPatchError as error:
        raise bad_request(str(error)) from None
    if not isinstance(patched, dict):
        raise failure(422, "Invalid", "the server rejected our request due to an error in our request", details={})
    return patched


def _check_kind_unchanged(call: ApiCall, body: JsonObject, *, strict: bool) -> None:
    """Reject a patch that changes the kind or apiVersion. Strategic merge patches skip this check."""
    resource, kind, version = call.resource, body.get("kind") or "", body.get("apiVersion") or ""
    if not resource.custom:
        if not version and not strict:
            # kube-apiserver decodes an object without apiVersion as empty and then reports the missing name.
            # This call always raises that error.
            request_object.check_name(call, {"metadata": {}})
        if kind not in {"", resource.kind} or version != resource.api_version:
            raise DecodeError(f'no kind "{kind}" is registered for version "{version}"')
        return
    if not kind or not version:
        raise DecodeError(f"Object '{'apiVersion' if kind else 'Kind'}' is missing")
    for field, value, expected in (("kind", kind, resource.kind), ("apiVersion", version, resource.api_version)):
        if value != expected:
            name = body["metadata"].get("name", "")
            group = resource.group if field == "kind" else ""
            raise invalid(str(kind), group, name, [invalid_value(field, value, f"must be {expected}")])


def _check_top_level_types(body: JsonObject) -> None:
    for field, python_type, go_type in (
        ("apiVersion", str, "string"),
        ("kind", str, "string"),
        ("metadata", dict, "v1.ObjectMeta"),
    ):
        value = body.get(field)
        if value is not None and not isinstance(value, python_type):
            raise DecodeError(
                f"json: cannot unmarshal {json_type(value)} into Go struct field .{field} of type {go_type}"
            )


def apply_update_func(call: ApiCall, options: WriteOptions, state: ServerState) -> UpdateFunc:
    """Return the function that merges a server-side apply request into the stored object.

    The request body is called the configuration (`config`), as in Kubernetes. A missing object is created from it.

    Raises:
        ApiStatusError: 400 if the configuration is malformed or has managedFields, 500 if it violates the schema.
    """
    resource = call.resource
    config = bodies.parse_yaml(call.request.body, "error decoding YAML: ")
    if not isinstance(config, dict):
        raise bad_request("error decoding YAML: an object is wanted")
    _validate_and_default_config(call, config)
    sent_metadata = config["metadata"]
    last_applied = _last_applied(config) if options.field_manager == _KUBECTL else ""
    subresource = call.target.subresource
    manager = FieldManager(options.field_manager, "Apply", subresource)
    # The subtrees that this request cannot write. `f:NAME` is the notation for a field in managedFields.
    ignored: list[tuple[str, ...]] = []
    if subresource == "status":
        ignored = [("f:spec",), ("f:metadata",)] if resource.custom else [("f:spec",)]
        config.pop("spec", None)
    elif resource.has_status:
        ignored = [("f:status",)]
        config.pop("status", None)

    def update(old: JsonObject | None) -> tuple[JsonObject, FieldOwners | None]:
        if old is None:
            if subresource:
                raise not_found(resource.plural, resource.group, call.target.name)
            if sent_metadata.get("uid"):
                raise conflict(
                    resource.plural,
                    resource.group,
                    call.target.name,
                    f"uid mismatch: the provided object specified uid {sent_metadata['uid']}, "
                    "and no existing object was found",
                )
            if sent_metadata.get("resourceVersion"):
                raise not_found(resource.plural, resource.group, call.target.name)
            owners: FieldOwners = {}
        else:
            owners = managed_fields.read(old["metadata"])
            old["metadata"].pop("managedFields", None)
        decoded = _decode_copy(call, config, resource.shape_without_defaults())
        _drop_system_fields(decoded, sent_metadata)
        merged, owners = managed_fields.apply(
            old,
            decoded,
            resource.shape,
            owners,
            manager,
            resource.api_version,
            state.timestamp(),
            force=options.force,
            ignored=ignored,
        )
        annotations = merged["metadata"].get("annotations") or {}
        if last_applied and annotations.get(managed_fields.LAST_APPLIED_ANNOTATION):
            annotations[managed_fields.LAST_APPLIED_ANNOTATION] = last_applied
        return _decode_copy(call, merged), owners

    return update


def _last_applied(config: JsonObject) -> str:
    """Return the last-applied-configuration value that keeps client-side apply working after a server-side apply."""
    stripped = _copy(config)
    (stripped["metadata"].get("annotations") or {}).pop(managed_fields.LAST_APPLIED_ANNOTATION, None)
    text = json_patch.escape_like_go(orjson.dumps(stripped, option=orjson.OPT_SORT_KEYS)).decode()
    return f"{text}\n"


def _decode_copy(call: ApiCall, body: JsonObject, shape: Shape | None = None) -> JsonObject:
    """Return a decoded and pruned copy of `body`."""
    try:
        return request_object.decode_object(call.resource, _copy(body), unknown=[], shape=shape)
    except DecodeError as error:
        raise _typed_patch_error(call, object_key="", problems=str(error)) from None


def _copy(config: JsonObject) -> JsonObject:
    """Return a deep copy."""
    copied: JsonObject = bodies.parse_json(request_object.to_compact_json(config).encode(), prefix="")
    return copied


def _drop_system_fields(config: JsonObject, sent_metadata: JsonObject) -> None:
    """Remove the metadata that the server sets. Keep a resourceVersion that the client sent as a precondition."""
    for key in ("creationTimestamp", "generation", "deletionTimestamp", "selfLink", "managedFields"):
        config["metadata"].pop(key, None)
    if not sent_metadata.get("resourceVersion"):
        config["metadata"].pop("resourceVersion", None)


def _validate_and_default_config(call: ApiCall, config: JsonObject) -> None:
    """Validate the body of a server-side apply request, and fill in a missing `metadata.name` from the URL."""
    resource = call.resource
    if not config.get("kind") or not config.get("apiVersion"):
        raise bad_request("invalid object type: apiVersion and kind must be set")
    request_object.check_kind(call, config)
    meta = config["metadata"] = {} if config.get("metadata") is None else config["metadata"]
    if not isinstance(meta, dict):
        raise _typed_patch_error(call, object_key="", problems=".metadata: expected map")
    if not isinstance(meta.get("name", ""), str):
        raise _typed_patch_error(call, object_key="", problems=".metadata.name: expected string")
    if meta.get("managedFields"):
        raise bad_request("metadata.managedFields must be nil")
    meta.setdefault("name", call.target.name)
    if meta["name"] != call.target.name:
        raise bad_request(
            f"the name of the object ({meta['name']}) does not match the name on the URL ({call.target.name})"
        )
    object_key = f"{meta.get('namespace', '')}/{call.target.name}"
    problems = list(find_type_errors(config, resource.shape_without_defaults(), path=""))
    if problems:
        raise _typed_patch_error(call, object_key, "\n".join(problems))


def _typed_patch_error(call: ApiCall, object_key: str, problems: str) -> ApiStatusError:
    """Return the 500 error that kube-apiserver returns for a configuration that violates the schema."""
    resource = call.resource
    subject = f"({object_key or '/'}; {resource.api_version}, Kind={resource.kind})"
    return failure(500, reason="", message=f"failed to create typed patch object {subject}: {problems}")
