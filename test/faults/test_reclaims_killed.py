"""A manager that dies after any write by which a machine goes back to its owner, or returns. Virtual time."""

from functools import partial

import pytest
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.slow]


class Nth:
    """The nth write from here on."""

    def __init__(self, number):
        self.left = number

    def __call__(self, method, target, body):
        del target, body
        self.left -= method != "GET"
        return self.left == 0 and method != "GET"


def serves(cluster):
    ready = [claim for claim in cluster.claims() if str(claim.phase) == "ready" and claim.active]
    return bool(ready) and not cluster.node().spec.unschedulable and cluster.sm().status.phase == "Active"


def ask(cluster, number):
    marks = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: f"2026-03-04T10:{number:02}:00Z",
    }
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": marks}}))


def taken(cluster, number):
    """All of it is done: cleared, held, told on the schedule, and nothing is left on the node."""
    found = cluster.get(NodeReclaim, "m")
    flipped = cluster.sm().metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED, "")
    return (
        found is not None
        and found.status.phase == "Held"
        and flipped.endswith(f"T10:{number:02}:00Z")
        and not cluster.sm().spec.schedule.enabled
        and names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations
    )


def give_back(cluster):
    """What `return` does."""
    body = {"metadata": {"annotations": {ANNOTATION_RECLAIM_DISABLED: None}}, "spec": {"schedule": {"enabled": True}}}
    cluster.client.patch(type(cluster.sm()), "hours", "lab", MergePatch(body))
    cluster.client.delete(NodeReclaim, "m", "lab")


def dying_at(cluster, number, done):
    """Let the manager die after that write, and another one go on; False if it was done before that write."""
    strike = RequestHook(cluster, Nth(number), kills=True)

    def over():
        if (
            strike.triggered
            and cluster.operator is not None
            and cluster.operator.client.transport.after == strike._on_request
        ):
            cluster.restart()
        return done()

    cluster.until("it ends as ever", over, within=300, step=0.5)
    struck = strike.cancel()
    cluster.run(5)
    return struck


@pytest.mark.requirement("RECLAIM-25")
@pytest.mark.parametrize("part", ["taken", "released machines"])
@pytest.mark.matrix
def test_a_manager_that_dies_at_any_write_leaves_no_half_of_it(cluster, part):
    cluster.machine(slot={"killIfCommands": ["steam"]})
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("serving", lambda: serves(cluster))
    number = 0
    struck = True
    while struck:
        number += 1
        cluster.pod(f"work-{number}")
        if part == "taken":
            ask(cluster, number)
            struck = dying_at(cluster, number, partial(taken, cluster, number))
            assert taken(cluster, number)
            give_back(cluster)
            cluster.until("serving", lambda: serves(cluster), within=300)
        else:
            ask(cluster, number)
            cluster.until("taken", partial(taken, cluster, number), within=60)
            give_back(cluster)
            struck = dying_at(cluster, number, partial(serves, cluster))
            assert serves(cluster)
        assert cluster.get(NodeReclaim, "m") is None
    assert number > 8
    assert cluster.commands() == ["on"]
