"""Materializes a pod's volumes as local directories."""

import shutil
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects
from kube_sandbox.kubelet.runtime import NotReadyYetError, StartError
from kube_sandbox.podrunner.environment import ConfigLookup, decoded_data

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_DEFAULT_MODE: Final = 0o644
_OWNER_ONLY: Final = 0o700


async def create_volumes(pod: JsonObject, directory: Path, lookup: ConfigLookup) -> None:
    """Write a pod's Secret and ConfigMap volumes and create its emptyDir volumes.

    Only the sandbox's user can read the files, and they are executable if their mode allows it. A running container
    does not see later changes to a Secret or ConfigMap.

    Args:
        pod: The pod.
        directory: Each volume is written to `<directory>/<volume name>/`.
        lookup: Gets Secrets and ConfigMaps.

    Raises:
        NotReadyYetError: A required Secret, ConfigMap or key is missing.
        StartError: The pod has an unsupported volume type.
    """
    for volume in objects.spec(pod).get("volumes") or []:
        target = directory / volume["name"]
        target.mkdir(parents=True, exist_ok=True)
        if "secret" in volume:
            source = volume["secret"]
            obj = await lookup("Secret", source.get("secretName") or "")
            _write_volume(volume["name"], f'secret "{source.get("secretName")}"', obj, source, target)
        elif "configMap" in volume:
            source = volume["configMap"]
            obj = await lookup("ConfigMap", source.get("name") or "")
            _write_volume(volume["name"], f'configmap "{source.get("name")}"', obj, source, target)
        elif "emptyDir" not in volume and set(volume) != {"name"}:  # A volume without a source is an emptyDir.
            kind = next(key for key in volume if key != "name")
            text = f'volume "{volume["name"]}" is a {kind}: only secret, configMap and emptyDir volumes are supported'
            raise StartError(text, reason="UnsupportedVolume")


def _write_volume(
    volume_name: str, obj_description: str, obj: JsonObject | None, source: JsonObject, target: Path
) -> None:
    """Write the keys of a Secret or ConfigMap as files in the directory `target`.

    `source` is the volume's `secret` or `configMap` field. `obj` is the object that it names, or None if that object
    does not exist.
    """
    optional = bool(source.get("optional"))
    if obj is None:
        if optional:
            return
        raise NotReadyYetError(f'MountVolume.SetUp failed for volume "{volume_name}" : {obj_description} not found')
    data = decoded_data(obj)
    mode = int(source.get("defaultMode") or _DEFAULT_MODE)
    items = source.get("items") or [{"key": key, "path": key} for key in sorted(data)]
    for item in items:
        if item["key"] not in data:
            if optional:
                continue
            text = f'MountVolume.SetUp failed for volume "{volume_name}" : references non-existent key: {item["key"]}'
            raise NotReadyYetError(text)
        path = target / _safe_relative_path(item["path"])
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.touch(mode=0o600)
        path.write_bytes(data[item["key"]])
        # Drop the permissions of the group and others, and keep the file readable for its owner.
        path.chmod(int(item.get("mode") or mode) & _OWNER_ONLY | 0o400)


def _safe_relative_path(path: str) -> PurePosixPath:
    """Validate that a path is relative and has no `..`, so that a volume cannot write outside its directory."""
    relative = PurePosixPath(path)
    if relative.is_absolute() or ".." in relative.parts:
        raise StartError(f'volume path "{path}" must be relative and must not contain ".."', reason="InvalidVolumePath")
    return relative


def mount_volumes(container: JsonObject, volumes: Path, root: Path) -> dict[str, str]:
    """Symlink a container's volumes at their mount paths under a root directory.

    Args:
        container: The container.
        volumes: The directory that `create_volumes` has filled.
        root: The directory that stands in for the container's `/`.

    Returns:
        The local path for each mount path.

    Raises:
        StartError: A mount refers to a volume that the pod does not have.
    """
    mounts: dict[str, str] = {}
    for entry in container.get("volumeMounts") or []:
        source = volumes / entry["name"]
        if not source.is_dir():
            raise StartError(
                f'volumeMount "{entry["name"]}" does not match a volume of the pod', reason="InvalidVolumeMount"
            )
        if entry.get("subPath"):
            source /= _safe_relative_path(entry["subPath"])
        link = root / _safe_relative_path(str(entry["mountPath"]).lstrip("/"))
        link.parent.mkdir(parents=True, exist_ok=True)
        if link.is_symlink():
            link.unlink()
        elif link.is_dir():
            shutil.rmtree(link)
        link.symlink_to(source)
        mounts[entry["mountPath"]] = str(link)
    return mounts
