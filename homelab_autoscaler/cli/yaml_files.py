"""Reads and writes Kubernetes objects as YAML."""

import json
import re
import sys
import textwrap
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, override

import yaml
from pydantic import ValidationError

from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.field_types import FieldTypeError, describe_invalid, with_field_types
from homelab_autoscaler.util import yaml_text
from homelab_autoscaler.util.mappings import merge

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from homelab_api.meta import JsonObject, KubeObject


def read_documents(files: Iterable[str], notes: list[str] | None = None) -> Iterator[tuple[str, JsonObject]]:
    """Yield `(location, object)` for each object in the YAML files. A `kind: List` yields its items. "-" is stdin.

    Args:
        files: The paths.
        notes: Receives a line for each value that kubectl would need with other quotes.

    Raises:
        UsageError: A file is unreadable or not valid YAML, a document is not a mapping, or a value has the wrong type.
    """
    for file in files:
        try:
            data = sys.stdin.buffer.read(yaml_text.LIMITS.size + 1) if file == "-" else yaml_text.read_file(Path(file))
            documents = yaml_text.load_all(data)
        except OSError as error:
            raise UsageError(f"cannot read {file}: {error.strerror}. Check the path.") from error
        except yaml_text.YamlError as error:
            raise UsageError(f"cannot read {file}: {error}.") from error
        for number, document in enumerate(documents, 1):
            location = f"{file}, document {number}"
            for item in () if document is None else _list_items(document):
                yield location, _read_object(location, item, [] if notes is None else notes)


def _read_object(location: str, item: object, notes: list[str]) -> JsonObject:
    if not isinstance(item, dict):
        raise UsageError(f"{location} is not a Kubernetes object. Each document must be a YAML mapping.")
    found: list[str] = []
    try:
        body = with_field_types(item, found)
    except FieldTypeError as error:
        raise UsageError(f"{location}: {error}.") from error
    notes.extend(f"{location}: {note}." for note in found)
    return body


def parse_object[T: KubeObject](kind: type[T], location: str, body: JsonObject) -> T:
    """Return the model of a manifest. Raises UsageError with the field, the value and the fix."""
    try:
        return kind.from_json(body)
    except ValidationError as error:
        raise UsageError(f"{location}: {describe_invalid(error)}.") from error


def _list_items(document: Any) -> Iterable[Any]:
    """Return the items of a `kind: List` document. Any other document is its own only item."""
    if isinstance(document, dict) and document.get("kind") == "List" and isinstance(document.get("items"), list):
        items: Iterable[Any] = document["items"]
        return items
    return [document]


class _Dumper(yaml.SafeDumper):
    """A YAML dumper for kubectl. It repeats shared values instead of using anchors."""

    @override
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


def split_documents(text: str) -> list[str]:
    """Return the text of each document, with its `---` line and its comments."""
    documents: list[str] = []
    for part in filter(None, re.split(r"(?m)^(?=---(?:\s|$))", text)):
        follows_directive = documents and re.fullmatch(r"(?:[#%].*\n|\s)*", documents[-1]) and "%" in documents[-1]
        documents.append(documents.pop() + part if follows_directive else part)
    return documents


def parse_document(text: str) -> list[JsonObject]:
    """Return the objects in one document that `read_documents` has accepted."""
    documents = filter(None, yaml_text.load_all(text.encode()))
    return [with_field_types(item, notes=[]) for document in documents for item in _list_items(document)]


def nest(path: Sequence[str], value: Any) -> Any:
    """Return mappings with the keys of `path` around the value."""
    return {path[0]: nest(path[1:], value)} if path else value


def with_field(body: Any, path: Sequence[str], value: Any) -> Any:
    """Return a copy of a manifest with one field set. A number in `path` selects an item of a list."""
    if isinstance(body, list) and path:
        return [with_field(item, path[1:], value) if str(index) == path[0] else item for index, item in enumerate(body)]
    if isinstance(body, dict) and path and path[0] in body:
        return body | {path[0]: with_field(body[path[0]], path[1:], value)}
    return merge(body, nest(path, value)) if isinstance(body, dict) and path else nest(path, value)


def set_field(text: str, path: Sequence[str], value: Any) -> str | None:
    """Add a field to a document or replace its value, and keep all other text, including comments.

    Returns:
        The new text, or None if the document's style does not allow that, for example because of an anchor.
    """
    key, node, rest = None, yaml.compose(text, yaml.BaseLoader), list(path)
    assert node is not None
    while rest and isinstance(node, yaml.CollectionNode):
        if isinstance(node, yaml.SequenceNode):
            if not rest[0].isdigit():
                return None
            key, node, rest = None, node.value[int(rest[0])], rest[1:]
            continue
        if not (entry := next((entry for entry in node.value if entry[0].value == rest[0]), None)):
            break
        (key, node), rest = entry, rest[1:]
    start, end = node.start_mark.index, node.end_mark.index
    is_empty = start == end  # A key without a value.
    if is_empty or not rest:
        new = yaml.dump([nest(rest, value)], Dumper=_Dumper, default_flow_style=True, width=sys.maxsize).strip()[1:-1]
        new = f" {new}" if is_empty else new
        if key and isinstance(node, yaml.SequenceNode) and not node.flow_style:
            # A list in block style may be as far left as its key, and its end includes the comments that follow.
            start, end, new = key.end_mark.index, node.value[-1].end_mark.index, f": {new}"
    elif key is None or not isinstance(node, yaml.MappingNode):
        return None
    elif node.flow_style:
        start = end = start + 1
        new = json.dumps(nest(rest, value))[1:-1] + (", " if node.value else "")
    else:
        start = end = text.index("\n", key.end_mark.index) + 1
        new = textwrap.indent(as_yaml([nest(rest, value)]).removeprefix("---\n"), " " * node.start_mark.column)
    changed = text[:start] + new.replace("\n", "\r\n" if "\r\n" in text else "\n") + text[end:]
    with suppress(yaml_text.YamlError, FieldTypeError):
        expected = [with_field(body, path, value) for body in parse_document(text)]
        return changed if parse_document(changed) == expected else None
    return None
