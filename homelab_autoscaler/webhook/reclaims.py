"""Validates NodeReclaims on creation."""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime.webhook import AdmissionRequest, Decision, FieldCause, allow
from homelab_autoscaler.webhook.rejection import reject

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.v2alpha1 import Node


class ReclaimValidator:
    """Checks that the slot exists.

    Args:
        get_slot: Returns a slot by namespace and name, or None.
    """

    def __init__(self, get_slot: Callable[[str, str], Node | None]) -> None:
        self._get_slot = get_slot

    def __call__(self, request: AdmissionRequest) -> Decision:
        """Validate an admission request."""
        if request.operation != "CREATE" or request.subresource:
            return allow()
        reclaim = request.decode(NodeReclaim)
        if self._get_slot(reclaim.namespace, reclaim.slot_name) is None:
            text = (
                f'Not found: slot "{reclaim.slot_name}" does not exist in namespace "{reclaim.namespace}". Run '
                "`homelab-autoscaler status` to list the slots"
            )
            return reject([FieldCause("spec.slotRef", text, "FieldValueNotFound")])
        return allow()
