"""Tests the runtime against the sandbox or a real API server."""

import base64
import threading

import pytest
from runtime_helpers import eventually

from homelab_api.core import CoreNode, Job, Lease, Pod
from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_api.meta import ObjectMeta
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    ApplyPatch,
    BadRequestError,
    ConflictError,
    ControllerBuilder,
    DeniedError,
    InvalidError,
    JsonPatch,
    LeaderElectionOptions,
    MergePatch,
    NotFoundError,
    Result,
    StopSignal,
    StrategicMergePatch,
    SystemClock,
)
from homelab_autoscaler.runtime.cache import Cache, ReflectorOptions
from homelab_autoscaler.runtime.client import Transport
from homelab_autoscaler.runtime.metrics import Metrics
from homelab_autoscaler.runtime.recorder import CoreEvent
from homelab_autoscaler.runtime.webhook import (
    FieldCause,
    ManagedCertificates,
    ManagedCertificatesOptions,
    WebhookServer,
    allow,
    deny,
)


def job(name, namespace, **labels):
    template = {
        "spec": {
            "restartPolicy": "Never",
            "containers": [{"name": "c", "image": "registry.example/image"}],
        }
    }
    return Job.from_json(
        {"metadata": {"name": name, "namespace": namespace, "labels": labels}, "spec": {"template": template}}
    )


def pod_body(name, namespace, **labels):
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": namespace, "labels": labels},
        "spec": {"containers": [{"name": "c", "image": "registry.example/image"}]},
    }


def test_create_get_patch_and_delete(client, namespace):
    created = client.create(job("j", namespace, step="one"))
    assert created.uid
    assert client.get(Job, "j", namespace).metadata.labels["step"] == "one"
    changed = client.patch(Job, "j", namespace, MergePatch({"metadata": {"labels": {"step": "two"}}}))
    assert changed.metadata.labels["step"] == "two"
    client.delete(Job, "j", namespace, uid=created.uid, propagation="Background")
    with pytest.raises(NotFoundError):
        client.get(Job, "j", namespace)


def test_already_exists_and_not_found_raise_different_errors(client, namespace):
    client.create(job("j", namespace))
    with pytest.raises(AlreadyExistsError):
        client.create(job("j", namespace))
    with pytest.raises(NotFoundError):
        client.delete(Job, "other", namespace)


def test_invalid_object_is_rejected_with_field_causes(client, namespace):
    with pytest.raises(InvalidError) as caught:
        client.create(Job.from_json({"metadata": {"name": "Not_A_Name", "namespace": namespace}}))
    assert any(field == "metadata.name" for _, field, _ in caught.value.causes())


def test_all_patch_types_work_on_a_built_in_kind(client, unique):
    client.create(CoreNode(metadata=ObjectMeta(name=unique)))
    client.patch(CoreNode, unique, None, MergePatch({"metadata": {"labels": {"a": "1"}}}))
    client.patch(CoreNode, unique, None, StrategicMergePatch({"metadata": {"labels": {"b": "2"}}}))
    client.patch(CoreNode, unique, None, JsonPatch([{"op": "add", "path": "/metadata/labels/c", "value": "3"}]))
    body = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": unique, "labels": {"d": "4"}}}
    node = client.patch(CoreNode, unique, None, ApplyPatch(body, field_manager="applier"))
    assert {key: node.metadata.labels[key] for key in "abcd"} == {"a": "1", "b": "2", "c": "3", "d": "4"}
    without_labels = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": unique}}
    node = client.patch(CoreNode, unique, None, ApplyPatch(without_labels, field_manager="applier"))
    assert "d" not in node.metadata.labels
    client.delete(CoreNode, unique)


def test_apply_conflicts_with_another_field_manager_unless_forced(client, unique):
    client.create(CoreNode(metadata=ObjectMeta(name=unique)))

    def apply_label(value, manager, **options):
        body = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": unique, "labels": {"x": value}}}
        return client.patch(CoreNode, unique, None, ApplyPatch(body, field_manager=manager, **options))

    apply_label("1", "one")
    with pytest.raises(ConflictError):
        apply_label("2", "two")
    assert apply_label("2", "two", force=True).metadata.labels["x"] == "2"
    client.delete(CoreNode, unique)


def test_preconditions_protect_a_recreated_object(client, namespace):
    first = client.create(job("j", namespace))
    client.delete(Job, "j", namespace, propagation="Background")
    second = client.create(job("j", namespace))
    with pytest.raises(ConflictError):
        client.delete(Job, "j", namespace, uid=first.uid)
    with pytest.raises(ConflictError):
        client.patch(
            Job, "j", namespace, MergePatch({"metadata": {"resourceVersion": "1", "labels": {"sneaky": "yes"}}})
        )
    assert client.get(Job, "j", namespace).uid == second.uid


def test_unchanged_status_is_not_written_again(client, unique):
    node = client.create(CoreNode(metadata=ObjectMeta(name=unique)))
    written = client.patch_status(node, {"capacity": {"cpu": "4"}})
    assert written.metadata.resource_version != node.metadata.resource_version
    assert client.patch_status(written, {"capacity": {"cpu": "4"}}) is written
    with pytest.raises(ConflictError):
        client.patch_status(node, {"capacity": {"cpu": "8"}}, resource_version=node.metadata.resource_version)
    client.delete(CoreNode, unique)


def test_long_list_is_paginated(client, namespace, monkeypatch):
    for number in range(7):
        client.create(job(f"j{number}", namespace))
    responses = []
    client.on_response(lambda *answer: responses.append(answer))
    monkeypatch.setattr("homelab_autoscaler.runtime.client.client.PAGE_SIZE", 3)
    assert {entry.name for entry in client.list(Job, namespace).items} == {f"j{number}" for number in range(7)}
    assert len(responses) == 3
    assert client.list(Job, namespace, field_selector="metadata.name=j3").items[0].name == "j3"


def test_eviction_deletes_the_pod_only_if_the_uid_matches(client, namespace):
    pod = client.create_json(Pod, pod_body("p", namespace), namespace)
    other = Pod(metadata=ObjectMeta(name="p", namespace=namespace, uid="00000000-0000-0000-0000-000000000000"))
    try:
        with pytest.raises(ConflictError):
            client.evict(other)
        client.evict(pod, grace_period=0)
    except BadRequestError:
        # Servers before 1.22 do not support policy/v1 Evictions.
        assert client.get(Pod, "p", namespace).uid == pod.uid
        return
    with pytest.raises(NotFoundError):
        client.get(Pod, "p", namespace)


@pytest.mark.parametrize("streaming", [True, False])
def test_cache_follows_creates_updates_and_deletes(config, client, namespace, streaming):
    client.create(job("before", namespace))
    transport = Transport(config, SystemClock())
    cache = Cache(transport, SystemClock(), options=ReflectorOptions(streaming_list=streaming))
    informer = cache.informer(
        Job, namespace=namespace, indexers={"step": lambda j: [j.metadata.labels.get("step", "")]}
    )
    stop = StopSignal()
    thread = threading.Thread(target=cache.run, args=(stop,))
    thread.start()
    try:
        assert informer.wait_for_sync(stop, 30)
        assert [j.name for j in informer.lister.list()] == ["before"]
        client.create(job("after", namespace, step="one"))
        eventually(lambda: [j.name for j in informer.lister.by_index("step", "one")] == ["after"])
        client.patch(Job, "after", namespace, MergePatch({"metadata": {"labels": {"step": "two"}}}))
        eventually(lambda: informer.lister.by_index("step", "two"))
        assert informer.lister.by_index("step", "one") == []
        client.delete(Job, "after", namespace, propagation="Background")
        eventually(lambda: informer.lister.get("after", namespace) is None)
    finally:
        stop.set()
        thread.join(10)
        transport.close()
    assert not thread.is_alive()


class LabelJobs:
    """Labels each Job and records an event for it."""

    def __init__(self, manager):
        self.manager = manager
        self.jobs = manager.cache.lister(Job)
        self.requests = []

    def reconcile(self, request):
        self.requests.append(request)
        found = self.jobs.get(request.name, request.namespace)
        if found is not None and "marked" not in found.metadata.labels:
            patch = MergePatch({"metadata": {"labels": {"marked": "yes"}}})
            self.manager.client.patch(Job, found.name, found.namespace, patch)
            self.manager.recorder.event(found, "Normal", "Marked", "the Job is marked")
        return Result()


def job_labeler(manager_for, config, namespace, **options):
    running = manager_for(config, **options)
    manager = running.manager
    manager.cache.informer(Job, namespace=namespace)
    reconciler = LabelJobs(manager)
    ControllerBuilder(manager, "mark").for_(Job, namespace=namespace).with_options(workers=2).complete(reconciler)
    running.reconciler = reconciler
    return running


def test_controller_reconciles_existing_and_new_objects(config, client, namespace, manager_for):
    client.create(job("before", namespace))
    running = job_labeler(manager_for, config, namespace).start()
    client.create(job("after", namespace))
    eventually(lambda: all("marked" in j.metadata.labels for j in client.list(Job, namespace).items))
    eventually(lambda: len(client.list(CoreEvent, namespace).items) >= 2)
    events = [e for e in client.list(CoreEvent, namespace).items if e.reason == "Marked"]
    assert {e.involved_object.name for e in events} == {"before", "after"}
    assert running.end() is None


def test_each_object_is_written_once(config, client, namespace, manager_for):
    running = job_labeler(manager_for, config, namespace).start()
    names = [f"j{number}" for number in range(20)]
    for name in names:
        client.create(job(name, namespace))
    eventually(lambda: all("marked" in j.metadata.labels for j in client.list(Job, namespace).items))
    assert running.end() is None  # The recorder first writes its queued events.
    events = [e for e in client.list(CoreEvent, namespace).items if e.reason == "Marked"]
    assert sorted(e.involved_object.name for e in events) == sorted(names)
    assert {e.count for e in events} == {1}


def test_standby_becomes_leader_after_the_leader_stops(config, client, namespace, manager_for):
    def candidate():
        election = LeaderElectionOptions(name="lock", namespace=namespace, retry_period=0.2)
        return job_labeler(manager_for, config, namespace, leader_election=election)

    first = candidate().start()
    eventually(first.manager.leadership.is_leader)
    second = candidate().start()
    client.create(job("one", namespace))
    eventually(lambda: "marked" in client.get(Job, "one", namespace).metadata.labels)
    assert second.reconciler.requests == []
    assert first.end() is None
    assert client.get(Lease, "lock", namespace).spec.holder_identity in {"", second.manager.leadership.identity}
    eventually(second.manager.leadership.is_leader)
    client.create(job("two", namespace))
    eventually(lambda: "marked" in client.get(Job, "two", namespace).metadata.labels)
    assert second.manager.leadership.transitions == first.manager.leadership.transitions + 1


def test_all_threads_end_when_the_manager_stops(config, namespace, manager_for):
    before = set(threading.enumerate())
    running = job_labeler(manager_for, config, namespace, health_address="127.0.0.1:0").start()
    eventually(lambda: any(thread.name.startswith("mark/worker") for thread in threading.enumerate()))
    running.end()
    eventually(lambda: {thread for thread in threading.enumerate() if thread.is_alive()} <= before)


def test_webhook_with_managed_certificates_denies_with_field_causes(config, client, namespace, unique):
    metrics = Metrics()
    clock = SystemClock()
    options = ManagedCertificatesOptions(
        namespace=namespace, secret="webhook", names=["127.0.0.1", "localhost"], validating=[unique]
    )
    certificates = ManagedCertificates(client, clock, options)
    server = WebhookServer("127.0.0.1:0", certificates, clock, metrics)

    def check(request):
        labels = request.decode(Job).metadata.labels
        if labels.get("allowed") != "yes":
            return deny("not so", FieldCause("metadata.labels[allowed]", 'must be "yes"'))
        return allow("think twice")

    server.register("/check", check)
    stop = StopSignal()
    thread = threading.Thread(target=server.run, args=(stop,))
    thread.start()
    webhook = {
        "name": "check.test.example",
        "clientConfig": {"url": f"https://127.0.0.1:{server.port}/check"},
        "rules": [{"apiGroups": ["batch"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["jobs"]}],
        "namespaceSelector": {},
        "objectSelector": {"matchLabels": {"checked": unique}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "timeoutSeconds": 5,
    }
    client.create_json(
        ValidatingWebhookConfiguration,
        {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": unique},
            "webhooks": [webhook],
        },
        None,
    )
    try:
        certificates.ensure()
        stored = client.get(ValidatingWebhookConfiguration, unique).webhooks[0]
        assert b"BEGIN CERTIFICATE" in base64.b64decode(stored["clientConfig"]["caBundle"])

        def denied():
            try:
                client.create(job("bad", namespace, checked=unique))
            except DeniedError as error:
                return error
            client.delete(Job, "bad", namespace, propagation="Background")
            return None

        eventually(denied, 20, what="the webhook being called")
        error = denied()
        assert 'metadata.labels[allowed]: must be "yes"' in error.message
        _, field, _ = error.causes()[0]
        assert field == "metadata.labels[allowed]"
        assert client.create(job("good", namespace, checked=unique, allowed="yes")).name == "good"
    finally:
        client.delete(ValidatingWebhookConfiguration, unique)
        stop.set()
        thread.join(10)
