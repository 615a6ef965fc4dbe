"""The label and taint keys that users cannot put on a node, or remove from it, through the operator.

The operator writes with its own permissions, which NodeRestriction does not limit. An admission policy and the operator
both use these patterns, so they must be valid in RE2 and in Python. See docs/security/threat-model.md.
"""

from __future__ import annotations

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


RESERVED: Final = "|".join(
    (
        _in_domains("kubernetes.io", "k8s.io", names.GROUP, names.OPERATOR_DOMAIN, "5spot.finos.org"),
        _any_of(names.TAINT_TO_BE_DELETED, names.TAINT_DELETION_CANDIDATE),
    )
)
"""Matches the keys of Kubernetes, Cluster Autoscaler and the operator."""
_ROLES: Final = "node-role[.]kubernetes[.]io/.*"


@dataclass(frozen=True, slots=True)
class KeyRule:
    """Rejects control plane markers, and the keys in `RESERVED` that do not match `exceptions`.

    Attributes:
        exceptions: A pattern for whole keys.
        hint: Tells the user which keys to use instead.
    """

    exceptions: str
    hint: str

    def is_reserved(self, key: str, value: str | None = None) -> bool:
        """Return whether a label or taint with this key and value is rejected."""
        if is_marker(key, value or ""):
            return True
        return re.fullmatch(RESERVED, key) is not None and re.fullmatch(self.exceptions, key) is None

    def cel(self, key: str, value: str) -> str:
        """Return `is_reserved` as a CEL expression, given the expressions of the key and the value."""
        by_key = [marker for marker, needed in MARKERS.items() if needed is None]
        by_value = [f"{marker}={needed}" for marker, needed in MARKERS.items() if needed is not None]
        return (
            f"({key} in {by_key} || ({key} + '=' + {value}) in {by_value} || "
            f"{key}.matches('^({RESERVED})$') && !{key}.matches('^({self.exceptions})$'))"
        )


LABELS: Final = KeyRule(
    f"{_ROLES}|kubernetes[.]io/role|{_in_domains('node.kubernetes.io', 'topology.kubernetes.io')}",
    "use your own domain, topology.kubernetes.io, node.kubernetes.io, or a role that is not a control plane role",
)
LABEL_TARGET_CLUSTER: Final = "5spot.finos.org/target-cluster"
"""A Machine label in 5-Spot's examples. It means nothing to the operator."""
MACHINE_LABELS: Final = KeyRule(f"{LABELS.exceptions}|{_any_of(LABEL_TARGET_CLUSTER)}", LABELS.hint)
TAINTS: Final = KeyRule(_ROLES, "use your own domain, or a role that is not a control plane role")
TAINTS_TO_REMOVE: Final = KeyRule(
    f"{_ROLES}|{_any_of(names.TAINT_UNINITIALIZED)}|{_in_domains('cluster-autoscaler.kubernetes.io')}",
    f"list only your own taints, Cluster Autoscaler's startup taints, or {names.TAINT_UNINITIALIZED}",
)
