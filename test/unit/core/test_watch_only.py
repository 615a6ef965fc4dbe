"""What a manager that only watches can write, asked of its client: no machine is in reach of it."""

import json

import pytest

from homelab_api.core import ConfigMap, CoreNode, Job, Pod, Secret
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.lifecycle.dry_run import enforce_dry_run
from homelab_autoscaler.runtime import Client, ClientConfig, ForbiddenError, JsonPatch, MergePatch, SystemClock
from homelab_autoscaler.runtime.client import Reply

ANSWER = {
    "metadata": {"name": "x", "namespace": "lab", "uid": "u"},
    "spec": {
        "kubernetesNodeName": "x",
        "startupPodSpec": {"image": "a"},
        "shutdownPodSpec": {"image": "a"},
        "slotRef": {"name": "x"},
        "call": "Manual",
        "group": "pool",
    },
    "items": [],
}


class Wire:
    """A transport that keeps what was sent, and gives the same answer to all: any kind finds its fields in it."""

    def __init__(self):
        self.sent = []

    def request(self, method, target, **_):
        self.sent.append((method, target.partition("?")[0]))
        return Reply(200, {}, json.dumps(ANSWER).encode())


@pytest.fixture
def wire():
    return Wire()


@pytest.fixture
def client(wire):
    made = Client(ClientConfig(host="http://nowhere"), SystemClock(), transport=wire)
    made.before_request(enforce_dry_run)
    return made


POD = Pod.from_json({"metadata": {"name": "x", "namespace": "lab", "uid": "u"}})
MACHINES = {
    "a Job is made": lambda client: client.create_json(Job, {"metadata": {"name": "x"}}, "lab"),
    "a Job is released": lambda client: client.patch(Job, "x", "lab", JsonPatch([])),
    "a Job is ended": lambda client: client.delete(Job, "x", "lab"),
    "a node is cordoned": lambda client: client.patch(CoreNode, "x", None, MergePatch({"spec": {}})),
    "a node says something": lambda client: client.patch(CoreNode, "x", None, MergePatch({}), subresource="status"),
    "a node object goes": lambda client: client.delete(CoreNode, "x"),
    "a pod is evicted": lambda client: client.evict(POD),
    "a pod is deleted": lambda client: client.delete(Pod, "x", "lab"),
    "an agent is told": lambda client: client.create(ConfigMap.from_json({"metadata": {"name": "x"}})),
}
OWN = {
    "a slot reports": lambda client: client.patch(Node, "x", "lab", MergePatch({}), subresource="status"),
    "a claim is made": lambda client: client.create_json(NodeClaim, {"metadata": {"name": "x"}}, "lab"),
    "a pool reports": lambda client: client.patch(Group, "x", "lab", MergePatch({}), subresource="status"),
    "its certificate": lambda client: client.patch(Secret, "x", "lab", MergePatch({})),
    "its pod is labelled": lambda client: client.patch(Pod, "x", "lab", MergePatch({})),
    "nodes are read": lambda client: client.list(CoreNode),
}


@pytest.mark.requirement("FREEZE-13")
@pytest.mark.parametrize("ask", MACHINES.values(), ids=MACHINES)
def test_what_touches_a_machine_is_never_sent(client, wire, ask):
    with pytest.raises(ForbiddenError, match=r"only watches \(--observe\)"):
        ask(client)
    assert wire.sent == []


@pytest.mark.parametrize("ask", OWN.values(), ids=OWN)
def test_reports_and_its_own_affairs_are_written(client, wire, ask):
    ask(client)
    assert len(wire.sent) == 1
