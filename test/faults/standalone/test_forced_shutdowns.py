"""A forced shutdown ignores use, but waits for guests and dependents. See docs/design/power-off.md."""

from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.drivers import redfish_slot_spec
from virtual.request_hooks import RequestHook, is_job_creation
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.power.result import ExitCode

pytestmark = [pytest.mark.faults, pytest.mark.slow]

GUEST = "guest: guest 100 is running"
OPEN_FILE = "in use: alice has a file open over SMB"
FAILURE = "unknown: the check failed"
CUSTOM_CHECK = {"ssh": {**ACTIVITY_CHECK["ssh"], "command": "am-i-busy"}}
CAUSES = pytest.mark.parametrize(
    "cause", ["power cut", *(pytest.param(name, marks=pytest.mark.exhaustive) for name in ("force", "kill switch"))]
)
SHUTDOWNS = pytest.mark.parametrize("shutdown", [{}, redfish_slot_spec("m")], ids=["script", "driver"])


def start(cluster, *, is_host=False, **slot):
    """Boot the standalone machine m. A host has one dependent, which is off."""
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_standalone_machine(slot=slot)
    if is_host:
        cluster.add_machine("worker", slot={"dependsOn": ["m"]})
    return cluster.claim_and_wait_until_ready(call=Call.MANUAL)


def force(cluster, cause="power cut"):
    if cause == "force":
        modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    elif cause == "kill switch":
        cluster.apply_schedule(killSwitch=True)
    else:
        cluster.ups.report(LOW_BATTERY)


def answer(cluster, output):
    cluster.scripts.use["m"].output = output


def expect_power_off(cluster, within=60):
    cluster.until("the power-off", lambda: "off" in cluster.commands(), within=within)


def expect_no_power_off(cluster, seconds=400):
    cluster.run(seconds)
    assert cluster.commands() == ["on"]


def delays(cluster):
    return {entry.reason: entry.message for entry in cluster.slot().status.power_off_delays}


def test_power_cut_stops_nas_with_open_file_after_its_dependent(cluster):
    start(cluster, is_host=True)
    cluster.claim_and_wait_until_ready("worker", call=Call.MANUAL)
    answer(cluster, OPEN_FILE)
    force(cluster)
    expect_power_off(cluster, within=200)
    assert cluster.power("worker") == "off"


@pytest.mark.matrix
@CAUSES
@SHUTDOWNS
def test_forced_shutdown_waits_for_guest_without_slot(cluster, cause, shutdown):
    start(cluster, **shutdown)
    answer(cluster, GUEST)
    force(cluster, cause)
    expect_no_power_off(cluster)
    answer(cluster, OPEN_FILE)
    expect_power_off(cluster, within=40 if cause == "power cut" else 320)


def test_idle_machine_powers_off_after_its_service_failed_to_start(cluster):
    target = {"host": "m.lan", "port": 22}
    cluster.add_standalone_machine(slot={"probe": {"tcpSocket": target, "readiness": {"httpGet": target}}})
    cluster.prober.not_ready.add("m")
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=900)
    assert cluster.commands() == ["on"]
    expect_power_off(cluster, within=300)


@pytest.mark.matrix(short=2)
@pytest.mark.parametrize(
    ("output", "check"),
    [
        (GUEST, ACTIVITY_CHECK),
        (FAILURE, ACTIVITY_CHECK),
        ("in use: guest 100 is running", ACTIVITY_CHECK),
        ("in use: busy", CUSTOM_CHECK),
    ],
    ids=["guest", "failure", "older script", "custom check"],
)
@SHUTDOWNS
def test_forced_shutdown_of_host_waits_unless_guests_are_ruled_out(cluster, output, check, shutdown):
    start(cluster, is_host=True, activityCheck=check, **shutdown)
    answer(cluster, output)
    force(cluster)
    expect_no_power_off(cluster, seconds=200)
    answer(cluster, "")
    expect_power_off(cluster, within=40)


def test_forced_shutdown_ignores_use_that_a_custom_check_reports_without_dependents(cluster):
    start(cluster, activityCheck=CUSTOM_CHECK)
    answer(cluster, "in use: busy")
    force(cluster)
    expect_power_off(cluster)


@pytest.mark.matrix
@SHUTDOWNS
@pytest.mark.parametrize("is_host", [False, True])
def test_check_that_never_answers_delays_forced_shutdown_only_on_a_host(cluster, is_host, shutdown):
    start(cluster, is_host=is_host, **shutdown)
    cluster.scripts.use["m"].hangs = True
    force(cluster, "force")
    expect_no_power_off(cluster) if is_host else expect_power_off(cluster, within=36)


@pytest.mark.exhaustive
@pytest.mark.parametrize("fault", [{"output": FAILURE}, {"is_connected": False}, {"hangs": True}], ids=str)
def test_reported_guest_outlasts_failed_checks_a_claim_and_a_restart(cluster, fault):
    claim = start(cluster)
    answer(cluster, GUEST)
    cluster.delete_claim(claim)
    cluster.run(60)
    vars(cluster.scripts.use["m"]).update(fault)
    modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("ready", lambda: cluster.slot().status.display_status == "On")
    cluster.run(100)
    cluster.restart()
    force(cluster)
    expect_no_power_off(cluster, seconds=200)
    assert "guest" in delays(cluster)["InUse"]
    del cluster.scripts.use["m"]
    expect_power_off(cluster, within=100)


@pytest.mark.matrix
@SHUTDOWNS
@pytest.mark.parametrize("is_forced", [False, True])
def test_guest_that_starts_just_before_the_job_stops_it(cluster, shutdown, is_forced):
    claim = start(cluster, **shutdown)
    hook = RequestHook(
        cluster,
        lambda method, target, body: is_job_creation(method, target, body) and b"-shutdown-" in body,
        action=lambda: answer(cluster, GUEST),
    )
    force(cluster) if is_forced else cluster.delete_claim(claim)
    expect_no_power_off(cluster, seconds=200)
    assert hook.triggered


def test_forced_job_that_an_inhibitor_refuses_is_not_repeated_at_once(cluster):
    claim = start(cluster, **redfish_slot_spec("m"))
    answer(cluster, OPEN_FILE)
    cluster.delete_claim(claim)
    cluster.run(60)
    cluster.set_power_script("off", "m", commands_sent=0, code=ExitCode.INHIBITED)
    force(cluster)
    cluster.run(60)
    assert [command for command, _, _ in cluster.scripts.runs].count("off") == 1


@CAUSES
def test_forced_shutdown_ignores_the_wait_after_a_return(cluster, cause):
    claim = start(cluster)
    until = format_time(cluster.time.now() + timedelta(minutes=10))
    cluster.annotate(cluster.slot(), {names.ANNOTATION_RETURN_UNTIL: until})
    cluster.delete_claim(claim, "NodeDeleted")
    expect_no_power_off(cluster, seconds=60)
    force(cluster, cause)
    expect_power_off(cluster)


def test_recovery_from_a_power_cut_delays_mode_off_but_not_force(cluster):
    start(cluster)
    answer(cluster, GUEST)
    force(cluster)
    cluster.run(30)
    cluster.ups.report(MAINS)
    cluster.run(10)
    answer(cluster, "")
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    expect_no_power_off(cluster, seconds=60)
    assert cluster.condition(cluster.slot(), "Waiting").reason == "PowerCut"
    force(cluster, "force")
    expect_power_off(cluster)


def test_status_lists_every_row_that_applies_and_causes_no_further_writes(cluster):
    start(cluster, is_host=True, activityCheck=None)
    cluster.claim_and_wait_until_ready("worker", call=Call.MANUAL)
    assert delays(cluster) == {}
    force(cluster, "force")
    cluster.run(30)
    assert list(delays(cluster)) == ["DependentRunning", "LeftOn"]
    version = cluster.slot().metadata.resource_version
    cluster.restart()
    cluster.run(600)
    assert cluster.slot().metadata.resource_version == version
