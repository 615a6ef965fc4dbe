"""Fake API server, caches, clock and leader Lease for one state of the search.

A reconcile can be paused after any API call and resumed in a different state. A paused reconcile is stored as its cache
view and the responses it received. To resume, it is replayed with those responses at their original times. The
controllers are deterministic, so this reproduces the same execution.
"""

from __future__ import annotations

import re
from datetime import timedelta

from homelab_api import names
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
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
    TooManyRequestsError,
)
from homelab_autoscaler.runtime.client.patch import merge
from slotmodel.object_store import NOW, TICK, store, timestamp_ago

NAMESPACE = "lab"
SLOT = "s"
NODE = "n"
WORKLOAD = "Workload"
"""The kind under which a user's pod is stored."""
UPS_READING = "ups-reading"
"""The Group annotation in which the model keeps what the UPS reports."""


class ApiCall:
    """One API call of a reconcile.

    Attributes:
        verb, kind, name: Describe the call in reports.
        effect: (before, after) if it changed an object, else None.
        response: A `Stored`, a tuple of them, None or an exception.
    """

    __slots__ = ("effect", "kind", "name", "response", "verb")

    def __init__(self, verb, kind, name, effect, response):
        self.verb, self.kind, self.name, self.effect, self.response = verb, kind, name, effect, response

    def __str__(self):
        failed = f" -> {type(self.response).__name__}" if isinstance(self.response, Exception) else ""
        verb = self.verb if isinstance(self.verb, str) else f"patch {_summary(self.verb)}"
        return f"{verb} {self.kind}/{self.name}{failed}"


class ReconcileContext:
    """The environment of the current reconcile. Records its calls and the inputs it reads."""

    def __init__(self):
        self.begin((), {})

    def begin(self, objects, inputs, *, view=None, past_calls=(), age=0):
        """Prepare for a new reconcile.

        Args:
            objects: The objects in the API server.
            inputs: Other inputs: "generation" (Lease transitions), "memory" (of heartbeats),
                "open" (schedule window), "uids" (not to be reused) and "late" (pods do not terminate in time).
            view: The objects in the caches, if the reconcile began in an earlier state.
            past_calls: The calls to replay, with their responses and ages.
            age: Ticks since the reconcile began.
        """
        self.objects = {entry.key: entry for entry in objects}
        self.view = {entry.key: entry for entry in (objects if view is None else view)}
        self.inputs = inputs
        self.calls = []
        self.past_calls = past_calls
        self.age = self.start_age = age
        self.monitoring = False
        self.inputs_read = {}
        self._is_cache_current = view is None

    def read_input(self, input_name):
        """Return an input and record that it was read."""
        self.inputs_read[input_name] = True
        return self.inputs[input_name]

    def cached(self, kind):
        """Return the cached objects. Record the read unless the view is from an earlier state."""
        if self._is_cache_current:
            self.inputs_read[kind] = True
        return self.view

    def call(self, verb, kind, name, act):
        """Replay the next past call, or else run `act`, which returns (effect, response). See `ApiCall`."""
        index = len(self.calls)
        if index < len(self.past_calls):
            target, response, self.age = self.past_calls[index]
            if target != (kind, name):
                raise AssertionError(f"replay diverged: {target} became {(kind, name)}")
            self.calls.append(ApiCall(verb, kind, name, None, response))
            if isinstance(response, Exception):
                raise response
            return response
        self.age = 0
        self.inputs_read[kind] = True
        try:
            effect, response = act()
        except (NotFoundError, ConflictError, InvalidError, AlreadyExistsError, TooManyRequestsError) as error:
            self.calls.append(ApiCall(verb, kind, name, None, error))
            raise
        self.calls.append(ApiCall(verb, kind, name, effect, response))
        return response

    def are_pods_late(self):
        """Return whether evicted pods fail to terminate in time. Recorded and replayed like an API call."""
        return self.call("follow", "late", "*", lambda: (None, self.inputs["late"]))

    def put(self, before, after):
        """Commit a change to one object. None means that the object does not exist."""
        if after is None:
            del self.objects[before.key]
        else:
            self.objects[after.key] = after
        return (before, after)


class ModelClock:
    """The clock of a reconcile. It shows earlier times during a replay."""

    def __init__(self, context):
        self._context = context

    def now(self):
        return NOW - timedelta(seconds=TICK * self._context.age)

    def monotonic(self):
        return -float(TICK * self._context.age)

    def wait(self, condition, timeout):
        return False

    def sleep(self, seconds, stop=None):
        return False


class ModelLeadership:
    """Leader election as this process sees it."""

    since = NOW
    vacant_since = None

    def __init__(self, context):
        self._context = context

    @property
    def identity(self):
        return f"m{self.transitions}"

    @property
    def transitions(self):
        return self._context.read_input("generation")

    @property
    def lease_uid(self):
        return "lease"

    def is_leader(self):
        return True


class ModelLister:
    """The cache for one kind."""

    def __init__(self, context, kind):
        self._context = context
        self._kind = kind

    def get(self, name, namespace=None):
        found = self._context.cached(self._kind).get((self._kind, name))
        return found.model if found else None

    def list(self, namespace=None):
        return [entry.model for key, entry in sorted(self._context.cached(self._kind).items()) if key[0] == self._kind]

    def index_values(self, index):
        return [slot.spec.kubernetes_node_name for slot in self.list()]

    def by_index(self, index, value):
        """Ignore `value`, because the model has only one slot and one pool.

        The index of power status probes is empty, because no decision depends on them.
        """
        if index == probes.INDEX_PROBE_SLOT:
            return []
        if self._kind == "Job":
            return [job for job in self.list() if snapshot_readers.slot_of_job(job)]
        return self.list()


class ModelCache:
    def __init__(self, context):
        self._context = context

    def informer(self, kind, **options):
        return None

    def add_error_observer(self, observer):
        del observer

    def lister(self, kind):
        return ModelLister(self._context, _kind(kind))


class Items:
    def __init__(self, items):
        self.items = items


def _kind(model):
    return model.__name__


class ModelClient:
    """A fake client with optimistic locking, UIDs, finalizers, merge patches and JSON patches."""

    def __init__(self, context):
        self._context = context

    def get(self, kind, name, namespace=None):
        def act():
            if kind.__name__ == "Lease":
                return None, self._lease(name)
            found = self._context.objects.get((_kind(kind), name))
            if found is None:
                raise NotFoundError(name, status=404)
            return None, found

        return self._context.call("get", _kind(kind), name, act).model

    def _lease(self, name):
        self._context.inputs_read["CoreNode"] = True
        node = self._context.objects.get(("CoreNode", name))
        if node is None:
            raise NotFoundError(name, status=404)
        return _LEASE

    def list_bounded(self, kind, field_selector, **_):
        return self.list(kind, field_selector=field_selector)

    def list(self, kind, namespace=None, *, label_selector=None, field_selector=None):
        stored_kind = WORKLOAD if (field_selector or "").startswith("spec.nodeName=") else _kind(kind)

        def act():
            found = [entry for key, entry in sorted(self._context.objects.items()) if key[0] == stored_kind]
            if label_selector:
                found = [
                    entry for entry in found if _matches_selector(entry.body["metadata"]["labels"], label_selector)
                ]
            return None, tuple(found)

        listed = self._context.call("list", stored_kind, "*", act)
        return Items([entry.summary if kind is PodSummary else entry.model for entry in listed])

    def on_response(self, observer):
        del observer

    before_request = on_write = on_response

    def create_json(self, kind, body, namespace, *, dry_run=False):
        if dry_run:
            return None  # The model has no admission control, so a dry run always succeeds.
        name = body["metadata"]["name"]

        def act():
            if (_kind(kind), name) in self._context.objects:
                raise AlreadyExistsError(name, status=409)
            metadata = {
                **body["metadata"],
                "uid": self._uid(name),
                "resourceVersion": "1",
                "creationTimestamp": timestamp_ago(),
            }
            after = store(_kind(kind), {**body, "metadata": metadata})
            return self._context.put(None, after), after

        return self._context.call("create", _kind(kind), name, act).model

    def create(self, obj):
        return self.create_json(type(obj), obj.to_json(), obj.namespace)

    def _uid(self, name):
        taken = self._context.read_input("uids")
        return next(uid for uid in (f"{name}~{n}" for n in range(99)) if uid not in taken)

    def patch(self, kind, name, namespace, patch, *, subresource=None):
        def act():
            before = self._context.objects.get((_kind(kind), name))
            if before is None:
                raise NotFoundError(name, status=404)
            body = _merged(before, patch) if isinstance(patch, MergePatch) else _json_patched(before, patch)
            return self._replace(before, body)

        return self._context.call(patch, _kind(kind), name, act).model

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
            return self._context.put(before, None), after
        return self._context.put(before, after), after

    def delete(
        self, kind, name, namespace=None, *, uid=None, resource_version=None, propagation=None, grace_period=None
    ):
        stored_kind = WORKLOAD if name == "app" else _kind(kind)

        def act():
            before = self._context.objects.get((stored_kind, name))
            if before is None:
                raise NotFoundError(name, status=404)
            metadata = before.body["metadata"]
            if uid is not None and uid != metadata["uid"]:
                raise ConflictError(name, status=409)
            if resource_version is not None and resource_version != metadata["resourceVersion"]:
                raise ConflictError(name, status=409)
            waits_for_cleanup = metadata.get("finalizers") or (before.kind == "Pod" and grace_period != 0)
            if not waits_for_cleanup:
                return self._context.put(before, None), None
            if "deletionTimestamp" in metadata:
                return None, None
            deleting = {**before.body, "metadata": {**metadata, "deletionTimestamp": timestamp_ago()}}
            after = store(before.kind, deleting).at_version(before.version + 1)
            return self._context.put(before, after), None

        self._context.call("delete", stored_kind, name, act)

    def evict(self, pod, *, grace_period=None):
        def act():
            before = self._context.objects.get((WORKLOAD, pod.name))
            if before is None:
                raise NotFoundError(pod.name, status=404)
            if before.body["has budget"]:
                raise TooManyRequestsError("the disruption budget allows no eviction", status=429)
            return self._context.put(before, None), None

        self._context.call("evict", WORKLOAD, pod.name, act)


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
"""One term of a label selector. The groups are the key, the value after `=` and the list after `in`."""


def _merged(before, patch):
    preconditions = patch.body.get("metadata", {})
    metadata = before.body["metadata"]
    for field in ("resourceVersion", "uid"):
        if preconditions.get(field) is not None and preconditions[field] != metadata.get(field):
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
