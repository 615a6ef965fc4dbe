"""Replaces the network of standalone machines' probes on virtual time."""

from collections import defaultdict
from concurrent.futures import Future

from homelab_api.v2alpha1.probe import ProbeState, ProbeStatus
from homelab_autoscaler.slot.prober import ProbeResult
from homelab_autoscaler.util.ssh_limits import Reply


class FakeProber:
    """Answers a probe of the host `<name>.lan` from the simulated machine with that name.

    Attributes:
        silent: The machines whose probes fail even while they are up.
        replaced: The machines at whose address another device answers.
        not_ready: The machines whose readiness probe fails.
        replies: How a machine that is on reacts at a port that is not open, by machine and port.
        hanging_ports: The ports whose probes never end.
        addresses: The IP address of each machine that has one. It can be probed too.
        attempts: The machine of each attempt so far.
        connections: The time, the machine and the port of each TCP probe that a machine has reacted to.
        results: The time and the state of each result, by machine.
    """

    def __init__(self, room, now):
        self._room, self._now = room, now
        self.results, self.hanging_ports = defaultdict(list), set()
        self.silent, self.not_ready, self.addresses, self.attempts = set(), set(), {}, []
        self.replaced, self.replies, self.connections = set(), {}, []

    def __call__(self, probe, *, only_readiness=False):
        attempt = Future()
        if probe.target.port in self.hanging_ports:
            return attempt
        host = probe.target.host
        name = next((name for name, address in self.addresses.items() if address == host), host.removesuffix(".lan"))
        status = self._status(name, probe)
        tried = probe.handlers[int(only_readiness) : 2 if status.state.is_up else 1] if self._is_up(name) else ()
        ports = [handler.tcp_socket.port for handler in tried if handler.tcp_socket]
        self.attempts.append(name)
        self.connections += [(self._now(), name, port) for port in ports]
        if only_readiness and not status.state.is_up:
            status = ProbeStatus(state=ProbeState.NOT_READY, message=status.message)
        else:
            self.results[name].append((self._now(), status.state))
        attempt.set_result(
            ProbeResult(status, {port: self.replies.get((name, port), Reply.ANSWERED) for port in ports})
        )
        return attempt

    def _is_up(self, name):
        is_up = any(entry.name == name and entry.power == "up" for entry in self._room.fleet)
        return name in self.replaced or (is_up and name not in self.silent)

    def _status(self, name, probe):
        host, port = probe.target.host, probe.target.port
        if not self._is_up(name) or (name, port) in self.replies:
            return ProbeStatus(state=ProbeState.NO_RESPONSE, message=f"{host}:{port}: no response")
        address = self.addresses.get(name, "")
        if probe.readiness and name in self.not_ready:
            return ProbeStatus(state=ProbeState.NOT_READY, message=f"{host}: the service is not ready", address=address)
        return ProbeStatus(state=ProbeState.READY, address=address)
