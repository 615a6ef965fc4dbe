"""The committed CRDs match the Python models and follow the rules for structural schemas."""

import importlib.util
import json
import re
from functools import cache
from pathlib import Path

import pytest
import yaml

from homelab_api.crd import DEFINITIONS, SchemaError, definitions, object_schema
from homelab_api.fivespot.v1beta1 import MachineCondition, ScheduledMachine
from homelab_api.meta import JsonObject, KubeModel
from homelab_api.spotschedules.v1alpha1 import READY, PrometheusSpotSchedule
from homelab_api.v2alpha1 import Group, GroupCondition, Node, SlotCondition

ROOT = Path(__file__).resolve().parents[3]
CONDITION = re.compile(r'\.status\.conditions\[\?\(@\.type=="(?P<kind>\w+)"\)\]\.(?P<field>\w+)')
CONDITIONS = {
    PrometheusSpotSchedule: [READY],
    Group: GroupCondition,
    Node: SlotCondition,
    ScheduledMachine: MachineCondition,
}
NULLABLE_FIELDS = {
    f"ScheduledMachine.{path}"
    for path in (
        "spec.machineTemplate",
        "spec.kata",
        "spec.kubeconfigSecretRef",
        "spec.nodeTaints[].value",
        "status.appliedNodeTaints[].value",
    )
}
"""Fields that are nullable for compatibility with finos/5-spot. See test_five_spot_schema.py."""
FEATURE_KEYS = {
    "Group.spec.wakeOnDemand",
    "Group.spec.maintenance",
    "Group.spec.ups",
    "Node.spec.activityCheck",
    "Node.spec.wakeOnConnection",
}
"""Fields that are nullable, so that the webhook can warn about an empty key."""


def load_script(name):
    spec = importlib.util.spec_from_file_location(name, ROOT / "hack" / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def schemas(node, path=""):
    """Yield (path, schema) for a schema and everything nested in it."""
    yield path, node
    for name, child in node.get("properties", {}).items():
        yield from schemas(child, f"{path}.{name}")
    if "items" in node:
        yield from schemas(node["items"], f"{path}[]")
    if "additionalProperties" in node:
        yield from schemas(node["additionalProperties"], f"{path}[*]")


@cache
def root_schemas():
    return [
        (crd["spec"]["names"]["kind"], version["schema"]["openAPIV3Schema"])
        for crd in definitions()
        for version in crd["spec"]["versions"]
    ]


def all_schemas():
    for kind, root in root_schemas():
        for path, node in schemas(root):
            if path not in {".metadata", ".apiVersion", ".kind"}:
                yield f"{kind}{path}", node


def test_committed_crds_are_up_to_date():
    assert load_script("generate_crds").differing() == [], "run hack/generate_crds.py and commit what it writes"


def test_largest_crd_fits_in_last_applied_annotation():
    """`kubectl apply` stores the whole object in an annotation, and annotations are limited to 256 KiB in total."""
    for crd in definitions():
        text = json.dumps(crd, separators=(",", ":"))
        assert len(text) + 5 * sum(map(text.count, "&<>")) < 240_000  # Go escapes these three characters as \uXXXX.


def test_generator_detects_and_repairs_manual_edits(tmp_path, monkeypatch):
    generator = load_script("generate_crds")
    monkeypatch.setattr(generator, "TARGET", tmp_path)
    monkeypatch.setattr(generator, "rendered", lambda: {"infra.homecluster.dev_nodes.yaml": "kind: Node\n"})
    assert generator.main() == 0
    assert generator.differing() == []
    (tmp_path / "infra.homecluster.dev_nodes.yaml").write_text("kind: Other\n")
    (tmp_path / "infra.homecluster.dev_gone.yaml").write_text("kind: Gone\n")
    assert generator.differing() == [
        "infra.homecluster.dev_gone.yaml",
        "infra.homecluster.dev_nodes.yaml",
    ]
    monkeypatch.setattr("sys.argv", ["generate_crds.py", "--check"])
    assert generator.main() == 1
    monkeypatch.setattr("sys.argv", ["generate_crds.py"])
    assert generator.main() == 0
    assert generator.differing() == []


@pytest.mark.slow
def test_generated_yaml_matches_definitions():
    texts = {path.name: path.read_text(encoding="utf-8") for path in load_script("generate_crds").TARGET.glob("*.yaml")}
    assert [
        yaml.load(texts[f"{crd['spec']['group']}_{crd['spec']['names']['plural']}.yaml"], yaml.CSafeLoader)
        for crd in definitions()
    ] == definitions()


def test_every_string_list_and_map_is_bounded():
    for path, node in all_schemas():
        bounded = {
            "string": {"maxLength", "enum"},
            "array": {"maxItems"},
        }.get(node.get("type"), set())
        if "type" not in node:
            bounded = {"maxLength"}
        if "additionalProperties" in node:
            bounded = {"maxProperties"}
        assert not bounded or bounded & node.keys(), path


def test_every_duration_has_a_maximum():
    for path, node in all_schemas():
        if any("is not a duration" in str(rule) for rule in node.get("x-kubernetes-validations", ())):
            assert any(".getSeconds() <= " in rule["rule"] for rule in node["x-kubernetes-validations"]), path


def test_every_schema_is_structural():
    for path, node in all_schemas():
        if node.get("x-kubernetes-preserve-unknown-fields") and "type" not in node:
            assert "x-kubernetes-validations" not in node, path
        else:
            assert ("type" in node) != bool(node.get("x-kubernetes-int-or-string")), path
        assert not {"$ref", "allOf", "anyOf", "oneOf"} & node.keys(), path
        assert node.get("not", {}).keys() <= {"enum"}, path
        assert "nullable" not in node or path in NULLABLE_FIELDS | FEATURE_KEYS, path


def test_every_list_has_list_type_and_required_map_keys():
    for path, node in all_schemas():
        if node.get("type") == "array":
            kind = node["x-kubernetes-list-type"]
            assert kind in {"atomic", "set", "map"}, path
            if kind == "map":
                assert set(node["x-kubernetes-list-map-keys"]) <= set(node["items"]["required"]), path


def test_every_field_has_description():
    """A power driver can appear in several places. Its fields need a description in only one of them."""
    for kind, root in root_schemas():
        fields = [
            (path, node)
            for path, node in schemas(root)
            if path.rpartition(".")[2].isidentifier() and path != ".metadata" and "[" not in path.rpartition(".")[2]
        ]
        described = {tuple(path.split(".")[-2:]) for path, node in fields if node.get("description", "").strip()}
        for path, node in fields:
            drivers = path.startswith(".spec.power.") and "description" not in node
            assert tuple(path.split(".")[-2:]) in described if drivers else node["description"].strip(), f"{kind}{path}"


def applied_root_schemas():
    """Leave out the kind that only the operator writes. It has no status."""
    return [(kind, root) for kind, root in root_schemas() if kind != "NodeHistory"]


def test_status_is_optional_and_defaults_only_to_unobserved():
    for kind, root in applied_root_schemas():
        assert "status" not in root["required"]
        assert root["properties"]["status"]["default"] == {"observedGeneration": -1}
        for path, node in schemas(root["properties"]["status"]):
            assert not path or "default" not in node, f"{kind}.status{path}"


def test_every_cel_rule_has_single_line_message():
    rules = [(path, rule) for path, node in all_schemas() for rule in node.get("x-kubernetes-validations", [])]
    assert len(rules) > 30
    for path, rule in rules:
        message = rule.get("message") or rule["messageExpression"]
        assert message.strip(), path
        assert "\n" not in message + rule["rule"], path


def test_printer_columns_reference_existing_fields():
    for definition in DEFINITIONS:
        root = dict(root_schemas())[definition.model.resource.kind]
        for column in definition.columns:
            if column.path.startswith(".metadata"):
                continue
            shown = CONDITION.fullmatch(column.path)
            if shown is not None:
                assert shown["kind"] in set(CONDITIONS[definition.model])
                assert shown["field"] in {"status", "reason", "message"}
                continue
            node = root
            for name in re.split(r"(?<!\\)\.", column.path.strip(".")):
                node = node.get("additionalProperties") or node["properties"][name]
            for plain in ("integer", "boolean"):
                assert (column.type == plain) == (node.get("type") == plain), column.name


def test_no_spec_key_or_enum_value_is_yaml_boolean():
    """YAML 1.1 parsers read on, off, yes and no as booleans, even in keys."""
    truths = {"on", "off", "yes", "no", "y", "n", "true", "false", "null", "~"}
    for kind, root in applied_root_schemas():
        for path, node in schemas(root["properties"]["spec"]):
            written = {*node.get("properties", {}), *map(str, node.get("enum", ()))}
            assert not truths & {word.lower() for word in written}, f"{kind}.spec{path}"


def test_slot_spec_has_no_desired_state_field():
    spec = dict(root_schemas())["Node"]["properties"]["spec"]["properties"]
    assert not {name for name in spec if "desired" in name.lower() or "state" in name.lower()}
    assert spec["power"]["type"] == "object", "spec.power configures drivers, not a desired state"


class Undescribed(KubeModel):
    """A model whose field has no description."""

    field: str = ""


class Untyped(KubeModel):
    """A model whose field has no structural schema."""

    field: JsonObject | None = None
    """Arbitrary JSON."""


@pytest.mark.parametrize(
    ("model", "expected_error"), [(Undescribed, "no description"), (Untyped, "no structural schema")]
)
def test_generator_rejects_field_without_description_or_type(model, expected_error):
    with pytest.raises(SchemaError, match=f"{model.__name__}.field.*{expected_error}"):
        object_schema(model)


def unguarded_reads(schema):
    """Yield the optional fields that a CEL rule reads without checking `has()`."""
    for rule in (entry["rule"] for entry in schema.get("x-kubernetes-validations", ())):
        for read in re.findall(r"(?<!has\()\bself((?:\.\w+\b(?!\())+)", rule):
            at, path = schema, "self"
            for name in read[1:].split("."):
                field, path = at.get("properties", {}).get(name, {}), f"{path}.{name}"
                always_present = (
                    name in at.get("required", ()) or "default" in field or path.startswith("self.metadata")
                )
                if not always_present and f"has({path})" not in rule:
                    yield f"{path} in {rule}"
                at = field
    for inner in (*schema.get("properties", {}).values(), schema.get("items"), schema.get("additionalProperties")):
        if isinstance(inner, dict):
            yield from unguarded_reads(inner)


def test_cel_rules_guard_optional_fields_with_has():
    assert {found for _, schema in root_schemas() for found in unguarded_reads(schema)} == set()
