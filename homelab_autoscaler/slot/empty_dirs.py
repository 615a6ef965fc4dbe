"""Recognizes the `emptyDir` volumes whose data an eviction would destroy. See docs/guides/wake-on-demand.md.

`test/support/neighbour_pods.yaml` lists the volumes of common add-ons.
"""

import posixpath
import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.slot.ignored_pods import is_ignored

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core.scheduling import PodManifest, SchedulingVolume, VolumeMount
    from homelab_api.v2alpha1 import Group

_SCRATCH_PATH: Final = re.compile(
    r"""
      (/var)?/(run|lock|logs?) (/.+)?
    | /dev/shm (/.+)?
    # A folder for temporary files or caches, such as /var/tmp, ~/.cache or /helm-cache.
    | .*/(\.?(tmp|temp|caches?) | [^/]+[-_]cache) (/.+)?
    # An application's log folder. Among the data of a database or of Kafka, a log is the data.
    | (?!/var/lib/ | .*/data/ | .*kafka) .*/logs?
    """,
    re.VERBOSE,
)
_FILLED_AT_START: Final = re.compile(
    r"""
      socket-dir:.*                                             # CSI controllers
    | nginx-config:.*                                           # Longhorn's UI
    | (rook-config|default-config-dir|ceph-daemon-data):.*      # Rook, except its monitors and OSDs
    | scratch-data:/controller                                  # CloudNativePG
    | istio-data:/var/lib/istio/data                            # Istio's sidecar
    """,
    re.VERBOSE,
)
"""`NAME:MOUNT_PATH` of the volumes that add-ons use only for sockets and generated files."""


def find_unmarked_volumes(pod: PodManifest) -> Iterator[SchedulingVolume]:
    """Yield the volumes that the pod's annotation `safe-to-evict-local-volumes` does not list."""
    listed = pod.metadata.annotations.get(names.ANNOTATION_SAFE_LOCAL_VOLUMES, "").split(",")
    marked = {name.strip() for name in listed}
    return (volume for volume in pod.spec.volumes if volume.name not in marked)


def find_data_volume(pod: PodManifest) -> str:
    """Return the name of an unmarked `emptyDir` volume on disk that any container mounts at a data path, or ""."""
    on_disk = [volume.name for volume in find_unmarked_volumes(pod) if volume.empty_dir and volume.empty_dir.is_on_disk]
    if on_disk and pod.metadata.unreadable_field is None:  # Otherwise, a mount may be missing.
        mounts = (mount for entry in (*pod.spec.containers, *pod.spec.init_containers) for mount in entry.volume_mounts)
        with_data = {mount.name for mount in mounts if mount.name in on_disk and not _is_scratch(mount)}
        on_disk = [name for name in on_disk if name in with_data]
    return next(iter(on_disk), "")


def describe_data(volume: str) -> tuple[str, str]:
    """Return the rest of a sentence about a pod with this data volume, and the fix as an imperative."""
    fix = (
        f"if that data may be lost, annotate the pod with {names.ANNOTATION_SAFE_TO_EVICT}=true. Otherwise, move the "
        "data to a PersistentVolumeClaim"
    )
    return f'has data in the emptyDir volume "{volume}"', fix


def why_eviction_loses_data(pod: PodManifest, group: Group | None) -> str:
    """Return a clause and its fix if the pod has data in an `emptyDir` whose loss no user has accepted, or ""."""
    is_accepted = pod.metadata.annotations.get(names.ANNOTATION_SAFE_TO_EVICT) == "true" or is_ignored(pod, group)
    volume = "" if is_accepted or pod.deleting or not pod.status.may_have_run else find_data_volume(pod)
    return volume and "it {}. Fix: {}".format(*describe_data(volume))


def _is_scratch(mount: VolumeMount) -> bool:
    path = posixpath.normpath("/" + mount.mount_path.lstrip("/"))
    return bool(_SCRATCH_PATH.fullmatch(path) or _FILLED_AT_START.fullmatch(f"{mount.name}:{path}"))
