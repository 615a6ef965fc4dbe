"""Node and pod prices for Cluster Autoscaler's price expander, from the slots' `spec.pricing`.

If no slot has pricing, both gRPC calls fail with UNIMPLEMENTED. With a price of zero, the expander would always choose
this pool. See docs/design/provider.md.
"""

from decimal import Decimal
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.claim.ranking import hourly_rate, pod_rate
from homelab_autoscaler.provider.errors import CallError, ErrorCode

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.provider.state.view import GroupView


def node_price(views: Iterable[GroupView], name: str, labels: Mapping[str, str], hours: float) -> float:
    """Return the price of running a node for `hours`.

    A real node has the price of its slot. A template node, which the autoscaler uses to simulate a scale-up, has the
    price of the cheapest free slot in its group. Slots without pricing are ignored. If that leaves none, the price of
    the group's cheapest slot is used instead.

    Args:
        views: All groups.
        name: The node's name. The name of a template node matches no slot.
        labels: The node's labels. The group label identifies a template's group.
        hours: The duration.

    Raises:
        CallError: UNIMPLEMENTED if no slot of the group has pricing. NOT_FOUND if the node belongs to no group.
    """
    for view in views:
        node_slot = next((slot for slot in view.slots if slot.spec.kubernetes_node_name == name), None)
        if node_slot is None and view.group.name != labels.get(names.LABEL_GROUP):
            continue
        preferred_slots = [node_slot] if node_slot else view.free
        candidates = _slots_with_pricing(preferred_slots) or _slots_with_pricing(view.slots)
        if not candidates:
            raise CallError(ErrorCode.UNIMPLEMENTED, f'group "{view.id}": no slot has spec.pricing')
        return float(min(hourly_rate(slot) for slot in candidates) * Decimal(repr(hours)))
    raise CallError(
        ErrorCode.NOT_FOUND,
        f'node "{name}" is not in a node group: its label {names.LABEL_GROUP} is missing or does not match a Group',
    )


def pod_price(views: Iterable[GroupView], hours: float) -> float:
    """Return the price of running a pod for `hours`.

    The pod could run in any group, so the lowest `podRate` among the slots of all groups applies.

    Raises:
        CallError: UNIMPLEMENTED if no slot has pricing.
    """
    candidates = _slots_with_pricing(slot for view in views for slot in view.slots)
    if not candidates:
        raise CallError(ErrorCode.UNIMPLEMENTED, "no slot has spec.pricing")
    return float(min(pod_rate(slot) for slot in candidates) * Decimal(repr(hours)))


def _slots_with_pricing(slots: Iterable[Node]) -> list[Node]:
    return [slot for slot in slots if slot.spec.pricing is not None]
