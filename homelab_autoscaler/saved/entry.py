"""The ConfigMap that holds the saved setting of one object. It is in the operator's namespace."""

import hashlib
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple, Self

import orjson

from homelab_api.meta import format_time
from homelab_autoscaler.claim.names import truncate_name
from homelab_autoscaler.formats.version import is_readable_saved_setting
from homelab_autoscaler.saved.kinds import SAVED_KINDS
from homelab_autoscaler.slot.annotation_values import read_time

if TYPE_CHECKING:
    from homelab_api.core import ConfigMap
    from homelab_api.meta import KubeObject

NAME_PREFIX: Final = "homelab-saved-"
RETENTION: Final = timedelta(days=1)
"""How long a setting outlasts its object."""
_MAX_NAME_LENGTH: Final = 253
_KINDS_BY_NOUN: Final = {row.noun: kind for kind, row in SAVED_KINDS.items()}


class Subject(NamedTuple):
    """The object that a setting belongs to. It has no UID, so that it also matches a later object."""

    kind: type[KubeObject]
    namespace: str
    name: str

    @classmethod
    def of(cls, obj: KubeObject) -> Self:
        """Return the subject of an object."""
        return cls(type(obj), obj.namespace, obj.name)

    @property
    def noun(self) -> str:
        """The word for its kind."""
        return SAVED_KINDS[self.kind].noun

    @property
    def config_map_name(self) -> str:
        """The name of its ConfigMap, such as `homelab-saved-slot.homelab-pools.nas`."""
        name = f"{NAME_PREFIX}{self.noun}.{self.namespace}.{self.name}"
        return truncate_name(name, uid=hashlib.sha256(name.encode()).hexdigest(), limit=_MAX_NAME_LENGTH)


@dataclass(frozen=True, slots=True)
class Entry:
    """The content of a ConfigMap.

    Attributes:
        subject: The object.
        values: The object's annotations, unchanged. There is at least one.
        deleted_at: When the operator saw the object's deletion, or None.
    """

    subject: Subject
    values: dict[str, str]
    deleted_at: datetime | None = None

    @property
    def expires_at(self) -> datetime | None:
        """An object that is created from this time on does not get the value."""
        return self.deleted_at and self.deleted_at + RETENTION

    def has_expired(self, at: datetime) -> bool:
        """Return whether the object had been gone for too long at that time."""
        return self.expires_at is not None and self.expires_at <= at

    def to_data(self) -> dict[str, str]:
        """Return the ConfigMap's data."""
        return {
            "kind": self.subject.noun,
            "namespace": self.subject.namespace,
            "name": self.subject.name,
            "annotations": orjson.dumps(self.values, option=orjson.OPT_SORT_KEYS).decode(),
            "deletedAt": format_time(self.deleted_at) if self.deleted_at else "",
        }


class Unusable(NamedTuple):
    """A ConfigMap that must be neither used nor changed. `problem` completes "the ConfigMap ..."."""

    problem: str


def parse_entry(config_map: ConfigMap) -> Entry | Unusable:
    """Return the content of a ConfigMap whose name has `NAME_PREFIX`."""
    if not is_readable_saved_setting(config_map):
        return Unusable("has a format that this version cannot read. Upgrade the operator")
    data, damaged = config_map.data, Unusable("is damaged")
    try:
        subject = Subject(_KINDS_BY_NOUN[data["kind"]], data["namespace"], data["name"])
        values, deleted_at = orjson.loads(data["annotations"]), read_time(data["deletedAt"])
    except KeyError, ValueError:
        return damaged
    keys = SAVED_KINDS[subject.kind].annotations
    is_valid = (
        subject.config_map_name == config_map.name
        and (deleted_at or not data["deletedAt"])
        and isinstance(values, dict)
        and values
        and all(key in keys and isinstance(text, str) for key, text in values.items())
    )
    return Entry(subject, values, deleted_at) if is_valid else damaged
