"""Status conditions: building them, merging them by type, and telling which ones report a problem."""

from enum import Enum, IntEnum, StrEnum
from typing import TYPE_CHECKING, Final, Self

from homelab_api.meta import Condition
from homelab_api.plain_text import printable

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime


MAX_MESSAGE_LENGTH: Final = 1024
"""Maximum length of a message in characters. Kubernetes has the same limit for the message of an Event."""


def new_condition(
    condition_type: str,
    status: bool | None,  # noqa: FBT001 - calls read naturally as (type, True, reason)
    reason: str,
    message: str = "",
    observed_generation: int | None = None,
) -> Condition:
    """Build a condition for `merge_conditions`, which sets its transition time. A `status` of None means Unknown."""
    status_text = "Unknown" if status is None else str(status)
    safe_message = sanitize_message(message)
    return Condition(
        type=condition_type,
        status=status_text,
        reason=reason,
        message=safe_message,
        observed_generation=observed_generation,
    )


def sanitize_message(text: str, limit: int = MAX_MESSAGE_LENGTH) -> str:
    """Convert untrusted text to one printable line of at most `limit` characters.

    Text from nodes and users can have any length and content. An overlong message would make the API server reject the
    whole status update, and control characters would end up in the user's terminal.
    """
    line = printable(text[: limit + 1])
    return line if len(line) <= limit else f"{line[: limit - 1]}…"


def find_condition(conditions: Iterable[Condition], condition_type: str) -> Condition | None:
    """Return the condition of the given type, or None."""
    return next((entry for entry in conditions if entry.type == condition_type), None)


def merge_conditions(current: Sequence[Condition], changes: Iterable[Condition], now: datetime) -> list[Condition]:
    """Return `current` with `changes` merged in by type, keeping the order.

    The transition time only changes when the status does. Merging an unchanged condition therefore gives an equal
    result, and writing that result is a no-op.
    """
    merged = {entry.type: entry for entry in current}
    for change in changes:
        previous = merged.get(change.type)
        transition_time = previous.last_transition_time if previous and previous.status == change.status else now
        merged[change.type] = change.model_copy(update={"last_transition_time": transition_time})
    return list(merged.values())


def without_conditions(current: Sequence[Condition], *condition_types: str) -> list[Condition]:
    """Return `current` without the conditions of the given types."""
    return [entry for entry in current if entry.type not in condition_types]


class Severity(IntEnum):
    """How much attention a condition needs."""

    NORMAL = 0
    NOTICE = 1
    """Worth showing, but it also occurs in a healthy pool."""
    PROBLEM = 2


class Polarity(Enum):
    """The severity of a condition type when its status is True, and when it is False or Unknown."""

    NEUTRAL = (Severity.NORMAL, Severity.NORMAL)
    NOTICE_IF_TRUE = (Severity.NOTICE, Severity.NORMAL)
    NOTICE_UNLESS_TRUE = (Severity.NORMAL, Severity.NOTICE)
    PROBLEM_IF_TRUE = (Severity.PROBLEM, Severity.NORMAL)
    PROBLEM_UNLESS_TRUE = (Severity.NORMAL, Severity.PROBLEM)


class ConditionType(StrEnum):
    """Base class of condition types. A member cannot be defined without a polarity.

    A member is written as `NAME = "Type", polarity, *problem_reasons`. A condition with one of the problem reasons is
    a problem regardless of the polarity.
    """

    polarity: Polarity
    problem_reasons: tuple[str, ...]

    def __new__(cls, value: str, polarity: Polarity, *problem_reasons: str) -> Self:
        """Create a member whose value is the type name."""
        member = str.__new__(cls, value)
        member._value_ = value
        member.polarity = polarity
        member.problem_reasons = problem_reasons
        return member

    @classmethod
    def severity(cls, condition: Condition) -> Severity:
        """Return the severity of a condition. An unknown type, such as another controller's, is NOTICE if True."""
        known = next((member for member in cls if member == condition.type), None)
        if known is not None and condition.reason in known.problem_reasons:
            return Severity.PROBLEM
        if_true, otherwise = Polarity.NOTICE_IF_TRUE.value if known is None else known.polarity.value
        return if_true if condition.status == "True" else otherwise

    @classmethod
    def abnormal(cls, conditions: Iterable[Condition]) -> list[Condition]:
        """Return the conditions that are notices or problems."""
        return [condition for condition in conditions if cls.severity(condition) is not Severity.NORMAL]
