"""A machine that is wanted and down gets a harmless startup at least once a minute, even if it may still run."""

from datetime import timedelta
from itertools import pairwise

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import job_commands
from virtual.ups import BATTERY, MAINS, UPS_SPEC
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group, NodeReclaim, Reason
from homelab_autoscaler.actions import modes, reclaims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.claim.attempts import is_exhausted
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import Freeze

SSH = {"ssh": {"host": "m", "secretName": "ssh", "hostKey": f"ssh-ed25519 {'A' * 68}"}}
ONE_POWER_CYCLE = ["on", "off", "on"]
exhaustive = pytest.mark.exhaustive


@pytest.fixture
def card(cluster):
    with network_card(cluster, "m") as connected:
        cluster.restart()
        yield connected


def scheduled_on(cluster):
    return cluster.get(Pod, "p").spec.node_name


def make_idle(cluster, slot, *, idle_timeout="30m", node_objects="Delete", **behaviour):
    cluster.apply_group(wakeOnDemand={"idleTimeout": idle_timeout}, nodeObjects=node_objects)
    cluster.add_machine(slot={"nodeCapacity": CAPACITY} | slot, **{"boot_seconds": 8, **behaviour})
    create_pending_pod(cluster.client, "first")
    cluster.until("running", lambda: cluster.get(Pod, "first").status.phase == "Running", step=5)
    cluster.client.delete(Pod, "first", NAMESPACE, grace_period=0)
    cluster.run(3)


def begin_shutdown(cluster, *, sleep=None, ssh=False, stop_seconds=90, idle_timeout="30s", **options):
    """Return when the shutdown Job has succeeded. The kubelet keeps running for `stop_seconds`."""
    slot = wake_on_lan_slot_spec(sleep=sleep)
    if ssh:
        slot = wake_on_lan_slot_spec(sleep=sleep, shutdown=SSH) | {"shutdownPodSpec": None}
        cluster.set_power_script("off", "m", result=PowerResult(power_state="off"))
    options |= {"suspends": bool(sleep), "restarts_kubelet": sleep == "restart", "stop_seconds": stop_seconds}
    make_idle(cluster, slot, idle_timeout=idle_timeout, **options)
    cluster.until("the Job", lambda: any("shutdown" in job.name and job.succeeded for job in cluster.jobs()))


def assert_cordoned_until(cluster, is_over, within):
    def check():
        if is_over():
            return True
        assert cluster.node().spec.unschedulable, cluster.describe()
        assert not any(claim.wants_machine and claim.phase == "ready" for claim in cluster.claims())
        return False

    cluster.until("the end of the wait", check, within=within)


def has_returned(cluster):
    return cluster.commands() == ONE_POWER_CYCLE and cluster.power() == "up"


def wait_until_scheduled(cluster, sleep, within=15):
    if sleep == "keepNode":  # Without a restart of the kubelet, a resume looks like the end of a network outage.
        back_at, end = cluster.seconds, Boot.read(cluster.slot()).command.at + timedelta(seconds=595)
        assert_cordoned_until(cluster, lambda: cluster.time.now() >= end, within=600)
        within += back_at + 600 - cluster.seconds
    cluster.until("scheduled", lambda: scheduled_on(cluster), within=within)


def assert_pod_runs_after_the_next_boot(cluster, sleep=None, within=15):
    assert_cordoned_until(cluster, lambda: cluster.power() in {"off", "booting"}, within=95)
    assert_cordoned_until(cluster, lambda: cluster.commands() == ONE_POWER_CYCLE, within=2)
    assert_cordoned_until(cluster, lambda: has_returned(cluster), within=80)
    wait_until_scheduled(cluster, sleep, within)
    cluster.run(5)
    assert (cluster.commands(), [job.name for job in cluster.jobs() if not job.finished]) == (ONE_POWER_CYCLE, [])
    assert not {"JobDeleted", "NoMachineToWake"} & set(cluster.reasons())
    assert "node.kubernetes.io/exclude-from-external-load-balancers" not in cluster.node().metadata.labels


@pytest.mark.parametrize("crashes", [False, pytest.param(True, marks=exhaustive)])
@pytest.mark.parametrize(
    "options",
    [
        pytest.param({"ssh": True}, marks=pytest.mark.slow),
        *(
            pytest.param(options, marks=exhaustive)
            for options in (
                {"node_objects": "Keep", "clock_skew": 600},
                {"announce_shutdown": True, "firmware_delay": 5},
                {"boot_seconds": 70},
                {"stop_seconds": 1},
                {"sleep": "keepNode", "ssh": True},
                {"sleep": "keepNode", "stop_seconds": 0, "boot_seconds": 3},
                {"sleep": "keepNode", "boot_seconds": 70},
                {"sleep": "restart"},
            )
        ),
    ],
    ids=str,
)
def test_packets_start_after_the_job_and_the_pod_runs_only_after_the_machine_has_returned(
    cluster, card, options, crashes
):
    begin_shutdown(cluster, **options)
    card.packets.clear()
    create_pending_pod(cluster.client, "p")
    cluster.until("a packet", lambda: card.packets, within=3)
    if crashes:
        cluster.restart()
    assert_pod_runs_after_the_next_boot(cluster, options.get("sleep"))


@exhaustive
@pytest.mark.parametrize("sleep", [None, "keepNode"])
def test_machine_goes_and_returns_while_the_operator_is_down(cluster, card, sleep):
    begin_shutdown(cluster, sleep=sleep)
    create_pending_pod(cluster.client, "p")
    cluster.run(10)
    cluster.kill_operator()
    cluster.run(120)
    assert (card.packets[-1] < cluster.seconds - 20) == bool(sleep), "only the operator can see a new boot ID"
    cluster.start()
    wait_until_scheduled(cluster, sleep)
    assert has_returned(cluster)


@exhaustive
@pytest.mark.parametrize("sleep", [None, "keepNode", "restart"])
def test_operator_stops_a_sender_that_cannot_see_the_machine(cluster, card, sleep):
    card.drops_probes = True
    begin_shutdown(cluster, sleep=sleep, boot_seconds=20)
    create_pending_pod(cluster.client, "p")
    assert_pod_runs_after_the_next_boot(cluster, sleep, within=25)
    assert card.packets[-1] < cluster.seconds - 3


@exhaustive
@pytest.mark.usefixtures("card")
@pytest.mark.parametrize("sleep", [None, "keepNode"])
def test_node_that_becomes_ready_again_during_its_shutdown_gets_no_pod(cluster, sleep):
    begin_shutdown(cluster, sleep=sleep)
    create_pending_pod(cluster.client, "p")
    for ready in (False, True):
        cluster.simulated_machine("m").kubelet.agent.set_ready(ready=ready)
        cluster.run(15)
    assert_pod_runs_after_the_next_boot(cluster, sleep)


@exhaustive
def test_network_outage_during_a_power_off_does_not_count_as_a_boot(cluster, card):
    begin_shutdown(cluster)
    create_pending_pod(cluster.client, "p")
    for is_disconnected in (True, False):
        card.drops_probes = is_disconnected
        cluster.set_behaviour("m", kubelet_hung=is_disconnected)
        cluster.run(20)
    assert_pod_runs_after_the_next_boot(cluster)


@exhaustive
@pytest.mark.usefixtures("card")
def test_old_boot_gets_no_pod_when_it_reports_again_after_its_heartbeat_expired(cluster):
    begin_shutdown(cluster)
    create_pending_pod(cluster.client, "p")
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(60)
    cluster.set_behaviour("m", kubelet_hung=False)
    assert_pod_runs_after_the_next_boot(cluster)


@exhaustive
@pytest.mark.parametrize("sleep", [None, "keepNode"])
def test_machine_that_never_goes_down_gets_the_pod_after_ten_minutes(cluster, card, sleep):
    begin_shutdown(cluster, sleep=sleep, power_off="lie")
    ended_at = cluster.seconds
    create_pending_pod(cluster.client, "p")
    assert_cordoned_until(cluster, lambda: cluster.seconds >= ended_at + 597, within=600)
    cluster.until("scheduled", lambda: scheduled_on(cluster), within=30)
    cluster.run(60)
    assert (cluster.commands(), card.packets[-1] < ended_at + 630) == (["on", "off"], True)


@exhaustive
@pytest.mark.usefixtures("card")
def test_machine_that_hangs_in_its_shutdown_stays_cordoned_and_another_is_woken(cluster):
    begin_shutdown(cluster, announce_shutdown=True, stop_seconds=3600)
    cluster.add_machine("other", slot={"nodeCapacity": CAPACITY}, boot_seconds=8)
    create_pending_pod(cluster.client, "p")
    assert cluster.until("the other boot", lambda: cluster.commands("other"), within=165, step=5) > 150
    cluster.until("the next shutdown", lambda: cluster.commands().count("off") == 2, within=700, step=10)
    cordons = [
        write.change.stored.load()["spec"].get("unschedulable")
        for write in cluster.writes()
        if (write.resource, write.key.name) == ("nodes", "node-m")
    ]
    assert all(cordons[cordons.index(True) :])


@exhaustive
def test_pod_waits_until_the_machine_of_a_deleted_claim_is_off(cluster, card):
    make_idle(cluster, wake_on_lan_slot_spec(), stop_seconds=20)
    cluster.delete_claim(cluster.claims()[0], Reason.DELETED_BY_HAND)
    cluster.run(3)
    card.packets.clear()
    create_pending_pod(cluster.client, "p")
    assert_cordoned_until(cluster, lambda: cluster.power() == "off", within=30)
    assert not card.packets
    cluster.until("scheduled", lambda: scheduled_on(cluster), within=80, step=5)


@exhaustive
def test_packets_stop_and_the_machine_stays_off_if_the_new_claim_is_deleted(cluster, card):
    begin_shutdown(cluster)
    create_pending_pod(cluster.client, "p")
    cluster.run(10)
    cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)
    cluster.delete_claim(next(claim for claim in cluster.claims() if claim.wants_machine), Reason.DELETED_BY_HAND)
    deleted_at = cluster.seconds
    assert_cordoned_until(cluster, lambda: cluster.power() == "off", within=90)
    cluster.until("no claim", lambda: not cluster.claims(), within=730, step=10)
    assert (cluster.power(), card.packets[-1] <= deleted_at + 1) == ("off", True)


def shut_down_manually(cluster, slot=None, **options):
    make_idle(cluster, wake_on_lan_slot_spec() if slot is None else slot, **options)
    cluster.apply_group(maxSize=1)
    cluster.press_power_button()
    cluster.until("off", lambda: cluster.power() == "off")


def wait_for_heartbeat_to_expire(cluster):
    cluster.until("Unknown", lambda: cluster.node().status_unknown, within=60)


REQUESTS = {
    "pod": lambda cluster: create_pending_pod(cluster.client, "p"),
    "user": lambda cluster: modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(), None),
    "schedule": lambda cluster: cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]}),
}


@pytest.mark.usefixtures("card")
@pytest.mark.parametrize("source", ["pod", *(pytest.param(name, marks=exhaustive) for name in ("user", "schedule"))])
@pytest.mark.parametrize(
    ("is_early", "options"),
    [
        pytest.param(False, {}, marks=pytest.mark.slow),
        pytest.param(True, {}, marks=exhaustive),  # The pod is bound to the Node, which still looks Ready.
        pytest.param(True, {"announce_shutdown": True, "node_objects": "Keep"}, marks=exhaustive),
        pytest.param(False, {"slot": redfish_slot_spec("m")}, marks=exhaustive),
    ],
)
def test_idle_machine_that_a_user_shut_down_is_woken_once_its_heartbeat_has_expired(cluster, source, is_early, options):
    shut_down_manually(cluster, **options)
    if is_early:
        REQUESTS[source](cluster)
    wait_for_heartbeat_to_expire(cluster)
    if not is_early:
        cluster.run(30)
        assert cluster.commands() == ["on", "off"]
        REQUESTS[source](cluster)
    cluster.until("the power-on", lambda: cluster.commands() == ONE_POWER_CYCLE, within=5)
    cluster.run(30)
    assert [claim.phase for claim in cluster.claims() if claim.active] == ["ready"]
    assert source != "pod" or cluster.get(Pod, "p").status.phase == "Running"


@exhaustive
@pytest.mark.parametrize("source", REQUESTS)
def test_idle_machine_that_was_only_disconnected_keeps_its_node(cluster, card, source):
    make_idle(cluster, wake_on_lan_slot_spec())
    uid = cluster.node().uid
    cluster.set_behaviour("m", kubelet_hung=True)
    wait_for_heartbeat_to_expire(cluster)
    card.packets.clear()
    REQUESTS[source](cluster)
    cluster.run(20)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run(20)
    assert (bool(card.packets), cluster.node().uid, cluster.commands()) == (True, uid, ["on"])
    assert [claim.phase for claim in cluster.claims() if claim.active] == ["ready"]


@exhaustive
@pytest.mark.usefixtures("card")
@pytest.mark.parametrize("was_busy", [False, True])
def test_slow_reboot_that_fails_a_wake_is_not_followed_by_a_power_cycle(cluster, was_busy):
    make_idle(cluster, wake_on_lan_slot_spec(shutdown=SSH) | {"shutdownPodSpec": None}, idle_timeout="2m")
    if was_busy:
        cluster.create_pod("backup")
        cluster.run(5)
    cluster.set_power_script("off", "m", commands_sent=0, code=ExitCode.UNREACHABLE, result=PowerResult())
    cluster.set_behaviour("m", boot_seconds=1200)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.run(60)
    create_pending_pod(cluster.client, "p")
    cluster.run(1135)
    cluster.set_power_script("off", "m", result=PowerResult(power_state="off"))
    cluster.until("scheduled", lambda: scheduled_on(cluster), within=60)
    assert "off" not in cluster.commands()


def wait_until_all_wakes_have_failed(cluster):
    def has_given_up():
        return is_exhausted(cluster.slot().status.last_claim, cluster.time.now(), cluster.settings)

    create_pending_pod(cluster.client, "p")
    cluster.until("the last attempt", has_given_up, within=3600, step=30)


def break_startup_script(cluster, slot, **options):
    make_idle(cluster, slot, idle_timeout="30s", **options)
    cluster.until("no claim", lambda: not cluster.claims(), step=10)
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    wait_until_all_wakes_have_failed(cluster)
    cluster.run(600)


@exhaustive
@pytest.mark.parametrize(("delay", "is_needed"), [(0, True), (400, True), (1500, True), (0, False)])
def test_machine_that_a_user_boots_after_failed_wakes_stays_on_only_for_a_waiting_pod(cluster, card, delay, is_needed):
    shut_down_manually(cluster, wake_on_lan_slot_spec(shutdown=SSH) | {"shutdownPodSpec": None})
    cluster.set_power_script("off", "m", commands_sent=0, code=ExitCode.UNREACHABLE, result=PowerResult())
    card.drops_packets = True
    wait_for_heartbeat_to_expire(cluster)
    wait_until_all_wakes_have_failed(cluster)
    if not is_needed:
        cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)
    cluster.run(delay)
    cluster.set_power_script("off", "m", result=PowerResult(power_state="off"))
    cluster.press_power_button()
    cluster.run(60)
    assert cluster.commands() == ONE_POWER_CYCLE + ([] if is_needed else ["off"])
    assert not is_needed or scheduled_on(cluster)


@exhaustive
@pytest.mark.parametrize("node_objects", ["Delete", "Keep"])
@pytest.mark.parametrize("has_owner", [False, True])
def test_waiting_pod_gets_a_machine_that_a_user_boots_soon_after_its_startup_has_failed(
    cluster, node_objects, has_owner
):
    owner = {"killIfCommands": ["game"], "activityCheck": ACTIVITY_CHECK}
    break_startup_script(cluster, owner if has_owner else {}, node_objects=node_objects)
    cluster.press_power_button()
    cluster.run(60)
    assert (cluster.power(), any(claim.phase == "ready" for claim in cluster.claims())) == ("up", True)
    assert scheduled_on(cluster)


@exhaustive
@pytest.mark.parametrize("flaps", [False, True])
def test_machine_that_a_user_boots_after_failed_wakes_is_powered_off_if_it_stays_unusable(cluster, flaps):
    break_startup_script(cluster, {}, node_objects="Keep")
    taint = {"key": "example.com/starting", "effect": "NoSchedule"}
    cluster.apply_group(nodeReadinessTaints=[taint])
    cluster.set_taints(taint)
    cluster.press_power_button()
    for is_ready in (not flaps, True):
        cluster.run(120)
        assert cluster.power() == "up"
        cluster.simulated_machine("m").kubelet.agent.set_ready(ready=is_ready)
    cluster.until("off", lambda: cluster.power() == "off", within=660, step=10)


@exhaustive
@pytest.mark.parametrize(("seconds", "code"), [(0, 0), (20, 0), (0, 1)])
def test_machine_that_a_user_boots_after_failed_wakes_gets_no_pod_after_its_power_off(cluster, seconds, code):
    break_startup_script(cluster, {}, node_objects="Keep", stop_seconds=90)
    cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)
    cluster.set_power_script("off", "m", seconds=seconds, code=code)
    cluster.press_power_button()
    cluster.until("the power-off", lambda: cluster.power() == "stopping", within=60)
    create_pending_pod(cluster.client, "p")
    assert_cordoned_until(cluster, lambda: cluster.node().status_unknown, within=180)


def claim_until_ready(cluster, name="m", hours=4):
    modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(name), cluster.time.now() + timedelta(hours=hours))
    cluster.until("ready", lambda: any(c.slot_name == name and c.phase == "ready" for c in cluster.claims()), step=5)


def cut_power(cluster, name="m"):
    cluster.call_in_loop(cluster.simulated_machine(name).cut_power)


def wake_jobs(cluster):
    return [job for job in cluster.jobs() if job.metadata.labels[names.LABEL_JOB_TYPE] == names.JOB_TYPE_WAKE]


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.usefixtures("card")
@pytest.mark.parametrize("slot", [wake_on_lan_slot_spec(), redfish_slot_spec("m")], ids=["packet", "BMC"])
@pytest.mark.parametrize("is_node", [True, False])
def test_claimed_machine_that_goes_down_is_woken_under_the_same_claim(cluster, slot, is_node):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    (cluster.add_machine if is_node else cluster.add_standalone_machine)(slot=slot, boot_seconds=30)
    claim_until_ready(cluster)
    (claim,) = cluster.claims()
    for _ in range(2):
        cut_power(cluster)
        cluster.until("seen down", lambda: cluster.slot().status.power_state == "off" or cluster.power() != "off", 120)
        cluster.until("the power-on", lambda: cluster.power() != "off", within=60)
        cluster.run(150)
    assert (cluster.commands(), cluster.phase(claim), wake_jobs(cluster)) == (["on"] * 3, "ready", [])
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.until("off", lambda: cluster.power() == "off", within=120, step=5)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.usefixtures("card")
@pytest.mark.parametrize("announces", [False, True])
@pytest.mark.parametrize("stop_seconds", [300, 420])
def test_boot_begins_within_a_minute_of_the_end_of_a_slow_shutdown(cluster, stop_seconds, announces):
    begin_shutdown(cluster, stop_seconds=stop_seconds, announce_shutdown=announces)
    create_pending_pod(cluster.client, "p")
    assert_cordoned_until(cluster, lambda: cluster.power() in {"off", "booting"}, within=stop_seconds + 5)
    cluster.until("the power-on", lambda: cluster.commands() == ONE_POWER_CYCLE, within=60)
    cluster.until("scheduled", lambda: scheduled_on(cluster), within=30)


@pytest.mark.slow
@pytest.mark.parametrize("slot", [wake_on_lan_slot_spec(), redfish_slot_spec("m")], ids=["packet", "BMC"])
def test_idle_machine_that_a_user_shut_down_is_not_woken(cluster, card, slot):
    shut_down_manually(cluster, slot, idle_timeout="5m")
    card.packets.clear()
    cluster.until("no claim", lambda: not cluster.claims(), within=1200, step=30)
    assert (card.packets, cluster.commands().count("on")) == ([], 1)


@pytest.mark.slow
def test_interrupted_boot_is_repeated_only_while_a_pod_waits(cluster):
    cluster.apply_group(wakeOnDemand={})
    for name in "mn":
        cluster.add_machine(name, slot={"nodeCapacity": CAPACITY} | redfish_slot_spec(name))
    create_pending_pod(cluster.client, "first")
    cluster.run(20)
    (name,) = (claim.slot_name for claim in cluster.claims())
    cluster.client.delete(Pod, "first", NAMESPACE, grace_period=0)
    cut_power(cluster, name)
    cluster.run(120)
    assert job_commands(cluster, name) == ["on"]
    create_pending_pod(cluster.client, "p")
    cluster.until("scheduled", lambda: scheduled_on(cluster), within=120)
    assert [claim.slot_name for claim in cluster.claims()] == [name]


@pytest.mark.exhaustive
def test_switch_outage_runs_one_job_at_a_time_for_each_machine_and_powers_nothing_off(cluster, card):
    machines = "mno"
    for index, name in enumerate(machines):
        slot = wake_on_lan_slot_spec(startup={"wakeOnLan": {"mac": f"52:54:00:12:34:0{index}"}})
        cluster.add_machine(name, slot=slot, on=True)
        claim_until_ready(cluster, name)
    cluster.run(120)
    first_write, card.drops_probes = len(cluster.writes()), True
    card.packets.clear()
    for is_disconnected in (True, False):
        for name in machines:
            cluster.set_behaviour(name, kubelet_hung=is_disconnected)
        for _ in range(240 if is_disconnected else 60):
            cluster.run(5)
            running = [job.name.split("-")[0] for job in cluster.jobs() if not job.finished]
            assert len(running) == len(set(running)), cluster.describe()
    created = {write.change.stored.uid for write in cluster.writes(first_write) if write.resource == "jobs"}
    assert len(created) <= 3 * 30
    assert max(later - earlier for earlier, later in pairwise(card.packets)) <= 60
    assert not any("off" in cluster.commands(name) for name in machines)
    assert ([claim.phase for claim in cluster.claims() if claim.active], wake_jobs(cluster)) == (["ready"] * 3, [])


def freeze(cluster, *, is_set):
    annotation = Freeze(since=cluster.time.now()).to_annotation()
    cluster.annotate(cluster.get(Group, "pool"), annotation if is_set else dict.fromkeys(annotation))


def run_on_battery(cluster, *, is_set):
    cluster.apply_group(ups=UPS_SPEC | {"shedAfter": "1h", "resumeAfter": "30s"})
    cluster.ups.report(BATTERY if is_set else MAINS)


def fill_circuit(cluster, *, is_set):
    if is_set:
        cluster.add_machine("other", slot={"circuit": {"name": "garage", "maxBooting": 1}}, boot_seconds=200)
        cluster.create_claim("other")


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("obstacle", [freeze, run_on_battery, fill_circuit])
def test_startup_is_repeated_only_after_what_forbids_a_startup_has_ended(cluster, obstacle):
    cluster.add_machine(slot=redfish_slot_spec("m") | {"circuit": {"name": "garage", "maxBooting": 1}})
    claim_until_ready(cluster)
    obstacle(cluster, is_set=True)
    cluster.run(5)
    cut_power(cluster)
    cluster.run(180)
    assert cluster.commands() == ["on"]
    obstacle(cluster, is_set=False)
    cluster.until("the power-on", lambda: cluster.commands() == ["on", "on"], within=60)


@pytest.mark.slow
@pytest.mark.parametrize("is_reclaimed", [True, False])
def test_no_startup_is_repeated_for_a_reclaimed_machine_or_if_it_could_do_harm(cluster, is_reclaimed):
    cluster.add_machine(slot=redfish_slot_spec("m") if is_reclaimed else {})
    claim_until_ready(cluster)
    if is_reclaimed:
        reclaims.reclaim(Actor(cluster.client, cluster.clock), cluster.slot())
    cut_power(cluster)
    cluster.run(300)
    assert (cluster.commands(), wake_jobs(cluster)) == (["on"], [])


@pytest.mark.slow
def test_custom_startup_of_a_standalone_machine_runs_once_for_each_boot(cluster):
    cluster.add_standalone_machine(boot_seconds=200)
    claim_until_ready(cluster)
    for _ in range(2):
        cut_power(cluster)
        cluster.until("the power-on", lambda: cluster.power() != "off", within=30)
        cluster.restart()
        cluster.run(240)
    assert (job_commands(cluster), [claim.phase for claim in cluster.claims()]) == (["on"] * 3, ["ready"])


@pytest.mark.slow
@pytest.mark.parametrize("is_frozen", [False, True])
def test_custom_startup_keeps_running_after_the_boot_unless_it_is_forbidden(cluster, is_frozen):
    cluster.add_standalone_machine(boot_seconds=5)
    claim_until_ready(cluster)
    cluster.set_power_script("on", "m", seconds=100)
    cut_power(cluster)
    cluster.until("up", lambda: cluster.power() == "up", within=60)
    freeze(cluster, is_set=is_frozen)
    cluster.run(40)
    assert bool(wake_jobs(cluster)) is not is_frozen
    cluster.run(80)
    assert not wake_jobs(cluster)


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.usefixtures("card")
@pytest.mark.parametrize("has_device", [True, False])
def test_failed_boot_is_not_followed_by_a_power_cycle(cluster, has_device):
    slot = redfish_slot_spec("m") if has_device else wake_on_lan_slot_spec(shutdown=SSH) | {"shutdownPodSpec": None}
    cluster.add_machine(slot=slot, never_boots=True)
    modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("the second attempt", lambda: any(claim.status.attempt == 2 for claim in cluster.claims()), step=20)
    cluster.run(120)
    assert "off" not in cluster.commands()


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(("owner_boots", "loses_power"), [(True, True), (True, False), (False, True)])
def test_machine_with_an_owner_and_no_check_is_left_on_after_a_wake_job(cluster, owner_boots, loses_power):
    cluster.add_machine(slot=redfish_slot_spec("m") | {"killIfCommands": ["game"]}, on=owner_boots)
    cluster.kill_operator()
    cluster.run(60)
    cluster.start()
    claim_until_ready(cluster)
    if loses_power:
        cut_power(cluster)
    else:
        cluster.set_behaviour("m", kubelet_hung=True)
    cluster.until("the wake Job", lambda: wake_jobs(cluster), within=120)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run(150)
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(120)
    assert (cluster.power(), cluster.get(NodeReclaim, "m")) == ("up", None)
    assert cluster.condition(cluster.slot(), "Waiting").reason == "LeftOn"
