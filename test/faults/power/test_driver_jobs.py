"""How the operator handles the results of power driver Jobs and power status probes.

Unless a test scripts the result, the real Redfish driver runs against a simulated BMC.
"""

from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.cluster import VirtualCluster
from virtual.drivers import DriverRun, redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.core import Job, Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeReclaim, SlotCondition
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.doctor.devices import check_mac_addresses
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget
from homelab_autoscaler.lifecycle.probes import DEBUG_PROBE_PREFIX, MAC_PROBE_PREFIX
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.probe_record import ProbeRecord
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults

# Exit codes of a power driver.
CREDENTIALS_CODE = 11
UNCONFIRMED_CODE = 14


@pytest.fixture
def redfish_cluster(cluster):
    cluster.add_machine(slot=redfish_slot_spec("m"))
    return cluster


def script_driver_result(cluster, action, code, message, seconds=0.5, **fields):
    """Script the driver's exit code and result. It sends no power command."""
    result = PowerResult(message=message, **fields)
    cluster.set_power_script(action, "m", commands_sent=0, code=code, seconds=seconds, result=result)


def is_reported_silent(cluster):
    condition = cluster.condition(cluster.slot(), SlotCondition.POWER_UNKNOWN)
    return condition is not None and condition.reason == "NotResponding"


def force_off(cluster):
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)


def shutdown_jobs(cluster):
    created = [write.name for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    return [name for name in created if "shutdown" in name]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("status", "is_readable"), [(504, False), (400, True)])
def test_machine_that_boots_despite_an_error_reply_is_powered_off_once_it_responds(
    redfish_cluster, monkeypatch, status, is_readable
):
    claim, forward = redfish_cluster.create_claim(), DriverRun._request

    async def request(run, method, *rest):
        answer = await forward(run, method, *rest)
        is_failing = job_commands(redfish_cluster)[-1:] == ["on"] and not has_failed
        return (status, b"") if is_failing and (method == "POST" or not is_readable) else answer

    has_failed = False
    monkeypatch.setattr(DriverRun, "_request", request)
    redfish_cluster.make_unbootable("m")
    redfish_cluster.until("failed", lambda: redfish_cluster.phase(claim) == "failed", within=900)
    has_failed = True
    redfish_cluster.until("reported", lambda: is_reported_silent(redfish_cluster), within=900, step=10)
    assert "off" not in job_commands(redfish_cluster)
    redfish_cluster.make_bootable("m")
    redfish_cluster.call_in_loop(redfish_cluster.simulated_machine("m").reboot)
    redfish_cluster.until("off", lambda: is_off_and_idle(redfish_cluster), within=300)
    assert job_commands(redfish_cluster)[:2] == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("pod_exists", [True, False])
def test_new_leader_forgets_a_startup_only_if_pod_proves_no_command_was_sent(redfish_cluster, pod_exists):
    """Only the pod of a finished Job can prove that no command was sent."""
    script_driver_result(redfish_cluster, "on", CREDENTIALS_CODE, "refused", seconds=30)
    claim = redfish_cluster.create_claim()
    redfish_cluster.until("running", lambda: redfish_cluster.scripts.runs, within=30)
    redfish_cluster.kill_operator()
    redfish_cluster.run(60)
    if not pod_exists:
        for pod in redfish_cluster.pods():
            redfish_cluster.client.delete(Pod, pod.name, "lab", grace_period=0)
    redfish_cluster.start()
    redfish_cluster.until(
        "finalizer removed",
        lambda: redfish_cluster.phase(claim) == "failed" and not redfish_cluster.refetch(claim).committed,
        within=900,
    )
    assert (Boot.read(redfish_cluster.slot()).startup is None, shutdown_jobs(redfish_cluster)) == (pod_exists, [])


def test_claim_of_unreachable_machine_ends_after_one_forced_shutdown_attempt(redfish_cluster):
    redfish_cluster.make_unbootable("m")
    script_driver_result(redfish_cluster, "off", ExitCode.UNREACHABLE, "no response")
    claim = redfish_cluster.create_claim()
    redfish_cluster.until(
        "command sent",
        lambda: "on" in job_commands(redfish_cluster) and all(job.finished for job in redfish_cluster.jobs()),
    )
    force_off(redfish_cluster)
    redfish_cluster.until("gone", lambda: redfish_cluster.phase(claim) == "gone", within=800, step=20)
    assert len(shutdown_jobs(redfish_cluster)) == 1
    assert redfish_cluster.slot().status.display_status == "Problem"


def retarget_slot(cluster, configured_with, action):
    """Point the slot's power configuration at another machine."""
    if configured_with == "driver":
        patch = {"power": {"redfish": {"system": "other"}}}
    else:
        field = "startupPodSpec" if action == "on" else "shutdownPodSpec"
        patch = {field: {"command": [action, "other"]}}
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": patch}))


@pytest.mark.parametrize(
    ("configured_with", "action", "killed"),
    [("driver", "on", False), ("driver", "off", True), ("script", "on", True), ("script", "off", False)],
)
@pytest.mark.matrix
def test_job_uses_slot_spec_from_time_of_unsuspend(cluster, configured_with, action, killed):
    """The Job targets the other machine if the slot is edited between its creation and its unsuspend."""
    cluster.add_machine(slot=redfish_slot_spec("m") if configured_with == "driver" else None)
    cluster.add_machine("other", create_slot=False, on=action == "off")
    claim = cluster.claim_and_wait_until_ready() if action == "off" else None

    def is_job_creation(method, target, _):
        return method == "POST" and target.endswith("/jobs")

    hook = RequestHook(
        cluster, is_job_creation, action=lambda: retarget_slot(cluster, configured_with, action), kills_operator=killed
    )
    if claim is not None:
        cluster.delete_claim(claim)
    else:
        cluster.create_claim()
    cluster.until("edited", lambda: hook.triggered, within=120)
    if killed:
        cluster.run(2)
        cluster.restart()
    cluster.until("command sent", lambda: action in cluster.commands("other"), within=120)
    assert cluster.commands("m") == ([] if action == "on" else ["on"])
    assert cluster.commands("other") == [action]


def power_condition(cluster):
    found = next((entry for entry in cluster.slot().status.conditions if entry.type == SlotCondition.POWER), None)
    return (found.status, found.reason) if found else None


def probe_count(cluster):
    created = [write.name for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    return len([name for name in created if "probe" in name])


def request_probe(cluster, value):
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_PROBE: value}}})
    cluster.client.patch(Node, "m", "lab", patch)


def test_pool_is_degraded_from_a_failed_probe_until_the_next_boot(redfish_cluster):
    cluster, result = redfish_cluster, PowerResult(message='Secret "bmc" does not exist')
    cluster.set_power_script("query", "m", commands_sent=0, code=ExitCode.SETTING, result=result)
    request_probe(cluster, "1")
    cluster.run(10)
    assert cluster.get(Group, "pool").status.health == "degraded"
    cluster.claim_and_wait_until_ready()
    cluster.run(1)
    assert cluster.get(Group, "pool").status.health == "healthy"


def test_probe_reports_why_its_pod_cannot_start(redfish_cluster):
    redfish_cluster.set_power_script("query", "m", image_missing=True)
    request_probe(redfish_cluster, "1")
    redfish_cluster.until(
        "reported", lambda: "cannot start: ImagePullBackOff" in str(redfish_cluster.slot().status.conditions), within=10
    )
    redfish_cluster.until("timed out", lambda: ProbeRecord.read(redfish_cluster.slot()).message, within=150, step=10)
    assert ProbeRecord.read(redfish_cluster.slot()).message == "ImagePullBackOff: no such image"


@pytest.mark.slow
def test_requested_probe_runs_without_blocking_startup(redfish_cluster):
    redfish_cluster.run(30)
    redfish_cluster.set_power_script("query", "m", hangs=True)
    request_probe(redfish_cluster, "1")
    redfish_cluster.until(
        "the probe runs", lambda: ("query", "m") in [run[:2] for run in redfish_cluster.scripts.runs], within=30
    )
    claim = redfish_cluster.claim_and_wait_until_ready()
    assert redfish_cluster.slot().status.last_claim is None
    assert redfish_cluster.phase(claim) == "ready"
    redfish_cluster.scripts.scripts.clear()
    request_probe(redfish_cluster, "2")
    redfish_cluster.until(
        "answered", lambda: "the machine is on" in ProbeRecord.read(redfish_cluster.slot()).message, within=60
    )
    redfish_cluster.run(30)
    assert ProbeRecord.read(redfish_cluster.slot()).request == "2"


def test_probe_without_a_pod_is_cancelled_before_a_startup(redfish_cluster):
    cluster = redfish_cluster
    cluster.run(30)
    RequestHook(cluster, is_job_creation, action=cluster.create_claim)
    request_probe(cluster, "1")
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within=120)
    assert ProbeRecord.read(cluster.slot()).outcome == "Skipped"
    assert [job.name for job in cluster.client.list(Job, "lab").items if "probe" in job.name] == []


def test_machine_details_show_the_result_of_a_driver_as_a_sentence(redfish_cluster):
    cluster = redfish_cluster
    cluster.claim_and_wait_until_ready()
    pool = read_pool_snapshot(cluster.client, "lab", cluster.clock)
    reader = MachineDetailReader(cluster.client, cluster.clock, cluster.settings, ScheduleStateCache(), ())
    (job,) = reader.read(find_machine(pool, "lab", "m"), pool).jobs
    assert job.message.startswith("on: redfish: the machine powered on")


def test_probe_with_a_transcript_is_kept_until_the_next_probe_or_its_ttl(redfish_cluster):
    def probe(value):
        request_probe(redfish_cluster, value)
        redfish_cluster.run(30)
        record = ProbeRecord.read(redfish_cluster.slot())
        assert (record.request, record.result.power) == (value, "off")
        return [job.name for job in redfish_cluster.jobs()]

    (first,), (second,) = probe(f"{DEBUG_PROBE_PREFIX}1"), probe(f"{DEBUG_PROBE_PREFIX}2")
    assert first != second
    assert probe("3") == []
    assert probe(f"{DEBUG_PROBE_PREFIX}4")
    redfish_cluster.run(600)
    assert redfish_cluster.jobs() == []
    assert probe_count(redfish_cluster) == 4


def probe_times(cluster, since):
    """Return the creation times of the probe Jobs, in seconds after `since`."""
    created = [write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    jobs = [Job.from_json(write.after) for write in created if "probe" in write.name]
    return [(job.metadata.creation_timestamp - since).total_seconds() for job in jobs]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("interval", "answer", "downtime", "times"),
    [(10, "on", 0, [10]), (10, "off", 0, [10, 20]), (10, "on", 29, [29]), (10, "on", 30, []), (0, "off", 0, [])],
)
def test_device_is_probed_after_a_boot_and_again_only_if_it_contradicts(interval, answer, downtime, times):
    """Probes run at `times` seconds after the claim became ready, given the `probe_after` setting `interval`."""
    with VirtualCluster(settings=Settings(probe_after=interval)) as cluster:
        cluster.start()
        cluster.add_machine(slot=redfish_slot_spec("m"), boot_seconds=2)
        cluster.set_power_script("on", "m")
        script_driver_result(cluster, "query", 0, f"redfish: the machine is {answer}", power_state=answer)
        ready_at = cluster.refetch(cluster.claim_and_wait_until_ready()).status.ready_at
        if downtime:
            cluster.kill_operator()
            cluster.run(downtime - (cluster.time.now() - ready_at).total_seconds())
            cluster.start()
        cluster.run(35)
        assert probe_times(cluster, ready_at) == times
        assert cluster.reasons("m").count("PowerMismatch") == (len(times) == 2)


@pytest.mark.slow
@pytest.mark.parametrize(("answer", "sleep", "count"), [("off", None, 1), ("on", None, 3), ("on", "keepNode", 1)])
@pytest.mark.matrix
def test_device_on_after_shutdown_is_mismatch_unless_machine_may_sleep(answer, sleep, count):
    with VirtualCluster(settings=Settings(probe_after=60)) as cluster:
        cluster.start()
        cluster.add_machine(slot=redfish_slot_spec("m", sleep=sleep), boot_seconds=2)
        for action in ("on", "off"):
            cluster.set_power_script(action, "m")
        script_driver_result(cluster, "query", 0, f"redfish: the machine is {answer}", power_state=answer)
        claim = cluster.claim_and_wait_until_ready()
        cluster.delete_claim(claim)
        cluster.run(200)
        assert probe_count(cluster) == count
        assert bool(cluster.condition(cluster.slot(), SlotCondition.POWER_MISMATCH)) == (count > 1)


@pytest.mark.slow
def test_login_can_be_checked_during_a_freeze_without_a_power_command(redfish_cluster):
    until = format_time(redfish_cluster.time.now() + timedelta(hours=1))
    redfish_cluster.annotate(redfish_cluster.get(Group, "pool"), {Freeze.annotation: until})
    redfish_cluster.run(10)
    request_probe(redfish_cluster, "1")
    redfish_cluster.until("answered", lambda: ProbeRecord.read(redfish_cluster.slot()).result, within=60)
    assert ProbeRecord.read(redfish_cluster.slot()).outcome == "Passed"
    assert job_commands(redfish_cluster) == []


@pytest.mark.slow
@pytest.mark.parametrize(("running", "outcome"), [(True, "Failed"), (False, "Skipped")])
@pytest.mark.matrix
def test_probe_without_response_fails_only_while_the_node_is_running(redfish_cluster, running, outcome):
    if running:
        redfish_cluster.claim_and_wait_until_ready()
    script_driver_result(redfish_cluster, "query", 15, "ssh: the machine does not respond")
    request_probe(redfish_cluster, "1")
    redfish_cluster.until("answered", lambda: ProbeRecord.read(redfish_cluster.slot()).result, within=30)
    assert ProbeRecord.read(redfish_cluster.slot()).outcome == outcome


def test_probe_of_slot_without_driver_is_answered_without_job(cluster):
    cluster.add_machine()
    request_probe(cluster, "1")
    cluster.until("answered", lambda: "no power driver" in ProbeRecord.read(cluster.slot()).message, within=30)
    assert probe_count(cluster) == 0
    assert power_condition(cluster) is None


@pytest.mark.slow
def test_powered_on_machine_that_never_joins_is_reported_as_possibly_hung(redfish_cluster):
    redfish_cluster.make_unbootable("m")
    redfish_cluster.call_in_loop(redfish_cluster.simulated_machine("m").press_button)
    redfish_cluster.run(5)
    claim = redfish_cluster.create_claim()
    redfish_cluster.until("failed", lambda: redfish_cluster.phase(claim) == "failed", within=600)
    assert "already on. The machine may be hung" in redfish_cluster.refetch(claim).status.message
    redfish_cluster.until("reported", lambda: is_reported_silent(redfish_cluster), within=400, step=30)
    assert job_commands(redfish_cluster) == [], "the operator did not power the machine on"

    force_off(redfish_cluster)
    redfish_cluster.until("off", lambda: is_off_and_idle(redfish_cluster), within=600)
    assert not is_reported_silent(redfish_cluster)


@pytest.mark.exhaustive
def test_hung_machine_that_the_operator_powered_on_is_reported_and_stays_on(redfish_cluster):
    claim = redfish_cluster.claim_and_wait_until_ready()
    redfish_cluster.set_behaviour("m", kubelet_hung=True)
    redfish_cluster.until("gone", lambda: redfish_cluster.reason(claim) == "MachineGone", within=1200, step=30)
    redfish_cluster.run(600)
    assert (job_commands(redfish_cluster), is_reported_silent(redfish_cluster)) == (["on"], True)


@pytest.mark.exhaustive
def test_reclaim_prevents_pending_forced_power_off(cluster):
    """The operating system is slow to shut down, and the forced power-off would follow after a minute."""
    device = redfish_slot_spec("m")
    device["power"]["redfish"]["hardAfterSeconds"] = 60
    cluster.add_machine(slot=device, stop_seconds=600)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("shutdown command sent", lambda: "off" in job_commands(cluster), within=300)
    cluster.run(30)
    reclaim = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, reclaim, "lab")
    cluster.run(300)
    assert job_commands(cluster) == ["on", "off"], "no ForceOff"
    assert cluster.power() == "stopping"


@pytest.mark.parametrize(("configured_mac", "outcome"), [("52-54-00-12-34-AB", "PASS"), ("02:00:00:00:00:00", "FAIL")])
@pytest.mark.matrix
def test_mac_address_probe_uses_host_network_and_reports_mismatch(cluster, configured_mac, outcome):
    cluster.assembly = replace(
        cluster.assembly, pod_policy=replace(cluster.assembly.pod_policy, allow_wake_on_lan=True)
    )
    cluster.restart()
    power = {"startup": {"wakeOnLan": {"mac": configured_mac}}, "shutdown": redfish_slot_spec("m")["power"]}
    cluster.add_machine(slot={**redfish_slot_spec("m"), "power": power})
    cluster.set_power_script("on", "m")
    cluster.claim_and_wait_until_ready()
    script_driver_result(cluster, "query", 0, "wakeOnLan: found", mac_address="52:54:00:12:34:ab")
    probe_request = {"annotations": {names.ANNOTATION_PROBE: f"{MAC_PROBE_PREFIX}1"}}
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": probe_request}))
    cluster.until("answered", lambda: ProbeRecord.read(cluster.slot()).message, within=30)
    probe_pod = next(write.after for write in cluster.writes() if write.resource == "pods" and "probe" in write.name)
    assert probe_pod["spec"]["hostNetwork"]
    assert "lastAddress" in probe_pod["metadata"]["annotations"][names.ANNOTATION_POWER_REQUEST]
    mac_probes = [(cluster.slot(), ProbeRecord.read(cluster.slot()).result)]
    (finding,) = check_mac_addresses(DoctorState(DoctorTarget(("lab",)), mac_probes=mac_probes))
    assert finding.status == outcome
    assert "52:54:00:12:34:ab" in finding.message


@pytest.mark.slow
def test_driver_pod_prefers_operator_node_to_avoid_image_pull(redfish_cluster):
    redfish_cluster.assembly = replace(
        redfish_cluster.assembly, jobs=replace(redfish_cluster.assembly.jobs, image_node="host")
    )
    redfish_cluster.restart()
    redfish_cluster.claim_and_wait_until_ready()
    pod = next(write.after for write in redfish_cluster.writes() if write.resource == "pods")["spec"]
    (preferred,) = pod["affinity"]["nodeAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert preferred["preference"]["matchFields"][0]["values"] == ["host"]
    assert pod["containers"][0]["imagePullPolicy"] == "IfNotPresent"


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("code", "state", "label", "power", "may_have_started"),
    [
        (0, "on", "on", ("True", "DeviceReportsOn"), True),
        (0, "off", "off", ("False", "DeviceReportsOff"), True),
        (CREDENTIALS_CODE, None, "authentication failed", ("Unknown", "NotQueried"), False),
        (UNCONFIRMED_CODE, None, "not confirmed", ("Unknown", "NotConfirmed"), True),
    ],
)
def test_driver_result_sets_the_power_condition_and_the_record_of_the_startup(
    redfish_cluster, code, state, label, power, may_have_started
):
    script_driver_result(redfish_cluster, "on", code, "redfish: a text", power_state=state)
    redfish_cluster.set_power_script("query", "m", commands_sent=0, hangs=True)
    redfish_cluster.run(1)
    assert power_condition(redfish_cluster) == ("Unknown", "NotQueried")
    claim = redfish_cluster.create_claim()
    redfish_cluster.run(10)
    assert redfish_cluster.phase(claim) == ("failed" if code else "booting")
    assert (bool(Boot.read(redfish_cluster.slot()).startup), shutdown_jobs(redfish_cluster)) == (may_have_started, [])
    redfish_cluster.restart()
    redfish_cluster.run(1)
    (found,) = (entry for entry in redfish_cluster.slot().status.conditions if entry.type == SlotCondition.POWER)
    assert (found.status, found.reason, found.message) == (
        *power,
        f"Job {claim.name}-startup: {label}: redfish: a text",
    )
    assert not code or redfish_cluster.refetch(claim).status.message == found.message
    assert redfish_cluster.slot().status.observed_generation == 1
