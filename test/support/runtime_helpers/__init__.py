"""Test helpers for code that uses the runtime: a fake clock, a fake list/watch source and a cache mutation detector."""

from runtime_helpers.clock import FakeClock, eventually
from runtime_helpers.mutation import MutationDetector, MutationError
from runtime_helpers.source import FakeSource, FakeWatch

__all__ = ["FakeClock", "FakeSource", "FakeWatch", "MutationDetector", "MutationError", "eventually"]
