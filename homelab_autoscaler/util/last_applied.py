"""The annotation in which `kubectl apply` and `init` record the manifest that they have applied."""

import json
from contextlib import suppress
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject

LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"


def last_applied(obj: KubeObject) -> JsonObject:
    """Return the manifest that was last applied to the object, or {}."""
    with suppress(ValueError, RecursionError):
        if isinstance(body := json.loads(obj.metadata.annotations.get(LAST_APPLIED, "{}")), dict):
            return body
    return {}
