"""A node that exports a share stays on while a pod on another node mounts it."""

import pytest
from virtual.cluster import NAMESPACE, run_sync
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.pending_pods import create_pending_pod
from virtual.queries import job_commands
from virtual.ups import BATTERY, UPS_SPEC

from homelab_api.core import PersistentVolume, PersistentVolumeClaim, Pod
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults

ADDRESS = "192.0.2.7"
exhaustive = pytest.mark.exhaustive


def boot_server(cluster):
    """Start the machine "m", which has `ADDRESS`, and the node "node-base", which has no slot."""
    cluster.add_machine("base", on=True, create_slot=False, boot_seconds=0)
    cluster.add_machine(boot_seconds=1, stop_seconds=1)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    status = {"status": {"addresses": [{"type": "InternalIP", "address": ADDRESS}]}}
    run_sync(cluster.plane.server.local().patch(resources.path(resources.NODES, name="node-m", sub="status"), status))


def mount(cluster, server=ADDRESS, node="node-base", name="client"):
    volumes = [{"name": "share", "nfs": {"server": server, "path": "/share"}}]
    create_pending_pod(cluster.client, name, cpu="0", volumes=volumes, nodeName=node)


def mount_by_name(cluster):
    mount(cluster, "Node-M.lan")


def mount_through_claim(cluster):
    access, size = {"accessModes": ["ReadWriteMany"]}, {"storage": "1Gi"}
    csi = {"driver": "smb.csi.k8s.io", "volumeHandle": "v", "volumeAttributes": {"source": f"//{ADDRESS}/share"}}
    volume = {"metadata": {"name": "v"}, "spec": access | {"capacity": size, "csi": csi}}
    claim = {"metadata": {"name": "c"}, "spec": access | {"resources": {"requests": size}, "volumeName": "v"}}
    cluster.client.create_json(PersistentVolume, volume, None)
    cluster.client.create_json(PersistentVolumeClaim, claim, NAMESPACE)
    volumes = [{"name": "share", "persistentVolumeClaim": {"claimName": "c"}}]
    create_pending_pod(cluster.client, "client", volumes=volumes, nodeName="node-base")


def set_off(cluster, machine="m", *, force=False):
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(machine), None, force=force)


def wait_until_off(cluster, machine="m"):
    cluster.until("off", lambda: cluster.power(machine) == "off", within=200, step=5)


def expect_wait_for_client(cluster):
    cluster.run(90)
    assert job_commands(cluster) == ["on"]
    assert "pod lab/client mounts its share" in cluster.condition(cluster.slot(), "Waiting").message
    cluster.client.delete(Pod, "client", NAMESPACE, grace_period=0)
    wait_until_off(cluster)


@pytest.mark.parametrize(
    ("add_mount", "pool"),
    [
        (mount, {}),
        pytest.param(mount, {"wakeOnDemand": {}}, marks=exhaustive),
        pytest.param(mount_by_name, {}, marks=exhaustive),
        pytest.param(mount_through_claim, {}, marks=exhaustive),
    ],
)
def test_off_waits_for_the_mount(cluster, add_mount, pool):
    cluster.apply_group(**pool)
    boot_server(cluster)
    add_mount(cluster)
    set_off(cluster)
    expect_wait_for_client(cluster)


def test_node_stays_on_while_the_operator_may_not_list_volume_claims(cluster):
    boot_server(cluster)
    mount_through_claim(cluster)
    denier = RequestDenier([(RequestPattern("GET", ".*/persistentvolumeclaims"), RBAC_DENIAL)])
    cluster.intercept_requests(denier.respond)
    set_off(cluster)
    cluster.run(60)
    assert (job_commands(cluster), cluster.condition(cluster.slot(), "Waiting").reason) == (["on"], "MountsUnknown")
    denier.rules.clear()
    expect_wait_for_client(cluster)


@exhaustive
def test_mount_that_begins_during_the_drain_stops_the_power_off(cluster):
    boot_server(cluster)
    cluster.create_pod("work")
    cluster.run(5)
    set_off(cluster)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, step=0.1)
    mount(cluster)
    expect_wait_for_client(cluster)


@exhaustive
def test_node_accepts_pods_while_a_mount_outlasts_its_request(cluster):
    boot_server(cluster)
    mount(cluster)
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(30)
    assert not cluster.node().spec.unschedulable
    expect_wait_for_client(cluster)


@exhaustive
def test_mount_keeps_the_claim_of_an_idle_node_but_does_not_wake_it(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "20s"}, nodeObjects="Keep")
    boot_server(cluster)
    mount(cluster)
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(90)
    assert "lab/client uses a share" in cluster.claims()[0].condition("Idle").message
    set_off(cluster, force=True)
    cluster.until("the claim is gone", lambda: not cluster.claims(), step=10)
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(90)
    assert job_commands(cluster) == ["on", "off"]


@exhaustive
def test_nodes_that_mount_their_own_and_each_others_shares_power_off(cluster):
    boot_server(cluster)
    cluster.add_machine("n", boot_seconds=1, stop_seconds=1)
    cluster.claim_and_wait_until_ready("n", call=Call.MANUAL)
    for server, node in (("node-m", "node-m"), ("node-m", "node-n"), ("node-n", "node-m")):
        mount(cluster, server, node, f"{server}-on-{node}")
    for machine in "mn":
        set_off(cluster, machine)
    for machine in "mn":
        wait_until_off(cluster, machine)


@exhaustive
def test_node_is_powered_off_after_the_mount_has_ended_in_a_power_cut(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    boot_server(cluster)
    cluster.add_machine("n", boot_seconds=1, stop_seconds=1)
    cluster.claim_and_wait_until_ready("n", call=Call.MANUAL)
    mount(cluster, node="node-n")
    cluster.run(5)
    cluster.create_pdb("all", {})
    cluster.ups.report(BATTERY)
    cluster.until("the command is sent", lambda: "off" in cluster.commands(), within=400)
    assert cluster.get(Pod, "client") is None
