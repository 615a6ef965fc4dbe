"""A startup that finds the Node of an earlier boot needs no second power cycle."""

from dataclasses import replace

import pytest
from virtual.cluster import NAMESPACE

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
