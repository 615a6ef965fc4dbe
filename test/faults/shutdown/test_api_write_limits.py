"""Upper limits on API writes, because each extra write is repeated for every machine and shutdown.

Leases, Events, evictions and the Group status, which many machines share, are not counted.
"""

import pytest

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]
MANAGER = "system:serviceaccount:homelab:manager"
UNCOUNTED_RESOURCES = {"leases", "events", "groups"}


def counted_writes(cluster, since):
    """Return a description of each counted operator write after revision `since`."""
    return [
        f"{write.verb} {write.resource} {write.name} {write.subresource}"
        for write in cluster.writes(since)
        if write.user == MANAGER and write.resource not in UNCOUNTED_RESOURCES and write.subresource != "eviction"
    ]


def test_shutdown_takes_at_most_eighteen_writes_including_job_dry_run(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.run(60)
    dry_runs = []

    def record_dry_run(method, target, _body):
        if method == "POST" and "dryRun" in target:
            dry_runs.append(target)

    cluster.operator.client.transport.after = record_dry_run
    since = cluster.plane.server.store.revision
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(60)
    shutdown = counted_writes(cluster, since)
    # Two of these report the display statuses Draining and PoweringOff.
    assert len(shutdown) + len(dry_runs) <= 18, [*shutdown, *dry_runs]
