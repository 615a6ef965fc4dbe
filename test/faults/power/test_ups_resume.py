"""A machine that runs when its pool resumes after a power cut stays on if it is requested."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call

pytestmark = pytest.mark.faults

CALLS = {
    "pod": Call.WAKE_ON_DEMAND,
    "minSize": Call.WAKE_ON_DEMAND,
    "autoscaler": Call.INCREASE_SIZE,
    "schedule": Call.SCHEDULE,
    "user": Call.MANUAL,
    "rollout": Call.ROLLOUT,
}


def ready_calls(cluster):
    return [claim.spec.request.call for claim in cluster.claims() if claim.wants_machine and claim.phase == "ready"]


def boot_for(cluster, source, nodes="Delete", **machine):
    cluster.apply_group(ups={**UPS_SPEC, "resumeAfter": "1m"}, template={"capacity": CAPACITY}, nodeObjects=nodes)
    cluster.add_machine(boot_seconds=5, stop_seconds=1, **machine)
    if source == "pod":
        cluster.apply_group(wakeOnDemand={"pods": "All"})
        create_pending_pod(cluster.client, "first")
    elif source == "minSize":
        cluster.apply_group(wakeOnDemand={"pods": "All"}, minSize=1)
    elif source == "schedule":
        cluster.apply_schedule(schedule={"windows": [{"from": "08:00", "to": "20:00"}]})
    else:
        cluster.apply_group(wakeForRollouts=source == "rollout")
        cluster.create_claim(call=Call.MANUAL if source == "user" else Call.INCREASE_SIZE)
    cluster.until("ready", lambda: ready_calls(cluster), step=5)


def cut_and_restore_power(cluster, moment="off"):
    """Leave the pool recovering, with its machine running."""
    if moment in {"draining", "outage"}:
        cluster.create_pod("db")
        cluster.create_pdb("db", {"app": "db"})
    cluster.ups.report(LOW_BATTERY)
    if moment == "draining":
        cluster.run(10)
    elif moment == "outage":  # The battery runs out during the drain.
        cluster.run(10)
        cluster.kill_operator()
        cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
        cluster.run(100)
        cluster.press_power_button()
        cluster.ups.report(MAINS)
        cluster.start()
    else:
        cluster.until("off", lambda: cluster.power() == "off")
        cluster.run(150 if moment == "off" else 5)
        cluster.press_power_button()
    cluster.ups.report(MAINS)
    cluster.run(20)
    if moment in {"draining", "outage"}:
        cluster.client.delete(Pod, "db", NAMESPACE)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("source", "nodes", "moment"),
    [
        ("pod", "Delete", "off"),
        ("pod", "Delete", "draining"),
        ("schedule", "Delete", "just off"),
        ("minSize", "Keep", "outage"),
        ("user", "Keep", "draining"),
    ],
)
def test_source_takes_running_machine_without_power_cycle(cluster, source, nodes, moment):
    boot_for(cluster, source, nodes)
    cut_and_restore_power(cluster, moment)
    before = cluster.commands()
    if source == "pod":
        create_pending_pod(cluster.client, "app")
    cluster.restart()
    cluster.run(125)
    cluster.until("ready", lambda: ready_calls(cluster), within=300 if moment == "just off" else 30, step=5)
    assert (ready_calls(cluster), cluster.commands()) == ([CALLS[source]], before)
    assert source != "pod" or cluster.get(Pod, "app").status.phase == "Running"


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("moment", ["off", "draining", "just off"])
def test_machine_that_no_source_wants_is_powered_off(cluster, moment):
    boot_for(cluster, "pod")
    cut_and_restore_power(cluster, moment)
    cluster.until("off", lambda: cluster.power() == "off", within=150, step=5)


@pytest.mark.exhaustive
def test_pod_does_not_take_workstation_from_its_owner(cluster):
    boot_for(cluster, "pod", slot={"killIfCommands": ["game"]})
    cut_and_restore_power(cluster)
    create_pending_pod(cluster.client, "app")
    cluster.run(150)
    assert (ready_calls(cluster), cluster.power()) == ([], "up")


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("taint_lasts", [150, 203, None])
def test_shutdown_waits_for_node_that_is_still_starting_but_not_forever(cluster, taint_lasts):
    taints = [{"key": "cni", "effect": "NoSchedule"}]
    boot_for(cluster, "pod")
    cluster.apply_group(nodeReadinessTaints=taints)
    cluster.set_behaviour("m", startup_taints=taints, startup_taints_clear=taint_lasts)
    cut_and_restore_power(cluster)
    create_pending_pod(cluster.client, "app")
    cluster.until("claimed or off", lambda: ready_calls(cluster) or cluster.power() == "off", within=1000, step=5)
    assert cluster.power() == ("up" if taint_lasts else "off")
