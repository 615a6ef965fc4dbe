"""The CRD kustomization and the sample manifests in config/ are complete and consistent."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import yaml

from homelab_api import names
from homelab_api.crd import definitions
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim
from homelab_autoscaler.lifecycle.jobs.command import driver_steps
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.schedule.parser import spec_warnings, validate_spec
from homelab_autoscaler.settings import Settings

CONFIG = Path(__file__).resolve().parents[3] / "config"


def load_documents(path):
    return list(yaml.load_all((CONFIG / path).read_text(encoding="utf-8"), yaml.CSafeLoader))


def load_samples(kind):
    found = [
        body
        for path in sorted((CONFIG / "samples").glob("*.yaml"))
        for body in load_documents(path)
        if body["kind"] == kind.resource.kind and body["apiVersion"] == kind.resource.api_version
    ]
    return [kind.from_json(body) for body in found]


def test_crd_kustomization_lists_every_crd():
    (body,) = load_documents("crd/kustomization.yaml")
    assert body["resources"] == [f"bases/{path.name}" for path in sorted((CONFIG / "crd" / "bases").glob("*.yaml"))]
    assert len(body["resources"]) == len(definitions())


def test_sample_kustomization_contains_only_groups_and_slots():
    (body,) = load_documents("samples/kustomization.yaml")
    kinds = {document["kind"] for name in body["resources"] for document in load_documents(f"samples/{name}")}
    assert kinds == {"Group", "Node"}


def test_sample_pool_adopts_running_machines():
    (group,) = load_samples(Group)
    assert group.spec.adopt_running_machines


def test_sample_slots_belong_to_sample_pool():
    (group,) = load_samples(Group)
    slots = load_samples(Node)
    assert len(slots) == 3
    assert {slot.group for slot in slots} == {group.name}
    assert len({slot.spec.kubernetes_node_name for slot in slots}) == 3
    assert group.spec.max_size == len(slots)


def test_sample_claim_references_sample_slot_and_has_future_deadline():
    (claim,) = load_samples(NodeClaim)
    slot = next(slot for slot in load_samples(Node) if slot.name == claim.slot_name)
    assert claim.spec.request.call is Call.MANUAL
    assert claim.spec.request.group == slot.group
    assert claim.metadata.labels == {names.LABEL_GROUP: slot.group, names.LABEL_NODE: slot.name}
    budget = timedelta(seconds=Settings.model_construct().boot_budget)
    assert claim.spec.deadline_at - budget > datetime(2030, 1, 1, tzinfo=UTC)


def test_sample_slots_contain_no_inline_credentials():
    for slot in load_samples(Node):
        for action in PowerAction:
            (step,) = driver_steps(slot.spec.power, action)
            assert dict(step.secrets()) == {"secretName": f"bmc-{slot.name}", "caSecretName": "bmc-authority"}
            assert step.settings.keys() - dict(step.secrets()) == {"address"}


def test_sample_schedule_references_sample_slot_and_is_valid():
    (schedule,) = load_samples(ScheduledMachine)
    assert schedule.spec.slot_ref.name in {slot.name for slot in load_samples(Node)}
    assert (validate_spec(schedule.spec, schedule.name), spec_warnings(schedule.spec)) == ([], [])
