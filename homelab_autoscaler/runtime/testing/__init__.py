"""Test helpers for operators: a fake clock, a fake list/watch source and a cache mutation detector."""

from homelab_autoscaler.runtime.testing.clock import FakeClock, eventually
from homelab_autoscaler.runtime.testing.mutation import MutationDetector, MutationError
from homelab_autoscaler.runtime.testing.source import FakeSource, FakeWatch

__all__ = ["FakeClock", "FakeSource", "FakeWatch", "MutationDetector", "MutationError", "eventually"]
