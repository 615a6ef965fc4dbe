"""Saves the setting of each slot, pool and schedule, and restores it on an object that has lost it.

The store is written before the object, so every step can be repeated after a crash.
"""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.formats.version import is_in_other_format
from homelab_autoscaler.runtime import ApiError, patch_metadata
from homelab_autoscaler.saved.entry import Entry, Subject, Unusable
from homelab_autoscaler.saved.kinds import SAVED_KINDS, combine, own_values
from homelab_autoscaler.saved.marker import is_restored, marker_for
from homelab_autoscaler.slot.freeze import ActiveFreeze, FreezeCause

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.saved.store import Store


class SettingsKeeper:
    """Keeps objects and the store in sync. The controller of each kind calls `sync` first."""

    def __init__(self, client: Client, clock: Clock, store: Store) -> None:
        self._client, self._clock, self.store = client, clock, store

    def sync(self, obj: KubeObject, *, needs_finalizer: bool = True) -> bool:
        """Save or restore the object's setting, and add or remove its finalizer. Return whether it was patched."""
        if obj.deleting and names.FINALIZER_SAVE not in obj.metadata.finalizers:
            return False
        needs_finalizer = needs_finalizer and not obj.deleting
        if is_in_other_format(obj):
            return obj.deleting and self._patch(obj, None, has_finalizer=False)
        try:
            self.store.load()
            return self._patch(obj, self._save(obj), has_finalizer=needs_finalizer)
        except ApiError as error:
            if error.is_persistent and is_restored(obj) and not obj.deleting:
                return False  # The setting must take effect even if it cannot be saved. The denial is reported.
            raise

    def find_freeze(self, *objects: KubeObject | None) -> ActiveFreeze | None:
        """Return the freeze that applies while the setting of one of a machine's objects is unknown, or None."""
        existing = [obj for obj in objects if obj is not None and not obj.deleting]
        for subject in map(Subject.of, existing):
            if isinstance(entry := self.store.known(subject), Unusable):
                return self._unusable_freeze(subject, entry)
        for obj in existing:
            if not (is_restored(obj) or is_in_other_format(obj)):
                message = f"the operator has not yet restored the settings of {Subject.of(obj).noun} {obj.name}"
                return ActiveFreeze(FreezeCause.RESTORING, message)
        return None

    def _unusable_freeze(self, subject: Subject, entry: Unusable) -> ActiveFreeze:
        message = (
            f"the machine is frozen, because the ConfigMap with the saved settings of {subject.noun} {subject.name} "
            f"{entry.problem}. To continue without it, set any mode, freeze or skip that you need, and then run "
            f"`kubectl -n {self.store.namespace} delete configmap {subject.config_map_name}`"
        )
        return ActiveFreeze(FreezeCause.SAVED_SETTINGS_UNREADABLE, message)

    def _save(self, obj: KubeObject) -> Entry | Unusable | None:
        """Store the values that the object should have. No request is sent if they are known to be stored."""
        subject, now = Subject.of(obj), self._clock.now().replace(microsecond=0)

        def change(entry: Entry | None) -> Entry | None:
            values = own_values(obj)
            if not is_restored(obj):
                # The time of the creation counts, because the operator may have been down since.
                saved = entry.values if entry and not entry.has_expired(obj.metadata.creation_timestamp or now) else {}
                values = combine(obj, saved, now)
            return Entry(subject, values, now if obj.deleting else None) if values else None

        known = self.store.known(subject)
        if is_restored(obj) and not obj.deleting and known == change(None):
            return known
        return self.store.update(subject, change)

    def _patch(self, obj: KubeObject, entry: Entry | Unusable | None, *, has_finalizer: bool) -> bool:
        """Make the object match what was stored. Return whether that has changed it."""
        finalizers = obj.metadata.finalizers
        if not has_finalizer:
            finalizers = [name for name in finalizers if name != names.FINALIZER_SAVE]
        elif names.FINALIZER_SAVE not in finalizers:
            finalizers = [*finalizers, names.FINALIZER_SAVE]
        wanted: dict[str, str | None] = {}
        if not (obj.deleting or isinstance(entry, Unusable)):
            values = entry.values if entry else {}
            wanted = {key: values.get(key) for key in SAVED_KINDS[type(obj)].annotations}
            wanted[names.ANNOTATION_SAVED] = marker_for(obj, values)
        annotations = {key: text for key, text in wanted.items() if obj.metadata.annotations.get(key) != text}
        metadata: dict[str, object] = {"annotations": annotations} if annotations else {}
        if finalizers != obj.metadata.finalizers:
            metadata["finalizers"] = finalizers or None
        if metadata:
            patch_metadata(self._client, obj, metadata)
        return bool(metadata)
