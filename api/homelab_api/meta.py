"""Base classes and common types of all Kubernetes objects: metadata, conditions, times and durations.

Models are immutable. Field names are camelCase in JSON and snake_case in Python. Unknown fields are ignored on read, so
a newer API server or CRD does not break an older manager. The CRD schema validates writes.
"""

import re
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self, override

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    PlainSerializer,
    ValidatorFunctionWrapHandler,
    WrapValidator,
)
from pydantic.alias_generators import to_camel

from homelab_api.schema import (
    DURATION_FIX,
    DURATION_PART,
    DURATION_PATTERN,
    SECONDS_PER_UNIT,
    Bounds,
    CelRule,
    ListType,
    OneOf,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

# Raw JSON, before a model has validated it.
JsonObject = dict[str, Any]
type UnreadableField = tuple[str, str | None]
"""The path and value of a field that cannot be parsed. The value is None if a required field is missing."""

_MAX_DURATION_SECONDS = 2**63 // 10**9
"""About 292 years, the longest duration in Go and therefore in Kubernetes and Cluster Autoscaler."""
_MIN_TIME = datetime(1000, 1, 1, tzinfo=UTC)
_MAX_TIME = datetime(9000, 1, 1, tzinfo=UTC)
_YEAR_OUT_OF_RANGE = re.compile(r"(?:(?P<early>-[0-9]{1,12}|0000)|[1-9][0-9]{4,11})-[0-9]{2}-[0-9]{2}T")
"""The API server returns such years, which `datetime` cannot represent, if a client sends them as protobuf."""
ALL_FIELDS = ("",)
MAX_SCALAR_LENGTH = 64
"""The most characters that a duration, quantity, timestamp or number may have. Longer text is rejected unparsed."""


def abbreviate(text: str, limit: int = MAX_SCALAR_LENGTH) -> str:
    """Shorten untrusted text for a message. The middle is dropped, because a message often ends with the fix."""
    half = (limit - 1) // 2
    return text if len(text) <= limit else f"{text[:half]}…{text[-half:]}"


def join_first(entries: Sequence[str], limit: int, separator: str = ", ") -> str:
    """Join the first `limit` entries for a message and count the others, for example "a, b and 3 more"."""
    listed = separator.join(entries[:limit])
    return f"{listed} and {len(entries) - limit} more" if len(entries) > limit else listed


def parse_duration(text: str) -> timedelta:
    """Parse a duration such as `90s`, `1h30m` or `14d`. A day is always 24 hours.

    Raises:
        ValueError: The text is not a duration. A number without a unit is also rejected.
    """
    if len(text) > MAX_SCALAR_LENGTH:
        raise ValueError(f'duration "{abbreviate(text)}" is too long: use a value such as "90s" or "12m10s"')
    if not re.fullmatch(DURATION_PATTERN, text):
        raise ValueError(f'duration "{text}" is invalid: {DURATION_FIX}')
    parts = (match.group(0, 2) for match in re.finditer(DURATION_PART, text))
    seconds = sum(float(part.removesuffix(unit)) * SECONDS_PER_UNIT[unit] for part, unit in parts)
    if seconds > _MAX_DURATION_SECONDS:
        raise ValueError(f'duration "{text}" is too large: use less than 292 years')
    return timedelta(seconds=seconds)


def format_duration(value: timedelta) -> str:
    """Format a duration as Go does, for example `12m10s`, `1h0m0s`, `0s` or `1.5s`."""
    seconds = value.total_seconds()
    if seconds < 0:
        return "-" + format_duration(-value)
    whole_seconds, fraction = divmod(seconds, 1)
    hours, remainder = divmod(int(whole_seconds), 3600)
    minutes, secs = divmod(remainder, 60)
    tail = f"{secs + fraction:.6f}".rstrip("0").rstrip(".") + "s"
    if hours:
        return f"{hours}h{minutes}m{tail}"
    return f"{minutes}m{tail}" if minutes else tail


def _validate_duration(value: object) -> object:
    if isinstance(value, int | float):
        raise ValueError(f'duration {value} has no unit: use "{value}s" for seconds')  # noqa: TRY004 - for pydantic
    return parse_duration(value) if isinstance(value, str) else value


Duration = Annotated[
    timedelta,
    BeforeValidator(_validate_duration),
    PlainSerializer(format_duration, return_type=str, when_used="always"),
]


def format_time(value: datetime) -> str:
    """Format a time as RFC 3339 in UTC. Whole seconds get no fraction, as in Kubernetes."""
    try:
        utc = value.astimezone(UTC).replace(tzinfo=None)
    except OverflowError:  # The API server accepts times whose offset puts them outside the years 1 to 9999.
        utc = value.replace(tzinfo=None)
    timespec = "microseconds" if utc.microsecond else "seconds"
    return utc.isoformat(timespec=timespec) + "Z"


def format_micro_time(value: datetime) -> str:
    """Format a time as RFC 3339 with exactly six fractional digits, as Leases require."""
    return value.astimezone(UTC).replace(tzinfo=None).isoformat(timespec="microseconds") + "Z"


def _clamp_time(text: object, parse: ValidatorFunctionWrapHandler) -> datetime:
    """Keep a time far enough from the years 1 and 9999 that adding a duration or changing the zone cannot overflow."""
    try:
        value: datetime = parse(text)
    except ValueError:
        if isinstance(text, str) and (year := _YEAR_OUT_OF_RANGE.match(text)):
            return _MIN_TIME if year["early"] else _MAX_TIME
        raise
    if value.tzinfo is None:
        raise ValueError('the time has no time zone: use a value such as "2026-12-24T18:00:00Z"')
    if _MIN_TIME.year < value.year < _MAX_TIME.year - 1:  # Comparing times of different zones is many times slower.
        return value
    return min(max(value, _MIN_TIME), _MAX_TIME)


_SafeTime = Annotated[datetime, WrapValidator(_clamp_time)]
Time = Annotated[_SafeTime, PlainSerializer(format_time, return_type=str, when_used="always")]
MicroTime = Annotated[_SafeTime, PlainSerializer(format_micro_time, return_type=str, when_used="always")]


class KubeModel(BaseModel):
    """Base class of all models: immutable, camelCase in JSON, and tolerant of unknown fields."""

    model_config = ConfigDict(
        frozen=True,
        alias_generator=to_camel,
        populate_by_name=True,
        extra="ignore",
        ser_json_timedelta="float",
        defer_build=True,  # A command uses few of the models that it imports.
    )

    rules: ClassVar[tuple[CelRule, ...]] = ()
    """CEL rules that the CRD applies to the whole object. They are not checked on read."""

    def to_json(self) -> JsonObject:
        """Return the object as JSON values, omitting fields that are None."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True)

    def to_replacement_patch(self) -> JsonObject:
        """Return the object as JSON values for a merge patch that replaces the stored value completely.

        Unset fields become null, so the patch removes their old values. With `to_json` the old values would remain. A
        merge patch replaces lists as a whole, so unset fields inside lists are omitted.
        """
        return {key: _drop_nulls_in_lists(value) for key, value in self.model_dump(mode="json", by_alias=True).items()}


def _drop_nulls_in_lists(value: Any, *, in_list: bool = False) -> Any:
    """Remove nulls inside lists, where a merge patch would store them instead of deleting the field."""
    if isinstance(value, list):
        return [_drop_nulls_in_lists(entry, in_list=True) for entry in value]
    if isinstance(value, dict):
        return {
            key: _drop_nulls_in_lists(entry, in_list=in_list)
            for key, entry in value.items()
            if entry is not None or not in_list
        }
    return value


class OwnerReference(KubeModel):
    """A reference to the owner of an object. The garbage collector identifies the owner by `uid`."""

    api_version: str
    kind: str
    name: str
    uid: str
    controller: bool | None = None
    block_owner_deletion: bool | None = None


class ObjectMeta(KubeModel):
    """Object metadata. Fields that the API server sets are empty until the object is stored."""

    name: str = ""
    namespace: str | None = None
    uid: str = ""
    resource_version: str = ""
    generation: int | None = None
    creation_timestamp: Time | None = None
    deletion_timestamp: Time | None = None
    labels: dict[str, str] = Field(default_factory=dict)
    annotations: dict[str, str] = Field(default_factory=dict)
    finalizers: list[str] = Field(default_factory=list)
    owner_references: list[OwnerReference] = Field(default_factory=list)
    unreadable_field: UnreadableField | None = Field(default=None, exclude=True)
    """The path and value of the first field that could not be read completely. The reader sets it. It is not stored."""

    def controller_owner(self) -> OwnerReference | None:
        """Return the owner reference with `controller: true`, or None."""
        return next((owner for owner in self.owner_references if owner.controller), None)


class Condition(KubeModel):
    """An entry of `status.conditions`, identified by `type`."""

    type: Annotated[str, Bounds(min_length=1, max_length=316)]
    """Type of the condition."""
    status: Annotated[str, OneOf(("True", "False", "Unknown"))] = Field(pattern="^(True|False|Unknown)$")
    """True, False or Unknown."""
    reason: Annotated[str, Bounds(max_length=1024)] = ""
    """Machine-readable reason in CamelCase."""
    message: Annotated[str, Bounds(max_length=32768)] = ""
    """Human-readable details."""
    last_transition_time: Time | None = None
    """When `status` last changed."""
    observed_generation: int | None = None
    """Generation of the spec that the condition describes."""


# A list-type map, so that server-side apply merges conditions by `type`.
Conditions = Annotated[list[Condition], ListType("map", ("type",)), Bounds(max_items=32)]


@dataclass(frozen=True, slots=True)
class ResourceInfo:
    """Identifies an API resource by group ("" for core), version, kind, plural name and scope."""

    group: str
    version: str
    kind: str
    plural: str
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        """`group/version`, or only `version` for the core group."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def group_resource(self) -> str:
        """`plural.group`, as used in API server error messages."""
        return f"{self.plural}.{self.group}" if self.group else self.plural


def describe_unreadable(field: UnreadableField | None) -> str:
    """Return the message for the path and value of a field that could not be read, or "" for None."""
    if field is None:
        return ""
    path, value = field
    if value is None:
        return f"{path}: this required field is missing"
    return f'{path}: this operator version does not support "{value}"'


class KubeObject(KubeModel):
    """Base class of all kinds. Each subclass sets `resource` to its API resource."""

    resource: ClassVar[ResourceInfo]
    read_limit: ClassVar[int] = 512 * 1024
    """The bytes that are read of each string, list or map. At least 64 KiB, unless all fields are expendable."""
    is_large: ClassVar[bool] = False
    """Large objects are normal, and are never cached. One that fits in a response buffer is then parsed whole."""
    expendable_fields: ClassVar[tuple[str, ...]] = ()
    """Path prefixes of fields that are safe to read only in part. `ALL_FIELDS` matches every field."""

    metadata: ObjectMeta = Field(default_factory=ObjectMeta)

    @property
    def name(self) -> str:
        """`metadata.name`."""
        return self.metadata.name

    @property
    def namespace(self) -> str:
        """`metadata.namespace`, or "" for a cluster-scoped object."""
        return self.metadata.namespace or ""

    @property
    def uid(self) -> str:
        """`metadata.uid`. Use it to identify an object, because a name can be reused."""
        return self.metadata.uid

    @property
    def unreadable_reason(self) -> str:
        """A message naming the field that could not be read completely, or "" if there is none."""
        return describe_unreadable(self.metadata.unreadable_field)

    @property
    def deleting(self) -> bool:
        """Whether the object is being deleted, that is, `metadata.deletionTimestamp` is set."""
        return self.metadata.deletion_timestamp is not None

    @override
    def to_json(self) -> JsonObject:
        """Return the object as a manifest, with `apiVersion` and `kind` and without empty metadata fields."""
        body = super().to_json()
        metadata = {key: value for key, value in body.get("metadata", {}).items() if value not in ("", {}, [])}
        return {
            "apiVersion": self.resource.api_version,
            "kind": self.resource.kind,
            **body,
            "metadata": metadata,
        }

    def owner_reference(self, *, controller: bool = False, block_owner_deletion: bool = False) -> OwnerReference:
        """Return an owner reference to this object, for the metadata of a dependent object."""
        return OwnerReference(
            api_version=self.resource.api_version,
            kind=self.resource.kind,
            name=self.name,
            uid=self.uid,
            controller=controller or None,
            block_owner_deletion=block_owner_deletion or None,
        )

    @classmethod
    def manifest_model(cls) -> type[KubeObject]:
        """Return the model of the JSON that `from_json` reads. It differs if the kind stores only a summary."""
        return cls

    @classmethod
    def from_json(cls, body: JsonObject) -> Self:
        """Parse an object received from the API server.

        Raises:
            pydantic.ValidationError: The object does not match the model.
        """
        return cls.model_validate(body)
