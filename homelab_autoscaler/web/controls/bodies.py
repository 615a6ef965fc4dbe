"""The request bodies of the actions. Forms and JSON requests are both validated with these models.

The names and docstrings of the models and their fields appear in the OpenAPI description.
"""

from typing import TYPE_CHECKING, Annotated, Any, Final, Self

from pydantic import BaseModel, ConfigDict, Field, ValidationError
from pydantic.alias_generators import to_camel

from homelab_api.conditions import sanitize_message
from homelab_api.meta import abbreviate
from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.actions.times import parse_end
from homelab_autoscaler.util.time_zones import load_zone

if TYPE_CHECKING:
    from datetime import datetime, timedelta
    from zoneinfo import ZoneInfo


MAX_REASON_LENGTH: Final = 120
"""Leaves room for the user's name in the 200 characters that a condition quotes."""
_CONTROL_CHARACTERS: Final = r"\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069"
"""Includes those that change the direction of text, which could disguise the name that follows a reason."""

ShortText = Annotated[str, Field(max_length=64)]
Reason = Annotated[str, Field(max_length=MAX_REASON_LENGTH, pattern=f"^[^{_CONTROL_CHARACTERS}]*$")]


class ActionBody(BaseModel):
    """The fields that every action accepts."""

    model_config = ConfigDict(
        extra="forbid", strict=True, frozen=True, alias_generator=to_camel, use_attribute_docstrings=True
    )

    revision: ShortText | None = None
    """The `revision` of a preview. The action is rejected if the object has changed since then."""
    time_zone: ShortText | None = None
    """An IANA time zone, such as Europe/Berlin, for an `until` without a UTC offset and for the times in messages."""

    @classmethod
    def parse(cls, values: object) -> Self:
        """Validate a decoded request body, or raise InvalidInputError."""
        try:
            return cls.model_validate(values)
        except ValidationError as error:
            raise cls._input_error(error.errors()[0]) from None

    @classmethod
    def field_names(cls) -> list[str]:
        """Return the names of the fields as a client sends them."""
        return [field.alias or name for name, field in cls.model_fields.items()]

    @classmethod
    def _input_error(cls, error: Any) -> InvalidInputError:
        value = abbreviate(repr(error["input"]))
        if not error["loc"]:
            return InvalidInputError(
                "", f"the body {value} is not a JSON object. Send {{}} for an action without fields."
            )
        field = sanitize_message(abbreviate(str(error["loc"][0])))
        problems = {
            "extra_forbidden": f"unknown field. Remove it, or use one of these: {', '.join(cls.field_names())}",
            "missing": 'this field is required. Use a duration, such as "90m"',
            "string_pattern_mismatch": f"{value} contains a control character. Use one line of text",
        }
        return InvalidInputError(field, problems.get(error["type"], f"{value} is invalid. {error['msg']}") + ".")

    @property
    def zone(self) -> ZoneInfo | None:
        """The value of `timeZone`. Raises InvalidInputError if the zone is unknown."""
        try:
            return None if self.time_zone is None else load_zone(self.time_zone)
        except ValueError as error:
            raise InvalidInputError("timeZone", f"{error}.") from None


class _TimedBody(ActionBody):
    duration: Annotated[ShortText | None, Field(alias="for")] = None
    """A duration, such as 90m or 3 hours. Do not combine it with `until`."""
    until: ShortText | None = None
    """An RFC 3339 timestamp. With `timeZone`, also a local time, such as 18:00, 7am or tomorrow 07:00."""

    def end(self, now: datetime, max_ahead: timedelta) -> datetime | None:
        """Return the time that `for` or `until` sets, or None without them. Raises InvalidInputError."""
        return parse_end(self.duration, self.until, now, max_ahead, self.zone, prefix="", needs_offset=not self.zone)


class ModeBody(_TimedBody):
    """Without `for` and `until`, the mode lasts until a user changes it. Otherwise it then becomes auto."""


class FreezeBody(_TimedBody):
    """Either `for` or `until` is required. A freeze lasts at most 7 days."""

    reason: Reason = ""
    """A note for other users."""


class ReclaimBody(ActionBody):
    """The fields of a reclaim."""

    reason: Reason = ""
    """A note for other users."""


class ExtendBody(ActionBody):
    """The fields of an extension."""

    duration: Annotated[ShortText, Field(alias="for")]
    """How much longer the window stays open, such as 90m or 4h."""
