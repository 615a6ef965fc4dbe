"""Repeatable fault injection that simulates network failures, an overloaded API server and stale caches.

A fault selects requests and defines what happens to them. The same request order affects the same
requests. Faults are evaluated in the order they were added, and several can affect one request, for example latency
followed by an error. Delays use real time instead of the sandbox clock because they model the network.
"""

import asyncio
import fnmatch
import itertools
import random
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal, get_args

import orjson

from kube_sandbox.apimachinery.status import ApiStatusError, details_of, failure, stale
from kube_sandbox.apiserver.request import ApiResponse

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from kube_sandbox.apiserver.handlers.context import ApiCall
    from kube_sandbox.apiserver.store import Store

FaultKind = Literal[
    "latency",
    "conflict",
    "too-many-requests",
    "error",
    "drop-reply",
    "reset",
    "stale-read",
    "watch-cut",
    "watch-stall",
    "watch-expired",
    "duplicate-event",
    "delay-event",
]
KINDS: tuple[str, ...] = get_args(FaultKind)
_WATCH_KINDS = {"watch-cut", "watch-stall", "watch-expired", "duplicate-event", "delay-event"}
_REASONS_BY_CODE = {
    500: "InternalError",
    503: "ServiceUnavailable",
    504: "Timeout",
    410: "Expired",
    403: "Forbidden",
    401: "Unauthorized",
}
_WRITE_VERBS = {"create", "update", "patch", "delete", "deletecollection"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """A fault injection rule.

    A request must match all of the shell patterns `verb`, `resource`, `subresource`, `namespace`, `name`, `user` and
    `agent`. `resource` is `plural` or `group/plural`. `agent` is the client's User-Agent up to the first slash.

    The first `after` matches are skipped. Each later match triggers the fault with `probability`, at most `count`
    times. For duplicate-event and delay-event a match is a watch event. For all other kinds it is a request.

    Kinds:
        latency: Delay the request by `seconds`.
        conflict: Reject a write with 409, as for a stale resourceVersion.
        too-many-requests: Reject the request with 429 and a Retry-After of `retry_after` seconds.
        error: Reject the request with the HTTP status `code` and `message`. A 504 also includes `retry_after`.
        drop-reply: Execute the request, then close the connection without a response.
        reset: Close the connection without executing the request.
        stale-read: Serve get and list from `revisions` revisions ago, or from the oldest one that is still stored.
        watch-cut: End the watch after `events` more events.
        watch-stall: Pause the watch after `events` more events. It resumes when any fault is removed, or after
            `seconds` unless that is 0.
        watch-expired: End the watch with a 410 ERROR event after `events` more events.
        duplicate-event: Send an event twice.
        delay-event: Delay an event, and the events behind it, by `seconds`.
    """

    kind: FaultKind
    verb: str = "*"
    resource: str = "*"
    subresource: str = "*"
    namespace: str = "*"
    name: str = "*"
    user: str = "*"
    agent: str = "*"
    after: int = 0
    count: int | None = None
    probability: float = 1.0
    seconds: float = 0.0
    code: int = 500
    message: str = "injected fault"
    retry_after: int = 1
    events: int = 0
    revisions: int = 1

    def __post_init__(self) -> None:
        """Validate the fields.

        Raises:
            ValueError: A field has an invalid value.
        """
        if self.kind not in KINDS:
            raise ValueError(f"kind {self.kind!r} is not known: use one of {', '.join(KINDS)}")
        if not 0 <= self.probability <= 1:
            raise ValueError(f"probability {self.probability} must be between 0 and 1")
        for name in ("after", "seconds", "events", "revisions", "retry_after"):
            if getattr(self, name) < 0:
                raise ValueError(f"{name} {getattr(self, name)} must not be negative")
        if self.count is not None and self.count < 1:
            raise ValueError(f"count {self.count} must be at least 1; leave it out for no limit")
        if not 400 <= self.code <= 599:
            raise ValueError(f"code {self.code} must be an HTTP error, 400 to 599")

    def matches(self, call: ApiCall) -> bool:
        """Return whether the request matches all patterns of this fault."""
        target = call.target
        resource = call.resource
        return (
            fnmatch.fnmatchcase(call.verb, self.verb)
            and (
                fnmatch.fnmatchcase(resource.plural, self.resource)
                or fnmatch.fnmatchcase(f"{resource.group}/{resource.plural}", self.resource)
            )
            and fnmatch.fnmatchcase(target.subresource, self.subresource)
            and fnmatch.fnmatchcase(target.namespace or "", self.namespace)
            and fnmatch.fnmatchcase(target.name, self.name)
            and fnmatch.fnmatchcase(call.user.name, self.user)
            and fnmatch.fnmatchcase(call.agent, self.agent)
        )


class _ActiveFault:
    """A fault that has been added. `seen` counts its matches, and `hits` counts those that triggered it."""

    def __init__(self, fault_id: int, fault: Fault) -> None:
        self.fault_id = fault_id
        self.fault = fault
        self.seen = 0
        self.hits = 0

    def count_match_and_decide(self, rng: random.Random) -> bool:
        """Count a match and return whether it triggers the fault. If it does, also count a hit."""
        if self.fault.count is not None and self.hits >= self.fault.count:
            return False
        self.seen += 1
        if self.seen <= self.fault.after:
            return False
        if self.fault.probability < 1 and rng.random() >= self.fault.probability:
            return False
        self.hits += 1
        return True


class Faults:
    """Holds the active faults and applies them to requests."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._random = random.Random(0)  # noqa: S311  (must be repeatable, not secure)
        self._ids = itertools.count(1)
        self._active: list[_ActiveFault] = []
        self._fault_removed = asyncio.Event()

    def add(self, fault: Fault) -> int:
        """Activate a fault and return its ID."""
        active = _ActiveFault(next(self._ids), fault)
        self._active.append(active)
        return active.fault_id

    def remove(self, fault_id: int) -> None:
        """Remove a fault and resume stalled watches."""
        self._active = [active for active in self._active if active.fault_id != fault_id]
        self._resume_stalled_watches()

    def clear(self) -> None:
        """Remove all faults and resume stalled watches."""
        self._active.clear()
        self._resume_stalled_watches()

    def hits(self, fault_id: int) -> int:
        """Return how often a fault has triggered, or 0 if it is not active."""
        return next((active.hits for active in self._active if active.fault_id == fault_id), 0)

    def _resume_stalled_watches(self) -> None:
        # Wake the watches that are stalled now. Later stalls wait on a new, unset event.
        self._fault_removed.set()
        self._fault_removed = asyncio.Event()

    async def intercept(self, call: ApiCall, proceed: Callable[[], Awaitable[ApiResponse]]) -> ApiResponse:
        """Apply the matching faults to a request. `proceed` executes the request.

        Watch faults only affect watches that were opened while at least one fault was active.
        """
        if not self._active:
            return await proceed()
        drop_reply = False
        for active in list(self._active):
            fault = active.fault
            # `_wrap_watch` applies the watch faults, and `stale_read_revision` applies stale-read.
            if fault.kind in _WATCH_KINDS or fault.kind == "stale-read" or not fault.matches(call):
                continue
            if fault.kind == "conflict" and call.verb not in _WRITE_VERBS:
                continue
            if not active.count_match_and_decide(self._random):
                continue
            if fault.kind == "latency":
                await asyncio.sleep(fault.seconds)
            elif fault.kind == "drop-reply":
                drop_reply = True
            elif fault.kind == "reset":
                return ApiResponse(status=0, abort=True)
            else:
                raise _injected_error(call, fault)
        response = await proceed()
        if drop_reply:
            if response.stream is not None:
                await _close_stream(response.stream)
            return ApiResponse(status=0, abort=True)
        if response.stream is not None and call.verb == "watch":
            response.stream = self._wrap_watch(call, response.stream)
        return response

    def stale_read_revision(self, call: ApiCall) -> int | None:
        """Return the revision that a stale-read fault forces for this read, or None for the latest.

        Call this once per request, because each call counts as a match.
        """
        for active in self._active:
            fault = active.fault
            if fault.kind == "stale-read" and fault.matches(call) and active.count_match_and_decide(self._random):
                return max(self._store.revision - fault.revisions, self._store.oldest_revision)
        return None

    async def _wrap_watch(self, call: ApiCall, stream: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """Yield the events of a watch with the watch faults applied."""
        interruptions: list[tuple[_ActiveFault, int]] = []
        evaluated_ids: set[int] = set()
        sent = 0
        try:
            async for chunk in stream:
                if not self._active:
                    yield chunk
                    sent += chunk.count(b"\n")
                    continue
                for line in chunk.splitlines(keepends=True):
                    self._schedule_interruptions(call, evaluated_ids, interruptions, sent)
                    final_chunk = await self._apply_interruptions(interruptions, sent)
                    if final_chunk is not None:
                        if final_chunk:
                            yield final_chunk
                        return
                    copies = await self._apply_event_faults(call)
                    yield line * copies
                    sent += 1
                # Check again, so that an interruption that is due now does not wait for the next event.
                self._schedule_interruptions(call, evaluated_ids, interruptions, sent)
                final_chunk = await self._apply_interruptions(interruptions, sent)
                if final_chunk is not None:
                    if final_chunk:
                        yield final_chunk
                    return
        finally:
            await _close_stream(stream)

    def _schedule_interruptions(
        self, call: ApiCall, evaluated_ids: set[int], interruptions: list[tuple[_ActiveFault, int]], sent: int
    ) -> None:
        """Decide, once per fault and watch, whether the fault interrupts the watch and after how many events.

        Args:
            call: The watch request.
            evaluated_ids: The faults that are already decided for this watch. Updated in place.
            interruptions: Receives each triggered fault, with the value of `sent` at which it is due.
            sent: The number of events that the watch has sent.
        """
        for active in self._active:
            fault = active.fault
            if active.fault_id in evaluated_ids or fault.kind not in {"watch-cut", "watch-stall", "watch-expired"}:
                continue
            evaluated_ids.add(active.fault_id)
            if fault.matches(call) and active.count_match_and_decide(self._random):
                interruptions.append((active, sent + fault.events))

    async def _apply_interruptions(self, interruptions: list[tuple[_ActiveFault, int]], sent: int) -> bytes | None:
        """Apply the interruptions that are due. Return the final bytes of the watch, or None to continue."""
        for item in list(interruptions):
            active, due_after = item
            fault = active.fault
            if sent < due_after:
                continue
            if fault.kind == "watch-cut":
                return b""
            if fault.kind == "watch-expired":
                status = failure(410, "Expired", "too old resource version: injected fault").status
                return b'{"type":"ERROR","object":' + orjson.dumps(status) + b"}\n"
            # The remaining kind is watch-stall, which pauses the watch only once.
            interruptions.remove(item)
            fault_removed = self._fault_removed
            try:
                async with asyncio.timeout(fault.seconds or None):
                    await fault_removed.wait()
            except TimeoutError:
                pass
        return None

    async def _apply_event_faults(self, call: ApiCall) -> int:
        """Apply delay-event and duplicate-event faults. Return how many times to send the next event."""
        copies = 1
        for active in self._active:
            fault = active.fault
            if fault.kind not in {"duplicate-event", "delay-event"} or not fault.matches(call):
                continue
            if active.count_match_and_decide(self._random):
                if fault.kind == "duplicate-event":
                    copies = 2
                else:
                    await asyncio.sleep(fault.seconds)
        return copies


async def _close_stream(stream: AsyncIterator[bytes]) -> None:
    close = getattr(stream, "aclose", None)
    if close is not None:
        await close()


def _injected_error(call: ApiCall, fault: Fault) -> ApiStatusError:
    resource = call.resource
    if fault.kind == "conflict":
        return stale(resource.plural, resource.group, call.target.name)
    if fault.kind == "too-many-requests":
        details = {"retryAfterSeconds": fault.retry_after}
        return failure(429, "TooManyRequests", "Too many requests, please try again later.", details)
    reason = _REASONS_BY_CODE.get(fault.code, "")
    details = details_of(resource.plural, resource.group, call.target.name)
    if fault.code == 504:
        details["retryAfterSeconds"] = fault.retry_after
    return failure(fault.code, reason, fault.message, details)
