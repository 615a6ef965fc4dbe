"""One claim lives while any request for its machine counts. See docs/design/claims.md.

Runs on virtual time, starting at 09:00 UTC.
"""

from datetime import timedelta
from itertools import pairwise

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE, START
from virtual.operator import FakeWatch
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook, is_job_creation
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Call, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.requests import ENDED_SCRIPTS, MAX_SCRIPTS, StoredRequests

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 3, "stop_seconds": 1}
POWER_CUT_POOL = {"ups": {**UPS_SPEC, "resumeAfter": "10s"}}


def window(start, end):
    """Return a schedule with one window, given in minutes after 09:00."""
    opens, closes = (f"{START + timedelta(minutes=minute):%H:%M}" for minute in (start, end))
    return {"windows": [{"from": opens, "to": closes}]}


def add_machine(cluster, slot=None, **pool):
    cluster.apply_group(**pool)
    cluster.add_machine(slot={"nodeCapacity": CAPACITY, **(slot or {})}, **FAST)
    cluster.run(1)


def add_running_machine(cluster, *, untested=False, slot=None, **pool):
    cluster.apply_group(adoptRunningMachines=True, **pool)
    cluster.add_machine(on=True, create_slot=False, **FAST)
    cluster.until("the node is registered", cluster.node)
    body = cluster.slot_body("m", **(slot or {}))
    if untested:
        body["metadata"]["annotations"] = StoredRequests(untested=True).to_annotation()
    cluster.client.create_json(Node, body, NAMESPACE)
    wait_until_ready(cluster)


def live_claim(cluster):
    return next((claim for claim in cluster.claims() if claim.wants_machine), None)


def sources(cluster):
    claim = live_claim(cluster)
    return {request.source for request in claim.status.requests} if claim else set()


def stored(cluster):
    return StoredRequests.read(cluster.slot()).without_ended(cluster.time.now())


def wait_until_ready(cluster, within=90):
    cluster.until("ready", lambda: (claim := live_claim(cluster)) and claim.phase == "ready", within=within)
    cluster.run(1)
    return live_claim(cluster)


def wait_until_off(cluster, within=180):
    def is_off():
        return cluster.power() == "off" and not any(claim.holds_machine for claim in cluster.claims())

    cluster.until("off", is_off, within=within, step=5)


def start_script(cluster):
    script = ScriptRequest(Actor(cluster.client, cluster.clock), cluster.slot())
    script.renew()
    return script


def run_with(cluster, seconds, *scripts):
    for _ in range(seconds // 30):
        cluster.run(30)
        for script in scripts:
            script.renew()


def before_next_patch(cluster, action):
    """Run the action between a user's read of the slot and their write, so that the write conflicts."""
    pending = [action]
    cluster.client.before_request(lambda request, _: pending.pop()() if pending and request.verb == "patch" else None)


def block_drain(cluster):
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})


def lose_power(cluster, seconds):
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(seconds)


def reclaim(cluster):
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)


def fail_three_boots(cluster):
    add_machine(cluster)
    cluster.set_power_script("on", "m", code=1, commands_sent=0)
    run_cli(cluster, "on m --for 8h")
    cluster.until("exhausted", lambda: cluster.condition(cluster.slot(), "Exhausted"), step=10)
    cluster.run(5)
    cluster.set_power_script("on", "m")


class TestOneClaim:
    def test_claim_lives_from_the_first_request_to_the_last(self, cluster):
        add_machine(cluster)
        run_cli(cluster, "on m --for 1m")
        claim = wait_until_ready(cluster)
        cluster.apply_schedule(schedule=window(0, 2), gracefulShutdownTimeout="0s")
        cluster.run(2)
        assert sources(cluster) == {Call.MANUAL, Call.SCHEDULE}
        cluster.run(70)
        assert (live_claim(cluster).uid, sources(cluster)) == (claim.uid, {Call.SCHEDULE})
        assert live_claim(cluster).spec.request.call is Call.MANUAL
        wait_until_off(cluster)
        assert cluster.commands() == ["on", "off"]

    def test_auto_leaves_a_machine_on_until_its_script_ends(self, cluster):
        cluster.add_standalone_machine(**FAST)
        run_cli(cluster, "on m --wait")
        script = start_script(cluster)
        assert "m is requested by a command" in run_cli(cluster, "auto m --wait")
        run_with(cluster, 420, script)
        assert cluster.commands() == ["on"]
        script.finish()
        wait_until_off(cluster, within=900)

    @pytest.mark.slow
    def test_timed_claim_outlasts_a_long_reboot(self, cluster):
        add_machine(cluster)
        run_cli(cluster, "on m --for 1h --wait")
        cluster.set_power_script("on", "m", commands_sent=0)
        lose_power(cluster, 900)
        cluster.restart()
        cluster.press_power_button()
        wait_until_ready(cluster)
        cluster.advance_to("09:59")
        assert (sources(cluster), job_commands(cluster)) == ({Call.MANUAL}, ["on"])
        wait_until_off(cluster)

    @pytest.mark.slow
    @pytest.mark.matrix
    @pytest.mark.parametrize("source", [Call.MANUAL, Call.SCHEDULE, Call.INCREASE_SIZE])
    def test_new_request_takes_a_drain_back(self, cluster, source):
        add_machine(cluster)
        claim = cluster.claim_and_wait_until_ready()
        block_drain(cluster)
        cluster.delete_claim(claim)
        cluster.until("the drain has begun", lambda: cluster.node().spec.unschedulable)
        if source is Call.SCHEDULE:
            cluster.apply_schedule(schedule=window(0, 60))
        elif source is Call.MANUAL:
            run_cli(cluster, "on m")
        else:
            assert cluster.increase_size()
        wait_until_ready(cluster)
        cluster.run(10)
        assert (sources(cluster), cluster.slot().status.last_claim.reason) == ({source}, "Superseded")
        assert (bool(cluster.node().spec.unschedulable), job_commands(cluster)) == (False, ["on"])

    @pytest.mark.slow
    @pytest.mark.parametrize("was_claimed", [True, False])
    def test_window_that_opens_just_before_the_job_is_unsuspended_keeps_the_machine_on(self, cluster, was_claimed):
        cluster.add_machine(**FAST, on=not was_claimed)
        claim = cluster.claim_and_wait_until_ready() if was_claimed else None
        hook = RequestHook(cluster, is_job_creation, action=lambda: cluster.apply_schedule(schedule=window(0, 60)))
        if claim:
            cluster.delete_claim(claim)
        wait_until_ready(cluster, within=3600)
        assert hook.triggered
        assert "off" not in job_commands(cluster)

    @pytest.mark.slow
    @pytest.mark.matrix
    @pytest.mark.parametrize(
        "end",
        [
            pytest.param(lambda cluster: cluster.apply_schedule(schedule=window(30, 40)), id="window"),
            pytest.param(lambda cluster: cluster.apply_schedule(killSwitch=True), id="kill switch"),
            pytest.param(lambda cluster: cluster.apply_schedule(schedule={"enabled": False}), id="disabled"),
            pytest.param(lambda cluster: cluster.client.delete(ScheduledMachine, "hours", NAMESPACE), id="deleted"),
            pytest.param(lambda cluster: run_cli(cluster, "off m"), id="off"),
        ],
    )
    def test_request_that_ends_just_before_the_job_is_unsuspended_boots_nothing(self, cluster, end):
        add_machine(cluster)
        hook = RequestHook(cluster, is_job_creation, action=lambda: end(cluster))
        cluster.apply_schedule(schedule=window(0, 20))
        cluster.run(20)
        assert (hook.triggered, live_claim(cluster), "on" in cluster.commands()) == (True, None, False)

    def test_autoscaler_cannot_remove_a_machine_that_a_user_requests(self, cluster):
        cluster.add_machine()
        claim = cluster.create_claim()
        run_cli(cluster, "on m")
        cluster.run(2)
        _, scaler = cluster.provider()
        with pytest.raises(CallError):
            scaler.decrease("pool", -1)
        instance = claim_provider_id(claim)
        assert scaler.delete("pool", [NodeRef(name=instance, provider_id=instance)]) == []
        assert cluster.refetch(claim).wants_machine


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("first", [Call.MANUAL, Call.DEPENDENCY, Call.MANUAL_POWER_ON])
def test_running_machine_is_adopted_although_another_request_comes_first(cluster, first):
    cluster.kill_operator()
    keep_for = {"keepFor": "2m"} if first is Call.MANUAL_POWER_ON else None
    cluster.apply_group(adoptRunningMachines=True, manualPowerOn=keep_for)
    cluster.add_standalone_machine(on=True, **FAST)
    cluster.run(10)
    if first is Call.MANUAL:
        run_cli(cluster, "on m --for 2m")
    elif first is Call.DEPENDENCY:
        cluster.add_machine("guest", slot={"dependsOn": ["m"]}, **FAST)
        run_cli(cluster, "on guest --for 2m")
    cluster.start()
    cluster.run(900)
    assert (sources(cluster), cluster.commands()) == ({Call.ADOPT}, [])


class TestUserSetting:
    @pytest.mark.parametrize("flags", ["", "--wait"])
    def test_later_command_wins_and_says_what_it_replaced(self, cluster, flags):
        add_machine(cluster)
        assert "Before" not in run_cli(cluster, "on m --for 1h")
        assert "until you change its mode. Before, it was set to on by" in run_cli(cluster, f"on m {flags}")
        assert stored(cluster).on.until is None
        assert "Before, it was set to on by system:admin until further notice" in run_cli(cluster, "off m")
        assert stored(cluster).on is None
        assert "Before, it was set to off by" in run_cli(cluster, f"on m {flags}")
        assert stored(cluster).off is None
        wait_until_ready(cluster)

    @pytest.mark.parametrize("command", ["on m", "off m"])
    def test_users_who_write_at_once_lose_no_request(self, cluster, command):
        add_machine(cluster)
        before_next_patch(cluster, lambda: start_script(cluster))
        run_cli(cluster, command)
        assert (len(stored(cluster).scripts), bool(stored(cluster).on or stored(cluster).off)) == (1, True)

    def test_applied_claim_sets_on_and_auto_ends_it(self, cluster):
        add_machine(cluster)
        cluster.create_manual_claim("mine")
        wait_until_ready(cluster)
        assert stored(cluster).on
        assert run_cli(cluster, "auto m --wait").endswith("m is off\n")

    @pytest.mark.slow
    def test_deleting_an_applied_claim_ends_on_even_after_that_claim_has_failed(self, cluster):
        add_machine(cluster)
        cluster.create_manual_claim("mine", ttlSecondsAfterFinished=0)
        wait_until_ready(cluster)
        cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
        cluster.run(1200)
        assert (cluster.get(NodeClaim, "mine").phase, cluster.power()) == ("failed", "up")
        cluster.client.delete(NodeClaim, "mine", NAMESPACE)
        cluster.until("off", lambda: cluster.power() == "off", within=60)

    @pytest.mark.slow
    def test_force_forces_only_the_current_boot(self, cluster):
        add_machine(cluster, manualPowerOn={"keepFor": "1m"})
        run_cli(cluster, "on m --wait")
        block_drain(cluster)
        assert run_cli(cluster, "off m --force --wait").endswith("m is off\n")
        cluster.press_power_button()
        cluster.run(20)
        cluster.create_pod("db-2", labels={"app": "db"})
        cluster.run(600)
        assert (cluster.power(), cluster.get(Pod, "db-2").deleting) == ("up", False)
        assert (stored(cluster).off.forced_at, cluster.node().spec.unschedulable) == (None, True)


class TestScripts:
    def test_script_beyond_the_limit_is_rejected_until_another_ends(self, cluster):
        add_machine(cluster)
        scripts = [start_script(cluster) for _ in range(MAX_SCRIPTS)]
        with pytest.raises(ActionError, match=f"m already has {MAX_SCRIPTS} commands. Wait until one of them has"):
            start_script(cluster)
        scripts[0].finish()
        start_script(cluster)
        assert len(stored(cluster).scripts) == MAX_SCRIPTS

    @pytest.mark.parametrize("is_in_flight", [False, True])
    def test_late_renewal_does_not_bring_a_finished_script_back(self, cluster, is_in_flight):
        add_machine(cluster)
        script = start_script(cluster)
        cluster.run(40)
        if is_in_flight:
            before_next_patch(cluster, script.finish)
        else:
            script.finish()
        with pytest.raises(ActionError, match="has ended"):
            script.renew()
        assert list(stored(cluster).scripts) == [ENDED_SCRIPTS]


class TestFailedClaim:
    @pytest.mark.slow
    def test_next_claim_follows_after_the_backoff_and_the_attempt_limit(self, cluster):
        fail_three_boots(cluster)
        claims = sorted(cluster.claims(), key=lambda claim: claim.spec.requested_at)
        assert [claim.status.attempt for claim in claims] == [1, 2, 3]
        for (failed, following), backoff in zip(pairwise(claims), (10, 20), strict=True):
            assert following.spec.requested_at >= failed.status.finished_at + timedelta(seconds=backoff)
        cluster.run(300)
        assert live_claim(cluster) is None
        wait_until_ready(cluster, within=cluster.settings.exhausted_after)

    @pytest.mark.slow
    def test_new_on_resets_the_backoff_and_the_attempt_limit(self, cluster):
        fail_three_boots(cluster)
        cluster.set_power_script("on", "m", code=1, commands_sent=0)
        assert "its boot failed" in run_cli(cluster, "on m --timeout 5m")
        cluster.set_power_script("on", "m")
        wait_until_ready(cluster, within=180)

    @pytest.mark.slow
    def test_new_on_during_the_second_boot_allows_three_more(self, cluster):
        add_machine(cluster)
        cluster.set_power_script("on", "m", code=1, commands_sent=0, seconds=20)
        run_cli(cluster, "on m")
        cluster.until("the second boot", lambda: (claim := live_claim(cluster)) and claim.status.attempt == 2, step=5)
        run_cli(cluster, "on m --for 8h")
        cluster.until("exhausted", lambda: cluster.condition(cluster.slot(), "Exhausted"), step=10)
        claims = sorted(cluster.claims(), key=lambda claim: claim.spec.requested_at)
        assert [claim.status.attempt for claim in claims] == [1, 2, 1, 2, 3]

    @pytest.mark.exhaustive
    def test_machine_that_comes_up_is_claimed_despite_the_attempt_limit(self, cluster):
        fail_three_boots(cluster)
        cluster.press_power_button()
        wait_until_ready(cluster, within=180)

    def test_claim_that_misses_its_deadline_while_the_operator_is_down_is_followed_by_another(self, cluster):
        cluster.add_machine(**FAST)
        cluster.kill_operator()
        cluster.create_claim(call=Call.MANUAL)
        cluster.run(800)
        cluster.start()
        wait_until_ready(cluster)


class TestDeletedClaim:
    @pytest.mark.slow
    def test_deletion_ends_stored_requests_and_a_window_wakes_the_machine_again(self, cluster):
        add_machine(cluster)
        run_cli(cluster, "on m --wait")
        start_script(cluster)
        cluster.apply_schedule(schedule=window(0, 60))
        cluster.run(2)
        cluster.client.delete(NodeClaim, live_claim(cluster).name, NAMESPACE)
        wait_until_ready(cluster, within=300)
        assert (sources(cluster), job_commands(cluster)) == ({Call.SCHEDULE}, ["on", "off", "on"])

    @pytest.mark.parametrize("claims_again", [False, True])
    def test_deletion_of_a_pending_claim_counts_while_the_operator_is_down(self, cluster, claims_again):
        add_machine(cluster)
        run_cli(cluster, "freeze pool --for 1h")
        run_cli(cluster, "on m")
        cluster.run(2)
        cluster.kill_operator()
        cluster.client.delete(NodeClaim, live_claim(cluster).name, NAMESPACE)
        assert cluster.claims() == []
        run_cli(cluster, "unfreeze pool")
        if claims_again:
            run_cli(cluster, "on m")
        cluster.start()
        cluster.run(30)
        assert (bool(stored(cluster).on), cluster.commands()) == (claims_again, ["on"] * claims_again)


class TestUnreadableRecord:
    @pytest.mark.matrix
    @pytest.mark.parametrize("text", ["false", "", "null", '{"on": {"untill": 1}}', '{"off": {"until": "soon"}}'])
    def test_running_machine_stays_on(self, cluster, text):
        add_machine(cluster)
        run_cli(cluster, "on m --for 30s --wait")
        cluster.annotate(cluster.slot(), {StoredRequests.annotation: text})
        cluster.run(120)
        assert (cluster.commands(), bool(cluster.node().spec.unschedulable)) == (["on"], False)

    @pytest.mark.parametrize("fix", ["on m", "auto m"])
    def test_boots_are_blocked_until_the_user_runs_a_fix_that_the_slot_names(self, cluster, fix):
        add_machine(cluster)
        cluster.annotate(cluster.slot(), {StoredRequests.annotation: "{"})
        cluster.apply_schedule(schedule=window(0, 60))
        cluster.run(90)
        assert cluster.commands() == []
        assert f"`homelab-autoscaler {fix}`" in cluster.condition(cluster.slot(), "NeedsHuman").message
        with pytest.raises(ActionError, match=fix):
            start_script(cluster)
        assert "Error" not in run_cli(cluster, fix)
        wait_until_ready(cluster)


def start_power_test(cluster):
    cluster.annotate(cluster.slot(), PowerTest(cluster.clock.now() + timedelta(hours=1)).to_annotation())


OVERRULES = {
    "power cut": (lambda cluster: cluster.ups.report(LOW_BATTERY), lambda cluster: cluster.ups.report(MAINS)),
    "kill switch": (
        lambda cluster: cluster.apply_schedule(killSwitch=True),
        lambda cluster: cluster.apply_schedule(killSwitch=False),
    ),
    "power test": (start_power_test, lambda cluster: cluster.annotate(cluster.slot(), {PowerTest.annotation: None})),
}
"""How each starts and ends."""


class TestPrecedence:
    def test_reclaim_sends_no_power_command_and_ends_on(self, cluster):
        add_machine(cluster)
        run_cli(cluster, "on m --wait")
        reclaim(cluster)
        cluster.run(30)
        assert stored(cluster).on is None
        run_cli(cluster, "off m")
        cluster.run(120)
        assert cluster.commands() == ["on"]

    @pytest.mark.parametrize("command", ["on m", "off m"])
    def test_freeze_delays_every_power_command(self, cluster, command):
        add_machine(cluster)
        if command == "off m":
            run_cli(cluster, "on m --wait")
        before = cluster.commands()
        run_cli(cluster, "freeze pool --for 2m")
        run_cli(cluster, command)
        cluster.run(110)
        assert cluster.commands() == before
        cluster.until("a power command", lambda: cluster.commands() != before, within=60)

    def test_invalid_slot_gets_no_power_command(self, cluster):
        taint = {"key": "starting", "effect": "NoSchedule"}
        add_machine(cluster, {"nodeTaints": [taint]}, nodeReadinessTaints=[taint])
        run_cli(cluster, "on m")
        cluster.run(90)
        assert (bool(cluster.condition(cluster.slot(), "InvalidSlot")), cluster.commands()) == (True, [])

    def test_freeze_does_not_stop_a_drain_from_being_taken_back_for_a_pod(self, cluster):
        add_machine(cluster, wakeOnDemand={})
        run_cli(cluster, "on m --wait")
        block_drain(cluster)
        run_cli(cluster, "off m")
        cluster.until("the drain has begun", lambda: cluster.node().spec.unschedulable)
        run_cli(cluster, "freeze pool --for 1h")
        run_cli(cluster, "auto m")
        create_pending_pod(cluster.client, "app")
        cluster.until("the pod runs", lambda: cluster.get(Pod, "app").status.phase == "Running", within=120)
        assert cluster.commands() == ["on"]

    @pytest.mark.slow
    @pytest.mark.matrix
    @pytest.mark.parametrize("cause", OVERRULES)
    def test_overruled_on_counts_again_afterwards(self, cluster, cause):
        begin, end = OVERRULES[cause]
        add_machine(cluster, **POWER_CUT_POOL)
        cluster.apply_schedule(schedule=window(0, 60), mode="OnDemand")
        run_cli(cluster, "on m --wait")
        begin(cluster)
        wait_until_off(cluster)
        assert [bool(request.overruled_by) for request in cluster.slot().status.requests] == [True]
        end(cluster)
        wait_until_ready(cluster)
        assert cluster.commands() == ["on", "off", "on"]

    @pytest.mark.slow
    def test_off_overrules_a_script_and_a_window_until_it_ends(self, cluster):
        add_machine(cluster)
        cluster.apply_schedule(schedule=window(0, 60))
        start_script(cluster)
        wait_until_ready(cluster)
        run_cli(cluster, "off m --for 3m")
        wait_until_off(cluster)
        wait_until_ready(cluster, within=180)
        assert (sources(cluster), cluster.commands()) == ({Call.SCRIPT, Call.SCHEDULE}, ["on", "off", "on"])

    @pytest.mark.parametrize("source", [Call.MANUAL, Call.SCRIPT, Call.POWER_TEST])
    def test_users_request_boots_a_machine_outside_its_schedule(self, cluster, source):
        add_machine(cluster)
        cluster.apply_schedule(schedule=window(50, 60))
        if source is Call.MANUAL:
            run_cli(cluster, "on m")
        elif source is Call.SCRIPT:
            start_script(cluster)
        else:
            test = PowerTest(cluster.clock.now() + timedelta(hours=1), boots=True)
            cluster.annotate(cluster.slot(), test.to_annotation())
        wait_until_ready(cluster)
        cluster.run(60)
        assert (sources(cluster), cluster.commands()) == ({source}, ["on"])

    @pytest.mark.slow
    def test_pod_gets_its_machine_only_while_the_window_is_open(self, cluster):
        add_machine(cluster, wakeOnDemand={})
        cluster.apply_schedule(schedule=window(1, 2), mode="OnDemand", gracefulShutdownTimeout="0s")
        create_pending_pod(cluster.client, "app")
        cluster.run(50)
        assert cluster.commands() == []
        wait_until_ready(cluster)
        wait_until_off(cluster)

    @pytest.mark.exhaustive
    def test_claim_is_kept_when_its_window_closes_and_opens_during_a_freeze(self, cluster):
        add_machine(cluster)
        cluster.apply_schedule(schedule=window(0, 2), gracefulShutdownTimeout="0s")
        claim = wait_until_ready(cluster)
        run_cli(cluster, "freeze pool --for 5m")
        cluster.advance_to("09:04")
        cluster.apply_schedule(schedule=window(4, 60))
        cluster.advance_to("09:07")
        assert (live_claim(cluster).uid, cluster.commands()) == (claim.uid, ["on"])


@pytest.mark.exhaustive
def test_hung_adopted_machine_gets_no_power_off_after_its_window_until_it_responds(cluster):
    add_running_machine(cluster)
    cluster.apply_schedule(schedule=window(-60, 30), mode="OnDemand")
    cluster.run(10)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.advance_to("09:40")
    assert (cluster.slot().status.last_claim.phase, job_commands(cluster)) == ("completed", [])
    cluster.set_behaviour("m", kubelet_hung=False)
    wait_until_off(cluster, within=600)
    assert job_commands(cluster) == ["off"]


@pytest.mark.slow
@pytest.mark.parametrize("untested", [False, True], ids=["adopted", "untested"])
class TestRequestsThatDoNotWake:
    @pytest.mark.matrix
    def test_request_outlasts_a_long_reboot_without_a_power_command(self, cluster, untested):
        add_running_machine(cluster, untested=untested)
        before = sources(cluster)
        lose_power(cluster, 1200)
        cluster.restart()
        cluster.press_power_button()
        wait_until_ready(cluster)
        assert (sources(cluster), job_commands(cluster)) == (before, [])

    @pytest.mark.matrix(short=2)
    @pytest.mark.parametrize("end", ["power cut", "off m --force", "off m", "auto m"])
    def test_hung_machine_is_powered_off_only_by_force_or_once_it_responds(self, cluster, untested, end):
        add_running_machine(cluster, untested=untested, **POWER_CUT_POOL)
        cluster.set_behaviour("m", kubelet_hung=True)
        cluster.run(1800)
        assert (cluster.slot().status.last_claim.phase, cluster.slot().status.phase) == ("completed", "off")
        assert not job_commands(cluster)
        assert not cluster.condition(cluster.slot(), "NeedsHuman")
        if end == "power cut":
            cluster.ups.report(LOW_BATTERY)
        else:
            run_cli(cluster, end)
        if end in {"off m", "auto m"}:
            cluster.run(300)
            assert not job_commands(cluster)
            cluster.set_behaviour("m", kubelet_hung=False)
        wait_until_off(cluster)
        assert job_commands(cluster) == ["off"]

    @pytest.mark.matrix
    @pytest.mark.parametrize("seconds", [60, 1200], ids=["ready claim", "released claim"])
    def test_machine_whose_node_is_deleted_gets_no_power_command(self, cluster, untested, seconds):
        add_running_machine(cluster, untested=untested)
        lose_power(cluster, seconds)
        cluster.client.delete(CoreNode, "node-m", None)
        cluster.restart()
        cluster.run(1200)
        cluster.press_power_button()
        wait_until_ready(cluster)
        assert not job_commands(cluster)

    @pytest.mark.matrix
    def test_request_follows_a_machine_that_is_renamed_while_it_is_down(self, cluster, untested):
        add_running_machine(cluster, untested=untested)
        lose_power(cluster, 1200)
        cluster.rename_node("m", "node-new")
        cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"kubernetesNodeName": "node-new"}}))
        cluster.press_power_button()
        assert (wait_until_ready(cluster).status.node_name, job_commands(cluster)) == ("node-new", [])

    @pytest.mark.matrix
    def test_machine_is_powered_on_once_after_a_power_cut(self, cluster, untested):
        add_running_machine(cluster, untested=untested, **POWER_CUT_POOL)
        cluster.ups.report(LOW_BATTERY)
        wait_until_off(cluster)
        cluster.ups.report(MAINS)
        wait_until_ready(cluster)
        lose_power(cluster, 1200)
        assert job_commands(cluster) == ["off", "on"]

    @pytest.mark.matrix
    def test_machine_is_powered_on_if_the_power_cut_ends_during_its_shutdown(self, cluster, untested):
        with network_card(cluster, "m"):
            cluster.restart()
            add_running_machine(cluster, untested=untested, slot=wake_on_lan_slot_spec(), **POWER_CUT_POOL)
            cluster.set_behaviour("m", stop_seconds=90)
            cluster.ups.report(LOW_BATTERY)
            cluster.until("the shutdown", lambda: cluster.power() == "stopping", within=60)
            cluster.ups.report(MAINS)
            wait_until_ready(cluster, within=240)
            lose_power(cluster, 120)
        assert job_commands(cluster) == ["off", "on"]

    @pytest.mark.matrix
    def test_request_outlasts_a_timed_claim(self, cluster, untested):
        add_running_machine(cluster, untested=untested)
        before = sources(cluster)
        run_cli(cluster, "on m --for 1m")
        cluster.run(120)
        assert (sources(cluster), job_commands(cluster)) == (before, [])

    @pytest.mark.matrix
    def test_request_takes_the_drain_back_when_off_ends(self, cluster, untested):
        add_running_machine(cluster, untested=untested)
        block_drain(cluster)
        run_cli(cluster, "off --pool pool")
        cluster.until("the drain has begun", lambda: cluster.node().spec.unschedulable)
        run_cli(cluster, "auto --pool pool")  # By name, the command would also end this request.
        wait_until_ready(cluster)
        assert job_commands(cluster) == []

    @pytest.mark.matrix(short=2)
    @pytest.mark.parametrize("end", ["auto m", "off m --for 3m", "delete"])
    def test_request_does_not_return_after_a_user_has_powered_the_machine_off(self, cluster, untested, end):
        add_running_machine(cluster, untested=untested, manualPowerOn={"keepFor": "2h"})
        if end == "delete":
            cluster.client.delete(NodeClaim, live_claim(cluster).name, NAMESPACE)
        else:
            run_cli(cluster, end)
        cluster.run(200)
        assert cluster.power() == "off"
        cluster.press_power_button()
        wait_until_ready(cluster)
        assert sources(cluster) == {Call.MANUAL_POWER_ON}

    @pytest.mark.matrix
    def test_machine_is_left_to_the_owner_who_powers_it_on(self, cluster, untested):
        add_running_machine(cluster, untested=untested, slot={"killIfCommands": ["game"]})
        lose_power(cluster, 900)
        cluster.press_power_button()
        cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m"), within=120)
        assert (live_claim(cluster), job_commands(cluster)) == (None, [])


@pytest.mark.parametrize(("command", "commands"), [("auto m", ["on"]), ("off m", ["on", "off"])])
def test_shutdown_waits_for_the_pod_cache_unless_pods_are_overruled(cluster, monkeypatch, command, commands):
    add_machine(cluster, wakeOnDemand={"idleTimeout": "1m"})
    run_cli(cluster, "on m")
    wait_until_ready(cluster)
    block_drain(cluster)
    run_cli(cluster, "off m")
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable)
    cluster.kill_operator()
    cluster.client.delete(Pod, "db", NAMESPACE)
    create_pending_pod(cluster.client, "work")
    run_cli(cluster, command)
    with monkeypatch.context() as slow_list:
        slow_list.setattr(FakeWatch, "is_current", False)
        cluster.start()
        cluster.run(60)
        assert cluster.commands() == commands
    cluster.run(30)
    assert cluster.commands() == commands
    assert bool(cluster.client.get(Pod, "work", NAMESPACE).spec.node_name) is ("off" not in commands)
