"""Fake API server, caches, clock and leader Lease for one state of the search.

A reconcile can be paused after any API call and resumed in a different state. A paused reconcile is stored as its cache
view and the responses it received. To resume, it is replayed with those responses at their original times. The
controllers are deterministic, so this reproduces the same execution.
"""

from __future__ import annotations

import re
from datetime import timedelta

from homelab_api import names
from homelab_autoscaler.lifecycle import snapshot_readers
from homelab_autoscaler.lifecycle.power_status import probes
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    ConflictError,
    InvalidError,
    JsonPatch,
    MergePatch,
    NotFoundError,
    PatchTestError,
)
from homelab_autoscaler.runtime.client.patch import merge
from slotmodel.object_store import KINDS, NOW, TICK, store, timestamp_ago

NAMESPACE = "lab"
SLOT = "s"
NODE = "n"


class ApiCall:
    """One API call of a reconcile.

    Attributes:
        verb, kind, name: Describe the call in reports.
        effect: (before, after) if it changed an object, else None.
        answer: A `Stored`, a tuple of them, None or an exception.
    """

    __slots__ = ("answer", "effect", "kind", "name", "verb")

    def __init__(self, verb, kind, name, effect, answer):
        self.verb, self.kind, self.name, self.effect, self.answer = verb, kind, name, effect, answer

    def __str__(self):
        failed = f" -> {type(self.answer).__name__}" if isinstance(self.answer, Exception) else ""
        verb = self.verb if isinstance(self.verb, str) else f"patch {_summary(self.verb)}"
        return f"{verb} {self.kind}/{self.name}{failed}"


class ReconcileContext:
    """The environment of the current reconcile. Records its calls and the inputs it reads."""

    def __init__(self):
        self.begin((), {})

    def begin(self, world, facts, *, view=None, past=(), age=0):
        """Prepare for a new reconcile.

        Args:
            world: The objects in the API server.
            facts: Other inputs: "generation" (Lease transitions), "memory" (of heartbeats), "open" (schedule window),
                "uids" (not to be reused) and "late" (pods do not terminate in time).
            view: The objects in the caches, if the reconcile began in an earlier state.
            past: The calls to replay, with their responses and ages.
            age: Ticks since the reconcile began.
        """
        self.world = {entry.key: entry for entry in world}
        self.view = {entry.key: entry for entry in (world if view is None else view)}
        self.facts = facts
        self.calls = []
        self.past = past
        self.age = self.begun = age
        self.monitoring = False
        self.looked = {}
        self._fresh = view is None

    def fact(self, about):
        """Return an input and record that it was read."""
        self.looked[about] = True
        return self.facts[about]

    def cached(self, kind):
        """Return the cached objects. Record the read unless the view is from an earlier state."""
        if self._fresh:
            self.looked[kind] = True
        return self.view

    def call(self, verb, kind, name, act):
        index = len(self.calls)
        if index < len(self.past):
            (asked, answer), self.age = self.past[index]
            if asked != (kind, name):
                raise AssertionError(f"replay diverged: {asked} became {(kind, name)}")
            self.calls.append(ApiCall(verb, kind, name, None, answer))
            if isinstance(answer, Exception):
                raise answer
            return answer
        self.age = 0
        self.looked[kind] = True
        try:
            effect, answer = act()
        except (NotFoundError, ConflictError, InvalidError, AlreadyExistsError) as error:
            self.calls.append(ApiCall(verb, kind, name, None, error))
            raise
        self.calls.append(ApiCall(verb, kind, name, effect, answer))
        return answer

    def late(self):
        """Return whether evicted pods fail to terminate in time. Recorded and replayed like an API call."""
        return self.call("follow", "late", "*", lambda: (None, self.facts["late"]))

    def put(self, before, after):
        """Commit a change to one object. None means that the object does not exist."""
        if after is None:
            del self.world[before.key]
        else:
            self.world[after.key] = after
        return (before, after)


class ModelClock:
    """The clock of a reconcile. It shows earlier times during a replay."""

    def __init__(self, stage):
        self._stage = stage

    def now(self):
        return NOW - timedelta(seconds=TICK * self._stage.age)

    def monotonic(self):
        return -float(TICK * self._stage.age)

    def wait(self, condition, timeout):
        return False

    def sleep(self, seconds, stop=None):
        return False


class ModelLeadership:
    """Leader election as this process sees it."""

    since, vacant_since = NOW, None

    def __init__(self, stage):
        self._stage = stage

    @property
    def identity(self):
        return f"m{self.transitions}"

    @property
    def transitions(self):
        return self._stage.fact("generation")

    @property
    def lease_uid(self):
        return "lease"

    def is_leader(self):
        return True


class ModelLister:
    """The cache for one kind."""

    def __init__(self, stage, kind):
        self._stage = stage
        self._kind = kind

    def get(self, name, namespace=None):
        found = self._stage.cached(self._kind).get((self._kind, name))
        return found.model if found else None

    def list(self, namespace=None):
        return [entry.model for key, entry in sorted(self._stage.cached(self._kind).items()) if key[0] == self._kind]

    def index_values(self, index):
        return [slot.spec.kubernetes_node_name for slot in self.list()]

    def by_index(self, index, value):
        """Ignore `value`, because the model has only one slot and one pool.

        The index of power status probes is empty, because no decision depends on them.
        """
        found = self.list() if index != probes.INDEX_PROBE_SLOT else []
        return [job for job in found if snapshot_readers.slot_of_job(job)] if self._kind == "Job" else found


class ModelCache:
    def __init__(self, stage):
        self._stage = stage

    def informer(self, kind, **options):
        return None

    def on_failure(self, observer):
        del observer

    def lister(self, kind):
        return ModelLister(self._stage, _kind(kind))


class Items:
    def __init__(self, items):
        self.items = items


def _kind(model):
    return model.__name__


class ModelClient:
    """A fake client with optimistic locking, UIDs, finalizers, merge patches and JSON patches."""

    def __init__(self, stage):
        self._stage = stage

    def get(self, kind, name, namespace=None):
        def act():
            if kind.__name__ == "Lease":
                return None, self._lease(name)
            found = self._stage.world.get((_kind(kind), name))
            if found is None:
                raise NotFoundError(name, status=404)
            return None, found

        return self._stage.call("get", _kind(kind), name, act).model

    def _lease(self, name):
        self._stage.looked["CoreNode"] = True
        node = self._stage.world.get(("CoreNode", name))
        if node is None:
            raise NotFoundError(name, status=404)
        return _LEASE

    def list(self, kind, namespace=None, *, label_selector=None, field_selector=None):
        def act():
            found = [entry for key, entry in sorted(self._stage.world.items()) if key[0] == _kind(kind)]
            if field_selector is not None and field_selector.startswith("spec.nodeName="):
                found = []  # Workload pods are not modelled.
            if label_selector:
                found = [
                    entry for entry in found if _matches_selector(entry.body["metadata"]["labels"], label_selector)
                ]
            return None, tuple(found)

        return Items([entry.model for entry in self._stage.call("list", _kind(kind), "*", act)])

    def on_answer(self, observer):
        del observer

    before_request = on_write = on_answer

    def create_json(self, kind, body, namespace, *, dry_run=False):
        if dry_run:
            return None  # The model has no admission control, so a dry run always succeeds.
        name = body["metadata"]["name"]

        def act():
            if (_kind(kind), name) in self._stage.world:
                raise AlreadyExistsError(name, status=409)
            metadata = {
                **body["metadata"],
                "uid": self._uid(name),
                "resourceVersion": "1",
                "creationTimestamp": timestamp_ago(),
            }
            after = store(_kind(kind), {**body, "metadata": metadata})
            return self._stage.put(None, after), after

        return self._stage.call("create", _kind(kind), name, act).model

    def create(self, obj):
        return self.create_json(type(obj), obj.to_json(), obj.namespace)

    def _uid(self, name):
        taken = self._stage.fact("uids")
        return next(uid for uid in (f"{name}~{n}" for n in range(99)) if uid not in taken)

    def patch(self, kind, name, namespace, patch, *, subresource=None):
        def act():
            before = self._stage.world.get((_kind(kind), name))
            if before is None:
                raise NotFoundError(name, status=404)
            body = _merged(before, patch) if isinstance(patch, MergePatch) else _json_patched(before, patch)
            return self._replace(before, body)

        return self._stage.call(patch, _kind(kind), name, act).model

    def patch_status(self, current, status, *, resource_version=None):
        if merge(current.to_json().get("status", {}), status) == current.to_json().get("status", {}):
            return current
        body = {"status": status}
        if resource_version is not None:
            body["metadata"] = {"resourceVersion": resource_version}
        return self.patch(
            type(current), current.name, current.metadata.namespace, MergePatch(body), subresource="status"
        )

    def _replace(self, before, body):
        if "generation" in body["metadata"] and body["spec"] != before.body["spec"]:
            body = {**body, "metadata": {**body["metadata"], "generation": body["metadata"]["generation"] + 1}}
        after = store(before.kind, body)
        if after is before:
            return None, before
        after = after.at_version(before.version + 1)
        metadata = after.body["metadata"]
        if "deletionTimestamp" in metadata and not metadata.get("finalizers"):
            return self._stage.put(before, None), after
        return self._stage.put(before, after), after

    def delete(
        self, kind, name, namespace=None, *, uid=None, resource_version=None, propagation=None, grace_period=None
    ):
        def act():
            before = self._stage.world.get((_kind(kind), name))
            if before is None:
                raise NotFoundError(name, status=404)
            metadata = before.body["metadata"]
            if uid is not None and uid != metadata["uid"]:
                raise ConflictError(name, status=409)
            if resource_version is not None and resource_version != metadata["resourceVersion"]:
                raise ConflictError(name, status=409)
            lingers = metadata.get("finalizers") or (before.kind == "Pod" and grace_period != 0)
            if not lingers:
                return self._stage.put(before, None), None
            if "deletionTimestamp" in metadata:
                return None, None
            marked = {**before.body, "metadata": {**metadata, "deletionTimestamp": timestamp_ago()}}
            after = store(before.kind, marked).at_version(before.version + 1)
            return self._stage.put(before, after), None

        self._stage.call("delete", _kind(kind), name, act)

    def evict(self, pod, *, grace_period=None):
        raise AssertionError("no pods to evict in this model")


_LEASE = store(
    "Lease",
    {"metadata": {"name": NODE, "namespace": names.NODE_LEASE_NAMESPACE, "uid": "lease", "resourceVersion": "1"}},
)


def _matches_selector(labels, selector):
    """Return whether the labels match. Only `k=v` and `k in (v,v)` are supported."""
    return all(
        labels.get(key) in (values.split(",") if values else [value]) for key, value, values in _TERM.findall(selector)
    )


_TERM = re.compile(r"([^\s,=()]+)(?:=([^,]*)| in \(([^)]*)\))")


def _merged(before, patch):
    wanted = patch.body.get("metadata", {})
    metadata = before.body["metadata"]
    for field in ("resourceVersion", "uid"):
        if wanted.get(field) is not None and wanted[field] != metadata.get(field):
            raise ConflictError(f"{before.name}: {field}", status=409)
    return merge(before.body, patch.body)


def _json_patched(before, patch):
    body = copy_json(before.body)
    for operation in patch.body:
        *path, last = [part.replace("~1", "/").replace("~0", "~") for part in operation["path"].split("/")[1:]]
        parent = body
        for part in path:
            parent = parent.get(part, {})
        match operation["op"]:
            case "test":
                if parent.get(last) != operation["value"]:
                    raise PatchTestError(operation["path"], status=422)
            case "add":
                parent[last] = operation["value"]
            case "replace":
                if last not in parent:
                    raise PatchTestError(operation["path"], status=422)
                parent[last] = operation["value"]
            case "remove":
                if last not in parent:
                    raise PatchTestError(operation["path"], status=422)
                del parent[last]
    return body


def copy_json(body):
    """Return a deep copy of a JSON value."""
    if isinstance(body, dict):
        return {key: copy_json(value) for key, value in body.items()}
    if isinstance(body, list):
        return [copy_json(value) for value in body]
    return body


def _summary(patch):
    if isinstance(patch, JsonPatch):
        return "/".join(
            sorted({op["path"].rpartition("/")[2].rpartition("~1")[2] for op in patch.body if op["op"] != "test"})
        )
    parts = []
    for field, value in patch.body.items():
        if field == "metadata":
            parts += [key for key in value if key not in ("resourceVersion", "uid")]
        elif field == "status":
            parts.append(f"phase={value['phase']}" if "phase" in value else "status")
        else:
            parts.append(field)
    return "+".join(parts)


__all__ = [
    "KINDS",
    "NAMESPACE",
    "NODE",
    "SLOT",
    "ApiCall",
    "ModelCache",
    "ModelClient",
    "ModelClock",
    "ReconcileContext",
]
