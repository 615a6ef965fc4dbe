"""The record of node-local storage. `lifecycle/node/retention.py` has the rules that change it."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final, Self

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_autoscaler.slot.record import Record

_MAX_DETAIL_LENGTH: Final = 400


class StorageReason(StrEnum):
    """Why `Auto` keeps a Node. The values are reasons of the `NodeKept` condition."""

    DRIVER = "StorageDriver"
    """A CSI driver stores data on the node."""
    FINALIZER = "Finalizer"
    """The node has a finalizer."""
    VOLUME = "PinnedVolume"
    """A PersistentVolume is pinned to the node."""
    UNKNOWN = "StorageUnknown"
    """The operator could not check."""


@dataclass(frozen=True)
class LocalStorage(Record):
    """The sign of node-local storage that was last found on the node. `nodeObjects: Auto` keeps such a Node object."""

    annotation = f"{names.GROUP}/local-storage"

    reason: StorageReason
    """The kind of sign."""
    detail: str
    """What was found."""

    @classmethod
    def if_unreadable(cls) -> Self:
        """An unreadable value keeps the Node object until the machine next runs."""
        return cls(StorageReason.UNKNOWN, f"annotation {cls.annotation} of the slot is unreadable")

    def sanitized(self) -> Self:
        """Make `detail` safe to use in a message."""
        return replace(self, detail=sanitize_message(self.detail, _MAX_DETAIL_LENGTH))
