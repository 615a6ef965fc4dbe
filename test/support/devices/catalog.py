"""The devices against which the contract tests run. Every driver that can confirm a result needs at least one."""

from devices.amt import Amt
from devices.http import HomeAssistant, Proxmox, Redfish, Shelly, ShellyGen1, Tasmota
from devices.ipmi import IpmiBmc
from devices.mqtt import MqttPlug
from devices.openssh import OpenSshMachine
from devices.snmp import Pdu
from devices.ssh import SshMachine
from devices.talos import TalosMachine

REAL_SERVERS = [IpmiBmc, MqttPlug, OpenSshMachine]
"""These need real servers from Debian packages, which `make test-partners` installs."""
DEVICES = [ShellyGen1, Shelly, Tasmota, HomeAssistant, Proxmox, Redfish, Amt, Pdu, SshMachine, TalosMachine]
DEVICES += REAL_SERVERS
