"""The records `boot` and `power-off-command` of formats 2 and 3."""

from typing import TYPE_CHECKING, Annotated, Final, Literal

import orjson
from pydantic import AwareDatetime, BaseModel, ConfigDict, Field, NonNegativeInt, ValidationError
from pydantic.alias_generators import to_camel

from homelab_autoscaler.formats.stored import DamagedRecordError, annotations_of, read_record

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

BOOT: Final = "infra.homecluster.dev/boot"
COMMAND: Final = "infra.homecluster.dev/power-off-command"
_KEYS_OF_FORMAT_4: Final = frozenset({"state", "origin", "command", "silentSince", "startup", "device", "wasShed"})

_Text = Annotated[str, Field(max_length=1024)]


class _Record(BaseModel):
    model_config = ConfigDict(alias_generator=to_camel, extra="allow", strict=True, defer_build=True)


class OldBoot(_Record):
    """The record `boot`."""

    id: _Text = ""
    since: AwareDatetime | None = None
    manual: bool = False
    has_owner: bool = False
    immediate_restarts: NonNegativeInt = 0
    startup_at: AwareDatetime | None = None
    startup_until: AwareDatetime | None = None
    claim_uid: _Text = ""
    carried_over: bool = False


class OldCommand(_Record):
    """The record `power-off-command`. Format 4 has the same keys in `boot`."""

    outcome: Literal["NotSent", "Unknown", "Sent", "AlreadyOff"] = "NotSent"
    at: AwareDatetime | None = None
    refused_at: AwareDatetime | None = None
    error: _Text = ""
    failure: Literal["Inhibited", "Unreachable"] | None = None
    node_before: _Text = ""
    last_heartbeat: _Text = ""
    is_repeated: bool = False
    is_stopping: bool = False


def read_records(slot: JsonObject) -> tuple[OldBoot, OldCommand] | None:
    """Return the slot's records, or None if it has neither or they are already converted.

    Raises:
        DamagedRecordError: One of them is invalid.
    """
    stored = annotations_of(slot)
    if COMMAND not in stored and (BOOT not in stored or not _KEYS_OF_FORMAT_4.isdisjoint(read_record(slot, BOOT))):
        return None
    return _read(OldBoot, slot, BOOT), _read(OldCommand, slot, COMMAND)


def _read[T: _Record](model: type[T], slot: JsonObject, key: str) -> T:
    try:
        return model.model_validate_json(orjson.dumps(read_record(slot, key)))
    except ValidationError as error:
        raise DamagedRecordError(key) from error
