"""The one YAML loader of the operator, the CLI and the Jobs. It keeps each value as typed, and limits its input.

YAML libraries guess the type of an unquoted value, which turns `on` into true and `0123` into 83. This loader returns
text instead, and the caller converts the fields whose type it knows. See docs/reference/input.md.
"""

import re
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, override

import yaml

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

_BOOLEANS: Final = {
    spelling: value
    for value, words in ((True, ("y", "yes", "on", "true")), (False, ("n", "no", "off", "false")))
    for word in words
    for spelling in (word, word.title(), word.upper())
}
_FLOAT: Final = r"[-+]?(?:\.[0-9]{1,64}|[0-9]{1,64}(?:\.[0-9]{0,64})?)(?:[eE][-+]?[0-9]{1,2})?"
_PREFIXED_INTEGER: Final = r"[-+]?0(?:[bB][01]{1,64}|[oO][0-7]{1,22}|[xX][0-9a-fA-F]{1,16})"
_OCTAL: Final = r"[-+]?0[0-7]+"
_KUBECONFIG_BOOLEANS: Final = ("insecure-skip-tls-verify", "disable-compression", "provideClusterInfo")


class YamlError(ValueError):
    """The input is not YAML or exceeds a limit. The message is one line that does not quote the input."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The most that is read of one input. An alias counts like a copy of the value that it refers to.

    Attributes:
        size: Bytes.
        depth: Levels of nested lists and mappings.
        values: Keys, scalars, lists and mappings.
    """

    size: int = 16 * 1024 * 1024
    depth: int = 64
    values: int = 250_000

    @property
    def size_text(self) -> str:
        """The size for a message, such as "64 KiB"."""
        return f"{self.size // 1024**2} MiB" if self.size >= 1024**2 else f"{self.size // 1024} KiB"


LIMITS: Final = Limits()


class Unquoted(str):
    """The text of a value that kubectl reads as a boolean or a number, such as `on`, `0123` or `1e3`."""

    __slots__ = ()


def kubectl_value(text: str) -> bool | int | float | str:
    """Return what kubectl makes of the text if it has no quotes."""
    digits = text.replace("_", "") if re.match(r"[-+.0-9]", text) else text
    if re.fullmatch(_PREFIXED_INTEGER, digits):
        return int(digits, 0)
    if re.fullmatch(_FLOAT, digits):
        if re.fullmatch(_OCTAL, digits):
            return int(digits, 8)
        return int(digits) if digits.lstrip("-+").isdigit() else float(digits)
    return _BOOLEANS.get(text, str(text))


def as_kubectl_reads(value: Any) -> Any:
    """Return a loaded value with booleans and numbers in place of `Unquoted`. Keys remain text."""
    if isinstance(value, dict):
        return {str(key): as_kubectl_reads(entry) for key, entry in value.items()}
    if isinstance(value, list):
        return [as_kubectl_reads(entry) for entry in value]
    return kubectl_value(value) if isinstance(value, Unquoted) else value


class _Loader(yaml.CSafeLoader):
    @override
    def resolve(self, kind: Any, value: Any, implicit: Any) -> str:
        tag: str = super().resolve(kind, value, implicit)
        if kind is not yaml.ScalarNode or not implicit[0] or tag.endswith((":null", ":merge")):
            return tag
        return self.DEFAULT_SCALAR_TAG if isinstance(kubectl_value(value), str) else "!unquoted"

    def construct_unquoted(self, node: Any) -> Unquoted:
        return Unquoted(self.construct_scalar(node))


# Other tags, such as !!timestamp, would build values that JSON does not have.
_Loader.yaml_constructors = {
    tag: construct
    for tag, construct in yaml.CSafeLoader.yaml_constructors.items()
    if tag is None or tag.endswith((":null", ":str", ":seq", ":map"))
}
for _tag in ("!unquoted", "tag:yaml.org,2002:bool", "tag:yaml.org,2002:int", "tag:yaml.org,2002:float"):
    _Loader.add_constructor(_tag, _Loader.construct_unquoted)


def read_file(path: Path) -> bytes:
    """Return a file's content, but stop once it is too large to load. Raises OSError."""
    with path.open("rb") as file:
        return file.read(LIMITS.size + 1)


def decode(data: bytes) -> str:
    """Return the text of YAML in UTF-8 or UTF-16, for a caller that edits or stores it. Raises YamlError."""
    _check_size(data, LIMITS)
    with _in_one_line(LIMITS):
        reader: Any = yaml.reader.Reader(data)
        text = data.decode(reader.encoding).removeprefix("\ufeff")
    return re.sub(r"\r(?!\n)", "\n", text)  # In YAML, a carriage return alone also ends a line.


def load_all(data: bytes, limits: Limits = LIMITS) -> list[Any]:
    """Return the documents, which consist of dicts, lists, None and text, some of it `Unquoted`. Raises YamlError."""
    with _in_one_line(limits):
        _check_limits(data, limits)
        return list(yaml.load_all(data, _Loader))


def load(data: bytes, limits: Limits = LIMITS) -> Any:
    """Return the only document, or None if there is none. Raises YamlError."""
    documents = [document for document in load_all(data, limits) if document is not None]
    if len(documents) > 1:
        raise YamlError(f"it has {len(documents)} YAML documents. Keep only one")
    return documents[0] if documents else None


def load_kubeconfig(data: bytes, limits: Limits = LIMITS) -> dict[str, Any]:
    """Return a kubeconfig, in which names and tokens are text and switches are booleans. Raises YamlError."""

    def convert(value: Any, key: str = "") -> Any:
        if key in _KUBECONFIG_BOOLEANS:
            return _read_switch(key, value)
        if key == "extensions":  # An exec plugin receives them as JSON.
            return as_kubectl_reads(value)
        if isinstance(value, dict):
            return {name: convert(entry, name) for name, entry in value.items()}
        return [convert(entry) for entry in value] if isinstance(value, list) else value

    content = convert(load(data, limits) or {})
    if not isinstance(content, dict):
        raise YamlError("it is not a YAML mapping. Use the output of `kubectl config view --raw`")
    for section in ("cluster", "context", "user"):
        entries = content.get(f"{section}s") or []
        if not isinstance(entries, list) or not all(_is_named_entry(entry, section) for entry in entries):
            raise YamlError(f"{section}s is not a list of entries with name and {section}. Correct it")
    return content


def _read_switch(key: str, value: object) -> bool:
    if (switch := _BOOLEANS.get(str(value or "false"))) is None:
        raise YamlError(f"{key} is not true or false. Correct it")
    return switch


def _is_named_entry(entry: object, section: str) -> bool:
    return isinstance(entry, dict) and "name" in entry and isinstance(entry.get(section), dict | None)


@contextmanager
def _in_one_line(limits: Limits) -> Iterator[None]:
    """Replace PyYAML's errors, which have several lines."""
    try:
        yield
    except yaml.MarkedYAMLError as error:
        line, column = (error.problem_mark.line + 1, error.problem_mark.column + 1) if error.problem_mark else (1, 1)
        problem = str(error.problem).partition(" for the tag ")[0]  # What seems to be a tag could be a password.
        if "nesting depth" in problem:  # The scanner reads ahead, and can reach its own, higher limit first.
            raise _too_deep(line, limits) from None
        if re.search("tab character|any token|constructor|undefined alias", problem):
            problem += ". Indent with spaces, and quote a value that starts with a special character"
        elif "not allowed in this context" in problem:
            problem += ". Check the indentation, and that an ordinary space follows each key"
        raise YamlError(f"invalid YAML in line {line}, column {column}: {problem}") from None
    except yaml.reader.ReaderError as error:
        raise YamlError(f"byte {error.position + 1} is not text. Save the file as UTF-8") from None
    except UnicodeDecodeError:  # From the %-escapes of a tag.
        raise YamlError("a value that starts with ! is not a valid tag. Quote it") from None


@dataclass(slots=True)
class _Extent:
    """The size of a value once its aliases are expanded."""

    size: int = 0
    depth: int = 0
    values: int = 1


def _too_deep(line: int, limits: Limits) -> YamlError:
    return YamlError(f"line {line} is nested more than {limits.depth} levels deep. Check its brackets")


def _check_size(data: bytes, limits: Limits) -> None:
    if len(data) > limits.size:
        raise YamlError(f"it is larger than the limit of {limits.size_text}. Remove what is not needed")


def _check_limits(data: bytes, limits: Limits) -> None:
    """Raise YamlError at the first parser event that exceeds a limit, before any value has been built."""
    _check_size(data, limits)
    total = _Extent(values=0)
    anchors: dict[str | None, _Extent] = {}
    # For each open list or mapping: its anchor, the totals before it, and the depth of its deepest entry.
    parents: list[tuple[str | None, _Extent]] = []
    for event in yaml.parse(data, yaml.CSafeLoader):
        match event:
            case yaml.CollectionStartEvent():
                parents.append((event.anchor, _Extent(total.size, 0, total.values)))
                anchors[event.anchor] = _Extent(depth=limits.depth + 1)  # An alias inside its anchor never ends.
                added = _Extent()
            case yaml.CollectionEndEvent():
                anchor, before = parents.pop()
                anchors[anchor] = _Extent(total.size - before.size, before.depth + 1, total.values - before.values)
                added = _Extent(depth=before.depth + 1, values=0)
            case yaml.ScalarEvent():
                added = anchors[event.anchor] = _Extent(size=len(event.value))
            case yaml.AliasEvent():
                added = anchors.get(event.anchor, _Extent())
            case _:
                added = _Extent(values=0)
        total.size += added.size
        total.values += added.values
        if parents:
            parents[-1][1].depth = max(parents[-1][1].depth, added.depth)
        if len(parents) + added.depth > limits.depth:
            raise _too_deep(event.start_mark.line + 1 if event.start_mark else 1, limits)
        if total.values > limits.values or total.size > limits.size:
            limit = limits.size_text if total.size > limits.size else f"{limits.values:,} values"
            raise YamlError(f"with its aliases expanded, it exceeds the limit of {limit}. Remove what is not needed")
