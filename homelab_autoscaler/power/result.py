"""What a power Job reports to the operator: its exit code, and a JSON object as its termination message.

See docs/design/power-drivers.md.
"""

import json
from enum import IntEnum, StrEnum
from itertools import chain
from typing import Annotated, Final, Literal

from pydantic import AfterValidator, AwareDatetime, BeforeValidator, Field

from homelab_api.conditions import sanitize_message
from homelab_api.meta import KubeModel
from homelab_autoscaler.formats.from_1.power_result import convert_result
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.timetable import Timetable

MAX_MESSAGE_LENGTH: Final = 900
"""In characters. It has room for the explanation of a device."""
MAX_RESULT_BYTES: Final = 2048
"""The kubelet keeps 4 KiB of a termination message, and divides 12 KiB equally among the containers of a pod."""
MAX_CHECK_RESULT_BYTES: Final = 4096
"""For a result with a timetable. The pod of a power Job has at most three containers."""
_MAX_METER_VALUE: Final = 1e11


class ExitCode(IntEnum):
    """Exit code of a power Job. See the table in docs/troubleshooting/power-jobs.md."""

    DONE = 0
    SETTING = 10
    CREDENTIALS = 11
    CONNECTION = 12
    REJECTED = 13
    UNCONFIRMED = 14
    UNREACHABLE = 15
    INHIBITED = 16


class Activity(StrEnum):
    """The answer of an activity check."""

    IDLE = "Idle"
    """Nothing uses the machine."""
    IN_USE = "InUse"
    """A person or a program uses the machine."""
    GUEST = "Guest"
    """A guest, such as a virtual machine, runs on the machine."""
    MEASURING = "Measuring"
    """The check found no use, but has not yet measured the machine's load for long enough."""
    UNKNOWN = "Unknown"
    """The check failed."""
    UNREACHABLE = "Unreachable"
    """Unknown, because the check could not connect."""


USE_ANSWERS: Final = frozenset({Activity.IN_USE, Activity.GUEST})
FAILED_ANSWERS: Final = frozenset({Activity.UNKNOWN, Activity.UNREACHABLE})


NOTHING_SENT_CODES: Final = frozenset(ExitCode) - {ExitCode.DONE, ExitCode.UNCONFIRMED}
"""The exit codes which guarantee that no command took effect."""
_LABELS: Final[dict[int, str]] = {
    ExitCode.DONE: "done",
    ExitCode.SETTING: "invalid settings",
    ExitCode.CREDENTIALS: "authentication failed",
    ExitCode.CONNECTION: "connection failed",
    ExitCode.REJECTED: "rejected",
    ExitCode.UNCONFIRMED: "not confirmed",
    ExitCode.UNREACHABLE: "no response",
    ExitCode.INHIBITED: "inhibited",
}


def _plausible_or_none(value: float | None) -> float | None:
    return round(abs(value), 3) if value is not None and 0 <= value < _MAX_METER_VALUE else None  # abs() is for -0.0.


MeterValue = Annotated[float | None, AfterValidator(_plausible_or_none)]
MacAddress = Annotated[str, Field(pattern=r"^([0-9a-f]{2}(:[0-9a-f]{2})+)?$")]
OnOrOff = Literal[PowerAction.ON, PowerAction.OFF]


class PowerResult(KubeModel):
    """The termination message of a power driver. Decisions use the exit code and these fields, never `message`.

    Attributes:
        message: What happened, for users. For a failure, the cause and the fix.
        power_state: The state that the device confirmed at the end of a successful Job.
        unchanged: No command was sent, because the device already had the requested state.
        stopped: The driver received SIGTERM before it had finished.
        probe_incomplete: A probe had to leave something unchecked.
        no_answer: Wake-on-LAN gave up waiting for the machine to appear on the network. It may still boot.
        mac_address: The address that a Wake-on-LAN probe found.
        watts: The power draw during a probe.
        watt_hours: The meter's running total, from an unknown start time.
        verified_meters: The IDs of the meters that measured a running machine for the first time.
        meter_unreliable: A meter contradicted the state of the machine or its relay. This overrides `verified_meters`.
        activity: The answer of an activity check that ended the Job. `message` then has the reason, or the fix.
        timetable: The machine's own tasks, as the last activity check of the Job reported them.
        script_lacks_timetable: The installed check of a standalone machine is too old to report tasks.
        wrong_host_key: The activity check failed, because its SSH server has another host key.
        trusted_until: When each pinned certificate or CA of an HTTPS device expires, by its `trust_setting`.
    """

    message: Annotated[str, BeforeValidator(lambda text: sanitize_message(str(text), MAX_MESSAGE_LENGTH))] = ""
    power_state: OnOrOff | None = None
    unchanged: bool = False
    stopped: bool = False
    probe_incomplete: bool = False
    no_answer: bool = False
    mac_address: MacAddress = ""
    watts: MeterValue = None
    watt_hours: MeterValue = None
    verified_meters: tuple[str, ...] = ()
    meter_unreliable: bool = False
    activity: Activity | None = None
    timetable: Timetable | None = None
    script_lacks_timetable: bool = False
    wrong_host_key: bool = False
    trusted_until: dict[str, Annotated[AwareDatetime, Field(strict=False)]] = Field(default_factory=dict)

    @classmethod
    def parse(cls, text: str) -> PowerResult:
        """Read the termination message of a driver's container. An invalid or newer one confirms nothing."""
        try:
            return cls.model_validate_json(_in_current_format(text[:MAX_CHECK_RESULT_BYTES]), strict=True)
        except ValueError, RecursionError:
            if text.startswith("{") or text.endswith("}"):  # The kubelet can truncate either end.
                return cls(message="the driver's result cannot be read", probe_incomplete=True, meter_unreliable=True)
            return cls(message=text, probe_incomplete=True)  # Empty, or an error of the container runtime.

    def serialize(self) -> str:
        """Return the termination message. Only `message` and `timetable` are shortened to fit its limit."""
        result = self.model_copy(update={"timetable": None})
        while len(_encode(result)) > MAX_RESULT_BYTES and result.message:
            result = result.model_copy(update={"message": result.message[: len(result.message) * 3 // 4]})
        for timetable in chain([self.timetable], self.timetable.shortened()) if self.timetable else ():
            data = _encode(result.model_copy(update={"timetable": timetable}))
            if len(data) <= MAX_CHECK_RESULT_BYTES:
                return data.decode()
        return _encode(result).decode()

    @property
    def text(self) -> str:
        """The message and the meter's values, for users."""
        values = ((self.watts, "{:.1f} W"), (self.watt_hours, "{:.3f} Wh"))
        reading = ", ".join(template.format(value) for value, template in values if value is not None)
        return f"{self.message} (meter: {reading})" if reading else self.message

    def describe(self, code: int) -> str:
        """Return `text`, after the confirmed state or the meaning of the exit code."""
        label = self.power_state if code == ExitCode.DONE and self.power_state else _LABELS.get(code)
        return f"{label}: {self.text}" if label and self.text else self.text


def _encode(result: PowerResult) -> bytes:
    fields = result.model_dump(mode="json", by_alias=True, exclude_defaults=True)
    return json.dumps(fields | {"format": FORMAT}, ensure_ascii=False, separators=(",", ":")).encode()


def _in_current_format(text: str) -> str:
    """Return the JSON text of a result, which an earlier version may have written. Raises ValueError."""
    fields = json.loads(text)
    if not isinstance(fields, dict) or fields.get("format", FORMAT) not in range(1, FORMAT + 1):
        raise ValueError("the result has an unknown format")
    return json.dumps(convert_result(fields))
