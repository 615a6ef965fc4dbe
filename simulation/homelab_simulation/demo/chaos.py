"""Kills the manager at random times during the demo, to show that it recovers without losing work."""

import random
import threading
from itertools import pairwise
from typing import TYPE_CHECKING, Final, Self

from homelab_autoscaler.runtime import ApiError

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.screen import Screen

LEASE_FLAGS: Final = ("--lease-duration=3s",)
"""Leader election flags for the manager.

A new manager must wait for the old Lease to expire.
"""
_LEADER_POLL_INTERVAL: Final = 0.1
_RECOVERY_SECONDS: Final = 2.0
"""The time that each new leader gets to work. A restart takes minutes of simulated time, so a claim would miss its
deadline if several leaders in a row were killed before their first reconcile."""
_COUNTDOWN_TICK: Final = 0.02
_IDLE_SPEED: Final = 0.03
"""The speed of the countdown while the pool is idle, relative to real time."""


class ManagerKiller:
    """A context manager that kills the manager with SIGKILL at random times, from a background thread.

    The kills should hit the manager while it is working. The countdown to the next kill therefore runs at full speed
    during power operations, very slowly while the pool is idle, and not at all while there is no leader.
    """

    def __init__(
        self,
        children: ChildProcesses,
        screen: Screen,
        get_leader: Callable[[], str],
        is_busy: Callable[[], bool],
        *,
        kills: int,
        spread_seconds: float,
        seed: int | None,
    ) -> None:
        """Plan the kills. Entering the context starts the thread.

        Args:
            children: Holds the manager process and restarts it.
            screen: Displays each kill.
            get_leader: Returns the identity of the current leader. It may raise ApiError.
            is_busy: Returns whether the countdown should run at full speed, for example while a machine boots.
            kills: The number of kills.
            spread_seconds: The kill times are drawn from this many seconds of countdown at full speed.
            seed: The random seed for the kill times, or None to pick one.
        """
        self.seed = random.randrange(10**6) if seed is None else seed  # noqa: S311 - not used for security
        rng = random.Random(self.seed)  # noqa: S311 - not used for security
        moments = sorted(rng.uniform(0, spread_seconds) for _ in range(kills))
        self._countdowns = [later - earlier for earlier, later in pairwise([0.0, *moments])]
        self._children = children
        self._screen = screen
        self._get_leader = get_leader
        self._is_busy = is_busy
        self._stop = threading.Event()
        self._done = threading.Event()
        self._thread = threading.Thread(target=self._run, name="killer", daemon=True)

    def __enter__(self) -> Self:
        if self._countdowns:
            self._screen.info(
                f"The operator will be killed {len(self._countdowns)} times at random (--seed {self.seed})."
            )
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    @property
    def done(self) -> bool:
        """Whether all kills have happened and a new leader has been elected."""
        return self._done.is_set()

    def _run(self) -> None:
        for number, countdown in enumerate(self._countdowns, start=1):
            remaining = countdown
            while remaining > 0:
                if self._stop.wait(_COUNTDOWN_TICK):
                    return
                speed = 1.0 if self._is_busy() else _IDLE_SPEED
                remaining -= _COUNTDOWN_TICK * speed
            victim = self._children.named("manager")
            old_leader = self._leader()
            victim.process.kill()
            self._screen.info(f"Killed the operator ({number} of {len(self._countdowns)}, PID {victim.pid}).")
            while self._leader() in ("", old_leader):  # Wait for a new leader.
                if self._stop.wait(_LEADER_POLL_INTERVAL):
                    return
            if self._stop.wait(_RECOVERY_SECONDS):
                return
        self._done.set()

    def _leader(self) -> str:
        """Return the leader's identity, or an empty string if there is none or it cannot be read."""
        try:
            return self._get_leader()
        except ApiError:
            return ""
