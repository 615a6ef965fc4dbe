"""Tests of the admission policy that restricts the reclaim agent.

RBAC cannot limit the agent to three annotations on its own Node, so a ValidatingAdmissionPolicy does. Most tests give
the agent full permissions to test the policy alone.
"""

import copy
import json
from importlib.metadata import version

import pytest
import yaml
from installed.cluster import ROOT, kubectl
from runtime_helpers import eventually
from sandbox_helpers.raw_http import RawHttpClient

from homelab_api import names
from homelab_autoscaler.install.agent import IMAGE, agent_objects
from homelab_autoscaler.install.policies.agent import AGENT_ANNOTATIONS, AGENT_POLICY_NAME
from homelab_autoscaler.install.roles import AGENT, InstallNamespaces

OWN_NODE, OTHER_NODE = "agent-desk", "agent-rack"
SERVICE_ACCOUNT_PATH = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/serviceaccounts/{AGENT}"
USER = f"system:serviceaccount:{names.AGENT_NAMESPACE}:{AGENT}"
RECLAIM_REQUEST = {"metadata": {"annotations": dict.fromkeys(AGENT_ANNOTATIONS, "true")}}
PATCHES = {
    "merge": "application/merge-patch+json",
    "strategic": "application/strategic-merge-patch+json",
    "json": "application/json-patch+json",
    "apply": "application/apply-patch+yaml",
}
WRITE_METHODS = [*PATCHES, "update"]


def node(name):
    metadata = {"name": name, "labels": {"room": "den"}, "annotations": {"kept": "yes"}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": {"podCIDR": "10.1.0.0/24"}}


@pytest.fixture(scope="module")
def http(control_plane):
    return RawHttpClient(control_plane.kubeconfig)


@pytest.fixture(scope="module")
def agents(control_plane, admin, http):
    """Install the agent manifests, create two Nodes and wait until the policy is enforced."""
    kubeconfig = str(control_plane.kubeconfig)
    kubectl("apply", "-k", str(ROOT / "config" / "agent"), kubeconfig=kubeconfig)
    for name in (OWN_NODE, OTHER_NODE):
        admin.create("/api/v1/nodes", node(name))
    change = {"metadata": {"labels": {"a": "b"}}}
    eventually(
        lambda: modify_node(http, "merge", OWN_NODE, change, dryRun="All")[0] == 403, 60, what="the policy is applied"
    )
    yield
    for name in (OWN_NODE, OTHER_NODE):
        admin.delete(f"/api/v1/nodes/{name}")
    # Keep the namespace, because no namespace controller runs here to finalize it.
    for body in agent_objects(InstallNamespaces()):
        if body["kind"].startswith("ValidatingAdmissionPolicy"):
            kubectl("delete", body["kind"].lower(), body["metadata"]["name"], kubeconfig=kubeconfig)


def headers(node_name=OWN_NODE):
    """Return headers that impersonate the agent with full permissions, bound to a node or to none."""
    extra = {"Impersonate-Extra-authentication.kubernetes.io%2Fnode-name": node_name} if node_name else {}
    return {"Impersonate-User": USER, "Impersonate-Group": "system:masters", **extra}


def merged(body, change):
    found = copy.deepcopy(body)
    for key, value in change.items():
        found[key] = merged(found.get(key) or {}, value) if isinstance(value, dict) else value
    return found


def json_patch_operations(change, path=""):
    for key, value in change.items():
        pointer = f"{path}/{key.replace('~', '~0').replace('/', '~1')}"
        if isinstance(value, dict):
            yield from json_patch_operations(value, pointer)
        else:
            yield {"op": "add", "path": pointer, "value": value}


def modify_node(http, write_method, name, change, acting_as=None, subresource="", **query):
    """Modify a Node with the given patch type or an update. Return the status code and body."""
    user = headers() if acting_as is None else acting_as
    path = f"/api/v1/nodes/{name}{subresource}"
    if write_method == "apply":
        query |= {"fieldManager": "agent", "force": "true"}
    query_string = "?" + "&".join(f"{key}={value}" for key, value in query.items()) if query else ""
    if write_method == "update":
        body = merged(http.send("GET", path)[1], change)
        return http.send("PUT", path + query_string, json.dumps(body), **user)
    body = {
        "merge": change,
        "strategic": change,
        "json": list(json_patch_operations(change)),
        "apply": merged({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}}, change),
    }[write_method]
    return http.send("PATCH", path + query_string, json.dumps(body), PATCHES[write_method], **user)


def is_denied_by_policy(response):
    status, body = response
    return status == 403 and f"ValidatingAdmissionPolicy '{AGENT_POLICY_NAME}'" in body.get("message", "")


@pytest.mark.parametrize("write_method", WRITE_METHODS)
def test_agent_can_request_reclaim_of_own_node(agents, admin, http, write_method):
    status, response = modify_node(http, write_method, OWN_NODE, RECLAIM_REQUEST)
    assert status == 200, response
    kept = {key: value for key, value in response["metadata"]["annotations"].items() if key not in AGENT_ANNOTATIONS}
    assert kept == {"kept": "yes"}
    admin.patch(f"/api/v1/nodes/{OWN_NODE}", {"metadata": {"annotations": dict.fromkeys(AGENT_ANNOTATIONS)}})


@pytest.mark.parametrize("write_method", WRITE_METHODS)
def test_agent_cannot_request_reclaim_of_other_node(agents, admin, http, write_method):
    assert is_denied_by_policy(modify_node(http, write_method, OTHER_NODE, RECLAIM_REQUEST))
    assert admin.get(f"/api/v1/nodes/{OTHER_NODE}")["metadata"]["annotations"] == {"kept": "yes"}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("write_method", "change"),
    [
        ("merge", {"metadata": {"annotations": {"other": "x"}}}),
        ("apply", {"metadata": {"annotations": {"kept": "no"}}}),
        ("json", {"metadata": {"annotations": {f"{AGENT_ANNOTATIONS[0]}-too": "true"}}}),
        ("update", {"metadata": {"labels": {"room": "hall"}}}),
        ("strategic", {"metadata": {"finalizers": ["example.dev/stay"]}}),
        ("merge", {"spec": {"unschedulable": True}}),
        ("apply", {"spec": {"taints": [{"key": "a", "effect": "NoExecute"}]}}),
    ],
)
def test_agent_cannot_change_other_fields_along_with_request(agents, http, write_method, change):
    assert is_denied_by_policy(modify_node(http, write_method, OWN_NODE, merged(RECLAIM_REQUEST, change)))


def test_agent_can_remove_only_its_own_annotations(agents, http):
    assert is_denied_by_policy(modify_node(http, "merge", OWN_NODE, {"metadata": {"annotations": None}}))
    assert is_denied_by_policy(modify_node(http, "merge", OWN_NODE, {"metadata": {"annotations": {"kept": None}}}))
    assert modify_node(http, "merge", OWN_NODE, {"metadata": {"annotations": {AGENT_ANNOTATIONS[0]: None}}})[0] == 200


def test_agent_cannot_update_status_or_create_or_delete_nodes(agents, http):
    condition = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
    assert is_denied_by_policy(modify_node(http, "strategic", OWN_NODE, condition, subresource="/status"))
    assert is_denied_by_policy(http.send("DELETE", f"/api/v1/nodes/{OWN_NODE}", **headers()))
    assert is_denied_by_policy(http.send("POST", "/api/v1/nodes", json.dumps(node("agent-new")), **headers()))
    assert is_denied_by_policy(modify_node(http, "apply", "agent-new", RECLAIM_REQUEST, headers("agent-new")))


def test_token_without_node_name_is_denied(agents, http):
    assert is_denied_by_policy(modify_node(http, "merge", OWN_NODE, RECLAIM_REQUEST, headers(None)))


@pytest.mark.parametrize("name", ["person", f"{USER}-2"])
def test_policy_ignores_other_users(agents, admin, http, name):
    other = {**headers(), "Impersonate-User": name}
    change = {"metadata": {"labels": {"seen-by": "others"}}}
    assert modify_node(http, "merge", OTHER_NODE, change, other)[0] == 200
    admin.patch(f"/api/v1/nodes/{OTHER_NODE}", {"metadata": {"labels": {"seen-by": None}}})


def test_pod_bound_token_is_limited_to_the_pods_node(agents, admin, http):
    """Use a real pod token and the agent's own roles to check that the policy sees the node name."""
    pods = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/pods"
    spec = {"serviceAccountName": AGENT, "nodeName": OWN_NODE, "containers": [{"name": "c", "image": "local"}]}
    admin.create(pods, {"metadata": {"name": "agent"}, "spec": spec})
    bound = {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "agent"}}
    tokens = [admin.create(f"{SERVICE_ACCOUNT_PATH}/token", {"spec": spec})["status"]["token"] for spec in (bound, {})]
    pod_auth, unbound_auth = ({"Authorization": f"Bearer {token}"} for token in tokens)
    try:
        eventually(
            lambda: modify_node(http, "merge", OWN_NODE, RECLAIM_REQUEST, pod_auth)[0] == 200,
            60,
            what="its roles are applied",
        )
        assert is_denied_by_policy(modify_node(http, "merge", OTHER_NODE, RECLAIM_REQUEST, pod_auth))
        assert is_denied_by_policy(modify_node(http, "merge", OWN_NODE, RECLAIM_REQUEST, unbound_auth))
        config_maps = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/configmaps?fieldSelector=metadata.name=x"
        assert http.send("GET", config_maps, **pod_auth)[0] == 200
        event = {
            "metadata": {"name": "agent-event", "namespace": "default"},
            "involvedObject": {"apiVersion": "v1", "kind": "Node", "name": OWN_NODE},
        }
        assert http.send("POST", "/api/v1/namespaces/default/events", json.dumps(event), **pod_auth)[0] == 201
    finally:
        admin.delete(f"{pods}/agent", {"gracePeriodSeconds": 0})


def test_older_kernels_overlay_matches_generated_manifests():
    printed = kubectl("kustomize", str(ROOT / "config" / "agent-older-kernels")).stdout
    expected = agent_objects(InstallNamespaces(), f"{IMAGE}:{version('homelab-autoscaler')}", older_kernels=True)
    key = lambda body: (body["kind"], body["metadata"].get("namespace", ""), body["metadata"]["name"])  # noqa: E731
    assert sorted(yaml.safe_load_all(printed), key=key) == sorted(expected, key=key)
