"""Tests of the ServiceAccount TokenRequest API, which `kubectl create token` uses."""

import json

import pytest
from runtime_helpers import eventually

SELF_SUBJECT_REVIEWS = "/apis/authentication.k8s.io/v1/selfsubjectreviews"


@pytest.fixture
def account(api, namespace):
    path = f"/api/v1/namespaces/{namespace}/serviceaccounts"
    api.create(path, {"metadata": {"name": "robot"}})
    return f"{path}/robot"


@pytest.fixture
def whoami(wire):
    def review_token(token):
        status, response = wire.send("POST", SELF_SUBJECT_REVIEWS, b"{}", Authorization=f"Bearer {token}")
        return response["status"]["userInfo"] if status == 201 else status

    return review_token


def test_token_authenticates_until_service_account_is_deleted(api, wire, namespace, account, whoami):
    made = api.create(f"{account}/token", {"spec": {"expirationSeconds": 600}})
    found = whoami(made["status"]["token"])
    assert found["username"] == f"system:serviceaccount:{namespace}:robot"
    assert f"system:serviceaccounts:{namespace}" in found["groups"]
    review = {"spec": {"token": made["status"]["token"]}}
    reviewed = api.create("/apis/authentication.k8s.io/v1/tokenreviews", review)["status"]
    assert reviewed["authenticated"] is True
    assert reviewed["user"]["uid"] == api.get(account)["metadata"]["uid"]
    api.delete(account)
    eventually(lambda: whoami(made["status"]["token"]) == 401, 30, what="the token has ended with its account")


def test_token_for_other_audience_is_rejected(api, account, whoami):
    made = api.create(f"{account}/token", {"spec": {"audiences": ["vault.example"]}})
    assert whoami(made["status"]["token"]) == 401


def bound_to(name):
    return {"spec": {"boundObjectRef": {"kind": "Pod", "apiVersion": "v1", "name": name}}}


def test_pod_bound_token_identifies_pod_and_node(api, namespace, account, whoami):
    node = api.create("/api/v1/nodes", {"metadata": {"name": namespace}})
    pods = f"/api/v1/namespaces/{namespace}/pods"
    extras = {}
    for name, node_name in (("here", namespace), ("there", "no-node-of-that-name"), ("nowhere", None)):
        spec = {"serviceAccountName": "robot", "containers": [{"name": "c", "image": "i"}]}
        pod = api.create(
            pods, {"metadata": {"name": name}, "spec": {**spec, **({"nodeName": node_name} if node_name else {})}}
        )
        extra = whoami(api.create(f"{account}/token", bound_to(name))["status"]["token"])["extra"]
        extras[name] = {key.partition("/")[2]: value for key, value in extra.items()}
        assert extras[name].pop("credential-id")
        assert (extras[name].pop("pod-name"), extras[name].pop("pod-uid")) == ([name], [pod["metadata"]["uid"]])
    assert extras == {
        "here": {"node-name": [namespace], "node-uid": [node["metadata"]["uid"]]},
        "there": {"node-name": ["no-node-of-that-name"]},
        "nowhere": {},
    }
    api.delete(f"/api/v1/nodes/{namespace}")


def test_token_cannot_be_bound_to_pod_of_other_service_account(api, wire, namespace, account):
    api.create(f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": "other"}})
    spec = {"serviceAccountName": "other", "containers": [{"name": "c", "image": "i"}]}
    api.create(f"/api/v1/namespaces/{namespace}/pods", {"metadata": {"name": "p"}, "spec": spec})
    status, response = wire.send("POST", f"{account}/token", json.dumps(bound_to("p")))
    assert status == 400, response
    assert "different serviceaccount name" in response["message"], response
