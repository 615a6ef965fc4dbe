"""The power drivers, one module per kind of device.

To add a driver, create its module here, add it to `DRIVERS`, define its settings in `homelab_api.drivers`, add its
field to the slot's `power` section, and write its page in docs/power.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.power.driver import Driver, SettingError

if TYPE_CHECKING:
    from collections.abc import Mapping

DRIVERS: Final[Mapping[str, str]] = {
    "ipmi": "ipmi:IpmiDriver",
    "mqtt": "mqtt:MqttDriver",
    "plug": "plug:PlugDriver",
    "proxmox": "proxmox:ProxmoxDriver",
    "redfish": "redfish:RedfishDriver",
    "snmp": "snmp:SnmpDriver",
    "ssh": "ssh:SshDriver",
    "talos": "talos:TalosDriver",
    "wakeOnLan": "wake_on_lan:WakeOnLanDriver",
}
"""Maps a field of the slot's `power` section to "module:class". Only the driver in use is imported."""


def driver_class(name: str) -> type[Driver]:
    """Import and return the driver for a field of the slot's `power` section.

    Raises:
        SettingError: This version has no such driver.
    """
    if name not in DRIVERS:
        raise SettingError(f'no driver "{name}" in this version: use one of {", ".join(sorted(DRIVERS))}')
    module, _, attribute = DRIVERS[name].partition(":")
    driver: type[Driver] = getattr(import_module(f"{__name__}.{module}"), attribute)
    return driver
