"""How the operator works with Cluster API's drain, hooks, pause, health checks and validation."""

import orjson
import pytest
from capi.backend_harness import capi_cluster_body
from capi.cluster import CapiCluster
from capi.workload import WorkloadCapiCluster
from harness.pool import PodDisruptionBudget
from virtual.cluster import run_sync
from virtual.pending_pods import create_pod_with_empty_dir

from homelab_api import names
from homelab_api.core import CoreNode, Pod, VolumeAttachment
from homelab_api.core.apps import Deployment
from homelab_api.fivespot.v1beta1 import ANNOTATION_ABANDON, ScheduledMachine
from homelab_autoscaler.doctor import pool as checks
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults

HOOK = "pre-drain.delete.hook.machine.cluster.x-k8s.io/backup"
both_versions = pytest.mark.parametrize("cluster", ["v1beta2", "v1beta1"], indirect=True)
both_drains = pytest.mark.parametrize("keep_nodes", [False, True], ids=["cluster-api-drains", "operator-drains"])


@pytest.fixture
def cluster(request):
    with CapiCluster(getattr(request, "param", "v1beta2")) as running:
        running.start()
        yield running


def edit(cluster, **spec):
    cluster.client.patch(ScheduledMachine, "web", "lab", MergePatch({"spec": spec}))


def patch(cluster, kind, body, name="web", sub=None):
    run_sync(cluster.plane.server.local().patch(resources.path(kind, "lab", name, sub), body))


def pause(cluster, *, paused=True):
    patch(cluster, cluster.kinds.cluster, {"spec": {"paused": paused}}, "home")


def metadata(cluster, kind):
    return cluster.raw(kind.group, kind.plural, "web")["metadata"]


def is_kept(cluster, kind):
    return kind in cluster.capi_objects() and "deletionTimestamp" not in metadata(cluster, kind)


def status(cluster):
    return cluster.scheduled_machine("web").status


def pods(cluster):
    return sorted(pod.name for pod in cluster.client.list(Pod, "lab").items if not pod.deleting)


def doctor(cluster):
    state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget(("lab",)))
    return [(entry.status.name, entry.message.partition(":")[0]) for entry in checks.check_schedules(state)]


def wait_until_removed(cluster):
    cluster.until("the Cluster API objects are gone", lambda: not cluster.capi_objects(), within=90)


def create_protected_pod(cluster):
    cluster.create_pod("work", "web")
    cluster.create_pdb("never", {"app": "work"})
    cluster.run(5)


def attach_volume(cluster):
    spec = {"attacher": "csi.example.com", "nodeName": "web", "source": {"persistentVolumeName": "data"}}
    cluster.node_client.create_json(VolumeAttachment, {"metadata": {"name": "data"}, "spec": spec}, None)


def error(code, reason, message=""):
    return code, orjson.dumps({"kind": "Status", "reason": reason, "message": message, "code": code})


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("blocker", "keep_nodes", "cluster"),
    [
        ("lab/work", False, "v1beta2"),
        ("data", False, "v1beta1"),
        ("lab/work", True, "v1beta1"),
        ("data", True, "v1beta2"),
    ],
    indirect=["cluster"],
)
def test_volume_or_budget_keeps_the_machine_beyond_all_timeouts(cluster, keep_nodes, blocker):
    cluster.start_machine(keep_nodes=keep_nodes, nodeDrainTimeout="10s")
    timeouts = {"nodeDrainTimeout": "1s", "nodeVolumeDetachTimeout": "1s"}
    spec = timeouts if cluster.kinds.is_v1beta1 else {"deletion": {f"{name}Seconds": 1 for name in timeouts}}
    patch(cluster, cluster.kinds.machine, {"spec": spec})
    (attach_volume if blocker == "data" else create_protected_pod)(cluster)
    edit(cluster, enabled=False)
    cluster.run(30)
    cluster.restart()
    cluster.run(600)
    assert is_kept(cluster, cluster.kinds.chassis)
    assert blocker in status(cluster).message
    assert doctor(cluster) == [("WARN", "DrainTimedOut")]
    cluster.client.delete(*((VolumeAttachment, "data") if blocker == "data" else (PodDisruptionBudget, "never", "lab")))
    wait_until_removed(cluster)


@pytest.mark.exhaustive
def test_pod_with_data_in_an_empty_dir_keeps_the_machine(cluster):
    cluster.start_machine()
    create_pod_with_empty_dir(cluster.client, "grafana", "web")
    cluster.run(5)
    edit(cluster, enabled=False)
    cluster.run(120)
    assert (is_kept(cluster, cluster.kinds.machine), pods(cluster)) == (True, ["grafana"])
    assert 'emptyDir volume "storage". Fix:' in status(cluster).message
    edit(cluster, enabled=True)
    cluster.run(30)
    assert not cluster.get(CoreNode, "web", None).spec.unschedulable
    cluster.annotate(cluster.get(Pod, "grafana"), {names.ANNOTATION_SAFE_TO_EVICT: "true"})
    edit(cluster, enabled=False)
    wait_until_removed(cluster)


@pytest.mark.exhaustive
def test_canceled_kill_switch_does_not_make_a_later_removal_skip_volumes(cluster):
    cluster.start_machine()
    attach_volume(cluster)
    cluster.intercept_requests(lambda method, _: error(403, "Forbidden") if method == "DELETE" else None)
    edit(cluster, killSwitch=True)
    cluster.run(5)
    edit(cluster, killSwitch=False, enabled=False)
    cluster.intercept_requests(lambda *_: None)
    cluster.run(70)
    assert is_kept(cluster, cluster.kinds.chassis)


@pytest.mark.slow
def test_operator_keeps_the_machine_while_it_may_not_list_volumes(cluster):
    cluster.start_machine(keep_nodes=True)
    cluster.intercept_requests(lambda _, target: error(403, "Forbidden") if "volumeattachments" in target else None)
    edit(cluster, enabled=False)
    cluster.run(30)
    assert is_kept(cluster, cluster.kinds.chassis)
    assert "config/workload-cluster" in status(cluster).message


def delete_and_abandon(cluster):
    scheduled = cluster.scheduled_machine("web")
    cluster.annotate(scheduled, {ANNOTATION_ABANDON: scheduled.uid})
    cluster.client.delete(ScheduledMachine, "web", "lab")
    cluster.until("abandoned", lambda: cluster.scheduled_machine("web") is None, within=10)


@pytest.mark.matrix
@both_drains
def test_machine_of_an_abandoned_schedule_keeps_its_pods_and_can_be_deleted(cluster, keep_nodes):
    cluster.start_machine(keep_nodes=keep_nodes)
    create_protected_pod(cluster)
    edit(cluster, enabled=False, gracefulShutdownTimeout="1h")
    cluster.run(5)
    delete_and_abandon(cluster)
    cluster.run(30)
    assert is_kept(cluster, cluster.kinds.chassis)
    cluster.client.delete(Pod, "work", "lab")
    run_sync(cluster.plane.server.local().delete(resources.path(cluster.kinds.machine, "lab", "web")))
    wait_until_removed(cluster)


@pytest.mark.matrix
@pytest.mark.parametrize("seconds", [10, 630])
def test_cluster_api_finishes_a_deletion_that_was_abandoned_before_its_drain(cluster, seconds):
    cluster.start_machine(machineTemplate={"annotations": {HOOK: ""}})
    edit(cluster, enabled=False)
    cluster.run(seconds)
    delete_and_abandon(cluster)
    patch(cluster, cluster.kinds.machine, {"metadata": {"annotations": {HOOK: None}}})
    wait_until_removed(cluster)


@pytest.mark.slow
def test_abandon_keeps_the_hook_if_cluster_api_skipped_the_drain_despite_a_control_plane(cluster):
    cluster.start_machine(keep_nodes=True)
    create_protected_pod(cluster)
    edit(cluster, enabled=False)
    cluster.run(30)
    patch(cluster, cluster.kinds.cluster, {"spec": capi_cluster_body(cluster.kinds)["spec"] | {"paused": True}}, "home")
    delete_and_abandon(cluster)
    assert any(key.startswith("pre-terminate") for key in metadata(cluster, cluster.kinds.machine)["annotations"])


@pytest.mark.slow
def test_denied_cordon_keeps_the_machine_only_while_it_has_pods(cluster):
    cluster.start_machine(keep_nodes=True, nodeDrainTimeout="10s")
    cluster.create_pod("work", "web")
    cluster.intercept_requests(
        lambda method, target: error(403, "Forbidden") if method == "PATCH" and "/v1/nodes/" in target else None
    )
    edit(cluster, enabled=False)
    cluster.run(30)
    assert pods(cluster) == ["work"]
    assert "cordon failed" in status(cluster).message
    cluster.client.delete(Pod, "work", "lab")
    wait_until_removed(cluster)


@pytest.mark.matrix
@both_drains
def test_drain_follows_hooks_and_labels(cluster, keep_nodes):
    cluster.start_machine(keep_nodes=keep_nodes, machineTemplate={"annotations": {HOOK: ""}})
    for name in ("other", "skip", "wait-completed"):
        cluster.create_pod(name, "web")
        patch(cluster, resources.PODS, {"metadata": {"labels": {"cluster.x-k8s.io/drain": name}}}, name)
    edit(cluster, enabled=False)
    cluster.run(30)
    assert pods(cluster) == ["other", "skip", "wait-completed"]
    assert HOOK in status(cluster).message
    patch(cluster, cluster.kinds.machine, {"metadata": {"annotations": {HOOK: None}}})
    cluster.run(60)
    assert pods(cluster) == ["skip", "wait-completed"]
    assert is_kept(cluster, cluster.kinds.chassis)
    cluster.client.delete(Pod, "wait-completed", "lab")
    wait_until_removed(cluster)


@pytest.mark.matrix
@both_drains
@pytest.mark.parametrize("force", [lambda cluster: edit(cluster, killSwitch=True), CapiCluster.request_reclaim])
def test_forced_removal_deletes_pods_during_a_pause_and_skips_all_waits(cluster, keep_nodes, force):
    cluster.start_machine(keep_nodes=keep_nodes, machineTemplate={"annotations": {HOOK: ""}})
    create_protected_pod(cluster)
    attach_volume(cluster)
    edit(cluster, enabled=False)
    cluster.run(10)
    pause(cluster)
    force(cluster)
    cluster.run(2)
    assert pods(cluster) == []
    assert 'Cluster "home" is paused' in status(cluster).message
    pause(cluster, paused=False)
    wait_until_removed(cluster)


@pytest.mark.slow
def test_pause_postpones_creation_and_graceful_removal(cluster):
    cluster.define()
    pause(cluster)
    cluster.run(30)
    assert (status(cluster).phase, cluster.capi_objects()) == ("Pending", [])
    assert doctor(cluster) == [("WARN", "ClusterPaused")]
    pause(cluster, paused=False)
    cluster.until("ready", cluster.is_machine_ready, within=30)
    patch(cluster, cluster.kinds.machine, {"metadata": {"annotations": {"cluster.x-k8s.io/paused": ""}}})
    edit(cluster, enabled=False)
    cluster.run(30)
    assert is_kept(cluster, cluster.kinds.machine)
    assert 'Machine "web" is paused' in status(cluster).message


@pytest.mark.slow
def test_blocked_drain_of_a_manually_deleted_machine_writes_nothing_until_its_timeout(cluster):
    cluster.start_machine()
    create_protected_pod(cluster)
    run_sync(cluster.plane.server.local().delete(resources.path(cluster.kinds.machine, "lab", "web")))
    cluster.run(10)
    before = len(cluster.operator.client.transport.writes)
    cluster.run(60)
    assert cluster.operator.client.transport.writes[before:] == []
    cluster.run(60)
    assert "DrainTimedOut" in cluster.reasons("web")


@pytest.mark.exhaustive
@both_drains
def test_machine_in_a_workload_cluster_waits_for_its_volume(keep_nodes):
    with WorkloadCapiCluster() as cluster:
        cluster.start()
        cluster.start_machine(keep_nodes=keep_nodes)
        attach_volume(cluster)
        edit(cluster, enabled=False)
        cluster.run(30)
        assert is_kept(cluster, cluster.kinds.chassis)
        cluster.node_client.delete(VolumeAttachment, "data")
        wait_until_removed(cluster)


def mark_for_remediation(cluster, health="False"):
    conditions = [{"type": "HealthCheckSucceeded", "status": health}, {"type": "OwnerRemediated", "status": "False"}]
    patch(cluster, cluster.kinds.machine, {"status": {"conditions": conditions}}, sub="status")


@pytest.mark.matrix
@both_versions
def test_unhealthy_machine_is_replaced_with_a_growing_delay(cluster):
    cluster.start_machine()
    for delay in (60, 120):
        uid = metadata(cluster, cluster.kinds.machine)["uid"]
        mark_for_remediation(cluster)
        cluster.run(delay - 15)
        assert metadata(cluster, cluster.kinds.machine)["uid"] == uid
        cluster.until("deleted", lambda: status(cluster).phase == "ShuttingDown", within=30)
        cluster.until("replaced", cluster.is_machine_ready, within=60)
    assert "MachineUnhealthy" in cluster.reasons("web")
    uid = metadata(cluster, cluster.kinds.machine)["uid"]
    mark_for_remediation(cluster, health="True")  # The mark stays on a Machine that has recovered.
    cluster.run(330)
    assert metadata(cluster, cluster.kinds.machine)["uid"] == uid


@pytest.mark.matrix
@pytest.mark.parametrize("template", ["infrastructureSpec", "bootstrapSpec"])
def test_unknown_field_in_a_template_is_reported_and_nothing_is_created(cluster, template):
    cluster.define()
    edit(cluster, **{template: {"spec": {"typo": 1}}})
    cluster.run(5)
    reported = cluster.scheduled_machine("web")
    cluster.run(60)
    assert cluster.scheduled_machine("web") == reported
    assert cluster.capi_objects() == []
    assert 'unknown field "spec.typo"' in status(cluster).message
    assert doctor(cluster) == [("FAIL", "MachineCreationFailed")]
    edit(cluster, **{template: {"spec": None}})
    cluster.until("ready", cluster.is_machine_ready, within=60)
    assert [outcome for outcome, _ in doctor(cluster)] == ["PASS"]


@pytest.mark.slow
def test_empty_spec_is_sent_to_a_kind_that_requires_a_spec(cluster):
    crd = cluster.kinds.definitions()[-1]
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["required"] = ["spec"]
    patch(cluster, resources.CRDS, crd, crd["metadata"]["name"])
    cluster.define()
    edit(cluster, infrastructureSpec={"spec": {"bootSeconds": None, "stopSeconds": None}})
    cluster.until("ready", cluster.is_machine_ready, within=60)


def pass_window_without_webhook(cluster, *, dry_run_passes):
    def intercept(method, target):
        fails = method == "POST" and "/machines" in target and not (dry_run_passes and "dryRun" in target)
        return error(500, "InternalError", 'failed calling webhook "machine"') if fails else None

    cluster.intercept_requests(intercept)
    cluster.define()
    edit(cluster, infrastructureSpec={"spec": {"fault": "NeedsOwner"}})
    cluster.run(30)
    assert "failed calling webhook" in status(cluster).message
    edit(cluster, enabled=False)
    cluster.run(30)
    cluster.intercept_requests(lambda *_: None)
    edit(cluster, enabled=True)


@pytest.mark.slow
def test_webhook_outage_does_not_block_the_next_window(cluster):
    pass_window_without_webhook(cluster, dry_run_passes=False)
    cluster.until("ready", cluster.is_machine_ready, within=30)


@pytest.mark.exhaustive
def test_object_that_blocks_the_next_window_is_named(cluster):
    pass_window_without_webhook(cluster, dry_run_passes=True)
    assert 'SimulatedChassis "web" is being deleted, waiting for finalizers simulated' in status(cluster).message
    cluster.run(600)
    assert doctor(cluster) == [("FAIL", "DeletionStuck")]


@pytest.mark.exhaustive
def test_drain_does_not_evict_the_replacement_of_a_pod_that_tolerates_it(cluster):
    cluster.start_machine(keep_nodes=True)
    spec = {"containers": [{"name": "c", "image": "app"}], "tolerations": [{"operator": "Exists"}], "nodeName": "web"}
    labels = {"app": "proxy"}
    body = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
    cluster.client.create_json(Deployment, {"metadata": {"name": "proxy"}, "spec": body}, "lab")
    cluster.run(5)
    original = pods(cluster)
    edit(cluster, enabled=False)
    cluster.run(30)
    replacement = pods(cluster)
    cluster.run(60)
    assert original != replacement == pods(cluster)
    assert "toleration" in status(cluster).message
