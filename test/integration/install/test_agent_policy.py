"""The agent's install on any control plane: what a pod on somebody's workstation can do, and what it cannot.

Roles cannot say "its own node" and "three annotations"; a policy of the API server does. To see the policy alone, the
agent acts here with every right there is.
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
    """The install and two nodes; tests begin when the API server applies the policy."""
    kubeconfig = str(control_plane.kubeconfig)
    kubectl("apply", "-k", str(ROOT / "config" / "agent"), kubeconfig=kubeconfig)
    for name in (OWN, OTHER):
        admin.create("/api/v1/nodes", node(name))
    change = {"metadata": {"labels": {"a": "b"}}}
    eventually(lambda: acting(wire, "merge", OWN, change, dryRun="All")[0] == 403, 60, what="the policy is applied")
    yield
    for name in (OWN, OTHER):
        admin.delete(f"/api/v1/nodes/{name}")
    # Not the namespace: nobody empties it here.
    for body in agent_objects(InstallNamespaces()):
        if body["kind"].startswith("ValidatingAdmissionPolicy"):
            kubectl("delete", body["kind"].lower(), body["metadata"]["name"], kubeconfig=kubeconfig)


def headers(told=OWN):
    """The agent with a token of a pod on a node, or of none, and with all rights."""
    extra = {"Impersonate-Extra-authentication.kubernetes.io%2Fnode-name": told} if told else {}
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


def acting(wire, form, name, change, acting_as=None, subresource="", **query):
    """Change a node in one of the ways there are; status and answer."""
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


def refused_by_policy(answer):
    status, body = answer
    return (status, f"ValidatingAdmissionPolicy '{AGENT_POLICY_NAME}'" in body.get("message", "")) == (403, True)


@pytest.mark.requirement("RECLAIM-15")
@pytest.mark.parametrize("form", FORMS)
def test_an_agent_asks_for_its_own_machine(agents, admin, wire, form):
    status, answer = acting(wire, form, OWN, REQUEST)
    assert status == 200, answer
    kept = {key: value for key, value in answer["metadata"]["annotations"].items() if key not in AGENT_ANNOTATIONS}
    assert kept == {"kept": "yes"}
    admin.patch(f"/api/v1/nodes/{OWN}", {"metadata": {"annotations": dict.fromkeys(AGENT_ANNOTATIONS)}})


@pytest.mark.requirement("RECLAIM-15", "FIELD-180", "FIELD-187")
@pytest.mark.parametrize("form", FORMS)
def test_an_agent_asks_for_no_other_machine(agents, admin, wire, form):
    assert refused_by_policy(acting(wire, form, OTHER, REQUEST))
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
def test_an_agent_changes_nothing_else_of_its_node_even_beside_a_request(agents, wire, form, change):
    assert refused_by_policy(acting(wire, form, OWN, merged(REQUEST, change)))


def test_an_agent_takes_no_annotation_away_but_its_own(agents, wire):
    assert refused_by_policy(acting(wire, "merge", OWN, {"metadata": {"annotations": None}}))
    assert refused_by_policy(acting(wire, "merge", OWN, {"metadata": {"annotations": {"kept": None}}}))
    assert acting(wire, "merge", OWN, {"metadata": {"annotations": {AGENT_ANNOTATIONS[0]: None}}})[0] == 200


def test_an_agent_reports_no_status_and_makes_and_deletes_no_node(agents, wire):
    condition = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
    assert refused_by_policy(acting(wire, "strategic", OWN, condition, subresource="/status"))
    assert refused_by_policy(wire.send("DELETE", f"/api/v1/nodes/{OWN}", **headers()))
    assert refused_by_policy(wire.send("POST", "/api/v1/nodes", json.dumps(node("agent-new")), **headers()))
    assert refused_by_policy(acting(wire, "apply", "agent-new", REQUEST, headers("agent-new")))


def test_a_token_that_names_no_node_changes_none(agents, wire):
    assert refused_by_policy(acting(wire, "merge", OWN, REQUEST, headers(None)))


@pytest.mark.parametrize("name", ["person", f"{USER}-2"])
def test_nobody_else_is_concerned(agents, admin, wire, name):
    other = {**headers(), "Impersonate-User": name}
    change = {"metadata": {"labels": {"seen-by": "others"}}}
    assert acting(wire, "merge", OTHER, change, other)[0] == 200
    admin.patch(f"/api/v1/nodes/{OTHER}", {"metadata": {"labels": {"seen-by": None}}})


def test_the_token_of_an_agents_pod_is_one_for_its_node(agents, admin, wire):
    """Under its own roles: what the API server makes of a pod's token is what the policy goes by."""
    pods = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/pods"
    spec = {"serviceAccountName": AGENT, "nodeName": OWN, "containers": [{"name": "c", "image": "local"}]}
    admin.create(pods, {"metadata": {"name": "agent"}, "spec": spec})
    bound = {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "agent"}}
    tokens = [admin.create(f"{ACCOUNT}/token", {"spec": spec})["status"]["token"] for spec in (bound, {})]
    of_pod, of_nobody = ({"Authorization": f"Bearer {token}"} for token in tokens)
    try:
        eventually(lambda: acting(wire, "merge", OWN, REQUEST, of_pod)[0] == 200, 60, what="its roles are applied")
        assert refused_by_policy(acting(wire, "merge", OTHER, REQUEST, of_pod))
        assert refused_by_policy(acting(wire, "merge", OWN, REQUEST, of_nobody))
        where = f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/configmaps?fieldSelector=metadata.name=x"
        assert wire.send("GET", where, **of_pod)[0] == 200
        event = {
            "metadata": {"name": "agent-event", "namespace": "default"},
            "involvedObject": {"apiVersion": "v1", "kind": "Node", "name": OWN},
        }
        assert wire.send("POST", "/api/v1/namespaces/default/events", json.dumps(event), **of_pod)[0] == 201
    finally:
        admin.delete(f"{pods}/agent", {"gracePeriodSeconds": 0})


def test_the_variant_for_older_kernels_is_what_the_command_prints():
    printed = kubectl("kustomize", str(ROOT / "config" / "agent-older-kernels")).stdout
    wanted = agent_objects(InstallNamespaces(), older_kernels=True)
    key = lambda body: (body["kind"], body["metadata"].get("namespace", ""), body["metadata"]["name"])  # noqa: E731
    assert sorted(yaml.safe_load_all(printed), key=key) == sorted(wanted, key=key)
