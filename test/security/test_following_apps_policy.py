"""What the operator's token can do to workloads with the component `following-apps`. The requests are dry runs."""

import itertools

import pytest
from installed.apps import KINDS, app_path, example_app
from installed.cluster import MANAGER_USER, component_objects

from homelab_api import names
from homelab_autoscaler.apps.app import OVERRIDDEN, DeploymentApp
from homelab_autoscaler.apps.scaling import next_write
from homelab_autoscaler.install.policies.apps import APPS_POLICY

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

FOLLOWS, SIGNAL, SAVED = (
    names.ANNOTATION_FOLLOWS_MACHINE,
    names.ANNOTATION_FOLLOWS_SIGNAL,
    names.ANNOTATION_STOPPED_REPLICAS,
)
STOP = {"metadata": {"annotations": {SAVED: "2"}}, "spec": {"replicas": 0}}
RESTORE = {"metadata": {"annotations": {SAVED: None}}, "spec": {"replicas": 2}}
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def token(cluster):
    cluster.apply_objects(component_objects("following-apps"))
    cluster.kubectl("create", "namespace", "following")
    api = cluster.plane.api(MANAGER_USER)
    cluster.plane.eventually(lambda: api.request("GET", "/apis/apps/v1/statefulsets").status == 200, "it has the role")
    yield api
    for kind in KINDS:
        cluster.plane.client.delete(f"/apis/apps/v1/namespaces/following/{kind.lower()}s")
    cluster.kubectl("delete", "clusterrolebinding", "homelab-autoscaler-following-apps")


@pytest.fixture(params=KINDS)
def create(request, cluster):
    """Return a function that creates a workload and returns its path. Its pods are never scheduled."""

    def create_app(replicas, annotations):
        body = example_app(request.param, f"app-{next(NUMBERS)}", namespace="following", replicas=replicas)
        body["metadata"]["annotations"] = annotations
        body["spec"]["template"]["spec"]["schedulerName"] = "none"
        cluster.plane.client.create(app_path(body).rpartition("/")[0], body)
        return app_path(body)

    return create_app


def is_allowed(token, path, patch):
    query = {"dryRun": "All", "fieldManager": "homelab-autoscaler"}
    response = token.request("PATCH", path, body=patch, query=query, content_type="application/merge-patch+json")
    if response.status != 200:
        assert f"ValidatingAdmissionPolicy '{APPS_POLICY}'" in response.json()["message"]
        assert "resulted in error" not in response.json()["message"]
    return response.status == 200


@pytest.mark.matrix(short=4)
@pytest.mark.parametrize(
    ("replicas", "annotations", "allowed"),
    [
        (2, {}, set()),
        (2, {SIGNAL: "nas"}, set()),
        (2, {FOLLOWS: "nas"}, {(0, "2"), (2, OVERRIDDEN)}),
        (0, {FOLLOWS: "nas"}, set()),
        (0, {FOLLOWS: "nas", SAVED: "2"}, {(2, None), (0, None)}),
        (0, {SAVED: "2"}, {(2, None), (0, None)}),
        (3, {FOLLOWS: "nas", SAVED: "2"}, {(3, OVERRIDDEN), (3, None)}),
        (2, {FOLLOWS: "nas", SAVED: OVERRIDDEN}, {(2, OVERRIDDEN), (2, None)}),
        (0, {SAVED: "many"}, {(0, None)}),
    ],
)
def test_token_can_only_stop_restore_give_up_and_clean_up(token, create, replicas, annotations, allowed):
    path = create(replicas, annotations)
    patches = {
        (count, saved): {"metadata": {"annotations": {SAVED: saved}}, "spec": {"replicas": count}}
        for count, saved in itertools.product((0, 2, 3), (None, "0", "2", "3", OVERRIDDEN))
    }
    assert {write for write, patch in patches.items() if is_allowed(token, path, patch)} == allowed


@pytest.mark.matrix(short=2)
@pytest.mark.parametrize(
    ("replicas", "annotations", "write"), [(2, {FOLLOWS: "nas"}, STOP), (0, {FOLLOWS: "nas", SAVED: "2"}, RESTORE)]
)
def test_allowed_write_cannot_change_anything_else(token, create, replicas, annotations, write):
    path = create(replicas, annotations | {"example.com/other": "a"})
    metadata = [
        {"labels": {"a": "b"}},
        {"finalizers": ["example.com/hold"]},
        {"ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": "gone", "uid": "gone"}]},
        *(
            {"annotations": write["metadata"]["annotations"] | {key: value}}
            for key in (FOLLOWS, "example.com/other")
            for value in ("changed", None)
        ),
        {"annotations": write["metadata"]["annotations"] | {SIGNAL: "nas"}},
    ]
    specs = [
        {"template": {"spec": {"serviceAccountName": "other"}}},
        {"template": {"metadata": {"annotations": {"a": "b"}}}},
        {"minReadySeconds": 9},
    ]
    patches = [write | {"metadata": write["metadata"] | fields} for fields in metadata]
    patches += [write | {"spec": write["spec"] | fields} for fields in specs]
    assert is_allowed(token, path, write)
    assert [patch for patch in patches if is_allowed(token, path, patch)] == []


@pytest.mark.exhaustive
def test_every_write_that_the_operator_decides_on_is_allowed(cluster, token, create):
    writes = set()
    for replicas, named, saved in itertools.product(
        (0, 2), ({}, {FOLLOWS: "nas"}, {SIGNAL: "nas"}), (None, "3", "03", OVERRIDDEN, "many")
    ):
        path = create(replicas, named | ({SAVED: saved} if saved else {}))
        app = DeploymentApp.from_json(cluster.plane.client.get(path) | {"kind": "Deployment"})
        for is_off, follows, returns in itertools.product((False, bool(named)), (False, True), (False, True)):
            if write := next_write(app, must_be_stopped=is_off, is_follower=follows, keeps_returning=returns):
                patch = write.to_patch(app)
                del patch["metadata"]["resourceVersion"]  # The Deployment controller writes the status meanwhile.
                assert is_allowed(token, path, patch), (app, write)
                writes.add(write)
    assert writes == {("2", 0), (None, 3), (OVERRIDDEN, None), (None, None)}


def test_token_cannot_make_a_workload_follow_or_use_other_requests(token, create):
    path = create(2, {})
    assert not is_allowed(token, path, {"metadata": {"annotations": {FOLLOWS: "nas"}}})
    assert not is_allowed(token, path, STOP | {"metadata": {"annotations": {FOLLOWS: "nas", SAVED: "2"}}})
    requests = [("PATCH", f"{path}/scale"), ("PATCH", f"{path}/status"), ("PUT", path), ("DELETE", path)]
    for method, target in (*requests, ("POST", path.rpartition("/")[0])):
        assert token.request(method, target, body={}, query={"dryRun": "All"}).status == 403


def test_policy_does_not_restrict_other_users(cluster, token, create):
    assert is_allowed(cluster.plane.client, create(2, {FOLLOWS: "nas"}), {"spec": {"replicas": 5}})
