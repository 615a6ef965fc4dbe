"""`power test` restores the machine's power state, even if the CLI is interrupted."""

import pytest
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import create_pod_with_empty_dir
from virtual.power_cycle import is_under_test, run_power_test
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.doctor.devices import check_power_control
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeResult
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults


def ready_sources(cluster):
    ready = (claim for claim in cluster.claims() if claim.wants_machine and claim.phase == "ready")
    return [request.source for claim in ready for request in claim.status.requests]


def patch_metadata(cluster, kind, name, namespace="lab", **metadata):
    cluster.client.patch(kind, name, namespace, MergePatch({"metadata": metadata}))


def create_reclaim(cluster):
    spec = {"slotRef": {"name": "m"}, "source": "Manual", "reason": "mine"}
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": spec}, "lab")


@pytest.fixture
def adopted_cluster(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(on=True, slot=redfish_slot_spec("m"))
    cluster.until("adopted", lambda: ready_sources(cluster))
    return cluster


def test_running_machine_is_power_cycled_and_measured_watts_are_suggested(adopted_cluster, capsys):
    def on_sleep():
        assert not adopted_cluster.increase_size(), "the slot is not available for scale-up"
        adopted_cluster.set_power_script(
            "query",
            "m",
            commands_sent=0,
            result=PowerResult(message="checked", watts=3.2 if adopted_cluster.power() == "off" else 61.2),
        )

    run_power_test(adopted_cluster, on_sleep)
    adopted_cluster.run(1)
    assert job_commands(adopted_cluster) == ["off", "on"]
    assert ready_sources(adopted_cluster) == ["Adopt"]
    assert not is_under_test(adopted_cluster)
    output = capsys.readouterr().out
    assert "spec.watts.idle of the slot to 61" in output
    assert "spec.watts.standby of the slot to 3" in output


def test_adopted_machine_requires_yes_flag(adopted_cluster):
    with pytest.raises(CommandError, match="--yes"):
        run_power_test(adopted_cluster, confirmed=False)
    assert job_commands(adopted_cluster) == []
    assert not is_under_test(adopted_cluster)


@pytest.mark.slow
def test_interrupted_command_restores_machine_without_waiting_for_expiry(adopted_cluster):
    def interrupt():
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        run_power_test(adopted_cluster, interrupt)
    adopted_cluster.until(
        "ready again", lambda: ready_sources(adopted_cluster) and not is_under_test(adopted_cluster), within=900
    )


@pytest.mark.exhaustive
@pytest.mark.parametrize("initial_power", ["on", "off"])
def test_operator_restores_power_state_when_cli_loses_connection(cluster, initial_power):
    cluster.add_machine()
    if initial_power == "on":
        cluster.claim_and_wait_until_ready(call=Call.MANUAL)

    def cut_off(*_):
        raise ConnectionAbortedError

    with pytest.MonkeyPatch.context() as patch, pytest.raises(ConnectionAbortedError):
        run_power_test(cluster, lambda: patch.setattr(cluster.client.transport, "before", cut_off))
    cluster.run(3000)
    assert (cluster.power() == "off") == (initial_power == "on"), "the power cycle stopped halfway"
    assert not cluster.increase_size()
    cluster.restart()
    cluster.until(
        "power state restored",
        lambda: ready_sources(cluster) if initial_power == "on" else is_off_and_idle(cluster),
        within=1200,
        step=10,
    )
    assert not is_under_test(cluster)
    assert job_commands(cluster) == (["on", "off", "on"] if initial_power == "on" else ["on", "off"])


def test_failed_probe_stops_the_test_before_the_drain(adopted_cluster):
    adopted_cluster.set_power_script(
        "query", "m", commands_sent=0, code=11, result=PowerResult(message="wrong password")
    )
    with pytest.raises(CommandError, match="wrong password"):
        run_power_test(adopted_cluster)
    assert ready_sources(adopted_cluster) == ["Adopt"]
    assert not is_under_test(adopted_cluster)


def test_failed_shutdown_job_is_reported_before_it_is_retried(adopted_cluster):
    adopted_cluster.set_power_script("off", "m", commands_sent=0, code=13, result=PowerResult(message="sudo denied it"))
    with pytest.raises(CommandError, match="sudo denied it"):
        run_power_test(adopted_cluster)
    assert len([run for run in adopted_cluster.scripts.runs if run[0] == "off"]) == 1


def test_reclaim_aborts_power_cycle_test(adopted_cluster):
    with pytest.raises(CommandError, match="was reclaimed"):
        run_power_test(adopted_cluster, lambda: create_reclaim(adopted_cluster))
    adopted_cluster.run(60)
    assert not is_under_test(adopted_cluster)
    assert not any(claim.wants_machine for claim in adopted_cluster.claims())


def _add_blocking_pdb(cluster):
    cluster.create_pod("web", labels={"app": "web"})
    cluster.run(10)
    cluster.create_pdb("web", {"app": "web"})


def _add_pod_with_data(cluster):
    create_pod_with_empty_dir(cluster.client, "db", "node-m")
    cluster.run(5)


def _start_test_on_other_slot(cluster):
    cluster.add_machine("n")
    patch_metadata(cluster, Node, "n", annotations={PowerTest.annotation: "{}"})


BLOCKERS = {
    "reclaimed by its owner": create_reclaim,
    "lab/web cannot be evicted": _add_blocking_pdb,
    "lab/db would be evicted, and it has data": _add_pod_with_data,
    "one at a time": _start_test_on_other_slot,
    "control plane role": lambda c: patch_metadata(
        c, CoreNode, "node-m", None, labels={names.CONTROL_PLANE_LABELS[0]: ""}
    ),
    "needed to power it on again": lambda c: c.create_pod("renamed", labels={names.LABEL_MANAGER: "true"}),
    "runs the operator": lambda c: c.create_pod("manager", labels={"app.kubernetes.io/name": "homelab-autoscaler"}),
    "is frozen": lambda c: patch_metadata(c, Group, "pool", annotations={Freeze.annotation: "for ever"}),
    "is in use by claim": lambda c: c.delete_claim(c.claims()[0]),
}
"""Maps a part of the expected error to the change that causes it."""


@pytest.mark.slow
@pytest.mark.matrix(short=2)
@pytest.mark.parametrize("expected_error", BLOCKERS)
def test_failed_precondition_is_reported_and_nothing_is_written(adopted_cluster, expected_error):
    adopted_cluster.create_pod("free-to-go")
    BLOCKERS[expected_error](adopted_cluster)
    before = len(adopted_cluster.writes())
    with pytest.raises(CommandError, match=expected_error):
        run_power_test(adopted_cluster)
    assert len(adopted_cluster.writes()) == before


def test_power_test_that_ends_implausibly_late_does_not_block_scale_up(cluster):
    cluster.add_machine()
    patch_metadata(cluster, Node, "m", annotations={PowerTest.annotation: '{"until": "2900-01-01T00:00:00Z"}'})
    cluster.run(5)
    assert cluster.claims() == []
    assert cluster.increase_size()


def is_waiting_for_test(cluster):
    return StoredRequests.read(cluster.slot()).untested and "PowerTest" in ready_sources(cluster)


def doctor_output(cluster):
    slot = cluster.slot()
    probes = [(slot, ProbeResult(ProbeOutcome.INCOMPLETE, "logged in"))]
    state = DoctorState(DoctorTarget(("lab",)), slots=(slot,), claims=tuple(cluster.claims()), probes=probes)
    return str(list(check_power_control(state)))


@pytest.fixture
def new_cluster(cluster):
    """A cluster in which `init` was killed directly after it had created the slot."""
    demand = {"pods": "All", "idleTimeout": "2m"}
    cluster.apply_group(adoptRunningMachines=True, wakeOnDemand=demand, manualPowerOn={"keepFor": "2m"})
    cluster.add_machine(on=True, create_slot=False)
    cluster.until("the node is registered", cluster.node)
    body = cluster.slot_body("m", **redfish_slot_spec("m"))
    body["metadata"]["annotations"] = StoredRequests(untested=True).to_annotation()
    cluster.client.create_json(Node, body, "lab")
    cluster.until("claimed", lambda: is_waiting_for_test(cluster), within=30)
    return cluster


@pytest.mark.slow
def test_new_machine_stays_on_until_its_test_passes(new_cluster):
    cluster = new_cluster
    cluster.restart()
    cluster.run(900)
    assert job_commands(cluster) == []
    (summary,) = summarize_slots(read_pool_snapshot(cluster.client, "lab", cluster.clock))
    assert "a power test (not run yet)" in summary.reason
    assert "power test m --yes" in doctor_output(cluster)

    run_power_test(cluster)
    cluster.run(1)

    assert (ready_sources(cluster), job_commands(cluster)) == (["Adopt"], ["off", "on"])
    cluster.run(1200)
    assert job_commands(cluster) == ["off", "on", "off"]
    assert "power test" not in doctor_output(cluster)
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"power": {"redfish": {"system": "other"}}}}))
    assert "was not checked" in doctor_output(cluster)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("failure", ["on", "on, twice", "off", "interrupt"])
def test_new_machine_still_waits_after_a_test_that_did_not_pass(new_cluster, failure):
    def on_sleep():
        if failure == "interrupt":
            raise KeyboardInterrupt

    cluster, command = new_cluster, failure.partition(",")[0]
    cluster.set_power_script(command, "m", commands_sent=0, code=13, result=PowerResult(message="denied"))
    with pytest.raises((CommandError, KeyboardInterrupt)):
        run_power_test(cluster, on_sleep)
    cluster.restart()
    cluster.run(900)
    if "twice" in failure:
        with pytest.raises(CommandError, match="did not power on"):
            run_power_test(cluster)
        cluster.run(900)
    if command == "on":
        cluster.press_power_button()
    cluster.set_power_script("off", "m")

    cluster.until("claimed again", lambda: is_waiting_for_test(cluster), step=10)
    cluster.run(900)
    assert (cluster.power(), is_waiting_for_test(cluster)) == ("up", True)
    with pytest.raises(CommandError, match="--yes"):
        run_power_test(cluster, confirmed=False)


@pytest.mark.exhaustive
def test_passed_test_does_not_end_the_claim_of_a_user(new_cluster):
    modes.set_on(Actor(new_cluster.client, new_cluster.clock), new_cluster.slot(), None)
    new_cluster.run(30)
    run_power_test(new_cluster)
    new_cluster.run(900)
    assert (ready_sources(new_cluster)[0], job_commands(new_cluster)) == ("Manual", ["off", "on"])


@pytest.mark.exhaustive
@pytest.mark.parametrize("end", ["unclaim", "kill switch"])
def test_new_machine_ignores_a_closed_window_but_can_be_powered_off(new_cluster, end):
    cluster = new_cluster
    cluster.apply_schedule()
    cluster.advance_to("09:30")
    assert is_waiting_for_test(cluster)
    if end == "unclaim":
        modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    else:
        cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"spec": {"killSwitch": True}}))
    cluster.run(900)
    assert job_commands(cluster) == ["off"]
