"""The names of the household's rules. docs/contributing/testing.md describes them."""

from collections.abc import Callable
from enum import StrEnum


class Rule(StrEnum):
    """A kind of harm."""

    # Lost work
    INTERRUPTED_BOOT = "interrupted boot"
    INTERRUPTED_USE = "interrupted use"
    INTERRUPTED_SCRIPT = "interrupted script"
    LOST_HOST = "lost host"
    LOST_SHARE = "lost share"
    DOOMED_POD = "doomed pod"
    DRAINED_BATTERY = "drained battery"

    # Availability
    NOT_WOKEN = "not woken"
    NO_PODS = "no pods"
    UNWANTED_POWER_OFF = "unwanted power-off"
    UNWANTED_POWER_ON = "unwanted power-on"
    REFUSED_REQUEST = "refused request"
    EVICTION_LOOP = "eviction loop"
    MISSED_USE = "missed use"

    # Waste
    NO_TRUE_REASON = "no true reason"
    ENDLESS_CYCLE = "endless cycle"
    WOKEN_AGAIN = "woken again"
    WOKEN_BY_STRANGER = "woken by a stranger"


type Report = Callable[[Rule, str], None]
"""Records a violation. The text continues a sentence that begins with the machine's name."""
