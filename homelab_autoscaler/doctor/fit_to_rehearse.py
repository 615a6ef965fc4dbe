"""Whether a machine may be switched on trial now. Asks the API server, and changes nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.control_plane import control_plane_marker
from homelab_api.core import Pod
from homelab_api.v2alpha1 import ClaimPhase, Node, NodeClaim
from homelab_autoscaler.claim.availability import Cause, obstacles
from homelab_autoscaler.claim.rehearsal import RESTORED
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.lifecycle.drain import keeps_node_busy
from homelab_autoscaler.runtime import ApiError, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_autoscaler.claim.availability import SlotFacts
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.settings import Settings


def serving(facts: SlotFacts) -> NodeClaim | None:
    """The claim that the machine serves, if it is one that can be made anew afterwards."""
    ready = (claim for claim in facts.claims if claim.wants_machine and claim.phase is ClaimPhase.READY)
    return next((claim for claim in ready if claim.spec.call in RESTORED and claim.spec.expires_at is None), None)


def objections(client: Client, facts: SlotFacts, now: datetime, settings: Settings) -> Iterator[str]:
    """What speaks against it, the plainest first, as sentences.

    A slot that is paused or exhausted may be tried: that is how one finds out whether it can serve again.
    """
    harmless = {Cause.PAUSED, Cause.EXHAUSTED, *((Cause.CLAIMED, Cause.ON, Cause.OWED) if serving(facts) else ())}
    yield from (found.text for found in obstacles(facts, now, settings) if found.cause not in harmless)
    yield from (f"slot {name} of its pool is being rehearsed: one at a time" for name in _rehearsed(client, facts.slot))
    if facts.node is not None and serving(facts):
        yield from _of_node(client, facts.node)


def _rehearsed(client: Client, slot: Node) -> Iterator[str]:
    """Slots of the same pool on trial, or on their way back from it."""
    for other in client.list(Node, slot.namespace).items:
        if other.group == slot.group and names.ANNOTATION_REHEARSAL in other.metadata.annotations:
            yield other.name
    for claim in client.list(NodeClaim, slot.namespace).items:
        returns = claim.live and claim.phase is not ClaimPhase.READY
        if returns and claim.spec.group == slot.group and names.ANNOTATION_REHEARSAL in claim.metadata.annotations:
            yield claim.slot_name


def _of_node(client: Client, node: CoreNode) -> Iterator[str]:
    if marker := control_plane_marker(node):
        yield f"node {node.name} has a control-plane role ({marker})"
    for pod in filter(keeps_node_busy, client.list(Pod, field_selector=f"spec.nodeName={node.name}").items):
        if pod.metadata.labels.get("app.kubernetes.io/name") == MANAGER or names.LABEL_MANAGER in pod.metadata.labels:
            yield f"node {node.name} runs the manager, which is to switch it on again"
        try:
            client.evict(pod, dry_run=True)
        except NotFoundError:
            continue
        except ApiError as error:
            yield f"pod {pod.namespace}/{pod.name} could not leave: {error.message}"
