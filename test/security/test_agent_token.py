"""An attacker with the token of the reclaim agent's pod."""

import json

import pytest
from sandbox_helpers.raw_http import RawHttpClient

from homelab_api import names
from homelab_autoscaler.install.agent import agent_objects
from homelab_autoscaler.install.roles import AGENT, POOLS_NAMESPACE, InstallNamespaces

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

NAMESPACE = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}"
OWN, OTHER = "/api/v1/nodes/agents-own", "/api/v1/nodes/agents-other"


@pytest.fixture(scope="module")
def send(cluster):
    """Return a function that sends a request with the token and returns the status code."""
    admin, http = cluster.plane.client, RawHttpClient(cluster.plane.kubeconfig)
    cluster.apply_objects([body for body in agent_objects(InstallNamespaces()) if body["kind"] != "DaemonSet"])
    for name in ("agents-own", "agents-other"):
        admin.create("/api/v1/nodes", {"metadata": {"name": name}, "spec": {"unschedulable": True}})
    spec = {"serviceAccountName": AGENT, "nodeName": "agents-own", "containers": [{"name": "c", "image": "local"}]}
    admin.create(f"{NAMESPACE}/pods", {"metadata": {"name": "stolen"}, "spec": spec})
    bound = {"spec": {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "stolen"}}}
    token = admin.create(f"{NAMESPACE}/serviceaccounts/{AGENT}/token", bound)["status"]["token"]

    def request(method, path, body=None):
        content = (json.dumps(body), "application/merge-patch+json") if body else ()
        return http.send(method, path, *content, Authorization=f"Bearer {token}")[0]

    yield request
    admin.delete(f"{NAMESPACE}/pods/stolen", {"gracePeriodSeconds": 0})
    admin.delete(OWN)
    admin.delete(OTHER)


def annotations(entries):
    return {"metadata": {"annotations": entries}}


def test_agent_token_can_only_request_the_reclaim_of_its_own_node(send):
    request = annotations({names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REASON: "x" * 1024})
    assert send("PATCH", OWN, request) == 200
    denied = [
        ("PATCH", OTHER, request),
        ("PATCH", OWN, annotations({names.ANNOTATION_RECLAIM_REASON: "x" * 200_000})),
        ("PATCH", OWN, annotations({names.ANNOTATION_RECLAIM_BY_HAND: "true"})),
        ("PATCH", OWN, annotations({names.ANNOTATION_CORDONED_BY: "drain"})),
        ("PATCH", OWN, {"metadata": {"labels": {names.LABEL_NAMESPACE: "x"}}}),
        ("PATCH", OWN, {"spec": {"unschedulable": False}}),
        ("PATCH", f"{OWN}/status", request),
        ("DELETE", OWN),
        ("GET", f"{NAMESPACE}/secrets"),
        ("GET", f"/api/v1/namespaces/{POOLS_NAMESPACE}/secrets"),
        ("GET", f"/apis/{names.GROUP}/v2alpha1/nodes"),
    ]
    assert [send(*entry) for entry in denied] == [403] * len(denied)
