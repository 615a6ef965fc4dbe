"""Objects that the API server stores although they are huge, deeply nested or not valid UTF-8."""

import copy
import re
from types import SimpleNamespace

import orjson
import pytest
from installed.claims import claim_body
from upstream import homelab

import kube_sandbox.client
from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.minimal_client import MinimalClient, load_server_config
from homelab_autoscaler.runtime import ApiError, MergePatch, get_or_none
from homelab_autoscaler.runtime.recorder import CoreEvent

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

DEEP = b'{"f:\xff":' + b'{"f:a":' * 1100 + b"{}" + b"}" * 1101
"""Nested more deeply than orjson and the json module allow, with a key that is not UTF-8."""
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
PODS = "/api/v1/namespaces/default/pods"
CLAIMS = "/apis/infra.homecluster.dev/v2alpha1/namespaces/homelab-pools/nodeclaims"


@pytest.fixture(scope="module", autouse=True)
def _hide_junk_from_simulators():
    """Let the simulated kubelets and controllers read the objects of these tests, as the real ones can."""

    def loads(text):
        text = re.sub(rb'(?:\{"f:a":){1100}\{\}\}{1100}', b"{}", text)
        return orjson.loads(text.decode(errors="replace"))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(kube_sandbox.client, "orjson", SimpleNamespace(**{**vars(orjson), "loads": loads}))
        yield


def write_with_deep_fields(client, method, path, body):
    entry = {"manager": "junk", "operation": "Update", "apiVersion": body["apiVersion"], "fieldsType": "FieldsV1"}
    metadata = {**body.get("metadata", {}), "managedFields": [{**entry, "fieldsV1": "<deep>"}]}
    text = orjson.dumps({**body, "metadata": metadata}).replace(b'"<deep>"', DEEP)
    content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
    reply = client.transport.request(method, path, body=text, content_type=content_type)
    assert reply.status < 300, reply.body[:1000]
    assert b'{"f:a":' * 1100 in reply.body


def create_hostile_pods(cluster, node):
    rules = [{"apiGroups": [""], "resources": ["pods"], "verbs": ["create"]}]
    tenant = cluster.actor("junk-tenant", rules=rules, namespace="default")
    for name, size in (("deep", 0), ("large", 400_000)):  # The API server sends six bytes for each "<".
        container = {"name": "c", "image": "work", "args": ["<" * size]}
        spec = {"nodeName": node, "terminationGracePeriodSeconds": 1, "containers": [container]}
        body = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"{name}-{node}"}, "spec": spec}
        write_with_deep_fields(tenant.client, "POST", PODS, body)


def pods_on(cluster, node):
    return [pod.name for pod in cluster.client.list(Pod, "default", field_selector=f"spec.nodeName={node}").items]


def unreadable_events(cluster, namespace, name):
    events = cluster.client.list(CoreEvent, namespace, field_selector=f"involvedObject.name={name}").items
    return [event for event in events if event.reason == "UnreadableObject"]


def boot(cluster, pool, name):
    """Return the slot, the node name and the claim of a new running machine."""
    slot = cluster.add_machine(pool, name)
    pool.until("the slot has a phase", lambda: pool.slot(slot).status.phase)
    claim = pool.create_manual_claim(slot, name)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    return slot, f"node-{slot}", claim


@pytest.mark.slow
@pytest.mark.usefixtures("webhook_down")
def test_operator_starts_and_drains_with_deep_claim_node_and_pods(cluster, pool):
    slot = cluster.add_machine(pool, "deep", on=True)
    node = f"node-{slot}"
    pool.until("the node is ready", lambda: pool.is_node_ready(node))
    write_with_deep_fields(cluster.client, "POST", CLAIMS, claim_body("deep", slot))
    write_with_deep_fields(cluster.kubelet(node).client, "PATCH", f"/api/v1/nodes/{node}", {"apiVersion": "v1"})
    create_hostile_pods(cluster, node)
    agent = MinimalClient(load_server_config(cluster.kubeconfig))
    assert agent.get(f"/api/v1/nodes/{node}")["metadata"]["name"] == node
    agent.close()

    cluster.start_operator()
    claim = cluster.client.get(NodeClaim, "deep", pool.namespace)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    assert len(pods_on(cluster, node)) == 2
    pool.delete_claim(claim)

    pool.until("the claim is gone", lambda: pool.phase(claim) == "gone")
    assert cluster.commands(slot)[-1:] == ["off"]
    assert pods_on(cluster, node) == []


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_reclaim_ejects_hostile_pods(cluster, pool):
    slot, node, _ = boot(cluster, pool, "ejected")
    create_hostile_pods(cluster, node)
    pool.reclaim(slot)
    pool.until("the pods are gone", lambda: not pods_on(cluster, node))
    assert cluster.commands(slot) == ["on"]


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_reclaim_ejects_pods_from_a_node_that_its_kubelet_made_unreadable(cluster, pool):
    slot, node, _ = boot(cluster, pool, "bloated")
    tenant = cluster.tenant("bloated")
    pod = cluster.run_pod(tenant, node, "work", tolerations=[{"operator": "Exists"}])
    junk = {f"{'a' * 240}.example/{number}": "b" * 63 for number in range(1500)}
    cluster.kubelet(node).api.patch(f"/api/v1/nodes/{node}", {"metadata": {"labels": junk}})
    pool.until("the node is reported", lambda: unreadable_events(cluster, "default", node))
    pool.reclaim(slot)
    pool.until("the pod is gone", lambda: tenant.api.request("GET", pod).status == 404)
    pool.until("the node is cordoned", lambda: pool.node(node).spec.unschedulable)
    assert cluster.commands(slot) == ["on"]
    cluster.kubelet(node).api.patch(f"/api/v1/nodes/{node}", {"metadata": {"labels": dict.fromkeys(junk)}})


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_unreadable_claim_is_reported_once_and_can_be_deleted(cluster, pool):
    slot, _, claim = boot(cluster, pool, "unreadable")
    ours = cluster.client.get(NodeClaim, claim.name, pool.namespace).metadata.finalizers
    junk = [f"a.example/{number}" for number in range(2000)]
    cluster.client.patch(NodeClaim, claim.name, pool.namespace, MergePatch({"metadata": {"finalizers": junk + ours}}))
    pool.until("the claim is reported", lambda: unreadable_events(cluster, pool.namespace, claim.name))
    assert cluster.commands(slot) == ["on"]

    pool.delete_claim(claim)
    path = f"{CLAIMS}/{claim.name}"
    pool.until("our finalizer is gone", lambda: ours[0] not in cluster.plane.client.get(path)["metadata"]["finalizers"])
    assert cluster.commands(slot) == ["on", "off"]
    [event] = unreadable_events(cluster, pool.namespace, claim.name)
    assert (event.count, "metadata.finalizers" in event.message) == (1, True)
    cluster.plane.client.patch(path, {"metadata": {"finalizers": None}})


@pytest.mark.usefixtures("operator")
def test_machine_stays_on_while_its_node_is_unreadable(cluster, pool):
    slot, node, claim = boot(cluster, pool, "unreadable-node")
    kubelet, path = cluster.kubelet(node).api, f"/api/v1/nodes/{node}"
    keys = [f"{'.'.join(['a' * 60] * 4)}/{number}" for number in range(1900)]
    kubelet.patch(path, {"metadata": {"labels": dict.fromkeys(keys, "")}})
    pool.until("the node is reported", lambda: unreadable_events(cluster, "default", node))

    pool.delete_claim(claim)
    pool.until(
        "the slot names the node",
        lambda: any(f"Node {node}, metadata.labels" in entry.message for entry in pool.slot(slot).status.conditions),
    )
    pool.settle()
    assert cluster.commands(slot) == ["on"]

    kubelet.patch(path, {"metadata": {"labels": dict.fromkeys(keys)}})
    pool.until("the claim is gone", lambda: pool.phase(claim) == "gone")
    assert cluster.commands(slot) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_claim_that_lost_a_required_field_is_reported_and_can_be_deleted(cluster, pool):
    slot = cluster.add_machine(pool, "partial")
    pool.until("the slot has a phase", lambda: pool.slot(slot).status.phase)
    writer = cluster.actor("partial-writer", "homelab-autoscaler-operator")
    claim = writer.client.create_json(NodeClaim, homelab.claim(slot, deadlineAt=None), pool.namespace)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")

    api, crd = cluster.plane.client, f"{CRDS}/{NodeClaim.resource.group_resource}"
    versions = api.get(crd)["spec"]["versions"]
    relaxed = copy.deepcopy(versions)
    relaxed[0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["required"].remove("request")
    api.patch(crd, {"spec": {"versions": relaxed}})
    removal = {"body": {"spec": {"request": None}}, "content_type": "application/merge-patch+json"}
    try:
        pool.until("it is removed", lambda: api.request("PATCH", f"{CLAIMS}/{claim.name}", **removal).status == 200)
    finally:
        api.patch(crd, {"spec": {"versions": versions}})

    pool.until("the slot is blocked", lambda: pool.slot(slot).status.display_status == "Problem")
    pool.until("the claim has an event", lambda: unreadable_events(cluster, pool.namespace, claim.name))
    (event,) = unreadable_events(cluster, pool.namespace, claim.name)
    assert "spec.request: this required field is missing. Correct the field" in event.message
    assert cluster.commands(slot) == ["on"]

    writer.client.delete(NodeClaim, claim.name, pool.namespace)
    pool.until("the claim is gone", lambda: pool.phase(claim) == "gone")
    assert cluster.commands(slot) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.usefixtures("webhook_down")
def test_stored_slot_with_an_invalid_address_can_be_reconciled_corrected_and_deleted(cluster, pool):
    def spec(name, address):
        return {"kubernetesNodeName": name, "power": {"redfish": {"address": address, "secretName": "bmc"}}}

    def set_address(address):
        cluster.client.patch(Node, "corrected", pool.namespace, MergePatch({"spec": spec("corrected", address)}))

    addresses = {"corrected": "http://::1", "deleted": "http://127.0.0.1:99999"}
    for name, address in addresses.items():
        metadata = {"name": name, "labels": {names.LABEL_GROUP: "pool"}}
        cluster.client.create_json(Node, {"metadata": metadata, "spec": spec(name, address)}, pool.namespace)
    cluster.start_operator()
    pool.until(
        "the slots are patched",
        lambda: all(s.metadata.annotations and s.status.phase for s in map(pool.slot, addresses)),
    )

    with pytest.raises(ApiError, match=r"spec\.power\.redfish\.address.*in brackets"):
        set_address("http://::1:80")
    set_address("http://[::1]:1")
    for name in addresses:
        cluster.client.delete(Node, name, pool.namespace)
    pool.until(
        "the slots are gone",
        lambda: not any(get_or_none(cluster.client, Node, name, pool.namespace) for name in addresses),
    )
