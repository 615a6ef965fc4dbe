"""Tests for the object store: revisions, snapshots, the bounded change log and persistence."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_sandbox.apiserver.store import ExpiredRevisionError, Key, Store, Watcher
from kube_sandbox.apiserver.store.journal import Journal, JournalError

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


@pytest.mark.exhaustive
@given(commands, commands)
def test_restart_preserves_objects_revisions_and_history(tmp_path_factory, before, after):
    folder = tmp_path_factory.mktemp("journal")
    state, revision, history = {}, 1, {}
    for script in (before, after):
        store = Store()
        journal = Journal(folder)
        store.listeners.append(journal.append)
        journal.load(store)
        assert (values_by_name(store.collection("things").items()), store.revision) == (state, revision)
        for old, old_state in history.items():
            if old >= store.oldest_revision:
                assert values_by_name(store.snapshot("things", old)) == old_state
        history = run_commands_from(store, script, state)
        state, revision = history[store.revision], store.revision
        journal.close()


def run_commands_from(store, script, state):
    history = {store.revision: state}
    for command, name, value in script:
        if command == "put":
            put(store, name, value)
            state = {**state, name: value}
        elif name in state:
            store.delete("things", Key("ns", name))
            state = {key: item for key, item in state.items() if key != name}
        history[store.revision] = state
    return history


def test_truncated_last_journal_line_is_discarded(tmp_path):
    journal, store = Journal(tmp_path), Store()
    store.listeners.append(journal.append)
    journal.load(store)
    put(store, "a", 1)
    put(store, "b", 2)
    journal.close()
    path = tmp_path / "journal.jsonl"
    path.write_bytes(path.read_bytes()[:-10])
    again, reread = Store(), Journal(tmp_path)
    reread.load(again)
    reread.close()
    assert values_by_name(again.collection("things").items()) == {"a": 1}


def test_corrupt_journal_line_is_reported_with_line_number(tmp_path):
    journal, store = Journal(tmp_path), Store()
    store.listeners.append(journal.append)
    journal.load(store)
    put(store, "a", 1)
    journal.close()
    path = tmp_path / "journal.jsonl"
    path.write_bytes(b"nonsense\n" + path.read_bytes())
    again = Journal(tmp_path)
    with pytest.raises(JournalError, match="line 1"):
        again.load(Store())
    again.close()


def test_journal_directory_is_locked_while_open(tmp_path):
    first = Journal(tmp_path)
    with pytest.raises(JournalError, match="in use by another process"):
        Journal(tmp_path)
    first.close()
    Journal(tmp_path).close()


def test_large_journal_is_compacted_without_data_loss(tmp_path):
    journal, store = Journal(tmp_path, limit=2_000), Store()
    store.listeners.append(journal.append)
    journal.load(store)
    for value in range(200):
        put(store, "ab"[value % 2], value)
    assert (tmp_path / "journal.jsonl").stat().st_size < 4_000
    journal.close()
    again, reread = Store(), Journal(tmp_path)
    reread.load(again)
    reread.close()
    assert (values_by_name(again.collection("things").items()), again.revision) == (
        {"a": 198, "b": 199},
        store.revision,
    )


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
