"""Tests for the object store: revisions, snapshots, the bounded change log and persistence."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_sandbox.apiserver.store import ExpiredRevisionError, Key, Store, Watcher

NAMES = "abcde"


def body(name, value):
    return {"kind": "Thing", "apiVersion": "v1", "metadata": {"name": name, "uid": f"u-{name}"}, "value": value}


def put(store, name, value=0):
    return store.put("things", Key("ns", name), body(name, value))


def values_by_name(states):
    return {stored.key.name: stored.load()["value"] for stored in states}


commands = st.lists(
    st.tuples(st.sampled_from(["put", "delete"]), st.sampled_from(NAMES), st.integers(0, 9)), max_size=40
)


def run_commands(store, script):
    """Run the commands on an empty store and return the expected state at each revision."""
    history = {store.revision: {}}
    state = {}
    for command, name, value in script:
        if command == "put":
            put(store, name, value)
            state = {**state, name: value}
        elif name in state:
            store.delete("things", Key("ns", name))
            state = {key: item for key, item in state.items() if key != name}
        history[store.revision] = state
    return history


@pytest.mark.exhaustive
@given(commands)
def test_snapshot_returns_state_at_its_revision(script):
    store = Store()
    for revision, state in run_commands(store, script).items():
        assert values_by_name(store.snapshot("things", revision)) == state


@pytest.mark.exhaustive
@given(commands, st.integers(1, 10))
def test_bounded_log_rejects_expired_revisions_and_serves_newer_ones(script, size):
    store = Store(log_size=size)
    for revision, state in run_commands(store, script).items():
        if revision < store.oldest_revision:
            with pytest.raises(ExpiredRevisionError):
                store.snapshot("things", revision)
        else:
            assert values_by_name(store.snapshot("things", revision)) == state


@pytest.mark.exhaustive
@given(commands, st.data())
def test_replaying_changes_on_old_snapshot_gives_current_state(script, data):
    store = Store()
    history = run_commands(store, script)
    start = data.draw(st.sampled_from(sorted(history)))
    state = dict(history[start])
    for change in store.changes_since("things", start):
        if change.type == "DELETED":
            del state[change.stored.key.name]
        else:
            assert (change.type == "ADDED") == (change.stored.key.name not in state)
            state[change.stored.key.name] = change.stored.load()["value"]
    assert state == values_by_name(store.collection("things").items())


def test_slow_watcher_is_marked_as_overflowed():
    store, watcher = Store(), Watcher(limit=3)
    store.watch("things", watcher)
    for value in range(5):
        put(store, "a", value)
    assert watcher.overflowed
    assert len(watcher.take()) == 3


def test_mutating_object_after_put_does_not_change_store():
    store = Store()
    given_body = body("a", [1])
    store.put("things", Key("ns", "a"), given_body)
    given_body["value"].append(2)
    assert store.collection("things").get(Key("ns", "a")).load()["value"] == [1]
