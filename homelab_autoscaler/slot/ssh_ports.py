"""Finds the ports on which a slot's machine may run an SSH server."""

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node

_DEFAULT_PORT: Final = 22


def ssh_ports(slot: Node) -> set[int]:
    """Return port 22, and the ports of the slot's own SSH logins."""
    power, check = slot.spec.power, slot.spec.activity_check
    logins = [settings for _, name, settings in (power.drivers() if power else ()) if name == "ssh"]
    logins += [check.ssh] if check and check.ssh else []
    return {_DEFAULT_PORT, *(login.get("port", _DEFAULT_PORT) for login in logins if not login.get("otherHost"))}


def probed_ssh_ports(slot: Node) -> set[int]:
    """Return those of `ssh_ports` to which the slot's probes connect."""
    handlers = slot.spec.probe.handlers if slot.spec.probe else ()
    return {handler.tcp_socket.port for handler in handlers if handler.tcp_socket} & ssh_ports(slot)
