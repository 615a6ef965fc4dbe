"""Condition polarity: whether a condition reports normal operation, something to know, or a problem."""

from __future__ import annotations

from enum import Enum, IntEnum, StrEnum
from typing import TYPE_CHECKING, Self

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import Condition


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
        """Return the severity of a condition. An unknown type, such as another controller's, is never a problem."""
        known = next((member for member in cls if member == condition.type), None)
        if known is not None and condition.reason in known.problem_reasons:
            return Severity.PROBLEM
        if_true, otherwise = (Polarity.NOTICE_IF_TRUE if known is None else known.polarity).value
        return if_true if condition.status == "True" else otherwise

    @classmethod
    def abnormal(cls, conditions: Iterable[Condition]) -> list[Condition]:
        """Return the conditions that are notices or problems."""
        return [condition for condition in conditions if cls.severity(condition) is not Severity.NORMAL]
