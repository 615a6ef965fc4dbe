"""Taints and provider IDs that Kubernetes, cloud controllers and CNI plugins set on a Ready node."""

import pytest
from virtual.third_parties import UNINITIALIZED_TAINT, CloudController

from homelab_autoscaler.provider.state.pool import NodeRef


def usable_condition(cluster, machine="m"):
    return next(entry for entry in cluster.slot(machine).status.conditions if entry.type == "Usable")


@pytest.mark.exhaustive
@pytest.mark.parametrize("started_by", ["boot", "adopted"])
def test_uninitialized_node_becomes_ready_after_cloud_controller_sets_provider_id(cluster, started_by):
    cluster.apply_group(adoptRunningMachines=started_by == "adopted")
    cloud = CloudController(cluster, after=40)
    cluster.add_machine(taints=(UNINITIALIZED_TAINT,), on=started_by != "boot")
    if started_by == "boot":
        claim = cluster.create_claim()
    else:
        cluster.until("adopted", cluster.claims)
        (claim,) = cluster.claims()
    provider_ids = set()

    def record_id_until_ready():
        node = cluster.node()
        if node is not None and any(taint.key == UNINITIALIZED_TAINT["key"] for taint in node.spec.taints):
            provider_ids.add(node.spec.provider_id)
            assert cluster.phase(claim) != "ready"
        return cluster.phase(claim) == "ready"

    cluster.until("ready", record_id_until_ready)
    assert provider_ids == {""}
    assert cloud.errors == []
    assert cluster.node().spec.provider_id == "cloud://zone-a/node-m"
    cluster.run(60)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == (["on"] if started_by == "boot" else [])


@pytest.mark.exhaustive
def test_provider_uses_claim_id_until_node_has_provider_id_then_accepts_both(cluster):
    CloudController(cluster, after=60)
    cluster.add_machine(taints=(UNINITIALIZED_TAINT,))
    assert cluster.increase_size()
    cluster.until("the node registers", cluster.node)
    (claim,) = cluster.claims()
    claim_provider_id = f"homelab://lab/m/{claim.uid}"
    cluster.run(15)
    pool, _ = cluster.provider()
    assert [instance.id for instance in pool.view("pool").instances] == [claim_provider_id]
    assert pool.group_of(NodeRef("node-m", "")).id == "pool"
    assert pool.group_of(NodeRef(claim_provider_id, claim_provider_id)).id == "pool"
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    pool, scaler = cluster.provider()
    assert [instance.id for instance in pool.view("pool").instances] == ["cloud://zone-a/node-m"]
    for name, provider_id in (
        ("node-m", "cloud://zone-a/node-m"),
        ("node-m", ""),
        (claim_provider_id, claim_provider_id),
    ):
        assert pool.group_of(NodeRef(name, provider_id)).id == "pool"
    ended = scaler.delete("pool", [NodeRef("node-m", "cloud://zone-a/node-m")])
    assert [entry.uid for entry in ended] == [claim.uid]
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_startup_waits_while_node_network_is_unavailable(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.until("Node registered", cluster.node)
    cluster.set_node_condition("NetworkUnavailable", "True")
    cluster.until("Ready", lambda: cluster.node() and cluster.node().condition("Ready").status == "True")
    cluster.run(60)
    assert cluster.phase(claim) == "booting"
    assert usable_condition(cluster).reason == "NodeUnusable"
    assert "network-unavailable:NoSchedule" in usable_condition(cluster).message
    cluster.set_node_condition("NetworkUnavailable", "False")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=5)
    assert cluster.slot().status.phase == "ready"


@pytest.mark.exhaustive
def test_network_loss_on_ready_node_is_reported_without_power_command(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_node_condition("NetworkUnavailable", "True")
    cluster.run(5)
    assert cluster.slot().status.phase == "booting"
    assert "network-unavailable" in usable_condition(cluster).message
    cluster.run(900)
    assert cluster.phase(claim) == "ready"
    cluster.set_node_condition("NetworkUnavailable", "False")
    cluster.run(5)
    assert cluster.slot().status.phase == "ready"
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_new_node_with_disk_pressure_becomes_ready(cluster):
    key = "example.com/starting"
    cluster.apply_group(nodeReadinessTaints=[{"key": key, "effect": "NoExecute"}])
    starting = {"key": key, "effect": "NoExecute"}
    cluster.add_machine(startup_taints=[starting], startup_taints_clear=30.0)
    claim = cluster.create_claim()
    cluster.until("Node registered", cluster.node)
    cluster.simulated_machine("m").kubelet.agent.pressures = frozenset({"DiskPressure"})
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
    assert "node.kubernetes.io/disk-pressure" in {taint.key for taint in cluster.node().spec.taints}


@pytest.mark.exhaustive
@pytest.mark.parametrize("effect", ["NoSchedule", "NoExecute"])
def test_pool_waits_for_cilium_taint_with_either_effect_by_default(cluster, effect):
    taint = {"key": "node.cilium.io/agent-not-ready", "value": "true", "effect": effect}
    cluster.add_machine(startup_taints=[taint], startup_taints_clear=50.0)
    claim = cluster.create_claim()
    cluster.until("Ready", lambda: cluster.node() and cluster.node().condition("Ready").status == "True")
    cluster.run(40)
    assert cluster.phase(claim) == "booting"
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
