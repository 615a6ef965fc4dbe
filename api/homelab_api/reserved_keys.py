"""The label, annotation and taint keys that users cannot put on a node, or remove from it, via the operator.

The operator writes with its own permissions, which NodeRestriction does not limit. An admission policy and the operator
both use these patterns, so they must be valid in RE2 and in Python. See docs/security/threat-model.md.
"""

import re
from dataclasses import dataclass
from typing import Final

from homelab_api import names
from homelab_api.control_plane import MARKERS, is_marker


def _any_of(*keys: str) -> str:
    return "|".join(key.replace(".", "[.]") for key in keys)


def _in_domains(*domains: str) -> str:
    """Return a pattern for the keys in these domains and their subdomains."""
    return f"([^/]*[.])?({_any_of(*domains)})/.*"


def _in_exact_domains(*domains: str) -> str:
    """Return a pattern for the keys in these domains, but not in their subdomains."""
    return f"({_any_of(*domains)})/.*"


_OPERATOR_DOMAINS: Final = (names.GROUP, names.OPERATOR_DOMAIN, "5spot.finos.org")
_CONTROLLER_DOMAINS: Final = (*_OPERATOR_DOMAINS, "cluster-autoscaler.kubernetes.io")
_SYSTEM_KEYS: Final = "|".join(
    (
        _in_domains("kubernetes.io", "k8s.io", *_OPERATOR_DOMAINS),
        _any_of(names.TAINT_TO_BE_DELETED, names.TAINT_DELETION_CANDIDATE),
    )
)
"""Matches all keys of Kubernetes, Cluster Autoscaler and the operator."""
_ROLES: Final = "node-role[.]kubernetes[.]io/.*"


@dataclass(frozen=True, slots=True)
class KeyRule:
    """Rejects control plane markers, and the keys that match `reserved` but not `exceptions`.

    Attributes:
        reserved: A pattern for whole keys.
        hint: Tells the user which keys to use instead.
        exceptions: A pattern for whole keys.
    """

    reserved: str
    hint: str
    exceptions: str = ""

    def is_reserved(self, key: str, value: str | None = None) -> bool:
        """Return whether an entry with this key and value is rejected."""
        if is_marker(key, value or ""):
            return True
        return re.fullmatch(self.reserved, key) is not None and re.fullmatch(self.exceptions, key) is None

    def cel(self, key: str, value: str) -> str:
        """Return `is_reserved` as a CEL expression, given the expressions of the key and the value."""
        by_key = [marker for marker, needed in MARKERS.items() if needed is None]
        by_value = [f"{marker}={needed}" for marker, needed in MARKERS.items() if needed is not None]
        return (
            f"({key} in {by_key} || ({key} + '=' + {value}) in {by_value} || "
            f"{key}.matches('^({self.reserved})$') && !{key}.matches('^({self.exceptions})$'))"
        )


_KUBERNETES_LABEL_DOMAINS: Final = (
    "kubernetes.io",
    "beta.kubernetes.io",
    "node.kubernetes.io",
    "topology.kubernetes.io",
)
LABELS: Final = KeyRule(
    f"{_in_exact_domains(*_CONTROLLER_DOMAINS, *_KUBERNETES_LABEL_DOMAINS)}|.*{_any_of(names.RESTRICTED_DOMAIN)}/.*",
    "use your own domain, topology.kubernetes.io/zone or /region, or a role that is not a control plane role",
    exceptions=_any_of("topology.kubernetes.io/zone", "topology.kubernetes.io/region"),
)
ANNOTATIONS: Final = KeyRule(
    f"(?i:{_in_exact_domains(*_CONTROLLER_DOMAINS, 'argocd.argoproj.io', 'kubectl.kubernetes.io')})",
    "use your own domain",
)
TAINTS: Final = KeyRule(
    _SYSTEM_KEYS,
    "use your own domain, or a role that is not a control plane role",
    exceptions=f"{_ROLES}|{_any_of(names.TAINT_ROLE)}",
)
LABEL_TARGET_CLUSTER: Final = "5spot.finos.org/target-cluster"
"""A Machine label in 5-Spot's examples. It means nothing to the operator."""
MACHINE_LABELS: Final = KeyRule(
    _SYSTEM_KEYS,
    "use your own domain, topology.kubernetes.io, node.kubernetes.io, or a role that is not a control plane role",
    exceptions=(
        f"{_ROLES}|{_any_of('kubernetes.io/role', LABEL_TARGET_CLUSTER)}"
        f"|{_in_domains('node.kubernetes.io', 'topology.kubernetes.io')}"
    ),
)
"""For the labels of a Cluster API Machine, some of which Cluster API copies to the node."""
