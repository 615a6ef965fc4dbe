"""A backup of a virtual cluster's objects. Machines, and what runs on them, are not in it."""


class Backup:
    """Everything that is stored at the moment in which it is made."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._store = cluster.plane.server.store
        self._kept = self._stored()

    def restore(self):
        """Put it back, with its uids and under newer versions. The manager ends, and nothing else has run yet."""
        self._cluster.kill()
        self._put_back()

    def _stored(self):
        return {(name, stored.key): stored for name, stored in self._store.everything()}

    def _put_back(self):
        present = self._stored()
        for place, stored in present.items():
            if place not in self._kept or self._kept[place].uid != stored.uid:
                self._store.delete(*place)
        for place, stored in self._kept.items():
            if present.get(place) is not stored:
                self._store.put(*place, stored.load())
