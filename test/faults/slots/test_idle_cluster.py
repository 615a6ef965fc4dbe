"""The operator rarely writes or reconciles while the cluster is idle."""

import pytest
from virtual.queries import is_off_and_idle

from homelab_autoscaler.settings import Settings

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def test_finished_claims_are_not_reconciled_on_slot_change_but_still_expire(cluster):
    """A slot change skips finished claims, because every claim of the last hour would otherwise delay a reclaim."""
    cluster.add_machine()
    finished = [cluster.claim_and_wait_until_ready()]
    for number in range(5):
        finished.append(cluster.create_manual_claim(f"newer-{number}"))
        cluster.run(10)
    cluster.delete_claim(finished.pop())
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert {cluster.phase(claim) for claim in finished} == {"failed"}
    before = cluster.operator.reconcile_counts["claim"]
    cluster.annotate(cluster.slot(), {"note": "touched"})
    cluster.run(1)
    assert cluster.operator.reconcile_counts["claim"] == before
    cluster.run(Settings().claim_ttl)
    assert {cluster.phase(claim) for claim in finished} == {"gone"}
