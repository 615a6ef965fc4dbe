"""Finds the Helm values that a standalone machine still needs, so that one `helm upgrade` can set them all."""

from contextlib import suppress
from ipaddress import IPv4Address
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core.apps import Deployment
from homelab_autoscaler.doctor.volumes import addresses_of
from homelab_autoscaler.install.lookup import operator_flag_values
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_autoscaler.slot.machine_addresses import parse_ip

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from homelab_autoscaler.cli.init.installation import Installation

ENABLE_WATCHER: Final = "wakeOnConnection.enabled=true"


def find_ipv4_address(host: str) -> str:
    """Return the IPv4 address of a host according to this computer's DNS, or "" if it has none."""
    addresses = [host] if parse_ip(host) else addresses_of(host)
    return min((address for address in addresses if isinstance(parse_ip(address), IPv4Address)), default="")


def missing_values(installation: Installation, hosts: Collection[str] = (), watched: Iterable[str] = ()) -> list[str]:
    """Return the values to set, as `NAME=VALUE`.

    Args:
        installation: The cluster.
        hosts: The hosts that the operator has rejected. Raises ForbiddenError if its Deployment may not be read.
        watched: The IP addresses of the machines that a connection should wake.
    """
    addresses = list(filter(None, watched))
    values = _allow(installation, hosts, addresses) if hosts else []
    with suppress(ForbiddenError):  # The slot's condition also reports what the watcher lacks.
        if addresses:
            values = values or _allow(installation, (), addresses)
            values += [] if installation.client.list(Deployment, names.WATCHER_NAMESPACE).items else [ENABLE_WATCHER]
    return values


def _allow(installation: Installation, hosts: Collection[str], addresses: Collection[str]) -> list[str]:
    current = list(operator_flag_values(installation.client, installation.operator_namespace, "--allowed-probe"))
    # The watcher resolves no names, so it needs the address even if the name is allowed.
    added = [*hosts, *(address for address in addresses if not AllowedProbes.parse(current).allows(address))]
    entries = ",".join(dict.fromkeys([*current, *added]))  # Helm replaces the whole list.
    return [f"'probes.allowed={{{entries}}}'"] if added else []


def explain_watcher(values: Collection[str]) -> str:
    """Return a sentence about the value that installs the watcher, or "" if it is not among `values`."""
    if ENABLE_WATCHER not in values:
        return ""
    return (
        f"To let a connection wake the machine, also install the watcher with {ENABLE_WATCHER}, or with the Kustomize "
        "component wake-on-connection. "
    )
