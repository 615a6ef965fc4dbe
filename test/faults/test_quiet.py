"""When nothing happens, nothing is written. On virtual time, with true numbers."""

import pytest
from virtual.cluster import VirtualCluster
from virtual.queries import is_off_and_idle

from homelab_autoscaler.settings import Settings

pytestmark = pytest.mark.faults


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-40", "CLAIM-46", "CLAIM-124", "STATE-28", "STATE-30", "FAULT-116")
def test_in_thirty_idle_minutes_with_heartbeats_nothing_is_written(cluster):
    """A machine that serves, one that is off, one that failed and one that never was: kubelets renew, nobody acts."""
    for name in ("serves", "off", "failed", "fresh"):
        cluster.machine(name)
    kept = cluster.claim("serves")
    used = cluster.claim("off")
    cluster.set_behaviour("failed", dead=True)
    lost = cluster.claim("failed")
    cluster.until("ready", lambda: cluster.phase(kept) == cluster.phase(used) == "ready")
    cluster.delete_claim(used)
    cluster.until("over", lambda: cluster.phase(used) == "gone" and cluster.phase(lost) == "failed")
    cluster.until("free", lambda: cluster.slot("failed").status.phase == "off" and not cluster.refetch(lost).committed)
    cluster.run(600)
    before, passes = cluster.plane.server.store.revision, dict(cluster.operator.reconcile_counts)
    jobs = [job.uid for job in cluster.jobs()]
    cluster.run(1800)
    written = [(write.resource, write.name, write.fields) for write in cluster.writes(before) if _ours(write)]
    assert written == []
    assert {job.uid for job in cluster.jobs()} <= set(jobs)
    made = {name: count - passes.get(name, 0) for name, count in cluster.operator.reconcile_counts.items()}
    assert sum(made.values()) < 400, f"four slots are looked at every few minutes, not more: {made}"


@pytest.mark.requirement("STATE-22", "STATE-23", "FAULT-117")
def test_when_the_window_has_passed_the_slot_says_so_and_that_is_the_only_write():
    """The window is an hour here, a day by default."""
    with VirtualCluster(settings=Settings(history_window=3600)) as cluster:
        cluster.start()
        cluster.machine()
        cluster.delete_claim(cluster.ready())
        cluster.until("free", lambda: is_off_and_idle(cluster))
        cluster.run(600)
        before = cluster.plane.server.store.revision
        assert cluster.slot().status.activations_last24_h == 1
        cluster.run(3600)
        written = [write for write in cluster.writes(before) if _ours(write)]
        assert {(write.resource, write.subresource) for write in written} == {("nodes", "status")}
        assert 1 <= len(written) <= 8, "rows leave the ring one by one as they grow old"
        assert cluster.slot().status.activations_last24_h == 0
        assert cluster.slot().status.activations_total == 1


@pytest.mark.slow
def test_claims_that_are_over_cost_no_pass_when_their_slot_changes_and_are_collected_all_the_same(cluster):
    """Else a machine's owner waits the longer, the more often it was claimed in the last hour."""
    cluster.machine()
    over = [cluster.ready()]
    for number in range(5):
        over.append(cluster.create_manual_claim(f"newer-{number}"))
        cluster.run(10)
    cluster.delete_claim(over.pop())
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert {cluster.phase(claim) for claim in over} == {"failed"}
    before = cluster.operator.reconcile_counts["claim"]
    cluster.annotate(cluster.slot(), {"note": "touched"})
    cluster.run(1)
    assert cluster.operator.reconcile_counts["claim"] == before
    cluster.run(Settings().claim_ttl)
    assert {cluster.phase(claim) for claim in over} == {"gone"}


def _ours(write):
    return write.user.startswith("system:serviceaccount:homelab:")
