"""Recognizes the `hostPath` volumes that a pod can leave behind. Every other one may hold data.

`test/support/neighbour_pods.yaml` lists the volumes of common add-ons.
"""

import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_api.core.scheduling import SchedulingVolume

_WITHOUT_DATA: Final = re.compile(
    r"""
    # Files of the operating system that every node has.
      /etc/(localtime|timezone|machine-id|os-release)
    | (/usr/share/(zoneinfo|ca-certificates) | /etc/ssl/certs | (/usr)?/lib/modules) (/.+)?
    # The runtime directory of one service. The exceptions are for mounts, shared memory and devices.
    | (/var)?/run/(?!(media|mnt|mount|user|desktop|host|shm|udev|nvidia)(/|$)) [^/]+ (/containerd | /.*sockets?)?
    # Longhorn's socket, whatever the name of the kubelet's directory is.
    | .*/plugins/driver\.longhorn\.io
    | /var/lib/rook/(exporter | [^/]+/(log|crash))
    """,
    re.VERBOSE,
)
_IN_KUBELET_DIRECTORY: Final = re.compile(
    r"plugins(/(?!kubernetes\.io$)[^/]+)?|plugins_registry|device-plugins|pod-resources|pods"
)
"""Longer paths lead to a particular volume. CSI drivers mount all of `pods` or `plugins` only to serve other pods."""
_ROOK_DIRECTORIES: Final = {"ceph-daemons-sock-dir": "exporter", "rook-ceph-log": "log", "rook-ceph-crash": "crash"}
"""By volume name, because Rook's `dataDirHostPath` can be anywhere."""


def is_host_data(volume: SchedulingVolume) -> bool:
    """Return whether this is a `hostPath` volume that may hold data or devices."""
    if volume.host_path is None or volume.host_path.type == "Socket":
        return False
    parts = [part for part in volume.host_path.path.split("/") if part not in {"", "."}]
    if not parts or ".." in parts or parts[0] in {"dev", "sys"} or volume.host_path.type.endswith("Device"):
        return True
    path = "/" + "/".join(parts)
    return not (
        (path.endswith((".sock", ".socket")) and not volume.host_path.type.startswith("Directory"))
        or _WITHOUT_DATA.fullmatch(path)
        or _IN_KUBELET_DIRECTORY.fullmatch(path.partition("/kubelet/")[2])
        or _ROOK_DIRECTORIES.get(volume.name) == parts[-1]
    )
