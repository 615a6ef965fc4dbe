"""Suspend to memory instead of off: the same Node, the same kubelet, the same boot, before the sleep and after it.

What a node says while its machine sleeps is what it said before. Nothing of that may count as said by a machine that is
awake. On virtual time.
"""

import pytest
from virtual.drivers import redfish_slot_spec
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.node.patches import drain_taint_time
from homelab_autoscaler.runtime import InvalidError

pytestmark = pytest.mark.faults


@pytest.fixture
def sleeper(cluster):
    """A machine that has served, and sleeps when its shutdown Job says so."""
    cluster.group(deleteNodeObjects=False)
    cluster.machine(boot_seconds=5, stop_seconds=3, suspends=True)
    return cluster


def asleep(cluster):
    return cluster.power() == "off"


def at_rest(cluster):
    slot = cluster.slot()
    return (
        asleep(cluster)
        and slot.status.phase == "off"
        and names.ANNOTATION_LOCK not in slot.metadata.annotations
        and not [claim for claim in cluster.claims() if claim.active or claim.committed]
    )


def identity(cluster):
    body = cluster.raw("", "nodes", "node-m", "")
    return body["metadata"]["uid"], body["status"]["nodeInfo"]["bootID"]


def awake_when_ready(cluster, claim, within=1800):
    """Let time pass until the claim is ready: at that moment its machine must be awake, and its kubelet heard since."""
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=within, step=0.5)
    assert cluster.power() == "up"


def withdraw(cluster, claim):
    cluster.delete_claim(claim)
    cluster.until("asleep", lambda: asleep(cluster), step=0.5)


@pytest.mark.slow
@pytest.mark.requirement("STATE-118")
def test_a_machine_that_sleeps_and_wakes_serves_again_with_the_node_it_had(sleeper):
    cluster = sleeper
    seen = set()
    for life in range(1, 4):
        claim = cluster.claim()
        awake_when_ready(cluster, claim)
        cluster.run(1)
        node = cluster.node()
        seen.add(identity(cluster))
        assert cluster.slot().status.phase == "ready"
        assert not node.spec.unschedulable
        assert names.TAINT_DRAINING not in {taint.key for taint in node.spec.taints}
        cluster.run(600)
        assert cluster.phase(claim) == "ready"
        cluster.pod(f"app-{life}")
        cluster.delete_claim(claim)
        cluster.until("at rest", lambda: at_rest(cluster))
        assert not [pod for pod in cluster.pods() if pod.name == f"app-{life}"], "drained before it slept"
    assert len(seen) == 1, "one node, one boot"
    assert job_commands(cluster) == ["on", "off"] * 3
    assert [entry.result for entry in cluster.room.ledger.entries("m")] == ["accepted"] * 6
    assert cluster.slot().status.last_claim.attempt == 1


@pytest.mark.slow
@pytest.mark.requirement("STATE-123")
def test_a_machine_that_sleeps_is_off_and_said_to_be_off_and_costs_no_write(sleeper):
    cluster = sleeper
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("at rest", lambda: at_rest(cluster))
    observed = next(entry for entry in cluster.slot().status.conditions if entry.type == "Observed")
    assert observed.reason == "Off"
    cluster.run(900)
    before = len(cluster.writes())
    cluster.run(7200)
    ours = [str(write) for write in cluster.writes()[before:] if "infra.homecluster.dev" in str(write)]
    assert ours == []
    observed = next(entry for entry in cluster.slot().status.conditions if entry.type == "Observed")
    assert observed.reason == "Off", "also when the Job that proved it was collected"


@pytest.mark.slow
@pytest.mark.requirement("STATE-119", "FIELD-53")
@pytest.mark.parametrize("after", [0, 1, 5, 20, 38, 41, 44, 47, 55, 100, 119, 121, 300])
@pytest.mark.parametrize("by_hand", [False, True])
@pytest.mark.matrix
def test_a_claim_made_while_its_machine_falls_asleep_is_ready_when_it_is_awake_and_not_before(sleeper, after, by_hand):
    cluster = sleeper
    first = cluster.ready()
    cluster.delete_claim(first)
    cluster.until("told to sleep", lambda: job_commands(cluster) == ["on", "off"], step=0.2)
    cluster.run(after)
    if by_hand:
        second = cluster.create_manual_claim("again")
    else:
        cluster.until("its slot is offered", cluster.increase, step=5)
        second = max(cluster.claims(), key=lambda claim: claim.metadata.creation_timestamp)
    awake_when_ready(cluster, second)
    assert job_commands(cluster) == ["on", "off", "on"]
    assert cluster.refetch(second).status.attempt == 1
    cluster.run(900)
    assert (cluster.phase(second), cluster.power()) == ("ready", "up")


@pytest.mark.slow
@pytest.mark.requirement("STATE-118")
@pytest.mark.parametrize("stop_seconds", [0, 30, 65])
def test_a_shutdown_job_that_ends_long_before_the_machine_sleeps_sends_no_second_one(sleeper, stop_seconds):
    cluster = sleeper
    cluster.set_behaviour("m", stop_seconds=stop_seconds)
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("at rest", lambda: at_rest(cluster))
    assert job_commands(cluster) == ["on", "off"]
    awake_when_ready(cluster, cluster.claim())


@pytest.mark.slow
@pytest.mark.requirement("STATE-120")
@pytest.mark.parametrize("after", [1, 15, 39, 60, 110, 130, 400])
@pytest.mark.parametrize("restarted", [False, True])
def test_a_machine_that_somebody_wakes_though_nobody_wants_it_sleeps_again(sleeper, after, restarted):
    cluster = sleeper
    claim = cluster.ready()
    withdraw(cluster, claim)
    cluster.run(after)
    cluster.call_in_loop(cluster.at("m").press_button)
    if restarted:
        cluster.restart()
    cluster.until("awake", lambda: cluster.power() == "up", step=0.5)
    cluster.until("asleep again", lambda: at_rest(cluster), within=900)
    assert job_commands(cluster) in (["on", "off", "off"], ["on", "off", "off", "off"])
    assert cluster.phase(claim) == "gone"


@pytest.mark.slow
@pytest.mark.requirement("STATE-121")
def test_a_machine_that_its_lid_puts_to_sleep_keeps_its_claim_if_it_wakes_within_the_grace(sleeper):
    cluster = sleeper
    claim = cluster.ready()
    cluster.call_in_loop(lambda: cluster.at("m").command("off", "hand"))
    cluster.until("silent", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    cluster.run(500)
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("serves", lambda: cluster.slot().status.phase == "ready", within=60)
    cluster.run(1800)
    assert cluster.phase(claim) == "ready"
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff") is None
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
def test_a_claim_for_a_machine_whose_lid_was_closed_a_moment_ago_is_not_ready_by_what_its_node_said_before(sleeper):
    cluster = sleeper
    claim = cluster.ready()
    cluster.call_in_loop(lambda: cluster.at("m").command("off", "hand"))
    cluster.until("gone", lambda: cluster.reason(claim) == "MachineGone")
    cluster.until("at rest", lambda: at_rest(cluster))
    awake_when_ready(cluster, cluster.claim())
    assert job_commands(cluster) == ["on", "on"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-119", "FIELD-53")
@pytest.mark.parametrize("left", [14, 25, 39])
def test_a_machine_that_was_on_already_and_falls_asleep_before_its_claim_is_ready_is_woken(sleeper, left):
    """A claim for a machine that is on waits one lock window; the lid closes in its last seconds."""
    cluster = sleeper
    cluster.kill()
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("on", lambda: cluster.node() is not None and cluster.node().condition("Ready").status == "True")
    claim = cluster.create_manual_claim("mine")
    cluster.start()
    cluster.run(cluster.settings.lock_timeout - left)
    cluster.call_in_loop(lambda: cluster.at("m").command("off", "hand"))
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=1800, step=0.5)
    assert cluster.power() == "up"
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-119")
def test_a_machine_that_does_not_wake_is_not_ready_by_what_its_node_said_before_it_slept(sleeper):
    cluster = sleeper
    first = cluster.ready()
    cluster.delete_claim(first)
    cluster.until("at rest", lambda: at_rest(cluster))
    cluster.set_behaviour("m", power_on="lie")
    second = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(second) == "failed", within=900)
    cluster.until("let go", lambda: at_rest(cluster))
    cluster.set_behaviour("m", power_on="obey")
    third = cluster.claim()
    awake_when_ready(cluster, third)
    assert cluster.refetch(third).status.attempt == 2


@pytest.mark.slow
@pytest.mark.requirement("STATE-120")
def test_what_a_new_drain_may_take_counts_from_its_own_begin_though_the_mark_of_the_last_one_is_still_there(sleeper):
    cluster = sleeper
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("at rest", lambda: at_rest(cluster))
    marked = drain_taint_time(cluster.node())
    assert marked is not None
    cluster.run(3600)
    cluster.kill()
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("awake", lambda: cluster.power() == "up")
    cluster.pod("app")
    cluster.until("it runs", lambda: any(pod.status.phase == "Running" and pod.name == "app" for pod in cluster.pods()))
    cluster.create_pdb("never", {"app": "app"})
    cluster.start()
    woken = cluster.seconds
    cluster.until("asleep again", lambda: asleep(cluster), within=900)
    assert cluster.seconds - woken >= 300


@pytest.mark.slow
def test_a_machine_that_crashes_while_it_sleeps_boots_afresh_into_the_node_it_had(sleeper):
    cluster = sleeper
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("at rest", lambda: at_rest(cluster))
    uid, boot = identity(cluster)
    cluster.call_in_loop(cluster.at("m").cut_power)
    awake_when_ready(cluster, cluster.claim())
    assert identity(cluster)[0] == uid
    assert identity(cluster)[1] != boot


@pytest.mark.slow
@pytest.mark.requirement("STATE-125")
def test_a_pool_that_deletes_nodes_does_not_lose_sight_of_a_machine_that_sleeps(sleeper):
    """The kubelet does not register again: a pool of sleepers has to keep its nodes. The machine is not stranded."""
    cluster = sleeper
    claim = cluster.ready()
    cluster.group(deleteNodeObjects=True)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.get(CoreNode, "node-m", None) is None)
    second = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(second) == "failed")
    cluster.until("asleep", lambda: asleep(cluster) and cluster.phase(second) == "failed")
    cluster.run(120)
    assert asleep(cluster)
    assert cluster.get(Node, "m").status.phase == "off"


@pytest.mark.slow
@pytest.mark.requirement("STATE-124")
@pytest.mark.parametrize("nth", range(1, 29))
@pytest.mark.matrix
def test_an_operator_that_dies_at_any_write_of_a_wake_and_a_sleep_ends_where_it_would_have_ended(sleeper, nth):
    cluster = sleeper
    first = cluster.ready()
    cluster.delete_claim(first)
    cluster.until("at rest", lambda: at_rest(cluster))
    uid = cluster.node().uid
    strike = _dies_at(cluster, nth)
    claim = cluster.claim()

    def until(what, holds):
        if not _dead(cluster, strike):
            cluster.until(what, lambda: holds() or _dead(cluster, strike), within=1800, step=0.5)
        if _dead(cluster, strike):
            cluster.run(3)
            cluster.restart()
        cluster.until(what, holds, within=1800, step=0.5)

    until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.power() == "up"
    cluster.pod("app")
    cluster.delete_claim(claim)
    until("at rest", lambda: at_rest(cluster))
    assert cluster.node().uid == uid
    assert not [pod for pod in cluster.pods() if pod.name == "app"]
    assert job_commands(cluster) == ["on", "off", "on", "off"]
    awake_when_ready(cluster, cluster.claim())
    assert cluster.slot().status.last_claim.attempt == 1


def _dead(cluster, strike):
    """Whether the life that was struck has had no successor."""
    return strike.triggered and cluster.operator.leadership.transitions == 1


def _dies_at(cluster, nth):
    """The operator dies at its nth write from now on: before it is sent, or unanswered."""
    made = []

    def matches(method, target, _body):
        if method != "GET" and "dryRun" not in target:
            made.append(target)
        return len(made) == nth

    return RequestHook(cluster, matches, before=nth % 2 == 1, kills=True)


# --- what a slot says about sleep ------------------------------------------------------------------------------------


def suspended(cluster):
    found = cluster.node().condition("Suspended") if cluster.node() else None
    return found.status if found else None


@pytest.fixture(params=["keepNode", "restart"])
def dozer(cluster, request):
    """A machine whose slot says how it sleeps, in a pool that deletes nodes; it is switched through its BMC."""
    restarts = request.param == "restart"
    cluster.machine(
        slot=redfish_slot_spec("m", sleep=request.param),
        boot_seconds=5,
        stop_seconds=3,
        suspends=True,
        restarts_kubelet=restarts,
    )
    cluster.keeps = not restarts
    return cluster


def dozes(cluster):
    return at_rest(cluster) and (suspended(cluster) == "True" if cluster.keeps else cluster.node() is None)


@pytest.mark.slow
@pytest.mark.requirement("STATE-122")
def test_a_slot_says_whether_the_node_of_its_machine_outlives_a_sleep(dozer):
    cluster = dozer
    nodes = set()
    for _ in range(2):
        claim = cluster.claim()
        awake_when_ready(cluster, claim)
        cluster.until("said to be awake", lambda: suspended(cluster) != "True", within=30)
        nodes.add(cluster.node().uid)
        cluster.delete_claim(claim)
        cluster.until("asleep", lambda: dozes(cluster))
    assert len(nodes) == (1 if cluster.keeps else 2)
    assert job_commands(cluster) == ["on", "off"] * 2


@pytest.mark.slow
@pytest.mark.requirement("STATE-122")
def test_one_that_falls_asleep_by_itself_and_one_that_a_hand_wakes_end_as_they_are_wanted(dozer):
    cluster = dozer
    claim = cluster.ready()
    cluster.call_in_loop(lambda: cluster.at("m").command("off", "hand"))
    cluster.until("given up", lambda: cluster.reason(claim) == "MachineGone")
    second = cluster.claim()
    awake_when_ready(cluster, second)
    cluster.delete_claim(second)
    cluster.until("asleep", lambda: dozes(cluster))
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("awake", lambda: cluster.power() == "up", within=60)
    cluster.until("asleep again", lambda: dozes(cluster))
    assert cluster.power() == "off"


@pytest.mark.parametrize("place", ["both", "shutdown", "sequence"])
def test_what_would_cut_a_machine_that_sleeps_is_refused(cluster, place):
    device = redfish_slot_spec("m")["power"]
    cuts = {"redfish": {**device["redfish"], "hardAfterSeconds": 60}}
    plug = {"plug": {"kind": "shelly", "address": "http://plug", "cutRunning": True}}
    ways = {
        "both": cuts,
        "shutdown": {"startup": device, "shutdown": plug},
        "sequence": {"startup": device, "shutdown": {"sequence": [device, plug]}},
    }
    slot = {**redfish_slot_spec("m"), "power": {**ways[place], "sleep": "restart"}}
    with pytest.raises(InvalidError, match="would lose what it has in memory"):
        cluster.machine(slot=slot)
    del slot["power"]["sleep"]
    cluster.machine("n", slot=slot)


@pytest.mark.slow
def test_a_machine_that_should_restart_its_kubelet_and_does_not_fails_with_the_hint(cluster):
    cluster.machine(slot=redfish_slot_spec("m", sleep="restart"), boot_seconds=5, suspends=True)
    cluster.delete_claim(cluster.ready())
    cluster.until("asleep", lambda: at_rest(cluster) and cluster.node() is None)
    second = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(second) == "failed", within=900)
    assert "does it restart its kubelet when it wakes?" in cluster.refetch(second).status.message
