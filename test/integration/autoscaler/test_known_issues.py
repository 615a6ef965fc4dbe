"""Regression tests based on public Cluster Autoscaler bug reports that could affect this provider."""

import threading

import pytest
from memory_store import Fault
from provider_harness import serve

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime.errors import TransportError
from homelab_simulation.autoscaler.options import Generation
from homelab_simulation.autoscaler.provider_client import CallError, fake_node


@pytest.mark.exhaustive
def test_options_never_have_zero_provision_time(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group(slots=1, scaleDownUtilizationThreshold="0.7")
    assert env.cloud.group_options("lab").provision_time == env.options.times.max_node_provision_time
    env.pod()
    env.until(env.running)
    assert env.journal("UnregisteredRemoved") == []


@pytest.mark.parametrize("generation", [Generation.V1_35, Generation.V1_36])
def test_options_are_unimplemented_unless_group_sets_some(env, generation):
    env.restart_autoscaler(generation=generation)
    env.group(slots=1)
    assert env.cloud.group_options("lab").startup_time > 0
    assert {call.code for call in env.calls("NodeGroupGetOptions")} == {"UNIMPLEMENTED"}


@pytest.mark.exhaustive
@pytest.mark.parametrize("generation", [Generation.V1_35, Generation.V1_36])
@pytest.mark.parametrize("spec", [{}, {"scaleDownUnneededTime": "5m"}], ids=["flags", "options"])
def test_options_make_newer_autoscalers_replace_a_starting_node(env, generation, spec):
    # In these versions the startup time is 0 whenever a provider returns options. Otherwise the flag applies.
    env.restart_autoscaler(generation=generation)
    env.group(slots=3, **spec)
    env.not_ready.update({"lab-0"})
    env.pod()
    env.tick(loops=8)
    assert len(env.requested_slots()) == (2 if spec else 1)


@pytest.mark.parametrize("generation", [Generation.V1_33, Generation.V1_34])
def test_older_autoscalers_accept_every_option(env, generation):
    env.restart_autoscaler(generation=generation)
    for field, value in {
        "scaleDownUnneededTime": "1m",
        "scaleDownUnreadyTime": "1m",
        "maxNodeProvisionTime": "20m",
        "zeroOrMaxNodeScaling": False,
    }.items():
        env.group(field.lower(), **{field: value})
        assert env.cloud.group_options(field.lower()).provision_time > 0


def test_unmanaged_node_gets_group_with_empty_id(env):
    env.group(slots=1)
    request = pb.NodeGroupForNodeRequest(node=pb.ExternalGrpcNode(name="laptop"))
    answer = env.cloud._stub.NodeGroupForNode(request, timeout=5)
    assert answer.HasField("nodeGroup")
    assert answer.nodeGroup.id == ""


@pytest.mark.exhaustive
@pytest.mark.parametrize("generation", [Generation.V1_33, Generation.V1_34, Generation.V1_35])
def test_machine_failing_during_scale_down_keeps_its_group(env, generation):
    env.restart_autoscaler(generation=generation)
    env.group(slots=1)
    name = env.pod()
    env.until(env.running)
    del env.cluster.pods_by_name[name]
    env.until(lambda: env.journal("ScaleDownStarted"))
    (claim,) = env.claims()
    env.store.change(claim, {"status": {"phase": "failed", "reason": "MachineGone"}})
    env.tick(loops=3)  # The autoscaler would raise CrashError here if the node lost its group.
    assert env.journal("NodeDeleted")


@pytest.mark.slow
def test_provider_id_is_never_reformatted(env):
    env.group(slots=1)
    env.provider_ids["lab-0"] = "azure:////Three/or/Four//slashes"
    env.pod()
    env.until(env.running)
    env.tick(loops=8)
    assert [i.id for i in env.cloud.instances("lab")] == ["azure:////Three/or/Four//slashes"]


@pytest.mark.exhaustive
def test_scale_down_removes_only_the_named_machine(env):
    env.group(slots=3)
    pods = [env.pod() for _ in range(3)]
    env.until(lambda: len(env.running()) == 3)
    slot = env.cluster.pods_by_name[pods[1]]["spec"]["nodeName"]
    del env.cluster.pods_by_name[pods[1]]
    env.until(lambda: len(env.requested_slots()) == 2)
    assert slot not in env.requested_slots()
    assert sorted(env.running()) == sorted([pods[0], pods[2]])


@pytest.mark.slow
def test_failed_startups_cause_no_lasting_size_mismatch(env):
    env.group(slots=4)
    env.broken.add("lab-1")
    env.never_registers.add("lab-2")
    for _ in range(3):
        env.pod()
    env.tick(60, loops=40)
    env.cluster.pods_by_name.clear()
    env.tick(60, loops=20)
    assert env.journal("SizeFixed") == []
    assert env.journal("SizeNotFixed") == []
    assert env.cloud.target_size("lab") == 0


def test_oversized_decrease_keeps_running_machines(env):
    env.group(slots=3)
    for _ in range(2):
        env.pod()
    env.until(lambda: len(env.running()) == 2)
    env.never_registers.add("lab-2")
    env.cloud.increase("lab", 1)
    env.work()
    env.cloud.decrease("lab", -3)
    assert env.cloud.target_size("lab") == 2
    with pytest.raises(CallError, match="FAILED_PRECONDITION"):
        env.cloud.decrease("lab", -1)
    assert env.cloud.target_size("lab") == 2


@pytest.mark.exhaustive
@pytest.mark.parametrize("generation", [Generation.V1_33, Generation.V1_34, Generation.V1_35])
def test_broken_group_does_not_block_pending_pods(env, generation):
    env.restart_autoscaler(generation=generation)
    env.group("a", slots=1, template={"capacity": {"cpu": "3", "memory": "2Gi"}})
    env.group("b", slots=1)
    env.broken.add("a-0")
    env.off_time = 3600.0
    env.pod()
    env.until(lambda: "b-0" in env.requested_slots())
    env.until(env.running)


def test_restarted_autoscaler_never_exceeds_max_size(env):
    env.group(slots=5, maxSize=1)
    env.pod()
    env.boot_time = 600.0
    for _ in range(4):
        env.restart_autoscaler()
        env.tick(loops=2)
    assert len(env.claims()) == 1


@pytest.mark.exhaustive
def test_target_size_drops_on_delete_nodes_before_node_is_removed(env):
    env.group(slots=1)
    name = env.pod()
    env.until(env.running)
    del env.cluster.pods_by_name[name]
    env.until(lambda: env.journal("ScaleDownStarted"))
    assert env.cloud.target_size("lab") == 1
    env.until(lambda: env.journal("NodeDeleted"))
    assert env.cloud.target_size("lab") == 0
    env.until(lambda: not env.ready_nodes())


@pytest.mark.slow
def test_deleting_machine_stays_deleting_after_autoscaler_restart(env):
    env.group(slots=2)
    env.off_time = 600.0
    name = env.pod()
    env.until(env.running)
    del env.cluster.pods_by_name[name]
    env.until(lambda: env.journal("NodeDeleted"))
    env.restart_autoscaler()
    env.tick()
    instances = env.cloud.instances("lab")
    assert [instance.deleting for instance in instances] == [True]
    assert env.cloud.target_size("lab") == 0


def test_unclaimed_nodes_belong_to_no_group(env):
    env.group(slots=2)
    for number in range(2):
        env.node(f"lab-{number}", ready="Unknown", labels={names.LABEL_GROUP: "lab"})
    env.tick()
    assert env.autoscaler.snapshot.group_of_node == {}


@pytest.mark.exhaustive
def test_every_group_has_a_template(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group("empty", template=None)
    env.group("bad", slots=1, template={"capacity": {"cpu": "16 cores"}})
    for group in ("empty", "bad"):
        assert env.cloud.template(group)["status"]["allocatable"]["pods"] == "110"


def test_template_has_the_labels_of_real_nodes(env):
    env.group(nodeLabels={"tier": "gold"}, template={"labels": {"zone": "attic"}, "capacity": {"cpu": "4"}})
    env.slot("a", nodeLabels={"disk": "ssd"})
    labels = env.cloud.template("lab")["metadata"]["labels"]
    assert {"tier": "gold", "zone": "attic", "disk": "ssd", names.LABEL_GROUP: "lab"}.items() <= labels.items()


def test_deleting_group_is_listed_while_it_has_instances(env):
    env.group(slots=1)
    env.cloud.increase("lab", 1)
    group = env.store.get(Group, "lab", "pool")
    env.store.change(group, {"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}})
    env.cloud.refresh()
    assert [known.id for known in env.cloud.groups()] == ["lab"]
    (instance,) = env.cloud.instances("lab")
    assert env.cloud.group_of(fake_node(instance.id, "create-error")).id == "lab"


def test_create_errors_are_cleaned_up_at_min_size(env):
    env.group(slots=2, minSize=2)
    env.broken.add("lab-0")
    env.cloud.increase("lab", 2)
    env.work()
    env.clock.step(120)
    env.work()
    env.tick(loops=2)
    assert env.journal("CreateErrorNotCleaned") == []
    assert all(instance.error is None for instance in env.cloud.instances("lab"))


def test_increase_returns_while_claims_are_still_pending(env):
    env.group(slots=3)
    env.cloud.increase("lab", 3)
    assert {claim.phase for claim in env.claims()} == {"pending"}


def test_parallel_duplicate_deletions_lower_target_once(env):
    env.group(slots=2)
    for _ in range(2):
        env.pod()
    env.until(lambda: len(env.running()) == 2)
    node = next(n for n in env.cluster.nodes() if n["metadata"]["name"] == "lab-0")
    threads = [threading.Thread(target=env.cloud.delete, args=("lab", [node])) for _ in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(20)
    assert env.cloud.target_size("lab") == 1


@pytest.mark.exhaustive
def test_restarted_machine_is_not_cordoned(env):
    env.group(slots=1)
    for _ in range(2):
        name = env.pod()
        env.until(env.running)
        assert not env.store.get(CoreNode, "lab-0").spec.unschedulable
        del env.cluster.pods_by_name[name]
        env.until(lambda: not env.ready_nodes())


def test_gpu_label_is_empty_without_gpu_capacity(env):
    env.group(slots=1, nodeLabels={"accelerator": "maybe"})
    assert env.cloud.gpu_label() == ""


@pytest.mark.slow
def test_failed_node_deletion_is_retried(env):
    env.group(slots=1)
    name = env.pod()
    env.until(env.running)
    del env.cluster.pods_by_name[name]
    env.until(lambda: env.journal("ScaleDownStarted"))
    env.store.faults.append(Fault(TransportError("refused"), verb="list", kind=NodeClaim, times=1))
    env.tick()
    (failed,) = env.journal("ScaleDownFailed")
    assert "UNAVAILABLE" in failed.text
    env.until(lambda: env.journal("NodeDeleted"))


def test_racing_providers_never_claim_a_slot_twice(env, clock):
    env.group(slots=4)
    with serve(env.store, clock=clock) as second, second.stub() as stub:
        outcomes = []

        def request_increase(client):
            try:
                client.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=2), timeout=10)
                outcomes.append(True)
            except Exception:  # noqa: BLE001 - either request may lose the race
                outcomes.append(False)

        threads = [threading.Thread(target=request_increase, args=(client,)) for client in (env.cloud._stub, stub)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(20)
    slots = [claim.slot_name for claim in env.claims() if claim.active]
    assert len(slots) == len(set(slots)) == 2 * sum(outcomes)
    assert any(outcomes)
    assert len(env.store.all(Node)) == 4
