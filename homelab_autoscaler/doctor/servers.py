"""Checks that the servers which are needed to power machines on do not run on those machines.

Host names are compared, not resolved, because the user's computer may get other answers than the cluster.
"""

from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from homelab_api import names
from homelab_api.device_identity import normalize_host
from homelab_autoscaler.demand.pod_fit.fit import why_excluded
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.doctor.neighbours import Service, texts_at, values_at
from homelab_autoscaler.lifecycle.jobs.command import driver_steps
from homelab_autoscaler.lifecycle.rules import left_on
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.depends_on import paths_to_hosts
from homelab_autoscaler.slot.machine_addresses import hosts_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_DEFAULT_PORTS: Final = {"nut": 3493, "ssh": 22, "http": 80, "https": 443, "mqtt": 1883, "mqtts": 8883}
_SERVER_DRIVERS: Final = frozenset({"http", "mqtt", "plug", "proxmox", "ssh"})
"""BMCs are left out. They work while their machine is off, and some share its address."""
_LOCAL_HOSTS: Final = frozenset({"", "localhost", "127.0.0.1", "[::1]"})
_FIX: Final = "Run the server on a computer outside the pools, and use an address that does not belong to a machine."


def check_nut_server(state: DoctorState, group: Group) -> Iterator[Finding]:
    """Warn if the pool's NUT server depends on a machine of any pool."""
    address = group.spec.ups.nut.address if group.spec.ups else ""
    found = _find_machines(state, f"nut://{address}", state.target.operator_namespace or names.DEFAULT_NAMESPACE)
    always_on = {it.key for it in state.snapshots() if left_on.no_shutdown_method(it) or left_on.host_without_check(it)}
    if hosts := ", ".join(state.name_of(slot) for slot in found if (slot.namespace, slot.name) not in always_on):
        message = (
            f"The NUT server {address} runs on {hosts}, which the operator can power off. The UPS is then "
            "unreachable, so the pool stays off after a power cut."
        )
        yield DoctorCheck.UPS.warning(message, f"pool/{state.name_of(group)}", fix=_FIX)


def check_power_servers(state: DoctorState) -> Iterator[Finding]:
    """Warn if a machine is powered on through a server on a pool's machine, such as an MQTT broker."""
    check = DoctorCheck.POWER_CONTROL
    for slot in state.slots:
        slots = state.slots_in(slot.namespace)
        for step in driver_steps(slot.spec.power, PowerAction.ON) if slot.spec.power else ():
            address = str(step.settings.get("broker") or step.address)
            if step.driver == "ssh":
                address = f"ssh://{normalize_host(address)}:{step.settings.get('port', '')}"
            found = _find_machines(state, address, slot.namespace) if step.driver in _SERVER_DRIVERS else []
            hosts = [other for other in found if other.namespace == slot.namespace and other is not slot]
            if not found or any(host.name in paths_to_hosts(slot, slots.get) for host in hosts):
                continue
            message = (
                f"The server of the {step.driver} driver runs on {', '.join(map(state.name_of, found))}, which can be "
                f"off. Without that server, {slot.name} cannot be powered on."
            )
            name = next((host.name for host in hosts if slot.name not in paths_to_hosts(host, slots.get)), "")
            fix = f"Add {name} to spec.dependsOn of the slot, or run the server outside the pools."
            yield check.warning(message, state.name_of(slot), fix=fix if name else _FIX)


def _find_machines(state: DoctorState, address: str, namespace: str) -> list[Node]:
    """List the machines that a client in `namespace` needs to reach a URL."""
    try:
        url = urlsplit(address)
        host, port = normalize_host(url.hostname or ""), url.port or _DEFAULT_PORTS.get(url.scheme)
    except ValueError:
        return []
    if host in _LOCAL_HOSTS:
        return []
    hosts, nodes = {host}, set[str]()
    is_node = any(host in _addresses_of_node(node) for node in state.nodes)
    for service in state.neighbours.view.all(Service):
        if _has_name(service, host, namespace):
            hosts = set(map(normalize_host, texts_at(service.spec, "externalName")))
            nodes |= _nodes_of_service(state, service)
        elif _has_address(service, host, port) or (is_node and port in values_at(service.spec, "ports.nodePort")):
            nodes |= _nodes_of_service(state, service)
    if not nodes <= {slot.spec.kubernetes_node_name for slot in state.slots}:
        nodes = set()  # Another node can serve the request.
    if url.scheme == "nut":  # "nas.lan" is the node "nas". A smart plug, however, may be named after its machine.
        hosts |= {entry.partition(".")[0] for entry in hosts}
    return [
        slot
        for slot in state.slots
        if slot.spec.kubernetes_node_name in nodes or not hosts.isdisjoint(_addresses_of_machine(state, slot))
    ]


def _addresses_of_node(node: CoreNode) -> set[str]:
    return {node.name, *(normalize_host(entry.address) for entry in node.status.addresses)}


def _addresses_of_machine(state: DoctorState, slot: Node) -> Iterator[str]:
    name = slot.spec.kubernetes_node_name
    yield name
    yield from map(normalize_host, hosts_of(slot))
    yield normalize_host(name.partition(".")[0])  # If the name is an IP address, this matches nothing.
    yield normalize_host(slot.metadata.annotations.get(names.ANNOTATION_LAST_ADDRESS, ""))
    yield from (address for node in state.nodes if node.name == name for address in _addresses_of_node(node))
    for step in driver_steps(slot.spec.power, PowerAction.OFF) if slot.spec.power else ():
        if step.driver in {"ssh", "talos"} and not step.settings.get("otherHost"):
            yield normalize_host(step.address)


def _has_name(service: Service, host: str, namespace: str) -> bool:
    name = f"{service.name}.{service.namespace}"
    return name in {host, f"{host}.{namespace}"} or f".{name}.svc." in f".{host}."


def _has_address(service: Service, host: str, port: int | None) -> bool:
    addresses = texts_at(service.spec, "clusterIPs") + texts_at(service.spec, "externalIPs")
    addresses += (
        text for key in ("ip", "hostname") for text in texts_at(service.status, f"loadBalancer.ingress.{key}")
    )
    # Load balancers can share an address, as in k3s.
    return host in map(normalize_host, addresses) and port in values_at(service.spec, "ports.port")


def _nodes_of_service(state: DoctorState, service: Service) -> set[str]:
    """Return the nodes of the Service's pods. If all are pending, return the nodes on which they may run."""
    pods = [
        pod
        for selector in filter(None, values_at(service.spec, "selector"))
        for pod in state.neighbours.view.all(PodSummary)
        if pod.namespace == service.namespace and not pod.ended and selector.items() <= pod.metadata.labels.items()
    ]
    if bound := {pod.state.node_name for pod in pods if pod.state.node_name}:
        return bound
    rooms = [*current_rooms(state.nodes, ()).values(), *(room for _, _, room in state.expected_rooms())]
    return {
        room.name for room in rooms for pod in pods if not why_excluded(pod.needs.rules, pod.needs.tolerations, room)
    }
