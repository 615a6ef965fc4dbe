"""What a route is asked, and what it answers."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Final, Protocol

TEXT: Final = "text/plain; charset=utf-8"


@dataclass(frozen=True, slots=True)
class Request:
    """A GET or a HEAD.

    Attributes:
        path: without the query, percent-decoded.
        query: each name with its values.
        headers: by their names in lower case; the values of a repeated one are joined with commas.
    """

    path: str
    query: Mapping[str, list[str]] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)


class Stream(Protocol):
    """A body that is sent as it comes. The server waits, so that it also notices at once when the reader leaves."""

    def on_ready(self, wake: Callable[[], None]) -> None:
        """Call `wake`, from any thread, whenever there is something to take."""
        ...

    def take(self) -> bytes | None:
        """What is to be sent now, None at the end. Asked at first, after a wake, and after 25 s of silence."""
        ...

    def close(self) -> None:
        """Nothing more will be taken. Always called, whatever ended the response."""
        ...


@dataclass(frozen=True, slots=True)
class Response:
    """An answer. The server adds length, compression and the ETag."""

    status: int
    content_type: str
    body: bytes | Stream
    headers: Mapping[str, str] = field(default_factory=dict)


Route = Callable[[Request], Response | None]
"""Answers a request; None if the path is not its business."""


def plain(status: int, line: str, headers: Mapping[str, str] | None = None) -> Response:
    """One line of text."""
    return Response(status, TEXT, f"{line}\n".encode(), headers or {})
