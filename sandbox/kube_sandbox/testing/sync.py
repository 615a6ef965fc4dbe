"""Helpers for synchronous tests: a blocking API client, a background event loop and polling."""

import asyncio
import threading
import time
from typing import TYPE_CHECKING, Any, Self

from kube_sandbox.apimachinery.status import ApiStatusError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient, ApiResponse

_TIMEOUT = 60.0


class SyncClient:
    """A blocking wrapper around an `ApiClient` that runs on another thread's event loop.

    All methods except `request` raise `ApiStatusError` if the server returns an error.
    """

    def __init__(self, client: ApiClient, call: Callable[[Coroutine[Any, Any, Any]], Any]) -> None:
        """Wrap a client. `call` runs a coroutine on the client's event loop and returns the result."""
        self._client = client
        self._call = call

    def request(self, method: str, path: str, **options: Any) -> ApiResponse:
        """Send one request and return the response, even if it has an error status."""
        response: ApiResponse = self._call(self._client.request(method, path, **options))
        return response

    def get(self, path: str, **query: str | int | bool | None) -> JsonObject:
        """Get an object."""
        result: JsonObject = self._call(self._client.get(path, **query))
        return result

    def list(self, path: str, **query: str | int | bool | None) -> JsonObject:
        """List a collection."""
        result: JsonObject = self._call(self._client.list(path, **query))
        return result

    def create(self, path: str, body: JsonObject, **query: str | int | bool | None) -> JsonObject:
        """POST a body to a collection or subresource."""
        result: JsonObject = self._call(self._client.create(path, body, **query))
        return result

    def update(self, path: str, body: JsonObject, **query: str | int | bool | None) -> JsonObject:
        """Replace an object with PUT."""
        result: JsonObject = self._call(self._client.update(path, body, **query))
        return result

    def patch(
        self,
        path: str,
        body: Any,
        content_type: str = "application/merge-patch+json",
        **query: str | int | bool | None,
    ) -> JsonObject:
        """Patch an object, with a JSON merge patch by default."""
        result: JsonObject = self._call(self._client.patch(path, body, content_type, **query))
        return result

    def delete(self, path: str, options: JsonObject | None = None, **query: str | int | bool | None) -> JsonObject:
        """Delete an object or a collection."""
        result: JsonObject = self._call(self._client.delete(path, options, **query))
        return result

    def watch(
        self,
        path: str,
        start: str | None = None,
        *,
        until: Callable[[JsonObject], bool] | None = None,
        **query: str | int | bool | None,
    ) -> tuple[JsonObject, ...]:
        """Watch a collection and return the events received.

        Args:
            path: The collection's URL path.
            start: The resourceVersion to start from. By default the watch starts with the existing objects.
            until: Stop after the first event for which this returns True. Without it, the watch runs until the server
                closes it, so pass `timeoutSeconds`.
            query: Additional query parameters.
        """

        async def collect() -> tuple[JsonObject, ...]:
            received = []
            stream = self._client.watch(path, resource_version=start, query=query)
            async for event in stream:
                received.append(event)
                if until is not None and until(event):
                    break
            await stream.aclose()  # type: ignore[attr-defined]  # an async generator, typed as its narrower interface
            return tuple(received)

        events: tuple[JsonObject, ...] = self._call(collect())
        return events


class BackgroundLoop:
    """A context manager that runs an event loop on a background thread."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._loop: asyncio.AbstractEventLoop | None = None

    def __enter__(self) -> Self:
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name=self._name, daemon=True)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Cancel all remaining tasks and stop the loop."""
        assert self._loop is not None
        self.call(_cancel_other_tasks())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(_TIMEOUT)
        self._loop.close()

    def call[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine on the loop and return its result.

        Raises:
            TimeoutError: The coroutine took longer than a minute.
        """
        assert self._loop is not None, "BackgroundLoop is not running. Use it in a `with` block."
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(_TIMEOUT)


async def _cancel_other_tasks() -> None:
    others = asyncio.all_tasks() - {asyncio.current_task()}
    for task in others:
        task.cancel()
    await asyncio.gather(*others, return_exceptions=True)


def eventually[T](
    check: Callable[[], T | None],
    what: str,
    timeout: float = 60.0,
    *,
    changed: threading.Event | None = None,
    poll_interval: float = 0.05,
) -> T:
    """Poll `check` until it returns a truthy value, and return that value.

    Args:
        check: Runs in the caller's thread. A 404 error from it counts as "not yet".
        what: A description of the awaited condition, for the error message.
        timeout: The time limit in seconds.
        changed: Setting this event triggers the next check immediately.
        poll_interval: The longest time between checks, in seconds.

    Raises:
        AssertionError: The timeout expired.
    """
    changed = changed or threading.Event()
    deadline = time.monotonic() + timeout
    while True:
        changed.clear()
        try:
            if result := check():
                return result
        except ApiStatusError as error:
            if error.code != 404:
                raise
        remaining = deadline - time.monotonic()
        if remaining <= 0:
            raise AssertionError(f"did not happen within {timeout:g} s: {what}")
        changed.wait(min(remaining, poll_interval))
