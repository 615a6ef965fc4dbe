"""Transport-independent request and response types, and parsing of resource paths."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import unquote

from kube_sandbox.apimachinery.status import bad_request

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping


@dataclass(frozen=True, slots=True)
class User:
    """The identity of a caller.

    Attributes:
        name: The user name, for example `system:admin`.
        groups: All groups, including implicit ones such as `system:authenticated`.
        uid: The user's UID, or empty if it is unknown.
        extra: Additional attributes, for example from impersonation headers.
    """

    name: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


ADMIN = User("system:admin", ("system:masters", "system:authenticated"))
ANONYMOUS = User("system:anonymous", ("system:unauthenticated",))


@dataclass(slots=True)
class ApiRequest:
    """A request to the API server.

    Attributes:
        method: The HTTP method in upper case.
        path: The percent-encoded path without the query.
        query: The values of each query parameter, in order.
        headers: The first value of each header, by lower-case name.
        body: The raw body.
        impersonation_headers: All values of each `Impersonate-*` header, by lower-case name. They can be repeated.
        user: The caller of an in-process request. None means that the request must be authenticated.
    """

    method: str
    path: str
    query: dict[str, list[str]] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""
    impersonation_headers: Mapping[str, list[str]] = field(default_factory=dict)
    user: User | None = None

    def parameter(self, name: str, default: str = "") -> str:
        """Return the first value of a query parameter."""
        values = self.query.get(name)
        return values[0] if values else default


@dataclass(slots=True)
class ApiResponse:
    """A response from the API server.

    Attributes:
        status: The HTTP status code.
        body: The complete body. Unused if `stream` is set.
        content_type: The media type of the body.
        headers: Additional headers. A name may occur more than once.
        stream: The chunks of a watch or log. Closing the stream ends the request.
        abort: Close the connection instead of responding. Used for fault injection.
    """

    status: int
    body: bytes = b""
    content_type: str = "application/json"
    headers: list[tuple[str, str]] = field(default_factory=list)
    stream: AsyncIterator[bytes] | None = None
    abort: bool = False


class RequestTarget(NamedTuple):
    """The parts of a resource path, similar to `RequestInfo` in k8s.io/apiserver.

    `namespace` is None for cluster-scoped resources and for requests across all namespaces. Other absent parts are
    empty strings.
    """

    group: str
    version: str
    namespace: str | None
    resource: str
    name: str
    subresource: str


def parse_target(path: str) -> RequestTarget | None:
    """Parse a path under /api or /apis. Return None if it is not a resource path.

    Raises:
        ApiStatusError: 400 if the percent-encoding is not valid UTF-8.
    """
    parts = path.strip("/").split("/")
    try:
        parts = [unquote(part, errors="strict") if "%" in part else part for part in parts]
    except UnicodeDecodeError:
        raise bad_request("the path is not valid UTF-8") from None
    if parts[0] == "api" and len(parts) >= 3:
        group, version, segments = "", parts[1], parts[2:]
    elif parts[0] == "apis" and len(parts) >= 4:
        group, version, segments = parts[1], parts[2], parts[3:]
    else:
        return None
    namespace: str | None = None
    # `namespaces/NAME/status` and `namespaces/NAME/finalize` are subresources of the Namespace, not resources in it.
    if (
        segments[0] == "namespaces"
        and len(segments) > 2
        and not (group == "" and segments[2] in {"status", "finalize"} and len(segments) == 3)
    ):
        namespace, segments = segments[1], segments[2:]
    if len(segments) > 3 or "" in segments:
        return None
    # The remaining segments are resource, name and subresource.
    segments += [""] * (3 - len(segments))
    return RequestTarget(group, version, namespace, segments[0], segments[1], segments[2])
