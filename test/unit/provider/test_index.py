import pytest

from homelab_api.v2alpha1 import Group, NodeClaim
from homelab_autoscaler.provider.index import PoolIndex
from homelab_autoscaler.provider.known import Key, Progress

SLOT = Key("pool", "w1")


def test_an_older_watch_event_does_not_undo_what_a_write_put_in(claim_of, slot_of):
    index = PoolIndex()
    slot = slot_of("w1")
    index.put(claim_of(slot, uid="u", phase="ready", version="20"), confirmed=False)
    index.put(claim_of(slot, uid="u", phase="booting", version="10"))
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["ready"]


def test_a_newer_event_replaces_what_a_write_put_in(claim_of, slot_of):
    index = PoolIndex()
    slot = slot_of("w1")
    index.put(claim_of(slot, uid="u", phase="booting", version="9"), confirmed=False)
    index.put(claim_of(slot, uid="u", phase="ready", version="10"))
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["ready"]


def test_late_events_of_a_claim_that_we_saw_go_do_not_bring_it_back(claim_of, slot_of):
    index = PoolIndex()
    claim = claim_of(slot_of("w1"), uid="u", version="10")
    index.put(claim, confirmed=False)
    index.remove(claim, confirmed=False)
    index.put(claim)
    assert index.claims_of(SLOT) == []
    index.remove(claim)
    assert index.claims_of(SLOT) == []


def test_a_claim_of_the_same_name_replaces_its_predecessor(claim_of, slot_of):
    index = PoolIndex()
    slot = slot_of("w1")
    old = claim_of(slot, uid="old", version="10")
    index.put(old)
    index.put(claim_of(slot, uid="new", version="11"))
    index.remove(old)
    assert [claim.uid for claim in index.claims_of(SLOT)] == ["new"]


def test_an_uncached_list_takes_out_what_it_lacks_and_keeps_what_is_newer(claim_of, slot_of):
    index = PoolIndex()
    slot, other = slot_of("w1"), slot_of("w2")
    index.put(claim_of(slot, name="a", uid="a", version="10"))
    index.put(claim_of(other, name="b", uid="b", version="30"), confirmed=False)
    index.replace(NodeClaim, "pool", [], "20")
    assert index.claims_of(SLOT) == []
    assert [claim.uid for claim in index.claims_of(Key("pool", "w2"))] == ["b"]


def test_a_list_of_one_namespace_leaves_others_alone(claim_of, slot_of):
    index = PoolIndex()
    foreign = slot_of("w1", namespace="attic")
    index.put(claim_of(foreign, uid="f", version="10"))
    index.replace(NodeClaim, "pool", [], "20")
    assert [claim.uid for claim in index.claims_of(Key("attic", "w1"))] == ["f"]


def test_an_object_is_known_by_its_uid_and_version_alone(claim_of, slot_of):
    index = PoolIndex()
    held = claim_of(slot_of("w1"), name="a", uid="u", version="10")
    index.put(held)

    def known(**changes):
        metadata = {"namespace": "pool", "name": "a", "uid": "u", "resourceVersion": "10"}
        return index.known(NodeClaim, {**metadata, **changes})

    assert known() is held
    strangers = [
        {"uid": "v"},
        {"resourceVersion": "11"},
        {"resourceVersion": "9"},
        {"name": "b"},
        {"namespace": "attic"},
    ]
    assert [known(**changes) for changes in strangers] == [None] * len(strangers)


def test_versions_that_are_no_numbers_count_as_newer(claim_of, slot_of):
    index = PoolIndex()
    slot = slot_of("w1")
    index.put(claim_of(slot, uid="u", phase="booting", version="xyz"))
    index.put(claim_of(slot, uid="u", phase="ready", version="abc"))
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["ready"]


def test_what_we_wrote_is_unconfirmed_until_a_watch_shows_it(claim_of, slot_of):
    index = PoolIndex()
    claim = claim_of(slot_of("w1"), uid="u", version="10")
    index.put(claim, confirmed=False)
    assert list(index.claims.unconfirmed) == ["u"]
    index.put(claim)
    assert index.claims.unconfirmed == {}


def test_a_claim_that_moves_to_another_slot_name_is_found_there_only(claim_of, slot_of):
    index = PoolIndex()
    index.put(claim_of(slot_of("w1"), uid="a", name="c", version="1"))
    index.put(claim_of(slot_of("w2"), uid="b", name="c", version="2"))
    assert index.claims_of(SLOT) == []
    assert [claim.uid for claim in index.claims_of(Key("pool", "w2"))] == ["b"]


def test_a_job_is_related_to_its_slot_by_what_it_says_itself_and_not_by_label_or_owner(job_of, slot_of):
    index = PoolIndex()
    job = job_of(slot_of("w1"), "startup")
    said = {"HOMELAB_OPERATION": "startup", "HOMELAB_SLOT": "w1", "HOMELAB_SLOT_UID": "u"}
    env = [{"name": name, "value": value} for name, value in said.items()]
    bare = job.metadata.model_copy(update={"labels": {}, "owner_references": []})
    spec = job.spec.model_copy(update={"template": {"spec": {"containers": [{"env": env}]}}})
    index.put(job.model_copy(update={"metadata": bare, "spec": spec}))
    assert [found.name for found in index.jobs_of(SLOT)] == ["job"]


@pytest.mark.requirement("FIELD-77")
def test_a_claim_whose_end_was_heard_does_not_come_back_by_a_late_answer(claim_of, slot_of):
    index = PoolIndex()
    claim = claim_of(slot_of("w1"), uid="u", version="10")
    index.put(claim)
    index.remove(claim)
    index.put(claim, confirmed=False)
    assert index.claims_of(SLOT) == []
    index.put(claim_of(slot_of("w2"), uid="other", version="12"))
    index.put(claim, confirmed=False)
    assert index.claims_of(SLOT) == []


def test_a_list_that_is_answered_late_brings_nothing_back(claim_of, slot_of):
    index = PoolIndex()
    claim = claim_of(slot_of("w1"), uid="u", version="10")
    index.put(claim)
    index.remove(claim)
    index.replace(NodeClaim, "pool", [claim], "11")
    assert index.claims_of(SLOT) == []


def test_an_end_that_is_told_late_under_a_name_that_was_given_again_takes_nothing_out(claim_of, slot_of):
    index = PoolIndex()
    slot = slot_of("w1")
    index.put(claim_of(slot, uid="new", version="12"), confirmed=False)
    index.remove(claim_of(slot, uid="old", version="10"), confirmed=False)
    assert [claim.uid for claim in index.claims_of(SLOT)] == ["new"]


def test_nothing_of_the_past_is_kept_however_many_claims_come_and_go(claim_of, slot_of):
    index = PoolIndex()
    slot = slot_of("w1")
    for number in range(3000):
        claim = claim_of(slot, name=f"c{number}", uid=f"u{number}", version=str(2 * number + 1))
        heard_first = number % 3
        if heard_first == 0:
            index.put(claim)
            index.remove(claim)
        index.put(claim, confirmed=False)
        if heard_first == 1:
            index.put(claim)
        index.remove(claim, confirmed=False)
        if heard_first == 2:
            index.put(claim)
        index.remove(claim)
        assert index.claims.beside == 0
    assert index.claims_of(SLOT) == []


def test_what_a_silent_watch_leaves_to_be_remembered_has_a_bound(claim_of, slot_of):
    index = PoolIndex()
    slot = slot_of("w1")
    for number in range(5000):
        claim = claim_of(slot, name=f"c{number}", uid=f"u{number}", version=str(number + 1))
        index.put(claim, confirmed=False)
        index.remove(claim, confirmed=False)
    assert index.claims.beside <= 4096


def test_a_claim_of_ours_that_the_watch_has_passed_without_a_word_is_gone(claim_of, slot_of):
    index = PoolIndex()
    heard = ["9"]
    index.follow(NodeClaim, lambda: Progress(heard[0]))
    index.put(claim_of(slot_of("w1"), uid="u", version="10"), confirmed=False)
    assert len(index.claims_of(SLOT)) == 1
    heard[0] = "10"
    index.settle()
    assert index.claims_of(SLOT) == []


def test_a_server_that_went_back_takes_with_it_what_our_calls_had_shown(claim_of, slot_of):
    index = PoolIndex()
    heard = [Progress("50")]
    index.follow(NodeClaim, lambda: heard[0])
    slot = slot_of("w1")
    index.put(claim_of(slot, uid="u", phase="booting", version="50"))
    index.put(claim_of(slot, uid="u", phase="ready", version="60"), confirmed=False)
    index.put(claim_of(slot, uid="u", phase="pending", version="20"))
    heard[0] = Progress("20", rewinds=1)
    index.settle()
    assert [claim.phase for claim in index.claims_of(SLOT)] == ["pending"]


def test_groups_that_are_gone_leave_nothing_behind(world):
    for number in range(50):
        group = world.group(f"g{number}")
        revision = world.index.revision(Key("pool", group.name))
        assert world.pool.view(group.name).revision == revision
        world.store.erase(group)
        world.pool.refresh()
        assert world.index.revision(Key("pool", group.name)) == 0
        world.group(f"g{number}")
        assert world.index.revision(Key("pool", group.name)) > revision
        world.store.erase(world.store.get(Group, group.name, "pool"))
