"""The `reclaim` and `return` commands for a Cluster API machine."""

import json

import pytest

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]

RECLAIM_DISABLED = "5spot.finos.org/reclaim-disabled"


def schedule(name, **spec):
    return {
        "apiVersion": "5spot.finos.org/v1beta1",
        "kind": "ScheduledMachine",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"schedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}, **spec},
    }


def test_cluster_api_machine_is_reclaimed_through_node_annotation(bare_sandbox):
    lab = bare_sandbox
    lab.declare_pool(machines=1)
    cluster_api_spec = {
        "clusterName": "lab",
        "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "KubeadmConfig", "spec": {}},
        "infrastructureSpec": {
            "apiVersion": "infrastructure.cluster.x-k8s.io/v1beta1",
            "kind": "DockerMachine",
            "spec": {},
        },
    }
    lab.apply(schedule("web", **cluster_api_spec))
    without_node = lab.cli("reclaim", "sm/web", "--yes", check=False)
    assert without_node.returncode == 1
    assert "cannot reclaim sm/web: its machine is not in the cluster" in without_node.stderr

    lab.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "web-1"}})
    uid = lab.get("node", "web-1")["metadata"]["uid"]
    node_ref_patch = {"status": {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "web-1", "uid": uid}}}
    lab.kubectl(
        "patch", "scheduledmachine", "web", "--subresource=status", "--type=merge", "-p", json.dumps(node_ref_patch)
    )
    assert "the reclaim of web is stored" in lab.cli("reclaim", "sm/web", "-y", "-r", "a visit").stdout
    annotations = lab.get("node", "web-1")["metadata"]["annotations"]
    assert annotations["5spot.finos.org/reclaim-requested"] == "true"
    assert annotations["5spot.finos.org/reclaim-reason"] == "a visit"

    not_reclaimed = lab.cli("return", "sm/web", check=False)
    assert "cannot return sm/web: it is not reclaimed" in not_reclaimed.stderr
    annotations = {RECLAIM_DISABLED: "x", f"{RECLAIM_DISABLED}-field": "spec.schedule.enabled"}
    disable_patch = {"metadata": {"annotations": annotations}, "spec": {"schedule": {"enabled": False}}}
    lab.kubectl("patch", "scheduledmachine", "web", "--type=merge", "-p", json.dumps(disable_patch))
    assert 'schedule "web" enabled' in lab.cli("return", "sm/web").stdout
    web = lab.get("scheduledmachine", "web")
    assert web["spec"]["schedule"]["enabled"] is True
    assert RECLAIM_DISABLED not in web["metadata"].get("annotations", {})
