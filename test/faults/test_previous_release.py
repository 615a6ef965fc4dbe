"""The previous release's own code and this one's take over from each other: docs/upgrade.md. On virtual time."""

from datetime import timedelta
from itertools import count, cycle

import pytest
from virtual.cluster import Cluster
from virtual.operator import Operator
from virtual.previous_operator import previous_operator
from virtual.rest import at_rest
from virtual.strikes import Strike

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim

pytestmark = pytest.mark.faults

both_ways = pytest.mark.parametrize(
    ("first", "second"), [(previous_operator, Operator), (Operator, previous_operator)], ids=["upgrade", "rollback"]
)


@pytest.fixture
def cluster():
    with Cluster() as running:
        running.machine()
        yield running


def hand_over(cluster, program):
    cluster.kill()
    cluster.run(2)
    cluster.start(program=program)


def dies_after(cluster, writes):
    made = count(1)
    return Strike(
        cluster,
        lambda method, target, _: method != "GET" and "dryRun" not in target and next(made) == writes,
        kills=True,
    )


@both_ways
@pytest.mark.parametrize("writes", range(1, 17))
@pytest.mark.matrix
def test_an_operation_that_changes_hands_after_any_write_is_one_command_and_waits_for_no_lock(
    cluster, first, second, writes
):
    programs = cycle((first, second))

    def operate(over):
        hand_over(cluster, next(programs))
        strike = dies_after(cluster, writes)
        cluster.until("its end", lambda: strike.struck or over(), step=2)
        hand_over(cluster, next(programs))
        cluster.until("over", over, within=cluster.settings.lock_timeout - 10, step=5)

    claim = cluster.claim()
    operate(lambda: cluster.phase(claim) == "ready")
    cluster.kill()
    cluster.unclaim(claim)
    operate(lambda: at_rest(cluster))
    assert cluster.commands() == ["on", "off"]
    assert not {"LockUnreadable", "AnnotationUnreadable", "ReleasedByOthers"} & set(cluster.reasons())


@both_ways
def test_a_suspended_job_of_the_other_release_is_released_once(cluster, first, second):
    def left_suspended(ask, over):
        hand_over(cluster, first)
        strike = Strike(
            cluster, lambda method, target, _: method == "PATCH" and "/jobs/" in target, before=True, kills=True
        )
        ask()
        cluster.until("its end", lambda: strike.struck)
        (job,) = (job for job in cluster.jobs() if job.suspended)
        hand_over(cluster, second)
        cluster.until("a command", lambda: cluster.commands() == over, within=30)
        assert job.uid in {job.uid for job in cluster.jobs()}
        cluster.run(200)
        assert cluster.commands() == over

    left_suspended(cluster.claim, ["on"])
    left_suspended(lambda: cluster.unclaim(cluster.claims()[0]), ["on", "off"])
    assert at_rest(cluster)


@both_ways
def test_machines_that_serve_rest_or_are_held_stay_so_with_their_annotations(cluster, first, second):
    slots = ["m", cluster.machine("dark"), cluster.machine("held"), cluster.machine("timed")]
    cluster.start(program=first)
    claims = [cluster.claim(name) for name in slots[:3]]
    cluster.schedule(slot="timed", schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.run(120)
    cluster.unclaim(claims[1])
    cluster.client.create_json(
        NodeReclaim, {"metadata": {"name": "held"}, "spec": {"slotRef": {"name": "held"}}}, "lab"
    )
    cluster.run(300)
    before = [cluster.slot(name).metadata.annotations for name in slots]
    hand_over(cluster, second)
    cluster.run(300)
    assert [cluster.slot(name).metadata.annotations for name in slots] == before
    assert [cluster.slot(name).status.phase for name in slots] == ["ready", "off", "reclaimed", "ready"]
    assert [cluster.commands(name) for name in slots] == [["on"], ["on", "off"], ["on"], ["on"]]


def test_the_previous_release_knows_no_freeze_no_expiry_and_no_driver(cluster):
    cluster.start()
    cluster.claim_by_hand("short", expiresAt=format_time(cluster.time.now() + timedelta(minutes=3)))
    cluster.run(120)
    cluster.kill()
    power = {"redfish": {"address": "https://bmc", "secretName": "bmc", "insecureSkipVerify": True}}
    cluster.machine("driven", on=True, slot={"startupPodSpec": None, "shutdownPodSpec": None, "power": power})
    cluster.annotate(cluster.get(Group, "pool"), {names.ANNOTATION_FREEZE: "2026-03-05T00:00:00Z"})
    cluster.claim(cluster.machine("dark"))
    hand_over(cluster, previous_operator)
    cluster.run(400)
    assert [cluster.commands(name) for name in ("m", "dark", "driven")] == [["on"], ["on"], []]
    assert cluster.slot("driven").spec.power is not None


def test_the_previous_release_spaces_no_boots_and_keeps_no_node(cluster):
    cluster.group(bootSpacing="5m")
    slot = {"power": {"sleep": "keepNode"}, "circuit": {"name": "left", "maxBooting": 1}}
    claims = [cluster.claim(cluster.machine(name, slot=slot)) for name in ("a1", "a2")]
    cluster.start(program=previous_operator)
    cluster.run(10)
    assert cluster.commands("a1") == cluster.commands("a2") == ["on"]
    cluster.until("ready", lambda: cluster.phase(claims[0]) == "ready", step=10)
    cluster.unclaim(claims[0])
    cluster.until("its node is gone", lambda: cluster.node("a1") is None, within=600, step=10)


def test_the_previous_release_serves_a_slot_whose_claim_expired_once_that_word_is_taken_away(cluster):
    cluster.start()
    cluster.claim_by_hand("short", expiresAt=format_time(cluster.time.now()))
    cluster.run(5)
    hand_over(cluster, previous_operator)
    cluster.run(5)
    assert not any(mirror.get("m", "lab") for mirror in cluster.operator.cache.of.values())

    cluster.client.delete(NodeClaim, "short", "lab")
    cluster.client.patch_status(cluster.get(Node, "m"), {"lastClaim": {"reason": "DeletedByHand"}})
    cluster.ready()
