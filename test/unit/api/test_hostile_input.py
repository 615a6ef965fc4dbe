"""Parsers of outside input reject oversized and extreme values with a short message.

No test measures time. A parser that is not linear on these sizes runs into pytest's timeout.
"""

import json
from datetime import UTC

import pytest

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ScheduledMachine
from homelab_api.meta import parse_duration
from homelab_api.quantity import parse_quantity
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.install.pool import slot_manifest
from homelab_autoscaler.power.request import PowerRequest
from homelab_autoscaler.runtime import errors
from homelab_autoscaler.runtime.webhook.admission import UnreadableObjectError, deny, read_review, write_review
from homelab_autoscaler.schedule.backend.capi.node import applied_taints as recorded_taints
from homelab_autoscaler.schedule.parser import validate_spec
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_autoscaler.slot.record import record_types
from homelab_autoscaler.util import time_zones
from homelab_autoscaler.webhook.claims import ClaimValidator
from homelab_autoscaler.webhook.scheduled_machines import ScheduledMachineValidator
from homelab_autoscaler.webhook.slots import GroupValidator, SlotValidator

SIZE = 200_000
HOSTILE = {
    "digits": "1" * SIZE,
    "digits and a unit": "0" * SIZE + "1m",
    "many parts": "1s" * SIZE,
    "commas": "," * SIZE,
    "dashes": "a-" * SIZE,
    "nested lists": "[" * SIZE,
    "nested below the recursion limit": '{"nodeUid":' + "[" * 900 + "]" * 900 + "}",
    "huge exponent": "1e999999999",
    "exponent beyond Decimal": "1e" + "9" * 25,
    "fractional exponent": "1e1.5",
}
hostile = pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)


@hostile
@pytest.mark.parametrize("parse", [parse_duration, parse_quantity, time_zones.load_zone, PowerRequest.from_json])
def test_parser_rejects_hostile_text_with_short_message(parse, text):
    with pytest.raises(ValueError, match=r"(?s)\A.{1,400}\Z"):
        parse(text)


@hostile
def test_hostile_annotation_is_treated_as_unreadable(make, text):
    def annotated_with(obj, value):
        annotations = dict.fromkeys([*record_types(), ANNOTATION_APPLIED_TAINTS], value)
        return obj.model_copy(update={"metadata": obj.metadata.model_copy(update={"annotations": annotations})})

    node = CoreNode.from_json({"metadata": {"name": "n"}})
    for read in (recorded_taints, *(record_type.read for record_type in record_types().values())):
        assert read(annotated_with(node, text)) == read(annotated_with(node, "?")), read
    for read in (
        annotation_values.read_time,
        annotation_values.read_seconds,
        annotation_values.read_duration,
        annotation_values.read_count,
    ):
        assert read(text) is None, read


@hostile
def test_hostile_quantity_from_a_kubelet_is_left_out(text):
    node = CoreNode.from_json({"metadata": {"name": "n"}, "status": {"allocatable": {"cpu": text}}})
    assert slot_manifest(node, "n", "pool", "lab", power={})["spec"]["nodeCapacity"] == {}


def review(handler, body):
    """Return the encoded response to the creation of `body`."""
    request = {"uid": "1", "operation": "CREATE", "namespace": "lab", "object": body}
    encoded = json.dumps({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request})
    try:
        decision = handler(read_review(encoded.encode()))
    except UnreadableObjectError as error:
        decision = deny(str(error), *error.causes)
    return write_review("1", decision)


def find_no_objects(*_):
    return ()


def get_no_object(*_):
    return None


SCHEDULE = {"daysOfWeek": ["mon"], "hoursOfDay": ["9"]}
SLOT = {"kubernetesNodeName": "n", "shutdownPodSpec": {"image": "power"}}
FIELDS = {
    "drainTimeout": (NodeClaim, lambda text: {"drainTimeout": text}),
    "expiresAt": (NodeClaim, lambda text: {"expiresAt": f"{text}T"}),
    "slotRef": (NodeClaim, lambda text: {"slotRef": {"name": text}}),
    "drain.timeout": (Group, lambda text: {"drain": {"timeout": text}}),
    "image": (
        Node,
        lambda text: {**SLOT, "startupPodSpec": {"image": text}},
    ),
    "daysOfWeek": (ScheduledMachine, lambda text: {"schedule": {**SCHEDULE, "daysOfWeek": [text]}}),
    "hoursOfDay": (ScheduledMachine, lambda text: {"schedule": {**SCHEDULE, "hoursOfDay": [text]}}),
    "timezone": (ScheduledMachine, lambda text: {"schedule": {**SCHEDULE, "timezone": text}}),
    "nodeDrainTimeout": (ScheduledMachine, lambda text: {"schedule": SCHEDULE, "nodeDrainTimeout": text}),
}


@pytest.mark.parametrize("text", ["digits", "commas", "dashes", "huge exponent"])
@pytest.mark.parametrize("field", FIELDS)
def test_webhook_denies_hostile_field_with_short_response(make, field, text):
    kind, spec = FIELDS[field]
    handler = {
        NodeClaim: ClaimValidator(get_no_object, find_no_objects, get_no_object, lambda: make.at(0)),
        Group: GroupValidator(find_no_objects),
        Node: SlotValidator(
            get_no_object, find_no_objects, find_no_objects, PodPolicy(images=("power",)), get_no_object
        ),
        ScheduledMachine: ScheduledMachineValidator(get_no_object, find_no_objects),
    }[kind]
    base = {"slotRef": {"name": "m"}, "request": {"call": "Manual", "group": "pool"}}
    response = review(handler, {"metadata": {"name": "x", "namespace": "lab"}, "spec": base | spec(HOSTILE[text])})
    status = json.loads(response)["response"]["status"]
    assert any(field in cause["field"] for cause in status["details"]["causes"])
    assert len(response) < 10_000


def test_webhook_response_lists_a_limited_number_of_causes():
    spec = {"slotRef": {"name": "m"}, "schedule": SCHEDULE, "killIfCommands": [" "] * 5_000}
    response = review(
        ScheduledMachineValidator(get_no_object, find_no_objects), {"metadata": {"name": "x"}, "spec": spec}
    )
    assert len(response) < 50_000


def test_schedule_with_too_many_windows_gives_one_validation_error():
    schedule = {"windows": [{"days": ["," * 200], "from": "09:00", "to": "10:00"}] * 1_000}
    machine = ScheduledMachine.from_json({"metadata": {}, "spec": {"slotRef": {"name": "m"}, "schedule": schedule}})
    assert [fault.field for fault in validate_spec(machine.spec)] == ["spec.schedule.windows"]


@pytest.mark.slow
def test_stored_object_with_many_invalid_values_keeps_the_valid_ones():
    spec = {"slotRef": {"name": "m"}, "schedule": {"daysOfWeek": [True] * 20_000 + ["mon", True]}, "mode": "x" * SIZE}
    machine = ScheduledMachine.from_json({"metadata": {"resourceVersion": "1"}, "spec": spec})
    assert machine.spec.schedule.days_of_week == ["mon"]


def test_unsupported_value_is_shortened():
    spec = {"slotRef": {"name": "m"}, "schedule": SCHEDULE, "mode": "x" * SIZE}
    machine = ScheduledMachine.from_json({"metadata": {"resourceVersion": "1"}, "spec": spec})
    assert 0 < len(machine.spec.unsupported_reason) < 200


@pytest.mark.parametrize(("text", "year"), [("8999-12-31T23:00:00-23:00", 9000), ("1000-01-01T01:00:00+23:00", 1000)])
def test_time_is_clamped_when_only_its_offset_puts_it_out_of_range(text, year):
    at = CoreNode.from_json({"metadata": {"creationTimestamp": text}}).metadata.creation_timestamp
    assert at.isoformat() == f"{year}-01-01T00:00:00+00:00"


@pytest.mark.parametrize("text", ["9999-12-31T23:59:59-23:59", "0001-01-01T00:00:00+23:59"])
def test_any_duration_can_be_added_to_a_time_from_an_object(text):
    at = CoreNode.from_json({"metadata": {"creationTimestamp": text}}).metadata.creation_timestamp
    longest = parse_duration("2562047h")
    assert (at - longest).astimezone(UTC) < at < (at + longest).astimezone(UTC)
    with pytest.raises(ValueError, match="too large"):
        parse_duration("2562048h")


def test_api_error_that_repeats_a_denial_prefix_is_not_a_denial():
    message = "ValidatingAdmissionPolicy 'a' with binding '" * 20_000
    assert errors._error_class(409, "Conflict", {}, message) is errors.ConflictError
