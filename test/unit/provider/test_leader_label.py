import pytest
from memory_store import Fault

from homelab_api.core import Pod
from homelab_api.meta import ObjectMeta
from homelab_api.names import LABEL_LEADER
from homelab_autoscaler.provider.leader import LeaderLabel
from homelab_autoscaler.runtime.errors import ForbiddenError

SYSTEM = "homelab-autoscaler-system"


@pytest.fixture
def pods(store):
    for name in ("a", "b"):
        store.put(Pod(metadata=ObjectMeta(name=name, namespace=SYSTEM, labels={"app": "manager"})))
    return store


def leaders(store):
    return [pod.name for pod in store.all(Pod) if pod.metadata.labels.get(LABEL_LEADER) == "true"]


def test_only_the_leader_pod_has_the_label(pods):
    LeaderLabel(pods, "a", SYSTEM).acquire()
    assert leaders(pods) == ["a"]
    LeaderLabel(pods, "b", SYSTEM).acquire()
    assert leaders(pods) == ["b"]


def test_other_labels_are_preserved(pods):
    label = LeaderLabel(pods, "a", SYSTEM)
    label.acquire()
    label.clear()
    assert pods.get(Pod, "a", SYSTEM).metadata.labels == {"app": "manager"}


def test_nothing_is_written_outside_a_pod(pods, monkeypatch):
    monkeypatch.delenv("POD_NAME", raising=False)
    label = LeaderLabel.from_environment(pods)
    label.acquire()
    label.clear()
    assert pods.writes == []


def test_pod_is_taken_from_the_environment(pods, monkeypatch):
    monkeypatch.setenv("POD_NAME", "b")
    monkeypatch.setenv("POD_NAMESPACE", SYSTEM)
    LeaderLabel.from_environment(pods).acquire()
    assert leaders(pods) == ["b"]


@pytest.mark.parametrize("verb", ["patch", "list"])
def test_missing_permission_does_not_raise(pods, verb):
    pods.faults.append(Fault(ForbiddenError("no", status=403), verb=verb))
    LeaderLabel(pods, "a", SYSTEM).acquire()
    assert leaders(pods) in ([], ["a"])
