"""Decides whether a machine may get a power-on command although it may still be running."""

from typing import TYPE_CHECKING

from homelab_api.driver_catalog import TWO_WAY_DRIVERS

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node


def has_harmless_startup(slot: Node) -> bool:
    """Return whether the slot's startup has no effect on a running machine.

    That holds for a magic packet, and for the power-on command of a BMC or hypervisor. A relay may be turned off first,
    a button toggles the power, and a user's command or container can do anything.
    """
    power = slot.spec.power
    if power is None or (power.startup is not None and power.startup.after is not None):
        return False
    return any(name in {"wakeOnLan", *TWO_WAY_DRIVERS} for path, name, _ in power.drivers() if ".shutdown." not in path)


def can_wake_again(slot: Node) -> bool:
    """Return whether a machine that goes down under a ready claim gets another startup.

    That includes every standalone machine, because docs/design/standalone-machines.md requires a safe startup for it.
    """
    return slot.spec.probe is not None or has_harmless_startup(slot)
