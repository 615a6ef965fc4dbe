"""Generate the JSON Schema and the OpenAPI description of the web UI's API."""

import json
from pathlib import Path

from homelab_autoscaler.web.api import schema
from homelab_autoscaler.web.endpoints import openapi

FILE = Path(__file__).resolve().parents[1] / "docs" / "api-v1.schema.json"
OPENAPI_FILE = FILE.with_name("api-v1.openapi.json")


if __name__ == "__main__":
    FILE.write_text(json.dumps(schema(), indent=2) + "\n", encoding="utf-8")
    OPENAPI_FILE.write_text(json.dumps(openapi(), indent=2) + "\n", encoding="utf-8")
