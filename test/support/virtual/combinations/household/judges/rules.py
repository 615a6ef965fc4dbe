"""The names of the household's rules. docs/contributing/testing.md describes them."""

from collections.abc import Callable
from enum import StrEnum


class Rule(StrEnum):
    """A kind of harm."""

    # Lost work
    INTERRUPTED_BOOT = "interrupted boot"
    INTERRUPTED_USE = "interrupted use"
    INTERRUPTED_SCRIPT = "interrupted script"
    INTERRUPTED_IMPORT = "interrupted import"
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
    MISSED_TASK = "missed task"
    UNREPORTED_TASK = "unreported task"
    APP_NOT_RESTORED = "app not restored"
    NEEDLESS_STOP = "needless stop"

    # Waste
    NO_TRUE_REASON = "no true reason"
    ENDLESS_CYCLE = "endless cycle"
    WOKEN_AGAIN = "woken again"
    WOKEN_BY_STRANGER = "woken by a stranger"
    WOKEN_BY_APP = "woken by an app"


type Report = Callable[[Rule, str], None]
"""Records a violation. The text continues a sentence that begins with the machine's name."""
