"""Whoever ends a claim says how long its machine's pods may take to leave; somebody in more of a hurry shortens it.

On virtual time. The pool gives a drain 3 minutes. Its pod is kept by a budget, so that nothing but the limit ends it.
"""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api.core import Pod, VolumeAttachment
from homelab_api.v2alpha1 import NodeClaim, Reason, SlotCondition
from homelab_autoscaler.claim.create import ClaimFactory
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

POOL = 180


@pytest.fixture
def busy(cluster):
    """A ready machine with a pod that does not go."""
    cluster.group(drain={"timeout": f"{POOL}s", "force": False})
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("keep", {"app": "app"})
    return claim


def end(cluster, claim, seconds=None):
    """What the manager does when a window closes, or a kill switch is on."""
    limit = None if seconds is None else timedelta(seconds=seconds)
    factory = ClaimFactory(cluster.client, cluster.clock, cluster.settings)
    assert factory.release(claim, Reason.SCHEDULE_ENDED, drain_timeout=limit)


def by_hand(cluster, claim, value):
    cluster.client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"spec": {"drainTimeout": value}}))


def lasts(cluster):
    """Seconds until the machine is told to go off."""
    return cluster.until("off", lambda: "off" in cluster.commands(), within=3600)


def ends_well(cluster, claim):
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    last = cluster.slot().status.last_claim
    assert last.reason == "ScheduleEnded"
    assert last.withdrawn_at is not None
    assert last.withdrawn_at < last.finished_at


@pytest.mark.requirement("CLAIM-158")
@pytest.mark.parametrize(("limit", "least", "most"), [(None, 170, 200), (600, 590, 620), (60, 50, 80), (0, 0, 3)])
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.matrix
def test_a_drain_takes_as_long_as_the_end_of_its_claim_says(cluster, busy, limit, least, most, restarts):
    end(cluster, busy, limit)
    if restarts:
        cluster.run(1)
        cluster.restart()
    assert least <= lasts(cluster) + restarts <= most
    ends_well(cluster, busy)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-158")
@pytest.mark.parametrize("force", [False, True])
def test_without_waiting_the_node_is_closed_and_its_machine_goes_off_over_pods_and_volumes(cluster, busy, force):
    cluster.group(drain={"timeout": f"{POOL}s", "force": force})
    body = {"attacher": "csi.example", "nodeName": "node-m", "source": {"persistentVolumeName": "pvc-1"}}
    cluster.client.create_json(VolumeAttachment, {"metadata": {"name": "csi-1"}, "spec": body}, None)
    closed = []
    RequestHook(cluster, is_job_creation, action=lambda: closed.append(cluster.node().spec.unschedulable))
    end(cluster, busy, 0)
    assert lasts(cluster) <= 3
    assert closed == [True]
    asked = [write for write in cluster.writes() if write.resource == "pods" and write.name == "app"]
    assert [write.verb for write in asked if "manager" in write.user] == (["delete"] if force else [])
    (said,) = [entry.message for entry in cluster.reported if entry.reason == "DrainForced"]
    assert "lab/app" in said


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-159")
@pytest.mark.parametrize("who", ["a kill switch", "a hand"])
@pytest.mark.parametrize("first", [None, 3600])
def test_a_drain_that_is_under_way_is_ended_at_once_by_whoever_is_in_more_of_a_hurry(cluster, busy, who, first):
    end(cluster, busy, first)
    cluster.run(60)
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert "lab/app" in blocked.message
    assert "off" not in cluster.commands()
    if who == "a hand":
        by_hand(cluster, busy, "0s")
    else:
        end(cluster, busy, 0)
    assert lasts(cluster) <= 3
    ends_well(cluster, busy)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-159")
@pytest.mark.parametrize("later", ["1h", None])
@pytest.mark.parametrize("first", [None, 60])
def test_a_longer_limit_that_comes_while_the_drain_lasts_changes_nothing(cluster, busy, first, later):
    end(cluster, busy, first)
    cluster.run(5)
    by_hand(cluster, busy, later)
    cluster.run(5)
    cluster.restart()
    expected = first or POOL
    assert expected - 10 <= lasts(cluster) + 10 <= expected + 20
    ends_well(cluster, busy)


@pytest.mark.slow
def test_a_limit_that_was_set_by_hand_while_the_machine_served_can_be_taken_back_until_the_drain(cluster, busy):
    by_hand(cluster, busy, "0s")
    cluster.run(30)
    by_hand(cluster, busy, None)
    end(cluster, busy)
    assert lasts(cluster) >= POOL - 10


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-158")
def test_the_second_read_before_the_power_command_goes_by_the_limit_of_the_claim(cluster, busy):
    """Past the pool's limit and within the claim's: a pod that comes between Job and release is waited for."""
    end(cluster, busy, 600)
    cluster.run(300)
    strike = RequestHook(cluster, is_job_creation, action=lambda: cluster.pod("late"))
    cluster.client.delete(Pod, "app", "lab")
    lasts(cluster)
    assert strike.triggered
    said = [entry.message for entry in cluster.reported if entry.reason == "ScaleDownDeferred"]
    assert any("lab/late" in message for message in said)
    ends_well(cluster, busy)
