"""A machine stays on while its activity check does not report idle, and is powered off afterwards."""

from datetime import timedelta
from types import SimpleNamespace

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.drivers import power_request_of, redfish_slot_spec
from virtual.metrics import MetricsProbe
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.power_test import PowerCycleRunner
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.views.explain.slot import explain_slot
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import read_pool_snapshot
from homelab_autoscaler.views.text import CommandBuilder

pytestmark = pytest.mark.faults

RSYNC = "root is running rsync"
REDFISH, SCRIPTS = redfish_slot_spec("m"), {}
BEFORE = REDFISH | {"power": {"startup": REDFISH["power"], "shutdown": REDFISH["power"] | {"before": {"image": "app"}}}}
each_method = pytest.mark.parametrize("slot", [REDFISH, SCRIPTS], ids=["driver", "script"])
each_user_container = pytest.mark.parametrize("slot", [SCRIPTS, BEFORE], ids=["script", "before"])


@pytest.fixture
def use(cluster):
    return cluster.scripts.use["m"]


def add_machine(cluster, slot=REDFISH, **group):
    cluster.apply_group(**{"template": {"capacity": CAPACITY}, "wakeOnDemand": {"idleTimeout": "1m"}} | group)
    cluster.add_machine(slot=slot | {"activityCheck": ACTIVITY_CHECK}, boot_seconds=5, stop_seconds=1)
    cluster.run(2)


def boot(cluster, slot=REDFISH, call=Call.WAKE_ON_DEMAND, **group):
    add_machine(cluster, slot, **group)
    return cluster.claim_and_wait_until_ready(call=call)


def user(cluster):
    return Actor(cluster.client, cluster.clock, "alice")


def check_count(cluster):
    return sum("activity" in job for _, _, job in cluster.scripts.runs)


def shutdown_count(cluster):
    return sum(command == "off" for command, _, _ in cluster.scripts.runs)


def wait_for_reason(cluster, text=f"in use: {RSYNC}", within=200):
    def reason():
        return summarize_slots(read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock))[0].reason

    cluster.until(f"status shows {text}", lambda: text in reason(), within=within, step=5)


def wait_until_off(cluster, within=660):
    return cluster.until("off", lambda: cluster.power() == "off", within=within, step=5)


def run_pod(cluster, within=10):
    create_pending_pod(cluster.client, "work")
    cluster.until("the pod is scheduled", lambda: cluster.get(Pod, "work").spec.node_name, within=within)


def shut_down_manually(cluster):
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("off", "hand"))


def idle_timeout(cluster, slot=REDFISH, **group):
    boot(cluster, slot, **group)


def unclaim(cluster, slot=REDFISH, **group):
    boot(cluster, slot, Call.MANUAL, **group)
    cluster.run(60)  # A machine stays on for the idle timeout after its boot.
    modes.set_auto(user(cluster), cluster.slot())


def power_button(cluster, slot=REDFISH, **group):
    add_machine(cluster, slot, **group)
    cluster.press_power_button()


def power_button_with_kept_node(cluster, slot=REDFISH):
    use = cluster.scripts.use.pop("m")
    unclaim(cluster, slot, nodeObjects="Keep")
    cluster.run(200)
    assert cluster.power() == "off"
    cluster.scripts.use["m"] = use
    cluster.scripts.runs.clear()
    cluster.press_power_button()


def keep_off(cluster, slot=REDFISH, **group):
    boot(cluster, slot, **group)
    cluster.create_pod("app")
    modes.set_off(user(cluster), cluster.slot(), None)


def delete_claim(cluster, slot=REDFISH):
    claim = boot(cluster, slot)
    cluster.create_pod("app")
    cluster.client.delete(type(claim), claim.name, NAMESPACE)


def end_of_window(cluster, slot=REDFISH):
    add_machine(cluster, slot)
    end = cluster.clock.now() + timedelta(minutes=2)
    cluster.apply_schedule(schedule={"windows": [{"from": "08:00", "to": f"{end:%H:%M}"}]})
    cluster.run(60)
    cluster.create_pod("app")
    cluster.run(360)


def keep_in_use(cluster, cause=idle_timeout, slot=REDFISH, **group):
    """Make a power-off due for this cause, and wait until a transfer blocks it."""
    cluster.scripts.use["m"].program = RSYNC
    cause(cluster, slot, **group)
    wait_for_reason(cluster)


def disconnect(cluster):
    cluster.scripts.use["m"].is_connected = False
    cluster.set_behaviour("m", kubelet_hung=True)


@pytest.mark.slow
@each_method
def test_idle_machine_is_asked_only_when_its_release_is_due(cluster, slot):
    boot(cluster, slot)
    cluster.run(55)
    assert check_count(cluster) == 0
    wait_until_off(cluster, within=30)
    cluster.run(400)
    assert check_count(cluster) == 1


@pytest.mark.slow
@pytest.mark.matrix
@each_method
@pytest.mark.parametrize("cause", [idle_timeout, unclaim, power_button, power_button_with_kept_node])
def test_machine_in_use_accepts_pods_and_powers_off_afterwards(cluster, use, cause, slot):
    keep_in_use(cluster, cause, slot)
    cluster.run(620)
    assert (check_count(cluster), shutdown_count(cluster)) == (3, 0)
    assert cluster.get(Group, "pool").status.health == "healthy"
    assert cluster.condition(cluster.slot(), "Ready").status == "True"
    run_pod(cluster)
    use.program = ""
    cluster.run(700)
    assert check_count(cluster) == 3
    cluster.client.delete(Pod, "work", NAMESPACE)
    assert wait_until_off(cluster) > 300


@pytest.mark.slow
@pytest.mark.matrix
@each_method
@pytest.mark.parametrize("cause", [keep_off, delete_claim, end_of_window])
def test_pods_that_must_leave_are_evicted_and_only_the_power_off_waits(cluster, use, cause, slot):
    keep_in_use(
        cluster, cause, slot, **({"drain": {"timeout": "1m", "onTimeout": "Force"}} if cause is keep_off else {})
    )
    cluster.run(1900)
    assert (cluster.node().spec.unschedulable, cluster.get(Pod, "app"), shutdown_count(cluster)) == (True, None, 0)
    use.program = ""
    assert wait_until_off(cluster) > 300


@pytest.mark.exhaustive
@pytest.mark.parametrize("between", [f"in use: {RSYNC}", "nonsense"])
def test_idle_answers_must_be_consecutive(cluster, use, between):
    keep_in_use(cluster)
    for use.output in ("idle", between, "idle"):
        cluster.restart()
        cluster.run(310)
    assert shutdown_count(cluster) == 0
    wait_until_off(cluster, within=320)


@pytest.mark.exhaustive
@each_method
def test_use_that_begins_during_the_drain_stops_the_power_off(cluster, use, slot):
    claim = boot(cluster, slot, Call.MANUAL, wakeOnDemand=None, drain={"timeout": "5m", "onTimeout": "Force"})
    cluster.run(600)  # A machine stays on for the default idle timeout after its boot.
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})
    modes.set_auto(user(cluster), cluster.slot())
    cluster.run(30)
    assert cluster.node().spec.unschedulable
    use.program = RSYNC
    cluster.client.delete(Pod, "db", NAMESPACE)
    wait_for_reason(cluster)
    cluster.run(10)
    assert (cluster.node().spec.unschedulable, cluster.refetch(claim).status.shutdown_attempts) == (False, 0)
    assert len(cluster.commands()) == 1
    cluster.create_pod("db")
    use.program = ""
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, within=660, step=5)
    assert wait_until_off(cluster) > 280, "the second drain gets its full timeout"


@pytest.mark.slow
@pytest.mark.matrix
@each_user_container
@pytest.mark.parametrize("is_forced", [False, True])
def test_use_that_begins_while_the_jobs_pod_starts_stops_the_users_container(cluster, use, slot, is_forced):
    unclaim(cluster, slot)
    cluster.until("the pod exists", lambda: any("shutdown" in pod.name for pod in cluster.pods()), within=20, step=0.1)
    use.program = RSYNC
    wait_for_reason(cluster, within=10)
    cluster.run(5)
    assert (cluster.node().spec.unschedulable, shutdown_count(cluster)) == (False, 0)
    assert cluster.get(Group, "pool").status.health == "healthy"
    if is_forced:
        force(cluster)
        wait_until_off(cluster, within=15)
    else:
        run_pod(cluster)


@pytest.mark.exhaustive
@each_user_container
@pytest.mark.parametrize("begins_after", [10, 41, 47])
def test_use_that_begins_during_an_image_pull_stops_the_users_container(cluster, use, slot, begins_after):
    cluster.set_power_script("off", "m", image_missing=True)
    unclaim(cluster, slot)
    cluster.run(begins_after)
    use.program = RSYNC
    cluster.run(6)
    cluster.set_power_script("off", "m")
    cluster.run(30)
    assert shutdown_count(cluster) == 0
    run_pod(cluster)


def force(cluster):
    modes.set_off(user(cluster), cluster.slot(), None, force=True)


def kill_switch(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "08:00", "to": "20:00"}]}, killSwitch=True)


def power_cut(cluster):
    cluster.ups.report(LOW_BATTERY)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("cause", [power_button, idle_timeout, unclaim, keep_off])
@pytest.mark.parametrize("override", [force, kill_switch, power_cut])
def test_override_powers_off_without_a_check(cluster, cause, override):
    keep_in_use(cluster, cause, ups=UPS_SPEC)
    override(cluster)
    wait_until_off(cluster, within=30)
    request = power_request_of(next(job for job in cluster.jobs() if "shutdown" in job.name).spec.template)
    assert (check_count(cluster), request.check, request.overrides_use) == (1, None, True)


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", [power_button, idle_timeout, unclaim, keep_off])
@pytest.mark.parametrize("code", [0, 1])
def test_force_does_not_apply_to_the_next_boot(cluster, use, cause, code):
    use.program = RSYNC
    cause(cluster, SCRIPTS if code else REDFISH)
    cluster.set_power_script("off", "m", code=code)
    wait_for_reason(cluster)
    force(cluster)
    wait_until_off(cluster, within=30)
    cluster.press_power_button()
    cluster.run(400)
    assert cluster.power() == "up"
    force(cluster)
    wait_until_off(cluster, within=30)


@pytest.mark.exhaustive
@each_method
def test_withdrawn_kill_switch_no_longer_overrides(cluster, use, slot):
    cluster.set_power_script("off", "m", image_missing=True)
    boot(cluster, slot, Call.MANUAL, wakeOnDemand=None)
    cluster.run(600)  # A machine stays on for the default idle timeout after its boot.
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})
    modes.set_auto(user(cluster), cluster.slot())
    cluster.run(30)
    use.program = RSYNC
    for is_on in (True, False):
        cluster.apply_schedule(schedule={"windows": [{"from": "18:00", "to": "20:00"}]}, killSwitch=is_on)
        cluster.run(30)
    cluster.scripts.scripts.clear()
    cluster.run(100)
    assert cluster.power() == "up"


@pytest.mark.exhaustive
def test_reboot_after_the_first_idle_answer_is_safe(cluster, use):
    keep_in_use(cluster)
    use.program = ""
    wait_for_reason(cluster, "recently in use", within=320)
    cluster.set_behaviour("m", boot_seconds=120)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.run(170)
    assert shutdown_count(cluster) == 0
    wait_until_off(cluster)


@pytest.mark.exhaustive
def test_use_in_an_earlier_boot_does_not_protect_a_hung_machine_from_a_power_cut(cluster):
    keep_in_use(cluster, ups=UPS_SPEC)
    shut_down_manually(cluster)
    cluster.run(200)
    create_pending_pod(cluster.client, "work")
    cluster.run(60)
    disconnect(cluster)
    cluster.run(120)
    power_cut(cluster)
    wait_until_off(cluster, within=60)


@pytest.mark.exhaustive
def test_suspended_session_is_protected_although_the_device_reported_off(cluster):
    keep_in_use(cluster)
    cluster.set_behaviour("m", suspends=True)
    shut_down_manually(cluster)
    cluster.run(200)
    disconnect(cluster)
    create_pending_pod(cluster.client, "work")
    cluster.run(2400)
    assert (cluster.power(), shutdown_count(cluster)) == ("up", 0)
    assert cluster.slot().status.display_status == "Problem"


@pytest.mark.exhaustive
def test_machine_that_loses_only_its_kubelet_in_use_is_shut_down_once_it_is_idle(cluster, use):
    keep_in_use(cluster)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(200)
    create_pending_pod(cluster.client, "work")
    cluster.run(1500)
    assert shutdown_count(cluster) == 0
    use.program = ""
    cluster.until("shut down", lambda: shutdown_count(cluster), within=1500, step=20)


@pytest.mark.exhaustive
def test_power_cut_spares_a_silent_node_that_reported_use_only_after_losing_its_kubelet(cluster, use):
    boot(cluster, ups=UPS_SPEC)
    cluster.set_behaviour("m", kubelet_hung=True)
    use.program = RSYNC
    cluster.until("the check reports use", lambda: ActivityRecord.read(cluster.slot()).recently_used, 1500, step=20)
    disconnect(cluster)
    cluster.run(300)
    power_cut(cluster)
    cluster.run(600)
    assert shutdown_count(cluster) == 0


@pytest.mark.exhaustive
def test_machine_that_hangs_in_use_is_powered_off_by_force_after_a_claim(cluster):
    keep_in_use(cluster)
    disconnect(cluster)
    cluster.run(200)
    assert "off, hung or disconnected" in cluster.condition(cluster.slot(), "Observed").message
    modes.set_on(user(cluster), cluster.slot(), None)
    cluster.run(10)
    force(cluster)
    cluster.run(1200)
    assert (shutdown_count(cluster), cluster.claims()) == (1, [])
    assert (cluster.power(), cluster.slot().status.display_status) == ("off", "Off")


@pytest.mark.exhaustive
def test_machine_in_use_counts_towards_the_minimum_size(cluster, use):
    use.program = RSYNC
    boot(cluster, REDFISH | {"pricing": {"hourlyRate": "9"}})
    cluster.add_machine("n", slot={"activityCheck": ACTIVITY_CHECK}, boot_seconds=5)
    cluster.claim_and_wait_until_ready("n", call=Call.WAKE_ON_DEMAND)
    cluster.apply_group(minSize=1)
    cluster.run(200)
    assert (cluster.power(), cluster.power("n")) == ("up", "off")


@pytest.mark.exhaustive
def test_denied_check_degrades_the_pool(cluster):
    boot(cluster)
    denial = (403, b'{"kind": "Status", "code": 403, "reason": "Forbidden", "message": "exceeded quota"}')
    cluster.intercept_requests(lambda method, target: denial if method == "POST" and "/jobs" in target else None)
    cluster.run(300)
    assert cluster.get(Group, "pool").status.health == "degraded"
    cluster.intercept_requests(lambda *_: None)
    wait_until_off(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", [idle_timeout, unclaim])
def test_freeze_stops_the_checks(cluster, use, cause):
    keep_in_use(cluster, cause)
    use.program = ""
    cluster.annotate(
        cluster.get(Group, "pool"), {Freeze.annotation: format_time(cluster.clock.now() + timedelta(minutes=7))}
    )
    cluster.run(400)
    assert check_count(cluster) == 1
    cluster.run(400)
    wait_until_off(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("problem", ["output", "connection", "image", "hang"])
def test_failed_check_keeps_the_machine_on_and_degrades_the_pool(cluster, use, problem):
    use.output, use.is_connected = "nonsense", problem != "connection"
    if problem in {"image", "hang"}:
        cluster.set_power_script("query", "m", commands_sent=0, image_missing=problem == "image", hangs=True)
    boot(cluster)
    cluster.run(1800)
    wait_for_reason(cluster, "its activity check failed", within=5)
    assert (cluster.get(Group, "pool").status.health, shutdown_count(cluster)) == ("degraded", 0)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"activityCheck": None}}))
    wait_until_off(cluster, within=30)


@pytest.mark.exhaustive
@each_method
def test_machine_without_a_kubelet_is_powered_off_only_after_its_check_answers(cluster, slot):
    boot(cluster, slot)
    cluster.set_behaviour("m", kubelet_hung=True)
    assert wait_until_off(cluster, within=1000) > 730


@pytest.mark.exhaustive
@each_method
def test_disconnected_machine_that_was_not_in_use_gets_no_power_off(cluster, slot):
    boot(cluster, slot)
    disconnect(cluster)
    cluster.run(1500)
    assert (shutdown_count(cluster), cluster.claims()) == (0, [])


@pytest.mark.exhaustive
def test_slow_check_does_not_use_up_the_timeout_of_a_script(cluster, monkeypatch):
    monkeypatch.setattr("virtual.drivers.CHECK_SECONDS", 40)
    boot(cluster, SCRIPTS)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"shutdownPodSpec": {"timeoutSeconds": 10}}}))
    wait_until_off(cluster, within=250)


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", [idle_timeout, unclaim, power_button, delete_claim])
def test_machine_that_is_disconnected_in_use_gets_no_power_off_even_after_a_failed_wake(cluster, cause):
    keep_in_use(cluster, cause)
    disconnect(cluster)
    cluster.run(300)
    cluster.create_claim()
    cluster.run(2400)
    assert shutdown_count(cluster) == 0
    assert cluster.slot().status.display_status == "Problem"


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", [idle_timeout, unclaim, power_button, delete_claim])
@pytest.mark.parametrize("absence", ["suspend", "outage", "outage with a failed wake"])
def test_machine_in_use_rejoins_the_cluster_without_a_reboot(cluster, use, cause, absence):
    keep_in_use(cluster, cause)
    if absence == "suspend":
        cluster.set_behaviour("m", suspends=True)
        shut_down_manually(cluster)
    else:
        disconnect(cluster)
    cluster.run(200)
    if absence == "outage with a failed wake":
        cluster.create_claim()
        cluster.run(900)
    use.is_connected = True
    cluster.set_behaviour("m", kubelet_hung=False, suspends=False)
    run_pod(cluster, within=120)
    assert shutdown_count(cluster) == 0


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("cause", [idle_timeout, unclaim, power_button, delete_claim])
def test_machine_that_its_user_shuts_down_is_off_and_can_be_woken(cluster, cause):
    keep_in_use(cluster, cause)
    shut_down_manually(cluster)
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", within=120, step=5)
    run_pod(cluster, within=40)
    assert (check_count(cluster), shutdown_count(cluster)) == (1, 0)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("cause", [idle_timeout, keep_off])
def test_views_and_metrics_show_the_reason(cluster, use, cause):
    use.program = f"{RSYNC}; <img> \x1b[2J"
    cause(cluster)
    wait_for_reason(cluster)
    (machine,) = group_by_slot(read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock))
    explanation = explain_slot(machine.slot_snapshot(cluster.settings), cluster.settings, CommandBuilder())
    assert explanation.summary.startswith(f"m is On: in use: {RSYNC}")
    assert "off m --force" in str(explanation.actions)
    assert list(MetricsProbe(cluster)["slot_in_use_since_timestamp_seconds"]) == ["pool m InUse"]


@pytest.mark.exhaustive
def test_owner_who_reboots_from_another_system_during_a_wake_keeps_the_machine(cluster, use):
    add_machine(cluster, {"killIfCommands": ["steam"]})
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.press_power_button()
    create_pending_pod(cluster.client, "work")
    cluster.run(600)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    use.login = "alice has a graphical session"
    cluster.run(60)
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.run(900)
    wait_for_reason(cluster, use.login)
    assert shutdown_count(cluster) == 0


def cli_clock(cluster):
    return SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=cluster.run)


def power_test(cluster, confirm):
    clock = cli_clock(cluster)
    PowerCycleRunner(cluster.client, clock, cluster.settings, cluster.slot()).run(confirmed=True, confirm=confirm)


@pytest.mark.exhaustive
@each_method
def test_power_test_ends_the_logins_that_its_confirmation_names(cluster, use, slot):
    use.login = "alice is logged in"
    boot(cluster, slot)
    wait_for_reason(cluster, use.login)
    power_test(cluster, lambda question: use.login in question)
    cluster.run(400)
    assert (shutdown_count(cluster), cluster.power()) == (1, "up")


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("field", "error"), [("login", "Log out first"), ("program", "it is in use: x"), ("output", "check failed")]
)
def test_power_test_does_not_start_for_other_use_or_without_confirmation(cluster, use, field, error):
    setattr(use, field, "x")
    claim = boot(cluster, call=Call.MANUAL)
    with pytest.raises(CommandError, match=error):
        power_test(cluster, lambda _: field != "login")
    assert cluster.refetch(claim).wants_machine
