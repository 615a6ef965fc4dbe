"""Reasons of the Kubernetes Events that the history controller records. docs/reference/reasons.md explains them."""

from typing import Final

NOT_SLEEPING: Final = "NotSleeping"
HISTORY_NOT_UPDATED: Final = "HistoryNotUpdated"
