"""From the event recorder to a receiver, in a thread of its own: no pass ever waits for a notice."""

from __future__ import annotations

import threading
from collections import deque
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.notices.notice import OCCASIONS, Notice, notice_of, summary
from homelab_autoscaler.notices.receiver import NotDeliveredError
from homelab_autoscaler.runtime.client import TokenBucket
from homelab_autoscaler.runtime.recorder.correlator import LruTable

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.notices.receiver import Receiver
    from homelab_autoscaler.runtime import Clock, StopSignal
    from homelab_autoscaler.runtime.recorder import Observation

_log = structlog.get_logger("homelab_autoscaler.notices")

BURST: Final = 10
"""So many are sent one by one; then one a minute, which sums up all that wait."""
WAITING: Final = 1024
BACK_OFF: Final = (5.0, 10.0, 20.0, 40.0, 80.0, 160.0, 320.0, 600.0, 600.0)
"""Seconds between the tries of one notice."""


class Notifier:
    """Sends notices. A Runnable that sleeps while there is none; give `hear` to `EventRecorder.on_event`.

    Nothing is stored: what waits at a stop is tried once, what waits at a crash is lost.
    """

    name = "notices"

    def __init__(self, receiver: Receiver, clock: Clock) -> None:
        self._receiver = receiver
        self._clock = clock
        self._bucket = TokenBucket(1 / 60, BURST, clock)
        self._condition = threading.Condition()
        self._waiting: deque[Notice] = deque()
        self._quiet_until: LruTable[float] = LruTable(4 * WAITING)

    def hear(self, obj: KubeObject, seen: Observation) -> None:
        """Queue the notice of an event, if it has one and that is new. Never blocks."""
        notice = notice_of(obj, seen)
        if notice is None:
            return
        now = self._clock.monotonic()
        with self._condition:
            if now < (self._quiet_until.get(notice.identity) or now):
                return
            if len(self._waiting) >= WAITING:
                _log.warning("notice dropped: too many are waiting", notice=notice.title)
                return
            self._quiet_until.put(notice.identity, now + OCCASIONS[notice.reason])
            self._waiting.append(notice)
            self._condition.notify()

    def run(self, stop: StopSignal) -> None:
        """Send until stopped."""
        remove = stop.on_set(self._wake)
        try:
            while self._await_one(stop):
                wait = self._bucket.reserve()
                if wait:
                    self._clock.sleep(wait, stop)
                self._send(stop, together=wait > 0)
            self._send(stop, together=True)
        finally:
            remove()

    def _await_one(self, stop: StopSignal) -> bool:
        with self._condition:
            while not self._waiting and not stop.is_set():
                self._clock.wait(self._condition, None)
        return not stop.is_set()

    def _send(self, stop: StopSignal, *, together: bool) -> None:
        with self._condition:
            taken = [self._waiting.popleft() for _ in range(len(self._waiting) if together else 1)]
        if taken and not self._deliver(taken[0] if len(taken) == 1 else summary(taken), stop):
            with self._condition:
                for notice in taken:  # Nobody has heard it, so the next of its kind is news.
                    self._quiet_until.pop(notice.identity)

    def _deliver(self, notice: Notice, stop: StopSignal) -> bool:
        for pause in (*BACK_OFF, None):
            try:
                self._receiver.post(notice)
            except NotDeliveredError as error:
                if pause is None or error.again_after is None or stop.is_set():
                    _log.warning("notice given up", notice=notice.title, why=str(error))
                    break
                _log.info("notice not delivered yet", notice=notice.title, why=str(error))
                self._clock.sleep(min(max(pause, error.again_after), BACK_OFF[-1]), stop)
            except Exception as error:  # noqa: BLE001 - no notice is worth the manager; the text could hold the URL
                _log.warning("notice given up", notice=notice.title, why=type(error).__name__)
                break
            else:
                _log.info("notice sent", notice=notice.title)
                return True
        return False

    def _wake(self) -> None:
        with self._condition:
            self._condition.notify()
