"""Leader election with a Lease, compatible with client-go.

A Lease expires when it has not changed for its duration, measured on the local monotonic clock. The clocks of different
machines are never compared, so only a difference in clock rate affects the safety margins.
"""

import random
import socket
import uuid
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import structlog

from homelab_api.core import Lease, LeaseSpec
from homelab_api.meta import JsonObject, ObjectMeta, format_micro_time
from homelab_autoscaler.runtime.client.objects import is_older
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import (
    AlreadyExistsError,
    ApiError,
    ConflictError,
    ForbiddenError,
    NotFoundError,
    UnauthorizedError,
)
from homelab_autoscaler.runtime.leaderelection.leadership import Leadership, LeadershipLost

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

RETRY_JITTER_FACTOR = 1.2
"""A standby replica waits `retry_period`, plus a random time of up to this many retry periods, as in client-go."""
_log = structlog.get_logger("homelab_autoscaler.runtime.election")


def new_identity() -> str:
    """Return a unique identity of the form `<hostname>_<uuid>`."""
    return f"{socket.gethostname()}_{uuid.uuid4()}"


@dataclass(frozen=True, slots=True)
class LeaderElectionOptions:
    """The Lease and the timing of leader election. Durations are in seconds.

    Attributes:
        name: The name of the Lease.
        namespace: The namespace of the Lease. Defaults to the namespace of the client configuration.
        lease_duration: How long other replicas wait after the last observed change before they acquire the Lease.
        renew_deadline: How long the leader tries to renew the Lease before it gives up leadership. It must be
            shorter than `lease_duration`.
        retry_period: The interval between attempts.
        identity: The holder identity of this process.
    """

    name: str
    namespace: str | None = None
    lease_duration: float = 15.0
    renew_deadline: float = 10.0
    retry_period: float = 2.0
    identity: str = field(default_factory=new_identity)


class LeaderElector:
    """Acquires, renews and releases one Lease. Needs the get, create and patch permissions for it.

    Leader election does not provide fencing. A request from the old leader can arrive after a new leader has
    started. See `Leadership`.

    Args:
        client: A dedicated client without retries, so that other requests cannot delay renewals.
        clock: The source of time.
        options: The name of the Lease and the timing.
        namespace: The namespace of the Lease.
        on_slow_path: Called when the leader cannot renew with a single patch and has to read the Lease first.
        rng: The source of jitter.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        options: LeaderElectionOptions,
        namespace: str,
        *,
        on_slow_path: Callable[[], None] | None = None,
        rng: random.Random | None = None,
    ) -> None:
        self.leadership = Leadership(clock, options.identity, options.renew_deadline)
        self._client = client
        self._clock = clock
        self._options = options
        self._namespace = namespace
        self._on_slow_path = on_slow_path
        self._rng = rng or random.Random()  # noqa: S311 - only used for jitter
        self._observed: Lease | None = None
        self._observed_at = 0.0
        self._last_error = ""

    def acquire(self, stop: StopSignal) -> bool:
        """Try to acquire the Lease until it succeeds. Return False if `stop` is set first.

        Raises:
            LeadershipLost: The Lease's resourceVersion decreased, so etcd was restored and the process must exit.
        """
        log = _log.bind(lease=f"{self._namespace}/{self._options.name}", identity=self._options.identity)
        log.info("waiting for leadership")
        while not stop.is_set():
            if self._try_acquire_or_renew():
                log.info("acquired leadership", transitions=self.leadership.transitions)
                return True
            if self._clock.sleep(self._options.retry_period * (1 + RETRY_JITTER_FACTOR * self._rng.random()), stop):
                break
        return False

    def hold(self, stop: StopSignal) -> None:
        """Renew the Lease until `stop` is set.

        Raises:
            LeadershipLost: The renew deadline passed, another process holds the Lease, or etcd was restored.
        """
        while not self._clock.sleep(self._options.retry_period, stop):
            renewed = self._try_acquire_or_renew()
            # A failed renewal is retried, unless another process has the Lease or the renew deadline has passed.
            if not renewed and (self._is_held_by_other() or not self.leadership.is_leader()):
                self.leadership.resign()
                holder = self._holder() or "unknown"
                cause = f": {self._last_error}" if self._last_error and not self._is_held_by_other() else ""
                raise LeadershipLost(
                    f"lost the lease {self._namespace}/{self._options.name}: not renewed within "
                    f"{self._options.renew_deadline:g}s (holder: {holder}){cause}"
                )

    def release(self) -> bool:
        """Release the Lease and return whether it is now free. Call this after all work has stopped.

        Failures are retried until the renew deadline. After that, other replicas must wait for the Lease to expire.
        """
        if not self.leadership.is_leader():
            return False
        self.leadership.resign()
        end = self._clock.monotonic() + self._options.renew_deadline
        now = self._clock.now()
        while self._clock.monotonic() < end:
            try:
                lease = self._client.get(Lease, self._options.name, self._namespace)
                if lease.spec.holder_identity != self._options.identity:
                    return False
                # The same values as client-go writes. An empty holder lets another replica acquire the Lease at once.
                self._patch(
                    lease,
                    {
                        "holderIdentity": "",
                        "leaseDurationSeconds": 1,
                        "renewTime": format_micro_time(now),
                        "acquireTime": format_micro_time(now),
                        "leaseTransitions": lease.spec.lease_transitions or 0,
                    },
                )
            except ConflictError:
                continue
            except NotFoundError:
                return True
            except ApiError as error:
                _log.warning("failed to release the lease", error=str(error))
                if isinstance(error, ForbiddenError | UnauthorizedError):
                    break  # Retrying is useless. An uninstall can remove the RBAC rules before this process stops.
                self._clock.sleep(min(1.0, self._options.retry_period))
                continue
            return True
        return False

    def _try_acquire_or_renew(self) -> bool:
        """Make one attempt, and return whether it acquired or renewed the Lease."""
        attempt_started = self._clock.monotonic()
        try:
            succeeded = self._try_fast_path(attempt_started)
            if not succeeded:
                succeeded = self._try_slow_path(attempt_started)
        except ApiError as error:
            self._last_error = str(error)
            _log.warning("election request failed", error=self._last_error)
            return False
        self._last_error = ""
        return succeeded

    def _try_fast_path(self, attempt_started: float) -> bool:
        """Renew the last observed Lease without reading it first."""
        lease = self._observed
        if lease is None or not self.leadership.is_leader() or lease.spec.holder_identity != self._options.identity:
            return False
        try:
            renewed = self._patch(lease, {"renewTime": format_micro_time(self._clock.now())})
        except ConflictError, NotFoundError:
            return False
        self._record_renewal(renewed, attempt_started)
        return True

    def _try_slow_path(self, attempt_started: float) -> bool:
        """Read the Lease, and then create, renew or acquire it. Return whether this process holds it."""
        if self.leadership.is_leader() and self._on_slow_path is not None:
            self._on_slow_path()
        try:
            lease = self._client.get(Lease, self._options.name, self._namespace)
        except NotFoundError:
            return self._create(attempt_started)
        self._observe(lease)
        is_holder = lease.spec.holder_identity == self._options.identity
        if lease.spec.holder_identity and not is_holder and not self._is_expired(lease):
            return False
        now = self._clock.now()
        spec: JsonObject = {
            "holderIdentity": self._options.identity,
            "leaseDurationSeconds": max(1, round(self._options.lease_duration)),
            "renewTime": format_micro_time(now),
        }
        if not is_holder:
            spec["acquireTime"] = format_micro_time(now)
            spec["leaseTransitions"] = (lease.spec.lease_transitions or 0) + 1
            self.leadership.vacant_since = lease.spec.renew_time
        try:
            acquired = self._patch(lease, spec)
        except ConflictError, NotFoundError:
            return False
        self._record_renewal(acquired, attempt_started)
        return True

    def _create(self, attempt_started: float) -> bool:
        now = self._clock.now()
        # `transitions` is 0 at first. A leader that re-creates a deleted Lease keeps its count.
        lease = Lease(
            metadata=ObjectMeta(name=self._options.name, namespace=self._namespace),
            spec=LeaseSpec(
                holder_identity=self._options.identity,
                lease_duration_seconds=max(1, round(self._options.lease_duration)),
                acquire_time=now,
                renew_time=now,
                lease_transitions=self.leadership.transitions,
            ),
        )
        try:
            created = self._client.create(lease)
        except AlreadyExistsError:
            return False
        self._record_renewal(created, attempt_started)
        return True

    def _patch(self, lease: Lease, spec: JsonObject) -> Lease:
        body = {"metadata": {"resourceVersion": lease.metadata.resource_version}, "spec": spec}
        return self._client.patch(Lease, self._options.name, self._namespace, MergePatch(body))

    def _record_renewal(self, lease: Lease, attempt_started: float) -> None:
        self._observe(lease)
        # Count from the start of the request, because the server may have committed it long before it responded.
        self.leadership.record_renewal(attempt_started, lease.spec.lease_transitions or 0, lease.uid)

    def _observe(self, lease: Lease) -> None:
        """Remember the Lease, and restart its expiry timer if its spec has changed."""
        version = lease.metadata.resource_version
        known = version if self._observed is None else self._observed.metadata.resource_version
        if is_older(version, known):
            # etcd was restored from a backup. The informers may not notice, because a watch from a resourceVersion that
            # the server has not reached can deliver no events. Every replica polls the Lease, so the check is here.
            self.leadership.resign()
            raise LeadershipLost(
                f"the lease {self._namespace}/{self._options.name} went back from version {known} to {version}: the "
                "cluster was restored from a backup, so this process exits to restart with empty caches"
            )
        if self._observed is None or self._observed.spec != lease.spec:
            self._observed_at = self._clock.monotonic()
        self._observed = lease

    def _is_expired(self, lease: Lease) -> bool:
        duration = float(lease.spec.lease_duration_seconds or self._options.lease_duration)
        return self._clock.monotonic() - self._observed_at >= duration

    def _holder(self) -> str | None:
        return None if self._observed is None else self._observed.spec.holder_identity

    def _is_held_by_other(self) -> bool:
        holder = self._holder()
        return bool(holder) and holder != self._options.identity
