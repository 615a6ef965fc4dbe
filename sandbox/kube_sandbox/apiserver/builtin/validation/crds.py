"""Defaulting and validation of CustomResourceDefinitions."""

from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery.status import (
    Cause,
    forbidden_field,
    go_value,
    invalid_value,
    required,
    unsupported_value,
)
from kube_sandbox.apiserver.builtin.validation.common import validate_dns_1035_label, validate_dns_subdomain
from kube_sandbox.apiserver.schema.cel import CelError, compile_expression

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apimachinery.types import JsonObject

# The legacy field path under which kube-apiserver reports schema errors if the CRD has only one version.
_SINGLE_SCHEMA_PATH = "spec.validation.openAPIV3Schema"
_TYPES = ("array", "boolean", "integer", "number", "object", "string")


def default_crd(body: JsonObject) -> None:
    """Default the names, the conversion strategy and `status.storedVersions` in place."""
    spec = body.setdefault("spec", {})
    names = spec.setdefault("names", {})
    kind = names.get("kind", "")
    names["singular"] = names.get("singular") or kind.lower()
    if kind:
        names["listKind"] = names.get("listKind") or f"{kind}List"
    spec.setdefault("conversion", {"strategy": "None"})
    status = body["status"]
    if not status["storedVersions"]:
        status["storedVersions"] = [item.get("name", "") for item in spec.get("versions") or [] if item.get("storage")]


def validate_crd(body: JsonObject) -> list[Cause]:
    """Validate the names, scope, versions and schemas of a CRD."""
    spec = body["spec"]
    names = spec["names"]
    problems = []
    expected = f"{names.get('plural', '')}.{spec.get('group', '')}"
    name = body["metadata"].get("name", "")
    if name and name != expected:
        problems.append(invalid_value("metadata.name", name, 'must be spec.names.plural+"."+spec.group'))
    problems += [required(f"spec.{key}") for key in ("group", "scope") if not spec.get(key)]
    problems += _validate_names(spec.get("group", ""), names)
    if spec.get("scope") not in {None, "", "Namespaced", "Cluster"}:
        problems.append(unsupported_value("spec.scope", spec["scope"], ["Cluster", "Namespaced"]))
    versions = spec.get("versions") or []
    if sum(bool(version.get("storage")) for version in versions) != 1:
        problems.append(
            invalid_value("spec.versions", len(versions), "must have exactly one version marked as storage version")
        )
        stored = body["status"].get("storedVersions") or []
        problems.append(invalid_value("status.storedVersions", stored, "must have exactly one stored version"))
    for index, version in enumerate(versions):
        name = version.get("name", "")
        problems += validate_dns_1035_label(f"spec.versions[{index}].name", name)
        if name and index == 0:
            # kube-apiserver copies the first version's name to the legacy `spec.version` and validates both.
            problems += validate_dns_1035_label("spec.version", name)
        schema = (version.get("schema") or {}).get("openAPIV3Schema")
        schema_path = _SINGLE_SCHEMA_PATH if len(versions) == 1 else f"spec.versions[{index}].schema.openAPIV3Schema"
        if schema is None:
            problems.append(required(f"spec.versions[{index}].schema.openAPIV3Schema", "schemas are required"))
        else:
            problems += _validate_schema(schema, schema_path, root=True)
    return problems


def _validate_names(group: str, names: JsonObject) -> Iterator[Cause]:
    if group:
        yield from validate_dns_subdomain("spec.group", group)
        if "." not in group:
            yield invalid_value("spec.group", group, "should be a domain with at least one dot")
    for key in ("plural", "singular", "kind", "listKind"):
        name = names.get(key, "")
        if not name:
            yield required(f"spec.names.{key}")
        else:
            yield from validate_dns_1035_label(
                f"spec.names.{key}", name.lower() if key in {"kind", "listKind"} else name
            )
    if names.get("kind") and names.get("kind") == names.get("listKind"):
        yield invalid_value("spec.names.listKind", names["listKind"], "kind and listKind may not be the same")


def _validate_schema(schema: JsonObject, path: str, *, root: bool = False) -> Iterator[Cause]:
    """Yield the reasons why a schema is not structural or has invalid CEL rules."""
    schema_type = schema.get("type", "")
    type_optional = schema.get("x-kubernetes-int-or-string") or schema.get("x-kubernetes-preserve-unknown-fields")
    if not schema_type and (root or not type_optional):
        if root:
            location = "at the root"
        elif "[" in path.rpartition(".")[2]:  # The path ends in properties[name].
            location = "for specified object fields"
        else:
            location = "for specified array items"
        yield required(f"{path}.type", f"must not be empty {location}")
    elif schema_type and schema_type not in _TYPES:
        yield unsupported_value(f"{path}.type", schema_type, _TYPES)
    if schema_type and root and schema_type != "object":
        yield invalid_value(f"{path}.type", schema_type, "must be object at the root")
    if schema.get("properties") and isinstance(schema.get("additionalProperties"), dict):
        yield forbidden_field(
            f"{path}.additionalProperties", "additionalProperties and properties are mutual exclusive"
        )
    if schema.get("additionalProperties") is False:
        yield forbidden_field(f"{path}.additionalProperties", "additionalProperties cannot be set to false")
    if schema.get("x-kubernetes-list-type") == "map" and not schema.get("x-kubernetes-list-map-keys"):
        yield required(f"{path}.x-kubernetes-list-map-keys", "must not be empty if x-kubernetes-list-type is map")
    for index, rule in enumerate(schema.get("x-kubernetes-validations") or []):
        yield from _validate_cel_rule(rule, f"{path}.x-kubernetes-validations[{index}]")
    for key, child in (schema.get("properties") or {}).items():
        if not (root and key in {"metadata", "apiVersion", "kind"}):
            yield from _validate_schema(child, f"{path}.properties[{key}]")
    items: Any = schema.get("items")
    if isinstance(items, dict):
        yield from _validate_schema(items, f"{path}.items")
    elif schema_type == "array":
        yield required(f"{path}.items", "must be specified")
    values: Any = schema.get("additionalProperties")
    if isinstance(values, dict):
        yield from _validate_schema(values, f"{path}.additionalProperties")


def _validate_cel_rule(rule: JsonObject, path: str) -> Iterator[Cause]:
    for key in ("rule", "messageExpression"):
        expression = rule.get(key, "")
        if not expression:
            if key == "rule":
                yield required(f"{path}.rule", "rule is not specified")
            continue
        try:
            compile_expression(expression)
        except CelError as error:
            first_line = str(error).partition("\n")[0]
            yield Cause(
                "FieldValueInvalid",
                f"Invalid value: {go_value(expression)}: compilation failed: {first_line}",
                f"{path}.{key}",
            )


def validate_crd_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    """Validate that an update keeps the group, scope, plural and kind of a CRD."""
    pairs = [(f"spec.{key}", body["spec"].get(key), old["spec"].get(key)) for key in ("group", "scope")]
    names, old_names = body["spec"]["names"], old["spec"]["names"]
    pairs += [(f"spec.names.{key}", names.get(key), old_names.get(key)) for key in ("plural", "kind")]
    return [invalid_value(field, new, "field is immutable") for field, new, previous in pairs if new != previous]
