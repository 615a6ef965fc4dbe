"""The field manager: tracks field ownership in managedFields and implements server-side apply.

A `FieldSet` is a tree in the FieldsV1 format, in which the key `f:NAME` is a field and the key `.` stands for the
enclosing map or list itself. A `Shape` is the schema of a value, including how its maps and lists are merged.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple

import orjson

from kube_sandbox.apimachinery.status import ApiStatusError, failure
from kube_sandbox.apiserver.fieldmanager import fieldset

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.fieldmanager.fieldset import FieldSet
    from kube_sandbox.apiserver.schema.shape import Shape

# Fields that no manager owns, because they identify the object or are set by the server.
_UNOWNED = [
    ("f:apiVersion",),
    ("f:kind",),
    *(
        ("f:metadata", f"f:{name}")
        for name in [
            "name",
            "namespace",
            "uid",
            "resourceVersion",
            "generation",
            "creationTimestamp",
            "deletionTimestamp",
            "selfLink",
            "managedFields",
            "deletionGracePeriodSeconds",
            "generateName",
        ]
    ),
]


LAST_APPLIED_ANNOTATION = "kubectl.kubernetes.io/last-applied-configuration"


class FieldManager(NamedTuple):
    """The identity of a field manager: its name, operation (Apply or Update) and subresource."""

    name: str
    operation: str
    subresource: str = ""


@dataclass(frozen=True, slots=True)
class ManagedFieldsEntry:
    """One managedFields entry. `time` is empty if the manager has never changed the object."""

    manager: FieldManager
    api_version: str
    time: str
    fields: FieldSet


FieldOwners = dict[FieldManager, ManagedFieldsEntry]


def read(metadata: JsonObject) -> FieldOwners:
    """Parse `metadata.managedFields`."""
    owners = {}
    for item in metadata.get("managedFields") or ():
        manager = FieldManager(item.get("manager", ""), item.get("operation", ""), item.get("subresource", ""))
        owners[manager] = ManagedFieldsEntry(
            manager, item.get("apiVersion", ""), item.get("time", ""), item.get("fieldsV1") or {}
        )
    return owners


def write(metadata: JsonObject, owners: FieldOwners) -> None:
    """Set `metadata.managedFields`, sorted as in kube-apiserver."""
    entries = []
    for entry in sorted(owners.values(), key=lambda item: (item.manager.operation, item.time, item.manager)):
        encoded: JsonObject = {
            "manager": entry.manager.name,
            "operation": entry.manager.operation,
            "apiVersion": entry.api_version,
            **({"time": entry.time} if entry.time else {}),
            "fieldsType": "FieldsV1",
            "fieldsV1": entry.fields,
        }
        if entry.manager.subresource:
            encoded["subresource"] = entry.manager.subresource
        entries.append(encoded)
    if entries:
        metadata["managedFields"] = entries
    else:
        metadata.pop("managedFields", None)


def ownable_fields(fields: FieldSet, ignored: Iterable[tuple[str, ...]] = ()) -> FieldSet:
    """Return a field set without the fields that cannot be owned and without the `ignored` subtrees."""
    result = fieldset.without(fields, *_UNOWNED, *ignored)
    # The object as a whole and its metadata map have no owner either.
    result.pop(".", None)
    metadata = result.get("f:metadata")
    if metadata is not None:
        metadata = {key: value for key, value in metadata.items() if key != "."}
        if metadata:
            result["f:metadata"] = metadata
        else:
            del result["f:metadata"]
    return result


def after_update(
    owners: FieldOwners,
    old: JsonObject | None,
    new: JsonObject,
    shape: Shape,
    manager: FieldManager,
    api_version: str,
    now: str,
    ignored: Iterable[tuple[str, ...]] = (),
) -> FieldOwners:
    """Return the owners after an Update operation, in which the writer takes over the fields it changed.

    Args:
        owners: The owners before the write.
        old: The stored object, or None on create.
        new: The object as it will be stored.
        shape: The shape of the kind.
        manager: The writer.
        api_version: The API version of the request.
        now: The timestamp for the writer's entry if its field set changes.
        ignored: The subtrees that this request cannot write.
    """
    if old is None:
        changed = ownable_fields(fieldset.fields_of(new, shape, with_parents=True), ignored)
        removed: FieldSet = {}
    else:
        changed, removed = fieldset.compare(old, new, shape)
        changed, removed = ownable_fields(changed, ignored), ownable_fields(removed, ignored)
    if not changed and not removed:
        return owners
    # The checks before `union` matter: it reads an empty set as "the enclosing object itself", not as "no fields".
    touched = fieldset.union(changed, removed) if changed and removed else changed or removed
    result: FieldOwners = {}
    for owner, entry in owners.items():
        if owner == manager:
            continue
        remaining = fieldset.difference(entry.fields, touched)
        if remaining:
            result[owner] = entry if remaining == entry.fields else replace(entry, fields=remaining)
    previous = owners.get(manager)
    fields: FieldSet | None = changed
    if previous is not None:
        fields = fieldset.union(previous.fields, changed) if changed else previous.fields
        if removed:
            fields = fieldset.difference(fields, removed)
    if fields:
        same_set = previous is not None and previous.fields == fields
        time = previous.time if previous is not None and same_set else now
        result[manager] = ManagedFieldsEntry(manager, api_version, time, fields)
    return result


def apply(
    live: JsonObject | None,
    config: JsonObject,
    shape: Shape,
    owners: FieldOwners,
    manager: FieldManager,
    api_version: str,
    now: str,
    *,
    force: bool,
    ignored: Iterable[tuple[str, ...]] = (),
) -> tuple[JsonObject, FieldOwners]:
    """Merge an applied configuration into the live object (server-side apply).

    Args:
        live: The stored object without managedFields, or None on create.
        config: The manager's complete applied configuration.
        shape: The shape of the kind.
        owners: The owners before the apply.
        manager: The applying manager.
        api_version: The API version of the configuration.
        now: The timestamp for the manager's entry if the object changes.
        force: Take ownership of conflicting fields.
        ignored: The subtrees that this request cannot write.

    Returns:
        The merged object and its owners.

    Raises:
        ApiStatusError: 409 if the apply changes fields that other managers own and `force` is not set.
    """
    applied = ownable_fields(fieldset.fields_of(config, shape), ignored)
    merged: JsonObject = _merge({} if live is None else live, config, shape)
    result = dict(owners)
    if live is not None:
        changed, _ = fieldset.compare(live, merged, shape)
        contested = fieldset.intersection(applied, ownable_fields(changed, ignored)) if changed else None
        if contested:
            exempt = _client_side_applied_fields(live, shape, manager)
            result = _resolve_conflicts(owners, manager, contested, exempt, force=force)
    previous = owners.get(manager)
    last_applied = previous.fields if previous is not None else {}
    result.pop(manager, None)
    if applied:
        result[manager] = ManagedFieldsEntry(
            manager, api_version, previous.time if previous is not None else "", applied
        )
    if last_applied:
        # Delete the fields that this manager no longer applies, unless another manager owns them.
        still_owned: FieldSet = {}
        for entry in result.values():
            still_owned = fieldset.union(still_owned, entry.fields) if still_owned else entry.fields
        _prune(merged, last_applied, still_owned, shape)
    if applied and merged != live:
        result[manager] = replace(result[manager], time=now)
    return merged, result


def _client_side_applied_fields(live: JsonObject, shape: Shape, manager: FieldManager) -> FieldSet:
    """Return the fields that kubectl may take over when upgrading from client-side to server-side apply.

    These are the fields that still match the last-applied-configuration annotation, regardless of their manager.
    """
    if manager.name != "kubectl":
        return {}
    text = (live["metadata"].get("annotations") or {}).get(LAST_APPLIED_ANNOTATION)
    if not text:
        return {}
    try:
        last_applied = orjson.loads(text)
    except orjson.JSONDecodeError:
        return {}
    if not isinstance(last_applied, dict):
        return {}
    changed, _ = fieldset.compare(last_applied, live, shape)
    return fieldset.difference(ownable_fields(fieldset.fields_of(last_applied, shape)), ownable_fields(changed)) or {}


def _resolve_conflicts(
    owners: FieldOwners, manager: FieldManager, contested: FieldSet, exempt: FieldSet, *, force: bool
) -> FieldOwners:
    """Remove the contested fields from other managers. Without `force`, raise 409 unless they are all `exempt`."""
    conflicts: list[tuple[ManagedFieldsEntry, list[str]]] = []
    result: FieldOwners = {}
    for owner, entry in owners.items():
        if owner == manager:
            result[owner] = entry
            continue
        common = fieldset.intersection(entry.fields, contested)
        if not common:
            result[owner] = entry
            continue
        conflicting = fieldset.difference(common, exempt) if exempt else common
        if conflicting:
            conflicts.append((entry, [fieldset.format_path(path) for path in fieldset.member_paths(conflicting)]))
        remaining = fieldset.difference(entry.fields, common)
        if remaining:
            result[owner] = replace(entry, fields=remaining)
    if conflicts and not force:
        raise _conflict_error(conflicts)
    return result


def _conflict_error(conflicts: list[tuple[ManagedFieldsEntry, list[str]]]) -> ApiStatusError:
    causes = []
    groups = []
    for entry, fields in sorted(conflicts, key=lambda item: item[0].manager):
        owner = f'"{entry.manager.name}"'
        if entry.manager.subresource:
            owner += f' with subresource "{entry.manager.subresource}"'
        if entry.manager.operation == "Update":
            owner += f" using {entry.api_version}"
        causes += [
            {"reason": "FieldManagerConflict", "message": f"conflict with {owner}", "field": field} for field in fields
        ]
        groups.append((owner, fields))
    total = sum(len(fields) for _, fields in groups)
    if total == 1:
        text = f"Apply failed with 1 conflict: conflict with {groups[0][0]}: {groups[0][1][0]}"
    else:
        parts = [f"conflicts with {owner}:" + "".join(f"\n- {field}" for field in fields) for owner, fields in groups]
        text = f"Apply failed with {total} conflicts: " + "\n".join(parts)
    return failure(409, "Conflict", text, {"causes": causes})


def _merge(live: Any, config: Any, shape: Shape | None) -> Any:
    """Merge a configuration into a live value.

    Maps that are not atomic, and lists of the list type `map` or `set`, are merged. Any other value is replaced.
    """
    if isinstance(config, dict) and isinstance(live, dict) and (shape is None or not shape.atomic):
        merged = dict(live)
        for key, value in config.items():
            child = shape.field(key) if shape else None
            merged[key] = _merge(live[key], value, child) if key in live else value
        return merged
    if isinstance(config, list) and isinstance(live, list) and shape is not None and (shape.keys or shape.is_set):
        config_items = {fieldset.item_key(item, shape): item for item in config}
        result = []
        for item in live:
            key = fieldset.item_key(item, shape)
            if key in config_items:
                config_item = config_items.pop(key)
                result.append(_merge(item, config_item, shape.items) if shape.keys else item)
            else:
                result.append(item)
        return result + list(config_items.values())
    return config


def _prune(value: Any, last_applied: FieldSet, still_owned: FieldSet, shape: Shape | None) -> None:
    """Delete from `value`, in place, the previously applied fields that no manager owns any more."""
    if isinstance(value, dict):
        for key in list(last_applied):
            name = key[2:]  # Without the prefix "f:".
            if not key.startswith("f:") or name not in value:
                continue
            child = shape.field(name) if shape else None
            if key in still_owned or name == "metadata":  # The name and UID have no owner.
                _prune(value[name], last_applied[key], still_owned.get(key, {}), child)
            else:
                del value[name]  # Together with the defaults in it.
    elif isinstance(value, list) and shape is not None:
        for key in list(last_applied):
            if key == ".":
                continue
            index = next(
                (position for position, item in enumerate(value) if fieldset.item_key(item, shape) == key), None
            )
            if index is None:
                continue
            if key not in still_owned:
                del value[index]
            elif last_applied[key]:
                _prune(value[index], last_applied[key], still_owned[key], shape.items)


def equal_ignoring_timestamps(first: JsonObject, second: JsonObject) -> bool:
    """Return whether two objects are equal apart from the timestamps in managedFields."""
    if orjson.dumps(first) == orjson.dumps(second):
        return True
    return _without_timestamps(first) == _without_timestamps(second)


def _without_timestamps(body: JsonObject) -> JsonObject:
    metadata = dict(body["metadata"])
    metadata["managedFields"] = [
        {key: value for key, value in item.items() if key != "time"} for item in metadata.get("managedFields") or ()
    ]
    return {**body, "metadata": metadata}
