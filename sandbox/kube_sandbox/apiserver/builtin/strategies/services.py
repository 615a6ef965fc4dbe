"""Strategy for Services, including the allocation of cluster IPs and node ports.

Nothing listens on these addresses. They are allocated because clients treat a Service without one as not ready.
"""

import ipaddress
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery.status import Cause, duplicate, failure, invalid_value, required, unsupported_value
from kube_sandbox.apiserver.builtin.validation.common import validate_dns_label, validate_dns_subdomain, validate_labels
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.store import Collection

_MAX_PORT: Final = 65535
_PORT_MESSAGE: Final = f"must be between 1 and {_MAX_PORT}, inclusive"
_SERVICE_CIDR: Final = ipaddress.ip_network("10.96.0.0/12")
_NODE_PORTS: Final = range(30000, 32768)
_SESSION_AFFINITY_SECONDS: Final = 3 * 3600
_TYPES: Final = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
_NODE_PORT_TYPES: Final = ("NodePort", "LoadBalancer")
_CLUSTER_IP_FIELDS: Final = ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy")


def _default(body: JsonObject) -> None:
    spec = body["spec"]
    service_type = spec.setdefault("type", "ClusterIP")
    if spec.setdefault("sessionAffinity", "None") == "ClientIP":
        spec.setdefault("sessionAffinityConfig", {"clientIP": {"timeoutSeconds": _SESSION_AFFINITY_SECONDS}})
    if service_type != "ExternalName":
        spec.setdefault("internalTrafficPolicy", "Cluster")
    if service_type in _NODE_PORT_TYPES:
        spec.setdefault("externalTrafficPolicy", "Cluster")
    if service_type == "LoadBalancer":
        spec.setdefault("allocateLoadBalancerNodePorts", True)
    for port in spec.get("ports") or []:
        port.setdefault("protocol", "TCP")
        port.setdefault("targetPort", port.get("port", 0))


def _prepare_update(body: JsonObject, old: JsonObject) -> None:
    """Keep allocated values that an update omits, and drop those that the new Service type does not use.

    A value is dropped only if the update leaves it unchanged.
    """
    spec, old_spec = body["spec"], old["spec"]
    old_node_ports = {(port["port"], port["protocol"]): port.get("nodePort") for port in old_spec.get("ports") or []}
    for field in _CLUSTER_IP_FIELDS:
        if spec["type"] != "ExternalName" and field in old_spec:
            spec.setdefault(field, old_spec[field])
        elif spec["type"] == "ExternalName" and spec.get(field) == old_spec.get(field):
            spec.pop(field, None)
    uses_node_ports = spec["type"] in _NODE_PORT_TYPES
    for field, needed in (
        ("externalTrafficPolicy", uses_node_ports),
        ("allocateLoadBalancerNodePorts", spec["type"] == "LoadBalancer"),
    ):
        if not needed and spec.get(field) == old_spec.get(field):
            spec.pop(field, None)
    for port in spec.get("ports") or []:
        old_node_port = old_node_ports.get((port.get("port"), port["protocol"]))
        if uses_node_ports and old_node_port:
            port.setdefault("nodePort", old_node_port)
        elif not uses_node_ports and port.get("nodePort") == old_node_port:
            port.pop("nodePort", None)


def _allocate(body: JsonObject, services: Collection) -> None:
    """Allocate the cluster IP and node ports of a Service if they are not set."""
    spec = body["spec"]
    if spec["type"] == "ExternalName":
        return
    if "clusterIP" not in spec:
        spec["clusterIP"] = next(_free_addresses(body["metadata"]["uid"], services))
    spec.setdefault("clusterIPs", [spec["clusterIP"]])
    # As in Kubernetes, a headless Service without a selector defaults to both IP families.
    dual_stack = spec["clusterIP"] == "None" and not spec.get("selector")
    spec.setdefault("ipFamilies", ["IPv4", "IPv6"] if dual_stack else ["IPv4"])
    spec.setdefault("ipFamilyPolicy", "RequireDualStack" if dual_stack else "SingleStack")
    if spec["type"] == "NodePort" or spec.get("allocateLoadBalancerNodePorts"):
        free = _free_ports(body["metadata"]["uid"], services)
        for port in spec.get("ports") or []:
            if "nodePort" not in port:
                port["nodePort"] = next(free)


def _free_addresses(uid: str, services: Collection) -> Iterator[str]:
    """Yield the addresses that appear in no stored Service. The uid serves as a random starting point."""
    stored_json = b"".join(item.raw for item in services.items())
    # The first ten addresses are reserved for the cluster's own Services, and the last is the broadcast address.
    usable = _SERVICE_CIDR.num_addresses - 11
    start = int(uid.replace("-", ""), 16)
    for step in range(usable):
        address = str(_SERVICE_CIDR[10 + (start + step) % usable])
        if f'"{address}"'.encode() not in stored_json:
            yield address


def _free_ports(uid: str, services: Collection) -> Iterator[int]:
    """Yield the node ports that no stored Service uses. The uid serves as a random starting point."""
    stored_json = b"".join(item.raw for item in services.items())
    start = int(uid.replace("-", ""), 16)
    for step in range(len(_NODE_PORTS)):
        port = _NODE_PORTS[(start + step) % len(_NODE_PORTS)]
        if f'"nodePort":{port}'.encode() not in stored_json:
            yield port
    raise failure(500, "InternalError", "failed to allocate a nodePort: range is full", {})


def _validate_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    new_spec, old_spec = body["spec"], old["spec"]
    if "ExternalName" in {new_spec["type"], old_spec["type"]} or new_spec.get("clusterIP") == old_spec.get("clusterIP"):
        return []
    return [invalid_value("spec.clusterIPs[0]", new_spec.get("clusterIPs"), "may not change once set")]


def _validate(body: JsonObject) -> list[Cause]:
    spec: JsonObject = body.get("spec") or {}
    problems = validate_labels("spec.selector", spec.get("selector"))
    if spec["type"] not in _TYPES:
        problems.append(unsupported_value("spec.type", spec["type"], _TYPES))
    ports = spec.get("ports") or []
    if spec.get("type") == "ExternalName":
        problems += validate_dns_subdomain("spec.externalName", spec.get("externalName", ""))
    elif not ports and spec.get("clusterIP") != "None":
        problems.append(required("spec.ports"))
    for index, port in enumerate(ports):
        path, name, number = f"spec.ports[{index}]", port.get("name", ""), port.get("port", 0)
        if name or len(ports) > 1:
            problems += validate_dns_label(f"{path}.name", name)
        earlier_ports = ports[:index]
        if name and name in [other.get("name") for other in earlier_ports]:
            problems.append(duplicate(f"{path}.name", name))
        if (number, port.get("protocol")) in [(other.get("port"), other.get("protocol")) for other in earlier_ports]:
            problems.append(duplicate(path, {"Protocol": port.get("protocol"), "Port": number}))
        if not 1 <= number <= _MAX_PORT:
            problems.append(invalid_value(f"{path}.port", number, _PORT_MESSAGE))
        target = port.get("targetPort")
        if isinstance(target, int) and not 1 <= target <= _MAX_PORT:
            problems.append(invalid_value(f"{path}.targetPort", target, _PORT_MESSAGE))
    return problems


SERVICE = Strategy(
    name_rule="label",
    returns_deleted=True,
    default=_default,
    prepare_update=_prepare_update,
    allocate=_allocate,
    validate=_validate,
    validate_update=_validate_update,
)
