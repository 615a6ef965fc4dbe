"""The base class of all simulated controllers: informers, a work queue and one worker."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Hashable
from typing import TYPE_CHECKING

import structlog

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import ignore_not_found
from kube_sandbox.framework.events import EventRecorder
from kube_sandbox.framework.workqueue import WorkQueue

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject, ResourceInfo
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import Informer, InformerSet


log = structlog.get_logger(__name__)


class Controller[K: Hashable](ABC):
    """A level-triggered control loop over keys.

    Subclasses register informer handlers in their constructor and implement `sync`. A sync that raises is retried with
    exponential backoff. Conflicts (409) and missing objects (404) are routine, so they are retried without being
    logged.
    """

    component: str
    """The name used in Events and logs. It matches the real component's name."""

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        """Create the controller.

        Args:
            client: A client with this controller's own user name.
            clock: The clock for delays and timestamps.
            informers: The shared informers. The caller is responsible for running them.
        """
        self.client = client
        self.clock = clock
        self.queue: WorkQueue[K] = WorkQueue(clock)
        self.events = EventRecorder(client, clock, self.component)
        self._informer_set = informers
        self._informers: list[Informer] = []

    def informer(self, resource: ResourceInfo) -> Informer:
        """Return the shared informer for a kind. `run` waits for it to sync."""
        shared = self._informer_set.get(resource)
        self._informers.append(shared)
        return shared

    @abstractmethod
    async def sync(self, key: K) -> float | None:
        """Reconcile one key.

        Returns:
            Seconds after which to requeue the key, or None to wait for the next change.
        """

    async def refresh_and_check_unchanged(self, informer: Informer, cached: JsonObject) -> bool:
        """Read an object from the server into the cache, and return whether it still exists and equals `cached`.

        Call this on an owner, such as a Job, before creating its pods. The cache may be stale, and the pod of a deleted
        owner would run until the garbage collector finds it.
        """
        live = await ignore_not_found(self.client.get(resources.path(informer.resource, *objects.key(cached))))
        if live is None:
            return False
        informer.observe(live)
        return objects.revision(live) == objects.revision(cached)

    async def background(self) -> None:  # noqa: B027 - optional hook
        """Do work that the queue does not drive. It runs as a separate task, and does nothing unless overridden."""

    async def run(self) -> None:
        """Process the queue until cancelled."""
        try:
            async with asyncio.TaskGroup() as group:
                for informer in self._informers:
                    await informer.wait_synced()
                group.create_task(self.background())
                while True:
                    await self._process(await self.queue.get())
        finally:
            self.queue.close()

    async def _process(self, key: K) -> None:
        try:
            requeue_after = await self.sync(key)
        except (ApiStatusError, OSError) as error:
            if not isinstance(error, ApiStatusError) or error.code not in (404, 409):
                log.warning("sync failed", controller=self.component, key=str(key), error=str(error))
            self.queue.retry(key)
        except Exception:
            log.exception("sync failed", controller=self.component, key=str(key))
            self.queue.retry(key)
        else:
            self.queue.done(key)
            if requeue_after is not None:
                self.queue.add_after(key, requeue_after)
