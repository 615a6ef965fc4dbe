"""The CustomResourceDefinitions: what is committed is what the types say, and every value in it is bounded."""

import importlib.util
import json
import re
from pathlib import Path

import pytest
import yaml

from homelab_api.crd import DEFINITIONS, SchemaError, definitions, object_schema
from homelab_api.fivespot.v1alpha1 import MachineCondition, ScheduledMachine
from homelab_api.meta import JsonObject, KubeModel
from homelab_api.v2alpha1 import Group, GroupCondition, Node, SlotCondition

ROOT = Path(__file__).resolve().parents[3]
CONDITION = re.compile(r'\.status\.conditions\[\?\(@\.type=="(?P<kind>\w+)"\)\]\.(?P<field>\w+)')
CONDITIONS = {Group: GroupCondition, Node: SlotCondition, ScheduledMachine: MachineCondition}
LOOSE = {
    f"ScheduledMachine.{path}"
    for path in (
        "spec.schedule.daysOfWeek",
        "spec.schedule.daysOfWeek[]",
        "spec.schedule.hoursOfDay",
        "spec.schedule.hoursOfDay[]",
        "spec.bootstrapSpec.apiVersion",
        "spec.bootstrapSpec.kind",
        "spec.infrastructureSpec.apiVersion",
        "spec.infrastructureSpec.kind",
        "spec.machineTemplate",
        "spec.machineTemplate.labels",
        "spec.machineTemplate.labels[*]",
        "spec.machineTemplate.annotations",
        "spec.machineTemplate.annotations[*]",
        "spec.gracefulShutdownTimeout",
        "spec.nodeDrainTimeout",
        "spec.nodeTaints",
        "spec.nodeTaints[].key",
        "spec.nodeTaints[].value",
        "status.appliedNodeTaints",
        "status.appliedNodeTaints[].key",
        "status.appliedNodeTaints[].value",
    )
}
"""Without a bound, or nullable, because the kind is somebody else's and has none there (see test_five_spot_schema)."""


def load(name):
    spec = importlib.util.spec_from_file_location(name, ROOT / "hack" / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def schemas(node, path=""):
    """Every schema in a CRD with its path."""
    yield path, node
    for name, child in node.get("properties", {}).items():
        yield from schemas(child, f"{path}.{name}")
    if "items" in node:
        yield from schemas(node["items"], f"{path}[]")
    if "additionalProperties" in node:
        yield from schemas(node["additionalProperties"], f"{path}[*]")


def roots():
    for crd in definitions():
        for version in crd["spec"]["versions"]:
            yield crd["spec"]["names"]["kind"], version["schema"]["openAPIV3Schema"]


def everything():
    for kind, root in roots():
        for path, node in schemas(root):
            if path not in {".metadata", ".apiVersion", ".kind"}:
                yield f"{kind}{path}", node


def printed(kind, *, wide):
    crd = next(crd for crd in definitions() if crd["spec"]["names"]["kind"] == kind)
    columns = crd["spec"]["versions"][0]["additionalPrinterColumns"]
    return [column["name"] for column in columns if wide or not column.get("priority")]


@pytest.mark.requirement("CHANGE-3", "CHANGE-6", "CHANGE-12")
def test_the_committed_files_are_what_the_types_say():
    assert load("generate_crds").limit_mismatch_conditions() == [], (
        "run hack/generate_crds.py and commit what it writes"
    )


def test_the_largest_of_them_leaves_room_for_what_kubectl_apply_keeps_of_it():
    """An annotation with the whole object, and all annotations of an object together have 256 KiB."""
    assert max(len(json.dumps(crd, separators=(",", ":"))) for crd in definitions()) < 160_000


def test_the_generator_notices_a_file_that_was_edited_by_hand(tmp_path, monkeypatch):
    generator = load("generate_crds")
    monkeypatch.setattr(generator, "TARGET", tmp_path)
    assert generator.main() == 0
    assert generator.limit_mismatch_conditions() == []
    (tmp_path / "infra.homecluster.dev_nodes.yaml").write_text("kind: Other\n")
    (tmp_path / "infra.homecluster.dev_gone.yaml").write_text("kind: Gone\n")
    assert generator.limit_mismatch_conditions() == [
        "infra.homecluster.dev_gone.yaml",
        "infra.homecluster.dev_nodes.yaml",
    ]
    monkeypatch.setattr("sys.argv", ["generate_crds.py", "--check"])
    assert generator.main() == 1
    monkeypatch.setattr("sys.argv", ["generate_crds.py"])
    assert generator.main() == 0
    assert generator.limit_mismatch_conditions() == []


def test_the_generated_yaml_says_what_the_definitions_say():
    texts = load("generate_crds").rendered()
    assert [
        yaml.load(texts[f"{crd['spec']['group']}_{crd['spec']['names']['plural']}.yaml"], yaml.CSafeLoader)
        for crd in definitions()
    ] == definitions()


def test_every_value_is_bounded_so_that_rules_have_a_cost():
    for path, node in everything():
        bounded = {
            "string": {"maxLength", "enum", "format"},
            "array": {"maxItems"},
        }.get(node.get("type"), set())
        if node.get("x-kubernetes-int-or-string"):
            bounded = {"maxLength"}
        if "additionalProperties" in node:
            bounded = {"maxProperties"}
        assert not bounded or bounded & node.keys() or path in LOOSE, path


def test_no_rule_looks_into_a_value_without_a_bound():
    """What a rule costs is reckoned from the bounds of what it reads; to ask whether a field is there costs nothing."""
    for path, node in everything():
        assert path not in LOOSE or "x-kubernetes-validations" not in node, path
        below = {
            re.split(r"[.\[]", loose.removeprefix(f"{path}."))[0] for loose in LOOSE if loose.startswith(f"{path}.")
        }
        for rule in node.get("x-kubernetes-validations", []):
            read = re.sub(r"has\((self|oldSelf)[.\w]+\)", "", rule["rule"])
            assert not below & set(re.findall(r"\w+", read)), path


def test_every_schema_is_structural():
    for path, node in everything():
        assert ("type" in node) != bool(node.get("x-kubernetes-int-or-string")), path
        assert not {"$ref", "allOf", "anyOf", "oneOf", "not"} & node.keys(), path
        assert "nullable" not in node or path in LOOSE, path


def test_every_list_says_how_writers_merge_it_and_its_keys_are_required():
    for path, node in everything():
        if node.get("type") == "array":
            kind = node["x-kubernetes-list-type"]
            assert kind in {"atomic", "set", "map"}, path
            if kind == "map":
                assert set(node["x-kubernetes-list-map-keys"]) <= set(node["items"]["required"]), path


def test_every_field_is_described():
    """The fields of a power driver once, wherever the driver may stand."""
    for kind, root in roots():
        fields = [
            (path, node)
            for path, node in schemas(root)
            if path.rpartition(".")[2].isidentifier() and path != ".metadata" and "[" not in path.rpartition(".")[2]
        ]
        said = {tuple(path.split(".")[-2:]) for path, node in fields if node.get("description", "").strip()}
        for path, node in fields:
            drivers = path.startswith(".spec.power.") and "description" not in node
            assert tuple(path.split(".")[-2:]) in said if drivers else node["description"].strip(), f"{kind}{path}"


def test_status_has_no_defaults_and_requires_nothing_of_a_person():
    for kind, root in roots():
        assert "status" not in root["required"]
        for path, node in schemas(root["properties"]["status"]):
            assert "default" not in node, f"{kind}.status{path}"


def test_every_rule_has_a_message_that_ends_in_one_line():
    rules = [(path, rule) for path, node in everything() for rule in node.get("x-kubernetes-validations", [])]
    assert len(rules) > 30
    for path, rule in rules:
        said = rule.get("message") or rule["messageExpression"]
        assert said.strip(), path
        assert "\n" not in said + rule["rule"], path


@pytest.mark.parametrize(
    ("kind", "columns", "wide"),
    [
        ("Node", "Phase Power Group Claim Since 24h Age", "Usable Node Last-Claim Reason"),
        ("NodeClaim", "Slot Phase Attempt Reason Deadline Withdrawn Until Age", "Call Node Job Message"),
        ("Group", "Slots On Off Target Health Frozen Last-Action Age", ""),
        ("NodeReclaim", "Phase Source Reason Age", ""),
        ("ScheduledMachine", "Phase InSchedule Enabled Schedule_Days Schedule_Hours KillSwitch Next Age", ""),
    ],
)
def test_the_columns_that_people_see(kind, columns, wide):
    named = [name.replace("_", " ") for name in columns.split()]
    assert printed(kind, wide=False) == named
    assert printed(kind, wide=True) == named + wide.split()


def test_columns_show_fields_that_exist():
    for definition in DEFINITIONS:
        root = dict(roots())[definition.model.resource.kind]
        for column in definition.columns:
            if column.path.startswith(".metadata"):
                continue
            shown = CONDITION.fullmatch(column.path)
            if shown is not None:
                assert shown["kind"] in set(CONDITIONS[definition.model])
                assert shown["field"] in {"status", "reason", "message"}
                continue
            node = root
            for name in column.path.strip(".").split("."):
                node = node["properties"][name]
            for plain in ("integer", "boolean"):
                assert (column.type == plain) == (node.get("type") == plain), column.name


def test_defaults_are_the_ones_of_the_types():
    group = dict(roots())["Group"]["properties"]["spec"]["properties"]
    assert group["nodeReadinessTaints"]["default"] == [
        {"key": "node.cilium.io/agent-not-ready", "effect": effect} for effect in ("NoSchedule", "NoExecute")
    ]
    assert group["drain"]["default"] == {}
    assert group["drain"]["properties"]["timeout"]["default"] == "5m0s"
    assert group["drain"]["properties"]["force"]["default"] is True
    assert group["deleteNodeObjects"]["default"] is True
    assert "default" not in group["maxNodeProvisionTime"]
    slot = dict(roots())["Node"]["properties"]["spec"]["properties"]
    assert slot["startupPodSpec"]["properties"]["ttlSecondsAfterFinished"]["default"] == 600
    assert slot["startupPodSpec"]["properties"]["timeoutSeconds"]["default"] == 300
    claim = dict(roots())["NodeClaim"]["properties"]["spec"]["properties"]
    assert claim["ttlSecondsAfterFinished"]["default"] == 3600


def test_no_word_that_a_person_writes_is_read_as_something_else():
    """Readers of YAML 1.1 take on, off, yes and no for truth values, also as keys."""
    truths = {"on", "off", "yes", "no", "y", "n", "true", "false", "null", "~"}
    for kind, root in roots():
        for path, node in schemas(root["properties"]["spec"]):
            written = {*node.get("properties", {}), *map(str, node.get("enum", ()))}
            assert not truths & {word.lower() for word in written}, f"{kind}.spec{path}"


@pytest.mark.requirement("CLAIM-5")
def test_a_slot_has_no_field_for_an_intent():
    spec = dict(roots())["Node"]["properties"]["spec"]["properties"]
    assert not {name for name in spec if "desired" in name.lower() or "state" in name.lower()}
    assert spec["power"]["type"] == "object", "how the machine is switched, not whether it is on"


def test_marks_of_built_in_nodes_are_not_offered_in_ours():
    taint = dict(roots())["Group"]["properties"]["spec"]["properties"]["nodeTaints"]["items"]
    assert set(taint["properties"]) == {"key", "effect", "value"}


class Undescribed(KubeModel):
    """A model with a field that says nothing."""

    field: str = ""


class Untyped(KubeModel):
    """A model with a field that could be anything."""

    field: JsonObject | None = None
    """Anything."""


@pytest.mark.parametrize(("model", "says"), [(Undescribed, "no description"), (Untyped, "no structural schema")])
def test_a_field_that_cannot_be_said_stops_the_generator(model, says):
    with pytest.raises(SchemaError, match=f"{model.__name__}.field.*{says}"):
        object_schema(model)


def unasked(schema):
    """Fields that a rule reads though they may be absent, without asking whether they are there."""
    for rule in (entry["rule"] for entry in schema.get("x-kubernetes-validations", ())):
        for read in re.findall(r"(?<!has\()\bself((?:\.\w+\b(?!\())+)", rule):
            at, path = schema, "self"
            for name in read[1:].split("."):
                field, path = at.get("properties", {}).get(name, {}), f"{path}.{name}"
                there = name in at.get("required", ()) or "default" in field or path.startswith("self.metadata")
                if not there and f"has({path})" not in rule:
                    yield f"{path} in {rule}"
                at = field
    for inner in (*schema.get("properties", {}).values(), schema.get("items"), schema.get("additionalProperties")):
        if isinstance(inner, dict):
            yield from unasked(inner)


def test_no_rule_breaks_over_a_field_that_was_left_out():
    schemas = [version["schema"]["openAPIV3Schema"] for crd in definitions() for version in crd["spec"]["versions"]]
    assert {found for schema in schemas for found in unasked(schema)} == set()
