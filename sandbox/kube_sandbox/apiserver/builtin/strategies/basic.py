"""Strategies for Namespaces, ConfigMaps, Secrets, ServiceAccounts, Leases, PriorityClasses and CRDs.

A strategy holds the defaulting and validation of one kind, like a REST strategy in k8s.io/apiserver.
"""

import base64
import re
from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery.status import Cause, forbidden_field, invalid_value, required
from kube_sandbox.apiserver.builtin.validation.crds import default_crd, validate_crd, validate_crd_update
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_DATA_KEY = re.compile(r"[-._a-zA-Z0-9]+")
_DATA_KEY_MESSAGE = (
    "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or "
    "'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
)
_MAX_DATA_BYTES = 1024 * 1024
_REQUIRED_SECRET_KEYS = {
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
}


def _prepare_namespace(body: JsonObject) -> None:
    body["spec"] = {"finalizers": ["kubernetes"]}
    body["status"] = {"phase": "Active"}
    _label_namespace(body)


def _label_namespace(body: JsonObject) -> None:
    metadata = body["metadata"]
    metadata.setdefault("labels", {})["kubernetes.io/metadata.name"] = metadata.get("name", "")


def _prepare_namespace_update(body: JsonObject, old: JsonObject) -> None:
    # spec.finalizers belongs to the namespace controller and can only be changed through /finalize.
    body["spec"] = old.get("spec") or {}
    body.setdefault("status", {}).setdefault("phase", "Active")
    _label_namespace(body)


NAMESPACE = Strategy(
    name_rule="label", returns_deleted=True, prepare_create=_prepare_namespace, prepare_update=_prepare_namespace_update
)


def _validate_data(body: JsonObject, *fields: str) -> list[Cause]:
    """Validate the keys and total size of the maps in `fields`. A key of the first map must not be in another."""
    problems = []
    size = 0
    for field in fields:
        for key, value in (body.get(field) or {}).items():
            size += len(value)
            if not _DATA_KEY.fullmatch(key) or len(key) > 253:
                problems.append(invalid_value(f"{field}[{key}]", key, _DATA_KEY_MESSAGE))
            elif field != fields[0] and key in (body.get(fields[0]) or {}):
                problems.append(invalid_value(f"{fields[0]}[{key}]", key, "duplicate of key present in " + field))
    if size > _MAX_DATA_BYTES:
        problems.append(Cause("FieldValueTooLong", f"Too long: may not be more than {_MAX_DATA_BYTES} bytes", ""))
    return problems


def _validate_immutable(body: JsonObject, old: JsonObject, *fields: str) -> list[Cause]:
    if not old.get("immutable"):
        return []
    message = "field is immutable when `immutable` is set"
    problems = [] if body.get("immutable") else [forbidden_field("immutable", message)]
    return problems + [
        forbidden_field(field, message) for field in fields if (body.get(field) or {}) != (old.get(field) or {})
    ]


CONFIG_MAP = Strategy(
    validate=lambda body: _validate_data(body, "data", "binaryData"),
    validate_update=lambda body, old: _validate_immutable(body, old, "data", "binaryData"),
)


def _default_secret(body: JsonObject) -> None:
    body.setdefault("type", "Opaque")
    for key, value in (body.pop("stringData", None) or {}).items():
        body.setdefault("data", {})[key] = base64.b64encode(value.encode()).decode()


def _validate_secret(body: JsonObject) -> list[Cause]:
    data = body.get("data") or {}
    problems = _validate_data(body, "data")
    problems += [
        required(f"data[{key}]") for key in _REQUIRED_SECRET_KEYS.get(body.get("type", ""), ()) if key not in data
    ]
    return problems


def _validate_secret_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    problems = []
    if body.get("type") != old.get("type"):
        problems.append(invalid_value("type", body.get("type"), "field is immutable"))
    return problems + _validate_immutable(body, old, "data")


SECRET = Strategy(default=_default_secret, validate=_validate_secret, validate_update=_validate_secret_update)
SERVICE_ACCOUNT = Strategy(returns_deleted=True)


def _validate_lease(body: JsonObject) -> list[Cause]:
    spec: JsonObject = body.get("spec") or {}
    problems = []
    duration: Any = spec.get("leaseDurationSeconds")
    if duration is not None and duration <= 0:
        problems.append(invalid_value("spec.leaseDurationSeconds", duration, "must be greater than 0"))
    transitions: Any = spec.get("leaseTransitions")
    if transitions is not None and transitions < 0:
        problems.append(invalid_value("spec.leaseTransitions", transitions, "must be greater than or equal to 0"))
    return problems


LEASE = Strategy(unconditional_update=False, create_on_update=True, validate=_validate_lease)


def _default_priority_class(body: JsonObject) -> None:
    body.setdefault("preemptionPolicy", "PreemptLowerPriority")


PRIORITY_CLASS = Strategy(tracks_generation=True, default=_default_priority_class)


CUSTOM_RESOURCE_DEFINITION = Strategy(
    qualified_finalizers=False,
    tracks_generation=True,
    unconditional_update=False,
    default=default_crd,
    validate=validate_crd,
    validate_update=validate_crd_update,
)
