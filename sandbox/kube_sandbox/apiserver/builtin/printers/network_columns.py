"""Table columns of Services, Ingresses, IngressClasses and NetworkPolicies."""

from typing import TYPE_CHECKING

from kube_sandbox.apiserver.builtin.printers.cells import (
    AGE,
    NONE,
    field_cell,
    join_truncated,
    labels_cell,
    name_column_with_default,
    selector_cell,
    string_column,
    value_at,
)

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.resources import Column


def _load_balancer_addresses(body: JsonObject) -> list[str]:
    """Return the sorted IPs and host names in `status.loadBalancer.ingress`."""
    ingress = value_at(body, "status.loadBalancer.ingress") or []
    return sorted({item.get("ip") or item.get("hostname", "") for item in ingress})


def _external_ips(body: JsonObject, _now: datetime) -> str:
    spec = body["spec"]
    if spec.get("type") == "ExternalName":
        return str(spec.get("externalName", ""))
    is_load_balancer = spec.get("type") == "LoadBalancer"
    addresses = [*(_load_balancer_addresses(body) if is_load_balancer else []), *(spec.get("externalIPs") or [])]
    return ",".join(addresses) or ("<pending>" if is_load_balancer else NONE)


def _service_ports(body: JsonObject, _now: datetime) -> str:
    def format_port(port: JsonObject) -> str:
        node_port = f":{port['nodePort']}" if port.get("nodePort") else ""
        return f"{port['port']}{node_port}/{port.get('protocol', 'TCP')}"

    return ",".join(format_port(port) for port in body["spec"].get("ports") or []) or NONE


def _ingress_hosts(body: JsonObject, _now: datetime) -> str:
    """Return the hosts of the first three rules. The "+ N more..." suffix counts rules, even those without a host."""
    rules = body["spec"].get("rules") or []
    return join_truncated([rule["host"] for rule in rules[:3] if rule.get("host")], empty="*", total=len(rules))


def _ingress_class_parameters(body: JsonObject, _now: datetime) -> str:
    parameters = body["spec"].get("parameters")
    if not parameters:
        return NONE
    group = f".{parameters['apiGroup']}" if parameters.get("apiGroup") else ""
    return f"{parameters['kind']}{group}/{parameters['name']}"


COLUMNS: dict[str, tuple[Column, ...]] = {
    "services": (
        string_column("Type", field_cell("spec.type"), "How it is reached."),
        string_column("Cluster-IP", field_cell("spec.clusterIP", default=NONE), "Its address."),
        string_column("External-IP", _external_ips, "Its address from outside."),
        string_column("Port(s)", _service_ports, "Its ports."),
        AGE,
        string_column("Selector", labels_cell("spec.selector"), "Labels of its Pods.", priority=1),
    ),
    "ingresses": (
        string_column("Class", field_cell("spec.ingressClassName", default=NONE), "Who serves it."),
        string_column("Hosts", _ingress_hosts, "The host names that it is for."),
        string_column("Address", lambda body, _: ",".join(_load_balancer_addresses(body)), "Where it is served."),
        string_column(
            "Ports", lambda body, _: "80, 443" if body["spec"].get("tls") else "80", "The ports of its hosts."
        ),
        AGE,
    ),
    "ingressclasses": (
        name_column_with_default("ingressclass.kubernetes.io/is-default-class"),
        string_column("Controller", field_cell("spec.controller"), "Who serves ingresses of the class."),
        string_column("Parameters", _ingress_class_parameters, "An object with more settings."),
        AGE,
    ),
    "networkpolicies": (
        string_column("Pod-Selector", selector_cell("spec.podSelector"), "The Pods that it is about."),
        AGE,
    ),
}
