"""The generated documentation is complete and up to date."""

import importlib.util
import re
from pathlib import Path

import pytest

from homelab_api import names, v2alpha1
from homelab_api.crd import DEFINITIONS
from homelab_api.crd.retired_fields import RETIRED_FIELDS
from homelab_api.fivespot import v1beta1
from homelab_api.meta import KubeObject
from homelab_api.spotschedules import v1alpha1 as spotschedules
from homelab_autoscaler.lifecycle import fsm
from homelab_autoscaler.phase import RULES
from homelab_autoscaler.settings import CONFIGURABLE

ROOT = Path(__file__).resolve().parents[3]


@pytest.fixture(scope="module")
def generator():
    spec = importlib.util.spec_from_file_location("generate_docs", ROOT / "hack" / "generate_docs.py")
    module = importlib.util.module_from_spec(spec)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT / "hack")  # The script imports the package `reference_pages` from its own folder.
        spec.loader.exec_module(module)
    return module


@pytest.fixture(scope="module")
def api_page(generator):
    return generator.api_page()


def test_committed_docs_are_up_to_date(generator):
    assert generator.differing() == [], "run hack/generate_docs.py and commit what it writes"


def test_generator_check_detects_stale_page(generator, tmp_path, monkeypatch):
    monkeypatch.setattr(generator, "DOCS", tmp_path)
    monkeypatch.setattr(generator, "rendered", lambda: {"design/decision-rules.md": "generated\n"})
    monkeypatch.setattr("sys.argv", ["generate_docs.py"])
    assert generator.main() == 0
    assert generator.differing() == []
    (tmp_path / "design" / "decision-rules.md").write_text("by hand\n")
    monkeypatch.setattr("sys.argv", ["generate_docs.py", "--check"])
    assert generator.main() == 1


def test_state_diagram_follows_running_machine(generator, monkeypatch):
    assert "shutdown     --> startingup    on StartNode" in generator.state_machine_page()
    monkeypatch.setattr(fsm, "MACHINE", fsm.build_machine(row for row in fsm.TRANSITIONS if row.source != fsm.SHUTDOWN))
    assert "on StartNode" not in generator.state_machine_page()


def test_docs_do_not_require_standalone_kustomize():
    pages = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
    assert [page.name for page in pages if re.search(r"\bkustomize (edit|build)\b", page.read_text("utf-8"))] == []


def test_decision_table_page_lists_every_rule(generator):
    table = importlib.import_module("reference_pages.decision_tables").decision_table_markdown()
    lines = [line for line in table.splitlines()[2:] if line.startswith("|")]
    assert [int(line.split("|")[1]) for line in lines] == [entry.number for entry in RULES]


def test_api_reference_lists_every_field_of_every_kind(api_page):
    types = [*vars(v2alpha1).values(), *vars(v1beta1).values(), *spotschedules.KINDS]
    kinds = {kind for kind in types if isinstance(kind, type) and issubclass(kind, KubeObject)}
    assert {definition.model for definition in DEFINITIONS} == kinds
    for kind in kinds:
        for part in {"spec", "status"} & set(kind.model_fields):
            for field in kind.model_fields[part].annotation.model_fields.values():
                assert f"| `{field.alias}` |" in api_page, f"{kind.__name__}.{part}.{field.alias}"


def test_api_reference_lists_every_nested_field(api_page):
    def field_names(schema):
        for name, field in schema.get("items", schema).get("properties", {}).items():
            yield name
            yield from field_names(field)

    listed = set(re.findall(r"^\| `(?:\S+\.)?(\w+)` \|", api_page, re.MULTILINE))
    listed |= {field.name for field in RETIRED_FIELDS}  # Users must not set them.
    for definition in DEFINITIONS:
        root = definition.to_json()["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
        assert {*field_names(root["spec"]), *field_names(root.get("status", {}))} <= listed


def test_reference_lists_every_label_annotation_and_taint(generator, api_page):
    pages = api_page + generator.annotations_page()
    for name, value in [*vars(names).items(), *vars(v1beta1).items()]:
        if name.isupper() and not name.startswith("_") and isinstance(value, str) and "/" in value:
            assert f"| `{value}` |" in pages or value in pages.splitlines(), name


def test_api_reference_describes_every_enum_value(api_page):
    for words in importlib.import_module("reference_pages.api_reference").ENUMS:
        for entry in words:
            assert f"- `{entry.value}`: " in api_page, entry


def test_settings_page_lists_every_setting_with_default(generator):
    page = generator.settings_page()
    for name in CONFIGURABLE:
        assert f"| `--{name.replace('_', '-')}` | " in page
    assert "| `--job-timeout` | 5m0s |" in page
    assert "| `--max-attempts` | 3 |" in page
    assert "A boot may take 12m10s" in page
