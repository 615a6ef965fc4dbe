"""Denies selected requests of the operator with realistic RBAC, quota, policy and webhook errors."""

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

import orjson

from homelab_autoscaler.doctor.state import AdmissionPolicy, AdmissionPolicyBinding

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Client


@dataclass(frozen=True)
class DenialResponse:
    """The error response for a denied request."""

    code: int
    reason: str
    message: str


@dataclass(frozen=True)
class RequestPattern:
    """Selects requests.

    Attributes:
        method: The HTTP method.
        path: A regular expression for the whole path.
        dry_run: True matches only dry runs, False only real requests, and None both.
    """

    method: str
    path: str
    dry_run: bool | None = None

    def matches(self, method: str, target: str) -> bool:
        path, _, query = target.partition("?")
        same = method == self.method and re.fullmatch(self.path, path) is not None
        return same and self.dry_run in {None, "dryRun=" in query}


_POLICY = "is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: not here"
_WEBHOOK = 'admission webhook "w.example.org" denied the request: not today'
_QUOTA = "is forbidden: exceeded quota: q, requested: count/jobs.batch=1, used: 1, limited: 1"

RBAC_DENIAL: Final = DenialResponse(403, "Forbidden", 'is forbidden: User "manager" cannot do this')
DENIAL_RESPONSES: Final = {
    "no right": RBAC_DENIAL,
    "invalid": DenialResponse(422, "Invalid", "is invalid: spec: Invalid value"),
    "policy": DenialResponse(422, "Invalid", _POLICY),
    "quota": DenialResponse(403, "Forbidden", _QUOTA),
    "webhook": DenialResponse(403, "Forbidden", _WEBHOOK),
    "webhook with 400": DenialResponse(400, "BadRequest", _WEBHOOK),
    "webhook with 409": DenialResponse(409, "Conflict", _WEBHOOK),
    "policy with 500": DenialResponse(500, "InternalError", _POLICY),
}
"""The ways in which a write can be denied. A read is denied only by RBAC."""


@dataclass
class RequestDenier:
    """Denies requests according to rules. Pass `respond` to `VirtualCluster.intercept_requests`.

    Attributes:
        rules: The requests to deny, each with its response.
        hits: (method, target) of every denied request.
    """

    rules: list[tuple[RequestPattern, DenialResponse]] = field(default_factory=list)
    hits: list[tuple[str, str]] = field(default_factory=list)

    def deny(self, pattern: RequestPattern, response: DenialResponse) -> None:
        """Deny matching requests from now on."""
        self.rules.append((pattern, response))

    def respond(self, method: str, target: str) -> tuple[int, bytes] | None:
        """Return (status, body) if a rule matches the request, otherwise None."""
        for pattern, response in self.rules:
            if pattern.matches(method, target):
                self.hits.append((method, target))
                name = target.partition("?")[0].rsplit("/", 1)[-1]
                body = {
                    "kind": "Status",
                    "code": response.code,
                    "reason": response.reason,
                    "message": response.message,
                    "details": {"name": name, "kind": "things"},
                }
                return response.code, orjson.dumps(body)
        return None


def add_node_policy(client: Client, expression: str) -> Callable[[], object]:
    """Deny each update of a Node for which the CEL expression is false. Return a function that ends the denial."""
    nodes = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["nodes"]}
    rule = {"expression": expression, "message": "the node policy forbids this"}
    for kind, spec in {
        AdmissionPolicy: {"matchConstraints": {"resourceRules": [nodes]}, "validations": [rule]},
        AdmissionPolicyBinding: {"policyName": "nodes", "validationActions": ["Deny"]},
    }.items():
        client.create_json(kind, {"metadata": {"name": "nodes"}, "spec": spec}, None)
    return lambda: client.delete(AdmissionPolicyBinding, "nodes")
