"""A machine stays with its owner across a reboot or a suspend, and a boot during the idle timeout is the owner's."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import job_commands
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

LONGER_THAN_A_REBOOT = 600
ALL_DAY = {"windows": [{"from": "08:00", "to": "20:00"}]}


@pytest.fixture(autouse=True)
def card(cluster):
    with network_card(cluster, "m"):
        cluster.restart()
        yield


def add_pc(cluster, node_objects="Delete", sleep=None, idle_timeout="1m", commands=("steam",)):
    cluster.apply_group(wakeOnDemand={"idleTimeout": idle_timeout}, nodeObjects=node_objects)
    slot = {"killIfCommands": commands, "nodeCapacity": CAPACITY} | wake_on_lan_slot_spec(sleep=sleep)
    cluster.add_machine(slot=slot, boot_seconds=8, suspends=bool(sleep), restarts_kubelet=sleep == "restart")
    cluster.run(2)


def reclaim(cluster):
    return cluster.get(NodeReclaim, "m")


def is_bound(cluster):
    return bool(cluster.get(Pod, "p").spec.node_name)


def power_on(cluster):
    cluster.press_power_button()
    cluster.run(40)
    assert reclaim(cluster).spec.source == "PowerButton"


def stop(cluster, seconds=LONGER_THAN_A_REBOOT, *, suspends):
    cluster.set_behaviour("m", suspends=suspends)
    cluster.press_power_button()
    cluster.run(seconds)


def reboot(cluster, seconds=8):
    cluster.set_behaviour("m", boot_seconds=seconds)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)


def finish_pod(cluster):
    cluster.until("bound", lambda: is_bound(cluster), within=120, step=5)
    cluster.run(20)
    cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)
    cluster.run(5)


def run_pod(cluster):
    create_pending_pod(cluster.client, "p")
    finish_pod(cluster)


def use_while_pod_waits(cluster, **options):
    add_pc(cluster, **options)
    power_on(cluster)
    create_pending_pod(cluster.client, "p")


def assert_resumed_for_owner(cluster, commands=("on",)):
    assert "homelab-autoscaler return m" in reclaim(cluster).spec.reason
    assert job_commands(cluster) == list(commands)
    assert not is_bound(cluster)
    assert not any(claim.active for claim in cluster.claims())


@pytest.mark.parametrize("deletes_node", [False, True])
def test_reclaim_outlasts_reboot_and_ends_after_shutdown(cluster, deletes_node):
    use_while_pod_waits(cluster)
    uid = reclaim(cluster).uid
    reboot(cluster, 240)
    cluster.run(100)
    if deletes_node:
        cluster.client.delete(CoreNode, "node-m")
    cluster.restart()
    cluster.run(200)
    assert (reclaim(cluster).uid, cluster.claims(), is_bound(cluster)) == (uid, [], False)
    cluster.set_behaviour("m", boot_seconds=8, announce_shutdown=True)
    stop(cluster, suspends=False)
    finish_pod(cluster)
    cluster.run(100)
    assert job_commands(cluster) == ["on", "off"]


def test_window_that_opens_during_reboot_leaves_machine_on_afterwards(cluster):
    add_pc(cluster)
    power_on(cluster)
    reboot(cluster, 200)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:03", "to": "09:06"}]}, gracefulShutdownTimeout="1s")
    cluster.advance_to("09:05")
    assert [claim.phase for claim in cluster.claims()] == ["ready"]
    cluster.advance_to("09:08")
    assert reclaim(cluster)
    assert job_commands(cluster) == []


@pytest.mark.parametrize(
    "options", [{}, {"node_objects": "Keep"}, {"sleep": "keepNode"}, {"sleep": "restart"}], ids=str
)
def test_pending_pod_resumes_owners_machine_once_and_never_runs_on_it(cluster, options):
    use_while_pod_waits(cluster, **options)
    for power in ("up", "off"):
        stop(cluster, suspends=True)
        assert cluster.power() == power
        assert_resumed_for_owner(cluster)
        cluster.restart()


def test_resume_is_recognized_after_user_deleted_node(cluster):
    use_while_pod_waits(cluster, sleep="restart")
    stop(cluster, 100, suspends=True)
    cluster.client.delete(CoreNode, "node-m")
    cluster.run(LONGER_THAN_A_REBOOT)
    assert_resumed_for_owner(cluster)


def test_node_that_survived_operators_shutdown_is_kept_while_owners_machine_sleeps(cluster):
    add_pc(cluster)
    run_pod(cluster)
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.run(10)
    power_on(cluster)
    stop(cluster, suspends=True)
    create_pending_pod(cluster.client, "p")
    cluster.run(60)
    assert_resumed_for_owner(cluster, ["on", "off", "on"])


def test_window_does_not_take_resumed_machine(cluster):
    add_pc(cluster)
    power_on(cluster)
    stop(cluster, suspends=True)
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.run(60)
    create_pending_pod(cluster.client, "p")
    cluster.until("resumed", lambda: cluster.power() == "up", step=30)
    cluster.run(60)
    assert_resumed_for_owner(cluster)


def test_owners_boot_that_a_window_has_taken_and_resumed_is_not_powered_off(cluster):
    add_pc(cluster)
    power_on(cluster)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "09:08"}]}, gracefulShutdownTimeout="1s")
    cluster.advance_to("09:02")
    stop(cluster, 200, suspends=True)
    assert (cluster.power(), reclaim(cluster)) == ("up", None)
    cluster.advance_to("09:10")
    assert reclaim(cluster)
    assert (cluster.power(), job_commands(cluster)) == ("up", ["on"])


def test_claim_that_user_deletes_during_resume_does_not_power_off(cluster):
    add_pc(cluster)
    power_on(cluster)
    stop(cluster, suspends=True)
    claim = cluster.create_manual_claim("mine")
    cluster.until("resuming", lambda: cluster.power() != "off")
    cluster.client.delete(type(claim), claim.name, NAMESPACE)
    cluster.run(200)
    assert reclaim(cluster)
    assert job_commands(cluster) == ["on"]


@pytest.mark.parametrize(
    ("resumed", "asleep_for", "force"), [(False, 100, False), (True, 0, False), (True, 100, False), (True, 100, True)]
)
def test_return_gives_suspended_boot_to_cluster(cluster, resumed, asleep_for, force):
    use_while_pod_waits(cluster)
    if resumed:
        stop(cluster, suspends=True)
    if asleep_for:
        stop(cluster, asleep_for, suspends=True)
    if force:
        cluster.client.patch(NodeReclaim, "m", NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    finish_pod(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=700, step=20)


def test_shutdown_after_resume_keeps_reclaim_until_next_boot_has_ended(cluster):
    use_while_pod_waits(cluster)
    stop(cluster, suspends=True)
    stop(cluster, suspends=False)
    assert_resumed_for_owner(cluster)
    power_on(cluster)
    assert "manually" in reclaim(cluster).spec.reason
    stop(cluster, 200, suspends=False)
    assert job_commands(cluster) == ["on"]
    cluster.until("bound", lambda: is_bound(cluster), within=LONGER_THAN_A_REBOOT, step=20)


@pytest.mark.parametrize(
    ("pause", "operator_is_down", "options"),
    [(45, False, {}), (15, True, {"node_objects": "Keep"}), (200, False, {"sleep": "keepNode"})],
)
def test_boot_during_idle_timeout_is_reclaimed_at_once(cluster, pause, operator_is_down, options):
    add_pc(cluster, idle_timeout="10m", **options)
    run_pod(cluster)
    if operator_is_down:
        cluster.kill_operator()
    stop(cluster, pause, suspends=False)
    cluster.press_power_button()
    cluster.run(20)
    if operator_is_down:
        cluster.start()
    cluster.until("reclaimed", lambda: reclaim(cluster), within=20)
    create_pending_pod(cluster.client, "p")
    cluster.run(700)
    assert (job_commands(cluster), is_bound(cluster)) == (["on"], False)


@pytest.mark.parametrize("case", ["running pod", "pending pod", "window", "minSize", "no owner", "same boot"])
def test_other_interruptions_leave_machine_to_operator(cluster, case):
    add_pc(cluster, idle_timeout="3m", commands=() if case == "no owner" else ("steam",))
    run_pod(cluster)
    if case == "running pod":
        create_pending_pod(cluster.client, "p")
    elif case == "window":
        cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:04"}]}, gracefulShutdownTimeout="1s")
    cluster.apply_group(minSize=int(case == "minSize"))
    cluster.run(5)
    cluster.set_behaviour("m", announce_shutdown=case == "pending pod")
    stop(cluster, 70 if case == "same boot" else 15, suspends=case == "same boot")
    if case == "pending pod":
        create_pending_pod(cluster.client, "p")
    cluster.press_power_button()
    cluster.run(30)
    cluster.apply_group(minSize=0)
    if case.endswith("pod"):
        finish_pod(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=300, step=20)
