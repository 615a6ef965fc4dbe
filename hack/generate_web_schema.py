"""Generate the JSON Schema and the OpenAPI description of the web UI's API. Fail if a change would break clients."""

import json
import sys
from pathlib import Path
from typing import Any

from homelab_autoscaler.web.api import schema
from homelab_autoscaler.web.endpoints import openapi

FILE = Path(__file__).resolve().parents[1] / "docs" / "api-v1.schema.json"
OPENAPI_FILE = FILE.with_name("api-v1.openapi.json")


def breaking_changes(committed: dict[str, Any], generated: dict[str, Any]) -> list[str]:
    """Return the fields that were removed or changed their type, as `Definition.field`."""
    current_types = _field_types(generated)
    return [name for name, type_ in _field_types(committed).items() if current_types.get(name) != type_]


def _field_types(json_schema: dict[str, Any]) -> dict[str, object]:
    return {
        f"{definition_name}.{name}": field | {"description": "", "default": None}
        for definition_name, definition in json_schema["$defs"].items()
        for name, field in definition["properties"].items()
    }


def main() -> int:
    """Write both files, or print the breaking changes. Return the exit code."""
    generated = schema()
    if breaking := breaking_changes(json.loads(FILE.read_text(encoding="utf-8")), generated):
        print(f"API v1 allows only new fields. Restore {', '.join(breaking)}", file=sys.stderr)
        return 1
    FILE.write_text(json.dumps(generated, indent=2) + "\n", encoding="utf-8")
    OPENAPI_FILE.write_text(json.dumps(openapi(), indent=2) + "\n", encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
