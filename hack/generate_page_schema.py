"""Write the schema of the page's JSON, unless that would take something away from those who read it."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from homelab_autoscaler.page.documents import schema

FILE = Path(__file__).resolve().parents[1] / "docs" / "api-v1.schema.json"


def broken(promised: dict[str, Any], made: dict[str, Any]) -> list[str]:
    """Fields that are gone or have another type, as `Shape.field`."""
    now = _types(made)
    return [name for name, type_ in _types(promised).items() if now.get(name) != type_]


def _types(of: dict[str, Any]) -> dict[str, object]:
    return {
        f"{shape}.{name}": field | {"description": "", "default": None}
        for shape, definition in of["$defs"].items()
        for name, field in definition["properties"].items()
    }


def main() -> int:
    """Write, or say why not."""
    made = schema()
    if lost := broken(json.loads(FILE.read_text(encoding="utf-8")), made):
        print(f"in v1 fields are only added: put back {', '.join(lost)}", file=sys.stderr)
        return 1
    FILE.write_text(json.dumps(made, indent=2) + "\n", encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
