"""Power methods: which driver powers a machine on, which one powers it off, and the settings that they require.

Everything here is derived from the driver catalog and the drivers' models, so a new driver needs no change.
"""

from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Final, Literal, override

from pydantic.alias_generators import to_pascal, to_snake

from homelab_api import drivers
from homelab_api.crd.openapi import object_schema
from homelab_api.driver_catalog import DRIVERS, PLUG_IS_BUTTON, SHUTDOWN_DRIVERS, STARTUP_DRIVERS, is_relay

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject

type Operation = Literal["startup", "shutdown"]
PLACEHOLDER: Final = "REPLACE-ME"
"""Marks a value that the user must fill in. The API server rejects it in addresses, keys and Secret names."""
ACTIVITY_CHECK: Final = "activityCheck"
"""The slot's field. In flags and in `driver_schema`, it stands for the settings of a check over SSH."""
NO_SHUTDOWN: Final = "none"
"""Replaces the power-off driver of a standalone machine that the operator only wakes."""
_SHUTDOWN_WAIT_SECONDS: Final = 60
"""The time for the operating system to shut down before a relay without a power meter removes power."""


@cache
def driver_schema(driver: str) -> JsonObject:
    """Return the OpenAPI schema of a driver's settings, as in the slot's CRD."""
    return object_schema(
        drivers.SshCheck if driver == ACTIVITY_CHECK else getattr(drivers, to_pascal(to_snake(driver)))
    )


def field_schema(driver: str, path: str) -> JsonObject:
    """Return the schema of the field at a dotted path, such as `powerOn.method`. It is empty if there is none."""
    schema = driver_schema(driver)
    for name in path.split("."):
        schema = schema.get("properties", {}).get(name) or schema.get("additionalProperties") or {}
    return schema


def only_powers_on(driver: str, startup_settings: JsonObject) -> bool:
    """Return whether a shutdown needs other settings. An SSH command or a script has only one effect."""
    if driver == "plug":
        return PLUG_IS_BUTTON.holds(startup_settings) and startup_settings.get("toggle") is False
    return driver == "ssh"


def find_driver(text: str) -> str | None:
    """Return the driver with this name, ignoring case and hyphens, or None."""
    spellings = {name.lower(): name for name in DRIVERS} | {"wol": "wakeOnLan"}
    return spellings.get(text.strip().lower().replace("-", ""))


@dataclass(frozen=True, slots=True)
class PowerMethod:
    """The driver that powers a machine on and the driver that shuts it down, written as `ON+OFF` or as one driver."""

    on: str
    off: str

    @classmethod
    def parse(cls, text: str) -> PowerMethod:
        """Parse a method such as `ipmi` or `wakeOnLan+ssh`.

        Raises:
            ValueError: A driver does not exist or does not support its operation.
        """
        first, _, second = text.partition("+")
        on, off = find_driver(first), find_driver(second or first)
        if on in STARTUP_DRIVERS and second == NO_SHUTDOWN:
            return cls(on, NO_SHUTDOWN)
        if on not in STARTUP_DRIVERS or off not in SHUTDOWN_DRIVERS:
            raise ValueError(
                f'"{text}" cannot power a machine both on and off. Use one driver, such as ipmi, or ON+OFF, such as '
                f"wakeOnLan+ssh. ON is one of {', '.join(STARTUP_DRIVERS)}. "
                f"OFF is one of {', '.join(SHUTDOWN_DRIVERS)}, or {NO_SHUTDOWN} to only wake a standalone machine."
            )
        return cls(on, off)

    @override
    def __str__(self) -> str:
        return self.on if self.on == self.off != "ssh" else f"{self.on}+{self.off}"

    def build(self, settings_for: Callable[[str, Operation], JsonObject]) -> JsonObject:
        """Return a slot's `spec.power`. `settings_for` is called once for each device, with its driver."""
        on_settings = settings_for(self.on, "startup")
        if self.off == NO_SHUTDOWN:
            return {"startup": {self.on: on_settings}}
        if self.on == self.off and DRIVERS[self.on].two_way:
            return {self.on: on_settings}
        is_same_device = self.on == self.off and not only_powers_on(self.on, on_settings)
        off_settings = on_settings if is_same_device else settings_for(self.off, "shutdown")
        shutdown: JsonObject = {self.off: off_settings}
        if is_relay(self.on, on_settings) and not is_relay(self.off, off_settings):
            # The machine boots when its power returns, so the relay must remove power after the shutdown.
            wait = {"thenWaitSeconds": _SHUTDOWN_WAIT_SECONDS} if on_settings.get("cutRunning") else {}
            shutdown = {"sequence": [shutdown | wait, {self.on: on_settings}]}
        return {"startup": {self.on: on_settings}, "shutdown": shutdown}

    def template(self) -> JsonObject:
        """Return a slot's `spec.power` with a placeholder in each required field. Raises ValueError."""
        if self.off == NO_SHUTDOWN:
            raise ValueError(f'"{self}" has no shutdown method, which a node needs. Use for example {self.on}+ssh.')
        return self.build(lambda driver, _: dict.fromkeys(driver_schema(driver)["required"], PLACEHOLDER))


def suggested_methods() -> list[PowerMethod]:
    """Return one method for each driver. A driver that cannot shut a machine down gracefully is paired with SSH."""
    methods = []
    for name, driver in DRIVERS.items():
        on = name if driver.powers_on else "wakeOnLan"
        methods.append(PowerMethod(on, name if driver.powers_off and not driver.relay else "ssh"))
    return methods
