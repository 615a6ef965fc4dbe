"""The base class of records: JSON objects that the operator keeps in annotations.

To add a record, define a frozen dataclass that inherits from `Record` in any module of this package. The admission
policy, the `AnnotationUnreadable` condition and docs/reference/annotations.md are derived from the class.

Values are validated when they are read, and not when a record is built. A record is often built from the fields of
other objects, and an odd value there must not make a reconcile fail.
"""

import pkgutil
from datetime import datetime, timedelta
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self

import orjson
from pydantic import BeforeValidator, ConfigDict, PlainSerializer, StrictBool, TypeAdapter, ValidationError
from pydantic.alias_generators import to_camel

from homelab_api.meta import KubeObject, format_duration, format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Callable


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

    Unknown keys are ignored. An invalid optional field reads as its default. Any other problem makes the record
    unreadable.
    """

    __pydantic_config__ = ConfigDict(alias_generator=to_camel)

    annotation: ClassVar[str]
    kind: ClassVar[type[KubeObject]] = Node
    """The kind of object that has the annotation."""
    operator_only: ClassVar[bool] = False
    """Whether an admission policy lets only the operator set or change it on a slot. Users can still remove it."""
    strict: ClassVar[bool] = False
    """Whether an invalid optional field also makes the record unreadable."""
    repaired: ClassVar[bool] = False
    """Whether a controller overwrites an invalid value and records an event. Otherwise a condition reports it."""
    max_length: ClassVar[int] = annotation_values.MAX_JSON_LENGTH

    @classmethod
    @cache
    def _adapter(cls) -> TypeAdapter[Any]:
        """Build the validator on first use, so that the CLI does not pay for records that it never reads."""
        return TypeAdapter(cls)

    @classmethod
    def if_unreadable(cls) -> Self | None:
        """An unreadable value counts as absent."""
        return None

    @classmethod
    def decode(cls, text: str) -> Any:
        """Return the JSON value of the annotation. Raise ValueError if it is not JSON, too long or too deep."""
        return annotation_values.parse_json(text, cls.max_length)

    def sanitized(self) -> Self:
        """Return the record without the values that are well-formed but must not be used. Every read applies this."""
        return self

    @classmethod
    def read(cls, obj: KubeObject | None) -> Self | None:
        """Return the object's record, None if it has none, or the result of `if_unreadable`."""
        text = obj.metadata.annotations.get(cls.annotation) if obj is not None else None
        return None if text is None else cls.parse(text) or cls.if_unreadable()

    @classmethod
    def parse(cls, text: str) -> Self | None:
        """Return the record in an annotation value, or None if it is unreadable."""
        try:
            body = cls.decode(text)
            try:
                record: Self = cls._adapter().validate_python(body)
            except ValidationError as error:
                if cls.strict or not isinstance(body, dict):
                    return None
                invalid = {entry["loc"][0] for entry in error.errors()}
                record = cls._adapter().validate_python({key: body[key] for key in body.keys() - invalid})
        except ValueError:
            return None
        return record.sanitized()

    @classmethod
    def is_valid(cls, text: str) -> bool:
        """Return whether every field of an annotation value is valid. `{}` is invalid unless the class is `strict`."""
        try:
            record: Self = cls._adapter().validate_python(cls.decode(text))
        except ValueError:
            return False
        return cls.strict or record.serialize() != "{}"

    def serialize(self) -> str:
        """Return the annotation value. Equal records give equal values."""
        body = self._adapter().dump_python(self, mode="json", by_alias=True, exclude_defaults=True)
        return orjson.dumps(body, option=orjson.OPT_SORT_KEYS).decode()

    def to_annotation(self) -> dict[str, str]:
        """Return the annotation's key and value, for a patch."""
        return {self.annotation: self.serialize()}

    @classmethod
    def changes(cls, obj: KubeObject, record: Self | None) -> dict[str, str | None]:
        """Return the annotation change that stores `record`, or removes it for None. Return {} if there is none."""
        text = record.serialize() if record else None
        return {} if obj.metadata.annotations.get(cls.annotation) == text else {cls.annotation: text}


class RecordWithDefaults(Record):
    """A record whose fields all have defaults, which also apply if the annotation is absent or unreadable."""

    @classmethod
    def read(cls, obj: KubeObject | None) -> Self:
        """Return the object's record, or an empty one."""
        return super().read(obj) or cls()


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
    return [key for key, record_type in record_types().items() if record_type.operator_only]
