"""The annotations that are saved for each kind of object, and how they are combined with a new object's own."""

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import MAX_SCRIPTS, StoredRequests
from homelab_autoscaler.slot.timetable_record import TimetableRecord

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from homelab_api.meta import KubeObject


class SavedKind(NamedTuple):
    """A row in `SAVED_KINDS`.

    Attributes:
        noun: The word for the kind, in messages and in the names of ConfigMaps.
        setting: The annotation that users can change while the operator is down.
        others: Further annotations to save.
    """

    noun: str
    setting: str
    others: tuple[str, ...] = ()

    @property
    def annotations(self) -> tuple[str, ...]:
        """All annotations to save."""
        return (self.setting, *self.others)


SAVED_KINDS: Final[dict[type[KubeObject], SavedKind]] = {
    Node: SavedKind(
        "slot", StoredRequests.annotation, (names.ANNOTATION_POWER_TEST_PASSED, TimetableRecord.annotation)
    ),
    Group: SavedKind("pool", Freeze.annotation),
    ScheduledMachine: SavedKind("schedule", ANNOTATION_OVERRIDE),
}


def own_values(obj: KubeObject) -> dict[str, str]:
    """Return those of the object's annotations that are saved."""
    annotations = obj.metadata.annotations
    return {key: annotations[key] for key in SAVED_KINDS[type(obj)].annotations if key in annotations}


def combine(obj: KubeObject, saved: Mapping[str, str], now: datetime) -> dict[str, str]:
    """Return the annotations for a new or replaced object. Its own values win, but a slot's requests are merged."""
    key, values = StoredRequests.annotation, {**saved, **own_values(obj)}
    if values.pop(key, None) is None:
        return values
    requests = _combine_requests(obj, saved.get(key), now)
    return values if requests is None else values | {key: requests}


def _combine_requests(slot: KubeObject, saved_text: str | None, now: datetime) -> str | None:
    """Return the slot's new annotation, or None to remove it. Only a new mode replaces a damaged value."""
    key, own = StoredRequests.annotation, StoredRequests.read(slot)
    saved = StoredRequests.parse("{}" if saved_text is None else saved_text)
    if StoredRequests.is_damaged(slot) or (saved_text is None and own.auto is None):
        return slot.metadata.annotations[key]
    has_new_mode = _replaces_mode(own, saved and saved.without_ended(now))
    if saved is None and not has_new_mode:
        return saved_text
    if saved and saved_text:  # Keep the unknown keys of the saved value.
        slot = slot.model_copy(update={"metadata": slot.metadata.model_copy(update={"annotations": {key: saved_text}})})
    saved = saved or StoredRequests()
    merged = _merge(own, _with_mode_of(own, saved) if has_new_mode else _without_force(saved))
    return merged.changes_to(slot).get(key, slot.metadata.annotations[key])


def _replaces_mode(own: StoredRequests, saved: StoredRequests | None) -> bool:
    """Return whether the slot has a mode that would have replaced the saved one. `saved` is None if damaged."""
    # An applied NodeClaim never replaces *off*. If the claim still exists, its *on* is derived again.
    new = own.off or (own.on if own.on and not own.on.applied else None) or own.auto
    if new is None or not new.for_pool:
        return new is not None
    if saved is None or saved.paused or (saved.off and new is own.on):
        return False
    old = saved.off or saved.on
    return old is None or old.for_pool


def _with_mode_of(own: StoredRequests, saved: StoredRequests) -> StoredRequests:
    record = replace(saved, on=own.on, off=own.off, paused=saved.paused and not (own.on or own.off))
    if own.auto and own.auto.ends_initial_requests:
        record = replace(record, adopted=False, untested=False, paused=False)
    if own.claim:  # Otherwise an applied claim would look new, and set *on* again.
        record = replace(record, claim=own.claim, claim_expires_at=own.claim_expires_at)
    return record


def _without_force(saved: StoredRequests) -> StoredRequests:
    """Turn `off --force` into `off`. The forced boot may have ended, and the record that would show this is lost."""
    return replace(saved, off=saved.off and replace(saved.off, forced_at=None))


def _merge(own: StoredRequests, saved: StoredRequests) -> StoredRequests:
    return replace(
        saved,
        auto=None,
        scripts=dict(list((saved.scripts | own.scripts).items())[-MAX_SCRIPTS:]),
        wake=own.wake,  # A saved wake would power the machine on long after the user has asked for it.
        adopted=saved.adopted or own.adopted,
        untested=saved.untested or own.untested,
        paused=saved.paused or own.paused,
    )
