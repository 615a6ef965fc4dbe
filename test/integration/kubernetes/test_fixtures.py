"""Tests of the control plane fixtures."""

from dataclasses import replace

import pytest

from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.kubelet.runtime import EXIT_CODE
from kube_sandbox.testing.quick import QUICK_CLUSTER

CONTAINER = {"name": "main", "image": "example.dev/none"}


def test_namespace_cleanup_removes_objects_with_finalizers(control_plane):
    with control_plane.namespace() as name:
        maps = f"/api/v1/namespaces/{name}/configmaps"
        control_plane.client.create(maps, {"metadata": {"name": "held", "finalizers": ["example.dev/nobody"]}})
        control_plane.client.create(
            f"/api/v1/namespaces/{name}/pods", {"metadata": {"name": "p"}, "spec": {"containers": [CONTAINER]}}
        )
    assert control_plane.client.request("GET", f"/api/v1/namespaces/{name}").status == 404
    assert control_plane.client.request("GET", f"{maps}/held").status == 404


@pytest.mark.exhaustive
def test_cluster_runs_deployments_and_jobs_and_removes_its_nodes(control_plane, namespace):
    client = control_plane.client
    labels = {"app": "web"}
    node_labels = {"made-for": namespace}  # Other tests may have left Nodes without a kubelet.
    template = {"metadata": {"labels": labels}, "spec": {"containers": [CONTAINER], "nodeSelector": node_labels}}
    spec = {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}
    deployments = f"/apis/apps/v1/namespaces/{namespace}/deployments"
    jobs = f"/apis/batch/v1/namespaces/{namespace}/jobs"
    job = {"restartPolicy": "Never", "containers": [CONTAINER], "nodeSelector": node_labels}
    broken = {"metadata": {"annotations": {EXIT_CODE: "1"}}, "spec": job}
    node = NodeSpec(f"node-of-{namespace}", labels=node_labels)
    with control_plane.run_cluster(replace(QUICK_CLUSTER, nodes=(node,))):
        client.create(deployments, {"metadata": {"name": "web"}, "spec": spec})
        client.create(jobs, {"metadata": {"name": "once"}, "spec": {"template": {"spec": job}}})
        client.create(jobs, {"metadata": {"name": "broken"}, "spec": {"backoffLimit": 0, "template": broken}})
        control_plane.eventually(
            lambda: client.get(f"{deployments}/web").get("status", {}).get("availableReplicas") == 2,
            "both pods are available",
        )
        control_plane.eventually(
            lambda: client.get(f"{jobs}/once").get("status", {}).get("succeeded"), "the Job succeeded"
        )
        control_plane.eventually(lambda: client.get(f"{jobs}/broken").get("status", {}).get("failed"), "one failed")
        pods = client.list(f"/api/v1/namespaces/{namespace}/pods")["items"]
        assert {pod["spec"]["nodeName"] for pod in pods} == {node.name}
    assert client.request("GET", f"/api/v1/nodes/{node.name}").status == 404


def test_eventually_reports_what_timed_out(control_plane):
    with pytest.raises(AssertionError, match=r"within 0 s: the moon is made of cheese"):
        control_plane.eventually(
            lambda: control_plane.client.get("/api/v1/nodes/moon"), "the moon is made of cheese", 0
        )
    with pytest.raises(ApiStatusError, match="forbidden"):
        control_plane.eventually(lambda: control_plane.api("nobody").get("/api/v1/nodes"), "nobody may look")


def test_install_crds_rejects_folder_without_crds(control_plane, tmp_path):
    with pytest.raises(ValueError, match=f"no CustomResourceDefinition in {tmp_path}"):
        control_plane.install_crds(tmp_path)
