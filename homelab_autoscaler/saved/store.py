"""Reads and writes the ConfigMaps with saved settings, and remembers their content."""

import threading
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import ConfigMap
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.runtime import get_or_none, patch_metadata
from homelab_autoscaler.saved.entry import NAME_PREFIX, Entry, Unusable, parse_entry

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.saved.entry import Subject


class Store:
    """The ConfigMaps in `namespace`. Only the leader writes them, so one list replaces a watch."""

    def __init__(self, client: Client, namespace: str) -> None:
        self._client, self.namespace = client, namespace
        self._lock = threading.Lock()
        self._known: dict[str, Entry | Unusable] = {}
        self._is_loaded = False

    def load(self) -> None:
        """List the ConfigMaps, unless that was done. Call this only as the leader."""
        with self._lock:
            if not self._is_loaded:
                listed = self._client.list(ConfigMap, self.namespace).items
                self._known = {obj.name: parse_entry(obj) for obj in listed if obj.name.startswith(NAME_PREFIX)}
                self._is_loaded = True

    def known(self, subject: Subject) -> Entry | Unusable | None:
        """Return what was last read or written for an object, without a request."""
        return self._known.get(subject.config_map_name)

    def known_entries(self) -> list[Entry]:
        """Like `known`, but return all usable entries."""
        return [entry for entry in self._known.copy().values() if isinstance(entry, Entry)]

    def update(self, subject: Subject, change: Callable[[Entry | None], Entry | None]) -> Entry | Unusable | None:
        """Apply a function to an uncached read of the entry, unless that is unusable. None stands for no ConfigMap.

        Returns:
            What is stored afterwards.
        """
        name = subject.config_map_name
        stored = get_or_none(self._client, ConfigMap, name, self.namespace)
        entry = parse_entry(stored) if stored else None
        self._remember(name, entry)
        if isinstance(entry, Unusable) or (changed := change(entry)) == entry:
            return entry
        # A write whose response is lost may have taken effect, so the ConfigMaps are listed again after an error.
        try:
            self._write(name, stored, changed)
        except Exception:
            self._is_loaded = False
            raise
        self._remember(name, changed)
        return changed

    def _write(self, name: str, stored: ConfigMap | None, entry: Entry | None) -> None:
        if stored and entry:
            patch_metadata(self._client, stored, {}, data=entry.to_data())
        elif stored:
            version = stored.metadata.resource_version
            self._client.delete(ConfigMap, name, self.namespace, uid=stored.uid, resource_version=version)
        elif entry:
            metadata = {"name": name, "annotations": {names.ANNOTATION_FORMAT: str(FORMAT)}}
            self._client.create_json(ConfigMap, {"metadata": metadata, "data": entry.to_data()}, self.namespace)

    def _remember(self, name: str, entry: Entry | Unusable | None) -> None:
        with self._lock:
            if entry is None:
                self._known.pop(name, None)
            else:
                self._known[name] = entry
