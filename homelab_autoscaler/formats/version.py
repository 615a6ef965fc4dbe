"""The format number of slots and Groups, and why this version may be unable to use an object's records."""

import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.formats.from_1 import records as format_1
from homelab_autoscaler.formats.from_3 import records as format_3
from homelab_autoscaler.formats.stored import DamagedRecordError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.meta import KubeObject

FORMAT: Final = 4
"""The format that this version reads and writes. docs/design/formats.md lists the earlier ones."""

_FIRST_FORMAT_WITH_SAVED_SETTINGS: Final = 3
EARLIER_OPERATOR_KEYS: Final = (*format_1.OPERATOR_KEYS, format_3.COMMAND)
"""The annotations that a conversion copies into the operator's own records. Users must not be able to set them."""


def stored_format(annotations: Mapping[str, str]) -> int | None:
    """Return an object's format, or None if its format annotation is invalid.

    Formats 1 and 2 had no such annotation. Without it, an object goes through all conversions, even if it is new.
    """
    text = annotations.get(names.ANNOTATION_FORMAT, "1")
    return int(text) if re.fullmatch(r"[1-9][0-9]{0,5}", text) else None


def is_current(obj: KubeObject) -> bool:
    """Return whether the operator has stored the object in the current format."""
    return stored_format(obj.metadata.annotations) == FORMAT


def is_readable_saved_setting(config_map: KubeObject) -> bool:
    """Return whether this version can read the ConfigMap. Its content has been the same in every format."""
    return _FIRST_FORMAT_WITH_SAVED_SETTINGS <= (stored_format(config_map.metadata.annotations) or 0) <= FORMAT


def awaits_conversion(obj: KubeObject) -> bool:
    """Return whether the object is new or in an earlier format, and can be converted."""
    return (stored_format(obj.metadata.annotations) or FORMAT) < FORMAT and not find_damaged_key(obj)


def is_in_other_format(obj: KubeObject) -> bool:
    """Return whether this version must not write the object's records."""
    number = stored_format(obj.metadata.annotations)
    return number is None or number > FORMAT or has_earlier_records(obj)


def has_earlier_records(obj: KubeObject) -> bool:
    """Return whether the object has records that only a conversion can read."""
    annotations = obj.metadata.annotations
    return stored_format(annotations) == 1 and not format_1.REMOVED_KEYS.isdisjoint(annotations)


def find_damaged_key(obj: KubeObject) -> str:
    """Return the annotation that prevents the object's conversion, or ""."""
    annotations = obj.metadata.annotations
    if (number := stored_format(annotations)) is None:
        return names.ANNOTATION_FORMAT
    try:
        if number == 1 and obj.resource.kind == "Node":
            format_1.check_records({"metadata": {"annotations": annotations}})
        if number < FORMAT and obj.resource.kind == "Node":
            format_3.read_records({"metadata": {"annotations": annotations}})
    except DamagedRecordError as error:
        return error.key
    return ""
