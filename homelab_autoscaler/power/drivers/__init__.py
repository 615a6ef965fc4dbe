"""The power drivers, one module per kind of device.

To add a driver, follow "Add a power driver" in docs/contributing/extending.md.
"""

from importlib import import_module
from types import MappingProxyType
from typing import TYPE_CHECKING

from pydantic.alias_generators import to_pascal, to_snake

from homelab_api.driver_catalog import DRIVERS
from homelab_autoscaler.power.driver import Driver, SettingError

if TYPE_CHECKING:
    from collections.abc import Mapping


def driver_class(name: str, settings: Mapping[str, object] = MappingProxyType({})) -> type[Driver]:
    """Import and return the driver for a field of the slot's `power` section.

    The field's name determines the module and the class: `wakeOnLan` is `wake_on_lan.WakeOnLanDriver`. Only that module
    is imported, because some drivers need large or optional libraries. A `plug` in Home Assistant has its own module.

    Raises:
        SettingError: This version has no such driver.
    """
    if name not in DRIVERS:
        raise SettingError(f'this version has no driver "{name}". Use one of {", ".join(sorted(DRIVERS))}')
    module_name = "home_assistant" if settings.get("kind") == "homeassistant" else to_snake(name)
    module = import_module(f"{__name__}.{module_name}")
    driver: type[Driver] = getattr(module, f"{to_pascal(module_name)}Driver")
    return driver
