"""Finds a machine's SSH host key and MAC address. Nothing here changes a power state."""

import secrets
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.names import LABEL_HOSTNAME
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.errors import MissingLibraryError
from homelab_autoscaler.cli.power_probe import probe_devices
from homelab_autoscaler.lifecycle.probes import MAC_PROBE_PREFIX
from homelab_autoscaler.power.replies import describe_error
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.util.mappings import merge

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import ModuleType

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.installation import Installation
    from homelab_autoscaler.cli.init.machine import Machine
    from homelab_autoscaler.cli.init.ssh_limit import SshLimit

POLL_INTERVAL: Final = 0.5


class DiscoveryError(Exception):
    """A value could not be discovered, so the user has to supply it. The message gives the reason."""


def import_asyncssh() -> ModuleType:
    """Return the optional SSH library, or raise CommandError if it is not installed."""
    try:
        import asyncssh  # noqa: PLC0415 - optional dependency
    except ModuleNotFoundError as error:
        raise MissingLibraryError(error) from error
    return asyncssh


def host_key(limit: SshLimit, host: str, port: int, scope: str = "ssh") -> str:
    """Return the public key of an SSH server. Raises DiscoveryError, which suggests flags for `scope`."""
    asyncssh = import_asyncssh()
    from homelab_autoscaler.power.drivers.ssh import fetch_host_key  # noqa: PLC0415 - needs asyncssh

    limit.reserve(host, port)
    try:
        return fetch_host_key(host, port)
    except (OSError, ValueError, OverflowError, asyncssh.Error) as error:
        raise DiscoveryError(
            f"this computer cannot reach an SSH server at {host}:{port} ({describe_error(error)}). Start the "
            f"server, use --set {scope}.host or --set {scope}.port, or copy /etc/ssh/ssh_host_ed25519_key.pub from "
            "the machine"
        ) from error


def lookup_slot(machine: Machine, wake_on_lan: JsonObject, sender: CoreNode | None = None) -> JsonObject:
    """Return a temporary slot with which the operator looks up the machine's MAC address.

    The real slot cannot be used, because with a wrong MAC address it could be powered off and never wake again. This
    slot is alone in a pool of size 0, and neither its node nor its shutdown host exists.
    """
    unique = secrets.token_bytes(3)  # No two slots may have the same MAC address or host.
    startup: JsonObject = {"wakeOnLan": {**wake_on_lan, "mac": f"02:00:00:{unique.hex(':')}"}}
    if sender is not None and LABEL_HOSTNAME in sender.metadata.labels:
        startup["nodeSelector"] = {LABEL_HOSTNAME: sender.metadata.labels[LABEL_HOSTNAME]}
    name = f"mac-lookup-{unique.hex()}"
    return {
        "metadata": {
            "name": name,
            "labels": {names.LABEL_GROUP: name},
            "annotations": {names.ANNOTATION_LAST_ADDRESS: machine.ip},
        },
        "spec": {
            "kubernetesNodeName": f"{name}.invalid",
            "power": {"startup": startup, "shutdown": {"talos": {"node": f"{name}.invalid", "secretName": "unused"}}},
        },
    }


def mac_address(installation: Installation, machine: Machine, wake_on_lan: JsonObject) -> str:
    """Return the machine's MAC address, as seen from a node that will send the wake packets. Raises DiscoveryError."""
    hint = "`ip link` on the machine shows the address"
    if not machine.ip:
        raise DiscoveryError(f"the node has no IP address. {hint}")
    # A node cannot look up its own address, so the Job must not run on the machine.
    others = [other for other in installation.nodes.values() if other.name != machine.name]
    lan = wake_on_lan.get("lan", "true")
    senders = [other for other in others if other.metadata.labels.get(names.LABEL_LAN) == lan]
    senders += [other for other in others if other.name in installation.operator_nodes]
    body = lookup_slot(machine, wake_on_lan, next(iter(senders), None))
    try:
        with _temporary_slot(installation, body) as slot:
            client, clock = installation.client, installation.clock
            result = probe_devices(client, clock, [slot], installation.timeout, MAC_PROBE_PREFIX)[slot.name]
    except ApiError as error:
        raise DiscoveryError(f"the lookup was rejected ({error}). {hint}") from error
    if result.mac_address:
        return result.mac_address
    raise DiscoveryError(f"{result.message.rstrip('.')}. {hint}")


def probe_from_cluster(installation: Installation, probe: JsonObject) -> Node:
    """Return a slot whose status has the operator's result for `probe`, or none after a timeout. Raises ApiError.

    The slot is temporary, is alone in a pool of size 0, and has no shutdown.
    """
    name, clock = f"probe-{secrets.token_hex(3)}", installation.clock
    startup = {"http": {"address": f"http://{name}.invalid", "powerOn": {"path": "/"}}}
    body = {
        "metadata": {"name": name, "labels": {names.LABEL_GROUP: name}},
        "spec": {"probe": probe, "power": {"startup": startup}},
    }
    deadline = clock.monotonic() + installation.timeout
    with _temporary_slot(installation, body):
        while True:
            slot = installation.client.get(Node, name, installation.namespace)
            if slot.status.probe or clock.monotonic() >= deadline:
                return slot
            clock.sleep(POLL_INTERVAL)


@contextmanager
def _temporary_slot(installation: Installation, body: JsonObject) -> Iterator[Node]:
    client, namespace, name = installation.client, installation.namespace, body["metadata"]["name"]
    with ExitStack() as cleanup:
        # The operator probes only slots that are in a pool.
        client.create_json(
            Group, {"metadata": {"name": name, "labels": names.LOOKUP_LABELS}, "spec": {"maxSize": 0}}, namespace
        )
        cleanup.callback(client.delete, Group, name, namespace)
        slot = client.create_json(Node, merge(body, {"metadata": {"labels": names.LOOKUP_LABELS}}), namespace)
        cleanup.callback(client.delete, Node, name, namespace)
        yield slot
