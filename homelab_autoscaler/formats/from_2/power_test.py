"""Converts the digest of a passed power test. Formats 1 and 2 hashed all of `spec.power`, with its defaults."""

import hashlib
import json
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.formats.startup_digest import startup_digest
from homelab_autoscaler.formats.stored import annotations_of, with_annotations

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

_ANNOTATION: Final = "infra.homecluster.dev/power-test-passed"
_PLACEMENT: Final = {"timeoutSeconds": 300, "nodeSelector": {}, "tolerations": []}
_CONTAINER: Final[JsonObject] = {"command": [], "args": [], "env": [], "volumes": []}


def convert_passed_test(slot: JsonObject) -> JsonObject:
    """Return the slot with the digest of its startup settings, if it has passed a test with its current `spec.power`.

    Any other digest stays, and counts as no test, as it did before. It does not show which setting has changed.
    """
    spec = slot["spec"]
    if annotations_of(slot).get(_ANNOTATION) != _old_digest(spec.get("power")):
        return slot
    digest = startup_digest(spec.get("power"), spec.get("startupPodSpec"))
    return with_annotations(slot, {_ANNOTATION: digest})


def _old_digest(power: JsonObject | None) -> str:
    if power is not None:
        power = power | {key: _operation(power[key]) for key in ("startup", "shutdown") if key in power}
    return hashlib.sha256(json.dumps(power, sort_keys=True).encode()).hexdigest()[:16]


def _operation(stored: JsonObject) -> JsonObject:
    filled = _PLACEMENT | stored | {key: _container(stored[key]) for key in ("before", "after") if key in stored}
    if "sequence" in stored:
        filled["sequence"] = [{"thenWaitSeconds": 0} | step for step in stored["sequence"]]
    return filled


def _container(stored: JsonObject) -> JsonObject:
    return _CONTAINER | stored | {"env": [{"value": ""} | variable for variable in stored.get("env", ())]}
