"""Driver for an outlet of a switched power distribution unit (PDU), or for a PoE port of a switch.

No MIB is loaded. The numeric OIDs come from PowerNet-MIB (APC), CPS-MIB (CyberPower), EATON-EPDU-MIB, PDU2-MIB
(Raritan) and POWER-ETHERNET-MIB (RFC 3621).
"""

import math
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, override

from homelab_api.drivers import Snmp, SnmpProfile
from homelab_autoscaler.power.driver import (
    CommandFailedError,
    DeviceState,
    Driver,
    DriverContext,
    NoMeterError,
    SettingError,
)
from homelab_autoscaler.power.meter import PowerDraw
from homelab_autoscaler.power.transport.snmp_client import SnmpClient

if TYPE_CHECKING:
    from collections.abc import Mapping

_TRUE, _FALSE = 1, 2
"""SNMP's TruthValue."""
_DELIVERING_POWER: Final = 3
"""The value of pethPsePortDetectionStatus for a port that powers a device."""
_DETECTION_TIMEOUT: Final = 60.0
"""Seconds within which an enabled PoE port must deliver power."""
_NOT_DELIVERING: Final = (
    "the PoE port is enabled but delivers no power. Check outlet, the cable and the power budget of the switch"
)
_MAX_DECIMAL_DIGITS: Final = 9


@dataclass(frozen=True, slots=True, kw_only=True)
class _Profile:
    """The OIDs of one outlet. In each OID, `{outlet}` and `{group}` stand for those settings.

    Attributes:
        state: The OID of the outlet state.
        states: The meaning of each state value.
        on: The OID and value that turn the outlet on.
        off: The OID and value that turn the outlet off.
        pending: The OID that is true while a delayed command is about to change the state.
        detection: The OID that shows whether a PoE port delivers power.
        watts: The OID of the outlet's own power draw. Only PDUs that meter each outlet have it.
        watts_available: The OID that is false while `watts` has no meaning.
        watts_digits: The OID of the number of decimal digits in `watts`.
    """

    state: str
    states: Mapping[float, DeviceState]
    on: tuple[str, int]
    off: tuple[str, int]
    pending: str = ""
    detection: str = ""
    watts: str = ""
    watts_available: str = ""
    watts_digits: str = ""


def _single_oid_profile(oid: str, **others: str) -> _Profile:
    """Return a profile in which one OID both reports and sets the state, with 1 for on and 2 for off."""
    return _Profile(state=oid, states={1: DeviceState.ON, 2: DeviceState.OFF}, on=(oid, 1), off=(oid, 2), **others)


_PROFILES: Final[Mapping[SnmpProfile, _Profile]] = {
    SnmpProfile.APC: _single_oid_profile(
        "1.3.6.1.4.1.318.1.1.12.3.3.1.1.4.{outlet}",
        pending="1.3.6.1.4.1.318.1.1.12.3.5.1.1.5.{outlet}",
        watts="1.3.6.1.4.1.318.1.1.26.9.4.3.1.7.{outlet}",
    ),
    SnmpProfile.CYBERPOWER: _single_oid_profile(
        "1.3.6.1.4.1.3808.1.1.3.3.3.1.1.4.{outlet}",
        pending="1.3.6.1.4.1.3808.1.1.3.3.5.1.1.5.{outlet}",
        watts="1.3.6.1.4.1.3808.1.1.3.3.5.1.1.8.{outlet}",
    ),
    SnmpProfile.EATON: _Profile(
        state="1.3.6.1.4.1.534.6.6.7.6.6.1.2.0.{outlet}",
        states={0: DeviceState.OFF, 1: DeviceState.ON, 2: DeviceState.POWERING_OFF, 3: DeviceState.POWERING_ON},
        # Each command has its own OID. The value is a delay in seconds.
        on=("1.3.6.1.4.1.534.6.6.7.6.6.1.4.0.{outlet}", 0),
        off=("1.3.6.1.4.1.534.6.6.7.6.6.1.3.0.{outlet}", 0),
        watts="1.3.6.1.4.1.534.6.6.7.6.5.1.3.0.{outlet}",
    ),
    SnmpProfile.RARITAN: _Profile(
        state="1.3.6.1.4.1.13742.6.4.1.2.1.3.1.{outlet}",
        states={7: DeviceState.ON, 8: DeviceState.OFF},
        on=("1.3.6.1.4.1.13742.6.4.1.2.1.2.1.{outlet}", 1),
        off=("1.3.6.1.4.1.13742.6.4.1.2.1.2.1.{outlet}", 0),
        # The last number selects the sensor for active power.
        watts="1.3.6.1.4.1.13742.6.5.4.3.1.4.1.{outlet}.5",
        watts_available="1.3.6.1.4.1.13742.6.5.4.3.1.2.1.{outlet}.5",
        watts_digits="1.3.6.1.4.1.13742.6.3.5.4.1.7.1.{outlet}.5",
    ),
    SnmpProfile.POE: _single_oid_profile(
        "1.3.6.1.2.1.105.1.1.1.3.{group}.{outlet}", detection="1.3.6.1.2.1.105.1.1.1.6.{group}.{outlet}"
    ),
}


def _profile(settings: Snmp) -> _Profile:
    """Return the slot's profile, with its own `powerOid` if it has one."""
    profile = _PROFILES.get(settings.profile) or _custom_profile(settings)
    if settings.power_oid:
        return replace(profile, watts=settings.power_oid, watts_available="", watts_digits="")
    return profile


def _custom_profile(settings: Snmp) -> _Profile:
    oid, on, off = settings.command_oid, settings.on_value, settings.off_value
    if oid is None or on is None or off is None:
        raise SettingError("profile custom requires commandOid, onValue and offValue. Set them")
    states: dict[float, DeviceState] = {
        on if settings.state_on_value is None else settings.state_on_value: DeviceState.ON,
        off if settings.state_off_value is None else settings.state_off_value: DeviceState.OFF,
    }
    return _Profile(state=settings.state_oid or oid, states=states, on=(oid, on), off=(oid, off))


class SnmpDriver(Driver):
    """Controls one outlet or PoE port."""

    model = Snmp

    def __init__(self, settings: Snmp, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._profile = _profile(settings)
        self._client = SnmpClient(settings, context)
        self._detection_deadline = math.inf
        self._has_measured = False

    @override
    def read(self) -> DeviceState:
        """Return the outlet's state. A PoE port that is enabled but delivers no power is `PAUSED`."""
        value = self._get(self._profile.state)
        if value is None:
            raise SettingError(
                f"the device has no outlet state at {self._oid(self._profile.state)}. Check profile, outlet and "
                "group, and that the SNMP user or community may read this OID"
            )
        state = self._profile.states.get(value, DeviceState.UNKNOWN)
        if state is DeviceState.UNKNOWN:
            return state
        if self._get(self._profile.pending) == _TRUE:
            return DeviceState.POWERING_OFF if state is DeviceState.ON else DeviceState.POWERING_ON
        detection = self._get(self._profile.detection)
        if detection is None or (detection == _DELIVERING_POWER) == (state is DeviceState.ON):
            return state
        if state is DeviceState.OFF:
            return DeviceState.POWERING_OFF
        if self.context.clock.monotonic() >= self._detection_deadline:
            self._detection_deadline = math.inf
            raise CommandFailedError(_NOT_DELIVERING)
        return DeviceState.PAUSED

    @override
    def power_on(self) -> None:
        """Turn the outlet on immediately."""
        self._detection_deadline = self.context.clock.monotonic() + _DETECTION_TIMEOUT
        self._set(*self._profile.on)

    @override
    def power_off(self) -> None:
        """Turn the outlet off immediately."""
        self._set(*self._profile.off)

    @override
    def watts(self) -> PowerDraw | None:
        """Return the outlet's power draw."""
        value = self._get(self._profile.watts)
        # A negative value stands for "not supported". Divided, it would look like the noise of an idle meter.
        if value is None or value < 0:
            if self._has_measured:
                return None
            place = f"at {self._oid(self._profile.watts)}" if self._profile.watts else "without powerOid"
            raise NoMeterError(f"the outlet has no power meter {place}")
        self._has_measured = True
        digits = self._get(self._profile.watts_digits) or 0
        if self._get(self._profile.watts_available) == _FALSE or not 0 <= digits <= _MAX_DECIMAL_DIGITS:
            return None
        return PowerDraw(value / (self._settings.power_divisor if self._settings.power_oid else 10**digits))

    @override
    def check(self, state: DeviceState) -> str:
        """Describe the state, or a PoE port that delivers no power."""
        return _NOT_DELIVERING if self.read() is DeviceState.PAUSED else super().check(state)

    @override
    def close(self) -> None:
        """Close the SNMP client."""
        self._client.close()

    def _oid(self, template: str) -> str:
        numbers = template.format(outlet=self._settings.outlet, group=self._settings.group).lstrip(".").split(".")
        return ".".join(str(int(number)) for number in numbers)

    def _get(self, template: str) -> float | None:
        return self._client.get(self._oid(template)) if template else None

    def _set(self, template: str, value: int) -> None:
        self._client.set(self._oid(template), value)
