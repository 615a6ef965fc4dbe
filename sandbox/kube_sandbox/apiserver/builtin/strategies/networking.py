"""Strategies for Ingresses, IngressClasses and NetworkPolicies."""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import Cause, invalid_value, required
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.apimachinery.types import JsonObject


def _default_ports(ports: Iterable[JsonObject]) -> None:
    for port in ports:
        port.setdefault("protocol", "TCP")


def _validate_ingress(body: JsonObject) -> list[Cause]:
    spec = body["spec"]
    rules = spec.get("rules") or []
    problems = []
    if not rules and not spec.get("defaultBackend"):
        problems.append(invalid_value("spec", spec or None, "either `defaultBackend` or `rules` must be specified"))
    for index, rule in enumerate(rules):
        for path_index, path in enumerate((rule.get("http") or {}).get("paths") or []):
            if not path.get("pathType"):
                field = f"spec.rules[{index}].http.paths[{path_index}].pathType"
                problems.append(required(field, "pathType must be specified"))
    return problems


def _default_ingress_class(body: JsonObject) -> None:
    parameters = body["spec"].get("parameters")
    if parameters:
        parameters.setdefault("scope", "Cluster")


def _default_network_policy(body: JsonObject) -> None:
    spec = body["spec"]
    if not spec.get("policyTypes"):
        spec["policyTypes"] = ["Ingress", "Egress"] if spec.get("egress") else ["Ingress"]
    for rule in [*(spec.get("ingress") or []), *(spec.get("egress") or [])]:
        _default_ports(rule.get("ports") or [])


INGRESS = Strategy(tracks_generation=True, validate=_validate_ingress)
INGRESS_CLASS = Strategy(tracks_generation=True, default=_default_ingress_class)
NETWORK_POLICY = Strategy(tracks_generation=True, default=_default_network_policy)
