"""Strategy for Nodes."""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import Cause, forbidden_field
from kube_sandbox.apiserver.builtin.validation.common import (
    validate_enum,
    validate_label_value,
    validate_qualified_name,
)
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
NOT_READY_TAINT = {"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}


def _prepare_create(body: JsonObject) -> None:
    """Add the not-ready taint to a new Node, as the TaintNodesByCondition admission plugin does."""
    taints = body.setdefault("spec", {}).setdefault("taints", [])
    if not any(item.get("key") == NOT_READY_TAINT["key"] and item.get("effect") == "NoSchedule" for item in taints):
        taints.append(dict(NOT_READY_TAINT))


def _default(body: JsonObject) -> None:
    status = body.setdefault("status", {})
    # Allocatable defaults to capacity.
    if status.get("capacity") and not status.get("allocatable"):
        status["allocatable"] = dict(status["capacity"])


def _validate(body: JsonObject) -> list[Cause]:
    problems = []
    seen = []
    for index, taint in enumerate((body.get("spec") or {}).get("taints") or []):
        # kube-apiserver reports these errors twice, and under metadata.taints instead of spec.taints.
        path = f"metadata.taints[{index}]"
        taint_problems = validate_qualified_name(f"{path}.key", taint.get("key", ""))
        taint_problems += validate_label_value(f"{path}.value", taint.get("value", ""))
        taint_problems += validate_enum(f"{path}.effect", taint.get("effect"), _EFFECTS)
        problems += [*taint_problems, *taint_problems]
        identity = (taint.get("key"), taint.get("effect"))
        if identity in seen:
            value = (
                f'{{"Key":"{taint.get("key", "")}","Value":"{taint.get("value", "")}",'
                f'"Effect":"{taint.get("effect", "")}","TimeAdded":null}}'
            )
            message = f"Duplicate value: {value}: taints must be unique by key and effect pair"
            problems += [Cause("FieldValueDuplicate", message, path)] * 2
        seen.append(identity)
    return problems


def _validate_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    old_provider_id = (old.get("spec") or {}).get("providerID")
    if old_provider_id and (body.get("spec") or {}).get("providerID") != old_provider_id:
        return [forbidden_field("spec.providerID", 'node updates may not change providerID except from "" to valid')]
    return []


NODE = Strategy(
    keeps_status_on_create=True,
    default=_default,
    prepare_create=_prepare_create,
    validate=_validate,
    validate_update=_validate_update,
)
