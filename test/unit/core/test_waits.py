"""The conditions that explain why a power operation has not started."""

from datetime import timedelta

import pytest
from lab.objects import NOW

from homelab_autoscaler.lifecycle import waits


@pytest.mark.parametrize(
    ("condition", "reason", "detail"),
    [
        (waits.pool_suspect, "PoolSuspect", "2026-03-04T09:38:15Z"),
        (waits.returned, "ReturnGrace", "2026-03-04T09:38:15Z"),
        (waits.never_used, "NeverUsed", "2026-03-04T09:38:15Z"),
        (waits.lock_window, "LockWindow", "2026-03-04T09:38:15Z"),
        (lambda _: waits.predecessor("boot-1"), "PredecessorBoots", "Job boot-1"),
        (lambda _: waits.circuit_busy("garage", 2), "CircuitBusy", "at most 2"),
        (lambda _: waits.boots_spaced("rack", timedelta(seconds=90)), "BootSpacing", "1m30s"),
        (lambda _: waits.job_name_taken("Job boot-1 exists"), "JobNameTaken", "Job boot-1 exists"),
        (lambda _: waits.job_cannot_start("boot-1", "no image"), "JobCannotStart", "no image"),
        (lambda _: waits.node_leaves("finalizer disks"), "NodeDeletionWaits", "finalizer disks"),
    ],
)
def test_a_wait_is_reported_with_its_reason_on_the_slot_and_on_the_claim(condition, reason, detail):
    on_slot = condition(NOW)
    (on_claim,) = waits.for_claim([on_slot])
    for found in (on_slot, on_claim):
        assert (found.type, found.status, found.reason) == ("Waiting", "True", reason)
        assert detail in found.message
