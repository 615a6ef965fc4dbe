"""Validation of the volumes in Pods and Pod templates."""

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery.status import Cause, duplicate, forbidden_field, invalid_value, required
from kube_sandbox.apiserver.builtin.validation.common import validate_dns_label

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_FILE_MODES: Final = range(0o1000)
_MIN_TOKEN_SECONDS: Final = 600
_MAX_TOKEN_SECONDS: Final = 1 << 32
_PROJECTION_SOURCES: Final = (
    "secret",
    "configMap",
    "downwardAPI",
    "serviceAccountToken",
    "clusterTrustBundle",
    "podCertificate",
)


def validate_volumes(spec: JsonObject, path: str) -> tuple[set[str], list[Cause]]:
    """Validate the volumes of the Pod spec at the field path `path`.

    Returns:
        The names of the valid volumes, which mounts may refer to, and the errors of the other volumes.
    """
    names: set[str] = set()
    problems: list[Cause] = []
    for index, volume in enumerate(spec.get("volumes") or []):
        volume_path, name = f"{path}.volumes[{index}]", volume.get("name", "")
        volume_errors = _validate_volume_source(volume, volume_path) + validate_dns_label(f"{volume_path}.name", name)
        if name in names:
            volume_errors.append(duplicate(f"{volume_path}.name", name))
        if not volume_errors:
            # As in kube-apiserver, a mount of an invalid volume is reported as "Not found".
            names.add(name)
        problems += volume_errors
    return names, problems


def _validate_volume_source(volume: JsonObject, path: str) -> list[Cause]:
    problems: list[Cause] = []
    for kind, key in (("secret", "secretName"), ("configMap", "name")):
        source = volume.get(kind)
        if isinstance(source, dict):
            if not source.get(key):
                problems.append(required(f"{path}.{kind}.{key}"))
            problems += _validate_default_mode(source, f"{path}.{kind}")
    projected = volume.get("projected")
    if isinstance(projected, dict):
        problems += _validate_default_mode(projected, f"{path}.projected")
        for index, source in enumerate(projected.get("sources") or []):
            problems += _validate_projection(source, f"{path}.projected", index)
    return problems


def _validate_default_mode(source: JsonObject, path: str) -> list[Cause]:
    mode = source.get("defaultMode")
    if mode is None or mode in _FILE_MODES:
        return []
    message = "must be a number between 0 and 0777 (octal), both inclusive"
    return [invalid_value(f"{path}.defaultMode", mode, message)]


def _validate_projection(source: JsonObject, path: str, index: int) -> list[Cause]:
    source_path = f"{path}.sources[{index}]"
    problems = [
        required(f"{source_path}.{kind}.name")
        for kind in ("secret", "configMap")
        if isinstance(source.get(kind), dict) and not source[kind].get("name")
    ]
    token = source.get("serviceAccountToken")
    if isinstance(token, dict):
        problems += _validate_token_projection(token, path, f"{source_path}.serviceAccountToken")
    if sum(isinstance(source.get(kind), dict) for kind in _PROJECTION_SOURCES) > 1:
        problems.append(forbidden_field(source_path, "may not specify more than 1 volume type per source"))
    return problems


def _validate_token_projection(token: JsonObject, projected_path: str, token_path: str) -> list[Cause]:
    """Validate a serviceAccountToken source.

    As in kube-apiserver, errors in its `path` are reported under `projected_path` instead of `token_path`.
    """
    problems: list[Cause] = []
    seconds, path = token.get("expirationSeconds", 0), token.get("path", "")
    if seconds < _MIN_TOKEN_SECONDS:
        problems.append(
            invalid_value(f"{token_path}.expirationSeconds", seconds, "may not specify a duration less than 10 minutes")
        )
    if seconds > _MAX_TOKEN_SECONDS:
        problems.append(
            invalid_value(
                f"{token_path}.expirationSeconds", seconds, "may not specify a duration larger than 2^32 seconds"
            )
        )
    if not path:
        problems.append(required(f"{projected_path}.path"))
    elif path.startswith("/"):
        problems.append(invalid_value(f"{projected_path}.path", path, "must be a relative path"))
    elif ".." in path.split("/"):
        problems.append(invalid_value(f"{projected_path}.path", path, "must not contain '..'"))
    elif path.startswith(".."):
        problems.append(invalid_value(f"{projected_path}.path", path, "must not start with '..'"))
    return problems
