"""Wraps the operator's API transport and injects a fault at a chosen write.

A write is any request other than GET, except for Leases and Events, whose order does not matter. After a kill, every
request of that manager fails, which looks like a dead process to the API server.

Several threads write, so sequence numbers differ between runs. A `WritePoint` is stable instead: it is the n-th write
with the same method, object and fields.
"""

import re
import threading
import time
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from enum import StrEnum
from typing import TYPE_CHECKING, Any

import orjson

from homelab_autoscaler.runtime.errors import TransportError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator


class Fault(StrEnum):
    """A fault that can be injected at a write."""

    KILL_BEFORE = "killed before the write"
    KILL_AFTER = "killed after the write was committed"
    REPLY_LOST = "reply lost after the commit"
    CONFLICT = "409"
    TOO_MANY = "429"
    INTERNAL = "500"


KILL_FAULTS = (Fault.KILL_BEFORE, Fault.KILL_AFTER)


@dataclass(frozen=True)
class WritePoint:
    """Identifies the same write in every run of a scenario.

    Attributes:
        write: The signature of the write. See `NameNormalizer.signature`.
        occurrence: Which write with this signature is meant, starting at 1.
    """

    write: str
    occurrence: int = 1

    def __str__(self) -> str:
        return self.write if self.occurrence == 1 else f"{self.write} (no. {self.occurrence})"


@dataclass(frozen=True)
class WriteRequest:
    """A write request of the operator.

    Attributes:
        point: Its position in the scenario, or None during setup.
        status: The HTTP status of the response, or 0 without a response.
        version: The object's new resourceVersion, or "" if the object is gone or the write failed.
        author: The manager that sent it, as `<identity>/<transitions>`.
        at: When it was sent.
    """

    method: str
    path: str
    body: bytes
    point: WritePoint | None = None
    status: int = 0
    version: str = ""
    author: str = ""
    at: datetime | None = None

    def __str__(self) -> str:
        return f"{self.method} {self.path.partition('?')[0]}"

    @property
    def json(self) -> Any:
        """The parsed body, or {} if there is none."""
        return orjson.loads(self.body) if self.body else {}


_CLAIM_NAME = re.compile(r"(lab-[mh])-[0-9a-f]{8}\b")
"""The generated part of a claim's name."""
_API_PREFIX = re.compile(r"^/apis?/(?:[a-z0-9.]+/)?v[0-9a-z]+/(?:namespaces/lab/)?")
"""The API group, version and namespace at the start of a path."""
_SIGNIFICANT_FIELDS = ("phase", "unschedulable", "suspend")


@dataclass
class NameNormalizer:
    """Replaces generated names with stable ones, numbering each slot's claims in order of appearance."""

    namespace: str
    claims: dict[str, str] = field(default_factory=dict)

    def normalize(self, text: str) -> str:
        """Return the text with the namespace and claim names replaced."""
        return _CLAIM_NAME.sub(self._number, text.replace(self.namespace, "lab"))

    def _number(self, name: re.Match[str]) -> str:
        count = sum(known.startswith(name[1]) for known in self.claims)
        return self.claims.setdefault(name[0], f"{name[1]}-claim{count + 1}")

    def signature(self, method: str, path: str, body: bytes) -> str:
        """Describe a write in a way that is stable across runs: method, object, fields and significant values."""
        target = self.normalize(path.partition("?")[0])
        group_prefix = "core/" if target.startswith("/api/") else ""
        target = group_prefix + _API_PREFIX.sub("", target)
        target = re.sub(r"-\w{10}-\w{5}/eviction$", "/eviction", target)  # A Deployment's pods have random names.
        if "cluster.x-k8s.io/" in path and "dryRun" in path:
            target += "?dryRun"  # Otherwise the real create would count as a repeat and get no fault.
        content = orjson.loads(body) if body and method == "PATCH" else {}
        if isinstance(content, list):
            fields = sorted({_abbreviate(f"{step['op']} {step['path']}") for step in content if step["op"] != "test"})
        else:
            fields = sorted(set(_patched_fields(content, "")))
        return " ".join([method, target, *fields])


def _abbreviate(path: str) -> str:
    return path.replace("infra.homecluster.dev", "infra").replace("homelab-autoscaler.dev", "ha")


def _patched_fields(body: dict[str, Any], prefix: str) -> Iterator[str]:
    for key, value in body.items():
        path = f"{prefix}{key}"
        if path in {"metadata.resourceVersion", "metadata.uid", "status.observedGeneration"}:
            continue
        if isinstance(value, dict) and prefix.count(".") < 2:
            yield from _patched_fields(value, f"{path}.")
        elif key in _SIGNIFICANT_FIELDS or value is None:
            yield _abbreviate(f"{path}={value}")
        else:
            yield _abbreviate(path)


_STATUS_TEMPLATE = (
    b'{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"%s","reason":"%s","code":%d}'
)
_ERROR_RESPONSES = {
    Fault.CONFLICT: (409, _STATUS_TEMPLATE % (b"injected", b"Conflict", 409)),
    Fault.TOO_MANY: (429, _STATUS_TEMPLATE % (b"injected", b"TooManyRequests", 429)),
    Fault.INTERNAL: (500, _STATUS_TEMPLATE % (b"injected", b"InternalError", 500)),
}


def _killed_error() -> BaseException:
    return TransportError("the process is dead", sent=False)


def utc_now() -> datetime:
    return datetime.now(UTC)


class FaultInjector:
    """A transport wrapper that records writes and injects a fault at one of them.

    Args:
        inner: The transport to wrap.
        on_kill: Called when the fault kills the manager.
        fault: The fault to inject, if any.
        at: Where to inject it: a write point, or a write's sequence number starting at 1.
        names: The name normalizer of this run.
        author: Returns the manager's identity.
        now: Returns the current time.
        killed_error: Returns the exception that requests of a killed manager raise.
        armed: Whether the scenario has begun. Earlier writes are not numbered and get no fault.

    Attributes:
        dead: Whether the manager was killed.
        observe: Called with every write that reached the server, before the manager sees the response.
        choose: Called at every write point. It may return a fault to inject there.
    """

    def __init__(
        self,
        inner: Any,
        on_kill: Callable[[], None],
        fault: Fault | None = None,
        at: int | WritePoint = 0,
        names: NameNormalizer | None = None,
        *,
        author: Callable[[], str] = str,
        now: Callable[[], datetime] = utc_now,
        killed_error: Callable[[], BaseException] = _killed_error,
        armed: bool = True,
    ) -> None:
        self.inner = inner
        self.writes: list[WriteRequest] = []
        self.dead = False
        self.armed = armed
        self.triggered = threading.Event()
        self.fault_at: datetime | None = None
        self.active_at = time.monotonic()
        self.observe: Callable[[WriteRequest], None] = lambda _: None
        self.choose: Callable[[WritePoint], Fault | None] | None = None
        self._on_kill = on_kill
        self._fault = fault
        self._at = at
        self._names = names or NameNormalizer("")
        self._author = author
        self._now = now
        self._killed_error = killed_error
        self._occurrences: dict[str, int] = {}
        self._write_count = 0
        self._lock = threading.Lock()

    def request(self, method: str, target: str, **kwargs: Any) -> Any:
        if self.dead:
            raise self._killed_error()
        if "/leases" in target or "/events" in target:
            return self.inner.request(method, target, **kwargs)
        self.active_at = time.monotonic()
        if method == "GET":
            return self.inner.request(method, target, **kwargs)
        body = kwargs.get("body") or b""
        with self._lock:
            if self.dead:
                raise self._killed_error()
            point = self._next_point(method, target, body) if self.armed else None
            if not self.armed:
                self._names.normalize(target)  # Number the claims from the setup first.
            if point is not None and self.choose and (chosen := self.choose(point)):
                self._fault, self._at = chosen, point
            should_inject = point is not None and self._fault is not None and self._at in (self._write_count, point)
            if should_inject and self._fault in KILL_FAULTS:
                self.dead = True
        write = WriteRequest(method, target, body, point, at=self._now())
        if not should_inject:
            return self._forward(write, kwargs)
        return self._inject(write, kwargs)

    def _next_point(self, method: str, target: str, body: bytes) -> WritePoint:
        self._write_count += 1
        signature = self._names.signature(method, target, body)
        self._occurrences[signature] = self._occurrences.get(signature, 0) + 1
        return WritePoint(signature, self._occurrences[signature])

    def _forward(self, write: WriteRequest, kwargs: dict[str, Any]) -> Any:
        reply = self.inner.request(write.method, write.path, **kwargs)
        response_body = orjson.loads(reply.body) if reply.status < 300 else {}
        version = response_body.get("metadata", {}).get("resourceVersion", "")
        self.writes.append(replace(write, status=reply.status, version=version, author=self._author()))
        self.observe(self.writes[-1])
        return reply

    def _inject(self, write: WriteRequest, kwargs: dict[str, Any]) -> Any:
        try:
            match self._fault:
                case Fault.KILL_BEFORE:
                    self._on_kill()
                    raise self._killed_error()
                case Fault.KILL_AFTER:
                    self._forward(write, kwargs)
                    self._on_kill()
                    raise self._killed_error()
                case Fault.REPLY_LOST:
                    self._forward(write, kwargs)
                    raise TransportError("the connection was reset")
                case _:
                    reply = self.inner.request("GET", "/version", **{**kwargs, "body": None})
                    status, body = _ERROR_RESPONSES[self._fault]
                    return type(reply)(status, reply.headers, body)
        finally:
            self.fault_at = self._now()
            self.triggered.set()

    def stream(self, *args: Any, **kwargs: Any) -> Any:
        return self.inner.stream(*args, **kwargs)

    def close(self) -> None:
        self.inner.close()
