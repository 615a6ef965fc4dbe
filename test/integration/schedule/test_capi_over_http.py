"""Test of the Cluster API backend with a full manager, threads and real time."""

from contextlib import closing
from dataclasses import replace
from datetime import timedelta

import pytest
from capi.backend_harness import capi_cluster_body, scheduled_machine_body
from harness.cluster import CRDS
from harness.manager import InProcessManager

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime import Client, MergePatch, NotFoundError, SystemClock, load_config
from homelab_autoscaler.schedule.backend.capi import backend as capi
from homelab_autoscaler.schedule.backend.capi import delete
from homelab_autoscaler.settings import Settings
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox.apimachinery import resources
from kube_sandbox.testing.quick import QUICK_CLUSTER

pytestmark = [pytest.mark.timeout(240), pytest.mark.exhaustive]


@pytest.fixture(autouse=True)
def fast_polling(monkeypatch):
    """Shorten the poll interval, because Machines are not watched and this test runs in real time."""
    for module in (capi, delete):
        monkeypatch.setattr(module, "POLL_INTERVAL", timedelta(seconds=0.5))


@pytest.fixture
def client(control_plane):
    made = Client(load_config(str(control_plane.kubeconfig)), SystemClock())
    yield made
    made.close()


def test_machine_follows_window_reclaim_and_deletion(control_plane, namespace, client):
    """Nodes are cluster-scoped, so the machine is named after the unique test namespace."""
    control_plane.install_crds(CRDS)
    capi = ClusterApi("v1beta2")

    def node(name):
        try:
            return client.get(CoreNode, name)
        except NotFoundError:
            return None

    def gone():
        return control_plane.client.request("GET", path).status == 404

    def ready_status():
        status = client.get(ScheduledMachine, namespace, namespace).status
        return any(entry.reason == "MachineReady" for entry in status.conditions) and status

    def wait_for_phase(phase):
        control_plane.eventually(
            lambda: client.get(ScheduledMachine, namespace, namespace).status.phase == phase, phase
        )

    def patch_schedule(**fields):
        client.patch(ScheduledMachine, namespace, namespace, MergePatch({"spec": {"schedule": fields}}))

    manager = InProcessManager(str(control_plane.kubeconfig), namespace, Settings(), cluster_api=True)
    with control_plane.run_cluster(replace(QUICK_CLUSTER, nodes=(), companions=(capi,))), closing(manager.start()):
        cluster = {"apiVersion": capi.kinds.cluster.api_version, "kind": "Cluster", **capi_cluster_body(capi.kinds)}
        control_plane.client.create(resources.path(capi.kinds.cluster, namespace), cluster)
        client.create_json(ScheduledMachine, scheduled_machine_body(namespace, capi.kinds.version), namespace)
        status = control_plane.eventually(ready_status, "the machine is ready")
        assert status.provider_id == node(namespace).spec.provider_id
        reclaim_request = {"metadata": {"annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"}}}
        client.patch(CoreNode, namespace, None, MergePatch(reclaim_request))
        wait_for_phase("Disabled")
        assert node(namespace) is None
        patch_schedule(enabled=True)
        control_plane.eventually(ready_status, "it has returned")
        patch_schedule(exceptions=[{"from": "2000-01-01", "to": "2200-01-01"}])
        wait_for_phase("Inactive")
        assert node(namespace) is None
        patch_schedule(exceptions=None)
        control_plane.eventually(ready_status, "the machine is ready in its next window")
        path = f"/apis/5spot.finos.org/v1beta1/namespaces/{namespace}/scheduledmachines/{namespace}"
        control_plane.client.delete(path)
        control_plane.eventually(gone, "gone")
        for plural in (
            "cluster.x-k8s.io/v1beta2/{}/machines",
            "infrastructure.cluster.x-k8s.io/v1beta2/{}/simulatedchassis",
        ):
            listed = control_plane.client.list("/apis/" + plural.format(f"namespaces/{namespace}"))
            assert listed["items"] == []
        assert node(namespace) is None
    assert manager.failure is None
