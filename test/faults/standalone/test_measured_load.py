"""A standalone machine stays on while its check measures load, and is measured before it is powered off."""

import math
from dataclasses import replace

import pytest
from virtual.activity import Counters
from virtual.cli import open_virtual_cluster
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.pending_pods import create_pending_pod
from virtual.power_cycle import run_power_test
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, Group
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_auto, set_on
from homelab_autoscaler.cli.power_probe import probe_in_all_namespaces
from homelab_autoscaler.doctor.devices import check_activity
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.lifecycle.probes import ACTIVITY_PROBE_PREFIX
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeResult

pytestmark = [pytest.mark.faults, pytest.mark.slow]
exhaustive = pytest.mark.exhaustive


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.apply_group(wakeOnDemand={"pods": "All"})
        cluster.add_standalone_machine(boot_seconds=20)
        cluster.scripts.counters["m"] = Counters()
        yield cluster


def run_backup(cluster):
    """Wake the machine with a pod that causes load until it ends."""
    cluster.add_machine("base", create_slot=False, on=True, boot_seconds=1)
    volumes = [{"name": "data", "nfs": {"server": "m.lan", "path": "/"}}]
    create_pending_pod(cluster.client, "backup", nodeName="node-base", volumes=volumes)
    cluster.run(100)
    cluster.scripts.counters["m"].busy_until = cluster.seconds
    cluster.client.delete(Pod, "backup", NAMESPACE, grace_period=0)


def release_after_boot(cluster):
    """Request the machine, and release it once its boot no longer keeps it on."""
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.run(60)
    set_auto(Actor(cluster.client, cluster.clock), cluster.slot())


def waiting(cluster):
    return (condition := cluster.condition(cluster.slot(), "Waiting")) and condition.message


def wait_until_off(cluster, within):
    cluster.until("off", lambda: cluster.power() == "off", within, step=5)


def test_machine_powers_off_at_the_end_of_its_idle_timeout_despite_the_pods_load(cluster):
    run_backup(cluster)
    cluster.run(200)
    cluster.restart()
    cluster.run(390)
    assert cluster.commands() == ["on"]
    assert ActivityRecord.read(cluster.slot()).answer is None
    wait_until_off(cluster, 60)
    (samples,) = cluster.scripts.counters["m"].samples.values()
    assert len(samples) <= 5


@exhaustive
def test_use_at_the_start_of_the_idle_timeout_is_not_an_answer(cluster):
    cluster.scripts.use["m"].program = "a file is open over NFS"
    run_backup(cluster)
    cluster.run(60)
    cluster.scripts.use["m"].program = ""
    wait_until_off(cluster, 600)


@exhaustive
def test_failed_baselines_delay_the_power_off_by_only_the_measurement(cluster):
    cluster.scripts.use["m"].is_connected = False
    run_backup(cluster)
    cluster.run(550)
    assert waiting(cluster) is None
    cluster.scripts.use["m"].is_connected = True
    wait_until_off(cluster, 780 - 550)


@exhaustive
@pytest.mark.parametrize("interval", [300.0, 3600.0])
def test_film_keeps_machine_on_after_its_power_button(cluster, interval):
    cluster.settings = cluster.settings.model_copy(update={"activity_interval": interval})
    cluster.restart()
    cluster.press_power_button()
    cluster.scripts.counters["m"].busy_until = cluster.seconds + 1800
    cluster.run(1800)
    assert "in use: the network sends" in waiting(cluster)
    assert "off" not in cluster.commands()
    wait_until_off(cluster, 960)


def test_release_without_a_baseline_waits_two_minutes_and_can_be_taken_back(cluster):
    release_after_boot(cluster)
    cluster.run(100)
    assert waiting(cluster).startswith("measuring")
    assert not ActivityRecord.read(cluster.slot()).recently_used
    assert cluster.get(Group, "pool").status.health == "healthy"
    actor = Actor(cluster.client, cluster.clock)
    set_on(actor, cluster.slot(), None)
    cluster.run(700)
    set_auto(actor, cluster.slot())
    cluster.run(110)
    assert cluster.commands() == ["on"]
    wait_until_off(cluster, 60)
    assert cluster.commands() == ["on", "off"]


@exhaustive
def test_shutdown_job_that_finds_no_baseline_sends_nothing_until_it_has_one(cluster):
    counters = cluster.scripts.counters["m"]
    release_after_boot(cluster)
    cluster.until("idle", lambda: ActivityRecord.read(cluster.slot()).answer is Activity.IDLE, 200, step=0.2)
    counters.samples.clear()
    cluster.run(110)
    assert cluster.commands() == ["on"]
    wait_until_off(cluster, 60)


@exhaustive
def test_power_test_ignores_load_but_the_next_power_off_does_not(cluster):
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.scripts.counters["m"].busy_until = math.inf
    run_power_test(cluster)
    set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(1000)
    assert cluster.commands() == ["on", "off", "on"]


@exhaustive
def test_power_cut_ignores_the_load_that_has_kept_a_host_on(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_machine("guest", slot={"dependsOn": ["m"]})
    cluster.scripts.counters["m"].busy_until = math.inf
    release_after_boot(cluster)
    cluster.run(60)
    assert "in use: the network sends" in waiting(cluster)
    cluster.ups.report(LOW_BATTERY)
    wait_until_off(cluster, 90)


@exhaustive
def test_doctor_accepts_a_check_that_is_measuring_and_reports_load(cluster):
    def finding():
        with open_virtual_cluster(cluster, None, None) as cli:
            answers = probe_in_all_namespaces(
                cli.client, cli.clock, [cluster.slot()], request_prefix=ACTIVITY_PROBE_PREFIX
            )
        state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
        (only,) = check_activity(replace(state, activity_probes=answers))
        return only.message

    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    assert finding().startswith("The check works.")
    cluster.scripts.counters["m"].busy_until = math.inf
    assert finding().startswith("The machine is in use: the network sends")


@exhaustive
def test_doctor_suggests_a_script_that_measures_load(cluster):
    state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
    result = ProbeResult(ProbeOutcome.PASSED, "it cannot measure load", activity=Activity.IDLE)
    (finding,) = check_activity(replace(state, activity_probes=[(cluster.slot(), result)]))
    assert finding.message == "The machine is idle, but it cannot measure load."
    assert "homelab-autoscaler init" in finding.fix
