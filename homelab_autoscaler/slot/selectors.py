"""Label selectors and node selectors as hashable values, with the matching rules of Kubernetes.

See https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/.
"""

import re
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_api.core.scheduling import LabelSelector
    from homelab_api.core.storage import NodeSelectorRequirement, NodeSelectorTerm

NODE_NAME: Final = "field:metadata.name"
"""The key under which a node's name is stored with its labels, for `matchFields`. It is not a valid label key."""
NAMESPACE: Final = "field:metadata.namespace"
"""The key under which a pod's namespace is stored with its labels."""
_INTEGER: Final = re.compile(r"[+-]?[0-9]{1,63}")


class Requirement(NamedTuple):
    """A condition on one label."""

    key: str
    operator: str
    values: tuple[str, ...] = ()

    def accepts(self, value: str | None) -> bool:
        """Return whether a label value meets the condition. None stands for a missing label."""
        match self.operator:
            case "In":
                return value in self.values
            case "NotIn":
                return value not in self.values
            case "Exists":
                return value is not None
            case "DoesNotExist":
                return value is None
            case "Gt" | "Lt" if len(self.values) == 1:
                actual, bound = _to_int64(value or ""), _to_int64(self.values[0])
                if actual is not None and bound is not None:
                    return actual > bound if self.operator == "Gt" else actual < bound
        return False


type Term = tuple[Requirement, ...]
"""Requirements that must all be met."""
EVERY_NODE: Final[tuple[Term, ...]] = ((),)


def matches(term: Term, labels: Mapping[str, str]) -> bool:
    """Return whether the labels meet all requirements."""
    return all(requirement.accepts(labels.get(requirement.key)) for requirement in term)


def equal_labels(labels: Mapping[str, str]) -> Term:
    """Return the term that requires these labels."""
    return tuple(Requirement(key, "In", (value,)) for key, value in sorted(labels.items()))


def label_term(selector: LabelSelector) -> Term:
    """Convert a label selector. An empty selector matches everything."""
    return (*equal_labels(selector.match_labels), *_requirements(selector.match_expressions))


def node_terms(terms: Iterable[NodeSelectorTerm]) -> tuple[Term, ...]:
    """Convert the terms of a node affinity. An empty term matches no node, so it is left out."""
    converted = (
        (*_requirements(term.match_expressions), *_requirements(term.match_fields, "field:")) for term in terms
    )
    return tuple(term for term in converted if term)


def _requirements(entries: Iterable[NodeSelectorRequirement], prefix: str = "") -> Term:
    return tuple(Requirement(prefix + entry.key, entry.operator, tuple(entry.values)) for entry in entries)


def _to_int64(text: str) -> int | None:
    return int(text) if _INTEGER.fullmatch(text) and -(2**63) <= int(text) < 2**63 else None
