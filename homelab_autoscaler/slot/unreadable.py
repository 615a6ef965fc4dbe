"""Finds the stored data that this version cannot read. Such a machine gets no power command until it is fixed.

Treating a record as absent could power a machine off in front of its owner, or hide a shutdown that is under way. See
docs/design/formats.md.
"""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_autoscaler.formats.version import (
    FORMAT,
    find_damaged_key,
    has_earlier_records,
    stored_format,
)
from homelab_autoscaler.slot.record import operator_only_annotations, record_types, removal_fix

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.slot.record import Record


def why_format_unreadable(obj: KubeObject) -> str:
    """Return the problem and its fix if the object is not in a format that this version reads, or ""."""
    number = stored_format(obj.metadata.annotations)
    if number is not None and number > FORMAT:
        return (
            f"a newer version has stored {obj.name} in format {number} (annotation {names.ANNOTATION_FORMAT}), and "
            f"this version reads only formats up to {FORMAT}. Upgrade the operator and the CLI"
        )
    if key := find_damaged_key(obj):
        record = None if has_earlier_records(obj) else record_types().get(key)  # Commands cannot change such a slot.
        fix = record.fix(obj) if record else removal_fix(obj, key, is_editable=key not in operator_only_annotations())
        return _describe(obj, key, fix)
    if has_earlier_records(obj):
        return (
            f"the records of {obj.name} are from an earlier version, and are not converted yet. Upgrade the operator, "
            "and wait until it is running"
        )
    return ""


def why_unreadable(obj: KubeObject, *records: type[Record]) -> str:
    """Return the problem and its fix if this version cannot read the object's format or a record, or "".

    Only the given kinds of records are checked, or all if none is given.
    """
    if problem := why_format_unreadable(obj):
        return problem
    candidates = (record for record in records or record_types().values() if isinstance(obj, record.kind))
    damaged = next((record for record in candidates if record.is_damaged(obj)), None)
    return _describe(obj, damaged.annotation, damaged.fix(obj)) if damaged else ""


def _describe(obj: KubeObject, key: str, fix: str) -> str:
    return f'annotation {key} of {obj.name} has the invalid value "{abbreviate(obj.metadata.annotations[key])}". {fix}'
