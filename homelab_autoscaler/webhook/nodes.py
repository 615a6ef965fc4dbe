"""Delays the removal of a Node's not-ready taint until the operator has added the machine's taints.

A mutating webhook could add them itself, but would let the operator's token rewrite every new Node. This one never
denies, because Kubernetes does not retry a denied removal. See docs/design/remembered-nodes.md.
"""

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.node.patches import is_joining
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.webhook import allow
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.remembered_node import RememberedNode

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.runtime.webhook import AdmissionRequest, Decision

_POLL_SECONDS: Final = 0.2
_MAX_WAIT_SECONDS: Final = 4.0
"""Less than the webhook's timeout."""


def wait_for_taints(
    client: Client,
    clock: Clock,
    slots_of_node: Callable[[str], Iterable[Node]],
    get_group: Callable[[str, str], Group | None],
    request: AdmissionRequest,
) -> Decision:
    """Allow the request once the stored Node has its taints. The request then conflicts, and Kubernetes repeats it."""
    deadline = clock.monotonic() + _MAX_WAIT_SECONDS
    for slot in slots_of_node(request.name):
        record, configured = RememberedNode.read(slot), configured_metadata(slot, get_group(slot.namespace, slot.group))
        expected = {(taint.key, taint.effect) for taint in (*configured.taints, *(record.taints if record else ()))}
        with suppress(ApiError):
            while expected and clock.monotonic() < deadline:
                node = client.get(CoreNode, request.name)
                if not is_joining(node, slot) or expected <= {(taint.key, taint.effect) for taint in node.spec.taints}:
                    break
                clock.sleep(_POLL_SECONDS)
    return allow()
