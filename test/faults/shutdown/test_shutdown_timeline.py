"""The timing of each shutdown step, and the events and conditions it produces.

Times are virtual seconds after 09:01:00.
"""

import json
from datetime import timedelta

import pytest
from virtual.cluster import START
from virtual.denials import RBAC_DENIAL, DenialResponse, RequestDenier, RequestPattern
from virtual.drivers import redfish_slot_spec

from homelab_api import names
from homelab_api.core import CoreNode, PersistentVolumeClaim, Pod, VolumeAttachment
from homelab_api.v2alpha1 import Group, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

pytestmark = pytest.mark.faults

ZERO = START + timedelta(minutes=1)
SLOW_TO_STOP = {"kube-sandbox/stop-seconds": "600"}
TEN_SECOND_JOB = {"shutdownPodSpec": {"image": "power", "command": ["off", "m"], "timeoutSeconds": 10}}
BUSY = DenialResponse(500, "InternalError", "etcd is busy")
NODE = "/api/v1/nodes/node-m"
PODS = "/api/v1/namespaces/lab/pods"


def start_machine(cluster, *, slot=None, **settings):
    """Have machine `m` running at second 0. Return its claim."""
    cluster.settings = cluster.settings.model_copy(update=settings)
    cluster.restart()
    cluster.add_machine(slot=slot, boot_seconds=2)
    claim = cluster.claim_and_wait_until_ready()
    cluster.advance_to("09:01")
    return claim


def trigger_shutdown(cluster, claim):
    cluster.delete_claim(claim)


def run_to(cluster, second):
    cluster.run(second - (cluster.time.now() - ZERO).total_seconds())


def events(cluster, reason):
    """Return (second, message) for each event with this reason."""
    return [(int((item.at - ZERO).total_seconds()), item.message) for item in cluster.reported if item.reason == reason]


def event_times(cluster, reason):
    return [second for second, _ in events(cluster, reason)]


def condition_details(cluster, condition_type, claim=None):
    """Return (reason, message) of a true condition on the claim or, without a claim, on the slot. Otherwise None."""
    found = cluster.condition(cluster.refetch(claim) if claim else cluster.slot(), condition_type)
    return found and (found.reason, found.message)


def shutdown_record(cluster):
    return json.loads(cluster.slot().metadata.annotations[ShutdownProgress.annotation])


def attempts(cluster, claim):
    return cluster.refetch(claim).status.shutdown_attempts


def shutdown_succeeded_at(cluster):
    """Return the end time of the successful shutdown Job as recorded on the slot, or None."""
    return json.loads(cluster.slot().metadata.annotations.get(Boot.annotation, "{}")).get("completedAt")


def lock(cluster):
    return cluster.slot().metadata.annotations.get(names.ANNOTATION_LOCK)


def shutdown_jobs(cluster):
    return [job.name for job in cluster.jobs() if "shutdown" in job.name]


def fail_requests(cluster, method, path, response=RBAC_DENIAL):
    """Fail the matching requests of the operator. Return the list of rules, which the test may change."""
    denier = RequestDenier([(RequestPattern(method, path, dry_run=False), response)])
    cluster.intercept_requests(denier.respond)
    return denier.rules


def attach(cluster, *volumes):
    for volume in volumes:
        spec = {"attacher": "csi.example", "nodeName": "node-m", "source": {"persistentVolumeName": volume}}
        cluster.client.create_json(VolumeAttachment, {"metadata": {"name": volume}, "spec": spec}, None)


def change_node(cluster, **body):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(body))


def block_drain(cluster):
    cluster.create_pod("app")
    fail_requests(cluster, "POST", f"{PODS}/.*/eviction")


class TestDrain:
    @pytest.mark.exhaustive
    def test_forbidden_eviction_is_retried_after_15_seconds(self, cluster):
        claim = start_machine(cluster)
        cluster.create_pod("app")
        rules = fail_requests(cluster, "POST", f"{PODS}/app/eviction", RBAC_DENIAL)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 3.5)
        assert RBAC_DENIAL.message in condition_details(cluster, "DrainBlocked")[1]
        rules.clear()
        run_to(cluster, 14.8)
        assert not cluster.get(Pod, "app").deleting
        run_to(cluster, 18)
        assert cluster.get(Pod, "app") is None

    @pytest.mark.slow
    def test_pods_stay_on_a_node_that_cannot_be_cordoned_until_the_timeout(self, cluster):
        cluster.apply_group(drain={"timeout": "20s", "onTimeout": "Force"})
        claim = start_machine(cluster)
        cluster.create_pod("app")
        fail_requests(cluster, "PATCH", NODE)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 19)
        assert condition_details(cluster, "DrainBlocked") == (
            "CordonDenied",
            (
                f"cannot cordon node node-m: {RBAC_DENIAL.message}. The drain times out at 2026-03-04T09:01:20Z. "
                "After that, the operator tries to delete the remaining pods and powers off the machine. To cancel "
                "the shutdown, run `homelab-autoscaler on m`"
            ),
        )
        run_to(cluster, 21)
        assert events(cluster, "DrainForced") == [
            (
                20,
                (
                    f"the drain of node node-m timed out: cannot cordon node node-m: {RBAC_DENIAL.message}; "
                    "lab/app: not evicted in time"
                ),
            )
        ]
        assert event_times(cluster, "ShutdownStarted") == [20]

    @pytest.mark.exhaustive
    def test_drain_that_may_not_list_pods_ends_exactly_at_its_timeout(self, cluster):
        cluster.apply_group(drain={"timeout": "20s", "onTimeout": "Force"})
        claim = start_machine(cluster)
        fail_requests(cluster, "GET", "/api/v1/pods")
        trigger_shutdown(cluster, claim)
        run_to(cluster, 21)
        assert event_times(cluster, "DrainForced") == [20]

    @pytest.mark.exhaustive
    @pytest.mark.parametrize(("timeout", "power_off_at"), [("3s", 8), ("0s", 0)])
    def test_power_driver_waits_only_for_pods_deleted_after_a_timeout(self, cluster, timeout, power_off_at):
        cluster.apply_group(drain={"timeout": timeout, "onTimeout": "Force"})
        claim = start_machine(cluster, slot=redfish_slot_spec("m"), forced_pod_wait=5.0)
        cluster.create_pod("app", **SLOW_TO_STOP)
        fail_requests(cluster, "POST", f"{PODS}/app/eviction")
        trigger_shutdown(cluster, claim)
        run_to(cluster, 9)
        assert event_times(cluster, "ShutdownStarted") == [power_off_at]
        assert len(events(cluster, "DrainForced")) == 1

    @pytest.mark.slow
    def test_node_that_is_uncordoned_during_the_drain_is_cordoned_again(self, cluster):
        claim = start_machine(cluster)
        cluster.create_pod("app")
        fail_requests(cluster, "POST", f"{PODS}/app/eviction", BUSY)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 2)
        change_node(cluster, spec={"unschedulable": None})
        run_to(cluster, 4)
        assert cluster.node().spec.unschedulable
        assert len(events(cluster, "CordonRestored")) == 1

    def test_drain_gets_its_whole_timeout_again_after_a_freeze(self, cluster):
        cluster.apply_group(drain={"timeout": "10s", "onTimeout": "Force"})
        claim = start_machine(cluster)
        block_drain(cluster)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 5)
        freeze = {"since": "2026-03-04T09:01:05Z", "until": "2026-03-04T09:01:20Z"}
        cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: json.dumps(freeze)})
        run_to(cluster, 6)
        assert shutdown_record(cluster)["drainPaused"], "the pause is stored, so it survives a crash"
        run_to(cluster, 21)
        assert shutdown_record(cluster)["drainStartedAt"] == freeze["until"]
        run_to(cluster, 31)
        assert event_times(cluster, "ShutdownStarted") == [30]

    def test_forced_drain_of_node_without_heartbeat_does_not_wait(self, cluster):
        cluster.apply_group(drain={"onTimeout": "Force"})
        claim = start_machine(cluster)
        block_drain(cluster)
        attach(cluster, "pvc-1")
        cluster.call_in_loop(cluster.simulated_machine("m").crash)
        cluster.until(
            "heartbeat missing", lambda: condition_details(cluster, "MachineObservedOff", claim), within=200, step=5
        )
        modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
        cluster.run(1)
        assert len(events(cluster, "ShutdownStarted")) == 1
        assert cluster.node().spec.unschedulable is True
        assert shutdown_record(cluster).get("drainStartedAt") is None

    @pytest.mark.slow
    def test_reclaim_shortens_pod_grace_period_and_tolerates_denied_delete(self, cluster):
        claim = start_machine(cluster)
        cluster.create_pod("app", **SLOW_TO_STOP)
        cluster.create_pod("kept", **SLOW_TO_STOP)
        run_to(cluster, 1)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 3)
        fail_requests(cluster, "DELETE", f"{PODS}/kept")
        body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
        cluster.client.create_json(NodeReclaim, body, "lab")
        run_to(cluster, 6)
        assert [pod.name for pod in cluster.pods() if pod.spec.node_name == "node-m"] == ["kept"]


class TestVolumesAndNodeObject:
    @pytest.mark.slow
    def test_power_off_and_node_deletion_have_separate_volume_timeouts(self, cluster):
        claim = start_machine(cluster, detach_wait=7.0, node_detach_wait=20.0)
        attach(cluster, "pvc-1")
        trigger_shutdown(cluster, claim)
        run_to(cluster, 3)
        cluster.restart()
        run_to(cluster, 4)
        assert condition_details(cluster, "DrainBlocked")[0] == "VolumesAttached"
        cluster.until("the Node is deleted", lambda: cluster.node() is None, within=120)
        power_off, node_wait_started, *_, node_deleted = event_times(cluster, "VolumesAttached")
        assert (power_off, node_deleted) == (7, node_wait_started + 20)

    def test_only_volumes_of_finished_or_removed_pods_are_waited_for(self, cluster):
        cluster.apply_group(drain={"timeout": "2s", "onTimeout": "Force"})
        claim = start_machine(cluster)
        for name, annotations in {
            "done": {"kube-sandbox/run-seconds": "0"},
            "stays": {},
            "leaves": SLOW_TO_STOP,
        }.items():
            spec = {"volumeName": name, "accessModes": ["ReadWriteOnce"]}
            cluster.client.create_json(PersistentVolumeClaim, {"metadata": {"name": name}, "spec": spec}, "lab")
            volumes = [
                {"name": item, "persistentVolumeClaim": {"claimName": item}} for item in ("gone", "hidden", name)
            ]
            spec = {"nodeName": "node-m", "restartPolicy": "Never", "containers": [{"name": "c", "image": "app"}]}
            body = {"metadata": {"name": name, "annotations": annotations}, "spec": {**spec, "volumes": volumes}}
            cluster.client.create_json(Pod, body, "lab")
            attach(cluster, name)
        rules = fail_requests(cluster, "POST", f"{PODS}/stays/eviction")
        rules.append((RequestPattern("DELETE", f"{PODS}/stays"), RBAC_DENIAL))
        rules.append((RequestPattern("GET", ".*/persistentvolumeclaims/hidden"), RBAC_DENIAL))
        run_to(cluster, 1)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 4)
        assert "still has volumes attached: done, leaves." in condition_details(cluster, "DrainBlocked")[1]
        for name in ("done", "leaves"):
            cluster.client.delete(VolumeAttachment, name)
        run_to(cluster, 12)
        assert event_times(cluster, "ShutdownStarted") == [8], "volumes are checked every five seconds"

    def test_denied_node_deletion_is_reported_and_does_not_keep_the_claim(self, cluster):
        claim = start_machine(cluster, node_detach_wait=20.0)
        fail_requests(cluster, "DELETE", NODE)
        trigger_shutdown(cluster, claim)
        cluster.until("the claim is gone", lambda: cluster.phase(claim) == "gone", within=120)
        assert "kubectl delete node node-m" in events(cluster, "NodeDeletionDenied")[0][1]


class TestJob:
    @pytest.mark.slow
    def test_too_many_shutdowns_pause_the_next_one(self, cluster):
        claim = start_machine(cluster, flapping_limit=1, shutdown_pause=20.0, power_off_wait=5.0)
        cluster.set_power_script("off", "m", commands_sent=0, code=0)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 19)
        assert "2026-03-04T09:01:20Z" in condition_details(cluster, "PowerFlapping")[1]
        run_to(cluster, 21)
        assert event_times(cluster, "ShutdownStarted") == [0, 20]

    @pytest.mark.slow
    def test_job_past_its_deadline_is_a_timeout_that_names_the_pod_problem(self, cluster):
        claim = start_machine(cluster, slot=TEN_SECOND_JOB, job_pod_wait=2.0)
        cluster.set_power_script("off", "m", image_missing=True)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 15)
        ((_, message),) = events(cluster, "ShutdownJobTimeout")
        assert "ImagePullBackOff" in message
        assert "ImagePullBackOff" in Boot.read(cluster.slot()).command.error
        assert not Boot.read(cluster.slot()).command.may_take_effect, "no container ran"

    @pytest.mark.slow
    def test_job_that_timed_out_while_the_manager_was_down_is_deleted_after_the_restart(self, cluster):
        claim = start_machine(cluster, job_timeout=10.0, monitor_poll=4.0)
        cluster.set_power_script("off", "m", image_missing=True)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 1)
        cluster.kill_operator()
        run_to(cluster, 25)
        cluster.start()
        run_to(cluster, 26)
        ((second, message),) = events(cluster, "ShutdownJobTimeout")
        assert (second, "ImagePullBackOff" in message) == (25, True)
        assert shutdown_jobs(cluster) == []

    @pytest.mark.exhaustive
    def test_job_that_ends_under_a_startup_lock_leaves_that_lock_alone(self, cluster):
        claim = start_machine(cluster, power_off_wait=1.0)
        cluster.set_power_script("off", "m", commands_sent=0, seconds=5)
        trigger_shutdown(cluster, claim)
        run_to(cluster, 2)
        cluster.kill_operator()
        run_to(cluster, 8)
        cluster.annotate(cluster.slot(), {names.ANNOTATION_LOCK: "scale-up"})
        cluster.start()
        run_to(cluster, 10)
        assert lock(cluster) == "scale-up"
        assert shutdown_record(cluster)["inProgress"] is True
        assert shutdown_succeeded_at(cluster) is None
