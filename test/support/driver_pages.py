"""Reads the examples on the pages in docs/guides/power, and runs them against test devices.

Create `PageSlot`, `PageCommand` and `PageYaml` with string literals. A test searches the test files for these calls,
and fails if a driver page has an example that none of them names.
"""

import os
import re
import subprocess
from dataclasses import dataclass

import yaml
from doc_snippets import DOCS, code_blocks, documented_manifest

from homelab_api.driver_catalog import DRIVERS
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.command import build_access_check_command, build_power_command
from homelab_autoscaler.power.request import PowerAction

PAGES = DOCS / "guides" / "power"
_ADDRESS_FIELDS = {"address", "broker", "host", "port", "endpoints", "hostKey"}
_TRUST_FIELDS = {"caSecretName", "certificateSha256", "insecureSkipVerify"}
_HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIO6n3BFXYGOkQGZ9dNWnYDbb1U2fvB1xN2Pz0r8MnJ6q"


def shell_commands(page):
    """Return the commands in a page's shell blocks. Continued and indented lines belong to the command above them."""
    text = "".join(code_blocks(PAGES / page, "", "sh", "bash", "console", nested=True))
    commands = re.split(r"(?<!\\)\n(?![ \t]|done\b|fi\b)", text)
    return [command for command in commands if command and not command.startswith("#")]


def yaml_documents(page):
    """Return the documents in a page's YAML blocks. Tags of other programs, such as `!secret`, are not supported."""
    return [body for text in code_blocks(PAGES / page, "yaml", nested=True) for body in complete_example(text)]


def complete_example(text):
    """Return the documents of a YAML block. A bare `spec` becomes a slot and its Secrets, as index.md instructs."""
    documents = list(yaml.safe_load_all(text.replace("HOST_KEY", _HOST_KEY)))
    if not text.startswith("spec:"):
        return documents
    slot = documented_manifest(PAGES / "wake-on-lan.md", "mini-1") | documents[0]
    slot["metadata"]["name"] = slot["spec"]["kubernetesNodeName"]
    secrets = [
        {"kind": "Secret", "metadata": {"name": name}, "stringData": dict.fromkeys(keys.split(", "), "change-me")}
        for name, keys in re.findall(r"(?:secretName|caSecretName): (\S+) +# keys: (.+)", text)
    ]
    if "homelab-ssh" in text:
        secrets.append(documented_manifest(PAGES / "wake-on-lan.md", "homelab-ssh"))
    return [slot, *secrets]


def _replaced(text, replacements):
    for example, actual in replacements.items():
        assert example in text, f"{example!r} is not in the example"
        text = text.replace(example, actual)
    return text


def run_shell(command, replacements=None):
    """Run a command with its example values replaced, and return its output."""
    done = subprocess.run(
        ["bash", "-c", _replaced(command, replacements or {})],
        capture_output=True,
        text=True,
        timeout=60,
        env={**os.environ, "no_proxy": "*"},
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@dataclass(frozen=True)
class PageCommand:
    """The only shell command on a page that starts with `start`."""

    page: str
    start: str

    @property
    def text(self):
        commands = [command for command in shell_commands(self.page) if command.startswith(self.start)]
        assert len(commands) == 1, f"{len(commands)} commands in {self.page} start with {self.start!r}"
        return commands[0]

    def run(self, replacements=None):
        """Run the command with its example values replaced, and return its output."""
        return run_shell(self.text, replacements)


@dataclass(frozen=True)
class PageYaml:
    """The only YAML document on a page that is not a Kubernetes object and starts with the key `first_key`."""

    page: str
    first_key: str

    @property
    def body(self):
        (body,) = (body for body in yaml_documents(self.page) if next(iter(body)) == self.first_key)
        return body


@dataclass(frozen=True)
class PageSlot:
    """The slot with this name on a page, and the Secrets that it uses."""

    page: str
    name: str

    @property
    def manifest(self):
        (slot,) = (body for body in self._objects("Node") if body["metadata"]["name"] == self.name)
        return slot

    def run(self, runner, action, *devices, replace=None, secrets=None):
        """Run the request that the operator builds for this slot, and return the exit code.

        Args:
            runner: The `runner` fixture.
            action: Power on, power off, or a probe of all drivers.
            devices: Each one replaces the address in the steps of its driver. It also provides the values, but not the
                keys, of the Secret of these steps.
            replace: Further example values to replace in the slot, such as the host in a URL.
            secrets: The contents of Secrets that no device provides, by name.
        """
        slot = yaml.safe_load(_replaced(yaml.safe_dump(self.manifest, width=4096), replace or {}))
        mounted = {}
        for body in self._objects("Secret"):
            mounted.setdefault(body["metadata"]["name"], {}).update(body["stringData"])
        for device in devices:
            for settings in _driver_settings(slot["spec"]["power"], device.driver):
                _use_device(settings, device, mounted)
        node = Node.from_json(slot)
        is_probe = action is PowerAction.QUERY
        command = build_access_check_command(node, "") if is_probe else build_power_command(node, action, "")
        return runner.run(command.request, devices, mounted | (secrets or {}))

    def _objects(self, kind):
        return [body for body in yaml_documents(self.page) if body.get("kind") == kind]


def _driver_settings(value, driver):
    """Yield the settings of every step that uses the driver."""
    for key, child in value.items() if isinstance(value, dict) else enumerate(value):
        if key == driver:
            yield child
        elif key not in DRIVERS and isinstance(child, dict | list):
            yield from _driver_settings(child, driver)


def _use_device(settings, device, secrets):
    actual = {field: value for field, value in device.settings().items() if value is not None}
    if "address" in actual:
        for field in _TRUST_FIELDS:
            settings.pop(field, None)
    settings.update({field: actual[field] for field in actual.keys() & (_ADDRESS_FIELDS | _TRUST_FIELDS)})
    if "caSecretName" in actual:
        secrets[actual["caSecretName"]] = device.secrets
    secret = secrets.get(settings.get("secretName"), {})
    secret.update({key: device.secrets[key] for key in secret.keys() & device.secrets.keys()})
