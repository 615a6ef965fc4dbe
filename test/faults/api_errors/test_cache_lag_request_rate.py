"""A cache that lags for minutes causes neither repeated power commands nor a flood of API requests."""

import pytest
from virtual.queries import job_commands

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import NodeClaim

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def record_requests(cluster):
    """Return a list that collects the HTTP method of every later request by the operator."""
    requests = []
    cluster.operator.client.transport.before = lambda method, *_: requests.append(method)
    return requests


@pytest.mark.parametrize("lagging_kinds", [(NodeClaim,), (NodeClaim, Job)], ids=["claims", "claims and Jobs"])
def test_cache_lag_during_startup_does_not_flood_api_server(cluster, lagging_kinds):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.run(5)
    cluster.operator.paused_kinds.update(lagging_kinds)
    requests = record_requests(cluster)
    cluster.run(600)
    assert len(requests) < 10 * 600, "expected at most a few requests per second"
    cluster.operator.paused_kinds.clear()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(5)
    assert cluster.slot().status.phase == "ready"
    assert job_commands(cluster) == ["on"]


@pytest.mark.parametrize("lagging_kinds", [(CoreNode,), (Job,)], ids=["nodes", "Jobs"])
def test_cache_lag_during_shutdown_sends_one_power_off_and_does_not_flood_api_server(cluster, lagging_kinds):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("power-off sent", lambda: "off" in cluster.commands(), step=0.25)
    cluster.operator.paused_kinds.update(lagging_kinds)
    requests = record_requests(cluster)
    cluster.run(600)
    assert len(requests) < 10 * 600
    cluster.operator.paused_kinds.clear()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert job_commands(cluster) == ["on", "off"]
