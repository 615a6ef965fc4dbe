"""Pods that try to outlast a reclaim or to stall a drain. Runs on virtual time."""

import pytest

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime.client import client as client_module

pytestmark = pytest.mark.faults


def create_pod(cluster, name, **metadata):
    spec = {"nodeName": "node-m", "containers": [{"name": "c", "image": "app"}]}
    spec["tolerations"] = [{"operator": "Exists"}]
    cluster.client.create_json(Pod, {"metadata": {"name": name, **metadata}, "spec": spec}, "lab")


def reclaim(cluster):
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m").status.phase == "Held", within=60)


def names_on_node(cluster):
    return [pod.name for pod in cluster.pods() if pod.spec.node_name == "node-m"]


@pytest.fixture
def claim(cluster):
    cluster.add_machine()
    return cluster.claim_and_wait_until_ready()


@pytest.fixture
def one_pod_per_list(cluster, monkeypatch):
    """Make each pod as expensive as a huge one: a reconcile fails if it reads several pages."""
    monkeypatch.setattr(client_module, "PAGE_SIZE", 1)
    monkeypatch.setattr(client_module, "_MAX_BOUNDED_LIST_BYTES", 1, raising=False)
    last_read_at = []

    def respond(method, target):
        if method != "GET" or "spec.nodeName" not in target:
            return None
        last_read_at.append(cluster.seconds)
        return (504, b"{}") if last_read_at[-4:] == [cluster.seconds] * 4 and "continue" in target else None

    cluster.intercept_requests(respond)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("claim")
def test_new_pod_that_tolerates_all_taints_is_deleted_from_a_reclaimed_machine(cluster):
    reclaim(cluster)
    cluster.run(20)
    create_pod(cluster, "late")
    cluster.until("the pod is gone", lambda: not names_on_node(cluster), within=35)


@pytest.mark.usefixtures("claim", "one_pod_per_list")
def test_reclaim_reaches_pods_behind_more_spared_pods_than_one_list_can_read(cluster):
    for name in ("a", "b", "c", "d"):
        create_pod(cluster, name, annotations={names.ANNOTATION_MIRROR_POD: "fake"})
    create_pod(cluster, "work")
    reclaim(cluster)
    assert names_on_node(cluster) == ["a", "b", "c", "d"]


@pytest.mark.exhaustive
@pytest.mark.usefixtures("one_pod_per_list")
def test_drain_evicts_pods_in_parts_and_powers_off_only_after_a_complete_list(cluster, claim):
    for name in ("a", "b", "c", "d"):
        cluster.create_pod(name)
    create_pod(cluster, "mirror", annotations={names.ANNOTATION_MIRROR_POD: "fake"})
    cluster.create_pod("protected")
    cluster.create_pdb("never", {"app": "protected"})
    cluster.delete_claim(claim)
    cluster.until("evicted", lambda: names_on_node(cluster) == ["mirror", "protected"], within=300)
    cluster.run(60)
    assert cluster.commands() == ["on"]
    assert "too large or too many" in cluster.condition(cluster.slot(), "DrainBlocked").message

    cluster.client.delete(Pod, "protected", "lab")
    cluster.until("powered off", lambda: cluster.commands() == ["on", "off"], within=300)
