"""The changes that `init` makes to pools and slots that are already in the cluster."""

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.util.last_applied import LAST_APPLIED

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.installation import Installation


@dataclass(frozen=True)
class Change[T: (Group, Node)]:
    """A merge patch for an object, and the result that the API server predicts."""

    current: T
    patch: JsonObject
    result: T

    @classmethod
    def preview(cls, installation: Installation, current: T, patch: JsonObject) -> Change[T]:
        """Try the patch in a dry run. Raises UsageError if the API server would reject it."""
        kind, client = type(current), installation.as_kubectl
        if not patch:
            return cls(current, patch, current)
        current = client.get(kind, current.name, current.namespace)  # The operator may have written since the start.
        with installation.reporting_invalid(current.name):
            result = client.patch(kind, current.name, current.namespace, MergePatch(patch), dry_run=True)
        return cls(current, patch, result)

    def differences(self) -> list[str]:
        """Return a line for each field that changes."""
        before, after = (_settings(obj, self.patch) for obj in (self.current, self.result))
        return list(describe_differences(before, after))

    def apply(self, installation: Installation) -> None:
        """Send the patch."""
        current = self.current
        installation.as_kubectl.patch(type(current), current.name, current.namespace, MergePatch(self.patch))


def describe_differences(before: JsonObject, after: JsonObject, prefix: str = "") -> Iterator[str]:
    """Yield `  PATH: OLD -> NEW` for each field that differs."""
    for key in before | after:
        old, new = before.get(key), after.get(key)
        if isinstance(old, dict) and isinstance(new, dict):
            yield from describe_differences(old, new, f"{prefix}{key}.")
        elif old != new:
            yield f"  {prefix}{key}: {_format(old)} -> {_format(new)}"


def _settings(obj: Group | Node, patch: JsonObject) -> JsonObject:
    keys = patch.get("metadata", {}).get("annotations", {}).keys() - {LAST_APPLIED}
    annotations = {key: value for key, value in obj.metadata.annotations.items() if key in keys}
    return {"metadata": {"labels": obj.metadata.labels, "annotations": annotations}, "spec": obj.spec.to_json()}


def _format(value: object) -> str:
    return "not set" if value is None else value if isinstance(value, str) else json.dumps(value)
