"""Reads and writes Kubernetes objects as YAML."""

from __future__ import annotations

import re
import sys
import textwrap
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import yaml

from homelab_autoscaler.cli.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from homelab_api.meta import JsonObject

_SPEC_LINE: Final = re.compile(r"(?m)^spec:.*?(?P<newline>\r?\n)(?=(?: *(?:#.*|\r)?\n)*(?P<indent> +))")
"""Also captures the indentation of the first field, after any comments and empty lines."""


class _Loader(yaml.SafeLoader):
    """A YAML loader that reads timestamps, `=` and values such as `10:20:30` as strings, as kubectl does."""

    def resolve(self, kind: type[yaml.Node], value: str, implicit: tuple[bool, bool]) -> str:
        tag: str = super().resolve(kind, value, implicit)  # type: ignore[no-untyped-call]
        is_string = kind is yaml.ScalarNode and (":" in value or tag.endswith((":timestamp", ":value")))
        return self.DEFAULT_SCALAR_TAG if is_string else tag


def read_documents(files: Iterable[str]) -> Iterator[tuple[str, JsonObject]]:
    """Yield `(location, object)` for each object in the YAML files. A `kind: List` yields its items. "-" is stdin.

    Raises:
        UsageError: A file is unreadable, is not valid YAML, or contains a document that is not a mapping.
    """
    for file in files:
        try:
            text = sys.stdin.read() if file == "-" else Path(file).read_text(encoding="utf-8")
            documents = list(yaml.load_all(text, _Loader))
        except (OSError, UnicodeDecodeError, yaml.YAMLError) as error:
            raise UsageError(f"cannot read {file}: {error}") from error
        for number, document in enumerate(documents, 1):
            if document is None:
                continue
            location = f"{file}, document {number}"
            for item in _list_items(document):
                if not isinstance(item, dict):
                    raise UsageError(f"{location} is not a Kubernetes object. Each document must be a YAML mapping.")
                yield location, item


def _list_items(document: Any) -> Iterable[Any]:
    """Return the items of a `kind: List` document. Any other document is its own only item."""
    if isinstance(document, dict) and document.get("kind") == "List" and document.get("items") is not None:
        items: Iterable[Any] = document["items"]
        return items
    return [document]


class _Dumper(yaml.SafeDumper):
    """A YAML dumper for kubectl. It repeats shared values instead of using anchors."""

    def ignore_aliases(self, data: object) -> bool:
        del data
        return True


# kubectl reads more plain values as booleans or numbers than PyYAML, such as y, 08 and 1e3. This makes them quoted.
_Dumper.add_implicit_resolver(
    "!ambiguous", re.compile(r"([yYnN]|[-+]?[\d.][\d._]*([eE][-+]?\d+)?|[-+]?0[oOxXbB][\da-fA-F_]+)$"), None
)


def as_yaml(objects: Iterable[JsonObject]) -> str:
    """Return the objects as a multi-document YAML string."""
    return yaml.dump_all(
        list(objects), Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=110, explicit_start=True
    )


def add_to_spec(text: str, selects: Callable[[JsonObject], bool], fields: JsonObject) -> str | None:
    """Insert fields into the `spec` of the selected document, and keep all other text, including comments.

    Returns:
        The new text, or None if no document is selected or its style does not allow that, as with JSON.
    """
    bodies = list(yaml.load_all(text, _Loader))
    for body, document in zip(bodies, yaml.compose_all(text, _Loader), strict=True):
        if body and selects(body) and (spec := _SPEC_LINE.search(text, document.start_mark.index)):
            lines = textwrap.indent(as_yaml([fields]).removeprefix("---\n"), spec["indent"])
            changed = text[: spec.end()] + lines.replace("\n", spec["newline"]) + text[spec.end() :]
            body["spec"] |= fields
            with suppress(yaml.YAMLError):
                return changed if list(yaml.load_all(changed, _Loader)) == bodies else None
    return None
