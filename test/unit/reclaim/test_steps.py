"""Tests for the time limit of a reclaim's steps."""

from runtime_helpers import FakeClock

from homelab_autoscaler.reclaim.steps import Step, StepRunner
from homelab_autoscaler.runtime import deadline
from homelab_autoscaler.runtime.errors import TransportError


def test_request_that_hangs_leaves_time_for_the_next_step():
    clock = FakeClock()
    steps = StepRunner(clock)
    with deadline.time_limit(clock, 60):
        with steps.attempt(Step.DELETE_PODS):
            clock.step(deadline.check(clock))  # The client waits and retries for as long as it may.
            raise TransportError("timed out")
        with steps.attempt(Step.DISABLE_SCHEDULE):
            deadline.check(clock)
    assert steps.describe_failures() == "cannot delete the pods (Transport)"
