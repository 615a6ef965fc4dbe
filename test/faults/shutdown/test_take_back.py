"""A new request gets a running machine back, until a power-off command may have taken effect."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api import names
from homelab_api.core import Job, Pod
from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import Call, Group, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.power_test import PowerTest

pytestmark = pytest.mark.faults

ALL_DAY = {"windows": [{"from": "08:00", "to": "20:00"}]}
PROXMOX = {"address": "http://pve:8006", "vmid": 100, "secretName": "pve", "hardAfterSeconds": 600}
LATE_STOP = redfish_slot_spec("m") | {
    "power": {"proxmox": PROXMOX | {"hardAfterSeconds": 3000}, "timeoutSeconds": 3300}
}


def add_machine(cluster, slot=None, **group):
    cluster.apply_group(**{"template": {"capacity": CAPACITY}, "wakeOnDemand": {"idleTimeout": "1m"}} | group)
    cluster.add_machine(slot=redfish_slot_spec("m") if slot is None else slot, boot_seconds=5, stop_seconds=1)
    cluster.set_power_script("on", "m")
    cluster.run(2)


def boot(cluster, slot=None, call=Call.WAKE_ON_DEMAND, **group):
    add_machine(cluster, slot, **group)
    return cluster.claim_and_wait_until_ready(call=call)


def fail_shutdowns(cluster, code):
    cluster.set_power_script("off", "m", commands_sent=0, code=code, result=PowerResult(message="apt is running"))


def shutdown_count(cluster):
    return sum(command == "off" for command, _, _ in cluster.scripts.runs)


def wait_for_shutdown(cluster, number=1):
    cluster.until("the Job has run", lambda: shutdown_count(cluster) >= number, within=700, step=2)
    cluster.run(3)


def user(cluster):
    return Actor(cluster.client, cluster.clock, "alice")


def is_cordoned(cluster):
    return cluster.node().spec.unschedulable


def request_by_pod(cluster):
    create_pending_pod(cluster.client, "work")


def request_by_user(cluster):
    modes.set_on(user(cluster), cluster.slot(), None)


def request_by_kubectl(cluster):
    cluster.create_manual_claim("applied")


def request_by_schedule(cluster):
    cluster.apply_schedule(schedule=ALL_DAY)


def assert_taken_back(cluster, within=10):
    count = shutdown_count(cluster)
    cluster.until("uncordoned", lambda: not is_cordoned(cluster), within=within)
    cluster.run(30)
    assert [claim.phase for claim in cluster.claims() if claim.holds_machine] == ["ready"]
    assert (is_cordoned(cluster), cluster.power(), shutdown_count(cluster)) == (False, "up", count)
    assert len(cluster.commands()) == 1


def assert_stays_cordoned(cluster, seconds):
    for _ in range(seconds // 10):
        cluster.run(10)
        assert is_cordoned(cluster)


def deploy(cluster, **spec):
    labels, spec = {"app": "web"}, {"nodeSelector": {names.LABEL_HOSTNAME: "node-m"}, **spec}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "app"}], **spec}}
    body = {"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": labels}, "template": template}}
    cluster.client.create_json(Deployment, body, NAMESPACE)
    cluster.run(5)


def web_pod_count(cluster):
    return len({write.name for write in cluster.writes() if write.resource == "pods" and write.name.startswith("web-")})


def block_drain(cluster):
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})


# Jobs that changed nothing


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("code", "request_machine"),
    [
        (ExitCode.INHIBITED, request_by_pod),
        (ExitCode.CREDENTIALS, request_by_user),
        (ExitCode.UNREACHABLE, request_by_schedule),
        (ExitCode.REJECTED, request_by_kubectl),
    ],
)
@pytest.mark.parametrize("has_claim", [True, False])
def test_request_gets_the_machine_after_a_job_that_changed_nothing(cluster, code, request_machine, has_claim):
    fail_shutdowns(cluster, code)
    if has_claim:
        cluster.delete_claim(boot(cluster), "Expired")
    else:
        add_machine(cluster)
        cluster.press_power_button()
    wait_for_shutdown(cluster)
    assert is_cordoned(cluster)
    request_machine(cluster)
    assert_taken_back(cluster)


@pytest.mark.exhaustive
def test_cluster_autoscaler_gets_the_machine_after_a_refusal(cluster):
    fail_shutdowns(cluster, ExitCode.REJECTED)
    cluster.delete_claim(boot(cluster, call=Call.INCREASE_SIZE, wakeOnDemand=None))
    wait_for_shutdown(cluster)
    assert cluster.increase_size()
    assert_taken_back(cluster)


@pytest.mark.exhaustive
def test_lasting_inhibitor_is_no_failure_and_the_machine_powers_off_after_it(cluster):
    fail_shutdowns(cluster, ExitCode.INHIBITED)
    cluster.delete_claim(boot(cluster), "Idle")
    wait_for_shutdown(cluster)
    cluster.run(7.5 * 300)
    assert shutdown_count(cluster) in {7, 8}
    assert [claim.status.shutdown_attempts for claim in cluster.claims() if claim.active] == [0]
    assert not {"PowerFlapping", "ShutdownJobFailed", "ShutdownAttemptLimitReached"} & set(cluster.reasons())
    assert cluster.get(Group, "pool").status.health == "healthy"
    cluster.set_power_script("off", "m")
    cluster.until("off", lambda: cluster.power() == "off", within=320, step=5)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("stop", [block_drain, lambda cluster: fail_shutdowns(cluster, ExitCode.INHIBITED)])
def test_only_a_user_takes_back_the_machine_of_a_deleted_claim(cluster, stop):
    claim = boot(cluster)
    stop(cluster)
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.run(2)
    request_by_pod(cluster)
    assert_stays_cordoned(cluster, 30)
    request_by_user(cluster)
    assert_taken_back(cluster)


# Jobs that may have sent their command


def fail_in_script(cluster):
    fail_shutdowns(cluster, ExitCode.REJECTED)  # The exit code of a script has no meaning.
    cluster.delete_claim(boot(cluster, slot={}), "Idle")
    wait_for_shutdown(cluster, 3)


def ignore_command(cluster):
    fail_shutdowns(cluster, ExitCode.DONE)
    cluster.delete_claim(boot(cluster, slot={}), "Idle")
    wait_for_shutdown(cluster, 3)


def refuse_after_unconfirmed_command(cluster, slot=None):
    fail_shutdowns(cluster, ExitCode.UNCONFIRMED)
    cluster.delete_claim(boot(cluster, slot), "Idle")
    wait_for_shutdown(cluster)
    fail_shutdowns(cluster, ExitCode.INHIBITED)


def refuse_after_lost_job(cluster):
    cluster.set_power_script("off", "m", commands_sent=0, seconds=60)
    cluster.delete_claim(boot(cluster), "Idle")
    wait_for_shutdown(cluster)
    cluster.client.delete(Job, "m-shutdown-1", NAMESPACE, propagation="Background")
    fail_shutdowns(cluster, ExitCode.CONNECTION)


def deny_retry_after_unconfirmed_command(cluster):
    refuse_after_unconfirmed_command(cluster)
    cluster.intercept_requests(RequestDenier([(RequestPattern("PATCH", ".*/jobs/.*"), RBAC_DENIAL)]).respond)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("fail", "request_machine"),
    [
        (refuse_after_unconfirmed_command, request_by_pod),
        (refuse_after_unconfirmed_command, request_by_kubectl),
        (refuse_after_unconfirmed_command, request_by_user),
        (refuse_after_lost_job, request_by_schedule),
        (deny_retry_after_unconfirmed_command, request_by_pod),
        (fail_in_script, request_by_pod),
        (ignore_command, request_by_pod),
    ],
)
def test_machine_that_may_have_received_its_power_off_gets_pods_after_ten_minutes(cluster, fail, request_machine):
    fail(cluster)
    request_machine(cluster)
    assert_stays_cordoned(cluster, 300)
    cluster.restart()
    assert_stays_cordoned(cluster, 290)
    assert_taken_back(cluster, within=40)


@pytest.mark.exhaustive
def test_ten_minutes_restart_if_the_node_was_not_ready(cluster):
    fail_in_script(cluster)
    request_by_pod(cluster)
    cluster.run(300)
    kubelet = cluster.simulated_machine("m").kubelet.agent
    cluster.call_in_loop(lambda: kubelet.set_ready(ready=False, reason="KubeletNotReady"))
    cluster.run(30)
    cluster.call_in_loop(lambda: kubelet.set_ready(ready=True))
    assert_stays_cordoned(cluster, 590)
    assert_taken_back(cluster, within=50)


@pytest.mark.exhaustive
def test_machine_gets_no_pods_while_its_device_may_force_a_stop(cluster):
    slot = redfish_slot_spec("m") | {"power": {"proxmox": PROXMOX, "timeoutSeconds": 900}}
    refuse_after_unconfirmed_command(cluster, slot)
    request_by_pod(cluster)
    assert_stays_cordoned(cluster, 890)
    assert_taken_back(cluster, within=40)


@pytest.mark.exhaustive
def test_network_outage_is_not_mistaken_for_an_unconfirmed_power_off(cluster):
    fail_shutdowns(cluster, ExitCode.UNCONFIRMED)
    cluster.delete_claim(boot(cluster, nodeObjects="Keep"), "Idle")
    wait_for_shutdown(cluster)
    request_by_pod(cluster)
    kubelet = cluster.simulated_machine("m").kubelet
    cluster.call_in_loop(kubelet.hang)
    cluster.run(150)
    cluster.call_in_loop(kubelet.resume)
    assert_stays_cordoned(cluster, 590)
    cluster.until("running", lambda: cluster.get(Pod, "work").status.phase == "Running", within=30)


@pytest.mark.exhaustive
def test_boot_after_a_power_off_is_remembered_without_its_claim(cluster):
    cluster.set_power_script("off", "m")
    cluster.delete_claim(boot(cluster, LATE_STOP), "Idle")
    cluster.until("off", lambda: not any(claim.holds_machine for claim in cluster.claims()), step=5)
    claim = cluster.claim_and_wait_until_ready()
    fail_shutdowns(cluster, ExitCode.CONNECTION)
    cluster.kill_operator()
    cluster.delete_claim(claim)
    patch_metadata(cluster.client, cluster.refetch(claim), {"finalizers": None})
    cluster.start()
    wait_for_shutdown(cluster, 2)
    request_by_user(cluster)
    cluster.until("uncordoned", lambda: not is_cordoned(cluster), within=10)


@pytest.mark.exhaustive
@pytest.mark.parametrize("request_machine", [request_by_schedule, request_by_kubectl])
def test_requested_machine_gets_neither_pods_nor_a_shutdown_while_a_delayed_stop_is_possible(cluster, request_machine):
    refuse_after_unconfirmed_command(cluster, LATE_STOP)
    request_machine(cluster)
    cluster.set_power_script("off", "m")
    assert_stays_cordoned(cluster, 900)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_returned_machine_gets_no_claims_while_a_delayed_stop_stays_possible(cluster):
    refuse_after_unconfirmed_command(cluster, LATE_STOP)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    cluster.run(30)
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    request_by_pod(cluster)
    assert_stays_cordoned(cluster, 20)
    assert not [claim.name for claim in cluster.claims() if claim.status.reason == "DeadlineExceeded"]


@pytest.mark.exhaustive
def test_refusal_after_a_before_container_proves_nothing(cluster):
    fail_shutdowns(cluster, ExitCode.INHIBITED)
    slot = redfish_slot_spec("m")
    slot["power"] = {"startup": slot["power"], "shutdown": slot["power"] | {"before": {"image": "app"}}}
    claim = boot(cluster, slot)
    cluster.delete_claim(claim, "Idle")
    wait_for_shutdown(cluster)
    request_by_pod(cluster)
    assert_stays_cordoned(cluster, 100)


# Reasons that are withdrawn


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("ending", ["undo", "expiry", "claim"])
def test_end_of_mode_off_cancels_its_blocked_drain(cluster, ending):
    boot(cluster, call=Call.MANUAL, drain={"timeout": "10s"})
    block_drain(cluster)
    until = cluster.time.now() + timedelta(seconds=33) if ending == "expiry" else None
    modes.set_off(user(cluster), cluster.slot(), until)
    assert_stays_cordoned(cluster, 30)
    message = cluster.condition(cluster.slot(), "DrainBlocked").message
    assert message.index("auto m") < message.index("--force")
    if ending == "undo":
        modes.set_auto(user(cluster), cluster.slot(), end_initial_requests=False)
    elif ending == "claim":
        request_by_user(cluster)
    assert_taken_back(cluster)


@pytest.mark.exhaustive
def test_power_cut_keeps_a_refused_machine_cordoned_only_while_it_lasts(cluster):
    fail_shutdowns(cluster, ExitCode.INHIBITED)
    boot(cluster, ups=UPS_SPEC)
    cluster.ups.report(LOW_BATTERY)
    wait_for_shutdown(cluster)
    request_by_pod(cluster)
    assert_stays_cordoned(cluster, 30)
    cluster.ups.report(MAINS)
    cluster.run(300)
    assert_taken_back(cluster)


@pytest.mark.exhaustive
def test_abandoned_power_test_gives_the_machine_back(cluster):
    boot(cluster)
    block_drain(cluster)
    test = PowerTest(until=cluster.time.now() + timedelta(seconds=32), was_running=True)
    cluster.annotate(cluster.slot(), test.to_annotation())
    assert_stays_cordoned(cluster, 30)
    assert_taken_back(cluster)


# Pods that come back during the drain

TOLERATES_ALL = {"tolerations": [{"operator": "Exists"}]}


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("spec", "cause", "pod_count"),
    [(TOLERATES_ALL, 'toleration "operator: Exists"', 2), ({"nodeName": "node-m"}, "spec.nodeName", 3)],
)
def test_drain_waits_instead_of_evicting_replacements(cluster, spec, cause, pod_count):
    boot(cluster)
    deploy(cluster, **spec)
    modes.set_off(user(cluster), cluster.slot(), None)
    cluster.run(20)
    cluster.restart()
    cluster.run(20)
    assert (web_pod_count(cluster), cluster.commands()) == (pod_count, ["on"])
    assert cause in cluster.condition(cluster.slot(), "DrainBlocked").message
    cluster.client.delete(Deployment, "web", NAMESPACE)
    cluster.until("off", lambda: cluster.power() == "off", within=60)


@pytest.mark.exhaustive
@pytest.mark.parametrize("override", ["force", "kill switch", "power cut"])
def test_override_goes_on_without_the_replacement_which_wakes_no_machine(cluster, override):
    boot(cluster, ups=UPS_SPEC, nodeObjects="Delete")
    deploy(cluster, **TOLERATES_ALL)
    if override == "force":
        modes.set_off(user(cluster), cluster.slot(), None, force=True)
    cluster.apply_schedule(schedule=ALL_DAY, mode="OnDemand", killSwitch=override == "kill switch")
    cluster.ups.report(LOW_BATTERY if override == "power cut" else MAINS)
    cluster.until("off", lambda: cluster.power() == "off", within=60)
    assert web_pod_count(cluster) == 2
    cluster.apply_schedule(killSwitch=False)
    cluster.ups.report(MAINS)
    modes.set_auto(user(cluster), cluster.slot(), end_initial_requests=False)
    cluster.run(900)
    assert (web_pod_count(cluster), cluster.commands()) == (3, ["on", "off"])
    request_by_pod(cluster)
    cluster.until("another pod wakes the machine", lambda: cluster.power() == "up", within=30)


@pytest.mark.exhaustive
@pytest.mark.parametrize("request_machine", [request_by_pod, request_by_user, request_by_schedule])
def test_returned_machine_must_outlast_the_job_that_its_reclaim_stopped(cluster, request_machine):
    boot(cluster, {})
    cluster.set_power_script("off", "m", commands_sent=0, seconds=60)
    wait_for_shutdown(cluster)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    cluster.run(60)
    assert cluster.condition(cluster.slot(), "JobLost") is None, "its message promises another shutdown"
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    cluster.run(5)
    request_machine(cluster)
    assert_stays_cordoned(cluster, 520)
    assert_taken_back(cluster, within=90)
