"""Markers and field types that add validation to the generated CRDs, similar to kubebuilder markers.

Use the markers in `Annotated[...]`. Only the CRD generator reads them. They are not enforced when an object is parsed,
because the API server validates writes and objects stored under an older schema must stay readable.
"""

import decimal
from dataclasses import dataclass
from typing import Annotated, Final

from pydantic import AfterValidator, AllowInfNan, BeforeValidator, PlainSerializer


@dataclass(frozen=True, slots=True)
class CelRule:
    """A CEL validation rule (`x-kubernetes-validations`) that the API server enforces.

    Attributes:
        rule: The CEL expression. `self` is the validated value. Using `oldSelf` makes it a transition rule.
        message: The error message. It should explain the fix. The API server adds the field path.
        expression: The message as a CEL expression that includes the value, or "" to use only `message`.
        field_path: The field to report the error on, relative to the value, for example `.maxSize`.
        reason: FieldValueInvalid, FieldValueForbidden, FieldValueRequired or FieldValueDuplicate.
    """

    rule: str
    message: str
    expression: str = ""
    field_path: str = ""
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Bounds:
    """OpenAPI limits on the length, range or size of a field."""

    min_length: int | None = None
    max_length: int | None = None
    minimum: int | None = None
    maximum: int | None = None
    min_items: int | None = None
    max_items: int | None = None
    max_properties: int | None = None

    def to_json(self) -> dict[str, int]:
        """Return the limits that are set, as OpenAPI keywords."""
        keywords = {
            "minLength": self.min_length,
            "maxLength": self.max_length,
            "minimum": self.minimum,
            "maximum": self.maximum,
            "minItems": self.min_items,
            "maxItems": self.max_items,
            "maxProperties": self.max_properties,
        }
        return {key: value for key, value in keywords.items() if value is not None}


@dataclass(frozen=True, slots=True)
class ListType:
    """Sets `x-kubernetes-list-type`: `atomic` (replaced as a whole), `set`, or `map` (one entry per key)."""

    kind: str
    keys: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class OneOf:
    """Restricts a string field to the given values."""

    values: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class SchemaFrom:
    """Takes the schema of a plain JSON field from another model. The value itself is passed on unchanged.

    Attributes:
        model: The class, or a `module:Class` string so that only the CRD generator imports it.
        described: Whether to include field descriptions. Use False if the CRD already has them elsewhere.
    """

    model: type | str
    described: bool = True


@dataclass(frozen=True, slots=True)
class AnyObject:
    """Accepts any object and stores it unchanged (`x-kubernetes-preserve-unknown-fields`)."""


@dataclass(frozen=True, slots=True)
class IntOrString:
    """Also accepts an integer for a string field (`x-kubernetes-int-or-string`)."""


@dataclass(frozen=True, slots=True)
class NumberOrString:
    """Also accepts any number for a string field. The field then has no type, so CEL rules cannot refer to it."""


@dataclass(frozen=True, slots=True)
class ListOrItem:
    """Also accepts a single item for a list. The field then has no type, so CEL rules cannot refer to it."""


@dataclass(frozen=True, slots=True)
class Pattern:
    """An OpenAPI pattern, for a string that a CEL rule cannot check. It does not apply to a number.

    Attributes:
        regex: Matches a valid value, from `^` to `$`.
        fix: Explains the fix, without characters that are special in a regular expression, other than dots.
    """

    regex: str
    fix: str

    def to_json(self) -> dict[str, str]:
        """Return the keyword. The API server's error quotes only the pattern, so a dead alternative has the fix."""
        return {"pattern": f"{self.regex}|$ {self.fix}"}


@dataclass(frozen=True, slots=True)
class NoDefault:
    """Leaves the default out of the CRD, so that readers can tell whether the user has set the field."""


@dataclass(frozen=True, slots=True)
class OptionalInCrd:
    """Lets the API server store an object without this required field. Readers then drop the enclosing value."""


@dataclass(frozen=True, slots=True)
class Nullable:
    """Stores `null`, which is treated as an absent value. Otherwise the API server drops it before any webhook."""


@dataclass(frozen=True, slots=True)
class ExplicitDefault:
    """Emits the default even if it is a zero value, so that a printer column can show it."""


# The CRD accepts every status that an earlier version or homecluster-dev/homelab-autoscaler may have stored. Otherwise
# the API server would reject each later status update. Readers drop the values that they do not know.
ANY_STRING: Final = SchemaFrom(str)


def immutable(field: str, fix: str) -> CelRule:
    """Return a rule that forbids changing the field.

    Use it only on required fields. The API server skips a transition rule when the field is added or removed.
    """
    return CelRule(
        "self == oldSelf",
        f"{field} is immutable: {fix}",
        reason="FieldValueForbidden",
    )


NAME_FITS_LABEL: Final = CelRule(
    "self.metadata.name.size() <= 63",
    "metadata.name is longer than 63 characters: choose a shorter name, because it is used as a label value",
    "'metadata.name \"' + self.metadata.name + '\" is longer than 63 characters: choose a shorter name, because it is "
    "used as a label value'",
)


def pattern_rule(pattern: str, expected: str, fix: str) -> CelRule:
    """Return a rule that requires a match. `expected` describes a valid value, for example "a quantity"."""
    escaped = pattern.replace("\\", "\\\\")
    return CelRule(
        f"self.matches('{escaped}')",
        f"not {expected}: {fix}",
        f"'\"' + self + '\" is not {expected}: {fix}'",
    )


_DNS_LABEL: Final = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
DNS_SUBDOMAIN_PATTERN: Final = f"{_DNS_LABEL}([.]{_DNS_LABEL})*"
_NAME_FIX: Final = "use lower-case letters, digits, dashes and dots, with a letter or digit at each end"
_LABEL_VALUE: Final = "([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?"
_KEY_NAME: Final = "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
"""The part of a label key after the optional prefix and slash."""


def _is_key(key: str) -> str:
    """Return a CEL expression that checks whether the CEL variable `key` is a label, taint or resource key.

    The first pattern checks the syntax. The second limits the prefix to 253 characters.
    """
    return f"{key}.matches('^({DNS_SUBDOMAIN_PATTERN}/)?{_KEY_NAME}$') && {key}.matches('^([^/]{{1,253}}/)?[^/]*$')"


DnsLabel = Annotated[
    str,
    Bounds(min_length=1, max_length=63),
    pattern_rule(
        f"^{_DNS_LABEL}$",
        "a valid name",
        "use lower-case letters, digits and dashes, with a letter or digit at each end",
    ),
]
DnsSubdomain = Annotated[
    str,
    Bounds(min_length=1, max_length=253),
    pattern_rule(f"^{DNS_SUBDOMAIN_PATTERN}$", "a valid name", _NAME_FIX),
]
NameOrEmpty = Annotated[
    str,
    Bounds(max_length=253),
    pattern_rule(f"^({DNS_SUBDOMAIN_PATTERN})?$", "a valid name", _NAME_FIX),
]
"""The name of an object. An empty string is the same as omitting the field."""
GroupName = Annotated[
    str,
    Bounds(min_length=1, max_length=63),
    pattern_rule(
        f"^{DNS_SUBDOMAIN_PATTERN}$",
        "a valid Group name",
        "use at most 63 lower-case letters, digits, dashes and dots",
    ),
]
"""The name of a Group, which must be valid both as an object name and as a label value."""
Port = Annotated[int, Bounds(minimum=1, maximum=65535)]
Host = Annotated[
    str,
    Bounds(min_length=1, max_length=253),
    pattern_rule("^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$", "a valid host", (
"use a lower-case host name or an IP address, without brackets, scheme, port or user"
)),
]  # fmt: skip
KindName = Annotated[
    str,
    Bounds(min_length=1, max_length=63),
    pattern_rule("^[A-Z][A-Za-z0-9]*$", "a kind", "use letters and digits, with an upper-case letter first"),
]
LabelValue = Annotated[
    str,
    Bounds(max_length=63),
    pattern_rule(
        f"^{_LABEL_VALUE}$",
        "a valid label value",
        "use letters, digits, dashes, dots and underscores, with a letter or digit at each end",
    ),
]
LabelKey = Annotated[
    str,
    Bounds(min_length=1, max_length=316),
    CelRule(
        _is_key("self"),
        "not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu",
        "'\"' + self + '\" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'",
    ),
]


def _key_rule(key: str = "key") -> CelRule:
    """Return the rule for the keys of a map. `key` is the CEL expression to check, given the variable `key`."""
    return CelRule(
        f"self.all(key, {_is_key(key)})",
        "keys must be NAME or DOMAIN/NAME, such as example.com/rack",
        f"'\"' + self.filter(key, !({_is_key(key)}))[0] + '\" is not a valid key: use NAME or DOMAIN/NAME, such as "
        "example.com/rack'",
    )


Labels = Annotated[dict[str, LabelValue], Bounds(max_properties=64), _key_rule()]
MAX_NODE_ANNOTATIONS_SIZE: Final = 128 * 1024
"""Half of what Kubernetes allows for all annotations of a Node. The kubelet and the operator also need room."""
NodeAnnotations = Annotated[
    dict[str, Annotated[str, Bounds(max_length=MAX_NODE_ANNOTATIONS_SIZE)]],
    Bounds(max_properties=64),
    _key_rule("key.lowerAscii()"),  # Unlike a label key, an annotation key may have capitals in its domain.
    CelRule(
        f"self.map(key, size(key) + size(self[key])).sum() <= {MAX_NODE_ANNOTATIONS_SIZE}",
        f"the annotations exceed {MAX_NODE_ANNOTATIONS_SIZE // 1024} KiB: shorten or remove some",
    ),
]


def _number_as_text(value: object) -> object:
    """Return a number in decimal notation, without the noise of binary fractions. Other values stay as they are."""
    if type(value) is float:
        return f"{decimal.Decimal(f'{value:.15g}'):f}"
    return str(value) if type(value) is int else value


def _as_text_list(value: object) -> object:
    """Put a single item in a list. Whatever its type, it becomes text, for which the webhook can name the fix."""
    return [str(value)] if isinstance(value, str | int | float | dict) else value


_AS_TEXT: Final = BeforeValidator(_number_as_text)
IntOrText = Annotated[str, _AS_TEXT, IntOrString()]
"""Text that the webhook checks, and that needs no quotes if it is a whole number."""
ONE_OR_MORE: Final = (BeforeValidator(_as_text_list), ListOrItem())
"""The markers of a list of texts that the webhook checks, and whose only item needs no brackets."""


def _without_empty_fraction(value: float) -> float:
    return int(value) if value.is_integer() else value


Number = Annotated[
    float,
    AllowInfNan(allow_inf_nan=False),
    AfterValidator(_without_empty_fraction),
    PlainSerializer(_without_empty_fraction, return_type=int | float),
]
"""A number that can have a fraction. A whole number stays an integer, also in reports."""

_QUANTITY_FIX: Final = 'use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
_QUANTITY: Final = "^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$"
Quantity = Annotated[str, Bounds(min_length=1, max_length=32), pattern_rule(_QUANTITY, "a quantity", _QUANTITY_FIX)]
Quantities = Annotated[dict[str, Quantity], Bounds(max_properties=32), _key_rule()]
"""A map from resource name to quantity string, for example `cpu: "16"`."""
_IntOrQuantity = Annotated[
    str,
    _AS_TEXT,
    IntOrString(),
    Bounds(max_length=32),
    CelRule(
        # `==` for the type, or `startsWith` for the minus sign, would exceed the cost limit.
        "type(self) in [int] ? self >= 0 : isQuantity(self) && (self < '-' || self >= '.')",
        f"not a quantity: {_QUANTITY_FIX}",
        f"'\"' + string(self) + '\" is not a quantity: {_QUANTITY_FIX}'",
    ),
]
# The API server's cost estimate ignores the length of an int-or-string, which rules out a pattern or more entries.
ResourceList = Annotated[dict[str, _IntOrQuantity], Bounds(max_properties=30), _key_rule()]
"""Like `Quantities`, but a whole number needs no quotes, as in the built-in kinds."""

TemplateResources = Annotated[
    dict[str, Annotated[IntOrText, Bounds(min_length=1, max_length=32, minimum=0), Pattern(_QUANTITY, _QUANTITY_FIX)]],
    Bounds(max_properties=32),
    _key_rule(),
]
"""Like `ResourceList`, for a CRD that has no CEL budget left for the values."""

_MAX_DECIMAL: Final = 10**15
DecimalOrEmpty = Annotated[
    str,
    _AS_TEXT,
    NumberOrString(),
    Bounds(max_length=32, minimum=0, maximum=_MAX_DECIMAL),
    Pattern("^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$", "use a number such as 0.5 or 0.012"),
]
"""A number that is not negative. An empty string is the same as omitting the field."""
_RATE: Final = "^[0-9]+([.][0-9]+)?$"
Price = Annotated[
    str,
    BeforeValidator(lambda value: _number_as_text(round(value, 9) if type(value) is float else value)),
    NumberOrString(),
    Bounds(min_length=1, max_length=16, minimum=0, maximum=999_999),
    Pattern(_RATE, "use a number with a decimal point and no currency, such as 0.32"),
]
"""A `Rate` that needs no quotes. A number is rounded, so that its text is a valid `Rate`."""
Rate = Annotated[
    str,
    Bounds(min_length=1, max_length=16),
    pattern_rule(_RATE, "a rate", 'use a quoted decimal number, such as "0.012"'),
]
DECIMAL_PATTERN: Final = "^-?[0-9]+([.][0-9]+)?$"
Decimal = Annotated[
    str,
    _AS_TEXT,
    NumberOrString(),
    Bounds(min_length=1, max_length=32, minimum=-_MAX_DECIMAL, maximum=_MAX_DECIMAL),
    Pattern(DECIMAL_PATTERN, "use a number such as 0.15 or -20"),
]
UnsignedDecimal = Annotated[Decimal, Bounds(minimum=0), Pattern(_RATE, "use a number without a sign, such as 0.02")]
Currency = Annotated[
    str,
    Bounds(min_length=1, max_length=16),
    pattern_rule("^[A-Z]{3}$", "a currency", "use a three-letter code, such as EUR"),
]
ZoneName = Annotated[
    str,
    Bounds(min_length=1, max_length=64),
    pattern_rule("^[A-Z][-+A-Za-z0-9_/]*$", "a time zone", "use an IANA name such as Europe/Berlin, or UTC"),
]

SECONDS_PER_UNIT: Final = {"d": 86400, "h": 3600, "m": 60, "s": 1, "ms": 1e-3, "us": 1e-6, "µs": 1e-6, "ns": 1e-9}
DURATION_PART: Final = "([0-9]*[.])?[0-9]+([nuµm]?s|[mhd])"
"""One number and its unit, such as `12m` or `1.5s`."""
DURATION_PATTERN: Final = f"^({DURATION_PART})+$"
"""The syntax of every duration: that of Go, with `d` for 24 hours. The parser, the CRDs and the chart share it."""
DURATION_FIX: Final = "use the units s, m, h and d, such as 90s, 1h30m or 14d"
_IS_DURATION: Final = f"self.matches('{DURATION_PATTERN}')"
# The whole seconds of `self`. CEL has no unit for days, so the first term reads them as hours and the second as almost
# nothing: 24 * (days + rest) - 23 * rest.
_SECONDS: Final = (
    "24 * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds()"
    " - 23 * duration(self.replace('µ', 'u').replace('d', 'ns')).getSeconds()"
)
# Durations are int-or-string in the CRD, so that a number without a unit gets this message. The other duration rules
# accept values that are not strings and leave the error to this rule.
DURATION_RULE: Final = CelRule(
    f"type(self) == string && {_IS_DURATION}",
    f"not a duration: {DURATION_FIX}",
    f"'\"' + string(self) + '\" is not a duration: {DURATION_FIX}'",
)
POSITIVE_DURATION: Final = CelRule(
    "type(self) != string || self.matches('[1-9]')",  # Any digit other than 0 makes the duration positive.
    "must be greater than zero: omit the field to use the default",
    "'\"' + string(self) + '\" must be greater than zero: omit the field to use the default'",
)


def _seconds(limit: str) -> int:
    return int(limit[:-1]) * int(SECONDS_PER_UNIT[limit[-1]])


def min_duration(limit: str) -> CelRule:
    """Return a rule that requires a duration of at least `limit`, for example `1s`."""
    return CelRule(
        f"type(self) != string || !{_IS_DURATION} || {_SECONDS} >= {_seconds(limit)}",
        f"too short: use at least {limit}",
        f"'\"' + string(self) + '\" is too short: use at least {limit}'",
    )


def max_duration(limit: str = "3650d") -> CelRule:
    """Return a rule that limits a duration to at most `limit`, for example `24h`. The default is ten years.

    The rule replaces `DURATION_RULE`. Kubernetes 1.30 ignores `maxLength` when it estimates the cost of matching an
    int-or-string value, and two matches for each duration would exceed the budget of the Group CRD.
    """
    text = f"not a duration of at most {limit}: {DURATION_FIX}"
    return CelRule(
        f"{DURATION_RULE.rule} && {_SECONDS} <= {_seconds(limit)}",
        text,
        f"'\"' + string(self) + '\" is {text}'",
    )
