"""CEL evaluation for CRD validation rules (`x-kubernetes-validations`) and admission expressions.

Expressions run in the common-expression-language package, with its extended string, list and math functions and those
in `cel_libraries`. Cost limits and static type checking are not implemented. An unsupported expression is rejected when
the CRD is created or fails during evaluation.
"""

import pickle
import re
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from typing import TYPE_CHECKING, Any

import cel
from cel import stdlib

from kube_sandbox.apimachinery.status import Cause, go_value
from kube_sandbox.apiserver.schema.cel_libraries import FUNCTIONS
from kube_sandbox.apiserver.schema.shape import UNSET, Shape

if TYPE_CHECKING:
    from collections.abc import Collection

    from kube_sandbox.apimachinery.types import JsonObject

_ESCAPES = {"__": "__underscores__", ".": "__dot__", "-": "__dash__", "/": "__slash__"}
_RESERVED = frozenset(
    [
        "true",
        "false",
        "null",
        "in",
        "as",
        "break",
        "const",
        "continue",
        "else",
        "for",
        "function",
        "if",
        "import",
        "let",
        "loop",
        "package",
        "namespace",
        "return",
        "var",
        "void",
        "while",
    ]
)
_OLD_SELF = re.compile(r"\boldSelf\b")
_FIELD_PATH = re.compile(r"\w+(?:\.\w+\b(?!\s*\())*")
"""A variable with the fields that are selected from it, such as `object.spec` in `object.spec.size()`."""


class CelError(ValueError):
    """A CEL expression does not compile."""


@lru_cache(maxsize=1024)
def compile_expression(expression: str) -> Any:
    """Compile an expression and cache the program.

    Raises:
        CelError: The expression has a syntax error.
    """
    try:
        return cel.compile(expression)
    except (ValueError, RuntimeError, TypeError) as error:
        raise CelError(str(error)) from error


def evaluate_with_extensions(expression: str, variables: JsonObject) -> Any:
    """Evaluate an expression with all extension functions registered. This is slower than `run`.

    Raises:
        CelError: The expression does not compile.
        RuntimeError, ValueError, TypeError, KeyError: The evaluation failed.
    """
    context = cel.Context()
    stdlib.add_stdlib_to_context(context)
    for name, function in FUNCTIONS.items():
        context.add_function(name, function)
    for name, value in variables.items():
        (context.add_function if callable(value) else context.add_variable)(name, value)
    return compile_expression(expression).execute(context)


def run(expression: str, variables: JsonObject) -> Any:
    """Evaluate an expression. Do not modify the result, because it may be cached.

    Raises:
        CelError: The expression does not compile.
        RuntimeError, ValueError, TypeError, KeyError: The evaluation failed.
    """
    # Most writes do not change the fields that an expression reads, so its result can be reused.
    variables = _select(variables, _field_paths(expression))
    if any(map(callable, variables.values())):
        return _evaluate(expression, variables)
    return _evaluate_cached(expression, pickle.dumps(variables))


@lru_cache(maxsize=2048)
def _evaluate_cached(expression: str, variables: bytes) -> Any:
    """Evaluate an expression. The variables are pickled so that they can be part of the cache key."""
    return _evaluate(expression, pickle.loads(variables))  # noqa: S301 - pickled by the caller


def _evaluate(expression: str, variables: JsonObject) -> Any:
    """Evaluate an expression. The extension functions are slow to register and are added only if needed."""
    try:
        return compile_expression(expression).execute(variables)
    except RuntimeError as error:
        # The expression may call an extension function, which is reported as undefined until it is registered.
        if "Undefined" not in str(error):
            raise
    return evaluate_with_extensions(expression, variables)


@lru_cache(maxsize=1024)
def _field_paths(expression: str) -> frozenset[tuple[str, ...]]:
    """Return the paths that an expression may read. Other words, such as those in strings, add harmless paths."""
    return frozenset(tuple(path.split(".")) for path in _FIELD_PATH.findall(expression))


def _select(value: Any, paths: Collection[tuple[str, ...]]) -> Any:
    """Return the parts of a value that are at or below these paths."""
    if not isinstance(value, dict) or () in paths:
        return value
    keys = sorted(value.keys() & {path[0] for path in paths})
    return {key: _select(value[key], [path[1:] for path in paths if path[0] == key]) for key in keys}


@dataclass(frozen=True, slots=True)
class ValidationRule:
    """One entry of `x-kubernetes-validations`.

    Attributes:
        rule: The expression that must be true.
        message: The error message, used if `message_expression` does not produce one.
        message_expression: An expression that computes the error message, or empty.
        reason: The type of the reported cause, such as FieldValueForbidden.
        field_path: Appended to the value's path in the error, for example `.replicas`.
        transition: Whether the rule uses `oldSelf` and therefore applies only to updates.
    """

    rule: str
    message: str
    message_expression: str
    reason: str
    field_path: str
    transition: bool

    @classmethod
    def from_json(cls, entry: JsonObject) -> ValidationRule:
        """Parse an entry of `x-kubernetes-validations`."""
        rule = entry.get("rule", "")
        return cls(
            rule,
            entry.get("message", ""),
            entry.get("messageExpression", ""),
            entry.get("reason", "FieldValueInvalid"),
            entry.get("fieldPath", ""),
            bool(_OLD_SELF.search(rule)),
        )

    def validate(self, value: Any, old: Any, shape: Shape, path: str, *, updating: bool) -> list[Cause]:
        """Evaluate the rule for one value and return its violation, if any.

        Args:
            value: The value of `self`.
            old: The previous value, or UNSET if there is none or it cannot be identified, as in a list without keys.
            shape: The shape of both values.
            path: The field path of the value.
            updating: Whether this is an update. An unchanged value then passes non-transition rules (ratcheting).
        """
        if self.transition and old is UNSET:
            return []
        if updating and not self.transition and old is not UNSET and old == value:
            return []
        if not path:
            value, old = _used_fields(value, self.rule), _used_fields(old, self.rule)
        try:
            variables = {"self": to_cel_value(value, shape, self.rule)}
            if self.transition:
                variables["oldSelf"] = to_cel_value(old, shape, self.rule)
            passed = run(self.rule, variables) is True
        except CelError as error:
            return [self._cause(value, path, f"{error}", evaluation_error=True)]
        except (RuntimeError, ValueError, TypeError, KeyError, OverflowError) as error:
            # A KeyError puts quotes around its message.
            text = str(error) if isinstance(error, _FloatForIntegerError) else f"{error}".strip("'")
            return [
                self._cause(value, path, f"{text} evaluating rule: {self.message or self.rule}", evaluation_error=True)
            ]
        if passed:
            return []
        return [self._cause(value, path, self._failure_message(variables))]

    def _failure_message(self, variables: JsonObject) -> str:
        if self.message_expression:
            try:
                message = run(self.message_expression, variables)
            except CelError, RuntimeError, ValueError, TypeError, KeyError:
                message = None
            if isinstance(message, str) and message.strip() and "\n" not in message:
                return message
        return self.message or f"failed rule: {self.rule}"

    def _cause(self, value: Any, path: str, text: str, *, evaluation_error: bool = False) -> Cause:
        field = path + self.field_path if path else self.field_path.lstrip(".")
        if evaluation_error or self.reason == "FieldValueInvalid":
            # kube-apiserver omits objects and lists from the message.
            prefix = "Invalid value: " if isinstance(value, dict | list) else f"Invalid value: {go_value(value)}: "
            return Cause("FieldValueInvalid", prefix + text, field or "<nil>")
        if self.reason == "FieldValueForbidden":
            return Cause(self.reason, f"Forbidden: {text}", field)
        if self.reason == "FieldValueRequired":
            return Cause(self.reason, f"Required value: {text}", field)
        return Cause(self.reason, f"Duplicate value: {go_value(value)}", field)


def _used_fields(body: Any, rule: str) -> Any:
    """Return the part of a whole object that a rule can read, so that the rest is not converted."""
    if not isinstance(body, dict):
        return body
    is_whole = not _field_paths(rule).isdisjoint({("self",), ("oldSelf",)})
    used = {key: item for key, item in body.items() if is_whole or escape_identifier(key) in rule}
    if "metadata" in used:  # kube-apiserver shows a rule only these two fields.
        used["metadata"] = {key: item for key, item in used["metadata"].items() if key in {"name", "generateName"}}
    return used


class _FloatForIntegerError(ValueError):
    """An integer field contains a float such as 2.0, which the schema accepts but CEL does not."""


def to_cel_value(value: Any, shape: Shape, rule: str, name: str = "self") -> Any:
    """Convert a JSON value to CEL types: timestamps, doubles and escaped property names.

    Args:
        value: The parsed JSON value.
        shape: The shape of the value.
        rule: The expression that will use the value.
        name: The name of the field that holds the value. The rule counts as using the field if it contains this name.

    Raises:
        ValueError: An integer field that the rule uses contains a float.
    """
    kind = shape.kind
    if kind in {"object", "map"} and isinstance(value, dict):
        converted = {}
        for key, item in value.items():
            if item is None and kind == "object":  # For `has`, a null field is absent.
                continue
            child = shape.field(key)
            cel_key = escape_identifier(key) if kind == "object" else key
            converted[cel_key] = item if child is None else to_cel_value(item, child, rule, key)
        return converted
    if kind == "list" and isinstance(value, list):
        items = shape.items
        return value if items is None else [to_cel_value(item, items, rule, name) for item in value]
    if kind == "time" and isinstance(value, str):
        return datetime.fromisoformat(value.upper())
    if kind == "number" and isinstance(value, int) and not isinstance(value, bool):
        return float(value)
    if kind == "integer" and isinstance(value, float) and re.search(rf"\b{re.escape(name)}\b", rule):
        raise _FloatForIntegerError("expected int, got float64")
    return value


def escape_identifier(name: str) -> str:
    """Escape reserved words and special characters in a property name for use as a CEL identifier."""
    if name in _RESERVED:
        return f"__{name}__"
    if name.isidentifier() and "__" not in name:
        return name
    for text, replacement in _ESCAPES.items():
        name = name.replace(text, replacement)
    return name
