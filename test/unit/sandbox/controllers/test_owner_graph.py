from kube_sandbox.controllers.owner_graph import OwnerGraph


def obj(uid, *owners, deleting=False, finalizers=(), blocking=False):
    references = [
        {"apiVersion": "v1", "kind": "ConfigMap", "name": owner, "uid": owner, "blockOwnerDeletion": blocking}
        for owner in owners
    ]
    meta = {"name": uid, "namespace": "n", "uid": uid, "ownerReferences": references, "finalizers": list(finalizers)}
    if deleting:
        meta["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta}


def uids(entries):
    return {entry.identity.uid for entry in entries}


def test_new_dependent_is_enqueued_once():
    graph = OwnerGraph()
    assert graph.put(obj("kid", "owner")) == {"kid"}
    assert graph.put(obj("kid", "owner")) == set()


def test_object_without_owners_is_not_enqueued():
    assert OwnerGraph().put(obj("alone")) == set()


def test_removing_owner_enqueues_all_dependents():
    graph = OwnerGraph()
    graph.put(obj("owner"))
    graph.put(obj("a", "owner"))
    graph.put(obj("b", "owner", "other"))
    assert graph.remove("owner") == {"a", "b"}


def test_dependent_can_be_added_before_its_owner():
    graph = OwnerGraph()
    graph.put(obj("kid", "owner"))
    graph.put(obj("owner"))
    assert uids(graph.dependents("owner")) == {"kid"}


def test_removed_owner_reference_is_dropped_from_graph():
    graph = OwnerGraph()
    graph.put(obj("kid", "one", "two"))
    assert graph.put(obj("kid", "two")) == {"kid"}
    assert graph.dependents("one") == []


def test_removing_dependent_enqueues_owner_in_foreground_deletion():
    graph = OwnerGraph()
    graph.put(obj("owner", deleting=True, finalizers=["foregroundDeletion"]))
    graph.put(obj("kid", "owner", blocking=True))
    assert uids(graph.blocking_dependents("owner")) == {"kid"}
    assert graph.remove("kid") == {"owner"}
    assert graph.blocking_dependents("owner") == []


def test_dependent_without_block_owner_deletion_does_not_block():
    graph = OwnerGraph()
    graph.put(obj("kid", "owner"))
    assert graph.blocking_dependents("owner") == []


def test_removing_unknown_object_enqueues_nothing():
    assert OwnerGraph().remove("nobody") == set()


def test_removed_object_leaves_no_graph_entries():
    graph = OwnerGraph()
    graph.put(obj("kid", "owner"))
    graph.remove("kid")
    assert len(graph) == 0
    assert graph.dependents("owner") == []
