"""A manager that only watches says what it would do, and touches no machine, node or Job. On virtual time."""

from dataclasses import replace

import pytest
from virtual.cluster import VirtualCluster
from virtual.queries import job_commands

from homelab_api import names
from homelab_api.v2alpha1 import Group, GroupCondition, NodeReclaim
from homelab_autoscaler.provider.state.pool import PoolState
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults
TOUCHED = ("/nodes/node-", "/jobs", "/pods", "/eviction", "/configmaps")


@pytest.fixture
def cluster():
    """With an operator that only watches."""
    with VirtualCluster() as running:
        watch(running)
        yield running


def watch(cluster):
    cluster.kill()
    cluster.assembly = replace(cluster.assembly, dry_run=True)
    cluster.start()


def act(cluster):
    cluster.kill()
    cluster.assembly = replace(cluster.assembly, dry_run=False)
    cluster.start()


def would(cluster, obj):
    found = cluster.condition(obj, "Waiting")
    return found.message if found is not None and found.reason == "OnlyWatching" else ""


def touched(cluster):
    """What the operator wrote beyond reports and claims."""
    return [write for write in cluster.operator.client.transport.writes if any(part in write for part in TOUCHED)]


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-14", "FREEZE-15")
def test_a_claim_waits_with_what_would_be_done_and_is_served_by_the_first_manager_that_acts(cluster):
    cluster.machine()
    claim = cluster.claim()
    window = claim.spec.deadline_at - cluster.time.now()
    cluster.run(2000)
    assert cluster.phase(claim) == "pending"
    text = f"would switch machine m on for claim {claim.name}"
    assert would(cluster, cluster.slot()).startswith(text)
    assert would(cluster, cluster.refetch(claim)).startswith(text)
    assert cluster.reasons("m").count("WouldSwitch") == 1
    assert cluster.condition(cluster.get(Group, "pool"), GroupCondition.FROZEN).reason == "OnlyWatching"
    assert touched(cluster) == []
    act(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=window.total_seconds())
    assert cluster.refetch(claim).status.attempt == 1
    assert job_commands(cluster) == ["on"]
    assert cluster.condition(cluster.get(Group, "pool"), GroupCondition.FROZEN) is None


@pytest.mark.requirement("FREEZE-16")
@pytest.mark.parametrize(
    ("adopts", "text"),
    [
        (False, "would drain node node-m and switch machine m off: no claim names its slot"),
        (True, "would take machine m"),
    ],
)
def test_machines_that_run_when_it_comes_are_left_as_they_are(cluster, adopts, text):
    cluster.group(adoptRunningMachines=adopts)
    cluster.machine(on=True)
    cluster.pod("app")
    cluster.run(900)
    assert would(cluster, cluster.slot()).startswith(text)
    assert cluster.power() == "up"
    assert not cluster.node().spec.unschedulable
    assert names.LABEL_NODE not in cluster.node().metadata.labels
    assert cluster.claims() == []
    assert touched(cluster) == []
    kept = [cluster.slot().metadata.finalizers, cluster.get(Group, "pool").metadata.finalizers]
    assert kept == [[], []], "whoever takes it away again finds nothing that waits for it"


@pytest.mark.requirement("FREEZE-17")
def test_a_withdrawn_claim_keeps_its_machine_until_a_manager_acts(cluster):
    act(cluster)
    cluster.machine()
    claim = cluster.ready()
    watch(cluster)
    cluster.delete_claim(claim)
    cluster.run(900)
    assert would(cluster, cluster.slot()).endswith(
        f"switch machine m off: claim {claim.name} is withdrawn; this manager only watches (--observe)"
    )
    assert cluster.power() == "up"
    assert touched(cluster) == []
    act(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=600)


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-17")
@pytest.mark.parametrize("seconds", [0.5, 20, 70])
def test_a_boot_that_it_finds_under_way_is_neither_failed_nor_carried_on(cluster, seconds):
    act(cluster)
    cluster.machine()
    claim = cluster.claim()
    cluster.run(seconds)
    watch(cluster)
    before = cluster.phase(claim)
    cluster.run(2000)
    assert cluster.phase(claim) == before
    assert touched(cluster) == []
    act(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=900)
    assert job_commands(cluster) == ["on"]


def test_an_owner_who_asks_is_told_what_would_be_done(cluster):
    cluster.machine(on=True, slot={"killIfCommands": ["game"]})
    body = {"metadata": {"name": "m", "namespace": "lab"}, "spec": {"slotRef": {"name": "m"}, "reason": "game"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.run(60)
    assert would(cluster, cluster.slot()).startswith("would clear machine m for its owner")
    assert touched(cluster) == []


@pytest.mark.requirement("FREEZE-18")
def test_the_autoscaler_may_ask_and_take_its_request_back_and_is_kept_from_draining(cluster):
    act(cluster)
    cluster.group(minSize=0)
    for name in ("m", "n"):
        cluster.machine(name)
    cluster.ready("m")
    watch(cluster)
    assert cluster.increase(1)
    cluster.run(1)
    pool, scaler = cluster.provider()
    view = PoolState(pool.index, cluster.operator.clock, cluster.settings, "lab", dry_run=True).view("pool")
    assert (view.min_size, view.target, view.max_size) == (1, 2, 2), "one request more than there are machines"
    scaler.decrease("pool", -1)
    cluster.run(1)
    assert [claim.slot_name for claim in cluster.claims()] == ["m"]


def test_a_freeze_beside_it_changes_nothing(cluster):
    cluster.machine()
    claim = cluster.claim()
    metadata = {"annotations": {names.ANNOTATION_FREEZE: "nonsense"}}
    cluster.client.patch(Group, "pool", "lab", MergePatch({"metadata": metadata}))
    cluster.run(60)
    assert would(cluster, cluster.refetch(claim)).startswith("would switch machine m on")
