"""A policy refuses changes of core Nodes: no machine stays on without a word, and no end waits for it for ever."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults
WORDS = "ValidatingAdmissionPolicy 'frozen' denied request"


def frozen(cluster, *verbs, code=403):
    """Nobody but kubelets may change nodes."""
    for verb in verbs or ("patch",):
        fault = Fault(kind="error", code=code, verb=verb, resource="/nodes", user="*homelab:manager", message=WORDS)
        cluster.plane.server.faults.add(fault)


@pytest.mark.slow
@pytest.mark.requirement("FIELD-153")
@pytest.mark.parametrize("code", [403, 422, 500])
def test_a_gate_whose_writes_are_refused_ends_at_its_time_with_the_servers_words(cluster, code):
    cluster.machine()
    frozen(cluster, code=code)
    claim = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=600)
    failed = cluster.refetch(claim)
    assert failed.status.reason == "ReadinessGateTimeout"
    assert WORDS in failed.status.message
    cluster.until("off", lambda: cluster.power() == "off", within=900)
    assert cluster.commands() == ["on", "off"]
    cluster.until("let go", lambda: not any(entry.committed for entry in cluster.claims()))


def test_a_gate_whose_last_write_is_refused_says_so_and_opens_when_it_is_not_any_more(cluster):
    """The machine is recognised; then nodes are frozen for a while."""
    taint = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}
    cluster.machine(startup_taints=(taint,), startup_taints_clear=None)
    claim = cluster.claim()
    cluster.until("it is recognised", lambda: cluster.node() and names.LABEL_NODE in cluster.node().metadata.labels)
    frozen(cluster)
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


@pytest.mark.requirement("FIELD-154")
@pytest.mark.parametrize("force", [True, False])
def test_a_withdrawn_claim_whose_node_cannot_be_changed_ends_with_its_machine_off(cluster, force):
    cluster.group(drain={"timeout": "1m", "force": force})
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    frozen(cluster, "patch", "delete")
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off", within=120)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=900)
    assert cluster.commands() == ["on", "off"]
    assert any(WORDS in said.message for said in cluster.reported if said.reason == "NodeDeleteRefused")
    assert cluster.node() is not None


@pytest.mark.requirement("FIELD-154")
def test_a_boot_goes_on_over_an_old_node_object_that_cannot_be_deleted(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.run(120)
    frozen(cluster, "delete")
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=1200)
    again = cluster.claim()
    cluster.until("ready", lambda: cluster.phase(again) == "ready", within=600)
    assert any(WORDS in said.message for said in cluster.reported if said.reason == "NodeDeleteRefused")


def test_a_shutdown_that_is_called_off_says_when_its_cordon_cannot_be_lifted(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable)
    frozen(cluster)
    again = cluster.create_manual_claim("again")
    cluster.run(30)
    assert any(WORDS in said.message for said in cluster.reported if said.reason == "UncordonRefused")
    assert not [key for key in cluster.slot().metadata.annotations if key == names.ANNOTATION_LOCK] or (
        cluster.slot().metadata.annotations[names.ANNOTATION_LOCK] == "scale-up"
    )
    cluster.plane.server.faults.clear()
    cluster.until("ready", lambda: cluster.phase(again) == "ready", within=400)
    assert not cluster.node().spec.unschedulable
    assert cluster.commands() == ["on"]


def test_a_slot_in_its_owners_hands_leaves_although_its_node_cannot_be_uncordoned(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable)
    frozen(cluster)
    body = {"metadata": {"name": "m", "namespace": "lab"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.client.delete(Node, "m", "lab")
    cluster.until("the slot is gone", lambda: cluster.slot() is None, within=600)
    assert any(WORDS in said.message for said in cluster.reported if said.reason == "UncordonRefused")
