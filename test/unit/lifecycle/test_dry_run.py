"""In dry-run mode, the API client blocks every write that is not on its allowlist."""

import json

import pytest

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Job, Pod, Secret
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.lifecycle.dry_run import enforce_dry_run
from homelab_autoscaler.runtime import Client, ClientConfig, ForbiddenError, JsonPatch, MergePatch, SystemClock
from homelab_autoscaler.runtime.client import Reply

RESPONSE_BODY = {
    "metadata": {"name": "x", "namespace": "lab", "uid": "u"},
    "spec": {
        "kubernetesNodeName": "x",
        "startupPodSpec": {"image": "a"},
        "shutdownPodSpec": {"image": "a"},
        "slotRef": {"name": "x"},
        "request": {"call": "Manual", "group": "pool"},
    },
    "items": [],
}


class RecordingTransport:
    """A transport that records requests and always returns one body that is valid for every kind."""

    def __init__(self):
        self.sent = []

    def request(self, method, target, **_):
        self.sent.append((method, target.partition("?")[0]))
        return Reply(200, {}, json.dumps(RESPONSE_BODY).encode())


@pytest.fixture
def transport():
    return RecordingTransport()


@pytest.fixture
def client(transport):
    dry_run_client = Client(ClientConfig(host="http://nowhere"), SystemClock(), transport=transport)
    dry_run_client.before_request(enforce_dry_run)
    return dry_run_client


def patch(kind, body, subresource=None):
    return lambda client: client.patch(kind, "x", "lab", MergePatch(body), subresource=subresource)


POD = Pod.from_json({"metadata": {"name": "x", "namespace": "lab", "uid": "u"}})
BLOCKED_REQUESTS = {
    "a Job is created": lambda client: client.create_json(Job, {"metadata": {"name": "x"}}, "lab"),
    "a Job is unsuspended": lambda client: client.patch(Job, "x", "lab", JsonPatch([])),
    "a Job is deleted": lambda client: client.delete(Job, "x", "lab"),
    "a node is cordoned": lambda client: client.patch(CoreNode, "x", None, MergePatch({"spec": {}})),
    "Node status is patched": lambda client: client.patch(CoreNode, "x", None, MergePatch({}), subresource="status"),
    "a Node is deleted": lambda client: client.delete(CoreNode, "x"),
    "a pod is evicted": lambda client: client.evict(POD),
    "a pod is deleted": lambda client: client.delete(Pod, "x", "lab"),
    "a claim is created": lambda client: client.create_json(NodeClaim, {"metadata": {"name": "x"}}, "lab"),
    "a claim is deleted": lambda client: client.delete(NodeClaim, "x", "lab"),
    "a claim changes phase": patch(NodeClaim, {"status": {"phase": "failed", "conditions": []}}, "status"),
    "a claim's status is removed": patch(NodeClaim, {"status": None}, "status"),
    "a finalizer is removed": patch(NodeClaim, {"metadata": {"finalizers": None}}),
    "a slot is locked": patch(Node, {"metadata": {"annotations": {names.ANNOTATION_LOCK: "scale-up"}}}),
    "a slot gets a JSON patch": lambda client: client.patch(Node, "x", "lab", JsonPatch([])),
    "a pod's image is changed": patch(Pod, {"spec": {"containers": []}}),
    "a pod gets another label": patch(Pod, {"metadata": {"labels": {names.LABEL_LEADER: "true", "app": None}}}),
    "a Secret is deleted": lambda client: client.delete(Secret, "x", "lab"),
    "agent config is created": lambda client: client.create(ConfigMap.from_json({"metadata": {"name": "x"}})),
}
ALLOWED_REQUESTS = {
    "slot status is patched": lambda client: client.patch(Node, "x", "lab", MergePatch({}), subresource="status"),
    "a deadline is paused": patch(NodeClaim, {"metadata": {"resourceVersion": "1"}, "spec": {"deadlineAt": None}}),
    "pool status is patched": lambda client: client.patch(Group, "x", "lab", MergePatch({}), subresource="status"),
    "the certificate Secret is patched": lambda client: client.patch(Secret, "x", "lab", MergePatch({})),
    "its pod is labelled": patch(Pod, {"metadata": {"labels": {names.LABEL_LEADER: "true"}}}),
    "nodes are read": lambda client: client.list(CoreNode),
}


@pytest.mark.parametrize("send", BLOCKED_REQUESTS.values(), ids=BLOCKED_REQUESTS)
def test_request_that_affects_machine_is_not_sent(client, transport, send):
    with pytest.raises(ForbiddenError, match="in dry-run mode"):
        send(client)
    assert transport.sent == []


@pytest.mark.parametrize("send", ALLOWED_REQUESTS.values(), ids=ALLOWED_REQUESTS)
def test_reads_status_writes_and_housekeeping_are_sent(client, transport, send):
    send(client)
    assert len(transport.sent) == 1
