"""The operator moves, a second installation appears, or a node is renamed.

See docs/guides/maintenance.md.
"""

from dataclasses import replace

import pytest
from virtual.cli import run_cli
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.timeout(400)]

MACHINE_IDS = ("4c4c4544-0042-3510-8052-b4c04f4d3232", "9f1c2b7e5d3a4c68a0b1c2d3e4f50617")


def move_operator(cluster, node):
    cluster.assembly = replace(cluster.assembly, own_node=node)
    return cluster.restart()


@pytest.mark.exhaustive
def test_machine_is_protected_only_while_operator_runs_on_it(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.run(30)
    move_operator(cluster, "node-m")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.delete_claim(claim)
    cluster.run(600)
    assert "runs the operator" in cluster.condition(cluster.slot(), "Protected").message
    assert cluster.commands() == ["on"]
    assert not cluster.node().spec.unschedulable
    move_operator(cluster, "host")
    cluster.until("off", lambda: cluster.power() == "off" and not cluster.claims(), step=5)
    assert cluster.commands() == ["on", "off"]
    assert not cluster.condition(cluster.slot(), "Protected")


def start_second_installation(cluster, *machines, **pool):
    """Start an operator for the namespace "attic", with a pool that has slots for these machines."""
    cluster.create_namespace("attic")
    spec = {"manualPowerOn": {"keepFor": "1ms"}, **pool}
    cluster.client.create_json(Group, {"metadata": {"name": "pool"}, "spec": spec}, "attic")
    for name in machines:
        body = cluster.slot_body(name)
        body["metadata"]["namespace"] = "attic"
        cluster.client.create_json(Node, body, "attic")
    return cluster.start_second_operator("attic")


@pytest.mark.exhaustive
@pytest.mark.parametrize("adopts", [False, True])
def test_second_installation_ignores_machine_of_first_installation(cluster, adopts):
    cluster.add_machine()
    cluster.add_machine("second", on=True, create_slot=False)
    other = start_second_installation(cluster, "m", "second", adoptRunningMachines=adopts)
    cluster.run(90)
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(380)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "attic")
    cluster.run(20)
    assert cluster.commands() == ["on"]
    assert cluster.commands("second") == ([] if adopts else ["off"])
    assert not cluster.node().spec.unschedulable
    assert 'in namespace "lab"' in cluster.condition(cluster.get(Node, "m", "attic"), "InvalidSlot").message

    cluster.delete_claim(claim)
    cluster.until("idle", lambda: is_off_and_idle(cluster), step=5)
    assert cluster.commands() == ["on", "off"]
    assert other.bugs == []


@pytest.mark.exhaustive
def test_machine_claimed_by_two_installations_goes_to_one_and_then_powers_off(cluster):
    cluster.add_machine()
    start_second_installation(cluster, "m")
    cluster.run(90)
    for namespace in ("lab", "attic"):
        spec = {
            "slotRef": {"name": "m"},
            "request": {"call": "Manual", "group": "pool"},
            "expiresAt": "2026-03-05T09:00:00Z",
        }
        cluster.client.create_json(NodeClaim, {"metadata": {"name": "mine"}, "spec": spec}, namespace)
    cluster.run(900)
    claims = {claim.phase: claim for claim in cluster.client.list(NodeClaim).items}
    assert claims.keys() == {"ready", "failed"}
    assert f'in namespace "{claims["ready"].namespace}"' in claims["failed"].status.message
    assert "off" not in cluster.commands()
    assert not cluster.node().spec.unschedulable

    cluster.client.delete(NodeClaim, "mine", claims["ready"].namespace)
    cluster.until(
        "finalizers removed",
        lambda: not any(other.committed for other in cluster.client.list(NodeClaim).items),
        step=10,
    )
    assert cluster.power() == "off"


def test_running_machine_moves_to_other_installation_when_label_is_removed(cluster):
    cluster.add_machine()
    cluster.claim_and_wait_until_ready()
    cluster.kill_operator()
    start_second_installation(cluster, "m", adoptRunningMachines=True)
    cluster.run(30)
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": {names.LABEL_NAMESPACE: None}}}))
    cluster.until("adopted", lambda: cluster.get(Node, "m", "attic").status.phase == "ready", within=400)
    assert cluster.node().metadata.labels[names.LABEL_NAMESPACE] == "attic"
    assert cluster.commands() == ["on"]


def rename_claimed_machine(cluster):
    """Reboot a claimed machine under another Node name. Return its claim once the operator reports the new name."""
    cluster.add_machine(hardware_ids=MACHINE_IDS)
    claim = cluster.claim_and_wait_until_ready()
    cluster.rename_node("m", "node-new")
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.until("NeedsHuman", lambda: "NeedsHuman" in cluster.reasons("m"), within=360)
    return claim


def update_slot_node_name(cluster):
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"kubernetesNodeName": "node-new"}}))


@pytest.mark.slow
@pytest.mark.parametrize("command", ["", "off m --force"], ids=["deleted claim", "forced"])
def test_renamed_machine_gets_no_power_off_until_its_slot_is_corrected(cluster, command):
    claim = rename_claimed_machine(cluster)
    if command:
        run_cli(cluster, command)
    else:
        cluster.delete_claim(claim)
    cluster.run(300)
    assert job_commands(cluster) == ["on"]
    assert not [claim for claim in cluster.claims() if claim.active], "the webhook allows the correction"
    update_slot_node_name(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=600)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.parametrize("claimed_again", [False, True])
def test_node_renamed_while_ready_is_detected_and_needs_human(cluster, claimed_again):
    claim = rename_claimed_machine(cluster)
    cluster.until("claim failed", lambda: cluster.reason(claim) == "MachineGone", step=10)
    cluster.run(60)
    condition = cluster.condition(cluster.slot(), "NeedsHuman")
    assert condition.reason == "NodeRenamed"
    assert '"node-new"' in condition.message
    assert cluster.power() == "up"
    if not claimed_again:
        failing_claim = cluster.create_claim()
        cluster.until("claim failed", lambda: cluster.phase(failing_claim) == "failed", step=20)
        cluster.run(60)
        assert job_commands(cluster) == ["on"]

    update_slot_node_name(cluster)
    if claimed_again:
        cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.run(200)
    assert job_commands(cluster) == (["on"] if claimed_again else ["on", "off"])
    assert not cluster.condition(cluster.slot(), "NeedsHuman")
