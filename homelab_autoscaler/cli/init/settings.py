"""Works out a new machine's `spec.power` from flags, discovery and questions, in that order of preference."""

from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api.driver_catalog import DRIVERS, PLUG_IS_BUTTON, is_relay
from homelab_api.drivers import Amt
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init import discovery, https
from homelab_autoscaler.cli.init.answers import convert
from homelab_autoscaler.install.machine_setup import SHUTDOWN_USER, suspends, systemctl_arguments
from homelab_autoscaler.install.power_method import driver_schema, only_powers_on
from homelab_autoscaler.power.ssh_commands import SUDO

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.answers import Flags, Terminal
    from homelab_autoscaler.cli.init.credentials import Credentials
    from homelab_autoscaler.cli.init.helm_values import HelmSetup
    from homelab_autoscaler.cli.init.installation import Installation
    from homelab_autoscaler.cli.init.machine import Machine
    from homelab_autoscaler.cli.init.ssh_limit import SshLimit
    from homelab_autoscaler.install.power_method import Operation, PowerMethod

_HTTP_HINT: Final = (
    f"For ESPHome, Turing Pi, MikroTik and others, copy the requests from {docs_link('guides/power/http-recipes.md')}."
)
_HTTP_EXAMPLE: Final = "Write it as YAML, for example {method: POST, path: /relay}."
_TLS_OPTIONS: Final = frozenset({"caSecretName", "certificateSha256", "insecureSkipVerify"})


@dataclass(frozen=True, slots=True)
class Session:
    """What all steps of `init` share."""

    installation: Installation
    flags: Flags
    terminal: Terminal
    credentials: Credentials
    helm: HelmSetup
    ssh_limit: SshLimit
    answers: dict[tuple[str, ...], str] = field(default_factory=dict)
    """Earlier answers. They are the defaults if a machine's settings are rejected as a whole."""


@dataclass(slots=True)
class DeviceForm:
    """The settings of one driver of a new machine, while they are being filled in."""

    session: Session
    machine: Machine
    method: PowerMethod
    driver: str
    operation: Operation
    values: JsonObject = field(default_factory=dict)

    def fill(self, slot_name: str, pool: str) -> JsonObject:
        """Return the complete settings.

        Raises:
            UsageError: A flag is invalid, or a value is missing and there is no terminal to ask for it.
        """
        for name, value in self.session.flags.settings(self.machine.name, self.driver, self.operation).items():
            self._set(name, value)
        schema = driver_schema(self.driver)
        if self.driver == "wakeOnLan":
            self._discover("mac", self._look_up_mac)
        elif self.driver == "ssh":
            self._fill_ssh()
        elif self.driver == "talos":
            self._discover("node", lambda: self.machine.host)
        for name in (name for name in schema["required"] if name != "secretName"):
            self._ask(name)
        # These drivers have fields that are required only in some configurations.
        if fill_variant := {"plug": self._fill_plug, "snmp": self._fill_snmp, "http": self._fill_http}.get(self.driver):
            fill_variant()
        certificate = self._fill_tls() if "certificateSha256" in schema["properties"] else None
        if is_relay(self.driver, self.values):
            self._fill_relay()
        if "secretName" in schema["properties"]:
            # The machines of a pool share one SSH key, so that they all get the same setup commands.
            self._fill_secret(f"{pool if self.driver == 'ssh' else slot_name}-{self.driver}")
        if certificate:
            self._prefer_ca(certificate, f"{slot_name}-{self.driver}-ca")
        return {name: self.values[name] for name in schema["properties"] if name in self.values}

    def _set(self, name: str, value: object) -> None:
        """Store a field's value. Raise UsageError if the API server rejects it."""
        is_url = name == "address" and "certificateSha256" in driver_schema(self.driver)["properties"]
        if is_url and "://" not in str(value):
            value = f"{'http' if DRIVERS[self.driver].relay else 'https'}://{value}"  # Smart plugs rarely support TLS.
        self.session.installation.validate_setting(self.driver, self.operation, name, value)
        self.values[name] = value

    def _look_up_mac(self) -> str:
        self.session.terminal.print("  Looking up the MAC address from the cluster.")
        return discovery.mac_address(self.session.installation, self.machine, self.values)

    def _fill_secret(self, default_name: str) -> None:
        if "secretName" in driver_schema(self.driver)["required"]:
            self.values.setdefault("secretName", default_name)
        name = self.values.get("secretName", default_name)
        if self.session.credentials.collect(name, self.machine.name, self.driver, self.operation, self.values):
            self.values["secretName"] = name

    def _fill_ssh(self) -> None:
        may_be_other_host = self.method.on == "ssh" and "otherHost" not in self.values
        question = "  Does the shutdown command also run on another host?"
        if self.operation == "startup" or (
            may_be_other_host and self.session.terminal.confirm(question, default=False)
        ):
            self.values["otherHost"] = True
        if self.values.get("otherHost"):
            self._ask("host", f"Host that runs the {self.operation} command, for example a hypervisor or a router.")
            self._ask("user")
            self._ask("command", f"Command for the {self.operation} of {self.machine.name}.")
        else:
            self._discover("host", lambda: self.machine.host)
            self.values.setdefault("user", SHUTDOWN_USER)  # The setup commands create this user.
        port = self.values.get("port", driver_schema("ssh")["properties"]["port"]["default"])
        self._discover("hostKey", lambda: discovery.host_key(self.session.ssh_limit, self.values["host"], port))
        if not self.values.get("otherHost"):
            self._fill_shutdown_command()

    def _fill_shutdown_command(self) -> None:
        terminal, values = self.session.terminal, self.values
        # Other devices may report a suspended machine as on, or remove its power.
        can_choose = self.method.on == "wakeOnLan" and "command" not in values
        if can_choose and terminal.confirm("  Suspend instead of powering off?", default=False):
            values["command"] = "systemctl suspend"
        if suspends(values) and values["user"] != "root" and "sudo" not in values["command"]:
            values["command"] = SUDO + values["command"]
        if not systemctl_arguments(values):
            terminal.print(
                "  Warning: init writes no sudo rule for this ssh.command. If the command suspends the machine, also "
                f"follow {docs_link('guides/power/sleep.md')}."
            )

    def _fill_plug(self) -> None:
        if self.values["kind"] != "homeassistant":
            self._offer("entity", "Number of the relay, if the device has several.")
            return
        self._ask("entity", f"Switch, button or script for the {self.operation}, for example switch.rack_1.")
        if not PLUG_IS_BUTTON.holds(self.values):
            return
        self._offer("toggle", "Enter false if it has only one effect. A power button reverses the power state.")
        if self.values.get("toggle") is not False:
            self._ask("stateEntity")
        if self.operation == "shutdown" or (self.method.off == "plug" and not only_powers_on("plug", self.values)):
            self._ask("offEffect")

    def _fill_snmp(self) -> None:
        self._ask("profile")
        if self.values.get("profile") == "custom":
            for name in ("commandOid", "onValue", "offValue"):
                self._ask(name)
        if self.values.get("profile") == "poe":
            page = docs_link("guides/power/poe.md")
            self._ask("group", f"Group of the port. To find it and the outlet, see {page}.")
        if "{outlet}" in self.values.get("commandOid", "{outlet}"):
            self._ask("outlet")
        self._offer("version")
        if self.values.get("version") == "v3":
            self._ask("authProtocol")
            self._ask("privProtocol")

    def _fill_http(self) -> None:
        if not {"powerOn", "powerOff"} & self.values.keys():
            self.session.terminal.print(f"  {_HTTP_HINT}")
        if self.operation == "startup":
            self._ask("powerOn", f"Request that powers on. {_HTTP_EXAMPLE}")
        if self.method.off == "http":
            self._ask("powerOff", f"Request that powers off. {_HTTP_EXAMPLE}")
        else:
            self._offer("powerOff", "Request that removes power after the shutdown, if the machine needs that to boot.")
        if "powerOff" in self.values:
            self._ask("offEffect")
        self._offer(
            "status", "Request that reads the state, such as {path: /led, field: state, onValues: [1], offValues: [0]}."
        )
        if "status" in self.values:
            self._offer("toggle", "Enter true if the requests reverse the state, as a power button does.")
        self._offer("auth")

    def _fill_tls(self) -> https.Certificate | None:
        """Switch to HTTPS if the device requires it, and pin its certificate. Return that, if init has read it."""
        terminal, address = self.session.terminal, self.values["address"]
        if self.driver == "amt":
            with suppress(ValueError):  # The discovery reports an invalid address.
                address = Amt.with_default_port(address)
        # With the http driver, any request could be a power command.
        if self.driver != "http" and (secure_address := https.redirected_address(address)):
            address = self.values["address"] = secure_address
            terminal.print(f"  The device requires HTTPS. Using {self.driver}.address: {address}")
        if not address.startswith("https:") or _TLS_OPTIONS & self.values.keys():
            return None
        try:
            certificate = https.read_certificate(address)
        except discovery.DiscoveryError as error:
            self._ask("certificateSha256", problem=f"Could not discover it: {error}.")
            return None
        if certificate.needs_legacy_tls and not self.values.get("legacyTls"):
            problem = f"{address} supports only outdated TLS versions or ciphers."
            if not terminal.confirm(f"  {problem} Allow them?", default=False):
                raise UsageError(
                    f"{problem} Update its firmware, or add --set {self.machine.name}:{self.driver}.legacyTls=true."
                )
            self.values["legacyTls"] = True
        self._discover("certificateSha256", lambda: certificate.fingerprint)
        return certificate

    def _prefer_ca(self, certificate: https.Certificate, secret_name: str) -> None:
        """Replace the pin with the certificate's CA if possible, because a pin stops working at the next renewal."""
        credentials, terminal = self.session.credentials, self.session.terminal
        stored = credentials.stored_ca(secret_name)
        ca = certificate.public_ca() if stored is None else stored
        question = "  Proxmox renews this certificate. If the fingerprint is correct, log in and read its CA?"
        can_read_ca = stored is None and self.driver == "proxmox" and certificate.is_from_proxmox
        if can_read_ca and terminal.confirm(question, default=True):
            ca = certificate.proxmox_ca(credentials.proxmox_login(self.values["secretName"]))
        if ca and certificate.is_verified_by(ca):
            if stored is None:
                credentials.new[secret_name] = {"ca.crt": ca}
            del self.values["certificateSha256"]
            self.values["caSecretName"] = secret_name
            terminal.print(f"  Trusting its CA instead, which also accepts a renewed certificate: Secret {secret_name}")
        elif ca or certificate.is_from_proxmox:
            names = f" ({', '.join(certificate.names)})" if certificate.names else ""
            terminal.print(
                f"  Warning: Power commands fail when the device renews this certificate. Use one of its names{names} "
                f"in address, and set caSecretName. See {docs_link('guides/power/index.md#certificates')}."
            )

    def _fill_relay(self) -> None:
        """Ask when the relay may remove power. Removing it from a running system always needs the user's consent."""
        if self.values.get("cutRunning"):
            return
        terminal, shuts_down_first = self.session.terminal, self.method.off != self.driver
        if shuts_down_first and (
            "idleBelowWatts" in self.values
            or not terminal.is_interactive
            or terminal.confirm("  Does the device measure power?", default=True)
        ):
            self._ask("idleBelowWatts", "Power is removed when the machine draws fewer watts than this, for example 8.")
            for name in self._meter_fields():
                self._ask(name)
            return
        when = "a minute after the shutdown" if shuts_down_first else "without shutting down the operating system"
        if not terminal.confirm(f"  Remove power {when}? Unsaved data can be lost.", default=False):
            raise UsageError(
                f"{self.driver} would remove power from {self.machine.name} {when}. Use --power {self.driver}+ssh "
                f"with a device that measures power, or accept the risk with --set {self.driver}.cutRunning=true."
            )
        self.values["cutRunning"] = True

    def _meter_fields(self) -> tuple[str, ...]:
        """Return the fields without which the driver cannot read the power draw."""
        if self.values.get("kind") == "homeassistant":
            return ("powerEntity",)
        if self.values.get("profile") in {"poe", "custom"}:
            return ("powerOid", "powerDivisor")
        return ("status", "meter") if self.driver == "http" else ()

    def _discover(self, name: str, find: Callable[[], str]) -> None:
        """Set a field that no flag has set to the result of `find`, or else ask for it."""
        if name in self.values:
            return
        try:
            value = find()
        except discovery.DiscoveryError as error:
            self._ask(name, problem=f"Could not discover it: {error}.")
            return
        if value:
            self.values[name] = value
            self.session.terminal.print(f"  Found {self.driver}.{name}: {value}")
        self._ask(name)

    def _offer(self, name: str, description: str = "") -> None:
        """Ask for an optional field, if there is a terminal."""
        if self.session.terminal.is_interactive:
            self._ask(name, description, is_optional=True)

    def _ask(self, name: str, description: str = "", problem: str = "", *, is_optional: bool = False) -> None:
        """Ask for a field that has no value yet. Without a terminal, only a field with a default may be missing."""
        if name in self.values:
            return
        schema, terminal = driver_schema(self.driver)["properties"][name], self.session.terminal
        description = problem or description or schema["description"]
        if "enum" in schema:
            description += f" One of {', '.join(schema['enum'])}."
        default = schema.get("default") or None
        if terminal.is_interactive:
            terminal.print(f"  {description}")
            question = f"  {self.driver}.{name}{' (Enter to skip)' if is_optional else ''}"
            key = (self.machine.name, self.driver, self.operation, name)

            def accept(answer: str) -> str:
                if answer or not is_optional:
                    self._set(name, convert(self.driver, name, answer))
                return answer

            suggestion = "" if is_optional else self.session.answers.get(key) or (default and str(default))
            self.session.answers[key] = terminal.ask_until_valid(question, accept, suggestion)
        elif default is None:
            has_two_forms = self.operation == "shutdown" or self.driver == "ssh"
            scope = self.operation if has_two_forms and self.method.on == self.method.off else self.driver
            raise UsageError(
                f"{self.machine.name} needs {scope}.{name}. {description} "
                f"Add --set {self.machine.name}:{scope}.{name}=VALUE."
            )
