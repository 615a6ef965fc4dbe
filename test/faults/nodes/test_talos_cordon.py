"""The cordon that Talos sets protects an upgrade, but does not keep a machine off."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.talos import CORDONED, Talos
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api.core import CoreNode, Pod
from homelab_autoscaler.runtime import MergePatch

exhaustive = pytest.mark.exhaustive


@pytest.fixture(autouse=True)
def card(cluster):
    with network_card(cluster, "m"):
        cluster.restart()
        yield


def idle_worker(cluster, node_objects="Keep", **behaviour):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "2m"}, nodeObjects=node_objects, template={"capacity": CAPACITY})
    cluster.add_machine(slot=wake_on_lan_slot_spec(), boot_seconds=8, **behaviour)
    run_pod(cluster)
    cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)
    cluster.run(3)
    return Talos(cluster)


def run_pod(cluster):
    create_pending_pod(cluster.client, "p")
    cluster.until("running", lambda: cluster.get(Pod, "p").status.phase == "Running", within=120, step=5)


@exhaustive
@pytest.mark.parametrize("graceful", [True, False])
@pytest.mark.parametrize("node_objects", ["Keep", "Delete"])
@pytest.mark.parametrize("after", [6, 70, 900])
def test_pod_wakes_a_worker_after_its_manual_shutdown(cluster, node_objects, after, graceful):
    idle_worker(cluster, node_objects, announce_shutdown=graceful).shut_down()
    cluster.run(after)
    run_pod(cluster)
    assert CORDONED not in cluster.node().metadata.annotations


@pytest.mark.slow
def test_no_second_machine_boots_while_talos_has_not_uncordoned_yet(cluster):
    talos = idle_worker(cluster)
    talos.shut_down()
    cluster.run(70)
    talos.is_upgrading = True
    create_pending_pod(cluster.client, "p")
    cluster.until("up", lambda: cluster.power() == "up", within=60)
    cluster.add_machine("n")
    cluster.run(20)
    talos.is_upgrading = False
    cluster.run(15)
    assert (cluster.get(Pod, "p").spec.node_name, cluster.commands("n")) == ("node-m", [])


@exhaustive
def test_earlier_cordon_of_a_user_keeps_the_worker_off(cluster):
    talos = idle_worker(cluster)
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": True}}))
    talos.shut_down()
    create_pending_pod(cluster.client, "p")
    cluster.run(900)
    assert cluster.commands().count("on") == 1


@exhaustive
def test_worker_stays_on_and_cordoned_during_an_upgrade(cluster):
    talos = idle_worker(cluster)
    talos.is_upgrading = True
    cluster.run(400)
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], True)
    talos.is_upgrading = False
    cluster.until("off", lambda: not any(claim.active for claim in cluster.claims()), within=400, step=10)
    run_pod(cluster)
