import pytest

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.provider.state.pool import PoolState


def sizes(env):
    """Return (minimum, target, maximum) for each node group."""
    return {view.id: (view.min_size, view.target, view.max_size) for view in env.pool.views()}


def test_max_size_counts_only_claimed_and_free_slots(env):
    env.group("a", minSize=1, maxSize=5)
    env.group("b")
    first, *_ = env.slots(3, "a")
    env.claim(first, phase="ready")
    env.slot("free", "b")
    env.reclaim(env.slot("reclaimed", "b"))
    assert sizes(env) == {"a": (1, 1, 3), "b": (0, 0, 1)}


def test_max_size_is_capped_by_the_group_spec(env):
    env.group("a", maxSize=2)
    env.slots(3, "a")
    assert sizes(env) == {"a": (0, 0, 2)}


def test_min_size_is_capped_at_max_size(env):
    env.group("a", minSize=3)
    env.slots(1, "a")
    assert sizes(env) == {"a": (1, 0, 1)}


def test_claim_counts_for_the_current_group_of_its_slot(env):
    env.group("a")
    env.group("b")
    slot = env.slot("w1", "a")
    env.claim(slot, phase="ready")
    env.store.change(slot, {"metadata": {"labels": {"infra.homecluster.dev/group": "b"}}})
    assert {name: target for name, (_, target, _) in sizes(env).items()} == {"a": 0, "b": 1}


def test_labels_and_owner_references_of_claims_are_ignored(env):
    env.group("a")
    env.group("b")
    slot = env.slot("w1", "a")
    claim = env.claim(slot)
    env.store.change(claim, {"metadata": {"labels": {"infra.homecluster.dev/group": "b"}, "ownerReferences": None}})
    assert {name: target for name, (_, target, _) in sizes(env).items()} == {"a": 1, "b": 0}


def test_deleting_group_is_listed_without_free_slots_while_it_has_instances(env):
    group = env.group("a")
    first, _ = env.slots(2, "a")
    claim = env.claim(first, phase="ready")
    env.store.change(group, {"metadata": {"deletionTimestamp": "2026-03-04T12:00:00Z"}})
    assert sizes(env) == {"a": (0, 1, 1)}
    env.store.erase(claim)
    assert sizes(env) == {}


def test_node_readiness_does_not_change_the_target(env):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase="ready")
    assert env.target() == 1, "without any node"
    for ready in ("True", "False", "Unknown"):
        env.node("lab-0", ready=ready)
        assert env.target() == 1


def test_slot_status_does_not_change_the_sizes(env):
    env.group()
    (slot,) = env.slots(1)
    before = sizes(env)
    for phase in ("off", "pending", "booting", "ready", "draining", "reclaimed"):
        env.store.change(slot, {"status": {"phase": phase, "powerState": "on"}})
        assert sizes(env) == before


def test_finished_and_deleting_claims_are_not_in_the_target(env):
    env.group()
    first, second, third = env.slots(3)
    env.claim(first, phase="completed", committed=False)
    env.claim(second, phase="failed", reason="MachineGone")
    env.claim(third, phase="ready", deleting=True)
    assert env.target() == 0


def test_claim_without_a_phase_is_in_the_target(env):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase=None)
    assert env.target() == 1
    assert len(env.instances()) == 1


def test_group_ids_include_the_namespace_when_all_namespaces_are_served(env, clock, settings):
    env.group()
    env.slots(1)
    env.store.put(Group.from_json({"metadata": {"name": "lab", "namespace": "attic"}, "spec": {}}))
    env.store.put(env.build_slot("old", "lab", namespace="attic"))
    pool = PoolState(env.store, env.cache, clock, settings, None)
    assert [view.id for view in pool.views()] == ["attic/lab", "pool/lab"]
    assert [slot.name for slot in pool.view("attic/lab").slots] == ["old"]


def test_unknown_group_returns_not_found(env):
    with pytest.raises(CallError) as caught:
        env.pool.view("nowhere")
    assert caught.value.code is ErrorCode.NOT_FOUND


def test_debug_text_lists_free_and_unavailable_slots(env):
    env.group()
    env.node(env.slot("a").name)
    env.slot("b")
    text = env.pool.view("lab").describe()
    assert text.startswith("2 slots, 0 requested, 1 free; not free: a: ")


def test_two_claims_of_one_slot_count_as_one_machine(env):
    env.group("a")
    slot = env.slot("w1", "a")
    env.claim(slot, phase="booting")
    env.claim(slot, name="by-hand")
    assert sizes(env) == {"a": (0, 1, 1)}
