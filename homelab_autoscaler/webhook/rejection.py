"""Builds the admission response for a request with invalid fields."""

from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.webhook import Decision

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_autoscaler.runtime.webhook import FieldCause


def reject(causes: Iterable[FieldCause], warnings: Sequence[str] = ()) -> Decision:
    """Return a decision that rejects a request because of the given field errors.

    The message consists only of the field errors. The status reason is left empty, because for the reason `Invalid`
    kubectl prints its own message and omits the webhook's name.
    """
    return Decision(allowed=False, causes=tuple(causes), warnings=warnings, code=403, reason="")
