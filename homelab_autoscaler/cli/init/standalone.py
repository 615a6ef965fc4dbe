"""The steps of `init` that only a standalone machine needs. See docs/use-cases/nas.md."""

import re
from functools import partial
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from homelab_api import names
from homelab_api.addresses import host_fix
from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.probe import Probe, ProbeState, ProbeStatus
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.init.apps import describe_apps
from homelab_autoscaler.cli.init.discovery import probe_from_cluster
from homelab_autoscaler.cli.init.machine import Machine, probe_host
from homelab_autoscaler.cli.init.probe_ports import choose_probe
from homelab_autoscaler.cli.init.ssh_limit import SSH_PORT
from homelab_autoscaler.doctor.neighbours import read_neighbours
from homelab_autoscaler.doctor.volumes import VOLUME_KINDS, volumes_by_server
from homelab_autoscaler.runtime import ApiError, Client
from homelab_autoscaler.slot.machine_addresses import canonical_host, find_node_at_address, hosts_of
from homelab_autoscaler.util.typed_text import fold
from homelab_autoscaler.views.connections import describe_ports, local_name_problems
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.installation import Installation
    from homelab_autoscaler.cli.init.settings import Session

type ProbeCheck = Callable[[Node, bool], tuple[JsonObject, str]]
"""Takes a slot and `may_choose_port`. See `check_probe`."""

_DEFAULT_PORTS: Final = {"tcp": SSH_PORT, "http": 80, "https": 443}


class ProbeNotAllowedError(CommandError):
    """The installation does not let the operator connect to a host."""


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


def _is_only_a_host(address: str) -> bool:
    return not host_fix(address.removeprefix("[").removesuffix("]"))


def find_machine(session: Session, slots: Mapping[str, Node], name: str, address: str, check: ProbeCheck) -> Machine:
    """Return the machine at `address`. It has the name of one of `slots` if it was added before.

    Raises:
        CommandError: The name or the address is taken, or a new machine cannot be probed.
    """
    probe, terminal, may_choose_port = parse_address(address), session.terminal, _is_only_a_host(address)
    target = Probe.model_validate(probe).target
    assert target is not None
    host, ip = target.host, ""
    if not any(host in hosts_of(slot) for slot in slots.values()):
        draft = Node.from_json({"metadata": {"name": name or host}, "spec": {"probe": probe}})
        probe, ip = check(draft, may_choose_port)
    for known_name, slot in slots.items():
        if slot.spec.probe and {host, ip} & hosts_of(slot):
            is_same = probe_host(slot) == host if may_choose_port else slot.spec.probe.target == target
            if name not in {"", known_name} or not is_same:
                raise UsageError(
                    f"{host} already has the slot {slot.name}, and init does not overwrite it. Edit spec.probe in its "
                    f"YAML file, or run: {session.installation.command('init', known_name)}"
                )
            return Machine(known_name, host, ip)

    def accept(typed: str) -> str:
        answer = fold(typed)
        if answer in {*slots, *session.installation.nodes, *(slot.name for slot in slots.values())}:
            raise UsageError(f'another machine has the name "{answer}". Use `init NAME --address` with another name.')
        if not re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?", answer):
            raise UsageError(f'the name "{answer}" is invalid. Use up to 40 lower-case letters, digits and hyphens.')
        return answer

    default = re.sub(r"[.:_]+", "-", f"machine-{host}" if host == ip else host.partition(".")[0])
    if not name and terminal.is_interactive:
        name = terminal.ask_until_valid("Name of the machine", accept, default)
    return Machine(accept(name or default), host, ip, probe=probe)


def check_probe(session: Session, slot: Node, *, may_choose_port: bool) -> tuple[JsonObject, str]:
    """Return the `spec.probe` to which the slot's machine responds, and its IP address.

    Raises:
        ProbeNotAllowedError: The address is not allowed.
        CommandError: The address belongs to a node, or does not respond.
    """
    installation, host = session.installation, probe_host(slot)
    assert slot.spec.probe is not None
    _reject_node(installation, slot)
    session.terminal.print(f"Probing {host} from the cluster.")
    if may_choose_port:
        probe, status = choose_probe(host, partial(_probe_once, session, host))
    else:
        probe = slot.spec.probe.model_dump(mode="json", by_alias=True, exclude_unset=True)
        status = _probe_once(session, host, probe)
    if not status.state.is_up:
        raise CommandError(
            f"{host} does not respond to the operator ({status.message}). Nothing was added or powered off. Power the "
            "machine on and check its firewall, or name an open port with --address HOST:PORT."
        )
    return probe, status.address


def _probe_once(session: Session, host: str, probe: JsonObject) -> ProbeStatus:
    installation, not_allowed = session.installation, ProbeNotAllowedError(f"the operator may not probe {host}.")
    try:
        slot = probe_from_cluster(installation, probe)
    except ApiError as error:
        if "probes.allowed" in error.message:
            raise not_allowed from error
        raise CommandError(f"cannot probe {host}: {error.message}") from error
    _reject_node(installation, slot)  # A host name has now been resolved.
    status = slot.status.probe
    if status is None:
        raise CommandError(f"the operator did not probe {host} in time. Run: {installation.command('doctor')}")
    if status.state is ProbeState.NOT_ALLOWED:
        raise not_allowed
    if probe.get("tcpSocket", {}).get("port") == SSH_PORT:  # This computer may be the operator's node.
        session.ssh_limit.reserve(host)
    return status


def _reject_node(installation: Installation, slot: Node) -> None:
    if node := find_node_at_address(slot, installation.nodes.values()):
        raise UsageError(
            f"{probe_host(slot)} is the address of the node {node.name}, which must be drained before a power-off. "
            f"Run: {installation.command('init', node.name)}"
        )


def describe_machine(installation: Installation, slot: Node, group: Group | None, ip: str) -> Iterator[str]:
    """Yield what powers a standalone machine on and off. `ip` is its address, if known. Yield nothing for a node."""
    if slot.spec.probe is None:
        return
    on_demand = group.spec.wake_on_demand if group else None
    if slot.status.probe and slot.status.probe.message:
        yield f"The probe of {slot.name} fails: {slot.status.probe.message}"
    if target := slot.spec.probe.target:
        readiness = slot.spec.probe.readiness and slot.spec.probe.readiness.target
        ready = f", and as ready when port {readiness.port} responds too" if readiness else ""
        yield f"{slot.name} counts as on when port {target.port} responds{ready}."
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
    if slot.spec.activity_check:
        yield from describe_apps(installation, slot, ip)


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
