"""Hostile objects in the responses of the API server."""

import copy
import json
import tracemalloc

import orjson
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from homelab_api import bounded_json, names
from homelab_api.core import CoreNode, Job, Lease, Pod
from homelab_api.crd import DEFINITIONS
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.lifecycle.drain.eviction import needs_eviction
from homelab_autoscaler.runtime.client.decoding import parse_document, to_model
from homelab_autoscaler.runtime.errors import TransportError

CLAIM_SPEC = {"slotRef": {"name": "m"}, "request": {"call": "Manual", "group": "pool"}}
RAW = "<raw>"
"""A string that `encode` replaces with raw JSON."""


def nested(depth):
    return b'{"f:a":' * depth + b"{}" + b"}" * depth


def encode(body, raw=b"null"):
    return orjson.dumps(body).replace(orjson.dumps(RAW), raw)


def stored(name="x", spec=None, status=None, **metadata):
    metadata = {"name": name, "uid": f"uid-{name}", "resourceVersion": "7", **metadata}
    return {"metadata": metadata, "spec": spec or {}, "status": status or {}}


def decode(kind, body, raw=b"null"):
    return to_model(kind, parse_document(kind, encode(body, raw)))


def junk(count, prefix="a.example/"):
    return [f"{prefix}{number}" for number in range(count)]


JUNK = {
    "300 levels": nested(300),
    "10,000 levels": nested(10_000),
    "deep arrays": b"[" * 10_000 + b"]" * 10_000,
    "lone surrogates": rb'["\udc00", "\ud800", "\\\udfff\\ud800"]',
    "invalid UTF-8": b'{"f:\xff\xed\xa0\x80":{}}',
    "huge numbers": b"[1e999,1e99999999999999999999999,-" + b"9" * 200_000 + b"]",
}


@pytest.mark.parametrize("raw", JUNK.values(), ids=JUNK)
def test_junk_in_managed_fields_changes_nothing(raw):
    clean = stored(spec=CLAIM_SPEC, finalizers=[names.FINALIZER_MACHINE])
    hostile = {**clean, "metadata": {"managedFields": [{"fieldsV1": RAW}], **clean["metadata"]}}
    page = {"items": [clean, hostile, clean], "metadata": {"continue": "next"}}

    assert parse_document(NodeClaim, encode(hostile, raw)) == clean
    assert parse_document(NodeClaim, encode(page, raw), envelope="items") == {**page, "items": [clean] * 3}
    event = encode({"type": "DELETED", "object": hostile}, raw)
    assert parse_document(NodeClaim, event, envelope="object") == {"type": "DELETED", "object": clean}


json_values = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**63), 2**64 - 1)
    | st.floats(allow_nan=False, allow_infinity=False)
    | st.text('\\"u0dc8,:[\n\x01é😀'),
    lambda values: st.lists(values) | st.dictionaries(st.text('\\"a'), values),
    max_leaves=10,
)


@pytest.mark.exhaustive
@settings(max_examples=100, deadline=None)
@given(json_values, st.integers(1, 9))
def test_streamed_value_equals_the_original_wherever_the_input_is_split(value, size):
    text = json.dumps({"kept": value, "skipped": value, "last": 1}, ensure_ascii=False).encode()
    chunks = [text[start : start + size] for start in range(0, len(text), size)]
    projection = bounded_json.Projection({"kept": None, "last": None}, limit=65536)
    assert bounded_json.read(chunks, projection) == {"kept": value, "last": 1}


@pytest.mark.parametrize("text", [b"", b"[]", b"<html>", b'{"items":[{"metadata":{}}', b'{"items":[]}{'])
def test_incomplete_list_is_an_error_and_not_a_shorter_list(text):
    with pytest.raises(TransportError, match="is not JSON"):
        parse_document(Pod, text, envelope="items")


LARGE_PODS = {
    "escaped text": lambda: stored(spec={"containers": [{"env": [{"value": RAW}]}]}),
    "tolerations": lambda: stored(spec={"tolerations": [{"operator": "Exists"}] * 50_000}),
    "volumes": lambda: stored(spec={"volumes": [{"name": name, "emptyDir": {}} for name in junk(25_000)]}),
    "labels": lambda: stored(labels=dict.fromkeys(junk(50_000), "")),
    "own labels": lambda: stored(labels=dict.fromkeys(junk(40_000, f"{names.GROUP}/"), "")),
    "finalizers": lambda: stored(finalizers=junk(50_000)),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("make_pod", LARGE_PODS.values(), ids=LARGE_PODS)
def test_large_pods_are_listed_in_little_memory(make_pod):
    text = encode(make_pod(), b'"' + rb"\u003c" * 1_500_000 + b'"')
    tracemalloc.start()
    try:
        page = parse_document(Pod, b'{"items":[', [text, b",", text, b"]}"], "items")
        pods = [to_model(Pod, item) for item in page.pop("items")]
        assert [(pod.uid, needs_eviction(pod), pod.unreadable_reason) for pod in pods] == [("uid-x", True, "")] * 2
        # tracemalloc counts the whole process, so measure the pods by what their removal frees.
        with_pods, peak = tracemalloc.get_traced_memory()
        pods.clear()
        without_pods, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert with_pods - without_pods < 500_000
    assert peak < 4_000_000


def test_junk_does_not_displace_what_a_drain_needs():
    owners = [{"apiVersion": "v1", "kind": "ConfigMap", "name": name, "uid": name} for name in junk(500)]
    owners.append({"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "d", "uid": "d", "controller": True})
    annotations = {**dict.fromkeys(junk(2000), ""), names.ANNOTATION_MIRROR_POD: "hash"}
    assert not needs_eviction(decode(Pod, stored(ownerReferences=owners)))
    assert not needs_eviction(decode(Pod, stored(annotations=annotations)))


def test_foreign_annotations_of_a_claim_are_dropped_without_consequence():
    annotations = {"a": "x" * 250_000, names.ANNOTATION_END_REASON: "Expired"}
    claim = decode(NodeClaim, stored(spec=CLAIM_SPEC, annotations=annotations))
    assert claim.metadata.annotations == {names.ANNOTATION_END_REASON: "Expired"}
    assert not claim.unreadable_reason


def test_claim_with_too_many_finalizers_is_unreadable_but_keeps_its_machine():
    claim = decode(NodeClaim, stored(spec=CLAIM_SPEC, finalizers=[*junk(5000), names.FINALIZER_MACHINE]))
    assert (claim.slot_name, claim.active, claim.committed) == ("m", True, True)
    assert claim.spec.unreadable_field == claim.metadata.unreadable_field == ("metadata.finalizers", "more than 64 KiB")


def test_kubelet_cannot_displace_the_role_of_its_node():
    role = "node-role.kubernetes.io/control-plane"
    labels = dict.fromkeys([*junk(8000), *junk(8000, f"{names.GROUP}/"), role], "")
    node = decode(CoreNode, stored(labels=labels))
    assert role in node.metadata.labels
    assert node.metadata.unreadable_field == ("metadata.labels", "more than 512 KiB")


@pytest.mark.parametrize("depth", [bounded_json.MAX_DEPTH - 1, bounded_json.MAX_DEPTH, 250, 1100, 9990])
def test_schedule_with_a_deep_spec_can_be_copied_and_serialized(depth):
    embedded = {"apiVersion": "v1", "kind": "K", "spec": {"deep": RAW}}
    schedule = decode(ScheduledMachine, stored(spec={"schedule": {}, "bootstrapSpec": embedded}), nested(depth))
    assert orjson.dumps(copy.deepcopy(schedule).to_json())
    assert repr(schedule)
    too_deep = ("spec.bootstrapSpec.spec", "more than 200 levels of nesting")
    assert schedule.spec.unreadable_field == (too_deep if depth >= bounded_json.MAX_DEPTH else None)


@pytest.mark.parametrize("raw", JUNK.values(), ids=JUNK)
def test_job_with_junk_in_its_template_keeps_its_status(raw):
    job = decode(Job, stored(spec={"template": {"metadata": {"managedFields": RAW}}}, status={"active": 1}), raw)
    assert job.status.active == 1
    assert orjson.dumps(job.to_json())


@pytest.mark.parametrize(("year", "read_as"), [("0000", 1000), ("-0001", 1000), ("292277026596", 9000)])
def test_year_that_python_cannot_represent_is_clamped(year, read_as):
    lease = decode(Lease, stored(spec={"renewTime": f"{year}-12-04T15:30:07.000000Z"}))
    assert (lease.spec.renew_time.year, lease.unreadable_reason) == (read_as, "")


@pytest.mark.parametrize("kind", [entry.model for entry in DEFINITIONS])
@pytest.mark.parametrize("spec", [{}, "text", [1]])
def test_own_object_without_a_usable_spec_is_kept_and_reported(kind, spec):
    reported = []
    obj = to_model(kind, stored("bad", spec), [reported.append])
    needs_spec = bool(spec) or any(info.is_required() for info in type(obj.spec).model_fields.values())
    assert obj.name == "bad"
    assert reported == ([obj] if needs_spec else [])
    reason = obj.unreadable_reason if obj.resource.kind == "NodeHistory" else obj.spec.unsupported_reason
    assert bool(reason) == (needs_spec or obj.resource.kind == "Node")
