"""Reads the replies of devices, which are untrusted.

A device can repeat a credential in any encoding, so a message never quotes a device, or an exception whose text may
come from one. Use `known_causes` and `describe_error` instead. See docs/design/power-drivers.md.
"""

from __future__ import annotations

import json
import os
import socket
import ssl
from typing import Final

MAX_REPLY_BYTES: Final = 256 * 1024
"""The size limit of one reply, both on the wire and after decompression."""
_CAUSES: Final = (
    # HTTP devices
    "does not exist",
    "no such",
    "not found",
    "not supported",
    "locked",
    "in use",
    "already",
    "timeout",
    "timed out",
    "no quorum",
    "out of memory",
    "license",
    "overrule-shutdown",
    # The DMTF Base message registry of Redfish
    "ActionNotSupported",
    "ActionParameterNotSupported",
    "InsufficientPrivilege",
    "ResourceInStandby",
    "ResourceInUse",
    "SessionLimitExceeded",
    # Shells, sudo and systemd
    "a password is required",
    "must have a tty",
    "not allowed",
    "not in the sudoers file",
    "permission denied",
    "access denied",
    "authentication required",
    "inhibit",
    "this key can only power off",
    # Connections
    "connection refused",
    "no route to host",
    "fingerprints did not match",
    "closed connection without response",
)


class ReplyTooLargeError(OSError):
    """A device sent more data than the limit. Network libraries treat an `OSError` as a lost connection."""


def decode_json(data: bytes) -> object:
    """Return the decoded reply, or None if it is not JSON, is too large, or exceeds the parser's nesting limit."""
    try:
        return json.loads(data.decode("utf-8", "replace")) if len(data) <= MAX_REPLY_BYTES else None
    except (ValueError, RecursionError):
        return None


def json_field(value: object, *path: str | int) -> object:
    """Follow object keys and list indexes, which may be text. Return None if the reply has another structure."""
    for step in path:
        if isinstance(value, dict):
            value = value.get(step)
        elif isinstance(value, list) and str(step).isdecimal() and int(step) < len(value):
            value = value[int(step)]
        else:
            return None
    return value


def json_text(value: object, *path: str | int) -> str:
    """Return the string, number or boolean at `path` as text, or "" if there is none."""
    field = json_field(value, *path)
    return str(field) if isinstance(field, str | int | float) else ""


def json_list(value: object, *path: str | int) -> list[object]:
    """Return the list at `path`, or an empty list if there is none."""
    field = json_field(value, *path)
    return field if isinstance(field, list) else []


def known_causes(text: str) -> str:
    """Return the well-known error phrases in a device's text as ` (locked, timeout)`, or "" if it has none."""
    lowered = text.lower()
    found = [cause for cause in _CAUSES if cause.lower() in lowered]
    return f" ({', '.join(found)})" if found else ""


def describe_error(error: BaseException) -> str:
    """Describe a library's exception with the fixed texts of the operating system and OpenSSL, or else by its type."""
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, ReplyTooLargeError):
            return "the reply is too large"
        if isinstance(cause, TimeoutError):
            return "timed out"
        if isinstance(cause, ssl.SSLError):
            return str(getattr(cause, "verify_message", None) or getattr(cause, "reason", None) or "TLS error")
        if isinstance(cause, socket.gaierror):
            return "the name does not resolve"
        if isinstance(cause, OSError) and isinstance(cause.errno, int):
            return os.strerror(cause.errno)
        cause = cause.__cause__ or cause.__context__
    return type(error).__name__ + known_causes(str(error))
