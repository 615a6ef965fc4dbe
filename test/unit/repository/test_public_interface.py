"""Nothing that a released version offered may disappear."""

import json
import runpy
from functools import reduce
from operator import getitem
from pathlib import Path
from types import SimpleNamespace

import pytest
import typer
import yaml

from homelab_autoscaler.cli.app import COMMANDS, app
from homelab_autoscaler.web.endpoints import openapi

ROOT = Path(__file__).parents[3]
interface = SimpleNamespace(**runpy.run_path(str(ROOT / "hack/public_interface.py")))
RELEASED = interface.parse(interface.FILE.read_text())
MACHINE = "/api/v1/machines/{namespace}/{name}"


def lost(entries, document, path):
    """Return the released entries that disappear if the document loses the item at a path, written with spaces."""
    before = set(entries(document))
    *parents, last = (int(step) if step.isdigit() else step for step in path.split())
    del reduce(getitem, parents, document)[last]
    return RELEASED & before - set(entries(document))


def test_everything_that_was_released_still_exists():
    assert sorted(RELEASED - interface.current_entries()) == [], "users rely on these. Restore them"


def test_list_is_sorted_and_has_one_line_for_each_place():
    assert interface.render(RELEASED) == interface.FILE.read_text()


@pytest.mark.parametrize(
    ("path", "entry"),
    [
        ("paths /api/v1/summary", ("api /api/v1/summary", "GET-returns:Summary")),
        (f"paths {MACHINE}/off", (f"api {MACHINE}/off", "POST-takes:ModeBody")),
        (f"paths {MACHINE}/off get", (f"api {MACHINE}/off", "GET-returns:ActionPreview")),
        ("components schemas Summary properties machines", ("api Summary", "machines:integer")),
        ("components schemas Summary properties machines type", ("api Summary", "machines:integer")),
        ("components schemas ModeBody properties timeZone", ("api ModeBody", "timeZone:string|null")),
    ],
)
def test_removal_from_the_api_is_detected(path, entry):
    assert entry in lost(interface.api_entries, openapi(), path)


def test_removal_of_a_command_or_flag_is_detected(monkeypatch):
    place, root = "command homelab-autoscaler", typer.main.get_command(app)
    off = root.get_command(None, "off")
    off.params = [parameter for parameter in off.params if parameter.name != "force"]
    remaining = set(interface.command_entries(off, f"{place} off"))
    assert {name for at, name in RELEASED - remaining if at == f"{place} off"} == {"--force"}

    for name in COMMANDS.keys() - {"version"}:
        monkeypatch.delitem(COMMANDS, name)
    gone = RELEASED - set(interface.command_entries(root))
    assert {(place, "off"), (f"{place} power", "test")} <= gone
    assert (place, "version") not in gone


@pytest.mark.parametrize(
    ("chart", "path", "entry"),
    [
        ("homelab-autoscaler", "properties webUI properties plaintext", (".webUI", "plaintext")),
        ("homelab-pools", "properties groups additionalProperties properties drain", (".groups.*", "drain")),
    ],
)
def test_removal_of_a_helm_value_is_detected(chart, path, entry):
    schema = json.loads((ROOT / "charts" / chart / "values.schema.json").read_text())
    found = lost(lambda document: interface.chart_entries(chart, document), schema, path)
    assert found == {(f"helm {chart}{entry[0]}", entry[1])}


@pytest.mark.parametrize(
    ("path", "entry"),
    [
        ("schema openAPIV3Schema properties spec properties minSize", (".spec", "minSize")),
        ("schema openAPIV3Schema properties spec properties nodeObjects enum 0", (".spec.nodeObjects", "=Auto")),
        ("", ("", "spec")),
    ],
)
def test_removal_from_a_crd_is_detected(path, entry):
    crd = yaml.load((ROOT / "config/crd/bases/infra.homecluster.dev_groups.yaml").read_text(), yaml.CSafeLoader)
    found = lost(interface.crd_entries, crd, f"spec versions 0 {path}")
    assert (f"crd infra.homecluster.dev/v2alpha1 Group{entry[0]}", entry[1]) in found
