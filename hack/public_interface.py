"""Add everything that users can rely on today to the list of what must never disappear. This removes no entry."""

import json
from collections import defaultdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

import typer
import yaml

from homelab_autoscaler.cli.app import app
from homelab_autoscaler.cli.commands.agent import build_parser
from homelab_autoscaler.web.endpoints import openapi

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from homelab_api.meta import JsonObject

type Entry = tuple[str, str]
"""A place, such as a command, and something in it, such as a flag. A permitted value starts with `=`."""

ROOT = Path(__file__).resolve().parents[1]
FILE = ROOT / "test/unit/repository/public-interface.txt"
HEADER = "# What released versions offer. Never remove or change an entry. hack/public_interface.py adds new ones.\n"


def api_entries(description: JsonObject) -> Iterator[Entry]:
    """Yield the operations and the typed fields of an OpenAPI description."""
    for path, operations in description["paths"].items():
        for method, operation in operations.items():
            for role, part in (("returns", operation["responses"]["200"]), ("takes", operation.get("requestBody"))):
                if part:
                    schema = part["content"]["application/json"]["schema"]
                    yield f"api {path}", f"{method.upper()}-{role}:{_type(schema)}"
    for name, schema in description["components"]["schemas"].items():
        yield from _schema_entries(f"api {name}", schema, with_types=True)


def command_entries(command: Any, place: str = "command homelab-autoscaler") -> Iterator[Entry]:
    """Yield the subcommands, the flags and the flags' choices of a Typer command."""
    for parameter in command.params:
        if parameter.param_type_name == "option":
            yield from ((place, flag) for flag in (*parameter.opts, *parameter.secondary_opts))
        choices = parameter.type_descriptor.choices or ()
        yield from ((f"{place} {max(parameter.opts, key=len)}", f"={choice}") for choice in choices)
    for name in command.list_commands(None) if hasattr(command, "list_commands") else ():
        yield place, name
        yield from command_entries(command.get_command(None, name), f"{place} {name}")


def crd_entries(crd: JsonObject) -> Iterator[Entry]:
    """Yield the fields and enum values of each served version."""
    for version in crd["spec"]["versions"]:
        if version["served"]:
            place = f"crd {crd['spec']['group']}/{version['name']} {crd['spec']['names']['kind']}"
            yield from _schema_entries(place, version["schema"]["openAPIV3Schema"])


def chart_entries(chart: str, schema: JsonObject) -> Iterator[Entry]:
    """Yield the values that a chart's schema lists."""
    return _schema_entries(f"helm {chart}", schema)


def _schema_entries(place: str, schema: JsonObject, *, with_types: bool = False) -> Iterator[Entry]:
    yield from ((place, f"={value}") for value in schema.get("enum", ()))
    parts = [(place, option) for keyword in ("allOf", "anyOf", "oneOf") for option in schema.get(keyword, ())]
    parts += [(f"{place}[]", schema.get("items")), (f"{place}.*", schema.get("additionalProperties"))]
    for name, field in schema.get("properties", {}).items():
        if field is not False:  # A forbidden key.
            yield place, f"{name}:{_type(field)}" if with_types else name
        parts.append((f"{place}.{name}", field))
    for part_place, part in parts:
        if isinstance(part, dict):
            yield from _schema_entries(part_place, part, with_types=with_types)


def _type(schema: JsonObject) -> str:
    if "anyOf" in schema:
        return "|".join(map(_type, schema["anyOf"]))
    if "items" in schema:
        return f"{_type(schema['items'])}[]"
    if isinstance(schema.get("additionalProperties"), dict):
        return f"{_type(schema['additionalProperties'])}{{}}"
    return str(schema.get("$ref") or schema.get("format") or schema.get("type", "any")).rpartition("/")[2]


def current_entries() -> set[Entry]:
    """Return the entries of this version."""
    entries = {*api_entries(openapi()), *command_entries(typer.main.get_command(app))}
    actions = build_parser()._actions  # noqa: SLF001 - argparse has no public list
    entries |= {("command homelab-autoscaler agent", flag) for action in actions for flag in action.option_strings}
    for path in ROOT.glob("config/crd/bases/*.yaml"):
        entries.update(crd_entries(yaml.load(path.read_bytes(), yaml.CSafeLoader)))
    for path in ROOT.glob("charts/*/values.schema.json"):
        entries.update(chart_entries(path.parent.name, json.loads(path.read_bytes())))
    return entries


def parse(text: str) -> set[Entry]:
    """Return the entries in the file's text."""
    lines = (line.partition(": ") for line in text.removeprefix(HEADER).splitlines())
    return {(place, name) for place, _, names in lines for name in names.split()}


def render(entries: Iterable[Entry]) -> str:
    """Return the file's text, with one line for each place."""
    places = defaultdict(list)
    for place, name in sorted(entries):
        places[place].append(name)
    return HEADER + "".join(f"{place}: {' '.join(names)}\n" for place, names in places.items())


if __name__ == "__main__":
    FILE.write_text(render(parse(FILE.read_text(encoding="utf-8")) | current_entries()), encoding="utf-8")
