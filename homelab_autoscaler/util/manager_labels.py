"""Recognizes the operator's own pods."""

from typing import TYPE_CHECKING

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Mapping


def is_manager(labels: Mapping[str, str]) -> bool:
    """Return whether these are the labels of the operator's pod or of its pod template."""
    return labels.get("app.kubernetes.io/name") == "homelab-autoscaler" or names.LABEL_MANAGER in labels
