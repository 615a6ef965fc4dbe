"""The subset of JSONPath needed for CRD printer columns and selectable fields.

It supports fields (`.a.b`, `['a']`, `['a','b']`), indexes, `[*]` and filters that compare one field with a literal
(`[?(@.type=="Ready")]`). Other syntax, such as recursive descent, matches nothing.
"""

import re
from functools import lru_cache
from typing import Any

# Matches one step: `.field`, `[?(@.path op value)]`, `[index]` or `['quoted']`.
_TOKEN = re.compile(
    r"""\.(?P<field>[^.\[\]()?*]+)|\[\?\(@\.(?P<path>[\w.]+)\s*(?P<op>==|!=)\s*(?P<value>'[^']*'|"[^"]*"|[^)]+)\)\]"""
    r"""|\[(?P<index>-?\d+|\*)\]|\['(?P<quoted>[^']*(?:','[^']*)*)'\]"""
)
# (kind, name, operator, literal). The kind is "field", "index" or "filter". The name is the fields separated by `','`,
# the index or the path that the filter compares. Only a filter has an operator and a literal.
PathStep = tuple[str, str, str, str]


@lru_cache(maxsize=512)
def parse(path: str) -> tuple[PathStep, ...] | None:
    """Parse a path into steps. Return None for unsupported syntax."""
    text = path.strip().removeprefix("{").removesuffix("}").removeprefix("$")
    if text and not text.startswith((".", "[")):
        text = "." + text
    # Hide escaped dots, as in `app\.kubernetes\.io/name`, so that they do not separate fields.
    text = text.replace("\\.", "\0")
    steps: list[PathStep] = []
    position = 0
    while position < len(text):
        match = _TOKEN.match(text, position)
        if match is None:
            return None
        position = match.end()
        if match["field"] is not None:
            steps.append(("field", match["field"].replace("\0", "."), "", ""))
        elif match["quoted"] is not None:
            steps.append(("field", match["quoted"].replace("\0", "."), "", ""))
        elif match["index"] is not None:
            steps.append(("index", match["index"], "", ""))
        else:
            steps.append(("filter", match["path"], match["op"], match["value"].strip("'\"")))
    return tuple(steps)


def find(body: Any, path: str) -> list[Any]:
    """Return all values that match a JSONPath."""
    steps = parse(path)
    if steps is None:
        return []
    values = [body]
    for kind, name, operator, literal in steps:
        matches: list[Any] = []
        for value in values:
            if kind == "field" and isinstance(value, dict):
                matches.extend(value[field] for field in name.split("','") if field in value)
            elif kind == "index" and isinstance(value, list):
                if name == "*":
                    matches.extend(value)
                elif -len(value) <= int(name) < len(value):
                    matches.append(value[int(name)])
            elif kind == "filter" and isinstance(value, list):
                matches.extend(item for item in value if _matches(item, name, operator, literal))
        values = matches
    return values


def _matches(item: Any, path: str, operator: str, literal: str) -> bool:
    """Return whether a list item passes a filter. An item without the field passes neither `==` nor `!=`."""
    for part in path.split("."):
        item = item.get(part) if isinstance(item, dict) else None
    text = str(item).lower() if isinstance(item, bool) else str(item)
    return item is not None and (text == literal) == (operator == "==")
