"""Puts off the passes that `schedule.rush` holds back."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime import Result
from homelab_autoscaler.schedule.rush import PAUSE

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Reconciler, Request


@dataclass(frozen=True, slots=True)
class AfterRush:
    """A reconciler that lets the claims of a rush be stored first."""

    inner: Reconciler
    held_back: Callable[[Request], bool]

    def reconcile(self, request: Request) -> Result:
        """One pass, now or in a moment."""
        if self.held_back(request):
            return Result(requeue_after=2 * PAUSE)
        return self.inner.reconcile(request)
