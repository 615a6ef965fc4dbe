"""Builds a container's environment variables and rewrites mount paths to local paths."""

import base64
import re
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from kube_sandbox.apimachinery import objects
from kube_sandbox.apimachinery.types import JsonObject
from kube_sandbox.kubelet.runtime import NotReadyYetError

ConfigLookup = Callable[[str, str], Awaitable[JsonObject | None]]
"""Takes a kind (`Secret` or `ConfigMap`) and a name. Returns the object, or None if it does not exist."""

_VARIABLE_REFERENCE: Final = re.compile(r"\$\$|\$\(([A-Za-z_][A-Za-z0-9_.\-]*)\)")
_VARIABLE_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_.\-]*")


def expand_variables(text: str, values: Mapping[str, str]) -> str:
    """Replace `$(NAME)` with the variable's value and `$$` with `$`. Unknown references are left unchanged."""

    def replace(match: re.Match[str]) -> str:
        name = match.group(1)
        if name is None:
            return "$"
        return values.get(name, match.group(0))

    return _VARIABLE_REFERENCE.sub(replace, text)


class PathMap:
    """Rewrites a container's mount paths to the local paths of the files.

    A container runs as a local process, so nothing is really mounted. The paths in its command and environment are
    replaced instead.
    """

    def __init__(self, mounts: Mapping[str, str]) -> None:
        """Create the map from a mapping of mount path to local path."""
        # Match the longest path first, so that a nested mount wins.
        self._rules = [
            (re.compile(rf"(?<![\w.\-/]){re.escape(mount.rstrip('/'))}(?![\w.\-])"), local_path)
            for mount, local_path in sorted(mounts.items(), key=lambda item: -len(item[0]))
            if mount.rstrip("/")
        ]

    def rewrite(self, text: str) -> str:
        """Replace each mount path in the text, where it is a whole path or the leading directories of one."""
        for pattern, local_path in self._rules:
            # Pass a function, because `sub` would interpret backslashes in a replacement string.
            text = pattern.sub(lambda _, local_path=local_path: local_path, text)  # type: ignore[misc]
        return text


async def container_environment(
    pod: JsonObject, container: JsonObject, base: Mapping[str, str], lookup: ConfigLookup
) -> dict[str, str]:
    """Return a container's environment variables.

    Args:
        pod: The pod, for resolving field references.
        container: The container spec.
        base: Default variables. `envFrom` overrides them, and `env` overrides both.
        lookup: Gets Secrets and ConfigMaps.

    Raises:
        NotReadyYetError: A required Secret, ConfigMap or key is missing.
    """
    values = dict(base)
    for source in container.get("envFrom") or []:
        values |= await _resolve_env_from(source, lookup)
    for entry in container.get("env") or []:
        if "valueFrom" in entry:
            value = await _resolve_value_from(pod, entry, lookup)
            if value is not None:
                values[entry["name"]] = value
        else:
            values[entry["name"]] = expand_variables(str(entry.get("value") or ""), values)
    return values


async def _resolve_env_from(source: JsonObject, lookup: ConfigLookup) -> dict[str, str]:
    prefix = str(source.get("prefix") or "")
    for field, kind in (("secretRef", "Secret"), ("configMapRef", "ConfigMap")):
        reference = source.get(field)
        if reference is None:
            continue
        obj = await lookup(kind, reference["name"])
        if obj is None:
            if reference.get("optional"):
                return {}
            raise _not_found_error(kind, reference["name"])
        data = decoded_data(obj)
        return {
            prefix + key: value.decode(errors="replace") for key, value in data.items() if _VARIABLE_NAME.fullmatch(key)
        }
    return {}


async def _resolve_value_from(pod: JsonObject, entry: JsonObject, lookup: ConfigLookup) -> str | None:
    """Return the value of a `valueFrom` entry: None if an optional key is missing, "" for an unsupported source."""
    source = entry["valueFrom"]
    for field, kind in (("secretKeyRef", "Secret"), ("configMapKeyRef", "ConfigMap")):
        reference = source.get(field)
        if reference is None:
            continue
        obj = await lookup(kind, reference["name"])
        value = decoded_data(obj).get(reference["key"]) if obj is not None else None
        if value is not None:
            return value.decode(errors="replace")
        if reference.get("optional"):
            return None
        if obj is None:
            raise _not_found_error(kind, reference["name"])
        text = f"couldn't find key {reference['key']} in {kind} {objects.namespace(pod)}/{reference['name']}"
        raise NotReadyYetError(text, event="Failed", waiting="CreateContainerConfigError")
    if "fieldRef" in source:
        return field_value(pod, str(source["fieldRef"].get("fieldPath") or ""))
    return ""


def _not_found_error(kind: str, name: str) -> NotReadyYetError:
    label = {"Secret": "secret", "ConfigMap": "configmap"}[kind]
    return NotReadyYetError(f'{label} "{name}" not found', event="Failed", waiting="CreateContainerConfigError")


def decoded_data(obj: JsonObject) -> dict[str, bytes]:
    """Return the data of a Secret or ConfigMap as bytes by key."""
    if obj.get("kind") == "Secret":
        return {key: base64.b64decode(value or "") for key, value in (obj.get("data") or {}).items()}
    data = {key: str(value).encode() for key, value in (obj.get("data") or {}).items()}
    return data | {key: base64.b64decode(value or "") for key, value in (obj.get("binaryData") or {}).items()}


def field_value(pod: JsonObject, path: str) -> str:
    """Return the value of a downward API field, or an empty string for an unknown field."""
    match = re.fullmatch(r"metadata\.(labels|annotations)\['([^']+)'\]", path)
    if match is not None:
        source = objects.labels(pod) if match.group(1) == "labels" else objects.annotations(pod)
        return source.get(match.group(2), "")
    value: object = pod
    for part in path.split("."):
        value = value.get(part) if isinstance(value, dict) else None
    return str(value) if isinstance(value, str | int | float) else ""
