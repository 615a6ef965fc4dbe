"""The user's input to `init`: the values of its flags, and prompts for whatever the flags leave open."""

import os
import sys
from contextlib import AbstractContextManager, redirect_stdout
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, override

import typer
from pydantic import JsonValue, TypeAdapter, ValidationError

from homelab_api.addresses import invalid_addresses
from homelab_api.driver_catalog import DRIVERS
from homelab_api.schema import Number
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.install.power_method import (
    ACTIVITY_CHECK,
    PowerMethod,
    driver_schema,
    field_schema,
    find_driver,
)
from homelab_autoscaler.power.ssh_commands import SUDO
from homelab_autoscaler.util import yaml_text
from homelab_autoscaler.util.mac_addresses import normalize_mac
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.install.power_method import Operation

PUBLIC_SECRET_KEYS: Final = frozenset({"username", "tokenId"})
"""Keys of a Secret that are not confidential. `--set` accepts them, and prompts show them."""
_OPERATIONS: Final = ("startup", "shutdown")
_TYPES: Final[dict[str, tuple[Any, str]]] = {
    "integer": (int, "a whole number"),
    "number": (Number, "a number, such as 2.5"),
    "boolean": (bool, "true or false"),
    "object": (
        dict[str, JsonValue],
        'a YAML object, such as {method: POST, path: "/set?on=1"}. Quote a path that has a query',
    ),
}
"""For each OpenAPI type, the Python type and its description."""


@dataclass(frozen=True, slots=True)
class Terminal:
    """Prints messages and asks questions.

    Attributes:
        is_interactive: Whether a user can answer.
        use_stderr: Print to stderr, because stdout is reserved for Secrets.
    """

    is_interactive: bool
    use_stderr: bool = False

    def print(self, text: str = "") -> None:
        """Print a message."""
        typer.echo(text, err=self.use_stderr)

    def ask(self, question: str, default: str | None = None, *, hidden: bool = False) -> str:
        """Return the user's answer. Without a default, the answer cannot be empty."""
        with self._prompting():
            answer: str = typer.prompt(question, default, hide_input=hidden, show_default=bool(default))
        return answer if hidden else answer.strip()

    def ask_until_valid[T](self, question: str, accept: Callable[[str], T], default: str | None = None) -> T:
        """Return `accept(answer)`. Repeat the question while that raises UsageError."""
        while True:
            try:
                return accept(self.ask(question, default))
            except UsageError as error:
                self.print(f"  {str(error).rstrip('.')}.")

    def confirm(self, question: str, *, default: bool) -> bool:
        """Ask a yes/no question. Without a terminal, the answer is no."""
        with self._prompting():
            return self.is_interactive and typer.confirm(question, default)

    def _prompting(self) -> AbstractContextManager[object]:
        # Even with `err=True`, a prompt writes a space to stdout, which would indent the YAML that follows.
        return redirect_stdout(sys.stderr if self.use_stderr else sys.stdout)

    def retry[T](self, step: Callable[[], T]) -> T:
        """Return the result of `step`. After an error, let the user repeat the step instead of the whole command."""
        while True:
            try:
                return step()
            except CommandError as error:
                if not self.is_interactive:
                    raise
                self.print(f"Error: {error}")
                if not self.confirm("Try again?", default=True):
                    raise typer.Exit(error.code) from error


def convert(driver: str, name: str, text: str) -> Any:
    """Convert text to the type of a driver's field. `name` can be a dotted path, and an object is written as YAML.

    Raises:
        UsageError: The text is not of that type, or is not one of the field's choices.
    """
    schema = field_schema(driver, name)
    kind = schema["type"]
    protocol = "ssh" if driver == ACTIVITY_CHECK else driver
    for address in invalid_addresses(protocol, {name: text.split(",") if kind == "array" else text}):
        raise UsageError(f"{driver}.{address}")
    if kind == "string" and text not in schema.get("enum", [text]):
        raise UsageError(f'{driver}.{name} must be one of {", ".join(schema["enum"])}, not "{text}"')
    if kind == "array":
        return text.split(",")
    if name == "mac":
        return normalize_mac(text) or text  # The API server's error for any other text has the fix.
    python_type, expected = _TYPES.get(kind, (str, "text"))
    try:
        value = yaml_text.load(text.encode()) if kind == "object" else text
        adapter = TypeAdapter(python_type)
        return adapter.dump_python(adapter.validate_python(value), mode="json")
    except ValidationError, yaml_text.YamlError:
        raise UsageError(f'{driver}.{name} is "{text}", but must be {expected}') from None


def contradicts(driver: str, current: JsonObject, requested: JsonObject, prefix: str = "") -> bool:
    """Return whether a field in `requested` has another value in a driver's current settings."""

    def differs(name: str, value: object) -> bool:
        if isinstance(value, dict):
            return contradicts(driver, current.get(name) or {}, value, f"{prefix}{name}.")
        actual = current.get(name, field_schema(driver, prefix + name).get("default"))
        if name == "mac":
            return normalize_mac(str(actual)) != value
        return actual not in (
            value,
            f"http://{value}",
            f"https://{str(value).removeprefix('http://')}",
            f"{SUDO}{value}",
        )

    return any(differs(name, value) for name, value in requested.items())


def read_secret_file(path: str, what: str) -> str:
    """Return the content of a file, or of stdin for "-". Errors omit the path, which could be a mistyped password."""
    expanded = os.path.expanduser(path)  # noqa: PTH111 - Path.expanduser raises RuntimeError for a mistyped user
    try:
        data = sys.stdin.buffer.read() if path == "-" else yaml_text.read_file(Path(expanded))
        return yaml_text.decode(data).replace("\r\n", "\n")  # It can be a talosconfig.
    except (OSError, yaml_text.YamlError) as error:
        reason = error.strerror if isinstance(error, OSError) else "not a text file"
        raise UsageError(
            f"cannot read the file for {what}: {reason}. Give the path of a file with the value."
        ) from None


def by_node[T](flag: str, texts: Iterable[str], parse: Callable[[str], T]) -> dict[str, T]:
    """Return the values of a repeated `[NODE:]VALUE` flag by node name, where "" means all nodes.

    Raises:
        UsageError: `parse` has raised it or a ValueError, or one node has two values.
    """
    values: dict[str, T] = {}
    for text in texts:
        node, _, typed = text.replace("=", ":").rpartition(":")
        try:
            value = parse(typed)
        except (UsageError, ValueError) as error:
            raise UsageError(f"{flag}: {error}") from error
        if (earlier := values.setdefault(fold(node), value)) != value:
            raise UsageError(
                f"{flag} has two values for {fold(node) or 'all machines'}: {earlier} and {value}. Give only one, or "
                f"start each with its machine, as in {flag} NODE:{value}."
            )
    return values


@dataclass(slots=True)
class _Assignment:
    """One `[NODE:]SCOPE.NAME=VALUE`. The scope is a driver, an operation or the activity check."""

    flag: str
    node: str
    scope: str
    name: str
    value: str = field(repr=False)
    is_used: bool = False

    @classmethod
    def parse(cls, flag: str, text: str) -> _Assignment:
        target, equals, value = text.partition("=")
        node, _, path = target.rpartition(":")
        scope, _, name = path.partition(".")
        known_scope = scope if scope in {*_OPERATIONS, ACTIVITY_CHECK} else find_driver(scope)
        if not (equals and name and known_scope):
            example = "ipmi.address=10.0.0.21" if flag == "--set" else "ipmi.password=password.txt"
            raise UsageError(
                f"{flag} {target}: expected [NODE:]DRIVER.NAME=VALUE, for example {example}. "
                f"The drivers are {', '.join(DRIVERS)}."
            )
        return cls(flag, fold(node), known_scope, name, value if flag == "--set" else read_secret_file(value, target))

    @override
    def __str__(self) -> str:
        return f"{self.flag} {f'{self.node}:' if self.node else ''}{self.scope}.{self.name}"


class Flags:
    """The values of `--power`, `--set` and `--secret-file`. A value for one node overrides a value for all nodes.

    Raises:
        UsageError: A value is malformed, or a file cannot be read.
    """

    def __init__(self, power: Iterable[str], settings: Iterable[str], secret_files: Iterable[str]) -> None:
        self._methods = by_node("--power", power, PowerMethod.parse)
        assignments = [_Assignment.parse("--set", text) for text in settings]
        assignments += [_Assignment.parse("--secret-file", text) for text in secret_files]
        values: dict[tuple[str, str, str], str] = {}
        for entry in assignments:
            if values.setdefault((entry.node, entry.scope, entry.name), entry.value) != entry.value:
                raise UsageError(f"{entry} has two values. Give only one, or start each with its machine and a colon.")
        # The most specific assignment comes last, so that it overrides the others.
        self._assignments = sorted(assignments, key=lambda entry: (bool(entry.node), entry.scope in _OPERATIONS))

    @property
    def nodes(self) -> list[str]:
        """The nodes that `--power` names."""
        return [node for node in self._methods if node]

    def method(self, node: str) -> PowerMethod | None:
        """Return the node's power method, or None if no flag sets it."""
        return self._methods.get(node) or self._methods.get("")

    def settings(self, node: str, driver: str, operation: Operation | None = None) -> JsonObject:
        """Return the fields that `--set` gives to one of the node's drivers."""
        values = self._take(
            node, (driver, operation), lambda entry: entry.flag == "--set" and bool(field_schema(driver, entry.name))
        )
        settings: JsonObject = {}
        for name in sorted(values):  # An object comes before its fields, which therefore override it.
            *parents, last = name.split(".")
            target = settings
            for parent in parents:
                if not isinstance(target.get(parent), dict):
                    target[parent] = {}
                target = target[parent]
            target[last] = convert(driver, name, values[name])
        return settings

    def secret_values(self, node: str, driver: str, operation: Operation, keys: Collection[str]) -> dict[str, str]:
        """Return the values that the flags give to these keys of a driver's Secret."""

        def is_secret_value(entry: _Assignment) -> bool:
            if entry.name in keys and entry.flag == "--set" and entry.name not in PUBLIC_SECRET_KEYS:
                raise UsageError(
                    f"{entry}: credentials in arguments are visible to other users and in your shell history. "
                    f"Use --secret-file {driver}.{entry.name}=FILE."
                )
            return entry.name in keys

        return self._take(node, (driver, operation), is_secret_value)

    def check_all_used(self) -> None:
        """Raise UsageError for a flag that applied to no machine, which is probably a typo."""
        for entry in self._assignments:
            if not entry.is_used:
                message = f"{entry} does not apply to any selected machine. Check the node, the driver and the name."
                if entry.flag == "--set" and entry.scope not in _OPERATIONS:
                    message += (
                        f" The fields of {entry.scope} are {', '.join(driver_schema(entry.scope)['properties'])}."
                    )
                raise UsageError(message)

    def _take(
        self, node: str, scopes: Collection[str | None], accepts: Callable[[_Assignment], bool]
    ) -> dict[str, str]:
        values = {}
        for entry in self._assignments:
            if entry.node in {"", node} and entry.scope in scopes and accepts(entry):
                entry.is_used = True
                values[entry.name] = entry.value
        return values
