"""The committed JSON Schema of /api/v1 is current and stays backward compatible."""

import json
import runpy
from pathlib import Path

import openapi_spec_validator
import pytest

from homelab_autoscaler.web.api import schema
from homelab_autoscaler.web.endpoints import openapi

GENERATOR = runpy.run_path(str(Path(__file__).parents[2] / "hack" / "generate_web_schema.py"))
COMMITTED = json.loads(GENERATOR["FILE"].read_text())


def test_no_v1_field_was_removed_or_changed_its_type():
    assert GENERATOR["breaking_changes"](COMMITTED, schema()) == []


def test_committed_schema_is_up_to_date():
    assert schema() == COMMITTED, "run hack/generate_web_schema.py"


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (lambda fields: fields.pop("on"), ["Summary.on"]),
        (lambda fields: fields.update(machines=fields["on"]), ["Summary.machines"]),
        (lambda fields: fields.update(more=fields["on"]), []),
        (lambda fields: fields["on"].update(description="better words"), []),
    ],
)
def test_compatibility_check_detects_breaking_changes(change, found):
    changed = schema()
    change(changed["$defs"]["Summary"]["properties"])
    assert GENERATOR["breaking_changes"](COMMITTED, changed) == found


def test_committed_openapi_description_is_valid_and_up_to_date():
    committed = json.loads(GENERATOR["OPENAPI_FILE"].read_text())
    assert openapi() == committed, "run hack/generate_web_schema.py"
    openapi_spec_validator.validate(committed, cls=openapi_spec_validator.OpenAPIV31SpecValidator)
