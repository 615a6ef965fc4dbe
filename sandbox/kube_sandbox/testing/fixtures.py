"""The objects behind the `faults`, `write_log` and `cluster_clock` fixtures. They need the embedded API server.

The server runs in another thread. `RunningApiServer.run` runs a function there, and `call` runs a coroutine.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from typing import TYPE_CHECKING

from kube_sandbox.clock import FastForwardSandboxClock

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from kube_sandbox.apiserver import Fault, Write
    from kube_sandbox.testing.api_server import RunningApiServer


class InjectedFault:
    """A handle for a fault that was added to the API server.

    Attributes:
        fault: The fault's definition.
    """

    def __init__(self, server: RunningApiServer, fault: Fault) -> None:
        """Activate the fault on the server."""
        self.fault = fault
        self._server = server
        self._fault_id = server.add_fault(fault)
        self._final_hits: int | None = None

    @property
    def hits(self) -> int:
        """How many times the fault has been triggered."""
        if self._final_hits is not None:
            return self._final_hits
        return self._server.run(lambda: self._server.server.faults.hits(self._fault_id))

    def remove(self) -> None:
        """Deactivate the fault. `hits` keeps its last value."""
        if self._final_hits is None:
            self._final_hits = self.hits
            self._server.run(lambda: self._server.server.faults.remove(self._fault_id))


class FaultInjection:
    """Tracks the faults that one test injects."""

    def __init__(self, server: RunningApiServer) -> None:
        self._server = server
        self._injected: list[InjectedFault] = []

    def add(self, fault: Fault) -> InjectedFault:
        """Activate a fault until it is removed or the test ends."""
        injected = InjectedFault(self._server, fault)
        self._injected.append(injected)
        return injected

    def close(self) -> None:
        """Deactivate all faults."""
        for injected in self._injected:
            injected.remove()

    @property
    def untriggered(self) -> tuple[Fault, ...]:
        """The faults with probability 1 that were never triggered. A test with such a fault proves nothing about it."""
        return tuple(
            injected.fault for injected in self._injected if not injected.hits and injected.fault.probability == 1
        )


class WriteLogView:
    """The API writes since a test started, oldest first. Iterate over them, or filter them with `select`."""

    def __init__(self, server: RunningApiServer) -> None:
        """Start the view at the current end of the server's write log."""
        self._server = server
        self._log = server.server.writes
        self._start_index = server.run(self._total_writes)

    def _total_writes(self) -> int:
        """Return the number of logged writes, including old ones that the log has dropped."""
        return len(self._log) + self._log.dropped

    def __iter__(self) -> Iterator[Write]:
        """Iterate over all writes since the test started.

        Raises:
            RuntimeError: The test made more writes than the log retains.
        """

        def read() -> list[Write]:
            if self._log.dropped > self._start_index:
                raise RuntimeError(f"the write log keeps {len(self._log)} writes, and this test made more")
            return list(self._log)[self._start_index - self._log.dropped :]

        return iter(self._server.run(read))

    def select(
        self,
        verb: str = "*",
        resource: str = "*",
        *,
        subresource: str = "*",
        namespace: str = "*",
        name: str = "*",
        user: str = "*",
        agent: str = "*",
    ) -> list[Write]:
        """Return the writes that match all the given shell patterns, which work as in a `Fault`.

        Args:
            verb: One of create, update, patch, delete and deletecollection.
            resource: The plural name, as in the URL path.
            subresource: Empty for a write to the object itself.
            namespace: Empty for a cluster-scoped object.
            name: The object's name.
            user: The user who made the write.
            agent: The client's User-Agent, up to the first slash.
        """
        patterns = {
            "verb": verb,
            "resource": resource,
            "subresource": subresource,
            "namespace": namespace,
            "name": name,
            "user": user,
            "agent": agent,
        }
        return [
            write
            for write in self
            if all(fnmatchcase(getattr(write, field), pattern) for field, pattern in patterns.items())
        ]


class ClusterClock:
    """The clock of the API server and the simulators. It runs in real time and can be advanced.

    The program under test has its own clock, which is not affected.
    """

    def __init__(self, server: RunningApiServer) -> None:
        """Wrap the server's clock, which must be a `FastForwardSandboxClock`."""
        clock = server.server.clock
        assert isinstance(clock, FastForwardSandboxClock), "the server must be started by embedded_control_plane"
        self._server = server
        self._clock = clock

    def now(self) -> datetime:
        """Return the cluster's current time as a timezone-aware UTC datetime."""
        return self._clock.now()

    def advance(self, seconds: float) -> None:
        """Skip ahead by `seconds`. Everything that was due in that time happens, in order.

        The program under test still reacts in real time, so wait for its reaction afterwards.
        """
        self._server.call(self._clock.advance(seconds))

    def reset_wall_clock(self) -> None:
        """Reset the wall clock to the system time. Timers that were skipped are not undone."""
        self._server.run(self._clock.reset_wall_clock)
