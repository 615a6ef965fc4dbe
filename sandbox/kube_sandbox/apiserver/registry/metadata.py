"""Validation of ObjectMeta, and the metadata fields that the server manages."""

import secrets
from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery.status import Cause, forbidden_field, invalid_value, required
from kube_sandbox.apiserver.registry import names

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

# Fields that only the server sets. An update keeps their stored values.
SYSTEM_FIELDS = ("creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation", "selfLink")
_NAME_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
_MAX_PREFIX_LENGTH = 58  # With the five random characters, a generated name has at most 63.
_MAX_ANNOTATION_BYTES = 256 * 1024
_STANDARD_FINALIZERS = {"kubernetes", "orphan", "foregroundDeletion"}
_OWNER_REFERENCE_FIELDS = ("apiVersion", "kind", "name", "uid", "controller", "blockOwnerDeletion")


def generate_name(prefix: str) -> str:
    """Return a name for `generateName`. The random suffix has no vowels, so it cannot form words."""
    return prefix[:_MAX_PREFIX_LENGTH] + "".join(secrets.choice(_NAME_ALPHABET) for _ in range(5))


def validate_name(metadata: JsonObject, name_rule: str, *, new: bool) -> list[Cause]:
    """Validate `name`, and also `generateName` if the object is new. `name_rule` is a key of `names.NAME_RULES`."""
    problems: list[Cause] = []
    rule = names.NAME_RULES[name_rule]
    prefix = metadata.get("generateName", "")
    if prefix and new:
        # A trailing dash or dot is valid because the random suffix follows it.
        sample_name = f"{prefix[:-1]}a" if prefix[-1] in "-." else prefix
        problems += [invalid_value("metadata.generateName", prefix, message) for message in rule(sample_name)]
    name = metadata.get("name", "")
    if not name:
        problems.append(required("metadata.name", "name or generateName is required"))
    else:
        problems += [invalid_value("metadata.name", name, message) for message in rule(name)]
    return problems


def validate(metadata: JsonObject, *, qualified_finalizers: bool) -> list[Cause]:
    """Validate the metadata other than the name. Errors are in the same order as in kube-apiserver.

    With `qualified_finalizers`, a finalizer that is not built into Kubernetes must have a domain prefix.
    """
    problems: list[Cause] = []
    for key, value in (metadata.get("labels") or {}).items():
        problems += [invalid_value("metadata.labels", key, message) for message in names.qualified_name_errors(key)]
        problems += [invalid_value("metadata.labels", value, message) for message in names.label_value_errors(value)]
    annotations = metadata.get("annotations") or {}
    for key in annotations:
        problems += [
            invalid_value("metadata.annotations", key, message) for message in names.qualified_name_errors(key.lower())
        ]
    if sum(len(key) + len(value) for key, value in annotations.items()) > _MAX_ANNOTATION_BYTES:
        problems.append(
            Cause(
                "FieldValueTooLong",
                f"Too long: may not be more than {_MAX_ANNOTATION_BYTES} bytes",
                "metadata.annotations",
            )
        )
    problems += _validate_owner_references(metadata.get("ownerReferences") or [])
    if metadata.get("generation", 0) < 0:
        problems.append(
            invalid_value("metadata.generation", metadata["generation"], "must be greater than or equal to 0")
        )
    for index, finalizer in enumerate(metadata.get("finalizers") or []):
        if qualified_finalizers and "/" not in finalizer and finalizer not in _STANDARD_FINALIZERS:
            text = "name is neither a standard finalizer name nor is it fully qualified"
            problems.append(invalid_value(f"metadata.finalizers[{index}]", finalizer, text))
        problems += [
            invalid_value("metadata.finalizers", finalizer, message)
            for message in names.qualified_name_errors(finalizer)
        ]
    return problems


def _validate_owner_references(references: list[JsonObject]) -> list[Cause]:
    problems = []
    controllers = []
    for reference in references:
        api_version = reference.get("apiVersion", "")
        if not api_version or api_version.count("/") > 1:
            problems.append(
                invalid_value("metadata.ownerReferences.apiVersion", api_version, "version must not be empty")
            )
        problems += [
            invalid_value(f"metadata.ownerReferences.{key}", "", "must not be empty")
            for key in ("kind", "name", "uid")
            if not reference.get(key)
        ]
        if reference.get("controller"):
            controllers.append(reference)
    if len(controllers) > 1:
        first, second = controllers[0], controllers[1]
        reported_value = [{key: item[key] for key in _OWNER_REFERENCE_FIELDS if key in item} for item in references]
        problems.append(
            invalid_value(
                "metadata.ownerReferences",
                reported_value,
                'Only one reference can have Controller set to true. Found "true" in references for '
                f"{first['kind']}/{first['name']} and {second['kind']}/{second['name']}",
            )
        )
    return problems


def validate_update(metadata: JsonObject, old: JsonObject) -> list[Cause]:
    """Validate that an update keeps the uid, name and namespace and adds no finalizer during deletion."""
    problems = []
    if old.get("deletionTimestamp"):
        old_finalizers = set(old.get("finalizers") or [])
        added = [item for item in metadata.get("finalizers") or [] if item not in old_finalizers]
        if added:
            listed = ", ".join(f'"{item}"' for item in sorted(added))
            problems.append(
                forbidden_field(
                    "metadata.finalizers",
                    "no new finalizers can be added if the object is being deleted, found new finalizers "
                    f"[]string{{{listed}}}",
                )
            )
    return problems + [
        invalid_value(f"metadata.{key}", metadata.get(key, ""), "field is immutable")
        for key in ("uid", "name", "namespace")
        if metadata.get(key, "") != old.get(key, "")
    ]


def prepare_for_create(metadata: JsonObject, *, namespace: str, uid: str, now: str, generation: int | None) -> None:
    """Set the server-managed metadata of a new object in place, discarding values from the client.

    `generation` is None for kinds that do not count generations. The client's generation is then kept.
    """
    for key in (*SYSTEM_FIELDS, "resourceVersion", "managedFields"):
        if key != "generation":
            metadata.pop(key, None)
    metadata["uid"] = uid
    metadata["creationTimestamp"] = now
    if generation is not None:
        metadata["generation"] = generation
    if namespace:
        metadata["namespace"] = namespace
    else:
        metadata.pop("namespace", None)


def prepare_for_update(metadata: JsonObject, old: JsonObject) -> None:
    """Copy the server-managed metadata from the stored object in place."""
    for key in SYSTEM_FIELDS:
        if key in old:
            metadata[key] = old[key]
        else:
            metadata.pop(key, None)
    if not metadata.get("uid"):
        metadata["uid"] = old["uid"]


def drop_empty_fields(metadata: JsonObject) -> JsonObject:
    """Remove empty lists and maps from metadata in place, as `omitempty` does, and return the metadata."""
    for key in ("labels", "annotations", "finalizers", "ownerReferences", "managedFields"):
        value: Any = metadata.get(key, ...)  # `...` marks a missing key, because None is a value to remove.
        if value is not ... and not value:
            del metadata[key]
    return metadata
