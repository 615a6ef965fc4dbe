"""A waiting pod races the operator for a new Node, with the real scheduler and node lifecycle controller."""

import os
import subprocess
from pathlib import Path

import pytest
from installed.secured import SecuredCluster
from kube_scheduler import running_scheduler
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import CoreNode, Pod
from kube_sandbox.cluster.simulators import SimulatorOptions

pytestmark = [pytest.mark.scheduler, pytest.mark.timeout(300)]

TAINT = {"key": "dedicated", "effect": "NoSchedule"}


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    no_simulators = SimulatorOptions(controllers=False, scheduler=False, host_node=False)
    monkeypatch.setattr("harness.cluster.SimulatorOptions", lambda **_: no_simulators)
    assets = Path(os.environ["KUBEBUILDER_ASSETS"])
    flags = ["--controllers=node-lifecycle-controller", "--leader-elect=false", "--secure-port=0"]
    with (
        SecuredCluster(tmp_path) as installed,
        running_scheduler(assets, installed.kubeconfig, tmp_path),
        subprocess.Popen([assets / "kube-controller-manager", f"--kubeconfig={installed.kubeconfig}", *flags]) as kcm,
    ):
        try:
            yield installed
        finally:
            kcm.kill()


def register(cluster, name):
    """Register a Node that is Ready at once. Return whether a waiting pod without the toleration lands on it."""
    client, pool = cluster.client, cluster.pool()
    pool.create_slot(name, name, nodeTaints=[TAINT])
    create_pending_pod(client, name, "default", nodeSelector={"name": name})
    create_pending_pod(client, f"{name}-tolerant", "default", nodeSelector={"name": name}, tolerations=[TAINT])
    pool.until("the pod waits", lambda: client.get(Pod, f"{name}-tolerant", "default").status.conditions)
    status = {"allocatable": CAPACITY | {"pods": "9"}, "conditions": [{"type": "Ready", "status": "True"}]}
    node = {"metadata": {"name": name, "labels": {"name": name}}, "status": status}
    cluster.kubelet(name).client.create_json(CoreNode, node, None)
    pool.until("the node accepts pods", lambda: client.get(Pod, f"{name}-tolerant", "default").spec.node_name)
    return bool(client.get(Pod, name, "default").spec.node_name)


def test_pod_cannot_land_before_the_taint_and_a_node_joins_without_the_operator(cluster):
    register(cluster, "without-operator")
    cluster.start_operator()
    assert [name for name in "abcd" if register(cluster, name)] == []
