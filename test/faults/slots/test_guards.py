"""Every guard has a scenario, and a new guard needs no other change to be reported.

A guard delays or forbids a startup or a shutdown (see docs/design/power-off.md). A scenario is a function
`check_x(cluster, operation)`, where `operation` is "startup" or "shutdown". It creates a situation in which its
guard must block that operation, and asserts that it does. The test adds that no earlier row of the table was the cause.
"""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta
from functools import partial
from unittest import mock

import pytest
from upstream.homelab_state import hold_lease
from virtual.activity import ACTIVITY_CHECK
from virtual.apps import FOLLOWS, MountingApp
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.operator import FakeWatch
from virtual.pending_pods import create_pending_pod
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook, is_job_creation
from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UNREACHABLE, UPS_SPEC

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import explain as cli_explain
from homelab_autoscaler.lifecycle.guards import table
from homelab_autoscaler.lifecycle.guards.base import Delay
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.slot.boot.record import Boot, State
from homelab_autoscaler.slot.device_conflicts import PowerDevices
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.power_test import passed_test_annotation
from homelab_autoscaler.slot.requests import Off, StoredRequests
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults

OPERATIONS = {"startup": Operation.START_NODE, "shutdown": Operation.SHUTDOWN_NODE}
HARDWARE_IDS = ("aaaaaaaa-1111-2222-3333-444444444444", "a" * 31 + "1")
"""The system UUID and machine ID that a kubelet reports."""
FAST = {"boot_seconds": 2, "stop_seconds": 1}
WORKSTATION = {"killIfCommands": ["game"]}
"""The slot spec of a machine that its owner can reclaim."""


def restart_with(cluster, **settings):
    cluster.kill_operator()
    cluster.settings = cluster.settings.model_copy(update=settings)
    cluster.start()


def prepare_operation(cluster, operation, **machine):
    """Add machine m, and boot it if `operation` is a shutdown. Return a function that triggers the operation."""
    cluster.add_machine(**FAST, **machine)
    if operation == "startup":
        return cluster.create_claim
    claim = cluster.claim_and_wait_until_ready()
    return lambda: cluster.delete_claim(claim)


def prepare_checked_shutdown(cluster, **slot):
    """Boot machine m with an activity check. Return a function that triggers its shutdown without a boot grace."""
    prepare_operation(cluster, "shutdown", slot=slot | {"activityCheck": ACTIVITY_CHECK})
    return partial(set_off, cluster)


def end_boot_grace(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1s"})
    cluster.run(1)


def job_writes(cluster, operation):
    return [write for write in cluster.writes() if write.resource == "jobs" and operation in write.name and write.after]


def created_jobs(cluster, operation):
    return [write.name for write in job_writes(cluster, operation) if write.verb == "create"]


def unsuspended_jobs(cluster, operation):
    """Return the names of the Jobs that were ever unsuspended, including those that were deleted right away."""
    return {write.name for write in job_writes(cluster, operation) if not write.after["spec"].get("suspend")}


def sets_phase_booting(_method, target, body):
    return "/nodeclaims/" in target and b'"booting"' in body


def expect_uncached_check_to_block(cluster, operation, trigger, change):
    """Call `trigger` to start the operation, and assert that its Job stays suspended because of `change`.

    The operator creates a Job suspended, and evaluates the guards again with uncached reads before unsuspending it.
    `change` is called just before those reads, so that only they can notice it.
    """
    is_last_write_before_check = sets_phase_booting if operation == "startup" else is_job_creation
    hook = RequestHook(cluster, is_last_write_before_check, action=change)
    trigger()
    cluster.run(3)
    assert hook.triggered
    first_job = created_jobs(cluster, operation)[0]
    assert first_job not in unsuspended_jobs(cluster, operation)


def waiting_text(cluster, obj):
    condition = cluster.condition(obj, "Waiting")
    return f"{condition.reason}: {condition.message}" if condition else ""


def timestamp_in(cluster, seconds):
    return format_time(cluster.time.now() + timedelta(seconds=seconds))


def set_off(cluster):
    cluster.annotate(cluster.slot(), StoredRequests(off=Off(set_at=cluster.time.now())).to_annotation())


def freeze_pool(cluster):
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: timestamp_in(cluster, 3600)})


def patch_claim(cluster, body, **options):
    cluster.client.patch(NodeClaim, cluster.claims()[0].name, NAMESPACE, MergePatch(body), **options)


def label_node(cluster, key, value):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": {key: value}}}))


def check_reclaimed(cluster, operation):
    """No Job runs for a machine that its owner has reclaimed, and an event names the cause.

    Without this guard, `no_longer_requested` blocks the Job too, so only the event shows the difference.
    """
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "reason": "game"}}
    trigger = prepare_operation(cluster, operation, slot=WORKSTATION)
    if operation == "shutdown":
        trigger = partial(set_off, cluster)  # Without an activity check, only a user powers it off.
    expect_uncached_check_to_block(
        cluster, operation, trigger, lambda: cluster.client.create_json(NodeReclaim, body, NAMESPACE)
    )
    assert any("owner" in event.message for event in cluster.reported if event.reason.endswith("Deferred"))


def check_not_woken(cluster, operation):
    """No startup Job runs for a claim that was created just before its machine was kept off."""
    trigger = prepare_operation(cluster, operation)
    expect_uncached_check_to_block(cluster, operation, trigger, lambda: set_off(cluster))


def check_invalid_slot(cluster, operation):
    """No Job runs for a slot whose Node belongs to another namespace."""

    def give_node_to_another_namespace():
        if cluster.node() is None:
            cluster.client.create_json(CoreNode, {"metadata": {"name": "node-m"}}, None)
        label_node(cluster, names.LABEL_NAMESPACE, "other")

    trigger = prepare_operation(cluster, operation)
    expect_uncached_check_to_block(cluster, operation, trigger, give_node_to_another_namespace)


def check_shared_device(cluster, operation):
    """No Job runs for a slot that turns out to use the power device of an older slot."""
    cluster.add_machine("other", slot=redfish_slot_spec("other"))
    cluster.run(2)

    def copy_device_to_older_slot():
        patch = {"spec": redfish_slot_spec("m")}
        cluster.client.patch(Node, "other", NAMESPACE, MergePatch(patch))
        cluster.annotate(cluster.slot(), {PowerDevices.annotation: None})

    trigger = prepare_operation(cluster, operation, slot=redfish_slot_spec("m"))
    cluster.run(10)  # Otherwise the pause after the startup Job would block the shutdown too.
    expect_uncached_check_to_block(cluster, operation, trigger, copy_device_to_older_slot)


def check_no_longer_requested(cluster, operation):
    """No Job runs once the claim for a startup is deleted, or a new claim arrives during a shutdown."""

    def reverse_request():
        if operation == "startup":
            cluster.delete_claim(cluster.claims()[0])
        else:
            # The guard `still_requested` would also block the Job for a manual claim without an end.
            cluster.create_manual_claim("newer", expiresAt="2099-01-01T00:00:00Z")

    trigger = prepare_operation(cluster, operation)
    expect_uncached_check_to_block(cluster, operation, trigger, reverse_request)


def check_frozen(cluster, operation):
    """No Job runs in a frozen pool."""
    trigger = prepare_operation(cluster, operation)
    expect_uncached_check_to_block(cluster, operation, trigger, lambda: freeze_pool(cluster))


def check_previous_controller(cluster, operation):
    """No Job is created while the controller of homecluster-dev/homelab-autoscaler holds its Lease."""
    trigger = prepare_operation(cluster, operation)
    hold_lease(cluster.client, cluster.clock.now(), seconds=60)
    cluster.run(6)
    trigger()
    cluster.run(30)
    assert not created_jobs(cluster, operation)
    assert "controller is still running" in waiting_text(cluster, cluster.slot())
    cluster.until("the Job is created", lambda: created_jobs(cluster, operation), within=90)


def check_locked(cluster, operation):
    """The operation waits for another tool's lock."""
    trigger = prepare_operation(cluster, operation)
    lock = {
        names.ANNOTATION_LOCK: "firmware-update",
        names.ANNOTATION_LOCK_OWNER: "another-tool",
        names.ANNOTATION_LOCK_TIMESTAMP: timestamp_in(cluster, 0),
        names.ANNOTATION_LOCK_TIMEOUT: "300",
    }
    cluster.annotate(cluster.slot(), lock)
    trigger()
    cluster.run(2)
    assert "another-tool" in cluster.condition(cluster.slot(), "Locked").message
    assert not created_jobs(cluster, operation)


def check_device_cooling_down(cluster, operation):
    """A Job waits a few seconds after another Job has used the same BMC."""
    trigger = prepare_operation(cluster, operation, slot=redfish_slot_spec("m"))
    cluster.add_machine("n", slot=redfish_slot_spec("n"))
    other = cluster.create_claim("n")
    cluster.until("the other Job ends", lambda: any(job.finished for job in cluster.jobs() if other.name in job.name))
    before = unsuspended_jobs(cluster, operation)
    trigger()
    cluster.run(1)
    assert unsuspended_jobs(cluster, operation) == before
    cluster.until("the pause ends", lambda: unsuspended_jobs(cluster, operation) != before, within=10)


def check_already_running(cluster, operation):
    """A machine whose kubelet runs gets no power-on command, even if its Node is not Ready."""
    cluster.add_machine(on=True, **FAST)
    cluster.run(10)
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=False))
    cluster.until("NotReady", lambda: cluster.node().condition("Ready").status == "False", within=30)
    cluster.create_claim()
    cluster.run(3)
    assert created_jobs(cluster, operation) == []


def check_claim_not_admitted(cluster, operation):
    """A claim over the attempt limit starts no machine."""
    status = {"status": {"attempt": cluster.settings.max_attempts + 1}}
    trigger = prepare_operation(cluster, operation)
    expect_uncached_check_to_block(
        cluster, operation, trigger, lambda: patch_claim(cluster, status, subresource="status")
    )


def boot_under_another_name(cluster):
    cluster.add_machine(hardware_ids=HARDWARE_IDS, **FAST)
    cluster.claim_and_wait_until_ready()
    cluster.rename_node("m", "node-new")
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.until("the old Node is not Ready", lambda: cluster.node().status_unknown, within=90, step=5)


def check_node_renamed(cluster, operation):
    """A machine that is running under another Node name is not powered on again."""
    boot_under_another_name(cluster)
    cluster.create_manual_claim("newer")
    cluster.run(5)
    assert len(created_jobs(cluster, operation)) == 1, "only the Job of the first claim"


def check_renamed_node_left_on(cluster, operation):
    """A machine that is running under another Node name is not powered off, even by force."""
    boot_under_another_name(cluster)
    expect_no_job(cluster, operation, lambda: run_cli(cluster, "off m --force"))


def check_earlier_boot(cluster, operation):
    cluster.add_machine()
    cluster.create_claim()
    cluster.run(3)
    cluster.create_manual_claim("newer")
    cluster.run(5)
    assert len(created_jobs(cluster, operation)) == 1, "only the Job of the first claim"


def check_startup_throttled(cluster, operation):
    """Only one of two machines starts on a circuit that allows one boot at a time."""
    for name in "ab":
        cluster.add_machine(name, slot={"circuit": {"name": "garage", "maxBooting": 1}})
        cluster.create_claim(name)
    cluster.run(3)
    assert len(unsuspended_jobs(cluster, operation)) == 1, "only the Job of the first machine"


def check_just_powered_off(cluster, operation):
    """A machine gets no startup just after its power-off."""
    prepare_operation(cluster, "shutdown", slot={"minOffTime": "2m"})()
    cluster.until("off", lambda: not cluster.claims())
    cluster.create_claim()
    cluster.run(20)
    assert cluster.commands() == ["on", "off"], f"no second {operation}"


def check_still_requested(cluster, operation):
    trigger = prepare_operation(cluster, operation)
    cluster.apply_schedule(schedule={"windows": [{"from": "00:00", "to": "24:00"}]})
    trigger()
    cluster.run(10)
    assert created_jobs(cluster, operation) == []


def check_adoptable(cluster, operation):
    """A running machine gets a claim instead of a shutdown, even if only the uncached check sees that setting."""
    restart_with(cluster, never_used_wait=10)
    cluster.add_machine(on=True, **FAST)
    cluster.run(5)
    cluster.operator.paused_kinds.add(Group)
    cluster.apply_group(adoptRunningMachines=True)
    cluster.run(10)
    cluster.operator.paused_kinds.clear()
    cluster.run(5)
    assert not created_jobs(cluster, operation)
    assert [claim.spec.request.call for claim in cluster.claims()] == [Call.ADOPT]


def check_never_used(cluster, operation):
    """A running machine whose slot is new is not shut down immediately."""
    cluster.add_machine(on=True, **FAST)
    cluster.run(20)
    assert created_jobs(cluster, operation) == []


def expect_running_machine_to_stay_on(cluster, **machine):
    cluster.add_machine(on=True, **FAST, **machine)
    cluster.run(cluster.settings.never_used_wait + 10)
    assert created_jobs(cluster, "shutdown") == []


def check_powered_on_by_owner(cluster, _operation):
    """A workstation that its owner powered on is not shut down."""
    expect_running_machine_to_stay_on(cluster, slot=WORKSTATION)


def check_released_during_boot(cluster, operation):
    """A machine whose claim is released during its boot is shut down only once it responds."""
    cluster.add_machine(boot_seconds=15)
    claim = cluster.create_claim()
    cluster.run(3)
    cluster.delete_claim(claim)
    cluster.run(5)
    assert not created_jobs(cluster, operation)
    cluster.until("the Job is created", lambda: created_jobs(cluster, operation), within=30, step=5)


def check_silent_workstation_in_power_cut(cluster, operation):
    """A power cut does not shut down a workstation that does not respond."""
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_machine(slot=WORKSTATION, never_boots=True)
    cluster.create_claim()
    cluster.run(3)
    cluster.ups.report(LOW_BATTERY)
    cluster.run(10)
    assert not created_jobs(cluster, operation)


def check_outdated_heartbeat(cluster, operation):
    """A machine that has just begun a reboot gets no power-off, although its Node is still Ready."""
    trigger = prepare_operation(cluster, operation)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(20)
    trigger()
    cluster.run(5)
    assert cluster.node().condition("Ready").status == "True"
    assert not unsuspended_jobs(cluster, operation)


def check_owner_without_check(cluster, operation):
    """A workstation without an activity check is drained and left on."""
    prepare_operation(cluster, operation, slot=WORKSTATION)()
    cluster.run(10)
    assert (created_jobs(cluster, operation), cluster.node().spec.unschedulable) == ([], True)


def check_untested_startup(cluster, operation):
    """A machine whose startup settings have changed since its power test stays on.

    While its kubelet runs, that change also requests the machine. So this machine answers only its activity check.
    """
    restart_with(cluster, job_timeout=10, registration_wait=10, gate_timeout=10, uncordon_retry_max=5, deadline_slack=5)
    trigger = prepare_operation(cluster, operation, slot={"activityCheck": ACTIVITY_CHECK})
    end_boot_grace(cluster)
    cluster.annotate(cluster.slot(), passed_test_annotation(cluster.slot()))
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"startupPodSpec": {"image": "typo"}}}))
    cluster.set_behaviour("m", kubelet_hung=True)
    trigger()
    cluster.until("the check answers", lambda: Boot.read(cluster.slot()).state is State.NO_KUBELET, step=20)
    cluster.run(20)
    assert not created_jobs(cluster, operation)


def check_boot_grace(cluster, operation):
    """A machine with an activity check stays on for the idle timeout after its boot, although it is idle."""
    expect_no_job(cluster, operation, prepare_operation(cluster, operation, slot={"activityCheck": ACTIVITY_CHECK}))
    assert waiting_text(cluster, cluster.slot()).startswith("JustBooted")


def check_keeps_restarting(cluster, operation):
    """A machine that has booted after each of two shutdowns gets no third one."""
    prepare_operation(cluster, operation)()
    for _ in range(2):
        cluster.until("off", lambda: cluster.power() == "off", within=120, step=2)
        cluster.press_power_button()
        cluster.run(5)
    cluster.run(10)
    assert len(created_jobs(cluster, operation)) == 2
    assert waiting_text(cluster, cluster.slot()).startswith("ReturnsAfterShutdown")


def check_restarts_in_power_cut(cluster, operation):
    """In a power cut, the third shutdown of a machine that keeps booting waits. Its node accepts no pods."""
    cluster.apply_group(ups=UPS_SPEC)
    prepare_operation(cluster, operation)
    cluster.ups.report(LOW_BATTERY)
    for _ in range(2):
        cluster.until("off", lambda: cluster.power() == "off", within=120, step=2)
        cluster.press_power_button()
        cluster.run(5)
    cluster.run(10)
    assert (len(created_jobs(cluster, operation)), cluster.node().spec.unschedulable) == (2, True)
    cluster.until("off", lambda: cluster.power() == "off", within=610, step=30)


def check_undrainable_for_owner(cluster, _operation):
    """A control plane node that its owner powered on is neither drained nor reclaimed."""
    labels = {"node-role.kubernetes.io/control-plane": ""}
    cluster.client.create_json(CoreNode, {"metadata": {"name": "node-m", "labels": labels}}, None)
    cluster.add_machine(on=True, **FAST, slot=WORKSTATION)
    cluster.run(cluster.settings.never_used_wait + 10)
    assert cluster.condition(cluster.slot(), "Protected")
    assert not cluster.client.list(NodeReclaim, NAMESPACE).items


def check_kept_on(cluster, _operation):
    """A server that was powered on manually is not shut down if its pool sets `manualPowerOn.keepFor`."""
    cluster.apply_group(manualPowerOn={"keepFor": "2h"})
    expect_running_machine_to_stay_on(cluster)


def check_mass_failure(cluster, _operation):
    """An unclaimed machine is not shut down just after most machines of its pool went off at once."""
    claims = []
    for name in "abc":
        cluster.add_machine(name, **FAST)
        claims.append(cluster.create_claim(name))
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims))
    for name in "abc":
        cluster.call_in_loop(cluster.simulated_machine(name).cut_power)
    cluster.until("suspect", lambda: cluster.condition(cluster.get(Group, "pool"), "MassFailure"), step=10)
    expect_running_machine_to_stay_on(cluster)


def check_return_grace(cluster, operation):
    """A machine is not shut down during the grace period that follows its return by the owner."""
    cluster.add_machine(on=True, **FAST)
    cluster.annotate(cluster.slot(), {names.ANNOTATION_RETURN_UNTIL: timestamp_in(cluster, 300)})
    cluster.run(cluster.settings.never_used_wait + 10)
    assert created_jobs(cluster, operation) == []


def check_wrong_machine(cluster, operation):
    """No shutdown Job is created while another slot's machine uses this slot's Node name."""
    cluster.add_machine("b", hardware_ids=HARDWARE_IDS, **FAST)
    cluster.claim_and_wait_until_ready("b")
    cluster.add_machine()
    cluster.rename_node("b", "node-m")
    cluster.call_in_loop(cluster.simulated_machine("b").reboot)
    cluster.until("WrongMachine", lambda: cluster.condition(cluster.slot(), "WrongMachine"), within=120)
    cluster.run(5)
    assert created_jobs(cluster, operation) == []
    assert cluster.condition(cluster.slot(), "NeedsHuman")


def check_protected_node(cluster, operation):
    """A control plane node is not shut down."""
    trigger = prepare_operation(cluster, operation)
    label_node(cluster, "node-role.kubernetes.io/control-plane", "")
    trigger()
    cluster.run(3)
    assert created_jobs(cluster, operation) == []
    assert "Protected" in {condition.type for condition in cluster.slot().status.conditions}


def check_flapping(cluster, operation):
    """With a limit of one shutdown per hour, the second shutdown waits."""
    restart_with(cluster, flapping_limit=1, power_off_wait=60)
    trigger = prepare_operation(cluster, operation)
    trigger()
    cluster.until("the claim is gone", lambda: not cluster.claims(), step=5)
    second_claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(second_claim)
    cluster.run(cluster.settings.power_off_wait + 5)
    assert job_commands(cluster) == ["on", "off", "on"]


def check_retry_backoff(cluster, operation):
    """A Job that the machine refused is not repeated immediately."""
    cluster.set_power_script("off", "m", commands_sent=0, code=ExitCode.INHIBITED)
    trigger = prepare_operation(cluster, operation, slot=redfish_slot_spec("m"))
    trigger()
    cluster.run(20)
    assert len(created_jobs(cluster, operation)) == 1, "only the Job that was refused"


def check_attempts_exhausted(cluster, operation):
    """With a limit of one attempt, a failed shutdown is not retried immediately."""
    restart_with(cluster, max_attempts=1, power_off_wait=5)
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    trigger = prepare_operation(cluster, operation)
    trigger()
    cluster.run(30)
    assert len(created_jobs(cluster, operation)) == 1, "only the Job that failed"


def prepare_operation_with_ups(cluster, operation):
    cluster.apply_group(ups=UPS_SPEC)
    return prepare_operation(cluster, operation)


def check_ups_unread(cluster, operation):
    """No Job runs after a restart until the operator has tried to read the UPS. A failed attempt is enough."""
    trigger = prepare_operation_with_ups(cluster, operation)
    cluster.ups.report(None)
    cluster.restart()
    trigger()
    cluster.run(10)
    assert not created_jobs(cluster, operation)
    cluster.ups.report(UNREACHABLE)
    cluster.run(10)
    assert unsuspended_jobs(cluster, operation)


def check_pods_unread(cluster, operation):
    """No shutdown begins after a restart until the pods have been read."""
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1h"})
    trigger = prepare_operation(cluster, operation)
    with mock.patch.object(FakeWatch, "is_current", new=False):
        cluster.restart()
        trigger()
        cluster.run(10)
        assert not created_jobs(cluster, operation)
    cluster.run(10)
    assert unsuspended_jobs(cluster, operation)


def check_power_cut(cluster, operation):
    """A startup Job stays suspended if the UPS has just gone on battery."""

    def go_on_battery():
        cluster.ups.report(BATTERY)
        cluster.client.patch_status(cluster.get(Group, "pool"), {"ups": {"state": "OnBattery"}})

    expect_uncached_check_to_block(cluster, operation, prepare_operation_with_ups(cluster, operation), go_on_battery)
    cluster.ups.report(MAINS)
    cluster.until("up", lambda: cluster.power() == "up", within=60)


def check_recovering(cluster, operation):
    """A machine that boots when mains power returns is not powered off before its pool resumes."""
    restart_with(cluster, never_used_wait=1)
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_machine(**FAST)
    for reading in (LOW_BATTERY, MAINS):
        cluster.ups.report(reading)
        cluster.run(2)
    cluster.press_power_button()
    cluster.run(20)
    assert not created_jobs(cluster, operation)


def check_in_use(cluster, _operation):
    """A machine stays on while a user is logged in."""
    cluster.scripts.use["m"].login = "alice is logged in"
    prepare_checked_shutdown(cluster)()
    cluster.run(10)
    assert "alice is logged in" in waiting_text(cluster, cluster.slot())
    assert not created_jobs(cluster, "shutdown")


def check_use_begins_during_drain(cluster, operation):
    """A node that was cordoned before the use began accepts pods again."""
    trigger = prepare_operation(cluster, operation, slot=redfish_slot_spec("m") | {"activityCheck": ACTIVITY_CHECK})
    end_boot_grace(cluster)
    trigger()
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable)
    cluster.scripts.use["m"].login = "alice is logged in"
    cluster.run(30)
    assert (cluster.power(), cluster.node().spec.unschedulable) == ("up", False)


def check_activity_unchecked(cluster, operation):
    """The node is not cordoned before the check has answered."""
    cluster.set_power_script("query", "m", commands_sent=0, hangs=True)
    trigger = prepare_operation(cluster, operation, slot={"activityCheck": ACTIVITY_CHECK})
    end_boot_grace(cluster)
    trigger()
    cluster.run(30)
    assert not cluster.node().spec.unschedulable


def check_unreachable_after_use(cluster, operation):
    """A shutdown that waits for the end of a login is cancelled if the machine goes silent."""
    cluster.scripts.use["m"].login = "alice is logged in"
    prepare_operation(cluster, operation, slot={"activityCheck": ACTIVITY_CHECK})
    set_off(cluster)
    cluster.run(30)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(150)
    assert (cluster.claims(), created_jobs(cluster, operation)) == ([], [])


def prepare_standalone_operation(cluster, operation, **slot):
    """Like `prepare_operation`, for a standalone machine."""
    probe = {"tcpSocket": {"host": "m.lan", "port": 22}}
    spec = {"kubernetesNodeName": None, "probe": probe, "activityCheck": ACTIVITY_CHECK, **slot}
    return prepare_operation(cluster, operation, slot=spec, join_refused=True)


def expect_no_job(cluster, operation, trigger):
    trigger()
    cluster.run(20)
    assert not {name for name in unsuspended_jobs(cluster, operation) if name.startswith("m-")}


def check_unprobed(cluster, operation):
    """A Job stays suspended if the probe has just changed, until the new probe has a result."""

    def change_port():
        cluster.prober.hanging_ports.add(23)
        cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"probe": {"tcpSocket": {"port": 23}}}}))

    trigger = prepare_standalone_operation(cluster, operation, activityCheck=None)
    if operation == "shutdown":
        trigger = partial(set_off, cluster)
    expect_uncached_check_to_block(cluster, operation, trigger, change_port)


def check_standalone_without_check(cluster, operation):
    """A standalone machine without an activity check is not powered off."""
    expect_no_job(cluster, operation, prepare_standalone_operation(cluster, operation, activityCheck=None))


def check_no_shutdown_method(cluster, operation):
    """A machine that is only woken gets no shutdown Job, even by force."""
    prepare_standalone_operation(cluster, operation, shutdownPodSpec=None)
    expect_no_job(cluster, operation, lambda: cluster.apply_schedule(killSwitch=True))


def check_address_of_node(cluster, operation):
    """A standalone machine is not powered off once a Node reports its address."""
    cluster.prober.addresses["m"] = "192.0.2.7"
    prepare_standalone_operation(cluster, operation)
    node = cluster.client.create_json(CoreNode, {"metadata": {"name": "late"}}, None)
    cluster.client.patch_status(node, {"addresses": [{"type": "InternalIP", "address": "192.0.2.7"}]})
    expect_no_job(cluster, operation, lambda: set_off(cluster))


def check_mounted(cluster, operation):
    """A standalone machine is not powered off while a pod mounts its share."""
    prepare_standalone_operation(cluster, operation)
    cluster.add_machine("base", create_slot=False, boot_seconds=1)
    cluster.press_power_button("base")
    volumes = [{"name": "data", "nfs": {"server": "m.lan", "path": "/data"}}]
    create_pending_pod(cluster.client, "backup", nodeName="node-base", volumes=volumes)
    cluster.run(5)
    expect_no_job(cluster, operation, lambda: set_off(cluster))


def check_mounted_by_shed_node(cluster, operation):
    """In a power cut, a standalone machine is powered off only after the node that mounts its share."""
    cluster.apply_group(ups=UPS_SPEC)
    prepare_standalone_operation(cluster, operation)
    cluster.add_machine("client", boot_seconds=2, stop_seconds=60)
    cluster.claim_and_wait_until_ready("client")
    volumes = [{"name": "data", "nfs": {"server": "m.lan", "path": "/data"}}]
    create_pending_pod(cluster.client, "backup", nodeName="node-client", volumes=volumes)
    cluster.run(5)
    expect_no_job(cluster, operation, lambda: cluster.ups.report(LOW_BATTERY))


def add_following_app(cluster, operation, stop_seconds):
    cluster.assembly = replace(cluster.assembly, following_apps=True)
    cluster.restart()
    prepare_standalone_operation(cluster, operation)
    cluster.add_machine("base", create_slot=False, on=True, boot_seconds=1)
    app = MountingApp(cluster.client, {FOLLOWS: "m"}, stop_seconds=stop_seconds)
    cluster.run(5)
    return app


def check_apps_running(cluster, operation):
    """A machine is not powered off while an app that follows it is still stopping."""
    add_following_app(cluster, operation, stop_seconds=600)
    expect_no_job(cluster, operation, lambda: set_off(cluster))


def check_apps_running_in_power_cut(cluster, operation):
    """That also holds in a power cut, for the pool's drain timeout."""
    cluster.apply_group(ups=UPS_SPEC | {"drainTimeout": "5m"})
    add_following_app(cluster, operation, stop_seconds=600)
    expect_no_job(cluster, operation, lambda: cluster.ups.report(LOW_BATTERY))


def check_apps_restarted(cluster, operation):
    """After a freeze has cancelled the power-off, the apps are not stopped again at once."""
    app = add_following_app(cluster, operation, stop_seconds=1)
    set_off(cluster)
    cluster.until("the app is stopped", lambda: app.state == (0, "1"), 60)
    cluster.run(2)
    run_cli(cluster, "freeze pool --for 1h")
    cluster.run(2)
    expect_no_job(cluster, operation, lambda: run_cli(cluster, "unfreeze pool"))
    assert app.state == (1, None)


def check_host_not_ready(cluster, operation):
    """A machine is not started while its host is booting."""
    cluster.add_machine("host", boot_seconds=200)
    expect_no_job(cluster, operation, prepare_operation(cluster, operation, slot={"dependsOn": ["host"]}))


def check_dependent_running(cluster, operation):
    """A host is not powered off under a guest, even if a user orders it."""
    prepare_standalone_operation(cluster, operation)
    cluster.add_machine("guest", slot={"dependsOn": ["m"]}, **FAST)
    cluster.claim_and_wait_until_ready("guest")
    expect_no_job(cluster, operation, lambda: set_off(cluster))


def check_guest_running(cluster, operation):
    """A machine whose check reports a guest is not powered off, even by force."""
    cluster.scripts.use["m"].output = "guest: guest 100 is running"
    prepare_standalone_operation(cluster, operation)
    cluster.apply_schedule(killSwitch=True)
    cluster.run(20)
    assert cluster.power() == "up"
    assert "guest 100 is running" in waiting_text(cluster, cluster.slot())


def check_guest_before_failed_check(cluster, operation):
    """No second Job follows one that a guest has stopped, even if the check fails from then on."""
    prepare_standalone_operation(cluster, operation)
    cluster.scripts.use["m"].output = "guest: guest 100 is running"
    cluster.apply_schedule(killSwitch=True)
    cluster.run(30)
    cluster.scripts.use["m"].is_connected = False
    cluster.run(400)
    assert (cluster.power(), len(created_jobs(cluster, operation))) == ("up", 1)


def check_guests_unknown(cluster, operation):
    """A host whose activity check fails is not powered off, even by force."""
    cluster.scripts.use["m"].is_connected = False
    prepare_standalone_operation(cluster, operation)
    cluster.add_machine("guest", slot={"dependsOn": ["m"]})
    cluster.apply_schedule(killSwitch=True)
    cluster.run(30)
    assert cluster.power() == "up"


def check_host_without_check(cluster, operation):
    """A host without an activity check is not powered off, even by force."""
    prepare_standalone_operation(cluster, operation, activityCheck=None)
    cluster.add_machine("guest", slot={"dependsOn": ["m"]})
    expect_no_job(cluster, operation, lambda: cluster.apply_schedule(killSwitch=True))


BOTH, STARTUP, SHUTDOWN = tuple(OPERATIONS), ("startup",), ("shutdown",)
SCENARIOS = {
    "reclaimed": {check_reclaimed: BOTH},
    "invalid_slot": {check_invalid_slot: BOTH},
    "other_controller": {check_previous_controller: BOTH},
    "unobserved": {check_unprobed: BOTH, check_ups_unread: BOTH, check_pods_unread: SHUTDOWN},
    "no_longer_requested": {check_no_longer_requested: BOTH},
    "still_requested": {check_still_requested: SHUTDOWN, check_kept_on: SHUTDOWN},
    "adopting": {check_adoptable: SHUTDOWN},
    "frozen": {check_frozen: BOTH},
    "already_running": {check_already_running: STARTUP},
    "earlier_startup": {check_earlier_boot: STARTUP},
    "not_woken": {check_not_woken: STARTUP, check_power_cut: STARTUP},
    "claim_not_admitted": {check_claim_not_admitted: STARTUP},
    "renamed_node": {check_node_renamed: STARTUP, check_renamed_node_left_on: SHUTDOWN},
    "wrong_machine": {check_wrong_machine: SHUTDOWN},
    "shared_device": {check_shared_device: BOTH},
    "protected_node": {check_protected_node: SHUTDOWN, check_undrainable_for_owner: SHUTDOWN},
    "address_of_node": {check_address_of_node: SHUTDOWN},
    "host_not_ready": {check_host_not_ready: STARTUP},
    "no_shutdown_method": {check_no_shutdown_method: SHUTDOWN},
    "silent": {check_released_during_boot: SHUTDOWN, check_unreachable_after_use: SHUTDOWN},
    "silent_despite_force": {check_silent_workstation_in_power_cut: SHUTDOWN},
    "untested_startup": {check_untested_startup: SHUTDOWN},
    "standalone_without_check": {check_standalone_without_check: SHUTDOWN},
    "never_used": {check_never_used: SHUTDOWN},
    "powered_on_by_owner": {check_powered_on_by_owner: SHUTDOWN},
    "recovering": {check_recovering: SHUTDOWN},
    "return_grace": {check_return_grace: SHUTDOWN},
    "dependent_running": {check_dependent_running: SHUTDOWN},
    "host_without_check": {check_host_without_check: SHUTDOWN},
    "owner_without_check": {check_owner_without_check: SHUTDOWN},
    "guest_running": {check_guest_running: SHUTDOWN, check_guest_before_failed_check: SHUTDOWN},
    "guests_unknown": {check_guests_unknown: SHUTDOWN},
    "in_use": {check_in_use: SHUTDOWN, check_use_begins_during_drain: SHUTDOWN},
    "boot_grace": {check_boot_grace: SHUTDOWN},
    "apps_restarted": {check_apps_restarted: SHUTDOWN},
    "mounted": {check_mounted: SHUTDOWN},
    "mounted_by_shed_node": {check_mounted_by_shed_node: SHUTDOWN},
    "mass_failure": {check_mass_failure: SHUTDOWN},
    "keeps_restarting": {check_keeps_restarting: SHUTDOWN},
    "restarts_in_power_cut": {check_restarts_in_power_cut: SHUTDOWN},
    "flapping": {check_flapping: SHUTDOWN},
    "attempts_exhausted": {check_attempts_exhausted: SHUTDOWN},
    "retry_backoff": {check_retry_backoff: SHUTDOWN},
    "locked": {check_locked: BOTH},
    "just_powered_off": {check_just_powered_off: STARTUP},
    "startup_throttled": {check_startup_throttled: STARTUP},
    "device_cooling_down": {check_device_cooling_down: BOTH},
    "apps_running": {check_apps_running: SHUTDOWN},
    "apps_running_in_power_cut": {check_apps_running_in_power_cut: SHUTDOWN},
    "unchecked": {check_activity_unchecked: SHUTDOWN},
    "outdated_heartbeat": {check_outdated_heartbeat: SHUTDOWN},
}
"""The scenarios of each guard, with the operations that each one blocks."""


def find_guard(name, operation):
    return next(row for row in table.GUARDS if row.check.__name__ == name and OPERATIONS[operation] in row.operations)


def scenario_cases():
    """Yield one case for each scenario and operation. The merge check runs the first case of each row of the table."""
    covered = set()
    for name, scenarios in SCENARIOS.items():
        for scenario, operations in scenarios.items():
            for operation in reversed(operations):
                guard = find_guard(name, operation)
                suite = pytest.mark.exhaustive if guard in covered else pytest.mark.slow
                covered.add(guard)
                yield pytest.param(guard, operation, scenario, id=f"{operation}-{scenario.__name__}", marks=suite)


def record_decisions(monkeypatch, guard):
    """Return a set that collects the operations which `guard` blocks while all earlier guards pass."""
    operations, position = set(), table.GUARDS.index(guard)
    earlier, later = table.GUARDS[:position], table.GUARDS[position + 1 :]

    def check(inputs):
        delay = guard.check(inputs)
        if delay and not any(table.all_blockers(inputs, earlier.__contains__)):
            operations.add(inputs.operation)
        return delay

    monkeypatch.setattr(table, "GUARDS", (*earlier, replace(guard, check=check), *later))
    return operations


def test_every_guard_has_scenario():
    tested = {(name, OPERATIONS[op]) for name, cases in SCENARIOS.items() for ops in cases.values() for op in ops}
    assert tested == {(guard.check.__name__, op) for guard in table.GUARDS for op in guard.operations}


@pytest.mark.parametrize(("guard", "operation", "scenario"), list(scenario_cases()))
def test_guard_blocks_operation_in_its_scenario(cluster, monkeypatch, guard, operation, scenario):
    blocked = record_decisions(monkeypatch, guard)
    scenario(cluster, operation)
    assert OPERATIONS[operation] in blocked, "the guard was never the first one to block"


def on_battery(inputs):
    """An example of a new guard."""
    is_on_battery = "example.org/on-battery" in inputs.snapshot.slot.metadata.annotations
    return Delay("OnBattery", "the UPS is on battery") if is_on_battery else None


def set_on_battery(cluster, value="true"):
    cluster.annotate(cluster.slot(), {"example.org/on-battery": value})


@pytest.fixture(params=OPERATIONS)
def operation(request, monkeypatch):
    """Add the guard `on_battery` to the startup or the shutdown guards, and return which of the two."""
    guard = table.Guard("The UPS is on battery", on_battery, operations=(OPERATIONS[request.param],))
    monkeypatch.setattr(table, "GUARDS", (*table.GUARDS, guard))
    return request.param


@pytest.mark.matrix
def test_new_guard_is_shown_in_conditions_explain_and_web_ui(cluster, operation, monkeypatch, capsys):
    trigger = prepare_operation(cluster, operation)
    set_on_battery(cluster)
    trigger()
    cluster.run(3)
    assert created_jobs(cluster, operation) == []
    assert waiting_text(cluster, cluster.slot()) == "OnBattery: the UPS is on battery"
    assert waiting_text(cluster, cluster.claims()[0]) == "OnBattery: the UPS is on battery"

    monkeypatch.setenv("COLUMNS", "200")
    monkeypatch.setattr(cli_explain, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))
    cli_explain.explain(["m"])
    assert "the UPS is on battery" in capsys.readouterr().out

    pool = replace(read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock), unread=frozenset())
    reader = MachineDetailReader(cluster.client, cluster.clock, cluster.settings, ScheduleStateCache(), ())
    explanation = reader.read(find_machine(pool, NAMESPACE, "m"), pool).explanation
    assert "the UPS is on battery" in explanation.summary


@pytest.mark.exhaustive
def test_new_guard_blocks_uncached_check_until_it_passes(cluster, operation):
    trigger = prepare_operation(cluster, operation)
    expect_uncached_check_to_block(cluster, operation, trigger, lambda: set_on_battery(cluster))
    assert unsuspended_jobs(cluster, operation) == set()
    set_on_battery(cluster, None)
    cluster.run(10)
    assert job_commands(cluster) == (["on"] if operation == "startup" else ["on", "off"])
