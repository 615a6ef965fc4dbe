"""Conditional writes work with any text. `make test-kinds` runs these tests on a real kube-apiserver."""

from contextlib import closing
from types import SimpleNamespace

import pytest
import yaml
from capi.backend_harness import scheduled_machine_body
from doc_snippets import DOCS
from driver_pages import PageSlot, yaml_documents
from hypothesis import example, given, settings
from hypothesis import strategies as st

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.client import JobClient, template_annotations
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.lifecycle.lock import SlotLocks
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.reclaim.request import clear_request
from homelab_autoscaler.runtime import Client, JsonPatch, MergePatch, PatchTestError, SystemClock, load_config
from homelab_autoscaler.settings import Settings

SPECIAL = "".join(map(chr, range(0x100))) + "\u2028\u2029\ufeff\ufffd\uffff\U0001f50c\U0010ffff\\u0026\\&~1"
TEXTS = st.text(st.sampled_from('&<>\u2028\u2029\b\f"\\/~') | st.characters(codec="utf-8"), min_size=1)
RECIPE_FILES = [
    *sorted((DOCS / "guides" / "power").glob("*.md")),
    *sorted(DOCS.parent.glob("examples/*/pool.yaml")),
    DOCS.parent / "config" / "samples" / "slots.yaml",
]


def for_any_text(check):
    settings(max_examples=10)(example(SPECIAL)(given(TEXTS)(check)))()


@pytest.fixture
def client(control_plane, installed_crds):
    with closing(Client(load_config(str(control_plane.kubeconfig)), SystemClock())) as client:
        yield client


@pytest.fixture
def jobs(client):
    return JobClient(client, SystemClock(), Settings())


@pytest.fixture
def slot(client, namespace):
    return client.create_json(Node, PageSlot("wake-on-lan.md", "mini-1").manifest, namespace)


@pytest.fixture
def node(client, namespace):
    yield client.create_json(CoreNode, {"metadata": {"name": namespace}}, None)
    client.delete(CoreNode, namespace)


def job_body(slot, job_type=names.JOB_TYPE_STARTUP):
    action = PowerAction.ON if job_type == names.JOB_TYPE_STARTUP else PowerAction.OFF
    return build_job(job_type, job_type, slot, None, build_power_command(slot, action, "operator"), JobOptions())


def patch(client, obj, change):
    return client.patch(type(obj), obj.name, obj.namespace or None, change)


def annotate(client, obj, annotations):
    return patch(client, obj, MergePatch({"metadata": {"annotations": annotations}}))


def assert_job_is_unsuspended(client, jobs, slot, body):
    job = jobs.ensure(body, slot.uid)
    try:
        assert jobs.unsuspend(job, "token"), slot.name
        stored = client.get(Job, job.name, job.namespace)
        assert not stored.suspended
        assert template_annotations(stored).items() > body["spec"]["template"]["metadata"]["annotations"].items()
    finally:
        jobs.delete(job)


@pytest.mark.slow
def test_every_documented_slot_gets_unsuspended_jobs(client, jobs, namespace):
    manifests = [
        body
        for path in RECIPE_FILES
        for body in (yaml_documents(path.name) if path.suffix == ".md" else yaml.safe_load_all(path.read_bytes()))
        if body.get("kind") == "Node"
    ]
    assert len(manifests) > len(RECIPE_FILES)
    for manifest in manifests:
        manifest["metadata"]["namespace"] = namespace
        slot = client.create_json(Node, manifest, namespace)
        for job_type in (names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
            assert_job_is_unsuspended(client, jobs, slot, job_body(slot, job_type))
        client.delete(Node, slot.name, namespace)


def test_job_with_any_text_in_its_request_is_unsuspended(client, jobs, slot):
    @for_any_text
    def _(text):
        body = job_body(slot)
        body["spec"]["template"]["metadata"]["annotations"][names.ANNOTATION_POWER_REQUEST] = text
        assert_job_is_unsuspended(client, jobs, slot, body)


@pytest.mark.parametrize(
    ("changes", "is_unsuspended"),
    [
        ([{"metadata": {"annotations": {"a": "b"}}}], True),
        ([{"status": {"conditions": [{"type": "Suspended", "status": "True"}]}}], True),
        ([{"spec": {"template": {"metadata": {"annotations": {"a": "b"}}}}}], False),
        ([{"spec": {"suspend": False}}, {"spec": {"suspend": True}}], False),
    ],
)
def test_job_is_unsuspended_only_if_its_spec_was_not_written(client, jobs, slot, changes, is_unsuspended):
    job = jobs.ensure(job_body(slot), slot.uid)
    for body in changes:
        client.patch(Job, job.name, job.namespace, MergePatch(body), subresource="status" if "status" in body else None)
    assert jobs.unsuspend(job, "token") is is_unsuspended
    assert client.get(Job, job.name, job.namespace).suspended is not is_unsuspended


def test_lock_with_any_owner_is_released_only_by_that_owner(client, slot):
    def locks(identity):
        return SlotLocks(client, SystemClock(), SimpleNamespace(identity=identity, transitions=0, lease_uid=""), 300)

    @for_any_text
    def _(text):
        locked = annotate(client, slot, {names.ANNOTATION_LOCK_OWNER: locks(text).owner})
        assert locks(f"{text}&").release(locked) is locked
        assert locks(text).release(locked, {"note": text}).metadata.annotations == {"note": text}


def test_reclaim_request_with_any_time_is_cleared_unless_it_was_replaced(client, node):
    @for_any_text
    def _(text):
        old, new = (annotate(client, node, {names.ANNOTATION_RECLAIM_REQUESTED_AT: at}) for at in (f"{text}&", text))
        for request, remains in ((old, True), (new, False)):
            clear_request(client, request)
            annotations = client.get(CoreNode, node.name).metadata.annotations
            assert (names.ANNOTATION_RECLAIM_REQUESTED_AT in annotations) is remains


def test_json_patch_compares_nested_keys_and_values_with_any_text(client, namespace):
    machine = client.create_json(ScheduledMachine, scheduled_machine_body("web", "v1beta2", {}), namespace)

    def send(operation, path, value):
        patch(client, machine, JsonPatch([{"op": operation, "path": f"/spec/bootstrapSpec/{path}", "value": value}]))

    @for_any_text
    def _(text):
        send("add", "spec", {text: [{text: text}]})
        send("test", "spec", {text: [{text: text}]})
        send("test", f"spec/{text.replace('~', '~0').replace('/', '~1')}/0", {text: text})
        for other in ({f"{text}&": text}, {text: f"{text}&"}):
            with pytest.raises(PatchTestError):
                send("test", "spec", {text: [other]})


@pytest.mark.parametrize(
    ("text", "equal", "different"),
    [
        ("&", r"\u0026", "&"),
        ("<", r"\u003c", r"\u003C"),
        ("\u2028", r"\u2028", "\u2028"),
        ("\b", r"\b", r"\u0008"),
        ("/", "/", r"\/"),
        ("\U0001f50c", "\U0001f50c", r"\ud83d\udd0c"),
    ],
)
def test_server_compares_values_by_their_escaping_but_not_keys(api, client, node, text, equal, different):
    def send(*operations):
        body = f"[{', '.join(operations)}]".encode()
        path = f"/api/v1/nodes/{node.name}"
        return api.request("PATCH", path, body=body, content_type="application/json-patch+json").status

    def operation(name, value):
        return rf'{{"op": "{name}", "path": "/metadata/annotation\u0073", "value": {{"\u0061" : "{value}"}}}}'

    annotate(client, node, {"a": text})
    assert send(operation("test", equal)) == 200
    assert send(operation("test", different)) == 422
    assert send(operation("add", different), operation("test", equal)) == 422
    assert send(operation("add", different), operation("test", different)) == 200
    assert client.get(CoreNode, node.name).metadata.annotations == {"a": text}
