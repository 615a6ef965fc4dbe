"""Finds the server of an NFS or SMB volume. Each function returns a `canonical_host`, or "" for other storage."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.slot.machine_addresses import canonical_host

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.core.storage import NetworkVolume

_SERVER_KEYS: Final = {"nfs.csi.k8s.io": "server", "smb.csi.k8s.io": "source"}
"""See docs/driver-parameters.md in https://github.com/kubernetes-csi/csi-driver-nfs and csi-driver-smb."""
_MAX_HOST_LENGTH: Final = 254


def server_of(volume: NetworkVolume) -> str:
    """Return the server of a pod's inline volume or of a PersistentVolume's spec."""
    if volume.nfs is not None:
        return _host(volume.nfs.server)
    return csi_server(volume.csi.driver, volume.csi.volume_attributes) if volume.csi else ""


def csi_server(driver: str, parameters: Mapping[str, str]) -> str:
    """Return the server in a volume's attributes or a StorageClass's parameters. The drivers ignore a key's case."""
    return next((_host(value) for key, value in parameters.items() if key.lower() == _SERVER_KEYS.get(driver)), "")


def _host(address: str) -> str:
    """Return the host of `host` or `//host/share`. An SMB address may use backslashes."""
    return sys.intern(canonical_host(address.replace("\\", "/").lstrip("/").partition("/")[0][:_MAX_HOST_LENGTH]))
