"""Queues notifications and sends them on a separate thread, so that a reconcile never waits for delivery."""

import threading
from collections import deque
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.notifications.notification import (
    DEDUPE_SECONDS_BY_REASON,
    Notification,
    notification_for_event,
    summarize,
)
from homelab_autoscaler.notifications.receiver import DeliveryError
from homelab_autoscaler.runtime.client import TokenBucket
from homelab_autoscaler.runtime.recorder.correlator import LruTable

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.notifications.receiver import NotificationReceiver
    from homelab_autoscaler.runtime import Clock, StopSignal
    from homelab_autoscaler.runtime.recorder import RecordedEvent

_log = structlog.get_logger("homelab_autoscaler.notifications")

BURST: Final = 10
"""This many notifications in a row are sent individually. Then the queue is sent as one summary per minute."""
_NOTIFICATIONS_PER_SECOND: Final = 1 / 60
MAX_QUEUED: Final = 1024
_MAX_DEDUPE_KEYS: Final = 4 * MAX_QUEUED
RETRY_DELAYS: Final = (5.0, 10.0, 20.0, 40.0, 80.0, 160.0, 320.0, 600.0, 600.0)
"""Seconds between the attempts to deliver one notification."""


class Notifier:
    """A manager task that deduplicates, rate-limits and sends notifications.

    Register `enqueue` with `EventRecorder.on_event`. The queue is in memory only. Queued notifications get one attempt
    when the process stops, and are lost in a crash.
    """

    name = "notifications"

    def __init__(self, receiver: NotificationReceiver, clock: Clock) -> None:
        self._receiver = receiver
        self._clock = clock
        self._bucket = TokenBucket(_NOTIFICATIONS_PER_SECOND, BURST, clock)
        self._condition = threading.Condition()
        self._queue: deque[Notification] = deque()
        self._suppressed_until: LruTable[float] = LruTable(_MAX_DEDUPE_KEYS)

    def enqueue(self, obj: KubeObject, event: RecordedEvent) -> None:
        """Queue a notification for the event, unless the event needs none or repeats a recent one. Never blocks."""
        notification = notification_for_event(obj, event)
        if notification is None:
            return
        now = self._clock.monotonic()
        with self._condition:
            suppressed_until = self._suppressed_until.get(notification.dedupe_key)
            if suppressed_until is not None and now < suppressed_until:
                return
            if len(self._queue) >= MAX_QUEUED:
                _log.warning("notification dropped because the queue is full", title=notification.title)
                return
            self._suppressed_until.put(notification.dedupe_key, now + DEDUPE_SECONDS_BY_REASON[notification.reason])
            self._queue.append(notification)
            self._condition.notify()

    def run(self, stop: StopSignal) -> None:
        """Send notifications until `stop` is set."""
        unregister = stop.on_set(self._wake)
        try:
            while self._wait_for_work(stop):
                delay = self._bucket.reserve()  # Zero unless the rate limit is reached.
                if delay:
                    self._clock.sleep(delay, stop)
                self._send(stop, as_summary=delay > 0)
            self._send(stop, as_summary=True)  # The process is stopping, so send what is still queued.
        finally:
            unregister()

    def _wait_for_work(self, stop: StopSignal) -> bool:
        """Wait until a notification is queued. Return False if `stop` is set instead."""
        with self._condition:
            while not self._queue and not stop.is_set():
                self._clock.wait(self._condition, None)
        return not stop.is_set()

    def _send(self, stop: StopSignal, *, as_summary: bool) -> None:
        """Send the oldest notification, or with `as_summary` the whole queue as one notification."""
        with self._condition:
            count = len(self._queue) if as_summary else 1
            batch = [self._queue.popleft() for _ in range(count)]
        if not batch:
            return
        combined = batch[0] if len(batch) == 1 else summarize(batch)
        delivered = self._deliver(combined, stop)
        if not delivered:
            # The user has not seen these notifications, so do not suppress the next ones as duplicates.
            with self._condition:
                for notification in batch:
                    self._suppressed_until.pop(notification.dedupe_key)

    def _deliver(self, notification: Notification, stop: StopSignal) -> bool:
        """Post a notification with retries, and return whether it was delivered."""
        for delay in (*RETRY_DELAYS, None):  # None marks the last attempt.
            try:
                self._receiver.post(notification)
            except DeliveryError as error:
                # `retry_after` is None if a retry would not help.
                if delay is None or error.retry_after is None or stop.is_set():
                    _log.warning("notification delivery failed", title=notification.title, error=str(error))
                    break
                _log.info("notification delivery will be retried", title=notification.title, error=str(error))
                self._clock.sleep(min(max(delay, error.retry_after), RETRY_DELAYS[-1]), stop)
            except Exception as error:  # noqa: BLE001 - must not crash the operator
                # Log only the type, because the message may contain the receiver's URL, which is a secret.
                _log.warning("notification delivery failed", title=notification.title, error=type(error).__name__)
                break
            else:
                _log.info("notification sent", title=notification.title)
                return True
        return False

    def _wake(self) -> None:
        with self._condition:
            self._condition.notify()
