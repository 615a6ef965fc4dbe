"""What each power driver is told: the fields of `spec.power`, one model for a driver.

The manager passes them on as they are, so it does not import them. The CRD generator and the Job that switches a
machine do. Source: power drivers, section 1.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, ClassVar

from pydantic import Field

from homelab_api.meta import KubeModel
from homelab_api.schema import Bounds, DnsSubdomain, LabelValue, ListKind, Rule, Shown


def _matches(pattern: str, kind: str, fix: str) -> Rule:
    text = f"is not {kind}: {fix}"
    return Rule(f"self.matches('{pattern}')", f"this {text}", f"'\"' + self + '\" {text}'")


_PLAIN = Rule(
    "!self.contains('@') && !self.contains('?')",
    "an address holds no credentials and no query: put user and password into the Secret",
)
Port = Annotated[int, Bounds(minimum=1, maximum=65535)]
Host = Annotated[
    str,
    Bounds(min_length=1, max_length=253),
    _matches("^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$", "a host", "write a name in "
             "lower case or an IP address, without scheme, port or user"),
]  # fmt: skip
Url = Annotated[
    str,
    Bounds(min_length=8, max_length=512),
    _PLAIN,
    _matches("^https?://[^/ ]+(/[^ ]*)?$", "an address", "write it as https://HOST or http://HOST"),
]
Mac = Annotated[
    str,
    Bounds(min_length=17, max_length=17),
    _matches("^([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}$", "a hardware address", "write six pairs like 52:54:00:12:34:56"),
]
HardAfter = Annotated[int | None, Bounds(minimum=10, maximum=3600)]
_FINGERPRINT = _matches("^[0-9A-Fa-f]{64}$", "a SHA-256 fingerprint", "write its 64 hexadecimal digits without colons")

_TRUST = "[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size()"


class WebDevice(KubeModel):
    """A device that is reached over HTTP, and how its certificate is judged."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"{_TRUST} == (self.address.startsWith('https:') ? 1 : 0)",
            "https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; "
            "plain http has no certificate, and takes none",
        ),
    )

    address: Url
    """Where the device answers, like `https://10.0.0.21`."""
    ca_secret_name: DnsSubdomain | None = None
    """Secret whose `ca.crt` signed the device's certificate."""
    certificate_sha256: Annotated[str | None, _FINGERPRINT] = Field(default=None, alias="certificateSha256")
    """SHA-256 fingerprint of the device's own certificate: for one that signed itself."""
    insecure_skip_verify: Annotated[
        bool | None, Rule("self", "false says nothing: name caSecretName or certificateSha256 instead")
    ] = None
    """`true` takes any certificate: whoever is on the way can read the password."""


class SoftFirst(KubeModel):
    """A device that can ask the system to go, and can cut it."""

    hard_after_seconds: HardAfter = None
    """Cut the machine if it is still on so long after it took the request to go. Absent: it is never cut."""
    hard_if_no_soft: bool = False
    """Cut it at once if the device does not know how to ask."""


class WakeOnLan(KubeModel):
    """A magic packet to the machine's network card. Needs the component `wake-on-lan`."""

    mac: Mac
    """Hardware address of the machine's network card."""
    broadcast: Host | None = None
    """Broadcast address to send to; by default that of the machine's own subnet."""
    port: Port = 9
    """UDP port that the packet names."""
    secure_on_secret_name: DnsSubdomain | None = None
    """Secret whose `secureOn` is the card's password, six pairs like a hardware address."""
    interface: Annotated[str | None, Bounds(min_length=1, max_length=15)] = None
    """Name of the interface to send from; by default every one that leads to the machine's network."""
    lan: Annotated[LabelValue, Bounds(min_length=1, max_length=63)] = "true"
    """Value of the label `infra.homecluster.dev/wake` on nodes that are on the machine's network."""


class Ssh(KubeModel):
    """A command over SSH, on the machine itself or on one that switches it."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '')",
            "otherHost needs a command: the default one would switch that host off",
            field_path=".command",
        ),
    )

    host: Host
    """Name or address of the machine."""
    port: Port = 22
    """Port of its SSH server."""
    user: Annotated[str, Bounds(min_length=1, max_length=64)] = "root"
    """Who logs in."""
    secret_name: DnsSubdomain
    """Secret with the private key in `ssh-privatekey`, and its `passphrase` if it has one."""
    host_key: Annotated[
        str,
        Bounds(min_length=16, max_length=2048),
        _matches("^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$", "a public key", "copy the line that `homelab-autoscaler power "
                 "hostkey HOST` prints"),
    ]  # fmt: skip
    """The host's public key: nothing is said to another one."""
    command: Annotated[str, Bounds(max_length=4096)] = ""
    """What is run; by default the system is powered off."""
    other_host: bool = False
    """The host is not the machine but one that switches it, like a hypervisor: the command's success is the proof."""


class Ipmi(SoftFirst):
    """A BMC that speaks IPMI 2.0 over the network."""

    address: Host
    """Name or address of the BMC."""
    port: Port = 623
    """Its UDP port."""
    cipher: Annotated[
        int | None,
        Rule("self in [3, 17]", "only the cipher suites 17 and 3 keep the password secret: leave it out, or name one"),
    ] = None
    """Cipher suite; by default 17, then 3."""
    secret_name: DnsSubdomain
    """Secret with `username` and `password`."""


class Redfish(WebDevice, SoftFirst):
    """A BMC that speaks Redfish; Intel AMT's console and PiKVM do as well."""

    system: Annotated[str | None, Bounds(min_length=1, max_length=256)] = None
    """Id of the system, where the BMC has several."""
    secret_name: DnsSubdomain
    """Secret with `username` and `password`."""


class PlugKind(StrEnum):
    """Plugs that are known."""

    SHELLY = "shelly"
    TASMOTA = "tasmota"
    HOME_ASSISTANT = "homeassistant"


_CUT_RULES = (
    Rule(
        "!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)",
        "idleBelowWatts and cutRunning contradict each other: leave one out",
    ),
)


class Relay(KubeModel):
    """A relay between the machine and the mains. It cuts: what runs is not asked to go."""

    idle_below_watts: Annotated[int | None, Bounds(minimum=1, maximum=1000)] = None
    """Cut only when the machine draws less than this in every reading of 30 seconds. Needed for switching off."""
    cut_running: bool = False
    """Cut whatever the machine draws. Files that are being written may be lost."""


class Plug(WebDevice, Relay):
    """A plug with a web server, or Home Assistant in front of any plug."""

    rules: ClassVar[tuple[Rule, ...]] = (
        *WebDevice.rules,
        *_CUT_RULES,
        Rule(
            "self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))",
            "homeassistant needs entity and secretName",
        ),
    )

    kind: PlugKind
    """What answers at the address."""
    entity: Annotated[str | None, Bounds(min_length=1, max_length=255)] = None
    """The switch in Home Assistant, like `switch.rack_1`; elsewhere the number of the relay, by default the first."""
    power_entity: Annotated[str | None, Bounds(min_length=1, max_length=255)] = None
    """Home Assistant's sensor of the watts, like `sensor.rack_1_power`."""
    energy_entity: Annotated[str | None, Bounds(min_length=1, max_length=255)] = None
    """Its sensor of the meter's total, like `sensor.rack_1_energy`."""
    secret_name: DnsSubdomain | None = None
    """Secret with `password`, and `username` if that is not admin; for Home Assistant with `token`."""


class Mqtt(Relay):
    """A plug behind an MQTT broker, like those of Zigbee2MQTT and Tasmota."""

    rules: ClassVar[tuple[Rule, ...]] = _CUT_RULES

    broker: Annotated[
        str,
        Bounds(min_length=8, max_length=512),
        _PLAIN,
        _matches("^mqtts?://[^/ ]+$", "a broker", "write it as mqtts://HOST or mqtt://HOST"),
    ]
    """Where the broker is, like `mqtts://10.0.0.5:8883`."""
    secret_name: DnsSubdomain | None = None
    """Secret with `username` and `password`."""
    ca_secret_name: DnsSubdomain | None = None
    """Secret whose `ca.crt` signed the broker's certificate; by default the system's authorities."""
    command_topic: Annotated[str, Bounds(min_length=1, max_length=512)]
    """Where the command is published, like `zigbee2mqtt/rack-1/set`."""
    state_topic: Annotated[str, Bounds(min_length=1, max_length=512)]
    """Where the plug tells its state, like `zigbee2mqtt/rack-1`."""
    query_topic: Annotated[str | None, Bounds(min_length=1, max_length=512)] = None
    """Where the plug is asked for its state, like `zigbee2mqtt/rack-1/get`; by default nobody asks."""
    query_payload: Annotated[str, Bounds(max_length=512)] = '{"state": "", "power": ""}'
    """What asks it; the default is for Zigbee2MQTT."""
    on_payload: Annotated[str, Bounds(min_length=1, max_length=512)] = "ON"
    """What switches on."""
    off_payload: Annotated[str, Bounds(min_length=1, max_length=512)] = "OFF"
    """What switches off."""
    state_field: Annotated[str, Bounds(max_length=256)] = "state"
    """Field of the state's JSON that says on or off, dots between levels; "" if the text alone says it."""
    power_field: Annotated[str, Bounds(max_length=256)] = "power"
    """Field of the state's JSON with the watts, dots between levels."""


class Proxmox(WebDevice, SoftFirst):
    """A virtual machine of Proxmox VE."""

    node: Annotated[str, Bounds(min_length=1, max_length=253)]
    """Name of the Proxmox node."""
    vmid: Annotated[int, Bounds(minimum=100, maximum=999999999)]
    """Number of the virtual machine."""
    secret_name: DnsSubdomain
    """Secret with `tokenId` (USER@REALM!NAME) and `token`."""


class Talos(KubeModel):
    """The Machine API of Talos Linux, which has no SSH."""

    endpoints: Annotated[list[Host], ListKind("atomic"), Bounds(max_items=8)] = Field(default_factory=list)
    """Machines that pass the call on, like control planes; by default the node itself."""
    node: Host
    """Name or address of the machine."""
    secret_name: DnsSubdomain
    """Secret with `ca.crt`, `tls.crt` and `tls.key` of a talosconfig with the role os:operator."""


class SnmpProfile(StrEnum):
    """Makes of switched power distribution units."""

    APC = "apc"
    CYBERPOWER = "cyberpower"
    EATON = "eaton"
    RARITAN = "raritan"


class Snmp(Relay):
    """An outlet of a switched power distribution unit."""

    rules: ClassVar[tuple[Rule, ...]] = _CUT_RULES

    address: Host
    """Name or address of the unit."""
    port: Port = 161
    """Its UDP port."""
    outlet: Annotated[int, Bounds(minimum=1, maximum=1000)]
    """Number of the outlet."""
    profile: Annotated[SnmpProfile, Shown()] = SnmpProfile.APC
    """Its make."""
    secret_name: DnsSubdomain
    """Secret with `community` (version 2c), or with `username`, `authPassword` and `privPassword` (version 3)."""
