"""Tests of features that Go clients need: protobuf, scale selectors and the last-applied annotation."""

import json

import pytest
from sandbox_helpers.protobuf import bytes_field, envelope, varint_field

PROTOBUF = "application/vnd.kubernetes.protobuf"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


@pytest.fixture
def protobuf_delete(wire):
    def delete(path, *fields, api_version=b"v1"):
        body = envelope(api_version, b"DeleteOptions", b"".join(fields))
        status, answer = wire.send("DELETE", path, body, PROTOBUF)
        return status, answer.get("reason")

    return delete


def test_delete_honors_protobuf_options(api, config_maps, protobuf_delete):
    """The field numbers of DeleteOptions are 1: grace period, 2: preconditions, 4: propagation, 5: dry run."""
    made = api.create(config_maps, {"metadata": {"name": "a", "finalizers": ["example.dev/hold"]}})
    path = f"{config_maps}/a"
    assert protobuf_delete(path, bytes_field(2, bytes_field(1, b"another uid"))) == (409, "Conflict")
    assert protobuf_delete(path, bytes_field(5, b"All")) == (200, None)
    assert "deletionTimestamp" not in api.get(path)["metadata"]
    assert protobuf_delete(path, bytes_field(4, b"Sideways")) == (422, "Invalid")
    uid = made["metadata"]["uid"].encode()
    options = (varint_field(1, 0), bytes_field(2, bytes_field(1, uid)), bytes_field(4, b"Foreground"))
    assert protobuf_delete(path, *options, api_version=b"apps/v1") == (200, None)
    assert api.get(path)["metadata"]["finalizers"] == ["example.dev/hold", "foregroundDeletion"]


def test_scale_subresource_reports_selector(api, namespace):
    deployments = f"/apis/apps/v1/namespaces/{namespace}/deployments"
    terms = [{"key": "tier", "operator": "In", "values": ["b", "a"]}, {"key": "old", "operator": "DoesNotExist"}]
    labels = {"app": "x", "tier": "a"}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "x"}]}}
    spec = {"selector": {"matchLabels": {"app": "x"}, "matchExpressions": terms}, "template": pod}
    api.create(deployments, {"metadata": {"name": "d"}, "spec": spec})
    assert api.get(f"{deployments}/d/scale")["status"]["selector"] == "app=x,!old,tier in (a,b)"


def test_kubectl_server_side_apply_updates_last_applied_annotation(wire, api, config_maps):
    api.create(config_maps, {"metadata": {"name": "a", "annotations": {LAST_APPLIED: "{}"}}, "data": {"a": "1"}})
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"a": "<2>"}}

    def applied(manager):
        """Apply as the field manager. Return the annotation and whether the manager's entry has a timestamp."""
        path = f"{config_maps}/a?fieldManager={manager}&force=true"
        status, answer = wire.send("PATCH", path, json.dumps(config), "application/apply-patch+yaml")
        assert status == 200, answer
        entries = {item["manager"]: item for item in answer["metadata"]["managedFields"]}
        return answer["metadata"]["annotations"][LAST_APPLIED], "time" in entries[manager]

    assert applied("somebody") == ("{}", True)
    text, _ = applied("kubectl")
    assert "\\u003c2\\u003e" in text
    assert json.loads(text) == config
    # An apply that changes nothing gets no timestamp in managedFields.
    assert applied("latecomer") == (text, False)
