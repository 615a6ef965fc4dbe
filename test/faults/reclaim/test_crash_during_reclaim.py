"""The operator crashes after each write of a reclaim that also disables a schedule."""

from functools import partial

import pytest
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.actions import reclaims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


class NthWrite:
    """A request matcher for the nth write from now."""

    def __init__(self, number):
        self.remaining = number

    def __call__(self, method, target, body):
        del target, body
        if method == "GET":
            return False
        self.remaining -= 1
        return self.remaining == 0


def is_in_service(cluster):
    ready = [claim for claim in cluster.claims() if str(claim.phase) == "ready" and claim.active]
    return (
        bool(ready) and not cluster.node().spec.unschedulable and cluster.scheduled_machine().status.phase == "Active"
    )


def request_reclaim(cluster, number):
    annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: f"2026-03-04T10:{number:02}:00Z",
    }
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": annotations}}))


def is_reclaim_complete(cluster, number):
    """Return True if the reclaim is complete, the schedule is disabled and the request is removed."""
    found = cluster.get(NodeReclaim, "m")
    disabled_by = cluster.scheduled_machine().metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED, "")
    return (
        found is not None
        and found.status.phase == "Held"
        and disabled_by.endswith(f"T10:{number:02}:00Z")
        and not cluster.scheduled_machine().spec.schedule.enabled
        and names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations
    )


def return_machine(cluster):
    reclaims.return_machine(Actor(cluster.client, cluster.clock), cluster.slot())


def crash_at_write(cluster, number, done):
    """Kill the operator after write `number`, restart it and wait for `done`.

    Return False if `done` became true before that write.
    """
    crash = RequestHook(cluster, NthWrite(number), kills_operator=True)

    def restart_and_check():
        # A restarted operator has a new transport without the hook, so this restarts it only once.
        if (
            crash.triggered
            and cluster.operator is not None
            and cluster.operator.client.transport.after == crash._on_request
        ):
            cluster.restart()
        return done()

    cluster.until("operation completes", restart_and_check, within=300, step=0.5)
    crashed = crash.cancel()
    cluster.run(5)
    return crashed


def test_reclaim_of_scheduled_machine_completes_after_crash_at_any_write(cluster):
    """Each round reclaims and returns the machine, and crashes one write later than the previous round."""
    cluster.add_machine(slot={"killIfCommands": ["steam"]})
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("in service", lambda: is_in_service(cluster))
    number = 0
    crashed = True
    while crashed:
        number += 1
        cluster.create_pod(f"work-{number}")
        request_reclaim(cluster, number)
        crashed = crash_at_write(cluster, number, partial(is_reclaim_complete, cluster, number))
        assert is_reclaim_complete(cluster, number)
        return_machine(cluster)
        cluster.until("in service", lambda: is_in_service(cluster), within=300)
        assert cluster.get(NodeReclaim, "m") is None
    assert number > 8, "the operation is expected to make at least 8 writes"
    assert cluster.commands() == ["on"]
