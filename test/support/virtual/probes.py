"""Replaces the network of standalone machines' probes on virtual time."""

from collections import defaultdict
from concurrent.futures import Future

from homelab_api.v2alpha1.probe import ProbeState, ProbeStatus


class FakeProber:
    """Answers a probe of the host `<name>.lan` from the simulated machine with that name.

    Attributes:
        silent: The machines whose probes fail even while they are up.
        not_ready: The machines whose readiness probe fails.
        hanging_ports: The ports whose probes never end.
        addresses: The IP address of each machine that has one. It can be probed too.
        attempts: The machine of each attempt so far.
        results: The time and the state of each result, by machine.
    """

    def __init__(self, room, now):
        self._room, self._now = room, now
        self.results, self.hanging_ports = defaultdict(list), set()
        self.silent, self.not_ready, self.addresses, self.attempts = set(), set(), {}, []

    def __call__(self, probe):
        attempt = Future()
        if probe.target.port in self.hanging_ports:
            return attempt
        attempt.set_result(self._result(probe))
        self.results[self.attempts[-1]].append((self._now(), attempt.result().state))
        return attempt

    def _result(self, probe):
        host = probe.target.host
        name = next((name for name, address in self.addresses.items() if address == host), host.removesuffix(".lan"))
        self.attempts.append(name)
        if name in self.silent or not any(entry.name == name and entry.power == "up" for entry in self._room.fleet):
            return ProbeStatus(state=ProbeState.NO_RESPONSE, message=f"{host}:{probe.target.port}: no response")
        address = self.addresses.get(name, "")
        if probe.readiness and name in self.not_ready:
            return ProbeStatus(state=ProbeState.NOT_READY, message=f"{host}: the service is not ready", address=address)
        return ProbeStatus(state=ProbeState.READY, address=address)
