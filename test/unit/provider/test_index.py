import pytest

from homelab_api.v2alpha1 import Group, NodeClaim
from homelab_autoscaler.provider.state.index import PoolIndex
from homelab_autoscaler.provider.state.store import ObjectKey, WatchPosition

SLOT = ObjectKey("pool", "w1")


def test_older_watch_event_does_not_overwrite_a_write_response(make_claim, make_slot):
    index = PoolIndex()
    slot = make_slot("w1")
    index.put(make_claim(slot, uid="u", phase="ready", version="20"), from_watch=False)
    index.put(make_claim(slot, uid="u", phase="booting", version="10"))
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["ready"]


def test_newer_watch_event_overwrites_a_write_response(make_claim, make_slot):
    index = PoolIndex()
    slot = make_slot("w1")
    index.put(make_claim(slot, uid="u", phase="booting", version="9"), from_watch=False)
    index.put(make_claim(slot, uid="u", phase="ready", version="10"))
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["ready"]


def test_late_watch_event_does_not_restore_a_deleted_claim(make_claim, make_slot):
    index = PoolIndex()
    claim = make_claim(make_slot("w1"), uid="u", version="10")
    index.put(claim, from_watch=False)
    index.remove(claim, from_watch=False)
    index.put(claim)
    assert index.claims_of(SLOT) == []
    index.remove(claim)
    assert index.claims_of(SLOT) == []


def test_claim_with_the_same_name_replaces_its_predecessor(make_claim, make_slot):
    index = PoolIndex()
    slot = make_slot("w1")
    old = make_claim(slot, uid="old", version="10")
    index.put(old)
    index.put(make_claim(slot, uid="new", version="11"))
    index.remove(old)
    assert [claim.uid for claim in index.claims_of(SLOT)] == ["new"]


def test_uncached_list_removes_missing_objects_unless_they_are_newer(make_claim, make_slot):
    index = PoolIndex()
    slot, other = make_slot("w1"), make_slot("w2")
    index.put(make_claim(slot, name="a", uid="a", version="10"))
    index.put(make_claim(other, name="b", uid="b", version="30"), from_watch=False)
    index.replace(NodeClaim, "pool", [], "20")
    assert index.claims_of(SLOT) == []
    assert [claim.uid for claim in index.claims_of(ObjectKey("pool", "w2"))] == ["b"]


def test_list_of_one_namespace_does_not_affect_others(make_claim, make_slot):
    index = PoolIndex()
    foreign = make_slot("w1", namespace="attic")
    index.put(make_claim(foreign, uid="f", version="10"))
    index.replace(NodeClaim, "pool", [], "20")
    assert [claim.uid for claim in index.claims_of(ObjectKey("attic", "w1"))] == ["f"]


def test_indexed_object_is_reused_only_for_the_same_uid_and_version(make_claim, make_slot):
    index = PoolIndex()
    indexed = make_claim(make_slot("w1"), name="a", uid="u", version="10")
    index.put(indexed)

    def known(**changes):
        metadata = {"namespace": "pool", "name": "a", "uid": "u", "resourceVersion": "10"}
        return index.get_if_unchanged(NodeClaim, {**metadata, **changes})

    assert known() is indexed
    mismatches = [
        {"uid": "v"},
        {"resourceVersion": "11"},
        {"resourceVersion": "9"},
        {"name": "b"},
        {"namespace": "attic"},
    ]
    assert [known(**changes) for changes in mismatches] == [None] * len(mismatches)


def test_non_numeric_resource_version_counts_as_newer(make_claim, make_slot):
    index = PoolIndex()
    slot = make_slot("w1")
    index.put(make_claim(slot, uid="u", phase="booting", version="xyz"))
    index.put(make_claim(slot, uid="u", phase="ready", version="abc"))
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["ready"]


def test_written_object_is_unconfirmed_until_its_watch_event(make_claim, make_slot):
    index = PoolIndex()
    claim = make_claim(make_slot("w1"), uid="u", version="10")
    index.put(claim, from_watch=False)
    assert list(index.claims.unconfirmed) == ["u"]
    index.put(claim)
    assert index.claims.unconfirmed == {}


def test_claim_recreated_for_another_slot_is_indexed_only_there(make_claim, make_slot):
    index = PoolIndex()
    index.put(make_claim(make_slot("w1"), uid="a", name="c", version="1"))
    index.put(make_claim(make_slot("w2"), uid="b", name="c", version="2"))
    assert index.claims_of(SLOT) == []
    assert [claim.uid for claim in index.claims_of(ObjectKey("pool", "w2"))] == ["b"]


def test_job_is_indexed_by_its_environment_variables_not_labels_or_owners(make_job, make_slot):
    index = PoolIndex()
    job = make_job(make_slot("w1"), "startup")
    variables = {"HOMELAB_JOB_TYPE": "startup", "HOMELAB_SLOT": "w1", "HOMELAB_SLOT_UID": "u"}
    env = [{"name": name, "value": value} for name, value in variables.items()]
    bare = job.metadata.model_copy(update={"labels": {}, "owner_references": []})
    spec = job.spec.model_copy(update={"template": {"spec": {"containers": [{"env": env}]}}})
    index.put(job.model_copy(update={"metadata": bare, "spec": spec}))
    assert [found.name for found in index.jobs_of(SLOT)] == ["job"]


def test_late_response_does_not_restore_a_deleted_claim(make_claim, make_slot):
    index = PoolIndex()
    claim = make_claim(make_slot("w1"), uid="u", version="10")
    index.put(claim)
    index.remove(claim)
    index.put(claim, from_watch=False)
    assert index.claims_of(SLOT) == []
    index.put(make_claim(make_slot("w2"), uid="other", version="12"))
    index.put(claim, from_watch=False)
    assert index.claims_of(SLOT) == []


def test_late_list_response_does_not_restore_a_deleted_claim(make_claim, make_slot):
    index = PoolIndex()
    claim = make_claim(make_slot("w1"), uid="u", version="10")
    index.put(claim)
    index.remove(claim)
    index.replace(NodeClaim, "pool", [claim], "11")
    assert index.claims_of(SLOT) == []


def test_late_deletion_does_not_remove_a_newer_claim_with_the_same_name(make_claim, make_slot):
    index = PoolIndex()
    slot = make_slot("w1")
    index.put(make_claim(slot, uid="new", version="12"), from_watch=False)
    index.remove(make_claim(slot, uid="old", version="10"), from_watch=False)
    assert [claim.uid for claim in index.claims_of(SLOT)] == ["new"]


@pytest.mark.slow
def test_overlay_is_empty_after_each_claim_is_created_and_deleted(make_claim, make_slot):
    """No API response stays in the index, whether the watch events arrive before, between or after them."""
    index = PoolIndex()
    slot = make_slot("w1")
    for number in range(3000):
        claim = make_claim(slot, name=f"c{number}", uid=f"u{number}", version=str(2 * number + 1))
        ordering = number % 3
        if ordering == 0:
            index.put(claim)
            index.remove(claim)
        index.put(claim, from_watch=False)
        if ordering == 1:
            index.put(claim)
        index.remove(claim, from_watch=False)
        if ordering == 2:
            index.put(claim)
        index.remove(claim)
        assert index.claims.overlay_size == 0
    assert index.claims_of(SLOT) == []


def test_overlay_size_is_bounded_while_the_watch_is_stalled(make_claim, make_slot):
    index = PoolIndex()
    slot = make_slot("w1")
    for number in range(5000):
        claim = make_claim(slot, name=f"c{number}", uid=f"u{number}", version=str(number + 1))
        index.put(claim, from_watch=False)
        index.remove(claim, from_watch=False)
    assert index.claims.overlay_size <= 4096


def test_written_claim_is_dropped_when_the_watch_passes_it_without_an_event(make_claim, make_slot):
    index = PoolIndex()
    position = ["9"]
    index.set_watch_position_source(NodeClaim, lambda: WatchPosition(position[0]))
    index.put(make_claim(make_slot("w1"), uid="u", version="10"), from_watch=False)
    assert len(index.claims_of(SLOT)) == 1
    position[0] = "10"
    index.prune_overlay()
    assert index.claims_of(SLOT) == []


def test_overlay_is_dropped_when_the_api_server_is_rolled_back(make_claim, make_slot):
    index = PoolIndex()
    position = [WatchPosition("50")]
    index.set_watch_position_source(NodeClaim, lambda: position[0])
    slot = make_slot("w1")
    index.put(make_claim(slot, uid="u", phase="booting", version="50"))
    index.put(make_claim(slot, uid="u", phase="ready", version="60"), from_watch=False)
    index.put(make_claim(slot, uid="u", phase="pending", version="20"))
    position[0] = WatchPosition("20", rewinds=1)
    index.prune_overlay()
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["pending"]


def test_write_after_an_earlier_rollback_stays_visible(make_claim, make_slot):
    index = PoolIndex()
    index.set_watch_position_source(NodeClaim, lambda: WatchPosition("20", rewinds=1))
    index.put(make_claim(make_slot("w1"), uid="u", phase="pending", version="21"), from_watch=False)
    index.prune_overlay()
    assert [claim.uid for claim in index.claims_of(SLOT)] == ["u"]


def test_deleted_group_leaves_no_revision_behind(env):
    for number in range(50):
        group = env.group(f"g{number}")
        revision = env.index.revision(ObjectKey("pool", group.name))
        assert env.pool.view(group.name).revision == revision
        env.store.erase(group)
        env.pool.refresh()
        assert env.index.revision(ObjectKey("pool", group.name)) == 0
        env.group(f"g{number}")
        assert env.index.revision(ObjectKey("pool", group.name)) > revision
        env.store.erase(env.store.get(Group, group.name, "pool"))
