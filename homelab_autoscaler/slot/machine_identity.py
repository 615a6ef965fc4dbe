"""A machine's hardware IDs. `lifecycle/observation/identity.py` has the rules that use them."""

import re
import uuid
from dataclasses import dataclass
from typing import Final, Self

MACHINE_ID_FIELD: Final = "machineID"
_MAX_ID_LENGTH: Final = 128
_UUID: Final = re.compile(r"[0-9a-f]{32}")
"""A UUID after its separators are removed."""
_SEPARATORS: Final = re.compile(r"[\s{}:-]")
"""Whitespace, braces, colons and dashes."""
_PLACEHOLDER_IDS: Final = frozenset(
    {
        "00020003000400050006000700080009",
        "03000200040005000006000700080009",
        "uninitialized",
        "notspecified",
        "none",
        "unknown",
    }
)
"""Placeholders reported by mainboards and OS images that were never given a unique ID."""


@dataclass(frozen=True)
class MachineIdentity:
    """The IDs that a kubelet reports. They reveal another machine that uses a slot's node name."""

    system_uuid: str = ""
    """The node's `systemUUID`, which identifies the mainboard, in a normalized form."""
    machine_id: str = ""
    """The node's `machineID`, which identifies the operating system installation."""

    def sanitized(self) -> Self:
        """Normalize both IDs. A placeholder is removed."""
        return type(self)(_normalize_id(self.system_uuid, is_uuid=True), _normalize_id(self.machine_id))

    @property
    def pair(self) -> str:
        """Both IDs as one key, or "" if either is missing."""
        return f"{self.system_uuid}/{self.machine_id}" if self.system_uuid and self.machine_id else ""

    @property
    def id_keys(self) -> tuple[str, ...]:
        """Each non-empty ID as `<field name> <value>`, which is its key in `INDEX_REPORTED_ID`."""
        ids = {"systemUUID": self.system_uuid, MACHINE_ID_FIELD: self.machine_id}
        return tuple(f"{field} {value}" for field, value in ids.items() if value)

    @property
    def system_uuid_key(self) -> str:
        """The entry of `id_keys` for the mainboard."""
        return f"systemUUID {self.system_uuid}"


def _normalize_id(value: str, *, is_uuid: bool = False) -> str:
    """Normalize an ID's case, separators and, for a UUID, byte order. Return "" if it identifies no machine.

    Before SMBIOS 2.6, firmware reported the first three UUID fields in the opposite byte order. A firmware or kernel
    update can therefore change the UUID of the same mainboard.
    """
    normalized = _SEPARATORS.sub("", value.lower())[:_MAX_ID_LENGTH]
    if is_uuid and _UUID.fullmatch(normalized):
        # Both byte orders normalize to the one that sorts first.
        normalized = min(normalized, uuid.UUID(normalized).bytes_le.hex())
    is_empty_or_repeated_digit = len(set(normalized)) <= 1
    if is_empty_or_repeated_digit or normalized in _PLACEHOLDER_IDS or not normalized.isprintable():
        return ""
    return normalized
