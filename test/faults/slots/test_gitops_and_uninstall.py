"""GitOps tools apply objects, and users uninstall, in the wrong order."""

import pytest
from virtual.cluster import run_sync
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.output.status_table import powered_on_machines
from homelab_autoscaler.runtime import ApplyPatch, MergePatch
from homelab_autoscaler.views.snapshot import read_remaining_objects
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults


def is_claim_deleting(cluster, claim):
    found = cluster.refetch(claim)
    return found is None or found.deleting


def apply(cluster, body):
    """Apply the slot with server-side apply, as a GitOps tool's field manager does."""
    full = {"apiVersion": f"{names.GROUP}/v2alpha1", "kind": "Node", **body}
    cluster.client.patch(type(cluster.slot()), "m", "lab", ApplyPatch(full, field_manager="git", force=True))


@pytest.mark.slow
@pytest.mark.parametrize("on", [False, True])
@pytest.mark.matrix
def test_slot_and_claim_applied_before_group_wait_for_it(cluster, on):
    cluster.add_machine(on=on, group="late", boot_seconds=30)
    claim = cluster.create_manual_claim("early", group="late")
    cluster.run(600)
    assert cluster.condition(cluster.slot(), "UnknownGroup").reason == "GroupNotFound"
    assert cluster.phase(claim) == "pending"
    assert cluster.commands() == []
    assert cluster.jobs() == []
    assert cluster.power() == ("up" if on else "off")
    cluster.apply_group("late")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ([] if on else ["on"])
    assert cluster.condition(cluster.slot(), "UnknownGroup") is None


@pytest.mark.exhaustive
def test_namespace_deletion_with_running_machine_needs_human_until_abandoned(cluster):
    """Jobs cannot be created in a terminating namespace, so the user has to step in."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(lambda: run_sync(cluster.plane.server.local().delete("/api/v1/namespaces/lab")))
    elapsed = cluster.until(
        "the claim reports NeedsHuman", lambda: cluster.condition(cluster.refetch(claim), "NeedsHuman")
    )
    assert elapsed <= 120
    assert cluster.condition(cluster.refetch(claim), "NeedsHuman").reason == "NamespaceTerminating"
    cluster.until("the slot reports NeedsHuman", lambda: cluster.condition(cluster.slot(), "NeedsHuman"))
    assert cluster.commands() == ["on"]
    assert cluster.power() == "up"
    cluster.run(120)
    assert cluster.phase(claim) == "ready"
    assert is_claim_deleting(cluster, claim)
    cluster.annotate(cluster.slot(), {names.ANNOTATION_ABANDON: cluster.slot().uid})
    cluster.until("all objects are gone", lambda: cluster.slot() is None and cluster.claims() == [])
    assert cluster.node() is not None, "the node of a machine that may be on is left alone"


@pytest.mark.exhaustive
def test_namespace_deletion_completes_after_manual_power_off(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(lambda: run_sync(cluster.plane.server.local().delete("/api/v1/namespaces/lab")))
    cluster.until("the claim reports NeedsHuman", lambda: cluster.condition(cluster.refetch(claim), "NeedsHuman"))
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("all objects are gone", lambda: cluster.slot() is None and cluster.claims() == [])
    assert (cluster.commands(), cluster.power()) == (["on", "off"], "off"), "the power-off is the button press"


@pytest.mark.slow
def test_running_machines_can_be_listed_at_every_uninstall_step(cluster):
    """Delete the namespace, the slots and then the CRDs. The listing falls back to node labels."""
    for name in ("on", "hung", "off"):
        cluster.add_machine(name)
    claims = {name: cluster.claim_and_wait_until_ready(name) for name in ("on", "hung", "off")}
    cluster.delete_claim(claims["off"])
    cluster.until("off", lambda: is_off_and_idle(cluster, "off"))
    cluster.set_behaviour("hung", kubelet_hung=True)
    cluster.run(120)
    assert machines_still_on(cluster) == {"node-on": "on", "node-hung": "maybe"}
    cluster.kill_operator()
    cluster.call_in_loop(lambda: run_sync(cluster.plane.server.local().delete("/api/v1/namespaces/lab")))
    assert machines_still_on(cluster) == {"node-on": "on", "node-hung": "maybe"}
    for kind in (Group, Node, NodeClaim):
        for found in cluster.client.list(kind, "lab").items:
            cluster.client.patch(kind, found.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.run(30)
    assert cluster.slot("on") is None
    assert machines_still_on(cluster) == {"node-on": "on", "node-hung": "maybe"}
    for kind in (Group, Node, NodeClaim, NodeReclaim):
        target = resources.path(resources.CRDS, name=f"{kind.resource.plural}.{names.GROUP}")
        cluster.call_in_loop(lambda target=target: run_sync(cluster.plane.server.local().delete(target)))
    cluster.run(30)
    assert machines_still_on(cluster) == {"node-on": "on", "node-hung": "maybe"}


def machines_still_on(cluster):
    """Return the power state per node, as `homelab-autoscaler status --on` lists it."""
    return {
        machine.node: machine.power for machine in powered_on_machines(read_remaining_objects(cluster.client, "lab"))
    }


@pytest.mark.exhaustive
@pytest.mark.parametrize("order", ["a", "b"])
@pytest.mark.parametrize(("slot", "commands"), [({}, ["off"]), ({"killIfCommands": ["steam"]}, [])])
def test_foreground_deletion_by_argo_cd_powers_off_unless_the_owner_powered_on(cluster, order, slot, commands):
    cluster.shuffle(order)
    cluster.restart()
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(on=True, create_slot=False)
    cluster.run(120)
    cluster.client.create_json(Node, cluster.slot_body("m", **slot), "lab")
    cluster.until("adopted", lambda: cluster.slot().status.phase == "ready")
    cluster.client.delete(Group, "pool", "lab", propagation="Foreground")
    cluster.client.delete(Node, "m", "lab", propagation="Foreground")
    cluster.until("the pool is gone", lambda: not cluster.slot() and not cluster.get(Group, "pool"), within=600)
    assert cluster.commands() == commands
