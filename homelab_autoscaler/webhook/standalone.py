"""The webhook's checks for standalone machines. They resolve no names, so the controllers check addresses again."""

from contextlib import suppress
from ipaddress import IPv4Interface
from typing import TYPE_CHECKING

from homelab_api.addresses import host_fix
from homelab_autoscaler.schedule.validation import Blocks, FieldError
from homelab_autoscaler.slot.allowed_probes import ALLOW_HINT
from homelab_autoscaler.slot.machine_addresses import canonical_host, hosts_of_node

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.slot.allowed_probes import AllowedProbes


def probe_errors(
    slot: Node | None, allowed: AllowedProbes, list_nodes: Callable[[], Iterable[CoreNode]]
) -> Iterator[FieldError]:
    """Yield an error for each host in `spec.probe` that is invalid, belongs to a Node, or may not be probed."""
    if slot is None or (probe := slot.spec.probe) is None:
        return
    probed = {
        f"{path}.{'tcpSocket' if handler.tcp_socket else 'httpGet'}.host": handler.target.host
        for path, handler in (("spec.probe", probe), ("spec.probe.readiness", probe.readiness))
        if handler and handler.target
    }
    aliases = {f"spec.probe.aliases[{index}]": alias for index, alias in enumerate(probe.aliases)}
    node_by_host = {host: node.name for node in list_nodes() for host in hosts_of_node(node)}
    for field, host in (probed | aliases).items():
        if fix := host_fix(host):
            yield FieldError(field, host, fix, Blocks.NOTHING)
        elif node := node_by_host.get(canonical_host(host)):
            fix = f"correct the address, or replace spec.probe with kubernetesNodeName: {node}"
            yield FieldError(field, host, fix, Blocks.NOTHING, f"belongs to node {node}")
        elif field in probed and not allowed.allows(host):
            yield FieldError(field, host, ALLOW_HINT, Blocks.NOTHING, "is not allowed")


def ignored_client_errors(slot: Node | None) -> Iterator[FieldError]:
    """Yield an error for each range with host bits, such as 192.168.1.9/24. It would ignore a whole network."""
    spec = slot.spec.wake_on_connection if slot else None
    for index, entry in enumerate(spec.ignore_clients if spec else ()):
        with suppress(ValueError):  # The CRD rejects it.
            written = IPv4Interface(entry)
            if written.ip != written.network.network_address:
                fix = f"write {written.ip} for one client, or {written.network} for the whole range"
                yield FieldError(f"spec.wakeOnConnection.ignoreClients[{index}]", entry, fix, Blocks.NOTHING)


def standalone_warnings(slot: Node) -> Iterator[str]:
    """Warn about a standalone machine that could be powered off, but is never known to be idle."""
    if slot.spec.probe and slot.spec.has_shutdown and slot.spec.activity_check is None:
        yield (
            "spec.activityCheck is not set, so the machine stays on when it is idle, because a probe cannot show "
            "whether it is in use. Add an activity check"
        )


def schedule_errors(schedule: ScheduledMachine | None, slot: Node | None) -> Iterator[FieldError]:
    """Yield an error for each setting of a ScheduledMachine that needs a Node, if its slot has none."""
    if schedule and slot and slot.spec.probe:
        fix = f'remove killIfCommands, and use spec.activityCheck of slot "{slot.name}" to keep the machine on'
        for index, command in enumerate(schedule.spec.kill_if_commands or ()):
            problem = "can only be detected on a Kubernetes node"
            yield FieldError(f"spec.killIfCommands[{index}]", command, fix, Blocks.NOTHING, problem)
