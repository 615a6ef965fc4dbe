"""Finds the servers of a network volume, each as a `canonical_host`. See docs/design/standalone-machines.md."""

import re
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.slot.machine_addresses import canonical_host, parse_ip

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core.scheduling import SchedulingVolume
    from homelab_api.core.storage import PersistentVolumeSpec

_LOGIN: Final = re.compile(r"(?<![^/])[^/]*@")
_URL_AUTHORITY: Final = re.compile(r"""(?:^|[:,\s"'])//+([^/?,\s]*)""")
_HOST_AND_PORT: Final = re.compile(r"([\w.:-]+)(?:%\w+)?")
_NOT_A_HOST: Final = re.compile(r"\d*|tcp|rdma")
"""An iSCSI portal can end with a group number, and `transport` can be only a protocol."""
_MAX_VALUE_LENGTH: Final = 1024
_MAX_HOST_LENGTH: Final = 254
_MAX_SERVERS: Final = 32


def servers_of_volume(volume: SchedulingVolume | PersistentVolumeSpec) -> list[str]:
    """Return the servers of a pod's inline volume or of a PersistentVolume's spec. Other storage has none."""
    if volume.nfs is not None:
        return servers_in([volume.nfs.server])
    if volume.iscsi is not None:
        return servers_in([volume.iscsi.target_portal, *volume.iscsi.portals])
    return servers_in(volume.csi.volume_attributes.values()) if volume.csi else []


def servers_in(values: Iterable[str]) -> list[str]:
    """Return the hosts in values such as `host:port`, `[::1]:port`, `//host/share`, URLs, and lists of these."""
    return list(dict.fromkeys(host for value in values for host in _hosts(value[:_MAX_VALUE_LENGTH])))[:_MAX_SERVERS]


@lru_cache(maxsize=256)
def _hosts(value: str) -> tuple[str, ...]:
    text = _LOGIN.sub("", value.replace("\\", "/"))  # An SMB address may use backslashes.
    entries = _HOST_AND_PORT.findall(",".join(_URL_AUTHORITY.findall(text)) or text.partition("/")[0])
    hosts = (entry if parse_ip(entry) else entry.rsplit(":", 1)[0] for entry in entries)
    return tuple(canonical_host(host[:_MAX_HOST_LENGTH]) for host in hosts if not _NOT_A_HOST.fullmatch(host))
