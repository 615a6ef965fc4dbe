"""Finds mistakes in a claim's spec. The CRD accepts them, because homecluster-dev/homelab-autoscaler stores them."""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.claim.sources import MANUAL, SCALE_DOWNS, source_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import NodeClaim


def invalid_claim_fields(claim: NodeClaim) -> Iterator[tuple[str, str]]:
    """Yield the path and a message for each invalid field. A claim with such a field must not power its machine on.

    `slotRef.uid` is not compared, because a restore from a backup gives the slot a new UID.
    """
    reference, slots = claim.spec.slot_ref, Node.resource
    if reference.api_version and reference.api_version.partition("/")[0] != slots.group:
        yield _mismatch("apiVersion", reference.api_version, slots.api_version)
    if reference.kind and reference.kind != slots.kind:
        yield _mismatch("kind", reference.kind, slots.kind)
    if reference.namespace and reference.namespace != claim.namespace:
        yield _mismatch("namespace", reference.namespace, claim.namespace)
    if source_of(claim) in SCALE_DOWNS:
        message = (
            f'"{claim.spec.request.call}" records a scale-down and does not request a machine. To power the machine '
            f'on, use "{MANUAL.call}". To power it off, delete its claim'
        )
        yield "spec.request.call", message


def _mismatch(field: str, value: str, expected: str) -> tuple[str, str]:
    return (
        f"spec.slotRef.{field}",
        f'"{value}" does not refer to a slot in the namespace of the claim. Use "{expected}", or remove the field',
    )
