"""One oversized or failing object affects only itself."""

import pytest

from homelab_api.core import CoreNode, CSINode, PersistentVolume
from homelab_api.v2alpha1 import NodeReclaim, ReclaimPhase
from homelab_autoscaler.monitoring import energy
from homelab_autoscaler.monitoring.fleet import FleetCollector, FleetSnapshot
from homelab_autoscaler.provider.state import pool as provider_pool
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.views import pool as pool_view
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults

NAMES = [f"a.example/name-{number}" for number in range(8000)]
PINNING_TERM = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [*NAMES, "node-m"]}]}
OVERSIZED_STORAGE = {
    "volume": (PersistentVolume, {"nodeAffinity": {"required": {"nodeSelectorTerms": [PINNING_TERM]}}}),
    "driver": (CSINode, {"drivers": [{"name": "local.example", "nodeID": "m", "topologyKeys": NAMES}]}),
}


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "spec"), OVERSIZED_STORAGE.values(), ids=OVERSIZED_STORAGE)
def test_node_is_kept_if_its_storage_cannot_be_read(cluster, kind, spec):
    cluster.add_machine(boot_seconds=3.0)
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.create_json(kind, {"metadata": {"name": "node-m"}, "spec": spec}, None)
    cluster.delete_claim(claim)
    cluster.until("the claim is gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(60)
    assert (cluster.power(), cluster.node().name) == ("off", "node-m")
    assert "more than 512 KiB" in cluster.condition(cluster.slot(), "NodeKept").message


@pytest.mark.exhaustive
def test_unreadable_reclaim_still_blocks_the_power_off(cluster):
    cluster.add_machine(boot_seconds=3.0)
    cluster.claim_and_wait_until_ready()
    body = {"metadata": {"name": "m", "finalizers": NAMES[:2000]}, "spec": {"slotRef": {"name": "m"}}}
    assert cluster.client.create_json(NodeReclaim, body, "lab").unreadable_reason
    cluster.run(300)
    assert (cluster.slot().status.phase, cluster.commands()) == ("reclaimed", ["on"])


@pytest.mark.exhaustive
def test_machine_with_an_unreadable_node_can_be_reclaimed(cluster):
    cluster.add_machine(boot_seconds=3.0)
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("work")
    labels = MergePatch({"metadata": {"labels": dict.fromkeys(NAMES, "")}})
    assert cluster.client.patch(CoreNode, "node-m", None, labels).unreadable_reason
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    cluster.until("the pod is gone", lambda: "work" not in [pod.name for pod in cluster.pods()], within=10)
    assert cluster.commands() == ["on"]


def test_claim_that_is_too_large_to_update_is_reported_and_does_not_block_a_reclaim(cluster):
    cluster.add_machine(boot_seconds=3.0)
    claim = cluster.claim_and_wait_until_ready()
    too_large = 500, b'{"kind":"Status","status":"Failure","message":"etcdserver: request is too large","code":500}'
    cluster.intercept_requests(lambda method, target: too_large if method == "PATCH" and claim.name in target else None)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m").status.phase is ReclaimPhase.HELD, within=10)
    cluster.until("reported", lambda: cluster.condition(cluster.slot(), "RequestDenied"), within=120)
    assert "too large" in cluster.condition(cluster.slot(), "RequestDenied").message
    assert cluster.commands() == ["on"]


def test_error_for_one_object_leaves_the_others_in_all_reports(cluster, monkeypatch):
    def fail_for_broken(module, function, name_in):
        original = getattr(module, function)

        def failing(*arguments, **options):
            if name_in(*arguments) == "broken":
                raise RecursionError
            return original(*arguments, **options)

        monkeypatch.setattr(module, function, failing)

    cluster.apply_group("broken")
    cluster.add_machine("broken")
    cluster.add_machine()
    cluster.run(60)
    fail_for_broken(provider_pool, "build_view", lambda _index, group, *_: group.name)
    fail_for_broken(pool_view, "machine_report", lambda machine, *_: machine.slot.name)
    fail_for_broken(energy, "energy_counters", lambda slot, *_: slot.name)
    snapshot = read_pool_snapshot(cluster.client, "lab", cluster.clock)

    assert [view.id for view in cluster.provider()[0].views()] == ["pool"]

    report = pool_view.PoolReporter(cluster.settings, ScheduleStateCache()).report(snapshot)
    assert [machine.name for machine in report.machines] == ["m"]
    assert ("broken", "UnreadableObject") in [(problem.name, problem.condition) for problem in report.problems]

    fleet = FleetSnapshot(snapshot.groups, snapshot.slots, leader_period=(snapshot.at, snapshot.at))
    families = {family.name: family for family in FleetCollector(lambda: fleet).collect()}
    assert [sample.labels["slot"] for sample in families["homelab_autoscaler_slot_on_seconds"].samples] == ["m"]
