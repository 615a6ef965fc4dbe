"""Settings of the power drivers: one model for each driver under a slot's `spec.power`.

Only the CRD generator and the power Job import these models. The manager passes the settings on as plain JSON. See
docs/design/power-drivers.md.
"""

from enum import StrEnum
from typing import Annotated, ClassVar
from urllib.parse import urlsplit

from pydantic import Field

from homelab_api.driver_catalog import CHECK_USER, PLUG_IS_BUTTON
from homelab_api.http_requests import HttpCommand, HttpMeter, HttpQuery, HttpStatus, StateValues
from homelab_api.meta import KubeModel
from homelab_api.schema import (
    Bounds,
    CelRule,
    DnsSubdomain,
    ExplicitDefault,
    Host,
    LabelValue,
    ListType,
    Number,
    OneOf,
    Port,
)


def _pattern_rule(pattern: str, expected: str, fix: str) -> CelRule:
    """Return a rule that requires a match. Its error reads `"<value>" is not <expected>: <fix>`."""
    text = f"is not {expected}: {fix}"
    return CelRule(f"self.matches('{pattern}')", f"this {text}", expression=f"'\"' + self + '\" {text}'")


_NO_CREDENTIALS = CelRule(
    "!self.contains('@') && !self.contains('?')",
    "the address must not contain credentials or a query: put the username and password in the Secret",
)
Url = Annotated[
    str,
    Bounds(min_length=8, max_length=512),
    _NO_CREDENTIALS,
    _pattern_rule("^https?://[^/ ]+(/[^ ]*)?$", "a valid URL", "use https://HOST or http://HOST"),
]
Mac = Annotated[
    str,
    Bounds(max_length=32),
    _pattern_rule("^([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}$", "a MAC address", "use the form 52:54:00:12:34:56"),
]
HardAfter = Annotated[int | None, Bounds(minimum=10, maximum=3600)]
_FINGERPRINT = _pattern_rule("^[0-9A-Fa-f]{64}$", "a SHA-256 fingerprint", "use 64 hexadecimal digits without colons")

# A CEL expression that counts how many of the three certificate options are set.
_TLS_OPTION_COUNT = (
    "[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size()"
)


class HttpDeviceSettings(KubeModel):
    """Common settings of HTTP devices: the address and how to verify the certificate."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            f"{_TLS_OPTION_COUNT} == (self.address.startsWith('https:') ? 1 : 0)",
            "for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, "
            "set none of them",
        ),
    )

    address: Url
    """URL of the device, for example `https://10.0.0.21`."""
    ca_secret_name: DnsSubdomain | None = None
    """Secret with the device's CA in `ca.crt`. HTTPS needs this, `certificateSha256` or `insecureSkipVerify`."""
    certificate_sha256: Annotated[str | None, _FINGERPRINT] = Field(default=None, alias="certificateSha256")
    """SHA-256 fingerprint of the device's certificate. Use it for a self-signed certificate."""
    insecure_skip_verify: Annotated[
        bool | None,
        CelRule("self", "insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256"),
    ] = None
    """Accept any certificate. An attacker on the network can then read the password."""
    legacy_tls: bool = False
    """For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange, small keys and unsafe renegotiation."""


class GracefulShutdownSettings(KubeModel):
    """Common settings of devices that support both a graceful shutdown and a forced power-off."""

    hard_after_seconds: HardAfter = None
    """Force power off if the machine is still on this long after a graceful shutdown request. Default: never."""
    hard_if_no_soft: bool = False
    """Force power off immediately if the device does not support graceful shutdown."""


class WakeOnLan(KubeModel):
    """Wake-on-LAN settings. Requires the Helm value `wakeOnLan.enabled=true`."""

    mac: Mac
    """MAC address of the machine's network card."""
    broadcast: Host | None = None
    """Broadcast address to send to. Defaults to that of the machine's subnet."""
    port: Port = 9
    """UDP destination port of the packet."""
    secure_on_secret_name: DnsSubdomain | None = None
    """Secret with the SecureOn password in `secureOn`, formatted like a MAC address."""
    interface: Annotated[str | None, Bounds(min_length=1, max_length=15)] = None
    """Interface to send from. Defaults to every interface that leads to the machine's network."""
    lan: Annotated[LabelValue, Bounds(min_length=1, max_length=63)] = "true"
    """Value of the label `node-restriction.kubernetes.io/homelab-wake` on the nodes in the machine's network."""


class SshLogin(KubeModel):
    """Common settings of SSH connections."""

    host: Host
    """Host name or IP address."""
    port: Port = 22
    """SSH port."""
    user: Annotated[str, Bounds(min_length=1, max_length=64)] = "root"
    """User to log in as."""
    secret_name: DnsSubdomain
    """Secret with the private key in `ssh-privatekey` and an optional `passphrase`."""
    host_key: Annotated[
        str,
        Bounds(min_length=16, max_length=2048),
        _pattern_rule(
            "^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$",
            "a public key",
            "use the line that `homelab-autoscaler power hostkey HOST` prints",
        ),
    ]  # fmt: skip
    """Public key of the host. The connection is rejected if the key differs."""


class SshCheck(SshLogin):
    """Settings for an activity check over SSH. It needs a key that cannot power the machine off."""

    user: Annotated[str, Bounds(min_length=1, max_length=64)] = CHECK_USER
    """User to log in as."""
    command: Annotated[str, Bounds(max_length=4096)] = ""
    """Command that prints `idle`, `in use: REASON` or `guest: REASON`. Defaults to the script that `init` installs."""
    allow_shared_user: bool = False
    """Allow the user of the shutdown. First make sure that sshd has no `ForceCommand` for that user."""


class Ssh(SshLogin):
    """Settings for running a command over SSH, on the machine itself or on a host that controls it."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '')",
            "otherHost requires a command, because the default command would power off that host: set command",
            field_path=".command",
        ),
    )

    command: Annotated[str, Bounds(max_length=4096)] = ""
    """Command to run. Defaults to powering off the system."""
    other_host: bool = False
    """The host controls the machine, as a hypervisor does. A successful command then confirms the operation."""


class Ipmi(GracefulShutdownSettings):
    """Settings for a BMC that supports IPMI 2.0 over LAN."""

    address: Host
    """Host name or IP address of the BMC."""
    port: Port = 623
    """UDP port of the BMC."""
    secret_name: DnsSubdomain
    """Secret with `username` and `password`."""


class Redfish(HttpDeviceSettings, GracefulShutdownSettings):
    """Settings for a BMC that supports Redfish. PiKVM also works."""

    system: Annotated[str | None, Bounds(min_length=1, max_length=256)] = None
    """ID of the system, if the BMC manages several."""
    secret_name: DnsSubdomain
    """Secret with `username` and `password`."""


class Amt(HttpDeviceSettings, GracefulShutdownSettings):
    """Settings for Intel AMT (vPro). The port in `address` defaults to 16993 for HTTPS and 16992 for HTTP."""

    secret_name: DnsSubdomain
    """Secret with `username` and `password`."""

    @staticmethod
    def with_default_port(address: str) -> str:
        """Return the address with the port of AMT, unless it has a port. Raises ValueError for an invalid port."""
        url = urlsplit(address)
        port = 16993 if url.scheme == "https" else 16992
        return address if url.port else url._replace(netloc=f"{url.netloc}:{port}").geturl()


class PlugKind(StrEnum):
    """Supported smart plug APIs."""

    SHELLY = "shelly"
    SHELLY_GEN1 = "shelly-gen1"
    TASMOTA = "tasmota"
    HOME_ASSISTANT = "homeassistant"


class OffEffect(StrEnum):
    """What a power-off request does to a running machine."""

    SHUTDOWN = "shutdown"
    CUT_POWER = "cutPower"


_RELAY_RULES = (
    CelRule(
        "!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)",
        "idleBelowWatts and cutRunning are mutually exclusive: remove one of them",
    ),
)


class Relay(KubeModel):
    """Common settings of relays. A relay removes mains power without shutting down the operating system."""

    idle_below_watts: Annotated[Number | None, Bounds(minimum=1, maximum=1000)] = None
    """Remove power only after a working meter stays below this value. Required unless `cutRunning` is set."""
    cut_running: bool = False
    """Remove power without a meter, unless an earlier step failed to shut down the machine. Data may be lost."""


class Plug(HttpDeviceSettings, Relay):
    """Settings for a smart plug with an HTTP API, or for a switch, button or script in Home Assistant."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        *HttpDeviceSettings.rules,
        *_RELAY_RULES,
        CelRule(
            "self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))",
            "kind homeassistant requires entity and secretName: set both",
        ),
        CelRule(
            "self.kind == 'homeassistant' || !(has(self.stateEntity) || has(self.toggle) || has(self.offEffect))",
            "stateEntity, toggle and offEffect require kind homeassistant: remove them",
        ),
        CelRule(
            f"!{PLUG_IS_BUTTON.cel.format('self')} || has(self.stateEntity) || has(self.toggle) && !self.toggle",
            "a button or script could reverse the power state: set stateEntity, or toggle: false if it cannot",
        ),
        CelRule(
            f"!has(self.idleBelowWatts) || !{PLUG_IS_BUTTON.cel.format('self')} "
            "&& (!has(self.offEffect) || self.offEffect == 'cutPower')",
            "idleBelowWatts requires a switch that removes power: remove it, and set stateEntity",
        ),
    )

    kind: PlugKind
    """API of the device. A Gen1 Shelly with a password needs `shelly-gen1`, which sends the password unencrypted."""
    entity: Annotated[str | None, Bounds(min_length=1, max_length=255)] = None
    """Home Assistant switch, button or script. For other kinds, the relay number (default: the first)."""
    state_entity: Annotated[str | None, Bounds(min_length=1, max_length=255)] = None
    """Home Assistant entity that is on while the machine is on, for example a binary sensor on its power LED."""
    toggle: bool | None = None
    """Triggering `entity` reverses the power state. Default: true for a button or script, false for a switch."""
    off_effect: OffEffect | None = None
    """Whether `entity` shuts down or removes power. Default for a switch: `cutPower`. Others have no default."""
    power_entity: Annotated[str | None, Bounds(min_length=1, max_length=255)] = None
    """Home Assistant power sensor, for example `sensor.rack_1_power`."""
    energy_entity: Annotated[str | None, Bounds(min_length=1, max_length=255)] = None
    """Home Assistant total energy sensor, for example `sensor.rack_1_energy`."""
    secret_name: DnsSubdomain | None = None
    """Secret with `password` and an optional `username` (default: admin). For Home Assistant, with `token`."""


class HttpAuth(StrEnum):
    """HTTP authentication schemes."""

    BASIC = "basic"
    DIGEST = "digest"
    BEARER = "bearer"


_AUTH_RULE = CelRule("!has(self.auth) || has(self.secretName)", "auth requires a Secret: set secretName")


class HttpCheck(HttpDeviceSettings):
    """Settings for an activity check over HTTP. A value that is in neither list keeps the machine on."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        *HttpDeviceSettings.rules,
        _AUTH_RULE,
        CelRule(
            "self.request.path.startsWith('/') && !self.request.path.contains('#')",
            "start the path with a slash, and write # as %23",
            field_path=".request.path",
        ),
        CelRule(
            "!self.idleValues.exists(idle, self.inUseValues.exists(used, used.lowerAscii() == idle.lowerAscii()))",
            "inUseValues and idleValues have a value in common: remove it from one list",
            field_path=".idleValues",
        ),
    )

    secret_name: DnsSubdomain | None = None
    """Secret with the credentials for `auth`, and with the values for `$(secret.KEY)`."""
    auth: HttpAuth | None = None
    """Log in with the Secret's `username` and `password`, or with its `token` for `bearer`."""
    request: HttpQuery
    """Request that reads the value. It must change nothing."""
    in_use_values: StateValues
    """Values that mean in use. Case is ignored."""
    idle_values: StateValues
    """Values that mean idle. Case is ignored."""
    reason_field: Annotated[str | None, Bounds(min_length=1, max_length=256)] = None
    """Dotted path to the reason in a JSON response, for example `attributes.friendly_name`."""


class Http(HttpDeviceSettings, Relay):
    """Settings for any device with an HTTP API. The slot describes the requests."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        *HttpDeviceSettings.rules,
        *_RELAY_RULES,
        CelRule(
            "!has(self.powerOff) || has(self.offEffect)",
            "set offEffect to shutdown if powerOff asks the operating system to shut down, or else to cutPower",
        ),
        CelRule(
            "!(has(self.idleBelowWatts) || has(self.cutRunning) && self.cutRunning) "
            "|| has(self.powerOff) && has(self.offEffect) && self.offEffect == 'cutPower'",
            "idleBelowWatts and cutRunning require powerOff and offEffect: cutPower",
        ),
        CelRule(
            "!has(self.idleBelowWatts) || has(self.status) && has(self.meter)",
            "idleBelowWatts requires status and meter: set both",
        ),
        CelRule(
            "!has(self.toggle) || !self.toggle || has(self.status)",
            "a toggle is sent only if the state is known: set status",
        ),
        _AUTH_RULE,
    )

    secret_name: DnsSubdomain | None = None
    """Secret with the credentials for `auth`, and with the values for `$(secret.KEY)`."""
    auth: HttpAuth | None = None
    """Log in with the Secret's `username` and `password`, or with its `token` for `bearer`."""
    power_on: HttpCommand | None = None
    """Request that powers on. Required for a startup."""
    power_off: HttpCommand | None = None
    """Request that powers off. Required for a shutdown."""
    off_effect: OffEffect | None = None
    """Whether `powerOff` asks the operating system to shut down, or removes power like a smart plug."""
    toggle: bool = False
    """The requests reverse the state, like a power button. They are sent once, and only if `status` shows the need."""
    status: HttpStatus | None = None
    """Request that reads the state. It must change nothing. Without it, the result of a command is not confirmed."""
    meter: HttpMeter | None = None
    """Request that reads the power draw. It must change nothing."""


Topic = Annotated[
    str,
    Bounds(min_length=1, max_length=512),
    CelRule("!self.contains('+') && !self.contains('#')", "a topic must belong to one plug: remove the + or #"),
]


class Mqtt(Relay):
    """Settings for a smart plug controlled through an MQTT broker, for example with Zigbee2MQTT or Tasmota."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        *_RELAY_RULES,
        CelRule(
            "!has(self.caSecretName) || self.broker.startsWith('mqtts:')",
            "caSecretName has no effect without TLS: use mqtts:// in broker, or remove caSecretName",
        ),
    )

    broker: Annotated[
        str,
        Bounds(min_length=8, max_length=512),
        _NO_CREDENTIALS,
        _pattern_rule("^mqtts?://[^/ ]+$", "a valid broker URL", "use mqtts://HOST or mqtt://HOST"),
    ]
    """URL of the broker, for example `mqtts://10.0.0.5:8883`."""
    secret_name: DnsSubdomain | None = None
    """Secret with `username` and `password`."""
    ca_secret_name: DnsSubdomain | None = None
    """Secret with the CA of the broker's certificate in `ca.crt`. Defaults to the system CAs."""
    command_topic: Topic
    """Topic for commands, for example `zigbee2mqtt/rack-1/set`."""
    state_topic: Topic
    """Topic on which the plug reports its state, for example `zigbee2mqtt/rack-1`."""
    power_topic: Topic | None = None
    """Topic on which the plug reports its power draw. Defaults to `stateTopic`."""
    availability_topic: Topic | None = None
    """Topic that shows whether the plug is online, for example `zigbee2mqtt/rack-1/availability`."""
    query_topic: Topic | None = None
    """Topic for state queries, for example `zigbee2mqtt/rack-1/get`. By default no query is sent."""
    query_payload: Annotated[str, Bounds(max_length=512)] = '{"state": ""}'
    """Payload of a state query. The default works for Zigbee2MQTT."""
    on_payload: Annotated[str, Bounds(min_length=1, max_length=512)] = "ON"
    """Payload that powers on."""
    off_payload: Annotated[str, Bounds(min_length=1, max_length=512)] = "OFF"
    """Payload that powers off."""
    state_field: Annotated[str, Bounds(max_length=256)] = "state"
    """Dotted path to the on/off value in the state JSON. Use "" if the payload is plain text."""
    power_field: Annotated[str, Bounds(max_length=256)] = "power"
    """Dotted path to the power in watts. A number selects an array element. Use "" if the payload is plain text."""


class Proxmox(HttpDeviceSettings, GracefulShutdownSettings):
    """Settings for a virtual machine or a container on Proxmox VE."""

    node: Annotated[str | None, Bounds(min_length=1, max_length=253)] = None
    """Proxmox node to try first. The guest is found on any node of the cluster."""
    vmid: Annotated[int, Bounds(minimum=100, maximum=999999999)]
    """ID of the virtual machine or container."""
    secret_name: DnsSubdomain
    """Secret with `tokenId` (USER@REALM!NAME) and `token`."""


class Talos(KubeModel):
    """Settings for the Machine API of Talos Linux, which has no SSH."""

    endpoints: Annotated[list[Host], ListType("atomic"), Bounds(max_items=8)] = Field(default_factory=list)
    """Control plane nodes that proxy the call. Defaults to the node itself."""
    node: Host
    """Host name or IP address of the machine."""
    secret_name: DnsSubdomain
    """Secret with a `talosconfig`, or with `ca.crt`, `tls.crt` and `tls.key`. It needs the `os:operator` role."""


class SnmpProfile(StrEnum):
    """The OIDs of a device: those of a PDU vendor, the standard ones for PoE ports, or the slot's own."""

    APC = "apc"
    CYBERPOWER = "cyberpower"
    EATON = "eaton"
    RARITAN = "raritan"
    POE = "poe"
    CUSTOM = "custom"


Oid = Annotated[
    str,
    Bounds(min_length=3, max_length=256),
    _pattern_rule(
        "^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$",
        "a numeric OID",
        "use the form 1.3.6.1.4.1.9.{outlet}",
    ),
]
SnmpInteger = Annotated[int | None, Bounds(minimum=-(2**31), maximum=2**31 - 1)]
_IS_CUSTOM = "(has(self.profile) && self.profile == 'custom')"


class Snmp(Relay):
    """Settings for an outlet of a switched power distribution unit (PDU), or for a PoE port of a switch."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        *_RELAY_RULES,
        CelRule(f"has(self.outlet) || {_IS_CUSTOM}", "set outlet to the number of the outlet or PoE port"),
        CelRule(
            f"{_IS_CUSTOM} ? has(self.commandOid) && has(self.onValue) && has(self.offValue) : !(has(self.commandOid) "
            "|| has(self.stateOid) || has(self.onValue) || has(self.offValue) || has(self.stateOnValue))",
            "profile custom requires commandOid, onValue and offValue, and no other profile uses them or stateOid",
        ),
        CelRule(
            "has(self.stateOnValue) == has(self.stateOffValue) && (!has(self.stateOnValue) || self.stateOnValue != "
            "self.stateOffValue) && (!has(self.onValue) || !has(self.offValue) || self.onValue != self.offValue)",
            "on and off need different values: check onValue and offValue, and stateOnValue and stateOffValue",
        ),
        CelRule(
            " && ".join(
                f"(!has(self.{oid}) || self.{oid}.contains('{{outlet}}') == has(self.outlet))"
                for oid in ("commandOid", "stateOid", "powerOid")
            ),
            "all OIDs must belong to the same outlet: set outlet, and write {outlet} for its number in each OID",
        ),
    )

    address: Host
    """Host name or IP address of the PDU or switch."""
    port: Port = 161
    """UDP port of the SNMP agent."""
    outlet: Annotated[int | None, Bounds(minimum=1, maximum=2**31 - 1)] = None
    """Number of the outlet, or index of the PoE port. Required unless the profile is `custom`."""
    group: Annotated[int, Bounds(minimum=0, maximum=2**31 - 1)] = 1
    """Group index of the PoE port, which is the number of the switch in a stack."""
    profile: Annotated[SnmpProfile, ExplicitDefault()] = SnmpProfile.APC
    """Vendor of the PDU, `poe` for a PoE port, or `custom` for your own OIDs."""
    secret_name: DnsSubdomain
    """Secret with `community` (SNMP v1 and v2c), or with `username`, `authPassword` and `privPassword` (SNMP v3)."""
    version: Annotated[str | None, OneOf(("v1", "v2c", "v3"))] = None
    """SNMP version. Defaults to `v3`, or to `v2c` if the Secret has only a community."""
    auth_protocol: Annotated[str, OneOf(("MD5", "SHA", "SHA-224", "SHA-256", "SHA-384", "SHA-512"))] = "SHA"
    """SNMP v3 authentication protocol."""
    priv_protocol: Annotated[str, OneOf(("none", "DES", "AES", "AES-192", "AES-256", "AES-192-C", "AES-256-C"))] = "AES"
    """SNMP v3 privacy protocol. `none` selects authNoPriv. Names that end in `-C` are Cisco's variants."""
    command_oid: Oid | None = None
    """For `custom`: the OID that switches the outlet."""
    on_value: SnmpInteger = None
    """For `custom`: the integer that powers on."""
    off_value: SnmpInteger = None
    """For `custom`: the integer that powers off."""
    state_oid: Oid | None = None
    """For `custom`: the OID of the outlet's state. Defaults to `commandOid`."""
    state_on_value: SnmpInteger = None
    """For `custom`: the state of an outlet that is on. Defaults to `onValue`."""
    state_off_value: SnmpInteger = None
    """For `custom`: the state of an outlet that is off. Defaults to `offValue`."""
    power_oid: Oid | None = None
    """OID of the outlet's power draw. It replaces the profile's. `{outlet}` and `{group}` stand for those fields."""
    power_divisor: Annotated[int, Bounds(minimum=1, maximum=1000000)] = 1
    """The value of `powerOid` is divided by this number to get watts. Use 1000 for milliwatts."""
