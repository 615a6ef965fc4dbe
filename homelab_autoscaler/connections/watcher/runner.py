"""The watcher's main loop. It never waits for the API server, so a machine gets its address back during an outage."""

import math
import selectors
import socket
import threading
import time
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any, Final

import structlog

from homelab_autoscaler.connections.messages import REPORTS, TARGETS, MachineReport, Problem, Target
from homelab_autoscaler.connections.watcher.host import HostNetwork
from homelab_autoscaler.connections.watcher.link import Link
from homelab_autoscaler.connections.watcher.reporter import Reporter
from homelab_autoscaler.minimal_client import MinimalClient, ObjectWatch

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.connections.watcher.proxy import State
    from homelab_autoscaler.minimal_client import ServerConfig
    from homelab_autoscaler.slot.allowed_probes import AllowedProbes

log = structlog.get_logger(__name__)

_NETWORK_INTERVAL: Final = 10.0
"""How often the node's interfaces and routes are read again."""
_LAST_REPORT_TIMEOUT: Final = 3.0


class Watcher:
    """Keeps one `Link` for each target that it may answer for.

    Args:
        server: The API server.
        namespace: The namespace of the two ConfigMaps.
        node: The name of the node that the watcher runs on.
        allowed: The addresses that the administrator has allowed.
    """

    def __init__(self, server: ServerConfig, namespace: str, node: str, allowed: AllowedProbes) -> None:
        config_maps = f"/api/v1/namespaces/{namespace}/configmaps"
        self._allowed = allowed
        self._watch = ObjectWatch(MinimalClient(server), config_maps, TARGETS, self._receive_targets)
        self._reporter = Reporter(MinimalClient(server), f"{config_maps}/{REPORTS}", node)
        self._selector = selectors.DefaultSelector()
        self._stop = threading.Event()
        self._alarm, self._alarm_trigger = socket.socketpair()
        self._targets: dict[str, Target] = {}
        self._links: dict[str, Link] = {}
        self._problems: dict[str, MachineReport] = {}
        self._logged: dict[str, State | Problem] = {}
        self._sync_at = -math.inf

    def stop(self) -> None:
        """Make `run` return. Any thread may call this."""
        self._stop.set()
        self._wake_loop()

    def run(self) -> None:
        """Run until `stop` is called. Give all addresses back, also after an error."""
        self._start_thread("targets", self._watch.run)
        reporter = self._start_thread("reports", self._reporter.run)
        self._selector.register(self._alarm, selectors.EVENT_READ, self._on_alarm)
        with closing(self._selector), self._alarm, self._alarm_trigger:
            try:
                while not self._stop.is_set():
                    self._step()
            finally:
                self._stop.set()
                self._watch.interrupt()
                for key in list(self._links):
                    self._links.pop(key).close()
        reporter.join(_LAST_REPORT_TIMEOUT)

    def _start_thread(self, name: str, work: Callable[[threading.Event], None]) -> threading.Thread:
        """Run `work` until the stop. If it fails, the process ends too, so that Kubernetes restarts it."""

        def run() -> None:
            try:
                work(self._stop)
            finally:
                self.stop()

        thread = threading.Thread(target=run, name=name, daemon=True)
        thread.start()
        return thread

    def _receive_targets(self, config_map: dict[str, Any] | None) -> None:
        data = (config_map or {}).get("data") or {}
        self._targets = {key: target for key, text in data.items() if (target := Target.parse(text))}
        self._wake_loop()

    def _wake_loop(self) -> None:
        with suppress(OSError):  # The loop has ended.
            self._alarm_trigger.send(b"!")

    def _on_alarm(self, now: float) -> None:
        self._alarm.recv(4096)
        self._sync_at = now

    def _step(self) -> None:
        due_at = min([self._sync_at, *(link.proxy.due_at for link in self._links.values())])
        events = self._selector.select(max(0.0, due_at - time.monotonic()))
        now = time.monotonic()
        for registration, _ in events:
            registration.data(now)
        if now >= self._sync_at:
            self._sync(now)
        for link in self._links.values():
            link.tick_if_due(now)
        reports = {key: link.proxy.report(now) for key, link in self._links.items()} | self._problems
        self._log_changes(reports)
        self._reporter.submit(reports)

    def _sync(self, now: float) -> None:
        """Open, update and close the links."""
        self._sync_at, targets, network = now + _NETWORK_INTERVAL, self._targets, HostNetwork.read()
        self._problems = {}
        for key in self._links.keys() - targets.keys():
            self._links.pop(key).close()
        for key, target in targets.items():
            if problem := self._sync_link(key, target, network, now):
                self._problems[key] = MachineReport(address=target.address, problem=problem)

    def _sync_link(self, key: str, target: Target, network: HostNetwork, now: float) -> Problem | None:
        attachment, link = network.attach(target.address, self._allowed), self._links.get(key)
        if self._reporter.is_cut_off(now):
            target = target.model_copy(update={"is_down": False})  # Another watcher may have to take the address.
        if link and (link.attachment, link.proxy.target.address) == (attachment, target.address):
            link.update(target, now)
            return None
        if link:
            self._links.pop(key).close()
        if isinstance(attachment, Problem):
            return attachment
        # Links that tick together cost only one step of the loop.
        first_tick = max(now, min((other.proxy.due_at for other in self._links.values()), default=now))
        try:
            self._links[key] = Link(target, attachment, self._selector, first_tick)
        except OSError as error:
            if self._logged.get(key) is not Problem.SOCKET_FAILED:
                log.exception("cannot open a packet socket. The watcher needs the capability NET_RAW", error=str(error))
            return Problem.SOCKET_FAILED
        return None

    def _log_changes(self, reports: dict[str, MachineReport]) -> None:
        current = {key: report.problem or self._links[key].proxy.state for key, report in reports.items()}
        for key, state in current.items():
            if state is not self._logged.get(key):
                log.info("state changed", machine=key, address=str(reports[key].address), state=state.name.lower())
        self._logged = current
