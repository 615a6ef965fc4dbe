"""Reads the replies of devices, which are untrusted.

A device can repeat a credential in any encoding, so a message shows a device's text only through
`DriverContext.quote`, and a library's exception only through `describe_error`. See docs/design/power-drivers.md.
"""

import errno
import io
import json
import os
import socket
import ssl
import time
from http.client import HTTPResponse, RemoteDisconnected
from typing import Any, Final, override
from xml.etree import ElementTree as ET

MAX_REPLY_BYTES: Final = 256 * 1024
"""The size limit of one reply, both on the wire and after decompression."""
_MAX_HEADER_BYTES: Final = 32 * 1024
_MAX_XML_BYTES: Final = 16 * 1024
"""The XML parser repeats the namespace in each name, so its memory use can be quadratic. Intel AMT sends 3 KiB."""
_EXPLANATION_FIELDS: Final = (
    *("MessageId", "MessageID", "Message", "MessageArgs", "Resolution"),  # Redfish. iLO 4 writes "ID".
    *("message", "error", "errors", "detail"),  # Proxmox, Home Assistant, Shelly and RouterOS
    *("Reason", "Text"),  # SOAP
)
_MAX_EXPLANATION_DEPTH: Final = 8
_MAX_EXPLANATION_ITEMS: Final = 4


class ReplyTooLargeError(OSError):
    """A device sent more data than the limit. Network libraries treat an `OSError` as a lost connection."""


class _LimitedReader(io.RawIOBase):
    """Reads one response from a socket. `http.client` limits only the time between two reads, and not the size."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self._stream = connection.makefile("rb", buffering=0)
        self._deadline = time.monotonic() + (connection.gettimeout() or 0)  # For the whole response.
        self.bytes_left = _MAX_HEADER_BYTES

    @override
    def readable(self) -> bool:
        return True

    @override
    def readinto(self, buffer: Any) -> int:
        seconds_left = self._deadline - time.monotonic()
        if seconds_left <= 0:
            raise TimeoutError
        if self.bytes_left <= 0:
            raise ReplyTooLargeError
        self._connection.settimeout(seconds_left)
        try:
            count = self._stream.readinto(memoryview(buffer)[: self.bytes_left]) or 0
        except ssl.SSLError as error:
            # The request was sent, so this must not look like a failed handshake.
            raise ConnectionAbortedError from error
        self.bytes_left -= count
        return count

    @override
    def close(self) -> None:
        self._stream.close()
        super().close()


class LimitedResponse(HTTPResponse):
    """An HTTP response with a size limit. The socket's timeout applies to the whole response."""

    def __init__(self, sock: socket.socket, *args: Any, **kwargs: Any) -> None:
        super().__init__(sock, *args, **kwargs)
        self.fp.close()
        self._reader = _LimitedReader(sock)
        self.fp = io.BufferedReader(self._reader)

    @override
    def begin(self) -> None:
        """Read the status line and the headers."""
        super().begin()
        self._reader.bytes_left += MAX_REPLY_BYTES


_ERROR_TEXTS: Final = {
    ReplyTooLargeError: "the reply is too large",
    RemoteDisconnected: "closed connection without response",
    ssl.SSLEOFError: "the connection was closed",
    TimeoutError: "timed out",
    socket.gaierror: "the name does not resolve",
}


def decode_json(data: bytes) -> object:
    """Return the decoded reply, or None if it is not JSON, is too large, or exceeds the parser's nesting limit."""
    try:
        return json.loads(data.decode("utf-8", "replace")) if len(data) <= MAX_REPLY_BYTES else None
    except ValueError, RecursionError:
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


def decode_body(data: bytes) -> object:
    """Return JSON or XML as dictionaries and lists, plain text as a string, and None for anything else."""
    if (value := decode_json(data)) is not None:
        return value
    text = data.decode("utf-8", "replace").strip()
    if not text.startswith("<"):
        return text or None
    if "<!" in text or len(data) > _MAX_XML_BYTES:  # A document type could declare entities that expand.
        return None
    try:
        return _xml_value(ET.fromstring(text))  # noqa: S314 - it has no document type
    except ET.ParseError, ValueError, RecursionError:
        return None


def _xml_value(element: ET.Element) -> object:
    """Return the element's text, or its children by name without the namespace."""
    children: dict[str, list[object]] = {}
    for child in element:
        children.setdefault(child.tag.rpartition("}")[2], []).append(_xml_value(child))
    return {name: items if items[1:] else items[0] for name, items in children.items()} or (element.text or "").strip()


def explanations(reply: object, depth: int = _MAX_EXPLANATION_DEPTH) -> list[str]:
    """Return the texts with which a decoded reply explains an error. Show them only through `DriverContext.quote`."""
    if isinstance(reply, str):
        return [reply]
    if depth and isinstance(reply, list):
        return [text for item in reply[:_MAX_EXPLANATION_ITEMS] for text in explanations(item, depth - 1)]
    if not depth or not isinstance(reply, dict):
        return []
    # Next to these details, Redfish has only a general message. Its key may name a property before the @.
    details = [value for key, value in reply.items() if key.endswith("@Message.ExtendedInfo")]
    if texts := explanations(details or json_field(reply, "Body", "Fault"), depth - 1):
        return texts
    fields = {name: reply.get(name) for name in _EXPLANATION_FIELDS}
    if fields["Message"]:  # It contains the arguments. iLO sends only the arguments.
        del fields["MessageArgs"]
    if isinstance(errors := fields["errors"], dict):  # Proxmox lists them by parameter.
        fields["errors"] = [f"{name}: {text}" for name, text in errors.items()]
    texts = [text for value in fields.values() for text in explanations(value, depth - 1)]
    return [text for text in texts if text.rstrip(".") != "None"]  # Redfish's way to give no resolution.


def is_no_response(error: OSError) -> bool:
    """Return whether a connection failed as it does to a machine that is off.

    A refused connection comes from a running kernel. A name that does not resolve shows nothing about the machine.
    """
    return isinstance(error, TimeoutError) or error.errno in {errno.EHOSTUNREACH, errno.EHOSTDOWN}


def describe_error(error: BaseException) -> str:
    """Describe a library's exception with the fixed texts of the operating system and OpenSSL, or else by its type."""
    cause: BaseException | None = error
    while cause is not None:
        if text := next((text for kind, text in _ERROR_TEXTS.items() if isinstance(cause, kind)), ""):
            return text
        if isinstance(cause, ssl.SSLError):
            return str(getattr(cause, "verify_message", None) or getattr(cause, "reason", None) or "TLS error")
        if isinstance(cause, OSError) and isinstance(cause.errno, int):
            return os.strerror(cause.errno)
        cause = cause.__cause__ or cause.__context__
    return "the fingerprints did not match" if str(error).startswith("Fingerprints did not") else type(error).__name__
