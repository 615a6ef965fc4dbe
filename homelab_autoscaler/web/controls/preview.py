"""What an action would do now, as a form or the JSON API shows it before the user confirms."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.text import sentence
from homelab_autoscaler.web.controls.targets import digest, slot_of

if TYPE_CHECKING:
    from homelab_autoscaler.actions.base import Actor
    from homelab_autoscaler.actions.pods import AffectedPods
    from homelab_autoscaler.views.operator import OperatorStatus
    from homelab_autoscaler.web.auth import User
    from homelab_autoscaler.web.controls.offers import Offer
    from homelab_autoscaler.web.controls.targets import Target

_REJECTED_NODE: Final = frozenset({SlotCondition.INVALID_SLOT, SlotCondition.PROTECTED, SlotCondition.WRONG_MACHINE})


@dataclass(frozen=True, slots=True)
class PodPreview(JsonView):
    """The pods that an action would remove."""

    names: tuple[str, ...]
    """NAMESPACE/NAME of each pod."""
    hidden: int
    """The number of further pods. They are on a node that the operator has not accepted, and you may not list them."""
    incomplete: str
    """Why there may be even more pods. Empty if there are none."""


class Preview(NamedTuple):
    """What an action would do now.

    Attributes:
        forecast: What happens to the machine, in sentences.
        is_blocked: The action does not have its usual effect now, and `forecast` says why.
        pods: None if the action removes no pods.
        revision: Changes with the target's revision, and with anything that this preview says.
    """

    target: Target
    offer: Offer
    forecast: str
    is_blocked: bool
    pods: PodPreview | None
    revision: str


def build_preview(user: User, target: Target, offer: Offer, operator: OperatorStatus, reader: Actor) -> Preview:
    """Return the preview for a user who may use the action. `reader` lists the pods. Raises ApiError."""
    forecast = offer.forecast(operator)
    slot = slot_of(target)
    # A machine can start before the action takes effect, so its pods are listed even if the forecast removes none.
    pods = offer.removes(reader) if offer.removes and not (slot and slot.spec.probe) else None
    text = sentence(forecast.text, slot.name if slot else None)
    revision = digest(target.revision, offer.change, forecast, pods)
    named_pods = _name_pods(user, target, pods) if pods else None
    return Preview(target, offer, text, forecast.is_blocked, named_pods, revision)


def _name_pods(user: User, target: Target, pods: AffectedPods) -> PodPreview:
    """Name the pods for the user who may remove them, unless a slot names another node only to reveal its pods."""
    if pods.names is None:
        return PodPreview((), 0, "you may not list pods")
    is_accepted = _has_accepted_node(target)
    names = tuple(name for name in pods.names if is_accepted or user.may_list_pods(name.partition("/")[0]))
    return PodPreview(names, len(pods.names) - len(names), pods.incomplete)


def _has_accepted_node(target: Target) -> bool:
    slot = slot_of(target)
    if slot is None:
        return True  # The operator has found the node of a Cluster API machine itself.
    is_rejected = any(entry.type in _REJECTED_NODE for entry in SlotCondition.abnormal(slot.status.conditions))
    return slot.status.observed_generation == slot.metadata.generation and not is_rejected
