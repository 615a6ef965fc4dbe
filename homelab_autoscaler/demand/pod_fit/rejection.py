"""The reasons why a pod is not placed on a machine."""

from enum import Enum, auto
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from homelab_autoscaler.slot.selectors import Term


class RejectionCause(Enum):
    """The kinds of rejection. `explain` suggests a fix for each kind."""

    POD_PROBLEM = auto()
    """The pod cannot run on any node, for example because its PersistentVolumeClaim is missing."""
    LABELS = auto()
    VOLUME = auto()
    TAINT = auto()
    TOO_SMALL = auto()
    MISSING_RESOURCE = auto()
    DEVICE = auto()
    TOO_FEW_DEVICES = auto()
    ALLOCATED_DEVICE = auto()
    UNKNOWN_CAPACITY = auto()
    HOST_PORT = auto()
    ANTI_AFFINITY = auto()
    TOPOLOGY_SPREAD = auto()
    ANNOTATION = auto()
    IGNORED = auto()
    FOLLOWED = auto()
    PINNED_ONLY = auto()
    MAX_SIZE = auto()
    NO_WAKE_ON_DEMAND = auto()
    FROZEN = auto()
    BLOCKED = auto()
    """A reclaim, a keep-off, a power cut or a kill switch."""
    SCHEDULE = auto()
    """The machine's schedule is closed."""
    BACKOFF = auto()
    ALREADY_ON = auto()
    UNAVAILABLE = auto()
    """The machine cannot be used for a reason that does not depend on the pod."""
    OTHER_PLACEMENT = auto()
    """Another machine takes the pod, or other pods take the machine."""


class Rejection(NamedTuple):
    """Why a pod is not placed on a machine.

    Attributes:
        cause: The machine-readable reason.
        message: The rest of a sentence about the machine, such as "has too little free cpu". For `POD_PROBLEM`, it is
            a whole clause.
    """

    cause: RejectionCause
    message: str

    @property
    def is_blocker(self) -> bool:
        """Whether something outranks all wakes of the machine. The event of a pending pod always names that."""
        return self.cause in {RejectionCause.FROZEN, RejectionCause.BLOCKED, RejectionCause.SCHEDULE}


class NodeRule(NamedTuple):
    """Restricts a pod to the nodes that match any of the terms. `rejection` applies to every other node."""

    rejection: Rejection
    terms: tuple[Term, ...]
