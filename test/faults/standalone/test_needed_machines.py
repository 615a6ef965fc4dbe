"""Pods wake the machines that they name or mount, and a mount blocks the power-off."""

from dataclasses import replace

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.daemon_sets import DaemonSet
from virtual.drivers import redfish_slot_spec
from virtual.operator import pause_watch_events
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Call, Group, Node
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_auto
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = pytest.mark.faults

ON_DEMAND = {"pods": "All", "idleTimeout": "2m"}
ON_WORKER = {"nodeSelector": {names.LABEL_HOSTNAME: "node-w"}}
MOUNT = {"volumes": [{"name": "data", "nfs": {"server": "m.lan", "path": "/data"}}]}


def naming(slots, **metadata):
    return {"metadata": {"annotations": {names.ANNOTATION_NEEDS_MACHINES: slots}, **metadata}}


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.apply_group(wakeOnDemand=ON_DEMAND)
        cluster.add_machine("base", create_slot=False, boot_seconds=1)
        cluster.press_power_button("base")
        cluster.add_standalone_machine(boot_seconds=20)
        cluster.run(5)
        yield cluster


def add_pod(cluster, need=MOUNT, name="p", node="node-base"):
    create_pending_pod(cluster.client, name, nodeName=node, **need)


def delete_pod(cluster, name="p"):
    cluster.client.delete(Pod, name, NAMESPACE, grace_period=0)


def pod_events(cluster):
    return [f"{event.reason}: {event.message}" for event in cluster.reported if event.kind == "PodSummary"]


def wait_for(cluster, status, within=400, slot="m"):
    cluster.until(status, lambda: cluster.slot(slot).status.display_status == status, within)


def wait_until_ready(cluster, within=400):
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within)


def claim_of(cluster, slot="m"):
    return next((claim for claim in cluster.claims() if claim.slot_name == slot and claim.wants_machine), None)


def requesters(cluster):
    return [request.requester for request in claim_of(cluster).status.requests]


def wake(cluster, need=MOUNT):
    add_pod(cluster, need)
    wait_until_ready(cluster)
    cluster.run(5)


def waiting_reason(cluster):
    return (waiting := cluster.condition(cluster.slot(), "Waiting")) and waiting.reason


def keep_off(cluster):
    cluster.annotate(cluster.slot(), StoredRequests(off=Off(set_at=cluster.time.now())).to_annotation())


def add_worker(cluster, **machine):
    cluster.add_machine("w", slot={"nodeCapacity": CAPACITY}, **machine)
    cluster.run(2)


@pytest.mark.slow
@pytest.mark.parametrize("need", [MOUNT, naming("m")], ids=["mount", "annotation"])
def test_pod_wakes_machine_and_keeps_it_on_until_the_idle_timeout(cluster, need):
    add_pod(cluster, need)
    cluster.run(1)
    assert [job.suspended for job in cluster.jobs()] == [False]
    cluster.run(100)
    cluster.restart()
    cluster.run(200)
    assert "Pod lab/p " in claim_of(cluster).condition("Idle").message
    assert claim_of(cluster).status.stray_pod is None
    delete_pod(cluster)
    cluster.run(110)
    assert cluster.commands() == ["on"]
    wait_for(cluster, "Off", within=100)
    assert cluster.commands() == ["on", "off"]
    assert [event.partition(":")[0] for event in pod_events(cluster)] == ["WakingMachine"]


@pytest.mark.slow
@pytest.mark.parametrize("is_claimed", [True, False])
def test_mount_blocks_mode_off_and_drain_timeout_but_not_force(cluster, is_claimed):
    cluster.apply_group(wakeOnDemand=None, drain={"timeout": "10s", "onTimeout": "Force"})
    add_pod(cluster)
    cluster.run(3)
    assert "has no spec.wakeOnDemand" in pod_events(cluster)[0]
    cluster.claim_and_wait_until_ready(call=Call.MANUAL) if is_claimed else cluster.press_power_button()
    keep_off(cluster)
    cluster.until("blocked", lambda: waiting_reason(cluster) == "Mounted", within=900, step=10)
    cluster.run(100)
    assert cluster.power() == "up"
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.until("off", lambda: "off" in cluster.commands(), within=30)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("need", "power"), [(MOUNT, "up"), (naming("m"), "off")])
def test_excluded_namespace_wakes_nothing_and_only_its_mount_keeps_machine_on(cluster, need, power):
    cluster.assembly = replace(cluster.assembly, wake_trigger=Trigger(("other",)))
    cluster.restart()
    add_pod(cluster, need)
    cluster.run(5)
    assert not cluster.claims()
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(300)
    assert cluster.power() == power


@pytest.mark.exhaustive
@pytest.mark.parametrize("end", ["pod", "kill switch"])
def test_mount_outlasts_schedule(cluster, end):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "09:06"}]}, mode="Always")
    wake(cluster)
    cluster.advance_to("09:15")
    assert (cluster.commands(), waiting_reason(cluster)) == (["on"], "Mounted")
    delete_pod(cluster) if end == "pod" else cluster.apply_schedule(killSwitch=True)
    cluster.until("off", lambda: cluster.power() == "off", within=60)


@pytest.mark.slow
def test_mount_that_is_not_cached_blocks_power_off(cluster):
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    with pause_watch_events(cluster.operator, PodSummary):
        add_pod(cluster)
        keep_off(cluster)
        cluster.run(40)
        assert any("was not started" in event.message and "lab/p" in event.message for event in cluster.reported)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_machine_stays_on_while_pods_are_unknown(cluster):
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.restart()
    cluster.run(1)
    cluster.operator.cache.watches[-1].fail(ForbiddenError("denied", status=403))
    keep_off(cluster)
    cluster.run(10)
    assert (cluster.commands(), waiting_reason(cluster)) == (["on"], "MountsUnknown")
    cluster.until("off", lambda: cluster.power() == "off", within=90)


@pytest.mark.exhaustive
def test_nas_boots_with_the_node_and_goes_last_in_power_cut(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    add_worker(cluster, boot_seconds=200, stop_seconds=30)
    create_pending_pod(cluster.client, "job", **MOUNT, **ON_WORKER)
    cluster.run(180)
    assert "lab/job" in claim_of(cluster).condition("Idle").message
    add_pod(cluster)
    cluster.run(60)
    cluster.ups.report(LOW_BATTERY)
    cluster.until("off", lambda: "off" in cluster.commands(), within=150)
    assert cluster.power("w") == "off"
    cluster.ups.report(MAINS)
    wait_until_ready(cluster, within=600)


@pytest.mark.exhaustive
def test_node_that_ignores_its_shutdown_does_not_keep_nas_on_in_power_cut(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    add_worker(cluster)
    create_pending_pod(cluster.client, "job", **MOUNT, **ON_WORKER)
    cluster.run(120)
    cluster.set_power_script("off", "w", commands_sent=0, code=0)
    cluster.ups.report(LOW_BATTERY)
    cluster.run(150)
    assert cluster.commands() == ["on"]
    cluster.until("off", lambda: "off" in cluster.commands(), within=70)


@pytest.mark.exhaustive
@pytest.mark.parametrize("state", ["unclaimed", "released", "stopping"])
def test_pod_gets_machine_that_has_no_current_claim(cluster, state):
    if state == "unclaimed":
        cluster.press_power_button()
        cluster.run(90)
    else:
        cluster.claim_and_wait_until_ready(call=Call.MANUAL)
        set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
        cluster.until("sent", lambda: state == "released" or "off" in cluster.commands())
    add_pod(cluster, naming("lab/m"))
    cluster.run(200)
    assert (claim_of(cluster).phase, requesters(cluster)) == ("ready", ["pod lab/p"])
    assert cluster.commands() == (["on", "off", "on"] if state == "stopping" else ["on"])
    assert not [event for event in pod_events(cluster) if not event.startswith("WakingMachine")]


@pytest.mark.exhaustive
@pytest.mark.parametrize("delay", [0, 60, 130, 600])
@pytest.mark.parametrize("has_shutdown", [True, False])
def test_machine_that_falls_asleep_fails_no_claim_and_is_woken_at_once(cluster, delay, has_shutdown):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1h"})
    if not has_shutdown:
        changes = {"activityCheck": None, "shutdownPodSpec": None}
        cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": changes}))
    wake(cluster)
    delete_pod(cluster)
    cluster.press_power_button()
    cluster.run(delay)
    assert not cluster.condition(cluster.slot(), "NeedsHuman") or has_shutdown
    add_pod(cluster)
    cluster.until("woken", lambda: cluster.commands() == ["on", "off", "on"], within=5 if delay else 30)
    wait_until_ready(cluster, within=30)
    last = cluster.slot().status.last_claim
    assert last is None or last.last_failure_at is None


@pytest.mark.parametrize("requester", ["pod", "guest", "schedule"])
@pytest.mark.matrix
def test_machine_that_a_person_has_powered_on_and_off_is_woken_at_once(cluster, requester):
    cluster.apply_group(wakeOnDemand=ON_DEMAND, manualPowerOn={"keepFor": "2h"})
    cluster.add_machine("guest", slot={"dependsOn": ["m"]})
    cluster.run(10)
    cluster.press_power_button()
    wait_until_ready(cluster)
    assert claim_of(cluster).spec.request.call is Call.MANUAL_POWER_ON
    cluster.press_power_button()
    cluster.run(120)
    requests = {
        "pod": lambda: add_pod(cluster),
        "guest": lambda: cluster.create_claim("guest"),
        "schedule": lambda: cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]}),
    }
    requests[requester]()
    cluster.until("woken", lambda: cluster.commands() == ["on", "off", "on"], within=15)
    wait_until_ready(cluster, within=30)


@pytest.mark.exhaustive
def test_failed_boots_back_off_and_are_reported_on_the_pod(cluster):
    cluster.make_unbootable("m")
    add_pod(cluster)
    cluster.run(2400)
    assert cluster.commands() == ["on"] * 3
    assert "boots failed in a row" in pod_events(cluster)[-1]


@pytest.mark.exhaustive
def test_claim_that_does_not_become_ready_is_released_without_its_pod(cluster):
    cluster.make_unbootable("m")
    add_pod(cluster)
    cluster.run(5)
    delete_pod(cluster)
    cluster.run(130)
    assert claim_of(cluster) is None
    cluster.run(610)  # The claim waits for the boot window.
    assert (cluster.claims(), cluster.commands()) == ([], ["on"])


@pytest.mark.exhaustive
def test_failing_readiness_probe_is_reported_and_causes_no_series_of_claims(cluster):
    probe = {"readiness": {"tcpSocket": {"host": "m.lan", "port": 2049}}}
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"probe": probe}}))
    cluster.prober.not_ready.add("m")
    add_pod(cluster, naming("m"))
    cluster.run(1800)
    assert cluster.reasons().count("ClaimCreated") == 2, "the second claim waits for the running machine"
    assert "readiness probe fails" in pod_events(cluster)[-1]
    cluster.prober.not_ready.clear()
    wait_until_ready(cluster, within=30)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_annotation_wakes_a_node_within_max_size(cluster):
    cluster.apply_group(maxSize=1)
    add_worker(cluster)
    cluster.add_machine("x")
    add_pod(cluster, naming("m, w,x,typo"))
    cluster.run(400)
    assert [cluster.commands(name) for name in "mwx"] == [["on"], ["on"], []]
    assert all(text in str(pod_events(cluster)) for text in ("spec.maxSize", 'slot "typo" does not exist'))
    delete_pod(cluster)
    wait_for(cluster, "Off", slot="w")


@pytest.mark.exhaustive
def test_short_pod_restarts_idle_timeout(cluster):
    wake(cluster)
    delete_pod(cluster)
    cluster.run(100)
    add_pod(cluster)
    cluster.run(0.1)
    delete_pod(cluster)
    cluster.run(100)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_adopted_machine_stays_on_until_released_without_wake_on_demand(cluster):
    cluster.apply_group(wakeOnDemand=None, adoptRunningMachines=True)
    cluster.press_power_button()
    cluster.run(900)
    assert (claim_of(cluster).spec.request.call, cluster.power()) == (Call.ADOPT, "up")
    set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    wait_for(cluster, "Off")


@pytest.mark.slow
def test_autoscaler_and_pod_fit_ignore_standalone_machines(cluster):
    create_pending_pod(cluster.client, "large", cpu="64")
    cluster.run(3)
    assert (cluster.claims(), pod_events(cluster)) == ([], [])
    cluster.apply_group(wakeOnDemand=None)
    cluster.run(3)
    assert not cluster.condition(cluster.get(Group, "pool"), "NoCapacity")
    with pytest.raises(CallError, match="not nodes"):
        cluster.target_size()
    add_worker(cluster)
    assert not cluster.condition(cluster.get(Group, "pool"), "NoCapacity")
    assert not cluster.increase_size(2)
    cluster.create_claim(call=Call.MANUAL)
    assert cluster.target_size() == 0


@pytest.mark.exhaustive
def test_min_size_and_maintenance_ignore_standalone_machines(cluster):
    cluster.apply_group(minSize=1, maintenance={"afterOff": "1h"}, nodeObjects="Keep")
    wake(cluster)
    add_worker(cluster)
    delete_pod(cluster)
    cluster.run(4300)
    assert (cluster.commands(), cluster.commands("w")) == (["on", "off"], ["on"])


@pytest.mark.exhaustive
def test_mount_counts_while_the_power_state_of_its_node_is_unknown(cluster):
    cluster.add_machine("w", slot={"killIfCommands": ["steam"]})
    cluster.claim_and_wait_until_ready("w")
    add_pod(cluster, node="node-w")
    wait_until_ready(cluster)
    cluster.set_behaviour("w", kubelet_hung=True)
    cluster.run(1200)
    assert (cluster.slot("w").status.display_status, cluster.commands()) == ("Off", ["on"])


@pytest.mark.exhaustive
@pytest.mark.parametrize("restarts", [False, True])
def test_nas_goes_after_a_node_whose_pool_sheds_later(cluster, restarts):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.apply_group("workers", wakeOnDemand=ON_DEMAND, ups=UPS_SPEC | {"shedAfter": "8m"})
    add_worker(cluster, group="workers", stop_seconds=60)
    create_pending_pod(cluster.client, "job", **MOUNT, **ON_WORKER)
    cluster.run(120)
    cluster.ups.report(BATTERY)
    cluster.until("drained", lambda: cluster.get(Pod, "job") is None, within=540)
    if restarts:
        cluster.restart()
    cluster.until("off", lambda: "off" in cluster.commands(), within=200)
    assert cluster.power("w") == "off"


@pytest.mark.slow
def test_volume_can_name_the_host_of_the_readiness_probe(cluster):
    readiness = {"tcpSocket": {"host": "storage.lan", "port": 2049}}
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"probe": {"readiness": readiness}}}))
    wake(cluster, {"volumes": [{"name": "data", "nfs": {"server": "storage.lan", "path": "/"}}]})


def start_pod_on_worker(cluster, need=MOUNT, **pool):
    cluster.apply_group("workers", **pool)
    cluster.add_machine("w", group="workers", boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready("w", call=Call.INCREASE_SIZE)
    add_pod(cluster, need, node="node-w")
    wait_until_ready(cluster)
    return claim


@pytest.mark.slow
@pytest.mark.parametrize("claim_end", ["failed", "deleted"])
def test_mount_counts_after_the_claim_of_a_hung_node_has_ended(cluster, claim_end):
    claim = start_pod_on_worker(cluster)
    cluster.set_power_script("off", "w", commands_sent=0, code=1)
    cluster.set_behaviour("w", kubelet_hung=True)
    if claim_end == "deleted":
        cluster.run(60)
        cluster.delete_claim(claim)
    cluster.run(850)
    cluster.restart()
    cluster.run(200)
    assert (cluster.power("w"), claim_of(cluster, "w"), cluster.commands()) == ("up", None, ["on"])
    assert cluster.condition(cluster.slot("w"), "Observed").reason == "NoHeartbeat"
    assert "kubectl taint node node-w" in claim_of(cluster).condition("Idle").message


@pytest.mark.exhaustive
@pytest.mark.parametrize("restarts", [False, True])
def test_mount_counts_while_a_hung_node_is_started_again(cluster, restarts):
    start_pod_on_worker(cluster)
    cluster.set_behaviour("w", kubelet_hung=True)
    cluster.run(900)
    cluster.create_claim("w")
    if restarts:
        cluster.restart()
    cluster.run(1500)
    assert (cluster.power("w"), cluster.commands()) == ("up", ["on"])


def lose_worker(cluster):
    """Cut the power of a worker with a mount. It has no device that could report that."""
    start_pod_on_worker(cluster)
    cluster.simulated_machine("w").cut_power()
    cluster.run(1100)


@pytest.mark.exhaustive
def test_mount_ends_when_the_shutdown_of_a_hung_node_succeeds(cluster):
    start_pod_on_worker(cluster)
    cluster.set_behaviour("w", kubelet_hung=True)
    cluster.run(120)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot("w"), None, force=True)
    cluster.until("off", lambda: "off" in cluster.commands(), within=1500, step=5)
    assert cluster.power("w") == "off"


@pytest.mark.exhaustive
@pytest.mark.parametrize("fix", ["taint", "restart"])
def test_user_can_end_the_mount_of_a_node_that_lost_power(cluster, fix):
    lose_worker(cluster)
    cluster.run(200)
    assert cluster.commands() == ["on"]
    if fix == "taint":
        taint = {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}
        cluster.client.patch(CoreNode, "node-w", None, MergePatch({"spec": {"taints": [taint]}}))
    else:
        cluster.create_claim("w")
    wait_for(cluster, "Off")


@pytest.mark.exhaustive
def test_blocked_shutdown_names_the_silent_node_that_may_still_have_the_mount(cluster):
    lose_worker(cluster)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.run(30)
    assert "bring its node node-w back" in cluster.condition(cluster.slot(), "Waiting").message


@pytest.mark.exhaustive
def test_mount_ends_when_the_device_of_its_node_reports_it_off(cluster):
    start_pod_on_worker(cluster)
    bmc = {"startupPodSpec": None, "shutdownPodSpec": None} | redfish_slot_spec("w")
    cluster.client.patch(Node, "w", NAMESPACE, MergePatch({"spec": bmc}))
    cluster.simulated_machine("w").cut_power()
    cluster.run(60)
    run_cli(cluster, "off w")
    cluster.until("off", lambda: "off" in cluster.commands(), within=600, step=5)


@pytest.mark.exhaustive
def test_mount_of_a_node_that_lost_power_wakes_nothing(cluster):
    lose_worker(cluster)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.run(600)
    assert cluster.commands() == ["on", "off"]
    assert "its node node-w has no heartbeat" in pod_events(cluster)[-1]


@pytest.mark.exhaustive
@pytest.mark.parametrize("pod", ["has only the annotation", "never started"])
def test_pod_without_a_mount_does_not_count_on_a_node_that_lost_power(cluster, pod):
    start_pod_on_worker(cluster, naming("m"))
    cluster.simulated_machine("w").cut_power()
    if pod == "never started":
        add_pod(cluster, name="late", node="node-w")
    wait_for(cluster, "Off", within=1200)


@pytest.mark.exhaustive
@pytest.mark.parametrize("node_objects", ["Keep", "Delete"])
def test_mount_of_a_daemon_set_pod_ends_with_the_shutdown_of_its_node(cluster, node_objects):
    claim = start_pod_on_worker(cluster, nodeObjects=node_objects)
    agent = DaemonSet(cluster, **MOUNT, **ON_WORKER)
    cluster.run(5)
    cluster.delete_claim(claim, "DeletedByHand")
    wait_for(cluster, "Off", within=600)
    assert cluster.power("w") == "off"
    assert node_objects == "Delete" or agent.pods()["node-w"]["status"]["phase"] == "Running"


@pytest.mark.exhaustive
def test_mount_of_a_daemon_set_pod_ends_with_the_shutdown_of_a_control_plane_node(cluster):
    cluster.assembly = replace(cluster.assembly, allow_control_plane=True)
    cluster.restart()
    claim = start_pod_on_worker(cluster)
    agent = DaemonSet(cluster, affinity={}, **MOUNT, **ON_WORKER)
    cluster.client.patch(Node, "w", NAMESPACE, MergePatch({"spec": {"allowControlPlane": True}}))
    labels = {"node-role.kubernetes.io/control-plane": ""}
    cluster.client.patch(CoreNode, "node-w", None, MergePatch({"metadata": {"labels": labels}}))
    cluster.run(5)
    cluster.delete_claim(claim, "DeletedByHand")
    wait_for(cluster, "Off", within=600)
    assert (cluster.power("w"), agent.pods()["node-w"]["status"]["phase"]) == ("off", "Running")


@pytest.mark.slow
@pytest.mark.parametrize("seconds_without_slot", [1, 900])
def test_mounted_machine_stays_on_while_its_slot_is_deleted_and_created_again(cluster, seconds_without_slot):
    wake(cluster)
    slot = cluster.slot().to_json()
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.run(seconds_without_slot)
    metadata = {"name": "m", "labels": slot["metadata"]["labels"]}
    cluster.client.create_json(Node, {"metadata": metadata, "spec": slot["spec"]}, NAMESPACE)
    cluster.run(900)
    assert (cluster.commands(), cluster.slot().status.display_status) == (["on"], "On")


def test_explain_says_that_use_can_outlast_the_idle_timeout(cluster):
    add_pod(cluster)
    wait_until_ready(cluster)
    delete_pod(cluster)
    cluster.run(20)
    assert "Its idle timeout ends. It is then powered off when it is not in use." in run_cli(cluster, "explain m")
