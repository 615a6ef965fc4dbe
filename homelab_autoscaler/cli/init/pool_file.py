"""The YAML file in which `init` defines pools and slots. An edit keeps all other text, including comments."""

import os
import shutil
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.yaml_files import (
    as_yaml,
    nest,
    parse_document,
    parse_object,
    read_documents,
    set_field,
    split_documents,
)
from homelab_autoscaler.util import yaml_text

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from homelab_api.meta import JsonObject

_KINDS: Final[dict[str, type[Group | Node]]] = {Group.resource.kind: Group, Node.resource.kind: Node}


class PoolFile:
    """The Groups and slots that a file has for the pools' namespace. Edits stay in memory until `save`.

    Attributes:
        notes: A line for each value that kubectl would need with other quotes.

    Raises:
        UsageError: The file exists, but has other objects or invalid ones.
    """

    def __init__(self, path: Path, namespace: str) -> None:
        self.path = path
        self._namespace = namespace
        self.notes: list[str] = []
        for location, body in read_documents([str(path)] if path.exists() else [], self.notes):
            kind = _KINDS.get(body.get("kind", ""))
            if kind is None or body.get("apiVersion") != kind.resource.api_version:
                found = sanitize_message(f'"{body.get("kind", "")}" of "{body.get("apiVersion", "")}"')
                raise UsageError(
                    f"{location} is not a Group or a slot, but has the kind {found}. Use Group or Node of "
                    f"{Node.resource.api_version}, or choose another file with --file."
                )
            if not parse_object(kind, location, body).name:
                raise UsageError(f"{location} has no metadata.name. Add one, or choose another --file.")
        self._saved = self._read()
        self._documents = split_documents(self._saved)
        groups = [body for text in self._documents for body in parse_document(text) if body["kind"] == "Group"]
        if groups and not self.bodies(Group):
            raise UsageError(
                f"{path} has only pools of the namespace {groups[0]['metadata']['namespace']}, but init uses "
                f"{namespace}. Change metadata.namespace in the file, or set --namespace."
            )

    @property
    def is_changed(self) -> bool:
        """Whether there are edits to save."""
        return "".join(self._documents) != self._saved

    def bodies[T: (Group, Node)](self, kind: type[T]) -> dict[str, JsonObject]:
        """Return the manifests of a kind, by name."""
        return {name: body for text in self._documents for name, body in self._parse(text, kind).items()}

    def objects[T: (Group, Node)](self, kind: type[T]) -> dict[str, T]:
        """Return the objects of a kind, by name."""
        return {name: kind.from_json(body) for name, body in self.bodies(kind).items()}

    def append(self, text: str) -> None:
        """Add a document."""
        if self._documents and not self._documents[-1].endswith("\n"):
            self._documents[-1] += "\n"
        self._documents.append(text if text.startswith("---") else f"---\n{text}")

    def remove_slot(self, name: str) -> str:
        """Remove a slot's document and return its text. Raises UsageError if it also has other objects."""
        index = self._index(name)
        if len(parse_document(self._documents[index])) > 1:
            raise UsageError(f"cannot remove the slot {name} from the list in {self.path}. Remove it manually.")
        return self._documents.pop(index)

    def set_slot_field(self, name: str, path: Sequence[str], value: Any) -> None:
        """Set one field of a slot. Raises UsageError if that would change other text."""
        index = self._index(name)
        if (changed := set_field(self._documents[index], path, value)) is None:
            raise UsageError(
                f"cannot edit the slot {name} in {self.path} without changing its style. Add this to the slot, and run "
                f"the command again:\n{as_yaml([nest(path, value)])}"
            )
        self._documents[index] = changed

    def check_writable(self) -> None:
        """Raise UsageError if the file cannot be written, or another program has changed it."""
        if self._read() != self._saved:
            raise UsageError(f"{self.path} has changed since init read it. Nothing was saved. Run the command again.")
        is_read_only = self.path.exists() and not os.access(self.path, os.W_OK)
        if is_read_only or not os.access(self.path.resolve().parent, os.W_OK):
            raise UsageError(f"cannot write {self.path}. Check its directory, or choose another path with --file.")

    def save(self) -> None:
        """Write the file in UTF-8. Raises CommandError."""
        self.check_writable()
        text = "".join(self._documents)
        try:
            _write_atomically(self.path.resolve(), text.encode())
        except OSError as error:
            raise CommandError(
                f"cannot write {self.path}: {error.strerror}. Choose another path with --file."
            ) from error
        self._saved = text

    def _read(self) -> str:
        try:
            return yaml_text.decode(yaml_text.read_file(self.path)) if self.path.exists() else ""
        except yaml_text.YamlError as error:
            raise UsageError(f"cannot read {self.path}: {error}.") from error

    def _index(self, name: str) -> int:
        return next(index for index, text in enumerate(self._documents) if name in self._parse(text, Node))

    def _parse[T: (Group, Node)](self, text: str, kind: type[T]) -> dict[str, JsonObject]:
        return {
            body["metadata"]["name"]: body | {"metadata": body["metadata"] | {"namespace": self._namespace}}
            for body in parse_document(text)
            if body["kind"] == kind.resource.kind and body["metadata"].get("namespace") in {None, "", self._namespace}
        }


def _write_atomically(path: Path, data: bytes) -> None:
    """Replace the file in one step, so that a full disk or a crash leaves its old content. Raises OSError."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}.tmp")
    try:
        with temporary.open("xb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        if path.exists():
            shutil.copymode(path, temporary)
            # Under sudo, keep the file's owner. Other users may lack the permission, and Windows has no chown.
            with suppress(OSError, AttributeError):
                os.chown(temporary, path.stat().st_uid, path.stat().st_gid)
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
