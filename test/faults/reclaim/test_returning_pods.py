"""A reclaim stops deleting the pods of a workload that the cordon does not keep away. Runs on virtual time."""

import pytest
from capi.cluster import CapiCluster
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE, run_sync

from homelab_api.conditions import find_condition
from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import NodeReclaim
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults

TOLERATES_ALL = {"tolerations": [{"operator": "Exists"}]}
ON_MACHINE = {"nodeSelector": {"kubernetes.io/hostname": "node-m"}}


def deploy(cluster, replicas=1, **spec):
    labels = {"app": "proxy"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "app"}], **spec}}
    body = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    cluster.client.create_json(Deployment, {"metadata": {"name": "proxy"}, "spec": body}, NAMESPACE)
    cluster.run(5)


def running(cluster):
    return sorted(pod.name for pod in cluster.pods() if pod.name.startswith("proxy") and not pod.deleting)


def reclaim(cluster):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)


def pods_gone(cluster):
    return find_condition(cluster.get(NodeReclaim, "m").status.conditions, "PodsGone")


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "restarts"), [(1, False), (3, True)])
def test_reclaim_deletes_a_workload_three_times_and_then_names_its_pod(cluster, replicas, restarts):
    cluster.add_machine(boot_seconds=2)
    cluster.claim_and_wait_until_ready()
    deploy(cluster, replicas, **TOLERATES_ALL, **ON_MACHINE)
    reclaim(cluster)
    for seconds in (0.1, 0.5, 1, 40, 40, 300):
        cluster.run(seconds)
        if restarts:
            cluster.restart()

    created = {write.name for write in cluster.writes() if write.resource == "pods" and write.name.startswith("proxy")}
    assert len(created) == 4 * replicas
    assert (pods_gone(cluster).reason, cluster.reasons("m").count("PodsCameBack")) == ("PodsCameBack", 1)
    explained = run_cli(cluster, "explain m")
    assert f"lab/{running(cluster)[0]}: it came back to the cordoned node because of its toleration" in explained
    assert "Remove that setting" in explained
    assert (cluster.commands(), cluster.slot().status.display_status) == (["on"], "Reclaimed")

    cluster.client.delete(Deployment, "proxy", NAMESPACE)
    cluster.until("the report ends", lambda: pods_gone(cluster).status == "True", within=120)


@pytest.mark.exhaustive
def test_failed_deletions_do_not_count_towards_the_limit(cluster):
    cluster.add_machine(boot_seconds=2)
    cluster.claim_and_wait_until_ready()
    reclaim(cluster)
    cluster.run(5)
    cluster.intercept_requests(lambda method, target: (503, b"{}") if "/pods/proxy" in target else None)
    deploy(cluster, **TOLERATES_ALL, **ON_MACHINE)
    first = running(cluster)
    cluster.run(150)
    assert (running(cluster), pods_gone(cluster).status) == (first, "True")
    cluster.intercept_requests(lambda *_: None)
    cluster.until("the pod is deleted", lambda: running(cluster) != first, within=40)


@pytest.mark.exhaustive
@pytest.mark.parametrize("spec", [TOLERATES_ALL, {}], ids=["toleration", "nodeName"])
@pytest.mark.parametrize("removal", ["reclaim", "kill switch", "drain"])
def test_slow_removal_of_a_cluster_api_machine_stops_deleting_replacements(removal, spec):
    with CapiCluster() as cluster:
        cluster.start()
        cluster.start_machine(keep_nodes=True)
        deploy(cluster, nodeName="web", **spec)
        original = running(cluster)
        machine = resources.path(cluster.kinds.machine, NAMESPACE, "web")
        finalizers = [*cluster.raw(cluster.kinds.machine.group, "machines", "web")["metadata"]["finalizers"], "test/x"]
        run_sync(cluster.plane.server.local().patch(machine, {"metadata": {"finalizers": finalizers}}))
        if removal == "reclaim":
            cluster.request_reclaim()
        else:
            cluster.apply_schedule("web", killSwitch=removal == "kill switch", schedule={"enabled": False})
        cluster.run(60)
        replacement = running(cluster)
        cluster.restart()
        cluster.run(120)
        assert original != replacement == running(cluster)
        if removal != "kill switch":
            assert f"lab/{replacement[0]}: it came back" in cluster.scheduled_machine("web").status.message
