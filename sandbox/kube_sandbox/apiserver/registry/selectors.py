"""Parsing and matching of label and field selectors, with kube-apiserver's error messages."""

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import bad_request
from kube_sandbox.apiserver.registry import names

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from kube_sandbox.apimachinery.types import JsonObject

_TOKEN = re.compile(r"\s*(==|!=|=|!|\(|\)|,|<|>|[^\s=!(),<>]+)")


@dataclass(frozen=True, slots=True)
class Requirement:
    """One requirement of a label selector.

    Attributes:
        key: The label key.
        operator: "in", "notin", "exists", "absent", "gt" or "lt".
        values: The values to compare the label with.
    """

    key: str
    operator: str
    values: frozenset[str] = frozenset()

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether the labels satisfy the requirement."""
        value = labels.get(self.key)
        if self.operator == "in":
            return value is not None and value in self.values
        if self.operator == "notin":
            return value is None or value not in self.values
        if self.operator == "exists":
            return value is not None
        if self.operator == "absent":
            return value is None
        # "gt" and "lt" have exactly one value.
        bound = int(next(iter(self.values)))
        try:
            number = int(value or "")
        except ValueError:
            return False
        return number > bound if self.operator == "gt" else number < bound


@dataclass(frozen=True, slots=True)
class LabelSelector:
    """A label selector. An empty selector matches everything."""

    requirements: tuple[Requirement, ...] = ()

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether the labels satisfy all requirements."""
        return all(requirement.matches(labels) for requirement in self.requirements)

    def __bool__(self) -> bool:
        return bool(self.requirements)


class _Parser:
    """A parser for the string syntax of label selectors. The token "" stands for the end of the input."""

    def __init__(self, text: str) -> None:
        self._tokens = [match.group(1) for match in _TOKEN.finditer(text)]
        self._position = 0

    def peek(self) -> str:
        return self._tokens[self._position] if self._position < len(self._tokens) else ""

    def next(self) -> str:
        token = self.peek()
        self._position += 1
        return token

    def parse(self) -> tuple[Requirement, ...]:
        requirements: list[Requirement] = []
        if not self.peek():
            return ()
        while True:
            token = self.peek()
            if token != "!" and token in {"", "(", ")", ",", "=", "==", "!=", "<", ">"}:
                raise bad_request(f"found '{token}', expected: !, identifier, or 'end of string'")
            requirements.append(self._parse_requirement())
            token = self.next()
            if not token:
                return tuple(requirements)
            if token != ",":
                raise bad_request(f"found '{token}', expected: ',' or 'end of string'")
            if not self.peek():
                raise bad_request("found '', expected: identifier after ','")

    def _parse_requirement(self) -> Requirement:
        if self.peek() == "!":
            self.next()
            return Requirement(_check_key(self.next()), "absent")
        key = self.next()
        operator = self.peek()
        if operator in {"", ","}:
            return Requirement(_check_key(key), "exists")
        self.next()
        if operator in {"in", "notin"}:
            return Requirement(_check_key(key), operator, self._parse_values())
        if operator in {"=", "==", "!="}:
            value = "" if self.peek() in {"", ","} else self.next()
            return Requirement(
                _check_key(key), "notin" if operator == "!=" else "in", frozenset({_check_value(key, value)})
            )
        if operator in {"<", ">"}:
            value = self.next()
            if not re.fullmatch(r"[+-]?\d+", value):
                raise bad_request(
                    f"unable to parse requirement: values[0][{key}]: Invalid value: \"{value}\": for 'Gt', 'Lt' "
                    "operators, the value must be an integer"
                )
            return Requirement(_check_key(key), "gt" if operator == ">" else "lt", frozenset({value}))
        raise bad_request(f"unable to parse requirement: found '{operator}', expected: in, notin, =, ==, !=, gt, lt")

    def _parse_values(self) -> frozenset[str]:
        """Parse a list such as `(a,b)`. The lists `()`, `(a,)` and `(a,,b)` include the empty label value."""
        token = self.next()
        if token != "(":
            raise bad_request(f"unable to parse requirement: found '{token}' expected: '('")
        values: set[str] = set()
        while True:
            token = self.next()
            if token == ")":
                if not values:
                    values.add("")
                return frozenset(values)
            if token == ",":
                if self.peek() in {",", ")"}:
                    values.add("")
                continue
            if not token or token in {"(", "=", "==", "!=", "!"}:
                raise bad_request(f"unable to parse requirement: found '{token}', expected: ',', or identifier")
            values.add(_check_value(key="", value=token))


def _check_key(key: str) -> str:
    problems = names.qualified_name_errors(key)
    if problems:
        raise bad_request(f'unable to parse requirement: <nil>: Invalid value: "{key}": {"; ".join(problems)}')
    return key


def _check_value(key: str, value: str) -> str:
    problems = names.label_value_errors(value)
    if problems:
        raise bad_request(f'unable to parse requirement: values[0][{key}]: Invalid value: "{value}": {problems[0]}')
    return value


def parse_labels(text: str) -> LabelSelector:
    """Parse a labelSelector query parameter.

    Raises:
        ApiStatusError: 400 if the selector is malformed.
    """
    return LabelSelector(_Parser(text).parse()) if text.strip() else LabelSelector()


def label_selector_from_json(selector: JsonObject | None) -> LabelSelector | None:
    """Convert an object with matchLabels and matchExpressions. Return None for None, which selects nothing."""
    if selector is None:
        return None
    operators = {"In": "in", "NotIn": "notin", "Exists": "exists", "DoesNotExist": "absent"}
    requirements = [
        Requirement(key, "in", frozenset({value})) for key, value in (selector.get("matchLabels") or {}).items()
    ]
    requirements += [
        Requirement(item["key"], operators[item["operator"]], frozenset(item.get("values") or ()))
        for item in selector.get("matchExpressions") or []
        if item.get("operator") in operators
    ]
    return LabelSelector(tuple(requirements))


def format_label_selector(selector: JsonObject | None) -> str:
    """Format an object with matchLabels and matchExpressions in the syntax that `parse_labels` accepts."""
    match_labels = dict((selector or {}).get("matchLabels") or {})
    terms = [(key, f"{key}={value}") for key, value in match_labels.items()]
    for item in (selector or {}).get("matchExpressions") or []:
        key, operator = item["key"], item["operator"]
        values = f"({','.join(sorted(item.get('values') or ()))})"
        by_operator = {
            "Exists": key,
            "DoesNotExist": f"!{key}",
            "In": f"{key} in {values}",
            "NotIn": f"{key} notin {values}",
        }
        terms.append((key, by_operator.get(operator, "")))
    return ",".join(term for _, term in sorted(terms))


type FieldGetter = Callable[[JsonObject], str]


@dataclass(frozen=True, slots=True)
class FieldSelector:
    """A field selector. An object must match all terms.

    Attributes:
        terms: (field, equal, value) tuples. `equal` is False for the `!=` operator.
    """

    terms: tuple[tuple[str, bool, str], ...] = ()

    def __bool__(self) -> bool:
        return bool(self.terms)

    def name(self) -> str | None:
        """Return the value of a `metadata.name=` term, or None if there is none."""
        return next((value for field, equal, value in self.terms if field == "metadata.name" and equal), None)

    def matches(
        self, namespace: str, name: str, body: Callable[[], JsonObject], getters: Mapping[str, FieldGetter]
    ) -> bool:
        """Return whether an object matches.

        Args:
            namespace: The object's namespace.
            name: The object's name.
            body: Loads the whole object. It is called only for fields other than name and namespace.
            getters: The functions that read those other fields from the object, by field path.
        """
        for field, equal, value in self.terms:
            if field == "metadata.name":
                actual = name
            elif field == "metadata.namespace":
                actual = namespace
            else:
                actual = getters[field](body())
            if (actual == value) != equal:
                return False
        return True


def parse_fields(text: str, supported: Iterable[str] | None) -> FieldSelector:
    """Parse a fieldSelector query parameter. A backslash escapes a comma, an equals sign or a backslash.

    Args:
        text: The parameter value.
        supported: The selectable fields besides name and namespace. None allows any field.

    Raises:
        ApiStatusError: 400 if the selector is malformed or uses an unsupported field.
    """
    if not text.strip():
        return FieldSelector()
    allowed = None if supported is None else {"metadata.name", "metadata.namespace", *supported}
    terms = []
    for part in re.split(r"(?<!\\),", text):
        if not part:
            continue
        match = re.fullmatch(r"(.*?)(?<!\\)(==|!=|=)(.*)", part, re.DOTALL)
        if match is None:
            raise bad_request(f"invalid selector: '{part}'; can't understand '{part}'")
        field, operator, value = match.groups()
        if allowed is not None and field not in allowed:
            raise bad_request(f"field label not supported: {field}")
        terms.append((field, operator != "!=", re.sub(r"\\([\\,=])", r"\1", value)))
    return FieldSelector(tuple(terms))
