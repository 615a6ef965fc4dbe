"""The operator rarely writes or reconciles while the cluster is idle."""

import pytest
from virtual.cluster import VirtualCluster
from virtual.queries import is_off_and_idle

from homelab_autoscaler.settings import Settings

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def test_history_expiry_writes_only_slot_status():
    """The history window is one hour here. The default is one day."""
    with VirtualCluster(settings=Settings(history_window=3600)) as cluster:
        cluster.start()
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        cluster.delete_claim(claim)
        cluster.until("off and idle", lambda: is_off_and_idle(cluster))
        cluster.run(600)
        before = cluster.plane.server.store.revision
        assert cluster.slot().status.activations_last24_h == 1
        cluster.run(3600)
        written = [write for write in cluster.writes(before) if _is_operator_write(write)]
        assert {(write.resource, write.subresource) for write in written} == {("nodes", "status")}
        assert 1 <= len(written) <= 8, "history entries expire one at a time"
        assert cluster.slot().status.activations_last24_h == 0
        assert cluster.slot().status.activations_total == 1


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


def _is_operator_write(write):
    return write.user.startswith("system:serviceaccount:homelab:")
