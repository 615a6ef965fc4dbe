"""A policy denies writes to Kubernetes Nodes. The denial is reported and blocks no operation forever."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults
DENIAL_MESSAGE = "ValidatingAdmissionPolicy 'frozen' denied request"


def deny_node_writes(cluster, *verbs):
    """Deny the operator these verbs on Nodes (default: patch)."""
    for verb in verbs or ("patch",):
        fault = Fault(
            kind="error", code=403, verb=verb, resource="/nodes", user="*homelab:manager", message=DENIAL_MESSAGE
        )
        cluster.plane.server.faults.add(fault)


@pytest.mark.exhaustive
def test_readiness_gate_with_denied_writes_times_out_with_server_message(cluster):
    cluster.add_machine()
    deny_node_writes(cluster)
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=600)
    failed = cluster.refetch(claim)
    assert failed.status.reason == "ReadinessGateTimeout"
    assert DENIAL_MESSAGE in failed.status.message
    cluster.until("off", lambda: cluster.power() == "off", within=900)
    assert cluster.commands() == ["on", "off"]
    cluster.until("finalizer removed", lambda: not any(entry.committed for entry in cluster.claims()))


def test_readiness_gate_waits_while_uncordon_is_denied_and_then_passes(cluster):
    """The denial starts after the operator has identified and labeled the node."""
    taint = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}
    cluster.add_machine(startup_taints=(taint,), startup_taints_clear=None)
    claim = cluster.create_claim()
    cluster.until("Node labeled", lambda: cluster.node() and names.LABEL_NODE in cluster.node().metadata.labels)
    deny_node_writes(cluster)
    cluster.client.patch(
        CoreNode,
        "node-m",
        None,
        MergePatch(
            {
                "spec": {"taints": [], "unschedulable": True},
                "metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "drain"}},
            }
        ),
    )
    cluster.run(60)
    assert cluster.phase(claim) == "booting"
    cluster.plane.server.faults.clear()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=30)


@pytest.mark.exhaustive
def test_machine_is_powered_off_when_node_patch_and_delete_are_denied(cluster):
    cluster.apply_group(drain={"timeout": "1m", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    deny_node_writes(cluster, "patch", "delete")
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off", within=120)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=900)
    assert cluster.commands() == ["on", "off"]
    assert any(DENIAL_MESSAGE in event.message for event in cluster.reported if event.reason == "NodeDeletionDenied")
    assert cluster.node() is not None


@pytest.mark.slow
def test_cancelled_shutdown_reports_denied_uncordon(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("drain started", lambda: cluster.node().spec.unschedulable)
    deny_node_writes(cluster)
    again = cluster.create_manual_claim("again")
    cluster.run(30)
    assert any(DENIAL_MESSAGE in event.message for event in cluster.reported if event.reason == "UncordonDenied")
    lock = cluster.slot().metadata.annotations.get(names.ANNOTATION_LOCK)
    assert lock in {None, "scale-up"}, "the shutdown must have released its lock"
    cluster.plane.server.faults.clear()
    cluster.until("ready", lambda: cluster.phase(again) == "ready", within=400)
    assert not cluster.node().spec.unschedulable
    assert cluster.commands() == ["on"]


def test_reclaimed_slot_is_deleted_even_if_uncordon_is_denied(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("drain started", lambda: cluster.node().spec.unschedulable)
    deny_node_writes(cluster)
    body = {"metadata": {"name": "m", "namespace": "lab"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.client.delete(Node, "m", "lab")
    cluster.until("the slot is gone", lambda: cluster.slot() is None, within=600)
    assert any(DENIAL_MESSAGE in event.message for event in cluster.reported if event.reason == "NodeLeftCordoned")
