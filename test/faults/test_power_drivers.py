"""What a power driver's Job says about the machine, and what the manager makes of it. On virtual time.

Where no end is dictated the product's own Redfish driver runs against the simulated BMC.
"""

import json
from dataclasses import replace

import pytest
from virtual.cluster import VirtualCluster
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import Job, Pod
from homelab_api.v2alpha1 import ClaimCondition, Node, NodeReclaim, SlotCondition
from homelab_autoscaler.doctor.devices import check_mac_addresses
from homelab_autoscaler.lifecycle.power_status.probes import MAC_PROBE_PREFIX, ProbeRecord
from homelab_autoscaler.power.request import NOTHING_SENT_CODES
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.settings import Settings

pytestmark = pytest.mark.faults


@pytest.fixture
def driven(cluster):
    cluster.machine(slot=redfish_slot_spec("m"))
    return cluster


def says(cluster, way, code, words, **script):
    """The driver ends like this, without a command unless told otherwise."""
    cluster.script(way, "m", **{"sends": 0, "code": code, "says": words, **script})


def shutdown_jobs(cluster):
    made = [write.name for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    return [name for name in made if "shutdown" in name]


@pytest.mark.slow
def test_a_machine_is_switched_on_and_off_through_its_bmc(driven):
    claim = driven.ready()
    driven.run(60)
    driven.delete_claim(claim)
    driven.until("off", lambda: is_off_and_idle(driven))
    assert job_commands(driven) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-158")
@pytest.mark.parametrize("code", sorted(NOTHING_SENT_CODES))
def test_a_boot_whose_driver_sent_nothing_owes_no_shutdown_and_says_why(driven, code):
    says(driven, "on", code, "credentials: the BMC refuses them: check the Secret")
    claim = driven.claim()
    driven.until("failed", lambda: driven.phase(claim) == "failed", within=120)
    assert driven.reason(claim) == "StartupJobFailed"
    assert "the BMC refuses them: check the Secret" in driven.refetch(claim).status.message
    assert any("check the Secret" in said.message for said in driven.reported if said.reason == "ClaimFailed")
    driven.until("let go", lambda: not driven.refetch(claim).committed, within=60)
    driven.run(300)
    assert shutdown_jobs(driven) == []


@pytest.mark.slow
def test_a_boot_whose_command_was_not_proven_is_reversed(driven):
    says(driven, "on", 14, "not proven: its device still says off", sends=1)
    claim = driven.claim()
    driven.until("failed", lambda: driven.phase(claim) == "failed", within=120)
    driven.until("off", lambda: is_off_and_idle(driven))
    assert job_commands(driven) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-158")
@pytest.mark.parametrize("pod_is_there", [True, False])
def test_a_new_leader_believes_the_pod_and_without_it_the_debt_stands(driven, pod_is_there):
    """Only an ended Job says that nothing was sent, and only by its pod."""
    says(driven, "on", 11, "credentials: refused", seconds=30)
    claim = driven.claim()
    driven.until("it runs", lambda: driven.scripts.runs, within=30)
    driven.kill()
    driven.run(60)
    if not pod_is_there:
        for pod in driven.pods():
            driven.client.delete(Pod, pod.name, "lab", grace_period=0)
    driven.start()
    driven.until("let go", lambda: driven.phase(claim) == "failed" and not driven.refetch(claim).committed, within=900)
    assert len(shutdown_jobs(driven)) == (0 if pod_is_there else 1)


@pytest.mark.slow
def test_a_withdrawn_boot_whose_driver_nobody_heard_is_reversed(driven):
    """It ended without a command, and its pod went with its Job before anybody could read that."""
    says(driven, "on", 13, "refused: stopped before a command was sent", seconds=0.5)
    claim = driven.claim()
    driven.until("it runs", lambda: driven.scripts.runs, within=30, step=0.1)
    driven.delete_claim(claim)
    driven.until("gone", lambda: driven.phase(claim) == "gone", within=300)
    assert len(shutdown_jobs(driven)) == 1


def test_a_machine_that_never_came_and_where_nobody_answers_has_one_shutdown_tried(driven):
    driven.set_behaviour("m", dead=True)
    says(driven, "off", 15, "nobody there: ssh: nobody answered for 30 s")
    claim = driven.claim()
    driven.until("failed", lambda: driven.phase(claim) == "failed", within=900)
    driven.until("let go", lambda: not driven.refetch(claim).committed, within=300)
    unknown = driven.condition(driven.slot(), SlotCondition.POWER_UNKNOWN)
    assert "found nobody (nobody there: ssh: nobody answered for 30 s)" in unknown.message
    driven.run(3600)
    assert len(shutdown_jobs(driven)) == 1
    ledger = json.loads(driven.slot().metadata.annotations[names.ANNOTATION_SHUTDOWN_LEDGER])
    assert ledger["releases"] == [], "no power command, so nothing for PowerFlapping to count"


def test_a_withdrawn_claim_of_a_machine_that_never_came_ends_after_the_same_one_try(driven):
    driven.set_behaviour("m", dead=True)
    says(driven, "off", 15, "nobody there")
    claim = driven.claim()
    driven.until("told", lambda: "on" in job_commands(driven) and all(job.finished for job in driven.jobs()))
    driven.delete_claim(claim)
    driven.until("gone", lambda: driven.phase(claim) == "gone", within=600)
    assert len(shutdown_jobs(driven)) == 1
    assert driven.condition(driven.slot(), SlotCondition.POWER_UNKNOWN)


def test_shutdowns_that_fail_say_what_the_driver_said_last(driven):
    claim = driven.ready()
    says(driven, "off", 13, "refused: the BMC knows no GracefulShutdown")
    driven.delete_claim(claim)
    driven.until("spent", lambda: driven.condition(driven.refetch(claim), ClaimCondition.NEEDS_HUMAN), within=1800)
    assert "knows no GracefulShutdown" in driven.condition(driven.refetch(claim), ClaimCondition.NEEDS_HUMAN).message
    assert any("knows no GracefulShutdown" in said.message for said in driven.reported if "Shutdown" in said.reason)
    driven.call_in_loop(driven.at("m").cut_power)
    driven.until("gone", lambda: driven.phase(claim) == "gone", within=2400)
    assert len(shutdown_jobs(driven)) == 3


@pytest.mark.slow
def test_a_machine_that_boots_slowly_has_the_whole_time_of_its_job_though_that_returned_at_once(driven):
    driven.set_behaviour("m", boot_seconds=380)
    claim = driven.claim()
    driven.until("the Job is over", lambda: any(job.succeeded for job in driven.jobs()), within=30)
    driven.until("ready", lambda: driven.phase(claim) in {"ready", "failed"}, within=600)
    assert driven.phase(claim) == "ready"


def redirected(cluster, form, way):
    """Git names another machine in the slot."""
    if form == "driver":
        patch = {"power": {"redfish": {"system": "other"}}}
    else:
        patch = {f"{'startup' if way == 'on' else 'shutdown'}PodSpec": {"command": [way, "other"]}}
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": patch}))


@pytest.mark.slow
@pytest.mark.requirement("STATE-157")
@pytest.mark.parametrize("form", ["driver", "script"])
@pytest.mark.parametrize("way", ["on", "off"])
@pytest.mark.parametrize("killed", [False, True])
def test_a_job_does_what_its_slot_says_when_it_is_released(cluster, form, way, killed):
    """The slot is edited in the moment between the Job's creation and its release."""
    cluster.machine(slot=redfish_slot_spec("m") if form == "driver" else None)
    cluster.machine("other", declare=False, on=way == "off")
    claim = cluster.ready() if way == "off" else None

    def made(method, target, _):
        return method == "POST" and target.endswith("/jobs")

    strike = RequestHook(cluster, made, action=lambda: redirected(cluster, form, way), kills=killed)
    if claim is not None:
        cluster.delete_claim(claim)
    else:
        cluster.claim()
    cluster.until("edited", lambda: strike.triggered, within=120)
    if killed:
        cluster.run(2)
        cluster.restart()
    cluster.until("told", lambda: way in cluster.commands("other"), within=120)
    assert cluster.commands("m") == ([] if way == "on" else ["on"])
    assert cluster.commands("other") == [way]


@pytest.mark.slow
def test_a_device_has_a_moment_between_two_jobs(driven):
    driven.machine("n", slot=redfish_slot_spec("n"))
    driven.claim("m")
    driven.until("over", lambda: any(job.finished for job in driven.jobs()), within=60, step=0.5)
    driven.claim("n")
    driven.until("both", lambda: len(driven.jobs()) == 2 and all(job.finished for job in driven.jobs()), within=60)
    first, second = sorted(driven.jobs(), key=lambda job: job.name)
    assert 5 <= (second.status.start_time - first.status.completion_time).total_seconds() <= 7


# --- what devices say ------------------------------------------------------------------------------------------------


def power_said(cluster):
    found = next((entry for entry in cluster.slot().status.conditions if entry.type == SlotCondition.POWER), None)
    return (found.status, found.reason) if found else None


def probes(cluster):
    made = [write.name for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    return len([name for name in made if "probe" in name])


def ask(cluster, value):
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_PROBE: value}}})
    cluster.client.patch(Node, "m", "lab", patch)


@pytest.mark.requirement("FIELD-2")
def test_a_question_whose_pod_cannot_start_says_why(driven):
    driven.script("ask", "m", image_missing=True)
    ask(driven, "1")
    driven.until("said", lambda: "cannot start: ImagePullBackOff" in str(driven.slot().status.conditions), within=10)
    driven.until("timed out", lambda: ProbeRecord.read(driven.slot()).answer, within=150, step=10)
    assert ProbeRecord.read(driven.slot()).answer == "ImagePullBackOff: no such image"


@pytest.mark.slow
def test_what_the_device_said_is_a_condition_and_it_is_asked_again_after_five_minutes(driven):
    driven.until("reported", lambda: power_said(driven) == ("Unknown", "NotAsked"), within=30)
    claim = driven.ready()
    driven.until("said", lambda: power_said(driven) == ("True", "DeviceSaysOn"), within=30)
    driven.run(280)
    assert probes(driven) == 0
    driven.run(60)
    assert probes(driven) == 1
    driven.delete_claim(claim)
    driven.until("said", lambda: power_said(driven) == ("False", "DeviceSaysOff"), within=300)
    driven.run(3600)
    assert probes(driven) == 2, "an idle pool asks nobody"
    assert job_commands(driven) == ["on", "off"]
    assert not [job for job in driven.jobs() if "probe" in job.name]


def test_a_person_has_it_asked_and_no_operation_waits_for_the_answer(driven):
    driven.run(30)
    driven.script("ask", "m", hangs=True)
    ask(driven, "1")
    driven.until("it asks", lambda: ("ask", "m") in [run[:2] for run in driven.scripts.runs], within=30)
    claim = driven.ready()
    assert driven.slot().status.last_claim is None
    assert driven.phase(claim) == "ready"
    driven.scripts.scripts.clear()
    ask(driven, "2")
    driven.until("answered", lambda: "is on, as its device says" in ProbeRecord.read(driven.slot()).answer, within=60)
    driven.run(30)
    assert ProbeRecord.read(driven.slot()).request == "2"


def test_a_device_that_contradicts_twice_is_said(driven):
    claim = driven.ready()
    driven.script("ask", "m", code=0, sends=0, says="off: redfish: the machine is off, as its device says")
    driven.run(400)
    assert probes(driven) == 1
    assert driven.condition(driven.slot(), SlotCondition.POWER_MISMATCH) is None
    driven.run(300)
    assert probes(driven) == 2
    assert driven.condition(driven.slot(), SlotCondition.POWER_MISMATCH)
    assert driven.reasons("m").count("PowerMismatch") == 1
    assert driven.phase(claim) == "ready", "nothing goes by it"
    driven.scripts.scripts.clear()
    ask(driven, "anew")
    driven.until("over", lambda: driven.condition(driven.slot(), SlotCondition.POWER_MISMATCH) is None, within=60)


def probe_times(cluster, since):
    """Return the creation times of the probe Jobs, in seconds after `since`."""
    made = [write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    jobs = [Job.from_json(write.after) for write in made if "probe" in write.name]
    return [(job.metadata.creation_timestamp - since).total_seconds() for job in jobs]


@pytest.mark.parametrize(
    ("interval", "answer", "downtime", "times"),
    [(10, "on", 0, [10]), (10, "off", 0, [10, 20]), (10, "on", 29, [29]), (10, "on", 30, []), (0, "off", 0, [])],
)
def test_device_is_probed_after_a_boot_and_again_only_if_it_contradicts(interval, answer, downtime, times):
    with VirtualCluster(settings=Settings(probe_after=interval)) as cluster:
        cluster.start()
        cluster.machine(slot=redfish_slot_spec("m"), boot_seconds=2)
        cluster.script("on", "m")
        says(cluster, "ask", 0, f"{answer}: redfish: the machine is {answer}")
        ready_at = cluster.refetch(cluster.ready()).status.ready_at
        if downtime:
            cluster.kill()
            cluster.run(downtime - (cluster.time.now() - ready_at).total_seconds())
            cluster.start()
        cluster.run(35)
        assert probe_times(cluster, ready_at) == times
        assert cluster.reasons("m").count("PowerMismatch") == (len(times) == 2)


@pytest.mark.parametrize(("answer", "keeps_node", "count"), [("off", False, 1), ("on", False, 2), ("on", True, 1)])
def test_device_that_reports_on_after_a_shutdown_is_a_mismatch_unless_the_machine_may_sleep(answer, keeps_node, count):
    with VirtualCluster(settings=Settings(probe_after=60)) as cluster:
        cluster.start()
        cluster.group(deleteNodeObjects=not keeps_node)
        cluster.machine(slot=redfish_slot_spec("m"), boot_seconds=2)
        for way in ("on", "off"):
            cluster.script(way, "m")
        says(cluster, "ask", 0, f"{answer}: redfish: the machine is {answer}")
        cluster.delete_claim(cluster.ready())
        cluster.run(200)
        assert probes(cluster) == count
        assert bool(cluster.condition(cluster.slot(), SlotCondition.POWER_MISMATCH)) == (count == 2)


def test_requested_probe_waits_for_the_startup_job_and_records_a_failure(driven):
    driven.script("on", "m", seconds=10)
    driven.script("ask", "m", sends=0, code=1)
    driven.claim()
    driven.run(2)
    ask(driven, "1")
    driven.run(5)
    assert probes(driven) == 0
    driven.until("answered", lambda: ProbeRecord.read(driven.slot()).answer, within=90)
    assert (probes(driven), ProbeRecord.read(driven.slot()).contradictions) == (1, 0)


def test_a_slot_without_a_device_that_knows_answers_at_once(cluster):
    cluster.machine()
    ask(cluster, "1")
    cluster.until("answered", lambda: "nothing under power" in ProbeRecord.read(cluster.slot()).answer, within=30)
    assert (probes(cluster), power_said(cluster)) == (0, None)


# --- ends in the middle ----------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("wish", [1, 4, 5, 6], ids=["asking", "before the command", "after it", "looking"])
@pytest.mark.parametrize("way", ["on", "off"])
def test_a_pod_killed_between_any_two_lines_of_its_driver_leaves_no_machine_on(driven, way, wish):
    claim = driven.ready() if way == "off" else driven.claim()
    driven.script(way, "m", killed_after=wish)
    if way == "off":
        driven.delete_claim(claim)
    driven.until("killed", lambda: any(job.failed for job in driven.jobs()), within=120)
    driven.scripts.scripts.clear()
    driven.until("off", lambda: is_off_and_idle(driven, by_us=False), within=2400)
    assert driven.condition(driven.slot(), SlotCondition.POWER_UNKNOWN) is None
    assert job_commands(driven).count("on") <= 1, "one power-on per claim"


@pytest.mark.slow
@pytest.mark.parametrize("wish", [4, 6, 10, 12])
def test_a_pod_killed_between_the_steps_of_a_sequence_leaves_no_machine_on(cluster, wish):
    step = redfish_slot_spec("m")["power"]
    power = {"startup": step, "shutdown": {"sequence": [{**step, "thenWaitSeconds": 5}, step]}}
    cluster.machine(slot={**redfish_slot_spec("m"), "power": power})
    claim = cluster.ready()
    cluster.script("off", "m", killed_after=wish)
    cluster.delete_claim(claim)
    cluster.until("killed", lambda: any(job.failed for job in cluster.jobs()), within=120)
    cluster.scripts.scripts.clear()
    cluster.until("off", lambda: is_off_and_idle(cluster, by_us=False), within=2400)
    assert job_commands(cluster) == ["on", "off"]


def test_a_machine_that_was_on_already_and_does_not_come_may_hang(driven):
    driven.set_behaviour("m", dead=True)
    driven.call_in_loop(driven.at("m").press_button)
    driven.run(5)
    claim = driven.claim()
    driven.until("failed", lambda: driven.phase(claim) == "failed", within=600)
    assert "on already, as its device says: it may hang" in driven.refetch(claim).status.message
    driven.until("off", lambda: is_off_and_idle(driven), within=600)


@pytest.mark.slow
def test_an_owner_who_takes_the_machine_before_it_would_be_cut_keeps_it(cluster):
    """The system ignores the request to go; the cut would follow a minute later."""
    device = redfish_slot_spec("m")
    device["power"]["redfish"]["hardAfterSeconds"] = 60
    cluster.machine(slot=device, stop_seconds=600)
    cluster.delete_claim(cluster.ready())
    cluster.until("asked to go", lambda: "off" in job_commands(cluster), within=300)
    cluster.run(30)
    reclaim = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, reclaim, "lab")
    cluster.run(300)
    assert job_commands(cluster) == ["on", "off"], "no ForceOff"
    assert cluster.power() == "stopping"


@pytest.mark.parametrize(("declared", "verdict"), [("52-54-00-12-34-AB", "ok"), ("02:00:00:00:00:00", "found")])
def test_a_card_is_looked_for_from_the_network_of_a_node(cluster, declared, verdict):
    cluster.assembly = replace(cluster.assembly, policy=replace(cluster.assembly.policy, allow_wake_on_lan=True))
    cluster.restart()
    power = {"startup": {"wakeOnLan": {"mac": declared}}, "shutdown": redfish_slot_spec("m")["power"]}
    cluster.machine(slot={**redfish_slot_spec("m"), "power": power})
    cluster.script("on", "m")
    cluster.ready()
    says(cluster, "ask", 0, "done: wakeOnLan: 10.0.0.31 has the card 52:54:00:12:34:ab")
    asked = {"annotations": {names.ANNOTATION_PROBE: f"{MAC_PROBE_PREFIX}1"}}
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": asked}))
    cluster.until("answered", lambda: ProbeRecord.read(cluster.slot()).answer, within=30)
    made = next(write.after for write in cluster.writes() if write.resource == "pods" and "probe" in write.name)
    assert made["spec"]["hostNetwork"]
    assert "lastAddress" in made["metadata"]["annotations"][names.ANNOTATION_POWER_ORDER]
    (finding,) = check_mac_addresses([cluster.slot()], {"m": ProbeRecord.read(cluster.slot()).answer})
    assert (finding.verdict, "52:54:00:12:34:ab" in finding.text) == (verdict, True)


def test_a_driver_needs_no_registry_where_the_manager_runs(driven):
    driven.assembly = replace(driven.assembly, jobs=replace(driven.assembly.jobs, image_node="host"))
    driven.restart()
    driven.ready()
    pod = next(write.after for write in driven.writes() if write.resource == "pods")["spec"]
    (liked,) = pod["affinity"]["nodeAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert liked["preference"]["matchFields"][0]["values"] == ["host"]
    assert pod["containers"][0]["imagePullPolicy"] == "IfNotPresent"


@pytest.mark.slow
@pytest.mark.parametrize(("pod_takes", "waited"), [(10, 10), (600, 30)])
def test_pods_that_are_deleted_at_the_limit_have_their_grace_and_no_more_than_half_a_minute(driven, pod_takes, waited):
    driven.group(drain={"timeout": "20s"})
    claim = driven.ready()
    slow = {"name": "app", "labels": {"app": "a"}, "annotations": {"kube-sandbox/stop-seconds": str(pod_takes)}}
    spec = {"nodeName": "node-m", "terminationGracePeriodSeconds": 900, "containers": [{"name": "c", "image": "app"}]}
    driven.client.create_json(Pod, {"metadata": slow, "spec": spec}, "lab")
    driven.run(10)
    driven.create_pdb("a", {"app": "a"})
    driven.delete_claim(claim)
    driven.until("deleted", lambda: driven.get(Pod, "app").deleting)
    driven.run(waited - 3)
    assert job_commands(driven) == ["on"]
    driven.until("told to go", lambda: job_commands(driven) == ["on", "off"], within=8)
    assert driven.reasons().count("DrainForced") == 1


@pytest.mark.parametrize(
    ("code", "message", "power", "shutdowns"),
    [
        (0, "on: redfish: powered on", ("True", "DeviceSaysOn"), 0),
        (0, "off: redfish: still off", ("False", "DeviceSaysOff"), 0),
        (11, "credentials: rejected", ("Unknown", "NotAsked"), 0),
        (14, "not proven: no answer", ("Unknown", "NotProvable"), 1),
    ],
)
def test_driver_result_sets_the_power_condition_and_decides_on_a_shutdown(driven, code, message, power, shutdowns):
    says(driven, "on", code, message)
    driven.script("off", "m", hangs=True)
    driven.run(1)
    assert power_said(driven) == ("Unknown", "NotAsked")
    claim = driven.claim()
    driven.run(10)
    assert (driven.phase(claim), len(shutdown_jobs(driven))) == ("failed" if code else "booting", shutdowns)
    driven.restart()
    driven.run(1)
    (found,) = (entry for entry in driven.slot().status.conditions if entry.type == SlotCondition.POWER)
    assert (found.status, found.reason, found.message) == (*power, f"Job {claim.name}-startup: {message}")
    assert not code or driven.refetch(claim).status.message == found.message
    assert driven.slot().status.observed_generation == 1
