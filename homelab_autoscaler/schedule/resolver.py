"""Reads the answer of the schedule provider that a ScheduledMachine refers to.

The schedule controller stores the answer in `status.spotSchedule` before it acts. All other components read only that
field. Schedule providers are untrusted, are read only by watch, and are never written here.
See docs/integrations/schedule-providers.md.
"""

import threading
from dataclasses import dataclass
from functools import cache, partial
from typing import TYPE_CHECKING, ClassVar, Final, cast

from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import SCHEDULE_PROVIDER_GROUP, MachineReason, SpotScheduleStatus
from homelab_api.meta import JsonObject, KubeObject, abbreviate
from homelab_api.spotschedules.v1alpha1 import is_outdated
from homelab_autoscaler.runtime import ApiError, ForbiddenError, Request
from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery
from homelab_autoscaler.schedule.parser import parse_override

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import ResourceInfo
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.runtime.cache import Cache, DynamicWatch

RETRIED_REASONS: Final = frozenset({MachineReason.PROVIDER_CRD_NOT_INSTALLED, MachineReason.PROVIDER_UNREADABLE})
"""The reasons for which the caller must retry, because no watch event occurs when the problem is fixed."""
_SYNC_SECONDS: Final = 5.0
"""How long reconciles wait for a new watch, so that they do not act on a stored answer that is about to change."""
_MAX_QUOTED_LENGTH: Final = 256
_MAX_GENERATION: Final = 2**53


class ScheduleProvider(KubeObject):
    """A schedule provider of any kind. Its spec is not read."""

    read_limit: ClassVar[int] = 64 * 1024
    expendable_fields: ClassVar[tuple[str, ...]] = ("metadata",)

    status: JsonObject | None = None


@cache
def _model_for(resource: ResourceInfo) -> type[ScheduleProvider]:
    return cast("type[ScheduleProvider]", type(resource.kind, (ScheduleProvider,), {"resource": resource}))


@dataclass(frozen=True, slots=True)
class Resolution:
    """The result of one attempt to read a schedule provider.

    Attributes:
        reason: The reason of the SpotScheduleResolved condition.
        message: Its message.
        active: The answer, or None if there is none.
        generation: The schedule provider's `status.observedGeneration`, if there is an answer.
    """

    reason: MachineReason
    message: str
    active: bool | None = None
    generation: int | None = None


def read_answer(provider: ScheduleProvider, now: datetime) -> Resolution:
    """Return the answer in a schedule provider's status, or the reason why it has none."""
    subject = f'{provider.resource.kind} "{provider.name}"'
    if provider.metadata.unreadable_field is not None:
        text = f"the status of {subject} is too large or malformed. Correct the controller that writes it"
        return Resolution(MachineReason.PROVIDER_UNREADABLE, text)
    status = provider.status or {}
    active, not_ready = status.get("active"), _describe_not_ready(status.get("conditions"))
    if not isinstance(active, bool):
        problem = "has no status.active" if active is None else f"has status.active {_quote(active)}, not a boolean"
        fix = not_ready or "Check that its controller is running and sets the field to true or false"
        return Resolution(MachineReason.STATUS_ACTIVE_MISSING, f"{subject} {problem}. {fix}")
    if not_ready:
        return Resolution(MachineReason.PROVIDER_NOT_READY, f"{subject} is not ready. {not_ready}")
    if is_outdated(provider.resource.kind, provider.metadata.generation, status, now):
        text = f"waiting for the operator to update the status of {subject}. If this lasts, check the operator's log"
        return Resolution(MachineReason.PROVIDER_OUTDATED, text)
    generation = status.get("observedGeneration")
    is_valid = type(generation) is int and 0 <= generation < _MAX_GENERATION
    text = f"{subject} is {'active' if active else 'inactive'}"
    return Resolution(MachineReason.RESOLVED, text, active, generation if is_valid else None)


def _describe_not_ready(conditions: object) -> str:
    """Return a sentence about a Ready condition that is not True, or "" if there is none."""
    if conditions is None:
        return ""
    if not isinstance(conditions, list) or not all(isinstance(entry, dict) for entry in conditions):
        return "Its status.conditions is not a list of conditions. Correct the controller that writes it"
    for entry in conditions:
        if entry.get("type") == "Ready" and entry.get("status") != "True":
            details = [text for text in (entry.get("reason"), entry.get("message")) if text and isinstance(text, str)]
            summary = ": ".join([f"Its Ready condition is {_quote(entry.get('status'))}", *details])
            return sanitize_message(summary, _MAX_QUOTED_LENGTH)
    return ""


def _quote(value: object) -> str:
    return f'"{abbreviate(value)}"' if isinstance(value, str) else abbreviate(str(value))


def spot_schedule_status(machine: ScheduledMachine, resolution: Resolution, now: datetime) -> SpotScheduleStatus:
    """Return the new `status.spotSchedule`. If there is no answer, keep the last known one."""
    previous = machine.status.spot_schedule or SpotScheduleStatus()
    is_resolved = resolution.active is not None
    active = resolution.active if is_resolved else previous.active
    override = parse_override(machine.metadata.annotations)
    if active is None and (machine.status.shutdown_started_at or (override is not None and now < override.until)):
        active = False  # The machine must not stay until the first answer, because its removal is already planned.
    return SpotScheduleStatus(
        resolved=is_resolved,
        active=active,
        reason=resolution.reason,
        message=sanitize_message(resolution.message),
        provider_generation=resolution.generation if is_resolved else previous.provider_generation,
        last_transition_time=previous.last_transition_time if active is previous.active else now.replace(microsecond=0),
    )


@dataclass(frozen=True, slots=True)
class _KindWatch:
    watch: DynamicWatch[ScheduleProvider]
    started_at: float


class ScheduleProviderResolver:
    """Watches each kind of schedule provider for as long as a ScheduledMachine refers to it. Thread-safe.

    Args:
        namespace: The namespace to watch, or None for all.
        retry_seconds: The minimum time between two attempts to start the same watch.
        enqueue: Requests a reconcile of a ScheduledMachine whose schedule provider may have changed.
    """

    def __init__(
        self,
        client: Client,
        cache: Cache,
        clock: Clock,
        *,
        namespace: str | None,
        retry_seconds: float,
        enqueue: Callable[[Request], None],
    ) -> None:
        self._discovery = KindDiscovery(client, clock)
        self._cache = cache
        self._clock = clock
        self._namespace = namespace
        self._retry_seconds = retry_seconds
        self._enqueue = enqueue
        self._lock = threading.Lock()
        self._watches: dict[ResourceInfo, _KindWatch] = {}
        # For each ScheduledMachine, the resource and the name of its schedule provider.
        self._references: dict[Request, tuple[ResourceInfo, str]] = {}

    def resolve(self, machine: ScheduledMachine, now: datetime) -> Resolution:
        """Read the schedule provider of a ScheduledMachine with a valid reference. May wait for a new watch."""
        request, reference = Request(machine.namespace, machine.name), machine.spec.schedule
        kind, name, version = reference.kind or "", reference.name or "", (reference.api_version or "").split("/")[-1]
        try:
            model = self._discovery.find(SCHEDULE_PROVIDER_GROUP, kind, version)
        except ApiError as error:
            return _unreadable(kind, error)
        if model is None or not model.resource.namespaced:
            self.forget(request)
            return self._missing_kind(kind, is_cluster_scoped=model is not None)
        entry = self._ensure_watch(request, model.resource, name)
        if not entry.watch.wait_for_sync(entry.started_at + _SYNC_SECONDS - self._clock.monotonic()):
            return _unreadable(kind, entry.watch.error)
        provider = entry.watch.get(name, machine.namespace)
        if provider is None:
            text = (
                f'spec.schedule.name: {kind} "{name}" does not exist in namespace "{machine.namespace}". Create it, or '
                "correct the name"
            )
            return Resolution(MachineReason.PROVIDER_NOT_FOUND, text)
        return read_answer(provider, now)

    def forget(self, request: Request) -> None:
        """Record that a ScheduledMachine needs no watch any more."""
        with self._lock:
            if self._references.pop(request, None) is not None:
                self._stop_unused_watches()

    def _missing_kind(self, kind: str, *, is_cluster_scoped: bool) -> Resolution:
        if is_cluster_scoped:
            self._discovery.forget(SCHEDULE_PROVIDER_GROUP)  # The CRD may be created again with the right scope.
            problem = "is cluster-scoped. Create its CRD again with scope: Namespaced"
        else:
            problem = f"is not installed in the API group {SCHEDULE_PROVIDER_GROUP}. Install its CRD"
        text = f'spec.schedule.kind: "{kind}" {problem}, or correct the kind'
        return Resolution(MachineReason.PROVIDER_CRD_NOT_INSTALLED, text)

    def _ensure_watch(self, request: Request, resource: ResourceInfo, name: str) -> _KindWatch:
        """Record the reference and return its watch. Call this before reading, so that no later change is missed."""
        with self._lock:
            if self._references.get(request) != (resource, name):
                self._references[request] = resource, name
                self._stop_unused_watches()
            entry, now = self._watches.get(resource), self._clock.monotonic()
            # A watch that fails after a long time is replaced at once, so that a routine relist causes no condition.
            if entry is None or (entry.watch.error and now - entry.started_at >= self._retry_seconds):
                on_change = partial(self._notify, resource)
                watch = self._cache.start_watch(_model_for(resource), self._namespace, on_change)
                entry = self._watches[resource] = _KindWatch(watch, now)
            return entry

    def _stop_unused_watches(self) -> None:
        for resource in self._watches.keys() - {resource for resource, _ in self._references.values()}:
            self._watches.pop(resource).watch.stop()

    def _notify(self, resource: ResourceInfo, provider: ScheduleProvider | None) -> None:
        """Enqueue the ScheduledMachines of a changed schedule provider, or all those of a failed watch."""
        if provider is None:
            self._discovery.forget(SCHEDULE_PROVIDER_GROUP)  # The CRD may be gone, or serve other versions.
        with self._lock:
            references = list(self._references.items())
        for request, (referenced, name) in references:
            is_affected = provider is None or (provider.namespace, provider.name) == (request.namespace, name)
            if referenced == resource and is_affected:
                self._enqueue(request)


def _unreadable(kind: str, error: Exception | None) -> Resolution:
    cause = "the API server has not sent the list yet" if error is None else str(error)
    fix = "The operator keeps trying"
    if isinstance(error, ForbiddenError):
        fix = f"Allow the operator to list and watch all resources in the API group {SCHEDULE_PROVIDER_GROUP}"
    text = f"cannot watch the kind {kind}: {sanitize_message(cause, _MAX_QUOTED_LENGTH)}. {fix}"
    return Resolution(MachineReason.PROVIDER_UNREADABLE, text)
