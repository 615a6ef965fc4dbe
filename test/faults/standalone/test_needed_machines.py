"""Pods wake the machines that they name or mount, and a mount blocks the power-off."""

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.pending_pods import create_pending_pod

from homelab_api import names
from homelab_api.core import Pod

pytestmark = pytest.mark.faults

ON_DEMAND = {"pods": "All", "idleTimeout": "2m"}
MOUNT = {"volumes": [{"name": "data", "nfs": {"server": "m.lan", "path": "/data"}}]}


def naming(slots, **metadata):
    return {"metadata": {"annotations": {names.ANNOTATION_NEEDS_MACHINES: slots}, **metadata}}


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.apply_group(wakeOnDemand=ON_DEMAND)
        cluster.add_machine("base", create_slot=False, boot_seconds=1)
        cluster.press_power_button("base")
        cluster.add_standalone_machine(boot_seconds=20)
        cluster.run(5)
        yield cluster


def add_pod(cluster, need=MOUNT, name="p", node="node-base"):
    create_pending_pod(cluster.client, name, nodeName=node, **need)


def delete_pod(cluster, name="p"):
    cluster.client.delete(Pod, name, NAMESPACE, grace_period=0)


def pod_events(cluster):
    return [f"{event.reason}: {event.message}" for event in cluster.reported if event.kind == "PodSummary"]


def wait_for(cluster, status, within=400, slot="m"):
    cluster.until(status, lambda: cluster.slot(slot).status.display_status == status, within)


def claim_of(cluster, slot="m"):
    return next((claim for claim in cluster.claims() if claim.slot_name == slot and claim.wants_machine), None)


@pytest.mark.slow
@pytest.mark.parametrize("need", [MOUNT, naming("m")], ids=["mount", "annotation"])
def test_pod_wakes_machine_and_keeps_it_on_until_the_idle_timeout(cluster, need):
    add_pod(cluster, need)
    cluster.run(1)
    assert [job.suspended for job in cluster.jobs()] == [False]
    cluster.run(100)
    cluster.restart()
    cluster.run(200)
    assert "Pod lab/p " in claim_of(cluster).condition("Idle").message
    assert claim_of(cluster).status.stray_pod is None
    delete_pod(cluster)
    cluster.run(110)
    assert cluster.commands() == ["on"]
    wait_for(cluster, "Off", within=100)
    assert cluster.commands() == ["on", "off"]
    assert pod_events(cluster) == ["WakingMachine: waking machine m for this pod"]
