"""Backup and restore of a virtual cluster's API objects. The state of the machines is not included."""


class Backup:
    """A snapshot of all objects that are stored when it is created."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._store = cluster.plane.server.store
        self._saved = self._read_store()

    def restore(self):
        """Kill the operator and restore the objects with their old UIDs and new resourceVersions."""
        self._cluster.kill_operator()
        self._restore_objects()

    def _read_store(self):
        return {(name, stored.key): stored for name, stored in self._store.all_objects()}

    def _restore_objects(self):
        current = self._read_store()
        for key, stored in current.items():
            if key not in self._saved or self._saved[key].uid != stored.uid:
                self._store.delete(*key)
        for key, stored in self._saved.items():
            if current.get(key) is not stored:
                self._store.put(*key, stored.load())
