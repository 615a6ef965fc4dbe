"""PDUs and a PoE switch, served by net-snmp's snmpd.

snmpd handles the protocol and the access control. It passes each OID to the test process with `pass_persist`. The
OIDs and values are those of the vendors' MIBs.
"""

import contextlib
import socket
import socketserver
from types import MappingProxyType

from devices.base import Device, Fault, RejectedCommandError
from devices.process import ServerProcess, udp_ready
from devices.scripted import serving
from kube_sandbox.net import free_port

COMMUNITY = "s3cret-community"
_MODULES = "pass_persist,vacm_conf,usmConf,snmpEngine"


class Pdu(Device):
    """An APC PDU with outlet meters. `secrets` has the community, and `user` has the v3 credentials.

    Attributes:
        protocols: The v3 user's authentication and privacy protocol. Set it before the device starts.
        only_v1: Ignore requests of other versions, as old units do. Set it before the device starts.
        overrides: Values by OID that replace those of the device. None removes the OID.
    """

    driver = "snmp"
    transport = "udp"
    immune_to = MappingProxyType({Fault.BUSY: "pass_persist cannot answer resourceUnavailable"})
    profile = "apc"
    STATES = MappingProxyType({"on": 1, "off": 2, "powering_off": 1, "powering_on": 2})
    STATE = "1.3.6.1.4.1.318.1.1.12.3.3.1.1.4.3"
    PENDING = "1.3.6.1.4.1.318.1.1.12.3.5.1.1.5.3"
    METER = "1.3.6.1.4.1.318.1.1.26.9.4.3.1.7.3"

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets, self.wrong_secrets = {"community": COMMUNITY}, {"community": "reader-0nly"}
        self.user = {"username": "autoscaler", "authPassword": "auth-s3cret-1", "privPassword": "priv-s3cret-1"}
        self.protocols = ("SHA", "AES")
        self.only_v1 = False
        self.overrides = {}
        self.port = free_port()
        self._reported = ""
        self._connections = []
        self._stopped = False
        self._cleanup = contextlib.ExitStack()

    def settings(self):
        agent = {"address": "127.0.0.1", "port": self.port, "secretName": "device"}
        return {**agent, "outlet": 3, "profile": self.profile}

    def values(self):
        """Return the values other than the state, each as an integer or as a `pass_persist` type and a value."""
        return {self.PENDING: 1 if self._reported.startswith("powering") else 2, self.METER: int(self.machine.watts)}

    def writes(self):
        """Return the OID and value that power on, and those that power off."""
        return (self.STATE, 1), (self.STATE, 2)

    def __enter__(self):
        values_port = self._cleanup.enter_context(serving(socketserver.ThreadingTCPServer, self._serve_values))
        script, config = self.folder / "values.sh", self.folder / "snmpd.conf"
        script.write_text(f"exec 3<>/dev/tcp/127.0.0.1/{values_port}\ncat <&0 >&3 &\ncat <&3\nkill $!\n")
        name, auth_password, priv_password = self.user.values()
        auth, priv = self.protocols
        config.write_text(
            f"rwcommunity {COMMUNITY}\nrocommunity {self.wrong_secrets['community']}\n"
            f"createUser {name} {auth} {auth_password} {'' if priv == 'none' else f'{priv} {priv_password}'}\n"
            f"rwuser {name} {'auth' if priv == 'none' else 'priv'}\n"
            + "[snmp] disableSNMPv2c yes\n" * self.only_v1
            + "".join(f"pass_persist {tree} /bin/bash {script}\n" for tree in (".1.3.6.1.2.1.105", ".1.3.6.1.4.1"))
        )
        command = [
            *("env", "MIBS=", f"SNMP_PERSISTENT_DIR={self.folder / 'state'}", "/usr/sbin/snmpd"),
            *("-f", "-Lo", "-r", "-C", "-c", config, "-I", _MODULES, f"udp:127.0.0.1:{self.port}"),
        ]
        self._cleanup.callback(ServerProcess(command, self.folder / "snmpd.log", udp_ready(self.port)).stop)
        return self

    def stop(self):
        self._stopped = True
        for connection in self._connections:  # This ends the scripts, which would outlive snmpd.
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self._cleanup.close()

    def _serve_values(self, connection, _client):
        """Speak the `pass_persist` protocol of snmpd.conf(5)."""
        self._connections.append(connection)
        if self._stopped:  # The script connected too late for `stop` to end it.
            return
        with contextlib.suppress(OSError, StopIteration), connection.makefile() as stream:
            lines = filter(None, map(str.strip, stream))
            for request in lines:
                if request == "PING":
                    reply = "PONG"
                elif request == "set":
                    reply = self._set(next(lines)[1:], next(lines))
                else:
                    reply = self._get(next(lines)[1:], is_next=request == "getnext")
                connection.sendall(f"{reply}\n".encode())

    def _get(self, oid, *, is_next):
        commands = {name: -1 for name, _ in self.writes()}  # snmpd writes only an OID that it can read.
        if oid == self.STATE and not is_next:
            self._reported = self.machine.report(unknown="unknown", **{state: state for state in self.STATES})
        values = commands | self.values() | {self.STATE: self.STATES.get(self._reported, 99)} | self.overrides
        values = {name: value for name, value in values.items() if value is not None}
        if is_next:
            oid = min((name for name in values if _arcs(name) > _arcs(oid)), key=_arcs, default=None)
        if oid not in values:
            return "NONE"
        kind, value = values[oid] if isinstance(values[oid], tuple) else ("integer", values[oid])
        return f".{oid}\n{kind}\n{value}"

    def _set(self, oid, typed_value):
        on, off = ((name, f"integer {value}") for name, value in self.writes())
        if (oid, typed_value) not in {on, off}:
            return "wrong-value" if oid in {on[0], off[0]} else "not-writable"
        try:
            self.machine.command(on=(oid, typed_value) == on)
        except RejectedCommandError:
            return "inconsistent-value"
        return "DONE"


def _arcs(oid):
    return [int(arc) for arc in oid.split(".")]


class CyberPowerPdu(Pdu):
    profile = "cyberpower"
    STATE = "1.3.6.1.4.1.3808.1.1.3.3.3.1.1.4.3"
    PENDING = "1.3.6.1.4.1.3808.1.1.3.3.5.1.1.5.3"
    METER = "1.3.6.1.4.1.3808.1.1.3.3.5.1.1.8.3"


class EatonPdu(Pdu):
    profile = "eaton"
    STATES = MappingProxyType({"off": 0, "on": 1, "powering_off": 2, "powering_on": 3})
    STATE = "1.3.6.1.4.1.534.6.6.7.6.6.1.2.0.3"
    METER = "1.3.6.1.4.1.534.6.6.7.6.5.1.3.0.3"

    def values(self):
        return {self.METER: int(self.machine.watts)}

    def writes(self):
        return ("1.3.6.1.4.1.534.6.6.7.6.6.1.4.0.3", 0), ("1.3.6.1.4.1.534.6.6.7.6.6.1.3.0.3", 0)


class RaritanPdu(Pdu):
    """Its meter has one decimal digit."""

    profile = "raritan"
    STATES = MappingProxyType({"on": 7, "off": 8})
    STATE = "1.3.6.1.4.1.13742.6.4.1.2.1.3.1.3"
    METER = "1.3.6.1.4.1.13742.6.5.4.3.1.4.1.3.5"
    METER_IS_AVAILABLE = "1.3.6.1.4.1.13742.6.5.4.3.1.2.1.3.5"

    def values(self):
        return {
            self.METER: ("gauge", int(self.machine.watts * 10)),
            self.METER_IS_AVAILABLE: 1,
            "1.3.6.1.4.1.13742.6.3.5.4.1.7.1.3.5": ("gauge", 1),
        }

    def writes(self):
        return tuple(("1.3.6.1.4.1.13742.6.4.1.2.1.2.1.3", value) for value in (1, 0))


class LiebertPdu(Pdu):
    """A unit without a profile, whose states differ from its commands. The OIDs are those of fence_emerson."""

    profile = "custom"
    immune_to = Pdu.immune_to | {
        Fault.TRANSITION: "a custom profile has only an on and an off value",
        Fault.WRONG_METER: "this unit has no meter",
    }
    STATES = MappingProxyType({"on": 2, "off": 1})
    STATE = "1.3.6.1.4.1.476.1.42.3.8.50.20.1.95.1.1.3"
    COMMAND = "1.3.6.1.4.1.476.1.42.3.8.50.20.1.100.1.1.3"

    def settings(self):
        values = {"onValue": 1, "offValue": 0, "stateOnValue": 2, "stateOffValue": 1}
        return {
            **super().settings(),
            "outlet": None,
            "commandOid": self.COMMAND,
            "stateOid": f".{self.STATE}",
            **values,
        }

    def values(self):
        return {}

    def writes(self):
        return (self.COMMAND, 1), (self.COMMAND, 0)


class PoeSwitch(Pdu):
    """Port 3 of a switch with POWER-ETHERNET-MIB and Cisco's meter, which counts milliwatts."""

    profile = "poe"
    immune_to = MappingProxyType({**Pdu.immune_to, Fault.TRANSITION: "a port has no delayed commands"})
    STATE = "1.3.6.1.2.1.105.1.1.1.3.1.3"
    DETECTION = "1.3.6.1.2.1.105.1.1.1.6.1.3"
    METER = "1.3.6.1.4.1.9.9.402.1.2.1.1.9.1.3"

    def settings(self):
        return {
            **super().settings(),
            "powerOid": "1.3.6.1.4.1.9.9.402.1.2.1.1.9.{group}.{outlet}",
            "powerDivisor": 1000,
        }

    def values(self):
        return {
            self.DETECTION: 3 if self.machine.on else 1,
            self.METER: ("gauge", int(self.machine.watts * 100)),
        }
