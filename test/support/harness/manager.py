"""Runs a manager in the test process and simulates its crash at a chosen write."""

import contextlib
import threading
import time
from typing import TYPE_CHECKING, Any, NoReturn

from harness.faults.injector import Fault, FaultInjector, NameNormalizer, WritePoint
from homelab_autoscaler.controllers.dependencies import ControllerOptions
from homelab_autoscaler.controllers.setup import setup_controllers
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import PoolState
from homelab_autoscaler.runtime import (
    LeaderElectionOptions,
    Manager,
    ManagerOptions,
    ServerClock,
    StopSignal,
    SystemClock,
    load_config,
)

if TYPE_CHECKING:
    from homelab_autoscaler.settings import Settings

LEASE_NAME = LEADER_LEASE


class InProcessManager:
    """One manager instance for the pool in one namespace."""

    def __init__(
        self,
        kubeconfig: str,
        namespace: str,
        settings: Settings,
        fault: Fault | None = None,
        at: int | WritePoint = 0,
        *,
        names: NameNormalizer | None = None,
        armed: bool = True,
        lease: str = LEASE_NAME,
        **controller_options: Any,
    ) -> None:
        options = ManagerOptions(
            config=load_config(kubeconfig),
            clock=ServerClock(),
            leader_election=LeaderElectionOptions(
                name=lease, namespace=namespace, lease_duration=15, renew_deadline=10, retry_period=0.2
            ),
            graceful_timeout=20,
            on_leadership_lost=self._on_leadership_lost,
        )
        self.manager = Manager(options)
        self.injector = FaultInjector(
            self.manager.client.transport, self._mark_killed, fault, at, names, author=self._author, armed=armed
        )
        self.manager.client.transport = self.injector
        # The provider's view of the pool, without the gRPC server.
        self._provider_pool = PoolState(self.manager.client, self.manager.cache, SystemClock(), settings, namespace)
        controller_options |= {"namespace": namespace, "own_namespace": namespace}
        setup_controllers(self.manager, settings, ControllerOptions(**controller_options))
        self.stop = StopSignal()
        self.failure: BaseException | None = None
        self._killed = threading.Event()
        self._thread = threading.Thread(target=self._run, name=f"manager-{namespace}", daemon=True)

    def start(self) -> InProcessManager:
        self._thread.start()
        return self

    def _run(self) -> None:
        try:
            self.manager.run(self.stop)
        except Exception as error:  # noqa: BLE001 - the test checks it
            self.failure = error

    def _on_leadership_lost(self, error: Exception) -> NoReturn:
        """Simulate the process exit after a loss of leadership: block all further requests and stop the manager."""
        self._disconnect()
        raise error

    def _disconnect(self) -> None:
        self.injector.dead = True
        self.manager.client.close()  # Otherwise its threads retry every failed request, which delays the restart.

    def _mark_killed(self) -> None:
        self._disconnect()
        self._killed.set()
        self.stop.set()

    def kill(self) -> None:
        """Simulate `kill -9`: nothing more is written and the Lease is not released."""
        self._mark_killed()
        self.join()

    def _author(self) -> str:
        leadership = self.manager.leadership
        return f"{leadership.identity}/{leadership.transitions}"

    def target(self, group: str) -> int | None:
        """Return the target size that Cluster Autoscaler would get, or None if it is not available yet."""
        if not self.manager.cache.wait_for_sync(self.stop, 0.0):
            return None
        with contextlib.suppress(CallError):
            return self._provider_pool.view(group).target
        return None

    def is_idle_for(self, seconds: float) -> bool:
        """Return whether the manager is the leader, has empty queues and has sent no request for `seconds`.

        Leases and Events do not count. Controllers must also have synced, because a new leader on a busy machine may
        take longer than `seconds` to start its first reconcile.
        """
        controllers = self.manager._controllers.values()  # noqa: SLF001 - this project's runtime
        synced = all(
            controller._registrations and all(r.has_synced() for r in controller._registrations)  # noqa: SLF001
            for controller in controllers
        )
        busy = not synced or any(len(controller.queue) or controller.queue.processing() for controller in controllers)
        is_leader = self.manager.leadership.is_leader()
        return is_leader and not busy and time.monotonic() - self.injector.active_at > seconds

    @property
    def killed(self) -> bool:
        return self._killed.is_set()

    def close(self) -> None:
        """Stop the manager gracefully."""
        self.stop.set()
        self.join()

    def join(self) -> None:
        self._thread.join(30)
        assert not self._thread.is_alive(), "the manager did not stop"
