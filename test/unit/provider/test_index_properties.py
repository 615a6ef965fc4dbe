"""Property test: the index matches the API server for any ordering of watch events and responses."""

from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.provider.state.index import PoolIndex
from homelab_autoscaler.provider.state.store import WatchPosition

SLOTS = st.sampled_from(["w1", "w2"])


def claim(name, uid, version):
    return NodeClaim.from_json(
        {
            "metadata": {"name": name, "namespace": "pool", "uid": uid, "resourceVersion": str(version)},
            "spec": {
                "slotRef": {"name": name},
                "request": {"call": "IncreaseSize", "group": "lab"},
                "requestedAt": "2026-03-04T12:00:00Z",
            },
        }
    )


class IndexModel(RuleBasedStateMachine):
    """Models an API server with an event history, a lagging watch, and responses that are still in flight."""

    def __init__(self):
        super().__init__()
        self.version = 10
        self.stored = {}
        self.history = []
        self.delivered_count = 0
        self.position = 10
        self.in_flight = []
        self.watched = {}
        self.deleted_uids = set()
        self.written_versions = {}
        self.index = PoolIndex()
        self.index.set_watch_position_source(NodeClaim, lambda: WatchPosition(str(self.position)))

    # Actions at the API server.

    @rule(name=SLOTS, ours=st.booleans())
    def create(self, name, ours):
        if name not in self.stored:
            self._change("put", name, f"uid-{self.version + 1}", ours)

    @rule(name=SLOTS, ours=st.booleans())
    def change(self, name, ours):
        if name in self.stored:
            self._change("put", name, self.stored[name].uid, ours)

    @rule(name=SLOTS)
    def delete(self, name):
        if name in self.stored:
            self.version += 1
            last = claim(name, self.stored.pop(name).uid, self.version)
            self.history.append(("gone", last))

    @rule(name=SLOTS)
    def read(self, name):
        """Make an uncached read of an indexed claim, as the provider does after a delete and in Refresh."""
        visible = self.index.claims.objects.get(("pool", name))
        if visible is not None:
            self.in_flight.append(("read", visible, self.stored.get(name)))

    @rule()
    def read_all(self):
        self.in_flight.append(("list", list(self.stored.values()), str(self.version)))

    @rule()
    def write_unrelated_object(self):
        self.version += 1

    # Delivery of responses and watch events.

    @precondition(lambda self: self.in_flight)
    @rule(data=st.data())
    def deliver_response(self, data):
        kind, *answer = self.in_flight.pop(data.draw(st.integers(0, len(self.in_flight) - 1)))
        if kind == "list":
            items, version = answer
            self.index.replace(NodeClaim, "pool", items, version)
        elif kind == "write":
            self.index.put(answer[0], from_watch=False)
            self.written_versions[answer[0].name] = answer[0].metadata.resource_version
        else:
            requested, found = answer
            if found is None or found.uid != requested.uid:
                self.index.remove(requested, from_watch=False)
                self.deleted_uids.add(requested.uid)
            if found is not None:
                self.index.put(found, from_watch=False)

    @precondition(lambda self: self.delivered_count < len(self.history))
    @rule()
    def deliver_watch_event(self):
        kind, obj = self.history[self.delivered_count]
        self.delivered_count += 1
        self._deliver(kind, obj)
        self._advance_watch(int(obj.metadata.resource_version))

    @rule()
    def deliver_bookmark(self):
        if self.delivered_count == len(self.history):
            self._advance_watch(self.version)

    @rule(data=st.data())
    def relist(self, data):
        """Relist: deliver deletions, then existing objects in any order, and only then advance the position."""
        watched = dict(self.watched)
        for name, obj in watched.items():
            if name not in self.stored:
                self._deliver("gone", obj)
        for obj in data.draw(st.permutations(list(self.stored.values()))):
            before = watched.get(obj.name)
            if before is not None and before.uid != obj.uid:
                self._deliver("gone", before)
            if before is None or before.metadata.resource_version != obj.metadata.resource_version:
                self._deliver("put", obj)
        self.delivered_count = len(self.history)
        self._advance_watch(self.version)

    @invariant()
    def deleted_objects_are_never_visible(self):
        assert not {obj.uid for obj in self.index.claims.objects.values()} & self.deleted_uids

    @invariant()
    def index_matches_the_server_once_the_watch_catches_up(self):
        if self.position == self.version:
            assert self._versions(self.index.claims.objects) == self._stored_versions()
            assert self.index.claims.overlay_size == 0
            assert list(self.index.claims_of(("pool", "w1"))) == [c for c in self.stored.values() if c.name == "w1"]

    @invariant()
    def own_writes_are_visible_immediately(self):
        for name, obj in self.stored.items():
            if self.written_versions.get(name) == obj.metadata.resource_version:
                visible = self.index.claims.objects.get(("pool", name))
                assert visible is not None
                assert visible.metadata.resource_version == obj.metadata.resource_version

    def _change(self, kind, name, uid, ours):
        self.version += 1
        self.stored[name] = claim(name, uid, self.version)
        self.history.append((kind, self.stored[name]))
        if ours:
            self.in_flight.append(("write", self.stored[name]))

    def _deliver(self, kind, obj):
        if kind == "gone":
            self.index.remove(obj)
            self.watched.pop(obj.name)
            self.deleted_uids.add(obj.uid)
        else:
            self.index.put(obj)
            self.watched[obj.name] = obj

    def _advance_watch(self, version):
        self.position = max(self.position, version)
        self.index.prune_overlay()

    def _versions(self, objects):
        return {key.name: (obj.uid, obj.metadata.resource_version) for key, obj in objects.items()}

    def _stored_versions(self):
        return {name: (obj.uid, obj.metadata.resource_version) for name, obj in self.stored.items()}


TestIndexModel = IndexModel.TestCase
TestIndexModel.settings = settings(
    max_examples=60, stateful_step_count=40, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
