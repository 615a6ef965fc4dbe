"""The reason why a Job cannot start stays on the slot until a later Job of that type has started."""

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec

from homelab_api.conditions import Severity
from homelab_api.core import CoreNode, Job, Pod
from homelab_api.v2alpha1 import Group, Node, SlotCondition
from homelab_autoscaler.doctor.conditions import check_conditions
from homelab_autoscaler.doctor.finding import CheckOutcome
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault
from kube_sandbox.kubelet.runtime import NotReadyYetError

pytestmark = pytest.mark.faults

SECRET, IMAGE, UNSCHEDULABLE, DENIED = 'secret "ssh" not found', "no such image", "Unschedulable", "exceeded quota"
KEY, CONFIG_MAP = "couldn't find key token in Secret lab/plug", 'configmap "scripts" not found'
WAITING_REASONS = {
    SECRET: "ContainerCreating",
    CONFIG_MAP: "ContainerCreating",
    KEY: "CreateContainerConfigError",
    IMAGE: "ImagePullBackOff",
}


def break_jobs(cluster, cause, command):
    if cause == UNSCHEDULABLE:
        cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": True}}))
    elif cause == DENIED:
        fault = Fault(kind="error", code=403, verb="create", resource="/pods", subresource="", message=cause)
        cluster.plane.server.faults.add(fault)
    else:
        cluster.set_power_script(command, "m", kubelet_error=NotReadyYetError(cause, waiting=WAITING_REASONS[cause]))


def fix_jobs(cluster):
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": None}}))
    cluster.plane.server.faults.clear()
    cluster.scripts.scripts.clear()


def problems(cluster):
    conditions = cluster.slot().status.conditions
    return " ".join(entry.message for entry in conditions if SlotCondition.severity(entry) is Severity.PROBLEM)


def health(cluster):
    return cluster.get(Group, "pool").status.health


def wait_for_cause(cluster, cause):
    cluster.until("the cause is reported", lambda: cause in problems(cluster), within=30)


def expect_cause_for(cluster, cause, seconds, step=2):
    for _ in range(seconds // step):
        cluster.run(step)
        assert cause in problems(cluster), cluster.describe()
        assert health(cluster) != "healthy", cluster.describe()
    findings = check_conditions(read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,))))
    assert any(cause in finding.message for finding in findings if finding.status is CheckOutcome.FAIL)


def expect_no_problem(cluster):
    cluster.until("no problem", lambda: not problems(cluster) and health(cluster) == "healthy", within=30)


def request_startup(cluster, cause):
    cluster.add_machine(boot_seconds=5)
    break_jobs(cluster, cause, "on")
    claim = cluster.create_manual_claim("first")
    wait_for_cause(cluster, cause)
    return claim


@pytest.mark.matrix
@pytest.mark.parametrize("cause", [SECRET, KEY, CONFIG_MAP, IMAGE, UNSCHEDULABLE, DENIED])
def test_startup_problem_outlasts_its_request_and_a_restart(cluster, cause):
    claim = request_startup(cluster, cause)
    cluster.run(25)  # Until then, a pod that is being created may be about to start, so its boot is awaited.
    cluster.delete_claim(claim)
    expect_cause_for(cluster, cause, 40, step=4)
    cluster.restart()
    expect_cause_for(cluster, cause, 20)
    fix_jobs(cluster)
    cluster.create_manual_claim("second")
    expect_no_problem(cluster)


@pytest.mark.exhaustive
def test_startup_problem_is_reported_through_all_attempts_and_in_each_failed_claim(cluster):
    request_startup(cluster, SECRET)
    expect_cause_for(cluster, SECRET, 1000)
    assert cluster.condition(cluster.slot(), "Exhausted")
    assert [SECRET in claim.status.message for claim in cluster.claims()] == [True] * 3
    last = cluster.create_manual_claim("last", call="IncreaseSize")
    cluster.run(5)
    assert cluster.reason(last) == "AttemptLimitExceeded"
    assert SECRET in cluster.refetch(last).status.message


@pytest.mark.parametrize("loss", ["deleted Job", "operator down"])
def test_failed_claim_names_the_cause_although_the_pod_is_gone(cluster, loss):
    claim = request_startup(cluster, SECRET)
    if loss == "deleted Job":
        cluster.client.delete(Job, cluster.jobs()[0].name, NAMESPACE)
        cluster.client.delete(Pod, cluster.pods()[0].name, NAMESPACE)
    else:
        cluster.kill_operator()
        cluster.run(340)
        cluster.start()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=2000, step=10)
    assert SECRET in cluster.refetch(claim).status.message
    expect_cause_for(cluster, SECRET, 20)


@pytest.mark.matrix
@pytest.mark.parametrize("cause", [SECRET, UNSCHEDULABLE, DENIED])
@pytest.mark.parametrize("event", ["deleted Job", "new request"])
def test_shutdown_problem_stays_until_a_shutdown_starts(cluster, event, cause):
    cluster.add_machine(boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready()
    break_jobs(cluster, cause, "off")
    cluster.delete_claim(claim)
    wait_for_cause(cluster, cause)
    if event == "deleted Job":
        cluster.client.delete(Job, "m-shutdown-1", NAMESPACE)
    else:
        claim = cluster.create_manual_claim("again")
    expect_cause_for(cluster, cause, 60)
    fix_jobs(cluster)
    if event == "new request":
        cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off", within=900, step=5)
    expect_no_problem(cluster)


@pytest.mark.matrix
@pytest.mark.parametrize("cause", [IMAGE, DENIED])
def test_activity_check_problem_stays_while_the_machine_is_requested_again(cluster, cause):
    cluster.add_machine(slot=redfish_slot_spec("m") | {"activityCheck": ACTIVITY_CHECK}, boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready()
    break_jobs(cluster, cause, "query")
    cluster.delete_claim(claim, "DeletedByHand")
    wait_for_cause(cluster, cause)
    expect_cause_for(cluster, cause, 200, step=10)
    claim = cluster.create_manual_claim("again")
    expect_cause_for(cluster, cause, 200, step=10)
    fix_jobs(cluster)
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.until("off", lambda: cluster.power() == "off", within=400, step=5)
    expect_no_problem(cluster)


def test_error_of_a_later_job_replaces_the_problem_and_outlasts_its_claim(cluster):
    cluster.add_machine(slot=redfish_slot_spec("m"))
    break_jobs(cluster, SECRET, "on")
    claim = cluster.create_claim()
    wait_for_cause(cluster, SECRET)
    error = 'the Secret has no key "password"'
    result = PowerResult(message=error)
    cluster.set_power_script("on", "m", seconds=0, commands_sent=0, code=ExitCode.SETTING, result=result)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=200)
    cluster.delete_claim(claim)
    expect_cause_for(cluster, error, 20)
    assert cluster.phase(claim) == "gone"
    assert SECRET not in problems(cluster)


def test_change_of_the_spec_ends_the_problem(cluster):
    cluster.delete_claim(request_startup(cluster, IMAGE))
    expect_cause_for(cluster, IMAGE, 40)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"startupPodSpec": {"image": "corrected"}}}))
    expect_no_problem(cluster)
