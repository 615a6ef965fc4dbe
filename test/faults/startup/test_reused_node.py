"""A startup needs no second power cycle, unless the Node of a suspended machine was deleted."""

from dataclasses import replace

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec

from homelab_api.core import Job
from homelab_autoscaler.slot.pod_policy import PodPolicy

pytestmark = [pytest.mark.faults, pytest.mark.slow]


def test_wake_on_lan_keeps_the_node_of_a_machine_that_a_user_has_suspended(cluster):
    cluster.kill_operator()
    cluster.assembly = replace(cluster.assembly, pod_policy=PodPolicy(allow_wake_on_lan=True))
    slot = {"startupPodSpec": None, "power": {"startup": {"wakeOnLan": {"mac": "52:54:00:12:34:56"}}}}
    cluster.add_machine(on=True, slot=slot, boot_seconds=2, suspends=True)
    cluster.set_power_script("on", "m")
    cluster.run(10)
    cluster.press_power_button()
    cluster.run(70)
    claim = cluster.create_claim()
    cluster.start()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=90, step=5)


def test_kept_node_gets_the_whole_time_to_register_after_the_startup_job_is_gone(cluster):
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(boot_seconds=2)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.run(200)
    cluster.set_behaviour("m", boot_seconds=300)
    claim = cluster.create_claim()
    cluster.run(10)
    cluster.client.delete(Job, cluster.refetch(claim).status.job_name, NAMESPACE)
    cluster.run(330)
    assert (cluster.phase(claim), cluster.commands()) == ("ready", ["on", "off", "on"])


@pytest.mark.parametrize("user_resumes", [False, True])
def test_node_is_kept_if_a_manual_suspend_comes_just_before_the_power_off(cluster, user_resumes):
    cluster.add_machine(slot=redfish_slot_spec("m"), boot_seconds=20, suspends=True, stop_seconds=1)
    cluster.claim_and_wait_until_ready()
    cluster.press_power_button()
    cluster.run(5)
    run_cli(cluster, "off m --force")
    cluster.run(120)
    if user_resumes:
        cluster.press_power_button()
    run_cli(cluster, "on m")
    cluster.until("ready", lambda: any(claim.phase == "ready" for claim in cluster.claims()), within=90, step=5)
    assert cluster.commands() == ["on", "off", "on"]
