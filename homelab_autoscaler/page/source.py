"""Where a page has its facts from: a manager's caches, or those of a command at a desk."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.page.recent import RecentEvent
    from homelab_autoscaler.runtime import Cache, Client, Clock
    from homelab_autoscaler.settings import Settings


class Events(Protocol):
    """The last events, newest first."""

    @property
    def since(self) -> datetime | None:
        """From when on they are known; None for as long as the API server keeps them."""

    def latest(self) -> list[RecentEvent]:
        """Of everything."""

    def of_slot(self, namespace: str, name: str) -> list[RecentEvent]:
        """Of one slot and what belongs to it."""


@dataclass(frozen=True, slots=True)
class Standing:
    """How far what is shown can be relied on.

    Attributes:
        leading: whether the manager that answers leads; None at a desk.
        left_out: resources that could not be listed.
        stale: resources whose last list or watch failed: what is shown of them may be old.
    """

    leading: bool | None
    left_out: tuple[str, ...]
    stale: tuple[str, ...]


@dataclass(frozen=True)
class Source:
    """What a page reads.

    Attributes:
        client: for the little that no cache holds.
        events: None where they could not be listed.
        leads: see `Standing.leading`.
        left_out: see `Standing`.
    """

    cache: Cache
    client: Client
    clock: Clock
    settings: Settings
    events: Events | None
    leads: Callable[[], bool | None] = lambda: None
    left_out: tuple[str, ...] = ()
    _failed_at: dict[type[KubeObject], float] = field(default_factory=dict, init=False)
    _listeners: list[Callable[[], None]] = field(default_factory=list, init=False)

    def __post_init__(self) -> None:
        self.cache.on_failure(self._failed)

    def standing(self) -> Standing:
        """As of now."""
        now, failed = self.clock.monotonic(), self._failed_at
        stale = (
            one.kind for one in self.cache.informers() if one.kind in failed and now - failed[one.kind] < one.silence
        )
        return Standing(self.leads(), self.left_out, tuple(kind.resource.group_resource for kind in stale))

    def changed(self) -> None:
        """Tell whoever is `watching` of something that is in no cache."""
        for listener in tuple(self._listeners):
            listener()

    @contextlib.contextmanager
    def watching(self, listener: Callable[[], None]) -> Iterator[None]:
        """Meanwhile call `listener` at each change, in the thread that made it: it must not wait."""
        with contextlib.ExitStack() as stack:
            self._listeners.append(listener)
            stack.callback(self._listeners.remove, listener)
            for informer in self.cache.informers():
                with contextlib.suppress(RuntimeError):  # It has stopped: the process is ending.
                    heard = informer.add_handler(lambda _: listener(), name="page", direct=True)
                    stack.callback(informer.remove_handler, heard)
            yield

    def _failed(self, kind: type[KubeObject], _: Exception) -> None:
        self._failed_at[kind] = self.clock.monotonic()
        self.changed()
