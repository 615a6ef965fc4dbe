"""Tests of the API server's create, read, update, patch and delete semantics."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from runtime_helpers import eventually

from kube_sandbox.apimachinery.status import ApiStatusError

FINALIZER = "example.dev/hold"


@contextlib.contextmanager
def raises_status(code, reason, text=""):
    with pytest.raises(ApiStatusError) as caught:
        yield caught
    assert (caught.value.code, caught.value.reason) == (code, reason), caught.value.status
    assert text in caught.value.status["message"]


def test_created_object_gets_system_fields_and_defaults(api, widgets, widget):
    created = api.create(widgets, widget(spec={}, labels={"a": "b"}))
    metadata = created["metadata"]
    assert metadata["generation"] == 1
    assert metadata["labels"] == {"a": "b"}
    assert created["spec"] == {"size": 1}
    assert metadata["uid"]
    assert metadata["resourceVersion"].isdigit()
    assert metadata["creationTimestamp"].endswith("Z")
    assert "." not in metadata["creationTimestamp"]


def test_stale_write_conflicts_and_changes_nothing(api, widgets, widget):
    old = api.create(widgets, widget())
    api.patch(f"{widgets}/w", {"spec": {"size": 4}})
    with raises_status(409, "Conflict", "the object has been modified"):
        api.update(f"{widgets}/w", {**old, "spec": {"size": 9}})
    with raises_status(409, "Conflict"):
        stale = {"metadata": {"resourceVersion": old["metadata"]["resourceVersion"]}, "spec": {"size": 9}}
        api.patch(f"{widgets}/w", stale)
    assert api.get(f"{widgets}/w")["spec"]["size"] == 4


def test_status_and_spec_are_updated_separately(api, widgets, widget):
    api.create(widgets, {**widget(), "status": {"phase": "Ready"}})
    assert "status" not in api.get(f"{widgets}/w")
    changed = api.patch(f"{widgets}/w/status", {"status": {"phase": "Ready"}, "spec": {"size": 9}})
    assert changed["status"] == {"phase": "Ready"}
    assert changed["spec"]["size"] == 3
    assert changed["metadata"]["generation"] == 1
    changed = api.patch(f"{widgets}/w", {"status": {"phase": "Failed"}, "spec": {"size": 4}})
    assert changed["status"] == {"phase": "Ready"}
    assert changed["spec"]["size"] == 4
    assert changed["metadata"]["generation"] == 2


def test_noop_write_keeps_resource_version(api, widgets, widget):
    created = api.create(widgets, widget())
    assert api.patch(f"{widgets}/w", {"spec": {"size": 3}}) == created
    assert api.update(f"{widgets}/w", created) == created
    api.create(widgets, widget("last"))
    start = created["metadata"]["resourceVersion"]
    events = api.watch(widgets, start, until=lambda event: event["object"]["metadata"]["name"] == "last")
    assert [event["type"] for event in events] == ["ADDED"]


def test_deleted_object_remains_until_finalizers_are_removed(api, widgets, widget):
    api.create(widgets, widget(finalizers=[FINALIZER]))
    deleted = api.delete(f"{widgets}/w")
    assert deleted["metadata"]["generation"] == 2
    assert deleted["metadata"]["deletionGracePeriodSeconds"] == 0
    with raises_status(422, "Invalid", "no new finalizers can be added"):
        api.patch(f"{widgets}/w", {"metadata": {"finalizers": [FINALIZER, "example.dev/new"]}})
    with raises_status(409, "AlreadyExists", "object is being deleted"):
        api.create(widgets, widget())
    api.patch(f"{widgets}/w", {"metadata": {"finalizers": None}})
    with raises_status(404, "NotFound", 'widgets.test.example.dev "w" not found'):
        api.get(f"{widgets}/w")


def test_delete_with_wrong_uid_precondition_conflicts(api, widgets, widget):
    api.create(widgets, widget())
    with raises_status(409, "Conflict", "the UID in the precondition"):
        api.delete(f"{widgets}/w", {"preconditions": {"uid": "another"}})
    api.get(f"{widgets}/w")


@pytest.mark.parametrize(
    ("spec", "field", "reason"),
    [
        ({"size": 200}, "spec.size", "FieldValueInvalid"),
        ({"size": "x"}, "spec.size", "FieldValueTypeInvalid"),
        ({"parts": [{"value": "1"}]}, "spec.parts[0].name", "FieldValueRequired"),
        ({"parts": [{"name": "a"}, {"name": "a"}]}, "spec.parts[1]", "FieldValueDuplicate"),
        ({"low": 2, "high": 1}, "spec", "FieldValueInvalid"),
    ],
)
def test_validation_error_reports_field_and_reason(api, widgets, widget, spec, field, reason):
    with raises_status(422, "Invalid") as caught:
        api.create(widgets, widget(spec=spec))
    causes = [(cause["reason"], cause["field"]) for cause in caught.value.status["details"]["causes"]]
    assert causes[0] == (reason, field)


@pytest.mark.parametrize(
    "expected_error",
    [
        "fixed is immutable",
        # Older servers print the type instead of the value.
        pytest.param('spec.fixed: Invalid value: "b": fixed is immutable', marks=pytest.mark.kubernetes_since("1.36")),
    ],
)
def test_transition_rule_applies_only_to_updates(api, widgets, widget, expected_error):
    api.create(widgets, widget(spec={"fixed": "a"}))
    with raises_status(422, "Invalid", expected_error):
        api.patch(f"{widgets}/w", {"spec": {"fixed": "b"}})


def test_unknown_fields_are_pruned_unless_validation_is_strict(api, widgets, widget):
    odd = widget(spec={"odd": 1, "free": {"any": [1]}})
    with raises_status(400, "BadRequest", 'strict decoding error: unknown field "spec.odd"'):
        api.create(widgets, odd, fieldValidation="Strict")
    assert api.create(widgets, odd)["spec"] == {"size": 1, "free": {"any": [1]}}
    with raises_status(400, "BadRequest", 'unknown field "odd"'):
        api.create("/api/v1/namespaces", {"metadata": {"name": "x"}, "odd": 1}, fieldValidation="Strict")


def test_server_side_apply_tracks_field_ownership(api, widgets, widget):
    def apply(manager, spec, **query):
        return api.patch(
            f"{widgets}/w", widget(spec=spec), "application/apply-patch+yaml", fieldManager=manager, **query
        )

    apply("one", {"size": 3, "parts": [{"name": "a", "value": "1"}]})
    both = apply("two", {"parts": [{"name": "b", "value": "2"}]})
    assert [part["name"] for part in both["spec"]["parts"]] == ["a", "b"]
    with raises_status(409, "Conflict", 'conflict with "one": .spec.size'):
        apply("two", {"size": 4})
    assert apply("two", {"size": 4}, force=True)["spec"] == {"size": 4, "parts": [{"name": "a", "value": "1"}]}


def test_paginated_list_is_a_consistent_snapshot(api, widgets, widget):
    for name in "bdf":
        api.create(widgets, widget(name))
    first = api.list(widgets, limit=1)
    api.create(widgets, widget("a"))
    api.delete(f"{widgets}/d")
    rest = api.list(widgets, **{"continue": first["metadata"]["continue"]})
    assert [item["metadata"]["name"] for item in first["items"] + rest["items"]] == ["b", "d", "f"]
    assert rest["metadata"]["resourceVersion"] == first["metadata"]["resourceVersion"]


@pytest.mark.slow
def test_selector_watch_reports_objects_entering_and_leaving(api, widgets, widget):
    start = api.list(widgets)["metadata"]["resourceVersion"]
    api.create(widgets, widget(labels={"zone": "b"}))
    for zone in "aca":
        api.patch(f"{widgets}/w", {"metadata": {"labels": {"zone": zone}}})
    api.delete(f"{widgets}/w")

    events = api.watch(widgets, start, labelSelector="zone=a", timeoutSeconds=1)
    seen = [(event["type"], event["object"]["metadata"]["labels"]["zone"]) for event in events]
    assert seen == [("ADDED", "a"), ("DELETED", "a"), ("ADDED", "a"), ("DELETED", "a")]


def test_core_event_is_visible_in_events_api(api, namespace):
    involved_object = {"kind": "Pod", "name": "p", "namespace": namespace}
    api.create(
        f"/api/v1/namespaces/{namespace}/events",
        {"metadata": {"name": "e"}, "involvedObject": involved_object, "reason": "R", "message": "text", "count": 2},
    )
    found = api.get(f"/apis/events.k8s.io/v1/namespaces/{namespace}/events/e")
    assert found["note"] == "text"
    assert found["regarding"]["name"] == "p"
    assert found["deprecatedCount"] == 2


def test_eviction_is_graceful_and_respects_pdb(api, namespace):
    pods = f"/api/v1/namespaces/{namespace}/pods"
    spec = {"nodeName": "n1", "containers": [{"name": "main", "image": "example.dev/none"}]}
    api.create(pods, {"metadata": {"name": "p", "labels": {"app": "x"}}, "spec": spec})
    api.patch(f"{pods}/p/status", {"status": {"phase": "Running"}})
    pdbs = f"/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets"
    selector = {"matchLabels": {"app": "x"}}
    api.create(pdbs, {"metadata": {"name": "b"}, "spec": {"selector": selector, "minAvailable": 1}})
    status = {"observedGeneration": 1, "disruptionsAllowed": 0, "currentHealthy": 1, "desiredHealthy": 1}
    api.patch(f"{pdbs}/b/status", {"status": status})
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "p"}}
    api.patch(f"{pods}/p/status", {"status": {"conditions": [{"type": "Ready", "status": "True"}]}})
    with raises_status(429, "TooManyRequests", "would violate the pod's disruption budget"):
        api.create(f"{pods}/p/eviction", eviction)
    api.patch(f"{pdbs}/b/status", {"status": {"disruptionsAllowed": 1}})
    api.create(f"{pods}/p/eviction", eviction)
    assert api.get(f"{pods}/p")["metadata"]["deletionGracePeriodSeconds"] == 30
    assert api.get(f"{pdbs}/b")["status"]["disruptionsAllowed"] == 0
    (allowed,) = api.get(f"{pdbs}/b")["status"]["conditions"]
    assert (allowed["type"], allowed["status"], "lastTransitionTime" in allowed) == ("DisruptionAllowed", "False", True)


@pytest.fixture
def jobs(namespace):
    return f"/apis/batch/v1/namespaces/{namespace}/jobs"


@pytest.fixture
def job(api, jobs):
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "example.dev/none"}]}}
    return api.create(jobs, {"metadata": {"name": "j"}, "spec": {"template": template}})


def test_job_gets_selector_and_completions_are_immutable(api, jobs, job):
    uid = job["metadata"]["uid"]
    assert job["spec"]["selector"] == {"matchLabels": {"batch.kubernetes.io/controller-uid": uid}}
    with raises_status(422, "Invalid", "spec.completions"):
        api.patch(f"{jobs}/j", {"spec": {"completions": 2}})


@pytest.mark.kubernetes_since("1.32")
def test_job_completion_requires_success_criteria_and_is_final(api, jobs, job):
    with raises_status(422, "Invalid", "without the SuccessCriteriaMet=true condition"):
        api.patch(f"{jobs}/j/status", {"status": {"conditions": [{"type": "Complete", "status": "True"}]}})
    conditions = [{"type": kind, "status": "True"} for kind in ("SuccessCriteriaMet", "Complete")]
    times = {"startTime": "2026-01-01T00:00:00Z", "completionTime": "2026-01-01T00:01:00Z"}
    api.patch(f"{jobs}/j/status", {"status": {**times, "succeeded": 1, "conditions": conditions}})
    with raises_status(422, "Invalid", "cannot disable the terminal Complete=True condition"):
        api.patch(f"{jobs}/j/status", {"status": {"conditions": []}})


def test_only_one_concurrent_update_succeeds(api, widgets, widget):
    seen = api.create(widgets, widget(spec={"size": 0}))

    def write(size):
        try:
            api.update(f"{widgets}/w", {**seen, "spec": {"size": size}})
        except ApiStatusError as error:
            return error.code
        return 200

    with ThreadPoolExecutor(8) as pool:
        outcomes = sorted(pool.map(write, range(1, 9)))
    assert outcomes == [200] + [409] * 7


def test_terminating_namespace_rejects_new_objects(api, namespace):
    api.delete(f"/api/v1/namespaces/{namespace}")
    with raises_status(403, "Forbidden", "because it is being terminated"):
        api.create(f"/api/v1/namespaces/{namespace}/configmaps", {"metadata": {"name": "late"}})
    namespace_object = api.get(f"/api/v1/namespaces/{namespace}")
    assert namespace_object["status"]["phase"] == "Terminating"
    api.update(f"/api/v1/namespaces/{namespace}/finalize", {**namespace_object, "spec": {"finalizers": []}})
    with raises_status(404, "NotFound"):
        api.get(f"/api/v1/namespaces/{namespace}")


def test_crd_deletion_removes_objects_and_waits_for_finalizers(api, define, namespace):
    made = define("dooms", "Doom", {"type": "object"}, group="doom.example.dev")
    crd = f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{made['metadata']['name']}"
    dooms = f"/apis/doom.example.dev/v1/namespaces/{namespace}/dooms"
    type_meta = {"apiVersion": "doom.example.dev/v1", "kind": "Doom"}
    api.create(dooms, {**type_meta, "metadata": {"name": "free"}})
    api.create(dooms, {**type_meta, "metadata": {"name": "held", "finalizers": [FINALIZER]}})
    api.delete(crd)
    eventually(lambda: [item["metadata"]["name"] for item in api.list(dooms)["items"]] == ["held"], 60)
    eventually(lambda: "deletionTimestamp" in api.get(f"{dooms}/held")["metadata"], 60)
    api.patch(f"{dooms}/held", {"metadata": {"finalizers": None}})
    eventually(lambda: api.request("GET", crd).status == 404, 60, what="the CRD is gone")

    def unknown():
        answer = api.request("GET", dooms)
        return (answer.status, answer.text) == (404, "404 page not found\n")

    eventually(unknown, 60, what="its path is unknown")


def test_quantities_are_stored_in_canonical_form(api, namespace):
    written = {"cpu": "1000m", "memory": "1024Mi", "example.dev/a": "0.5", "example.dev/b": "2147483648"}
    container = {"name": "c", "image": "i", "resources": {"limits": written}}
    body = {"metadata": {"name": "p"}, "spec": {"containers": [container]}}
    limits = {"cpu": "1", "memory": "1Gi"}
    with raises_status(422, "Invalid", "must be an integer"):
        api.create(f"/api/v1/namespaces/{namespace}/pods", body)
    container["resources"]["limits"] = {key: written[key] for key in limits}
    pod = api.create(f"/api/v1/namespaces/{namespace}/pods", body)
    assert pod["spec"]["containers"][0]["resources"] == {"limits": limits, "requests": limits}


@pytest.mark.parametrize(
    ("kind", "patch", "code", "reason"),
    [
        ("merge-patch", {"data": {"k": 1}}, 422, "Invalid"),
        ("merge-patch", {"kind": "Secret"}, 422, "Invalid"),
        ("strategic-merge-patch", {"data": {"k": 1}}, 422, "Invalid"),
        ("json-patch", [1], 400, "BadRequest"),
        ("json-patch", [{"op": "add", "path": "/data", "value": "x"}], 422, "Invalid"),
    ],
)
def test_patch_producing_invalid_object_is_rejected(api, config_maps, kind, patch, code, reason):
    api.create(config_maps, {"metadata": {"name": "c"}})
    with raises_status(code, reason):
        api.patch(f"{config_maps}/c", patch, f"application/{kind}+json")
