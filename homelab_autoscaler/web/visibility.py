"""Restricts the data to the namespaces that a user may read. Every page and response starts here."""

from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.meta import KubeObject, abbreviate

if TYPE_CHECKING:
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_autoscaler.web.auth import User
    from homelab_autoscaler.web.events import RecentEvent
    from homelab_autoscaler.web.source import DataSource

_ASK_FOR_ACCESS: Final = "Ask an administrator to bind the ClusterRole homelab-autoscaler-viewer to you"


class RequestError(Exception):
    """A request was rejected with the HTTP code `status`. The message tells why. `field` names an invalid input."""

    def __init__(self, status: HTTPStatus, message: str, field: str = "") -> None:
        super().__init__(message)
        self.field = field
        self.status = status


@dataclass(frozen=True, slots=True)
class VisibleData:
    """The data of the namespaces that one user may read.

    Attributes:
        namespaces: The namespaces that the user may read. Those without objects or events are left out.
        snapshot: Its nodes and pods are not restricted, because reports only use them for the slots' states.
        events: Newest first. None if events could not be listed.
        is_denied: There are machines or pools, but the user may read none of them.
        may_stream: The user may read a pool or, if there is none, all namespaces.
    """

    namespaces: frozenset[str]
    snapshot: PoolSnapshot
    events: list[RecentEvent] | None
    is_denied: bool
    may_stream: bool

    def require_access(self) -> None:
        """Raise RequestError if the user may read none of the pools. Empty totals would look like real values."""
        if self.is_denied:
            raise no_readable_pool()


def visible_data(source: DataSource, user: User) -> VisibleData:
    """Return what the user may see of all namespaces."""
    snapshot = source.snapshot()
    events = source.events.latest() if source.events else None
    used = {obj.namespace for obj in (*snapshot.groups, *snapshot.slots, *snapshot.schedules, *snapshot.reclaims)}
    namespaces = frozenset(filter(user.may_read, used | {event.namespace for event in events or ()}))
    return VisibleData(
        namespaces,
        snapshot if used <= namespaces else _restrict(snapshot, namespaces),
        events and [event for event in events if event.namespace in namespaces],
        is_denied=bool(used) and used.isdisjoint(namespaces),
        may_stream=not used.isdisjoint(namespaces) if used else user.may_read(""),
    )


def visible_namespace(source: DataSource, user: User, namespace: str) -> PoolSnapshot:
    """Return a snapshot in which to look up an object of the namespace.

    Raises:
        RequestError: The user may not read the namespace. This does not reveal whether the namespace exists.
    """
    if not user.may_read(namespace):
        message = f"You may not read namespace {quote_name(namespace)}. {_ASK_FOR_ACCESS} there."
        raise RequestError(HTTPStatus.FORBIDDEN, message)
    snapshot = source.snapshot()
    others = frozenset(filter(user.may_read, {slot.namespace for slot in snapshot.slots}))
    return _restrict(snapshot, others | {namespace})


def no_readable_pool() -> RequestError:
    """Return the error for a user who may read nothing."""
    return RequestError(HTTPStatus.FORBIDDEN, f"You may not read any pool. {_ASK_FOR_ACCESS} in its namespace.")


def not_found(noun: str, namespace: str, name: str) -> RequestError:
    """Return the error for a machine, a schedule or a pool that does not exist."""
    message = f"There is no {noun} {quote_name(name)} in namespace {quote_name(namespace)}."
    return RequestError(HTTPStatus.NOT_FOUND, message)


def quote_name(name: str) -> str:
    """Quote a part of a URL for a message."""
    return f'"{sanitize_message(abbreviate(name))}"'


def _restrict(snapshot: PoolSnapshot, namespaces: frozenset[str]) -> PoolSnapshot:
    def readable[T: KubeObject](objects: tuple[T, ...]) -> tuple[T, ...]:
        return tuple(obj for obj in objects if obj.namespace in namespaces)

    return replace(
        snapshot,
        groups=readable(snapshot.groups),
        slots=readable(snapshot.slots),
        claims=readable(snapshot.claims),
        jobs=readable(snapshot.jobs),
        schedules=readable(snapshot.schedules),
        reclaims=readable(snapshot.reclaims),
    )
