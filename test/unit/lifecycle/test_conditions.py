"""The conditions that explain why a power operation has not started."""

import pytest
from harness.builders import NOW

from homelab_autoscaler.lifecycle.rules import conditions


@pytest.mark.parametrize(
    ("condition", "reason", "detail"),
    [
        (conditions.mass_failure_suspected, "MassFailure", "2026-03-04T09:38:15Z"),
        (conditions.return_grace, "ReturnGrace", "2026-03-04T09:38:15Z"),
        (lambda until: conditions.never_used("m", until), "NeverClaimed", "2026-03-04T09:38:15Z"),
        (conditions.earlier_shutdown_possible, "EarlierShutdownPossible", "2026-03-04T09:38:15Z"),
        (lambda _: conditions.earlier_startup_running(), "EarlierStartupRunning", "an earlier claim"),
        (lambda _: conditions.circuit_busy("garage", 2), "CircuitBusy", "maxBooting is 2"),
        (lambda _: conditions.job_name_taken("Job boot-1 exists"), "JobNameTaken", "Job boot-1 exists"),
        (lambda _: conditions.job_cannot_start("boot-1", "no image"), "JobCannotStart", "no image"),
        (lambda _: conditions.node_deletion_pending("finalizer disks"), "NodeBeingDeleted", "finalizer disks"),
    ],
)
def test_a_wait_is_reported_with_its_reason_on_the_slot_and_on_the_claim(condition, reason, detail):
    on_slot = condition(NOW)
    (on_claim,) = conditions.for_claim([on_slot])
    for found in (on_slot, on_claim):
        assert (found.type, found.status, found.reason) == ("Waiting", "True", reason)
        assert detail in found.message
