import json
import runpy
from pathlib import Path

import pytest

from homelab_autoscaler.page.documents import schema

GENERATOR = runpy.run_path(str(Path(__file__).parents[2] / "hack" / "generate_page_schema.py"))
COMMITTED = json.loads(GENERATOR["FILE"].read_text())


def test_no_field_of_v1_is_gone_or_has_another_type():
    assert GENERATOR["broken"](COMMITTED, schema()) == []


@pytest.mark.requirement("CHANGE-10")
def test_the_committed_schema_is_what_the_code_says():
    assert schema() == COMMITTED, "run hack/generate_page_schema.py"


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (lambda fields: fields.pop("on"), ["Summary.on"]),
        (lambda fields: fields.update(machines=fields["on"]), ["Summary.machines"]),
        (lambda fields: fields.update(more=fields["on"]), []),
        (lambda fields: fields["on"].update(description="better words"), []),
    ],
)
def test_a_break_is_seen(change, found):
    changed = schema()
    change(changed["$defs"]["Summary"]["properties"])
    assert GENERATOR["broken"](COMMITTED, changed) == found
