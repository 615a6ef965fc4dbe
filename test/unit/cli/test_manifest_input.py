"""`init --file` and `manifests migrate` give each value the type of its field, or name the field and the fix."""

import pytest
import yaml
from typer.testing import CliRunner

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.commands.manifests import app
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.pool_file import PoolFile

TEXTS = ["on", "no", "0123", "1:30", "1e3", "1.10", "true", "525400123456", "10:20:30:40:50:59", "2026-01-22"]


def manifest(kind, spec, version="v2alpha1"):
    return f"---\napiVersion: infra.homecluster.dev/{version}\nkind: {kind}\nmetadata:\n  name: a\nspec:\n  {spec}\n"


@pytest.fixture
def open_file(tmp_path):
    def open_file(text, encoding="utf-8"):
        (path := tmp_path / "pool.yaml").write_text(text, encoding=encoding)
        return PoolFile(path, "lab")

    return open_file


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_migrate_keeps_text_as_typed_and_switches_as_booleans(encoding):
    text = manifest("Node", f"startupPodSpec: {{args: [{', '.join(TEXTS)}], timeoutSeconds: '60'}}", "v1alpha1")
    text += manifest("Group", "{zeroOrMaxNodeScaling: no, maxSize: 3}", "v1alpha1")
    text += "---\n{apiVersion: v1, kind: Secret, metadata: {name: 007}, immutable: yes, stringData: {on: 0123}}"

    result = CliRunner().invoke(app, ["migrate"], input=text.encode(encoding), catch_exceptions=False)

    secret, group, slot = yaml.safe_load_all(result.stdout)
    assert slot["spec"]["startupPodSpec"] == {"args": TEXTS, "timeoutSeconds": 60}
    assert group["spec"] == {"zeroOrMaxNodeScaling": False, "maxSize": 3}
    assert (secret["metadata"], secret["immutable"], secret["stringData"]) == ({"name": "007"}, True, {"on": "0123"})


def test_numbers_and_keys_without_a_value_are_accepted_as_by_the_api_server(open_file):
    spec = "{energy: {pricePerKWh: 0.32, currency: EUR}, template: {capacity: {cpu: 8}}, drain: , nodeLabels: }"
    file = open_file(manifest("Group", spec) + manifest("Node", "watts: {standby: 1.5}"))

    group = file.objects(Group)["a"].spec
    assert (group.energy.price_per_kwh, group.template.capacity) == ("0.32", {"cpu": "8"})
    assert file.objects(Node)["a"].spec.watts.standby == 1.5
    assert file.notes == []


def test_value_that_kubectl_would_reject_is_used_as_typed_with_a_note(open_file):
    file = open_file(manifest("Group", "{nodeLabels: {backup: no}, maxSize: '2'}"))

    assert file.bodies(Group)["a"]["spec"] == {"nodeLabels": {"backup": "no"}, "maxSize": 2}
    assert [note.partition(": ")[2] for note in file.notes] == [
        'spec.nodeLabels.backup is no, which kubectl reads as a boolean. It is used as text. Write "no".',
        'spec.maxSize is "2", which kubectl reads as text. Remove the quotes.',
    ]


@pytest.mark.parametrize(
    ("kind", "spec", "message"),
    [
        ("Group", "maxSize: 1.5", "spec.maxSize is 1.5, but must be a whole number, without a unit."),
        ("Group", "maxSize: 010", "spec.maxSize is 010, which kubectl reads as 8. Remove the leading zero."),
        ("Group", "wakeOnDemand: true", "spec.wakeOnDemand is true, but must be a mapping."),
        ("Group", "wakeOnDemand: {pods: all}", "spec.wakeOnDemand.pods is \"all\". Use 'All' or 'Pinned'."),
        ("Group", "drain: {timeout: 60}", 'spec.drain.timeout: duration 60 has no unit: use "60s" for seconds.'),
        ("Group", "adoptRunningMachines: maybe", 'spec.adoptRunningMachines is "maybe", but must be true or false.'),
        ("Node", "dependsOn: nas", 'spec.dependsOn is "nas", but must be a list. Write [nas].'),
        ("Node", "dependsOn: [~]", "spec.dependsOn[0] is empty, but must be text."),
        ("Node", "watts: {idle: 45 W}", 'spec.watts.idle is "45 W", but must be a number, with a decimal point and'),
        ("Node", "circuit: {}", "spec.circuit.name is missing. Add it."),
        ("Node", "power: {ipmi: {port: [623]}}", "spec.power.ipmi.port is a list, but must be a whole number"),
    ],
)
def test_value_of_the_wrong_type_is_rejected_with_field_value_and_fix(open_file, kind, spec, message):
    with pytest.raises(UsageError) as rejected:
        open_file(manifest(kind, spec))

    assert f"pool.yaml, document 1: {message}" in str(rejected.value)
    assert "\n" not in str(rejected.value)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_file_from_windows_is_edited_and_saved_as_utf_8(open_file, encoding):
    text = manifest("Node", "activityCheck:  # Küche\n  kubernetesNodeName: a")
    file = open_file(text, encoding)

    file.set_slot_field("a", ("spec", "activityCheck", "ssh"), {"host": "nas"})
    file.save()

    assert file.path.read_bytes() == text.replace("Check:", "Check: {ssh: {host: nas}}").encode()


def test_documents_with_carriage_returns_as_line_ends_are_told_apart(open_file):
    file = open_file((manifest("Group", "{}") + manifest("Node", "{}")).replace("\n", "\r"))
    file.remove_slot("a")
    assert (list(file.bodies(Group)), list(file.bodies(Node))) == (["a"], [])
