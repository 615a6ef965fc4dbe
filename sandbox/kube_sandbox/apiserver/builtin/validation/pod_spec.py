"""Validation of Pod specs and Pod templates."""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import Cause, duplicate, invalid_value, required, unsupported_value
from kube_sandbox.apiserver.builtin.validation.affinity import validate_node_affinity
from kube_sandbox.apiserver.builtin.validation.common import (
    validate_annotations,
    validate_dns_label,
    validate_dns_subdomain,
    validate_enum,
    validate_env_var_name,
    validate_label_value,
    validate_labels,
    validate_qualified_name,
)
from kube_sandbox.apiserver.builtin.validation.container_resources import validate_resource_requirements
from kube_sandbox.apiserver.builtin.validation.volumes import validate_volumes

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_RESTART_POLICIES = ("Always", "OnFailure", "Never")
_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_MAX_PORT = 65535
_MAX_SECONDS = 2**31 - 1


def validate_pod_template(template: JsonObject, path: str) -> list[Cause]:
    """Validate the defaulted Pod template of a Job or workload at the field path `path`."""
    metadata = template.get("metadata") or {}
    # kube-apiserver leaves `metadata` out of these two field paths.
    problems = validate_labels(f"{path}.labels", metadata.get("labels"))
    problems += validate_annotations(f"{path}.annotations", metadata.get("annotations"))
    return problems + validate_pod_spec(template.get("spec") or {}, f"{path}.spec")


def validate_pod_spec(spec: JsonObject, path: str) -> list[Cause]:
    """Validate a defaulted Pod spec at the field path `path`."""
    volume_names, problems = validate_volumes(spec, path)
    if not spec.get("containers"):
        problems.append(required(f"{path}.containers"))
    container_names: set[str] = set()
    for field in ("initContainers", "containers"):
        for index, container in enumerate(spec.get(field) or []):
            container_path, name = f"{path}.{field}[{index}]", container.get("name", "")
            problems += validate_dns_label(f"{container_path}.name", name)
            if name and name in container_names:
                problems.append(duplicate(f"{container_path}.name", name))
            container_names.add(name)
            problems += _validate_container(container, container_path, volume_names)
    problems += validate_enum(f"{path}.restartPolicy", spec.get("restartPolicy"), _RESTART_POLICIES)
    problems += validate_labels(f"{path}.nodeSelector", spec.get("nodeSelector"))
    problems += validate_node_affinity(
        (spec.get("affinity") or {}).get("nodeAffinity"), f"{path}.affinity.nodeAffinity"
    )
    for index, toleration in enumerate(spec.get("tolerations") or []):
        problems += _validate_toleration(toleration, f"{path}.tolerations[{index}]")
    grace = spec.get("terminationGracePeriodSeconds")
    if grace is not None and grace < 0:
        problems.append(
            invalid_value(f"{path}.terminationGracePeriodSeconds", grace, "must be greater than or equal to 0")
        )
    deadline = spec.get("activeDeadlineSeconds")
    if deadline is not None and not 1 <= deadline <= _MAX_SECONDS:
        problems.append(
            invalid_value(f"{path}.activeDeadlineSeconds", deadline, f"must be between 1 and {_MAX_SECONDS}, inclusive")
        )
    for field in ("nodeName", "serviceAccountName", "priorityClassName"):
        if spec.get(field):
            problems += validate_dns_subdomain(f"{path}.{field}", spec[field])
    return problems


def _validate_container(container: JsonObject, container_path: str, volume_names: set[str]) -> list[Cause]:
    problems = []
    if not container.get("image"):
        problems.append(required(f"{container_path}.image"))
    for index, variable in enumerate(container.get("env") or []):
        problems += validate_env_var_name(f"{container_path}.env[{index}].name", variable.get("name", ""))
    for index, port in enumerate(container.get("ports") or []):
        number = port.get("containerPort", 0)
        if not number:
            problems.append(required(f"{container_path}.ports[{index}].containerPort"))
        elif not 1 <= number <= _MAX_PORT:
            message = f"must be between 1 and {_MAX_PORT}, inclusive"
            problems.append(invalid_value(f"{container_path}.ports[{index}].containerPort", number, message))
    mount_paths: set[str] = set()
    for index, mount in enumerate(container.get("volumeMounts") or []):
        item_path = f"{container_path}.volumeMounts[{index}]"
        name = mount.get("name", "")
        mount_path = mount.get("mountPath", "")
        if not name:
            problems.append(required(f"{item_path}.name"))
        if name not in volume_names:
            problems.append(Cause("FieldValueNotFound", f'Not found: "{name}"', f"{item_path}.name"))
        if not mount_path:
            problems.append(required(f"{item_path}.mountPath"))
        if mount_path in mount_paths:
            problems.append(invalid_value(f"{item_path}.mountPath", mount_path, "must be unique"))
        mount_paths.add(mount_path)
    problems += validate_enum(
        f"{container_path}.imagePullPolicy", container.get("imagePullPolicy"), ("Always", "IfNotPresent", "Never")
    )
    return problems + validate_resource_requirements(container.get("resources") or {}, f"{container_path}.resources")


def _validate_toleration(toleration: JsonObject, path: str) -> list[Cause]:
    problems = []
    key, operator, value = toleration.get("key", ""), toleration.get("operator", ""), toleration.get("value", "")
    if key:
        problems += validate_qualified_name(f"{path}.key", key)
    elif operator != "Exists":
        problems.append(
            invalid_value(f"{path}.operator", operator, "operator must be Exists when `key` is empty, which means "
                          '"match all values and all keys"')
        )  # fmt: skip
    effect = toleration.get("effect", "")
    if toleration.get("tolerationSeconds") is not None and effect != "NoExecute":
        problems.append(
            invalid_value(f"{path}.effect", effect, "effect must be 'NoExecute' when `tolerationSeconds` is set")
        )
    # kube-apiserver reports an invalid `value` under the path of `operator`.
    if operator in {"", "Equal"}:
        problems += validate_label_value(f"{path}.operator", value)
    elif operator == "Exists":
        if value:
            problems.append(invalid_value(f"{path}.operator", value, "value must be empty when `operator` is 'Exists'"))
    else:
        # Lt and Gt are behind a feature gate that is off by default. kube-apiserver rejects them, yet its error
        # lists them as supported.
        supported = ("Equal", "Exists", "Lt", "Gt") if operator in {"Lt", "Gt"} else ("Equal", "Exists")
        problems.append(unsupported_value(f"{path}.operator", operator, supported))
    if effect and effect not in _EFFECTS:
        problems.append(unsupported_value(f"{path}.effect", effect, _EFFECTS))
    return problems
