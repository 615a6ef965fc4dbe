"""The committed JSON Schema and OpenAPI description of /api/v1 are current."""

import json
import runpy
from pathlib import Path

import openapi_spec_validator

from homelab_autoscaler.web.api import schema
from homelab_autoscaler.web.endpoints import openapi

GENERATOR = runpy.run_path(str(Path(__file__).parents[2] / "hack" / "generate_web_schema.py"))
COMMITTED = json.loads(GENERATOR["FILE"].read_text())


def test_committed_schema_is_up_to_date():
    assert schema() == COMMITTED, "run hack/generate_web_schema.py"


def test_committed_openapi_description_is_valid_and_up_to_date():
    committed = json.loads(GENERATOR["OPENAPI_FILE"].read_text())
    assert openapi() == committed, "run hack/generate_web_schema.py"
    openapi_spec_validator.validate(committed, cls=openapi_spec_validator.OpenAPIV31SpecValidator)
