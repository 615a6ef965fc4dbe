"""The base class of records: JSON objects that the operator keeps in annotations.

To add a record, define a frozen dataclass that inherits from `Record` in any module of this package. The admission
policy, `slot/unreadable.py` and docs/reference/annotations.md are derived from the class.

Values are validated when they are read or written, and not when a record is built. A record is often built from the
fields of other objects, and an odd value there must not make a reconcile fail.
"""

import pkgutil
from datetime import datetime, timedelta
from functools import cache, lru_cache
from importlib import import_module
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self, override

import orjson
from pydantic import BeforeValidator, ConfigDict, PlainSerializer, StrictBool, TypeAdapter, ValidationError
from pydantic.alias_generators import to_camel

from homelab_api.meta import KubeObject, format_duration, format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.formats.version import EARLIER_OPERATOR_KEYS, is_in_other_format
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.meta import JsonObject


def _parsed_by(read: Callable[[object], object]) -> BeforeValidator:
    def validate(value: object) -> object:
        if (parsed := read(value)) is None:
            raise ValueError("the value is invalid")
        return parsed

    return BeforeValidator(validate)


# The types for the fields of a record. Unlike the plain types, they are bounded and safe for arithmetic.
Time = Annotated[datetime, _parsed_by(annotation_values.read_time), PlainSerializer(format_time)]
Duration = Annotated[timedelta, _parsed_by(annotation_values.read_duration), PlainSerializer(format_duration)]
Count = Annotated[int, _parsed_by(annotation_values.read_count)]
Text = Annotated[str, _parsed_by(annotation_values.read_text)]
Name = Annotated[str, _parsed_by(annotation_values.read_name)]
Flag = StrictBool


class Record:
    """A JSON object in an annotation. Each key is the camelCase name of a field, and defaults are left out.

    Unknown keys, which a newer version may have added, are ignored and kept. Any other problem makes the record
    *damaged*. It then reads as absent, and `changes` never overwrites it.
    """

    __pydantic_config__ = ConfigDict(alias_generator=to_camel)

    annotation: ClassVar[str]
    kind: ClassVar[type[KubeObject]] = Node
    """The kind of object that has the annotation."""
    operator_only: ClassVar[bool] = False
    """Whether an admission policy lets only the operator set or change it on a slot. Users can still remove it."""
    max_length: ClassVar[int] = annotation_values.MAX_JSON_LENGTH

    @classmethod
    @cache
    def _adapter(cls) -> TypeAdapter[Any]:
        """Build the validator on first use, so that the CLI does not pay for records that it never reads."""
        return TypeAdapter(cls)

    @classmethod
    def decode(cls, text: str) -> Any:
        """Return the JSON value of the annotation. Raise ValueError if it is not JSON, too long or too deep."""
        return annotation_values.parse_json(text, cls.max_length)

    def sanitized(self) -> Self:
        """Return the record without the values that are well-formed but must not be used. Every read applies this."""
        return self

    @classmethod
    def read(cls, obj: KubeObject | None) -> Self | None:
        """Return the object's record, or None if it is absent or damaged."""
        text = obj.metadata.annotations.get(cls.annotation) if obj is not None else None
        return None if text is None else cls.parse(text)

    @classmethod
    @lru_cache(maxsize=1024)  # Every reconcile of a slot reads all its records.
    def parse(cls, text: str) -> Self | None:
        """Return the record in an annotation value, or None if it is damaged."""
        try:
            record: Self = cls._adapter().validate_python(cls.decode(text))
        except ValueError:
            return None
        return record.sanitized()

    @classmethod
    def is_damaged(cls, obj: KubeObject) -> bool:
        """Return whether the object has the annotation with an invalid value."""
        text = obj.metadata.annotations.get(cls.annotation)
        return text is not None and cls.parse(text) is None

    @classmethod
    def fix(cls, obj: KubeObject) -> str:
        """Return the sentence that tells a user what to do about a damaged record."""
        return removal_fix(obj, cls.annotation, is_editable=not cls.operator_only)

    @classmethod
    def unknown_keys(cls, obj: KubeObject) -> dict[tuple[str, ...], object]:
        """Return the values in the object's record that this version does not know, by the path of their keys."""
        if cls.annotation not in obj.metadata.annotations or cls.is_damaged(obj):
            return {}
        body = cls.decode(obj.metadata.annotations[cls.annotation])
        known = cls._adapter().dump_python(cls._adapter().validate_python(body), by_alias=True)
        return dict(_keys_missing_in(known, body))

    def serialize(self) -> str:
        """Return the annotation value. Equal records give equal values."""
        body = self._adapter().dump_python(self, mode="json", by_alias=True, exclude_defaults=True)
        return orjson.dumps(body, option=orjson.OPT_SORT_KEYS).decode()

    def to_annotation(self) -> dict[str, str]:
        """Return the annotation's key and value, regardless of what is stored. Prefer `changes_to`."""
        return {self.annotation: self.serialize()}

    def _text_for(self, obj: KubeObject) -> str:
        """Return the value that replaces the object's: with its unknown keys, and without any invalid field."""
        body = orjson.loads(self.serialize())
        try:
            self._adapter().validate_python(body)
        except ValidationError as error:
            invalid = {entry["loc"][0] for entry in error.errors()}
            body = {key: value for key, value in body.items() if key not in invalid}
        # The admission policy for `requests` expects unknown keys after the known ones.
        for (*parents, key), value in self.unknown_keys(obj).items():
            parent = body
            for name in parents:
                parent = parent.get(name, {})  # A key is dropped together with its parent.
            parent[key] = value
        return orjson.dumps(body).decode()

    @classmethod
    def changes(cls, obj: KubeObject, record: Self | None) -> dict[str, str | None]:
        """Return the annotation change that stores `record`, or removes it for None.

        The result is {} if nothing changes, if the stored record is damaged, or if the object is in another format.
        """
        stored = obj.metadata.annotations.get(cls.annotation)
        if stored == (record and record.serialize()) or cls.is_damaged(obj) or is_in_other_format(obj):
            return {}
        text = record._text_for(obj) if record else None  # noqa: SLF001 - an instance of this class
        return {} if text == stored else {cls.annotation: text}

    def changes_to(self, obj: KubeObject) -> dict[str, str | None]:
        """Return the annotation change that stores this record. See `changes`."""
        return self.changes(obj, self)


class RecordWithDefaults(Record):
    """A record whose fields all have defaults, which also apply if the annotation is absent or damaged."""

    @classmethod
    @override
    def read(cls, obj: KubeObject | None) -> Self:
        """Return the object's record, or an empty one."""
        return super().read(obj) or cls()

    def changes_or_removal(self, obj: KubeObject) -> dict[str, str | None]:
        """Like `changes_to`, but remove the annotation if nothing would be left in it."""
        return self.changes(obj, None if self._text_for(obj) == "{}" else self)


def removal_fix(obj: KubeObject, key: str, *, is_editable: bool) -> str:
    """Return the sentence with the command that removes a damaged annotation."""
    command = f"kubectl annotate {obj.resource.group_resource} {obj.name} -n {obj.namespace} {key}-"
    return f"{'Correct the value, or remove' if is_editable else 'Remove'} it with `{command}`"


def _keys_missing_in(known: JsonObject, body: JsonObject, *path: str) -> Iterator[tuple[tuple[str, ...], object]]:
    for key, value in body.items():
        if key not in known:
            yield (*path, key), value
        elif isinstance(value, dict) and isinstance(known[key], dict):
            yield from _keys_missing_in(known[key], value, *path, key)


@cache
def record_types() -> dict[str, type[Record]]:
    """Return every record class by its annotation, in alphabetical order."""
    package = import_module(__package__)
    modules = [import_module(f"{__package__}.{module.name}") for module in pkgutil.iter_modules(package.__path__)]
    classes = [value for module in modules for value in vars(module).values() if isinstance(value, type)]
    found = {cls.annotation: cls for cls in classes if issubclass(cls, Record) and "annotation" in vars(cls)}
    return dict(sorted(found.items()))


def operator_only_annotations() -> list[str]:
    """Return the slot annotations that only the operator may set or change."""
    current = [key for key, record_type in record_types().items() if record_type.operator_only]
    return [*current, *EARLIER_OPERATOR_KEYS]
