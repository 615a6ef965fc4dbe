"""A machine that is running when it is added stays on, unless its pool sets `adoptRunningMachines: false`."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import job_commands

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

pytestmark = pytest.mark.faults


def unset_adoption(cluster):
    """Remove `adoptRunningMachines: false`. An upgrade has that effect on a pool that never set the field."""
    cluster.apply_group(adoptRunningMachines=None)
    cluster.restart()
    cluster.run(10)


def wait_until_off(cluster):
    cluster.until("off", lambda: cluster.power() == "off", within=1800, step=10)


def test_pool_without_settings_keeps_a_running_node_and_its_pod(cluster):
    cluster.client.create_json(Group, {"metadata": {"name": "plain"}, "spec": {}}, NAMESPACE)
    cluster.add_machine(on=True, group="plain", boot_seconds=0)
    cluster.run(5)
    cluster.create_pod("work")
    cluster.run(cluster.settings.never_used_wait + 30)
    assert [claim.spec.request.call for claim in cluster.claims()] == ["Adopt"]
    assert ([pod.name for pod in cluster.pods()], cluster.commands()) == (["work"], [])


def test_machine_is_not_adopted_during_its_drain(cluster):
    cluster.add_machine(on=True, boot_seconds=0)
    cluster.run(5)
    cluster.create_pod("work")
    cluster.create_pdb("work", {"app": "work"})
    cluster.until("the drain is blocked", lambda: cluster.condition(cluster.slot(), "DrainBlocked"), step=10)
    unset_adoption(cluster)
    assert (cluster.claims(), cluster.node().spec.unschedulable) == ([], True)


@pytest.mark.exhaustive
def test_machine_is_not_adopted_during_its_shutdown_or_in_its_next_boot(cluster):
    cluster.add_machine(on=True, boot_seconds=0, stop_seconds=30)
    cluster.until("the command is sent", cluster.commands)
    unset_adoption(cluster)
    cluster.run(600)
    assert (cluster.power(), StoredRequests.read(cluster.slot()).adopted) == ("off", False)
    cluster.apply_group(manualPowerOn={"keepFor": "1m"})
    cluster.press_power_button()
    cluster.run(30)
    assert [claim.spec.request.call for claim in cluster.claims()] == ["ManualPowerOn"]


@pytest.mark.exhaustive
def test_machine_is_not_adopted_while_its_power_off_waits_for_the_end_of_use(cluster):
    cluster.add_standalone_machine(on=True, boot_seconds=0)
    cluster.scripts.use["m"].login = "anna is logged in"
    cluster.run(900)
    assert cluster.condition(cluster.slot(), "Waiting").reason == "InUse"
    unset_adoption(cluster)
    cluster.scripts.use["m"].login = ""
    wait_until_off(cluster)


@pytest.mark.exhaustive
def test_machine_is_not_adopted_during_its_idle_timeout(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "2m"})
    cluster.add_machine(boot_seconds=3)
    cluster.claim_and_wait_until_ready()
    cluster.run(60)
    unset_adoption(cluster)
    assert not StoredRequests.read(cluster.slot()).adopted
    wait_until_off(cluster)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
def test_restored_slot_is_adopted_despite_the_record_of_an_earlier_shutdown(cluster):
    earlier = ShutdownProgress(recent_shutdown_times=(cluster.time.now(),), ended_at=cluster.time.now())
    cluster.apply_group(adoptRunningMachines=None)
    cluster.add_machine(on=True, boot_seconds=0, create_slot=False)
    cluster.run(10)
    slot = cluster.slot_body("m")
    slot["metadata"]["annotations"] = {ShutdownProgress.annotation: earlier.serialize()}
    cluster.client.create_json(Node, slot, NAMESPACE)
    cluster.run(10)
    assert [claim.spec.request.call for claim in cluster.claims()] == ["Adopt"]
