"""How many writes a shutdown takes: one more is paid by every machine, every day.

Not counted: Leases, Events, evictions, and the report of a Group, which many machines share.
"""

import pytest

pytestmark = pytest.mark.faults
MANAGER = "system:serviceaccount:homelab:manager"
SHARED = {"leases", "events", "groups"}


def counted(cluster, since):
    """The operator's writes, as verb and object."""
    return [
        f"{write.verb} {write.resource} {write.name} {write.subresource}"
        for write in cluster.writes(since)
        if write.user == MANAGER and write.resource not in SHARED and write.subresource != "eviction"
    ]


@pytest.mark.slow
def test_a_shutdown_takes_at_most_sixteen_writes_the_dry_run_of_its_job_among_them(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.run(60)
    tried = []
    wire = cluster.operator.client.transport
    wire.after = lambda method, target, body: tried.append(target) if method == "POST" and "dryRun" in target else None
    since = cluster.plane.server.store.revision
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(60)
    shutdown = counted(cluster, since)
    assert len(shutdown) + len(tried) <= 16, [*shutdown, *tried]


@pytest.mark.requirement("FIELD-10")
def test_no_report_is_sent_for_a_version_of_the_slot_that_the_manager_itself_has_replaced(cluster):
    cluster.machine()
    cluster.run(5)
    wire, sent = cluster.operator.client.transport, []
    wire.writes.clear()
    wire.after = lambda method, target, body: sent.append(target) if "/nodes/m/status" in target else None
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert len(sent) == sum(write.endswith("/nodes/m/status") for write in wire.writes) > 0
