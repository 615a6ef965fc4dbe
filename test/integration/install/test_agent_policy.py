"""Tests of the admission policy that restricts the reclaim agent.

RBAC cannot limit the agent to three annotations on its own Node, so a ValidatingAdmissionPolicy does. Most tests give
the agent full permissions to test the policy alone.
"""

import copy
import json

import pytest
import yaml
from installed.cluster import ROOT, kubectl
from sandbox_helpers.raw_http import RawHttpClient

from homelab_api import names
from homelab_autoscaler.install.agent import AGENT_ANNOTATIONS, AGENT_POLICY_NAME, agent_objects
from homelab_autoscaler.install.roles import AGENT, InstallNamespaces
from homelab_autoscaler.runtime.testing import eventually

OWN, OTHER = "agent-desk", "agent-rack"
ACCOUNT = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/serviceaccounts/{AGENT}"
USER = f"system:serviceaccount:{names.AGENT_NAMESPACE}:{AGENT}"
REQUEST = {"metadata": {"annotations": dict.fromkeys(AGENT_ANNOTATIONS, "true")}}
PATCHES = {
    "merge": "application/merge-patch+json",
    "strategic": "application/strategic-merge-patch+json",
    "json": "application/json-patch+json",
    "apply": "application/apply-patch+yaml",
}
FORMS = [*PATCHES, "update"]


def node(name):
    metadata = {"name": name, "labels": {"room": "den"}, "annotations": {"kept": "yes"}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": {"podCIDR": "10.1.0.0/24"}}


@pytest.fixture(scope="module")
def wire(control_plane):
    return RawHttpClient(control_plane.kubeconfig)


@pytest.fixture(scope="module")
def agents(control_plane, admin, wire):
    """Install the agent manifests, create two Nodes and wait until the policy is enforced."""
    kubeconfig = str(control_plane.kubeconfig)
    kubectl("apply", "-k", str(ROOT / "config" / "agent"), kubeconfig=kubeconfig)
    for name in (OWN, OTHER):
        admin.create("/api/v1/nodes", node(name))
    change = {"metadata": {"labels": {"a": "b"}}}
    eventually(
        lambda: modify_node(wire, "merge", OWN, change, dryRun="All")[0] == 403, 60, what="the policy is applied"
    )
    yield
    for name in (OWN, OTHER):
        admin.delete(f"/api/v1/nodes/{name}")
    # Keep the namespace, because no namespace controller runs here to finalize it.
    for body in agent_objects(InstallNamespaces()):
        if body["kind"].startswith("ValidatingAdmissionPolicy"):
            kubectl("delete", body["kind"].lower(), body["metadata"]["name"], kubeconfig=kubeconfig)


def headers(node_name=OWN):
    """Return headers that impersonate the agent with full permissions, bound to a node or to none."""
    extra = {"Impersonate-Extra-authentication.kubernetes.io%2Fnode-name": node_name} if node_name else {}
    return {"Impersonate-User": USER, "Impersonate-Group": "system:masters", **extra}


def merged(body, change):
    found = copy.deepcopy(body)
    for key, value in change.items():
        found[key] = merged(found.get(key) or {}, value) if isinstance(value, dict) else value
    return found


def operations(change, path=""):
    for key, value in change.items():
        place = f"{path}/{key.replace('~', '~0').replace('/', '~1')}"
        if isinstance(value, dict):
            yield from operations(value, place)
        else:
            yield {"op": "add", "path": place, "value": value}


def modify_node(wire, form, name, change, acting_as=None, subresource="", **query):
    """Modify a Node with the given patch type or an update. Return the status code and body."""
    user = headers() if acting_as is None else acting_as
    path = f"/api/v1/nodes/{name}{subresource}"
    if form == "apply":
        query |= {"fieldManager": "agent", "force": "true"}
    asked = "?" + "&".join(f"{key}={value}" for key, value in query.items()) if query else ""
    if form == "update":
        body = merged(wire.send("GET", path)[1], change)
        return wire.send("PUT", path + asked, json.dumps(body), **user)
    body = {
        "merge": change,
        "strategic": change,
        "json": list(operations(change)),
        "apply": merged({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}}, change),
    }[form]
    return wire.send("PATCH", path + asked, json.dumps(body), PATCHES[form], **user)


def is_denied_by_policy(answer):
    status, body = answer
    return (status, f"ValidatingAdmissionPolicy '{AGENT_POLICY_NAME}'" in body.get("message", "")) == (403, True)


@pytest.mark.requirement("RECLAIM-15")
@pytest.mark.parametrize("form", FORMS)
def test_agent_can_request_reclaim_of_own_node(agents, admin, wire, form):
    status, answer = modify_node(wire, form, OWN, REQUEST)
    assert status == 200, answer
    kept = {key: value for key, value in answer["metadata"]["annotations"].items() if key not in AGENT_ANNOTATIONS}
    assert kept == {"kept": "yes"}
    admin.patch(f"/api/v1/nodes/{OWN}", {"metadata": {"annotations": dict.fromkeys(AGENT_ANNOTATIONS)}})


@pytest.mark.requirement("RECLAIM-15", "FIELD-180", "FIELD-187")
@pytest.mark.parametrize("form", FORMS)
def test_agent_cannot_request_reclaim_of_other_node(agents, admin, wire, form):
    assert is_denied_by_policy(modify_node(wire, form, OTHER, REQUEST))
    assert admin.get(f"/api/v1/nodes/{OTHER}")["metadata"]["annotations"] == {"kept": "yes"}


@pytest.mark.requirement("FIELD-187")
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    "change",
    [
        {"metadata": {"annotations": {"other": "x"}}},
        {"metadata": {"annotations": {"kept": "no"}}},
        {"metadata": {"annotations": {f"{AGENT_ANNOTATIONS[0]}-too": "true"}}},
        {"metadata": {"labels": {"room": "hall"}}},
        {"metadata": {"finalizers": ["example.dev/stay"]}},
        {"spec": {"unschedulable": True}},
        {"spec": {"taints": [{"key": "a", "effect": "NoExecute"}]}},
    ],
    ids=lambda change: "-".join(next(iter(part)) for part in change.values()),
)
def test_agent_cannot_change_other_fields_along_with_request(agents, wire, form, change):
    assert is_denied_by_policy(modify_node(wire, form, OWN, merged(REQUEST, change)))


def test_agent_can_remove_only_its_own_annotations(agents, wire):
    assert is_denied_by_policy(modify_node(wire, "merge", OWN, {"metadata": {"annotations": None}}))
    assert is_denied_by_policy(modify_node(wire, "merge", OWN, {"metadata": {"annotations": {"kept": None}}}))
    assert modify_node(wire, "merge", OWN, {"metadata": {"annotations": {AGENT_ANNOTATIONS[0]: None}}})[0] == 200


def test_agent_cannot_update_status_or_create_or_delete_nodes(agents, wire):
    condition = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
    assert is_denied_by_policy(modify_node(wire, "strategic", OWN, condition, subresource="/status"))
    assert is_denied_by_policy(wire.send("DELETE", f"/api/v1/nodes/{OWN}", **headers()))
    assert is_denied_by_policy(wire.send("POST", "/api/v1/nodes", json.dumps(node("agent-new")), **headers()))
    assert is_denied_by_policy(modify_node(wire, "apply", "agent-new", REQUEST, headers("agent-new")))


def test_token_without_node_name_is_denied(agents, wire):
    assert is_denied_by_policy(modify_node(wire, "merge", OWN, REQUEST, headers(None)))


@pytest.mark.parametrize("name", ["person", f"{USER}-2"])
def test_policy_ignores_other_users(agents, admin, wire, name):
    other = {**headers(), "Impersonate-User": name}
    change = {"metadata": {"labels": {"seen-by": "others"}}}
    assert modify_node(wire, "merge", OTHER, change, other)[0] == 200
    admin.patch(f"/api/v1/nodes/{OTHER}", {"metadata": {"labels": {"seen-by": None}}})


def test_pod_bound_token_is_limited_to_the_pods_node(agents, admin, wire):
    """Use a real pod token and the agent's own roles to check that the policy sees the node name."""
    pods = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/pods"
    spec = {"serviceAccountName": AGENT, "nodeName": OWN, "containers": [{"name": "c", "image": "local"}]}
    admin.create(pods, {"metadata": {"name": "agent"}, "spec": spec})
    bound = {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "agent"}}
    tokens = [admin.create(f"{ACCOUNT}/token", {"spec": spec})["status"]["token"] for spec in (bound, {})]
    pod_auth, unbound_auth = ({"Authorization": f"Bearer {token}"} for token in tokens)
    try:
        eventually(
            lambda: modify_node(wire, "merge", OWN, REQUEST, pod_auth)[0] == 200, 60, what="its roles are applied"
        )
        assert is_denied_by_policy(modify_node(wire, "merge", OTHER, REQUEST, pod_auth))
        assert is_denied_by_policy(modify_node(wire, "merge", OWN, REQUEST, unbound_auth))
        where = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/configmaps?fieldSelector=metadata.name=x"
        assert wire.send("GET", where, **pod_auth)[0] == 200
        event = {
            "metadata": {"name": "agent-event", "namespace": "default"},
            "involvedObject": {"apiVersion": "v1", "kind": "Node", "name": OWN},
        }
        assert wire.send("POST", "/api/v1/namespaces/default/events", json.dumps(event), **pod_auth)[0] == 201
    finally:
        admin.delete(f"{pods}/agent", {"gracePeriodSeconds": 0})


def test_older_kernels_overlay_matches_generated_manifests():
    printed = kubectl("kustomize", str(ROOT / "config" / "agent-older-kernels")).stdout
    wanted = agent_objects(InstallNamespaces(), older_kernels=True)
    key = lambda body: (body["kind"], body["metadata"].get("namespace", ""), body["metadata"]["name"])  # noqa: E731
    assert sorted(yaml.safe_load_all(printed), key=key) == sorted(wanted, key=key)
