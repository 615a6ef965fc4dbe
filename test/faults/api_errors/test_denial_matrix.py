"""Deny one kind of API request during an operation that makes it.

The denial must be reported with the API server's message and without misleading conditions. It causes no hot loop, and
no node is drained for a command that cannot be sent. When the denial ends, the operation finishes normally.
"""

from itertools import cycle

import pytest
from virtual.denials import DENIAL_RESPONSES, RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.v2alpha1 import NodeReclaim, ReclaimPhase
from homelab_autoscaler.actions import reclaims
from homelab_autoscaler.actions.base import Actor

pytestmark = [pytest.mark.faults, pytest.mark.slow]

MISLEADING = {"NeedsHuman", "PowerFlapping", "PowerUnknown", "StuckTransition", "JobLost", "JobDeleted", "Exhausted"}
SLOT, CLAIM = ".*/lab/nodes/m", ".*/nodeclaims/[^/]+"


def boot(cluster, deny):
    deny()
    claim = cluster.create_claim()
    return lambda: cluster.phase(claim) == "ready" and job_commands(cluster) == ["on"]


def schedule(cluster, deny):
    deny()
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "23:00"}]})
    return lambda: job_commands(cluster) == ["on"]


def adopt(cluster, deny):
    deny()
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine("n", on=True)
    return lambda: [cluster.phase(claim) for claim in cluster.claims()] == ["ready"] and not job_commands(cluster, "n")


def cancel(cluster, deny):
    cluster.set_power_script("on", "m", seconds=20)
    claim = cluster.create_claim()
    cluster.run(2)
    deny()
    cluster.delete_claim(claim)
    return lambda: is_off_and_idle(cluster, expect_node_deleted=False) and job_commands(cluster) == ["on", "off"]


def shutdown(cluster, deny):
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    deny()
    cluster.delete_claim(claim)
    return lambda: is_off_and_idle(cluster, expect_node_deleted=False) and job_commands(cluster) == ["on", "off"]


def reclaim(cluster, deny):
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    deny()
    reclaims.reclaim(Actor(cluster.client, cluster.clock), cluster.slot(), "a game")
    return lambda: cluster.get(NodeReclaim, "m").status.phase is ReclaimPhase.HELD and job_commands(cluster) == ["on"]


CASES = [
    (boot, "POST", ".*/jobs"),
    (boot, "PATCH", ".*/jobs/.+"),
    (boot, "PATCH", CLAIM),
    (boot, "PATCH", f"{SLOT}/status"),
    (schedule, "POST", ".*/nodeclaims"),
    (schedule, "PATCH", ".*/scheduledmachines/.+/status"),
    (adopt, "POST", ".*/nodeclaims"),
    (cancel, "DELETE", ".*/jobs/.+"),
    (shutdown, "POST", ".*/jobs"),
    (shutdown, "PATCH", SLOT),
    (shutdown, "PATCH", f"{CLAIM}/status"),
    (shutdown, "POST", ".*/eviction"),
    (shutdown, "GET", ".*/nodeclaims"),
    (shutdown, "GET", ".*/volumeattachments"),
    (reclaim, "PATCH", ".*/nodes/node-m"),
    (reclaim, "PATCH", ".*/nodereclaims/m/status"),
]
"""Each function starts its operation, calls `deny()` where the denial begins, and returns a check for its end."""


@pytest.mark.parametrize(
    ("operation", "method", "path", "response"),
    [(*case, response) for case, response in zip(CASES, cycle(DENIAL_RESPONSES.values()))],
    ids=[f"{method} {path} in {operation.__name__}" for operation, method, path in CASES],
)
@pytest.mark.matrix(short=4)
def test_denial_is_reported_causes_no_hot_loop_and_ends_by_itself(cluster, operation, method, path, response):
    denier, response = RequestDenier(), RBAC_DENIAL if method == "GET" else response
    cluster.intercept_requests(denier.respond)
    cluster.add_machine()
    is_finished = operation(cluster, lambda: denier.deny(RequestPattern(method, path), response))
    cluster.run(100)
    assert any(response.message in event.message for event in cluster.reported if event.reason == "RequestDenied")
    hits, revision = len(denier.hits), cluster.plane.server.store.revision
    cluster.run(60)
    assert len(denier.hits) - hits <= 40
    assert len([write for write in cluster.writes(revision) if write.name == "m"]) <= 8
    if operation is shutdown and not path.endswith(("eviction", "volumeattachments")):
        assert response.message in cluster.condition(cluster.slot(), "RequestDenied").message
    if operation is reclaim:
        assert "app" not in [pod.name for pod in cluster.pods()]
    denier.rules.clear()
    cluster.until("finished", is_finished, within=600, step=5)
    cluster.until("cleared", lambda: not cluster.condition(cluster.slot(), "RequestDenied"), within=100, step=5)
    assert not MISLEADING & {*cluster.reasons(), *(c.type for c in cluster.slot().status.conditions)}
