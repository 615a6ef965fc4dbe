"""The manager, which starts and stops all components in the right order."""

import threading
from typing import TYPE_CHECKING

import structlog

from homelab_autoscaler.runtime.cache import Cache
from homelab_autoscaler.runtime.client import NO_RETRY, Client, Transport
from homelab_autoscaler.runtime.controller import (
    CacheSyncError,
    ConsistencyGate,
    ControllerRunner,
    report_writes_to_gates,
)
from homelab_autoscaler.runtime.health import HealthChecks
from homelab_autoscaler.runtime.leaderelection import (
    LeaderElector,
    Leadership,
    LeadershipLost,
    always_leading,
    new_identity,
)
from homelab_autoscaler.runtime.manager.runnable_group import RunnableGroup
from homelab_autoscaler.runtime.metrics import Metrics
from homelab_autoscaler.runtime.recorder import CoreSink, EventRecorder
from homelab_autoscaler.runtime.recorder.unreadable import UnreadableReporter
from homelab_autoscaler.runtime.server_clock import ServerClock

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.controller import Controller
    from homelab_autoscaler.runtime.controller.controller import ControllerSpec
    from homelab_autoscaler.runtime.controller.reconcile import Reconciler
    from homelab_autoscaler.runtime.http.server import HttpServer
    from homelab_autoscaler.runtime.manager.options import ManagerOptions, Runnable
    from homelab_autoscaler.runtime.stop import StopSignal

_log = structlog.get_logger("homelab_autoscaler.runtime.manager")
_ELECTION_TOLERANCE = 5.0
"""The liveness check fails if a leader is still running this many seconds after its Lease has expired."""


class StopTimeoutError(Exception):
    """A runnable did not stop within `graceful_timeout`. The message names it."""


class Manager:
    """Owns the client, cache, controllers, leader election, probes, metrics and event recorder of a process.

    Startup order: probe and metrics servers, webhooks, caches (until synced), runnables that need no leadership,
    the event handlers of the controllers, leader election, and runnables that need leadership.

    Shutdown order, within `graceful_timeout`: runnables that need no leadership, those that need it, caches, webhooks
    and servers. Then the Lease is released and queued events are written. Losing the Lease skips the shutdown.

    Attributes:
        client: The uncached client. It rejects writes after leadership is lost.
        cache: The informers. Register them before `run`.
        recorder: Records Kubernetes Events.
        clock: The clock of all components.
        leadership: Whether this process is the leader.
        metrics: The Prometheus metrics.
        checks: The liveness and readiness checks. Add them before `run`.
        health_server: Serves the checks. `run` creates this attribute, and only if `health_address` is set.
        metrics_server: Serves the metrics. `run` creates this attribute, and only if `metrics_address` is set.
    """

    health_server: HttpServer
    metrics_server: HttpServer

    def __init__(self, options: ManagerOptions) -> None:
        self.options = options
        self.clock: Clock = options.clock
        self.metrics = Metrics()
        self.checks = HealthChecks()
        if isinstance(self.clock, ServerClock):
            self.clock.on_jump(_log_clock_jump)
        observer = self.metrics.make_request_observer(options.config.host)
        transport = Transport(
            options.config,
            self.clock,
            pool_size=options.pool_size,
            user_agent=options.name,
            observer=observer,
            on_date=self.clock.observe_date if isinstance(self.clock, ServerClock) else None,
        )
        self._elector = self._make_elector()
        self.leadership: Leadership = (
            self._elector.leadership if self._elector else always_leading(self.clock, new_identity())
        )
        field_manager = options.field_manager or options.name
        self.client = Client(
            options.config,
            self.clock,
            transport=transport,
            field_manager=field_manager,
            write_check=self.leadership.check,
        )
        report_writes_to_gates(self.client)  # Lets a `ConsistencyGate` wait until the cache contains these writes.
        # The cache has its own connections, because each watch occupies one for minutes.
        watch_transport = Transport(
            options.config, self.clock, pool_size=options.pool_size, user_agent=options.name, observer=observer
        )
        self.cache = Cache(watch_transport, self.clock, options=options.reflector)
        self.cache.add_error_observer(self.metrics.observe_watch)
        self.metrics.export_informer_metrics(self.cache)
        # This client does not check leadership, because queued events are written after the Lease is released.
        events_client = Client(
            options.config,
            self.clock,
            transport=Transport(options.config, self.clock, pool_size=2, user_agent=options.name, observer=observer),
            field_manager=field_manager,
            retry=NO_RETRY,
        )
        sink = CoreSink(events_client, self.clock, options.name, self.leadership.identity)
        self.recorder = EventRecorder(
            sink, self.clock, on_dropped=lambda cause: self.metrics.events_dropped.labels(cause).inc()
        )
        self._events_client = events_client
        for client in (self.client, events_client):
            client.on_response(self.metrics.observe_response)
        self._watch_transport = watch_transport
        # Protects the fields below, and wakes `run` on a stop request, a failure or the loss of the Lease.
        self._condition = threading.Condition()
        self._failure: Exception | None = None
        self._leadership_error: LeadershipLost | None = None
        self._ran = False
        self._stopping = False
        self._controllers: dict[str, ControllerRunner] = {}
        # Each group of runnables is one stage of the startup and the shutdown. `_leaders` holds the runnables that need
        # leadership, and `_non_leaders` those that run on every replica.
        self._servers = self._group("server")
        self._webhooks = self._group("webhook")
        self._caches = self._group("cache")
        self._non_leaders = self._group("runnable")
        self._leaders = self._group("leader")
        self._recorders = self._group("recorder")
        self._elections = self._group("election")
        self._add_default_checks()
        unreadable = UnreadableReporter(self.recorder)
        self.client.on_unreadable(unreadable.report)
        self.cache.on_unreadable(unreadable.report)
        self.add(unreadable)

    def add(self, runnable: Runnable, *, needs_leader: bool = True) -> None:
        """Add a runnable. If its startup stage has already been reached, it starts immediately.

        Raises:
            GroupStopped: The manager is stopping.
        """
        group = self._leaders if needs_leader else self._non_leaders
        group.add(runnable)

    def add_controller(self, spec: ControllerSpec, reconciler: Reconciler) -> Controller:
        """Create a controller, register its informers and run it with the manager.

        Raises:
            GroupStopped: The manager is stopping.
            ValueError: A controller of that name was added before.
        """
        read_your_writes = self.options.read_your_writes if spec.read_your_writes is None else spec.read_your_writes
        runner = ControllerRunner(
            spec,
            reconciler,
            self.clock,
            self.cache,
            self.metrics,
            sync_timeout=self.options.cache_sync_timeout,
            gate=ConsistencyGate(self.cache, spec.kind) if read_your_writes else None,
        )
        for watch in spec.watches:
            informer = self.cache.informer(watch.kind, namespace=watch.namespace)
            runner.watch(
                informer, watch.mapper, watch.predicate, spec.resync_period, in_informer_thread=watch.in_informer_thread
            )
        with self._condition:
            if spec.name in self._controllers:
                raise ValueError(
                    f'a controller named "{spec.name}" already exists. Names must be unique, because they label metrics'
                )
            self._controllers[spec.name] = runner
        self.add(runner, needs_leader=spec.needs_leader)
        return runner

    def add_webhook(self, runnable: Runnable) -> None:
        """Add a webhook server, which starts before the caches and stops after them."""
        self._webhooks.add(runnable)

    def run(self, stop: StopSignal) -> None:
        """Run until `stop` is set or a runnable fails.

        Raises:
            LeadershipLost: The Lease was lost. Nothing was stopped, and the caller must exit the process.
            StopTimeoutError: A runnable did not stop in time.
            CacheSyncError: The informers did not sync in time.
            Exception: The error of a failed runnable, raised after all others have stopped.
        """
        with self._condition:
            if self._ran:
                raise RuntimeError("the manager can only be run once")
            self._ran = True
        unsubscribe = stop.on_set(self._wake)
        try:
            try:
                self._start(stop)
                self._wait_for_stop_or_failure(stop)
            except LeadershipLost:
                raise
            except Exception as error:  # noqa: BLE001 - raised below, after the stop
                self._fail("start", error)
            self._raise_if_leadership_lost()
            self._shut_down()
        finally:
            unsubscribe()
        if self._failure is not None:
            raise self._failure

    def _start(self, stop: StopSignal) -> None:
        self._recorders.add(_NamedRunnable("recorder", self.recorder))
        self._recorders.start()
        self.checks.freeze()
        for server in self._http_servers():
            self._servers.add(server)
        self._servers.start()
        self._webhooks.start()
        self._caches.add(_NamedRunnable("informers", self.cache))
        self._caches.start()
        if not self.cache.wait_for_sync(stop, self.options.cache_sync_timeout):
            if stop.is_set():
                return
            missing = ", ".join(self.cache.unsynced())
            raise CacheSyncError(f"informers did not sync within {self.options.cache_sync_timeout:g}s: {missing}")
        self._non_leaders.start()
        for runner in list(self._controllers.values()):
            runner.warm_up(stop)
        if stop.is_set():
            return
        if self._elector is None:
            self._start_leader_runnables()
        else:
            self._elections.add(_Election(self, self._elector))
            self._elections.start()

    def _start_leader_runnables(self) -> None:
        self.leadership.since = self.clock.now()
        if self.options.before_leading is not None:
            self.options.before_leading()
        self._leaders.start()

    def _wait_for_stop_or_failure(self, stop: StopSignal) -> None:
        with self._condition:
            while not stop.is_set() and self._failure is None and self._leadership_error is None:
                self.clock.wait(self._condition, None)

    def _shut_down(self) -> None:
        timeout = self.options.graceful_timeout
        deadline = None if timeout < 0 else self.clock.monotonic() + timeout
        with self._condition:
            self._stopping = True
        _log.info("stopping", grace=timeout)
        still_running: list[str] = []  # The names of the runnables that did not stop in time.
        stop_order = (self._non_leaders, self._leaders, self._caches, self._webhooks, self._servers)
        is_graceful = timeout != 0  # A timeout of 0 means not to wait, so runnables that still run are no error.
        for group in stop_order:
            group.request_stop()
            still_running += group.join(_time_left(deadline, self.clock))
            if still_running and is_graceful:
                break
        self._raise_if_leadership_lost()
        self.client.close()  # Ends the retries of runnables that are still running.
        self._elections.request_stop()
        self._elections.join(_time_left(deadline, self.clock))
        # A runnable that has not stopped may still be writing. The Lease is then left to expire, which delays the next
        # leader.
        if self._elector is not None and not still_running:
            self._elector.release()
        self.leadership.resign()
        # Stop the event recorder, and any group that the loop above skipped after a timeout.
        for group in (*stop_order, self._recorders):
            group.request_stop()
        still_running += self._recorders.join(_time_left(deadline, self.clock))
        self._events_client.close()
        self._watch_transport.close()
        if still_running and is_graceful and self._failure is None:
            self._failure = StopTimeoutError(
                f"runnables did not stop within {timeout:g}s: {', '.join(sorted(set(still_running)))}"
            )

    def handle_leadership_lost(self, error: LeadershipLost) -> None:
        """Handle the loss of the Lease. Called from the election thread."""
        self.metrics.leader.labels(self._lease_name()).set(0)
        _log.critical("leadership lost, exiting", error=str(error))
        if self.options.on_leadership_lost is not None:
            self.options.on_leadership_lost(error)
        with self._condition:
            self._leadership_error = error
            self._condition.notify_all()

    def handle_leadership_acquired(self) -> None:
        """Start the runnables that need leadership. Called from the election thread."""
        self.metrics.leader.labels(self._lease_name()).set(1)
        self._start_leader_runnables()

    def _group(self, name: str) -> RunnableGroup:
        return RunnableGroup(name, self.clock, self._fail)

    def _fail(self, name: str, error: Exception) -> None:
        with self._condition:
            if self._stopping:
                _log.warning("runnable failed during shutdown", runnable=name, error=str(error))
                return
            if self._failure is None:
                _log.error("runnable failed, stopping the manager", runnable=name, exc_info=error)
                self._failure = error
            self._condition.notify_all()

    def _raise_if_leadership_lost(self) -> None:
        if self._leadership_error is not None:
            raise self._leadership_error

    def _wake(self) -> None:
        with self._condition:
            self._condition.notify_all()

    def _lease_name(self) -> str:
        return self.options.leader_election.name if self.options.leader_election else ""

    def _make_elector(self) -> LeaderElector | None:
        election = self.options.leader_election
        if election is None:
            return None
        namespace = election.namespace or self.options.config.namespace
        if not namespace:
            raise ValueError("leader election needs a namespace. Set one in its options or in the client config")
        self.metrics.leader.labels(election.name).set(0)
        client = Client(
            self.options.config,
            self.clock,
            transport=Transport(
                self.options.config,
                self.clock,
                pool_size=1,
                user_agent=f"{self.options.name}/leader-election",
                observer=self.metrics.make_request_observer(self.options.config.host),
                # The clock follows the Date header of responses. An idle manager sends little but Lease renewals.
                on_date=self.clock.observe_date if isinstance(self.clock, ServerClock) else None,
            ),
            field_manager=self.options.field_manager or self.options.name,
            retry=NO_RETRY,
            timeout=max(1.0, election.renew_deadline / 2),
        )
        client.on_response(self.metrics.observe_response)
        slow_path_total = self.metrics.leader_slowpath.labels(election.name)
        return LeaderElector(client, self.clock, election, namespace, on_slow_path=slow_path_total.inc)

    def _http_servers(self) -> list[HttpServer]:
        health, metrics = self.options.health_address, self.options.metrics_address
        if health is None and metrics is None:
            return []
        # Commands such as `status` import this module and must not pay for loading aiohttp.
        from homelab_autoscaler.runtime.http.endpoints import monitoring_server  # noqa: PLC0415

        registry = self.metrics.registry
        if health is not None and health == metrics:
            self.health_server = self.metrics_server = monitoring_server(health, checks=self.checks, registry=registry)
            return [self.health_server]
        servers: list[HttpServer] = []
        if health is not None:
            self.health_server = monitoring_server(health, checks=self.checks)
            servers.append(self.health_server)
        if metrics is not None:
            self.metrics_server = monitoring_server(metrics, registry=registry)
            servers.append(self.metrics_server)
        return servers

    def _add_default_checks(self) -> None:
        def check_caches() -> None:
            missing = self.cache.unsynced()
            if missing:
                raise RuntimeError(f"informers have not synced yet: {', '.join(missing)}")
            silence = self.cache.seconds_since_contact()
            if self.cache.informers() and silence > self.options.cache_max_silence:
                raise RuntimeError(f"an informer has received nothing from the API server for {silence:.0f}s")

        def check_election() -> None:
            options = self.options.leader_election
            age = self.leadership.seconds_since_renewal()
            if options is not None and age is not None and age > options.lease_duration + _ELECTION_TOLERANCE:
                raise RuntimeError(f"the Lease was last renewed {age:.0f}s ago, but this process has not exited")

        self.checks.add_readyz("informers", check_caches)
        self.checks.add_healthz("leader-election", check_election)
        self.checks.add_healthz("ping", lambda: None)


class _NamedRunnable:
    """Gives a runnable a name, which is used for its thread."""

    def __init__(self, name: str, runnable: Runnable) -> None:
        self.name = name
        self._runnable = runnable

    def run(self, stop: StopSignal) -> None:
        self._runnable.run(stop)


class _Election:
    """A runnable that acquires the Lease and then renews it."""

    name = "elector"

    def __init__(self, manager: Manager, elector: LeaderElector) -> None:
        self._manager = manager
        self._elector = elector

    def run(self, stop: StopSignal) -> None:
        try:
            if not self._elector.acquire(stop):
                return
            self._manager.handle_leadership_acquired()
            self._elector.hold(stop)
        except LeadershipLost as error:
            self._manager.handle_leadership_lost(error)


def _time_left(deadline: float | None, clock: Clock) -> float | None:
    return None if deadline is None else max(0.0, deadline - clock.monotonic())


def _log_clock_jump(seconds: float) -> None:
    _log.warning("clock differs from the API server's, using the server's time", seconds=seconds)
