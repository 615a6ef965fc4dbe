"""Which slots the Job monitor controller tracks, and when it requeues them."""

from datetime import timedelta

import pytest
from runtime_helpers import FakeClock

from homelab_autoscaler.controllers.job_monitor import MIN_RETRY_DELAY, JobMonitorReconciler
from homelab_autoscaler.lifecycle.lock import LockHeldError, LockKind, SlotLock
from homelab_autoscaler.runtime import ConflictError, Request

SLOT, OTHER = Request("pool", "rack-1"), Request("pool", "rack-2")
POLL = 30.0


class FakeMonitor:
    """A fake monitor that returns or raises a preset result and can run a callback during a step."""

    def __init__(self):
        self.result = None
        self.during_step = None

    def __call__(self, namespace, name):
        if self.during_step is not None:
            self.during_step()
        if isinstance(self.result, Exception):
            raise self.result
        return self.result


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def monitor():
    return FakeMonitor()


@pytest.fixture
def enqueued():
    return []


@pytest.fixture
def reconciler(monitor, clock, enqueued):
    job_monitor = JobMonitorReconciler(monitor, clock, POLL)
    job_monitor.enqueue = enqueued.append
    return job_monitor


def tracked_requests(reconciler, *requests):
    return reconciler.only_tracked(lambda requests: requests)(requests)


def test_events_enqueue_only_tracked_slots(reconciler, enqueued):
    assert tracked_requests(reconciler, SLOT, OTHER) == []
    reconciler.track(*SLOT)
    assert enqueued == [SLOT]
    assert tracked_requests(reconciler, SLOT, OTHER) == [SLOT]


def test_slot_is_tracked_until_operation_finishes(reconciler, monitor, clock):
    reconciler.track(*SLOT)
    monitor.result = clock.now() + timedelta(seconds=5)
    assert reconciler.reconcile(SLOT).requeue_after == 5.0
    assert tracked_requests(reconciler, SLOT) == [SLOT]
    monitor.result = None
    assert reconciler.reconcile(SLOT).requeue_after is None
    assert tracked_requests(reconciler, SLOT) == []


def test_requeue_delay_is_between_minimum_retry_and_poll_interval(reconciler, monitor, clock):
    monitor.result = clock.now() + timedelta(hours=1)
    assert reconciler.reconcile(SLOT).requeue_after == POLL
    monitor.result = clock.now() - timedelta(hours=1)
    assert reconciler.reconcile(SLOT).requeue_after == MIN_RETRY_DELAY


def test_locked_slot_is_requeued_at_lock_expiry(reconciler, monitor, clock):
    expires_at = clock.now() + timedelta(seconds=7)
    monitor.result = LockHeldError(
        "rack-1", SlotLock(LockKind.SCALE_UP, "another/3", clock.now(), timeout=7.0), expires_at
    )
    assert reconciler.reconcile(SLOT).requeue_after == 7.0
    assert tracked_requests(reconciler, SLOT) == [SLOT]


def test_slot_stays_tracked_after_failed_step(reconciler, monitor):
    monitor.result = ConflictError("changed", status=409)
    with pytest.raises(ConflictError):
        reconciler.reconcile(SLOT)
    assert tracked_requests(reconciler, SLOT) == [SLOT]


def test_slot_registered_during_final_step_is_tracked_again(reconciler, monitor, clock, enqueued):
    monitor.during_step = lambda: reconciler.track(*SLOT)
    reconciler.reconcile(SLOT)
    assert enqueued == [SLOT]
    monitor.during_step = None
    monitor.result = clock.now() + timedelta(seconds=5)
    reconciler.reconcile(enqueued.pop())
    assert tracked_requests(reconciler, SLOT) == [SLOT]
