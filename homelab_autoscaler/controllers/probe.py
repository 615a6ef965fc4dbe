"""The probe controller: polls each standalone machine, and stores changes in its slot's `status.probe`.

A reconcile only starts an attempt or takes its result, so a machine that drops all packets delays no other. See
docs/design/standalone-machines.md.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_api.v2alpha1.probe import Probe, ProbeState, ProbeStatus
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_SLOT
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result
from homelab_autoscaler.slot.ssh_ports import probed_ssh_ports
from homelab_autoscaler.util.ssh_limits import STEADY_PAUSE, Pace, Reply

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Future

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.slot.prober import ProbeResult

FAILURE_THRESHOLD: Final = 5
"""A probe that succeeded must fail this often in a row before the status changes."""
# Multiples of the setting `machine_poll`, which applies while a change is expected.
_INTERVAL_FACTOR_ON: Final = 10
_INTERVAL_FACTOR_OFF: Final = 60
_INTERVAL_FACTOR_SSH: Final = 2
"""Attempts queue up for three seconds while the node waits for an ARP reply, and then arrive together."""
_NO_PROBER: Final = ProbeStatus(
    state=ProbeState.NOT_ALLOWED, message="no address may be probed. Set the Helm value probes.allowed"
)


@dataclass(slots=True)
class _Poll:
    """The polling of one slot with one probe.

    Attributes:
        started_at: The monotonic time of the last attempt.
        last_state: Its result, even if that is not confirmed yet.
        is_only_readiness: That attempt left out the first probe, because its SSH port had to wait.
        blocked_ports: The ports at which a firewall has rejected an attempt. They are treated like SSH ports.
        pace: When the SSH port may be contacted again while a change is expected.
        ssh_answered_at: When the last attempt ended, if the SSH port reacted to it.
    """

    slot_uid: str
    probe: Probe
    attempt: Future[ProbeResult] | None = None
    started_at: float = float("-inf")
    failures: int = 0
    status: ProbeStatus | None = None
    last_state: ProbeState | None = None
    is_only_readiness: bool = False
    blocked_ports: set[int] = field(default_factory=set)
    pace: Pace = field(default_factory=Pace)
    ssh_answered_at: float | None = None

    def limited_ports(self, slot: Node) -> set[int]:
        """Return the probed ports that may allow only a few connections."""
        return probed_ssh_ports(slot) | self.blocked_ports


class ProbeReconciler:
    """Reconciles the slots that have or had `spec.probe`."""

    enqueue: Callable[[Request], None]

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps
        self._polls: dict[Request, _Poll] = {}

    def reconcile(self, request: Request) -> Result:
        """Store the result of the last attempt, and start the next one when it is due."""
        deps, key = self._deps, (request.namespace, request.name)
        slot, poll = deps.cached.slots.get(request.name, request.namespace), self._polls.get(request)
        if slot is None or slot.spec.probe is None or slot.spec.unsupported_reason:
            self._polls.pop(request, None)
            deps.probed_slots.pop(key, None)
            if slot is not None and slot.status.probe and not slot.spec.unsupported_reason:
                deps.client.patch_status(slot, {"probe": None})
            return Result()
        if poll is None or (poll.slot_uid, poll.probe) != (slot.uid, slot.spec.probe):
            poll = self._polls[request] = _Poll(slot.uid, slot.spec.probe)
        if deps.options.prober is None:
            self._take_result(slot, poll, _NO_PROBER)
        elif poll.attempt is not None and poll.attempt.done():
            attempt, poll.attempt = poll.attempt, None
            self._take_attempt(slot, poll, attempt.result())
        result = self._start_if_due(request, slot, poll)
        if poll.status is not None:
            deps.probed_slots[key] = (poll.probe, poll.status)
            if poll.status != slot.status.probe:
                patch = {"probe": poll.status.to_replacement_patch()}
                deps.client.patch_status(slot, patch, resource_version=slot.metadata.resource_version)
        return result

    def _take_attempt(self, slot: Node, poll: _Poll, result: ProbeResult) -> None:
        poll.blocked_ports |= {port for port, reply in result.replies.items() if reply is Reply.BLOCKED}
        if not poll.is_only_readiness:
            replies = {result.replies.get(port) for port in poll.limited_ports(slot)}
            reply = next((reply for reply in (Reply.BLOCKED, Reply.ANSWERED) if reply in replies), Reply.NONE)
            now = self._deps.clock.monotonic()
            poll.pace.record(reply, now)
            poll.ssh_answered_at = None if reply is Reply.NONE else now
        poll.last_state = result.status.state
        self._take_result(slot, poll, result.status)

    def _take_result(self, slot: Node, poll: _Poll, result: ProbeStatus) -> None:
        old, now = poll.status or slot.status.probe, self._deps.clock.now().replace(microsecond=0)
        is_worse = old is not None and old.state.is_up and result.state not in {old.state, ProbeState.READY}
        poll.failures = poll.failures + 1 if is_worse and result.state is not ProbeState.NOT_ALLOWED else 0
        if 0 < poll.failures < FAILURE_THRESHOLD:
            return
        since = old.since if old and old.state.is_up == result.state.is_up else None
        # The error of a machine that is off can alternate, for example between a timeout and "no route to host".
        keeps_message = poll.status is not None and poll.status.state is result.state and not self._is_starting(slot)
        poll.failures = 0
        poll.status = ProbeStatus(
            state=result.state,
            message=old.message if old and keeps_message else result.message,
            address=result.address or (old.address if old else ""),
            since=min(since or now, now),
        )

    def _start_if_due(self, request: Request, slot: Node, poll: _Poll) -> Result:
        prober, now = self._deps.options.prober, self._deps.clock.monotonic()
        if prober is None or poll.attempt is not None:
            return Result()
        ssh_due_at = self._ssh_due_at(slot, poll)
        only_readiness = now < ssh_due_at and self._awaits_other_port(slot, poll)
        due_at = poll.started_at + self._interval(slot, poll)
        due_at = due_at if only_readiness else max(due_at, ssh_due_at)
        if now < due_at:
            return Result(requeue_after=due_at - now)
        poll.started_at, poll.is_only_readiness = now, only_readiness
        poll.attempt = prober(poll.probe, only_readiness=only_readiness)
        poll.attempt.add_done_callback(lambda _: self.enqueue(request))
        return Result()

    def _ssh_due_at(self, slot: Node, poll: _Poll) -> float:
        """Return when the limits of an SSH port allow the next attempt. Only a boot may use more than its share."""
        if poll.ssh_answered_at is not None:
            steady_at = poll.ssh_answered_at + STEADY_PAUSE
            is_booting = poll.last_state is not ProbeState.READY and self._is_starting(slot)
            return poll.pace.due_at if is_booting else max(poll.pace.due_at, steady_at)
        is_down = poll.status is not None and not poll.status.state.is_up
        factor = _INTERVAL_FACTOR_SSH if is_down and poll.limited_ports(slot) else 0
        return poll.started_at + factor * self._deps.settings.machine_poll

    def _awaits_other_port(self, slot: Node, poll: _Poll) -> bool:
        """Return whether only a readiness probe without a limit fails, during a boot or before that is confirmed."""
        readiness = poll.probe.readiness
        if readiness is None or (readiness.tcp_socket and readiness.tcp_socket.port in poll.limited_ports(slot)):
            return False
        return poll.last_state is ProbeState.NOT_READY and (poll.failures > 0 or self._is_starting(slot))

    def _interval(self, slot: Node, poll: _Poll) -> float:
        shortest = self._deps.settings.machine_poll
        if poll.status is None or poll.failures or self._is_starting(slot):
            return shortest
        may_be_on = poll.status.state.is_up or any(claim.holds_machine for claim in self._claims(slot))
        return shortest * (_INTERVAL_FACTOR_ON if may_be_on else _INTERVAL_FACTOR_OFF)

    def _is_starting(self, slot: Node) -> bool:
        return any(claim.is_starting_up for claim in self._claims(slot))

    def _claims(self, slot: Node) -> list[NodeClaim]:
        return self._deps.cached.claims.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the probe controller."""
    reconciler, namespace = ProbeReconciler(deps), deps.options.namespace
    reconciler.enqueue = (
        ControllerBuilder(manager, "probe")
        .for_(Node, namespace=namespace)
        .watches(NodeClaim, EventMappers(deps.cached).slot_of_claim, namespace=namespace, in_informer_thread=True)
        .complete(ErrorReporter(deps, reconciler))
        .enqueue
    )
