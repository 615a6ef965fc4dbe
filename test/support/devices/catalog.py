"""The devices against which the contract tests run. Every driver that can confirm a result needs at least one."""

import pytest

from devices.amt import Amt
from devices.home_assistant import HomeAssistant, HomeAssistantButton
from devices.http import Redfish, Shelly, ShellyGen1, Tasmota
from devices.http_apis import EspHomeButton, EspHomePlug, Nginx
from devices.ipmi import IpmiBmc
from devices.mqtt import MqttPlug
from devices.openssh import OpenSshMachine
from devices.proxmox import Proxmox
from devices.snmp import LiebertPdu, Pdu, PoeSwitch
from devices.ssh import SshMachine
from devices.talos import TalosMachine

REAL_SERVERS = [IpmiBmc, MqttPlug, Nginx, OpenSshMachine, Pdu, PoeSwitch, LiebertPdu]
"""These need real servers from Debian packages, which `make test-partners` installs."""
DEVICES = [
    ShellyGen1,
    Shelly,
    Tasmota,
    HomeAssistant,
    HomeAssistantButton,
    Proxmox,
    Redfish,
    Amt,
    SshMachine,
    TalosMachine,
    EspHomePlug,
    EspHomeButton,
    *REAL_SERVERS,
]


def as_case(kind, *server_marks):
    """Return a device class as a test parameter. `server_marks` apply only to a real server."""
    marks = [pytest.mark.partners, *server_marks] if kind in REAL_SERVERS else []
    return pytest.param(kind, id=kind.__name__, marks=marks)
