"""Collects the Secrets that the machines' drivers need. An existing Secret is reused and never changed."""

import json
from typing import TYPE_CHECKING, Final

from homelab_api.core import Secret
from homelab_api.driver_catalog import DRIVERS
from homelab_api.http_requests import SECRET_PLACEHOLDER
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.answers import PUBLIC_SECRET_KEYS, read_secret_file
from homelab_autoscaler.cli.init.discovery import import_asyncssh
from homelab_autoscaler.power.transport.talos_login import talosconfig_roles
from homelab_autoscaler.runtime import get_or_none

if TYPE_CHECKING:
    from asyncssh import SSHKey

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.answers import Flags, Terminal
    from homelab_autoscaler.cli.init.installation import Installation
    from homelab_autoscaler.install.power_method import Operation

_SSH_KEY: Final = "ssh-privatekey"
_OPTIONAL_KEYS: Final = {"ssh": ("passphrase",), "plug": ("username",)}
_TALOSCONFIG: Final = "talosconfig"


def _required_login(driver: str, settings: JsonObject) -> tuple[str, ...] | None:
    """Return the Secret's keys if the settings determine them, or None if the user can choose how to log in."""
    if settings.get("kind") == "homeassistant":
        return ("token",)
    if driver == "http":
        auth_keys = {None: (), "bearer": ("token",)}.get(settings.get("auth"), ("username", "password"))
        return tuple(dict.fromkeys([*auth_keys, *SECRET_PLACEHOLDER.findall(json.dumps(settings))]))
    if driver == "snmp" and settings.get("version") in {"v1", "v2c"}:
        return ("community",)
    if driver == "snmp" and settings.keys() & {"version", "authProtocol", "privProtocol"}:
        return ("username", "authPassword", *(() if settings.get("privProtocol") == "none" else ("privPassword",)))
    return None


def _generate_ssh_key() -> str:
    return str(import_asyncssh().generate_private_key("ssh-ed25519").export_private_key().decode())


class Credentials:
    """The Secrets of one run of `init`.

    Attributes:
        new: The values of the Secrets that do not exist yet, by Secret name and key.
    """

    def __init__(self, installation: Installation, flags: Flags, terminal: Terminal) -> None:
        self._installation = installation
        self._flags = flags
        self._terminal = terminal
        self.new: dict[str, dict[str, str]] = {}

    def collect(self, name: str, node: str, driver: str, operation: Operation, settings: JsonObject) -> bool:
        """Make sure that the Secret `name` exists or is in `new`. Return False if the device needs no Secret.

        Raises:
            UsageError: A value is missing, or differs from the one in the existing Secret.
        """
        required_login = _required_login(driver, settings)
        logins = DRIVERS[driver].secret_keys if required_login is None else (required_login,)
        if required_login == ():
            return False
        keys = [key for login in logins for key in login]
        values = self._flags.secret_values(node, driver, operation, [*keys, *_OPTIONAL_KEYS.get(driver, ())])
        if (existing := self._read(name)) is not None:
            if any(existing.get(key, "").rstrip() != value.rstrip() for key, value in values.items()):
                raise UsageError(
                    f"Secret {name} already exists with other values, and init does not overwrite it. Use another "
                    f"name with --set {node}:{driver}.secretName=NAME, or delete it first:\n"
                    f"  kubectl --namespace {self._installation.namespace} delete secret {name}"
                )
            return True
        if _TALOSCONFIG in values:
            self._checked_talosconfig(values[_TALOSCONFIG])
        if driver == "ssh" and _SSH_KEY not in values:
            values[_SSH_KEY] = _generate_ssh_key()
        is_required = required_login is not None or "secretName" in settings
        for login in [login for login in logins if values.keys() >= {login[0]}] or logins:
            # An empty first value selects the next way to log in, or no login at all.
            can_skip = not values and (login != logins[-1] or not is_required)
            if self._complete(values, login, node, driver, can_skip=can_skip):
                self.new[name] = values
                if driver == "ssh":
                    self.public_key(name)  # Rejects an unusable key before the next question.
                return True
        return False

    def proxmox_login(self, name: str) -> str:
        """Return the Authorization header for the API token in a Secret."""
        values = self._read(name) or {}
        return f"PVEAPIToken={values.get('tokenId', '').strip()}={values.get('token', '').strip()}"

    def ensure_ssh_key(self, name: str) -> None:
        """Generate a key for the Secret `name`, unless the Secret exists."""
        if self._read(name) is None:
            self.new[name] = {_SSH_KEY: _generate_ssh_key()}

    def stored_ca(self, name: str) -> str | None:
        """Return `ca.crt` of the Secret `name`, or None if there is no such Secret."""
        values = self._read(name)
        return None if values is None else values.get("ca.crt", "")

    def private_key(self, name: str) -> SSHKey:
        """Return the SSH key in a Secret. Raises UsageError."""
        asyncssh, values = import_asyncssh(), self._read(name) or {}
        try:
            key: SSHKey = asyncssh.import_private_key(
                values.get(_SSH_KEY, ""), values.get("passphrase", "").rstrip("\r\n")
            )
        except (asyncssh.KeyImportError, asyncssh.KeyEncryptionError) as error:
            raise UsageError(
                f"{_SSH_KEY} for Secret {name} is not a usable private key ({error}). Give the private key with "
                f"--secret-file ssh.{_SSH_KEY}=FILE, and its passphrase with --secret-file ssh.passphrase=FILE."
            ) from error
        key.set_comment("homelab-autoscaler")
        return key

    def public_key(self, name: str) -> str:
        """Return the public key for the private SSH key in a Secret, in the format of authorized_keys."""
        return self.private_key(name).export_public_key().decode().strip()

    def manifests(self) -> list[JsonObject]:
        """Return the new Secrets."""
        return [
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": {"name": name, "namespace": self._installation.namespace},
                "data": Secret.encode({key: value.encode() for key, value in values.items()}),
            }
            for name, values in self.new.items()
        ]

    def _checked_talosconfig(self, text: str) -> str:
        """Return the text. Raise UsageError if it cannot shut a machine down, and warn if it can do much more."""
        fix = "Create one with `talosctl config new --roles os:operator FILE`."
        try:
            roles = talosconfig_roles(text)
        except Exception:  # noqa: BLE001 - the exception may quote the private key
            raise UsageError(f"the file is not a talosconfig with ca, crt and key in its context. {fix}") from None
        if "os:admin" in roles:
            self._terminal.print(
                "  Warning: This talosconfig has the role os:admin, so anyone who can read its Secret controls the "
                f"whole cluster. A talosconfig with os:operator is enough. {fix}"
            )
            if self._terminal.is_interactive and not self._terminal.confirm("  Store it anyway?", default=False):
                raise UsageError("the talosconfig was not stored. Give another file.")
        elif "os:operator" not in roles:
            raise UsageError(f"the talosconfig has no role that may shut down a machine. {fix}")
        return text

    def _read(self, name: str) -> dict[str, str] | None:
        if name in self.new:
            return self.new[name]
        secret = get_or_none(self._installation.client, Secret, name, self._installation.namespace)
        return {key: secret.decode_entry(key).decode(errors="replace") for key in secret.data} if secret else None

    def _complete(
        self, values: dict[str, str], login: tuple[str, ...], node: str, driver: str, *, can_skip: bool
    ) -> bool:
        """Add the missing keys of one way to log in to `values`. Return False if the user skips it."""
        for key in [key for key in login if key not in values]:
            is_optional = can_skip and key == login[0]
            if not self._terminal.is_interactive:
                if is_optional:
                    return False
                flag, value = ("--set", "VALUE") if key in PUBLIC_SECRET_KEYS else ("--secret-file", "FILE")
                raise UsageError(f"{node} needs {driver}.{key}. Add {flag} {node}:{driver}.{key}={value}.")
            if key == _TALOSCONFIG:
                answer = self._terminal.ask_until_valid(
                    f"  File with {driver}.{key}",
                    lambda path: self._checked_talosconfig(read_secret_file(path, _TALOSCONFIG)),
                )
            else:
                question = f"  {driver}.{key}{' (Enter for none)' if is_optional else ''}"
                answer = self._terminal.ask(question, "" if is_optional else None, hidden=key not in PUBLIC_SECRET_KEYS)
            if not answer:
                return False
            values[key] = answer
        return True
