"""The annotation which shows that the operator has restored an object's setting, and which value it has saved.

A new object lacks it, and so does one that was replaced. The admission policies read it too.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.saved.kinds import SAVED_KINDS
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.meta import KubeObject

MAX_COPIED_LENGTH: Final = StoredRequests.max_length
"""A longer value is left out of the marker, because the size of all annotations together is limited."""


def marker_for(obj: KubeObject, saved: Mapping[str, str]) -> str:
    """Return the marker of an object for which these annotations are saved."""
    value = saved.get(SAVED_KINDS[type(obj)].setting, "")
    return f"{obj.uid}/{value if len(value) <= MAX_COPIED_LENGTH else ''}"


def is_restored(obj: KubeObject) -> bool:
    """Return whether the object's own setting is complete. Otherwise a saved one may still apply."""
    return obj.metadata.annotations.get(names.ANNOTATION_SAVED, "").startswith(f"{obj.uid}/")
