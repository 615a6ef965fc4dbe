"""Chooses the ports that the operator probes if `--address` names none."""

from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.cli.init.machine import find_ipv4_address
from homelab_autoscaler.cli.init.ssh_limit import SSH_PORT
from homelab_autoscaler.cli.init.wake_ports import COMMON_PORTS, find_open_ports

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1.probe import ProbeStatus

_SYSTEM: Final = ("Proxmox", "DSM", "HTTPS", "HTTP")
"""A system's own web UI also responds while its shares or apps are stopped."""
_SHARES: Final = ("NFS", "SMB")
"""NFS comes first, because Unraid starts Samba even if its array is stopped."""


def choose_probe(host: str, probe_from_cluster: Callable[[JsonObject], ProbeStatus]) -> tuple[JsonObject, ProbeStatus]:
    """Return a `spec.probe` and its result. It probes SSH only as a last resort, because firewalls limit that.

    This computer finds the open ports. The operator confirms them, because a firewall can treat the two differently.
    """
    services = {port: name for port, name in COMMON_PORTS.items() if name != "SSH"}
    found = sorted(find_open_ports(find_ipv4_address(host) or host, services.keys()))
    system = [port for name in _SYSTEM for port in found if services[port] == name]
    shares = [port for name in _SHARES for port in found if services[port] == name]
    for port in dict.fromkeys([*system, *shares, *found]):
        probe = _tcp_probe(host, port)
        if not (status := probe_from_cluster(probe)).state.is_up:
            continue
        with_shares = (probe | {"readiness": _tcp_probe(host, share)} for share in shares if port in system)
        return next((one for one in with_shares if probe_from_cluster(one).state is ProbeState.READY), probe), status
    probe = _tcp_probe(host, SSH_PORT)
    return probe, probe_from_cluster(probe)


def _tcp_probe(host: str, port: int) -> JsonObject:
    return {"tcpSocket": {"host": host, "port": port}}
