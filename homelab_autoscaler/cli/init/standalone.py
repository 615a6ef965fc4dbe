"""The steps of `init` that only a standalone machine needs. See docs/use-cases/nas.md."""

import re
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from homelab_api import names
from homelab_api.addresses import host_fix
from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.probe import Probe, ProbeState
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.init.discovery import probe_from_cluster
from homelab_autoscaler.cli.init.helm_values import explain_watcher, find_ipv4_address, missing_values
from homelab_autoscaler.cli.init.machine import Machine, probe_host
from homelab_autoscaler.doctor.neighbours import read_neighbours
from homelab_autoscaler.doctor.volumes import VOLUME_KINDS, volumes_by_server
from homelab_autoscaler.runtime import ApiError, Client
from homelab_autoscaler.slot.machine_addresses import canonical_host, find_node_at_address, hosts_of
from homelab_autoscaler.views.connections import describe_ports, local_name_problems
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.installation import Installation
    from homelab_autoscaler.cli.init.settings import Session

_DEFAULT_PORTS: Final = {"tcp": 22, "http": 80, "https": 443}


def parse_address(address: str) -> JsonObject:
    """Return the `spec.probe` for `HOST`, `HOST:PORT` or a URL. Raises UsageError."""
    fix = "use HOST, HOST:PORT or an HTTP URL without a user, for example nas.lan:445"
    bracketed = f"[{address}]" if ":" in address and not host_fix(address) else address
    try:
        url = urlsplit(address if "://" in address else f"tcp://{bracketed}")
        host, default_port = canonical_host(url.hostname or ""), _DEFAULT_PORTS[url.scheme]
        port = default_port if url.port is None else url.port
    except ValueError, KeyError:
        raise UsageError(f'the address "{address}" is invalid: {fix}.') from None
    if host_fix(host) or not port or url.username or (url.scheme == "tcp" and url.path):
        raise UsageError(f'the address "{address}" is invalid: {host_fix(host) or fix}.')
    if url.scheme == "tcp":
        return {"tcpSocket": {"host": host, "port": port}}
    path = (url.path or "/") + (f"?{url.query}" if url.query else "")
    return {"httpGet": {"host": host, "port": port, "path": path, "scheme": url.scheme.upper()}}


def find_machine(session: Session, slots: Mapping[str, Node], name: str, address: str, *, is_watched: bool) -> Machine:
    """Return the machine at `address`. It has the name of one of `slots` if it was added before.

    For `is_watched`, see `check_probe`.

    Raises:
        CommandError: The name or the address is taken, or a new machine cannot be probed.
    """
    probe, terminal = parse_address(address), session.terminal
    target = Probe.model_validate(probe).target
    assert target is not None
    host, ip = target.host, ""
    if not any(host in hosts_of(slot) for slot in slots.values()):
        ip = check_probe(session, probe, is_watched=is_watched)
    for known_name, slot in slots.items():
        if slot.spec.probe and {host, ip} & hosts_of(slot):
            if name not in {"", known_name} or slot.spec.probe.target != target:
                raise UsageError(
                    f"{host} already has the slot {slot.name}, and init does not overwrite it. Edit spec.probe in its "
                    f"YAML file, or run: {session.installation.command('init', known_name)}"
                )
            return Machine(known_name, host, ip)

    def accept(answer: str) -> str:
        if answer in {*slots, *session.installation.nodes, *(slot.name for slot in slots.values())}:
            raise UsageError(f'another machine has the name "{answer}". Use `init NAME --address` with another name.')
        if not re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?", answer):
            raise UsageError(f'the name "{answer}" is invalid. Use up to 40 lower-case letters, digits and hyphens.')
        return answer

    default = re.sub(r"[.:_]+", "-", f"machine-{host}" if host == ip else host.partition(".")[0])
    if not name and terminal.is_interactive:
        name = terminal.ask_until_valid("Name of the machine", accept, default)
    return Machine(accept(name or default), host, ip, probe=probe)


def check_probe(session: Session, probe: JsonObject, *, is_watched: bool) -> str:
    """Return the IP address at which the machine responds to the operator.

    `is_watched` means that a connection may have to wake the machine. A Helm command then includes that as well.

    Raises:
        CommandError: The address belongs to a node, is not allowed or does not respond.
    """
    installation = session.installation
    slot = Node.from_json({"metadata": {"name": "new"}, "spec": {"probe": probe}})
    host = probe_host(slot)
    _reject_node(installation, slot)
    session.terminal.print(f"Probing {host} from the cluster.")
    try:
        slot = probe_from_cluster(installation, probe)
    except ApiError as error:
        if "probes.allowed" in error.message:
            raise _not_allowed(installation, host, is_watched=is_watched) from error
        raise CommandError(f"cannot probe {host}: {error.message}") from error
    _reject_node(installation, slot)  # A host name has now been resolved.
    status = slot.status.probe
    if status is None:
        raise CommandError(f"the operator did not probe {host} in time. Run: {installation.command('doctor')}")
    if status.state is ProbeState.NOT_ALLOWED:
        raise _not_allowed(installation, host, is_watched=is_watched)
    if not status.state.is_up:
        raise CommandError(
            f"{host} does not respond to the operator ({status.message}). Nothing was added or powered off. Power the "
            "machine on and check its firewall, or name an open port with --address HOST:PORT."
        )
    return status.address


def _reject_node(installation: Installation, slot: Node) -> None:
    if node := find_node_at_address(slot, installation.nodes.values()):
        raise UsageError(
            f"{probe_host(slot)} is the address of the node {node.name}, which must be drained before a power-off. "
            f"Run: {installation.command('init', node.name)}"
        )


def _not_allowed(installation: Installation, host: str, *, is_watched: bool) -> CommandError:
    values = missing_values(installation, [host], [find_ipv4_address(host)] if is_watched else ())
    return CommandError(
        f"the operator may not probe {host}. Add it to the Helm value probes.allowed, or to the operator's flag "
        f"--allowed-probe. {explain_watcher(values)}{installation.describe_helm_upgrade(*values)}"
    )


def describe_machine(installation: Installation, slot: Node, group: Group | None, ip: str) -> Iterator[str]:
    """Yield what powers a standalone machine on and off. `ip` is its address, if known. Yield nothing for a node."""
    if slot.spec.probe is None:
        return
    on_demand = group.spec.wake_on_demand if group else None
    if slot.status.probe and slot.status.probe.message:
        yield f"The probe of {slot.name} fails: {slot.status.probe.message}"
    if on_demand is None:
        yield f"Warning: No pod can wake {slot.name}. Add `wakeOnDemand: {{}}` to the spec of the Group {slot.group}."
    if not slot.spec.has_shutdown:
        yield f"The operator only wakes {slot.name}, and never powers it off."
    elif slot.spec.activity_check is None:
        yield f"{slot.name} has no activity check, so only a user or a power cut powers it off."
    elif on_demand:
        idle = format_time_span(on_demand.idle_timeout)
        yield f"{slot.name} powers off when no pod has needed it for {idle}, and its activity check finds no use."
    if connections := describe_ports(slot):
        yield f"{connections.capitalize()} wakes {slot.name}."
        yield f"The address {ip or probe_host(slot)} must be fixed, or reserved for {slot.name} in your DHCP server."
        yield from (f"Warning: {problem} {fix}" for problem, fix in local_name_problems(slot))
    else:
        command = installation.command("init", slot.name)
        yield f"No connection wakes {slot.name}. To change that, run: {command} --wake-ports PORTS"
    yield from map(sanitize_message, describe_shares(installation.client, slot, ip))


def describe_shares(client: Client, slot: Node, ip: str) -> Iterator[str]:
    """Yield which network volumes name the machine, and which do not."""
    found = read_neighbours(client, VOLUME_KINDS)
    users, hosts = volumes_by_server(found.view), {ip, *hosts_of(slot)}
    yield from (f"Cannot show all volumes that use {slot.name}. {error}" for error in found.errors.values())
    for servers, title in (
        (users.keys() & hosts, f"These volumes keep {slot.name} on while a pod uses them:"),
        (users.keys() - hosts, f"These volumes name another server, so they do not wake {slot.name} or keep it on:"),
    ):
        if servers:
            yield title
            yield from (f"  {server}: {', '.join(sorted(users[server]))}" for server in sorted(servers))
    if users.keys() - hosts:
        yield f"If such a server is {slot.name}, add it to spec.probe.aliases of the slot before the power test."
    yield f"A pod without a volume of {slot.name} needs the annotation {names.ANNOTATION_NEEDS_MACHINES}: {slot.name}"
