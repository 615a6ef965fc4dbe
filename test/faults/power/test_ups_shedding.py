"""A power cut sheds a pool and restores it afterwards, in combination with the other features."""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta
from unittest.mock import patch

import pytest
from virtual.cluster import NAMESPACE
from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UNREACHABLE, UPS_SPEC

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, NodeReclaim
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import modes
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.ups.reading import Reading
from homelab_autoscaler.ups.state import resume_annotation

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 5, "stop_seconds": 1}
WORKSTATION = {"killIfCommands": ["game"]}
ALL_DAY = {"windows": [{"from": "08:00", "to": "20:00"}]}


@pytest.fixture(autouse=True)
def _pool_has_ups(cluster):
    cluster.apply_group(ups={**UPS_SPEC, "resumeAfter": "2m"})
    cluster.run(1)


def report(cluster, result, seconds=1):
    cluster.ups.report(result)
    cluster.run(seconds)


def group(cluster):
    return cluster.get(Group, "pool")


def boot(cluster, call=Call.MANUAL, name="m", slot=None, **request):
    cluster.add_machine(name, slot=slot, **FAST)
    return cluster.claim_and_wait_until_ready(name, call=call, **request)


def shed(cluster):
    report(cluster, LOW_BATTERY)
    cluster.until("all is off", lambda: not any(claim.holds_machine for claim in cluster.claims()), within=400, step=5)


def requesting(cluster):
    return [claim for claim in cluster.claims() if claim.wants_machine]


def wait_until_ready(cluster, count=1, within=200):
    cluster.until("ready", lambda: [c.phase for c in requesting(cluster)] == ["ready"] * count, within=within, step=5)
    return requesting(cluster)[0]


def protect_pod(cluster):
    cluster.create_pod("db")
    cluster.run(3)
    cluster.create_pdb("db", {"app": "db"})


def has_record(cluster):
    return StoredRequests.read(cluster.slot()).without_ended(cluster.time.now()).has_requests


def unclaim(cluster):
    connection = nullcontext(Cluster(cluster.client, cluster.clock, NAMESPACE))
    with patch.object(modes, "open_cluster", return_value=connection):
        modes.auto(["m"])


def cut_power(cluster, name="m"):
    cluster.call_in_loop(cluster.simulated_machine(name).cut_power)


@pytest.mark.slow
def test_pending_claim_waits_on_battery_beyond_its_deadline(cluster):
    cluster.apply_group(ups={"shedAfter": "1h"})
    cluster.add_machine(**FAST)
    report(cluster, BATTERY)
    claim = cluster.create_claim()
    cluster.run(900)
    assert cluster.commands() == []
    assert cluster.condition(cluster.refetch(claim), "Waiting").reason == "PowerCut"
    report(cluster, MAINS)
    assert wait_until_ready(cluster).uid == claim.uid


@pytest.mark.slow
def test_shed_pool_accepts_no_claims_and_offers_autoscaler_nothing(cluster):
    cluster.apply_group(minSize=1)
    boot(cluster, Call.INCREASE_SIZE)
    shed(cluster)
    view = cluster.provider()[0].view("pool")
    assert (view.min_size, view.max_size, view.instances) == (0, 0, [])
    with pytest.raises(SlotUnavailableError, match="pool pool is in a power cut"):
        cluster.create_claim()
    report(cluster, MAINS, 100)
    assert not cluster.increase_size()
    cluster.run(30)
    assert not requesting(cluster)
    assert cluster.increase_size()


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_started", [True, False])
def test_shedding_does_not_skip_schedule_window(cluster, is_started):
    cluster.add_machine(**FAST)
    if not is_started:
        cluster.annotate(cluster.slot(), {names.ANNOTATION_LOCK: "other", names.ANNOTATION_LOCK_TIMEOUT: "100"})
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.run(40)
    assert requesting(cluster)[0].phase == ("ready" if is_started else "pending")
    shed(cluster)
    report(cluster, MAINS)
    assert wait_until_ready(cluster, within=400).spec.request.call is Call.SCHEDULE


@pytest.mark.exhaustive
def test_shedding_forces_drain_in_progress(cluster):
    claim = boot(cluster)
    protect_pod(cluster)
    cluster.delete_claim(claim)
    cluster.run(60)
    assert cluster.power() == "up"
    report(cluster, LOW_BATTERY, 40)
    assert cluster.power() == "off"


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["never used", "keepFor", "return grace"])
def test_shedding_powers_off_machine_that_is_kept_on_without_claim(cluster, cause):
    if cause == "return grace":
        boot(cluster, slot=WORKSTATION)
        reclaim(cluster)
        cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    elif cause == "keepFor":
        cluster.apply_group(manualPowerOn={"keepFor": "1h"})
        cluster.add_machine(**FAST)
        cluster.run(5)
        cluster.press_power_button()
    else:
        cluster.add_machine(on=True, **FAST)
    cluster.run(20)
    assert cluster.power() == "up"
    report(cluster, LOW_BATTERY, 20)
    assert cluster.power() == "off"


def reclaim(cluster):
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    cluster.run(20)


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["reclaimed", "owner", "protected"])
def test_shedding_leaves_machine_and_claim_alone(cluster, cause):
    if cause == "owner":
        cluster.add_machine(slot=WORKSTATION, **FAST)
        cluster.run(5)
        cluster.press_power_button()
        cluster.run(30)
    else:
        boot(cluster, slot=WORKSTATION)
    if cause == "reclaimed":
        reclaim(cluster)
    elif cause != "owner":
        cluster.assembly = replace(cluster.assembly, own_node="node-m")
        cluster.restart()
    before = [claim.uid for claim in requesting(cluster)]
    report(cluster, LOW_BATTERY, 90)
    assert cluster.power() == "up"
    assert [claim.uid for claim in requesting(cluster)] == before


@pytest.mark.exhaustive
def test_freeze_blocks_shedding_with_warning_until_it_ends(cluster):
    claim = boot(cluster)
    cluster.annotate(group(cluster), {Freeze.annotation: format_time(cluster.time.now() + timedelta(seconds=70))})
    report(cluster, LOW_BATTERY, 60)
    assert cluster.refetch(claim).wants_machine
    assert cluster.condition(group(cluster), "UpsBlocked").reason == "Frozen"
    cluster.run(30)
    assert cluster.power() == "off"
    assert cluster.condition(group(cluster), "UpsBlocked") is None


@pytest.mark.matrix
@pytest.mark.parametrize("moment", ["off", "draining", "operator down"])
def test_auto_during_a_power_cut_keeps_the_machine_off_afterwards(cluster, moment):
    boot(cluster)
    protect_pod(cluster)
    report(cluster, LOW_BATTERY, 10)
    if moment != "draining":
        shed(cluster)
    if moment == "operator down":
        cluster.kill_operator()
    unclaim(cluster)
    cluster.run(30)
    cluster.ups.report(MAINS)
    cluster.restart()
    cluster.run(130)
    assert (cluster.commands(), has_record(cluster), requesting(cluster)) == (["on", "off"], False, [])


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["expiry", "reclaim"])
def test_request_that_ends_during_a_power_cut_does_not_wake_the_machine(cluster, cause):
    boot(
        cluster, slot=WORKSTATION, expires_at=cluster.time.now() + timedelta(seconds=150 if cause == "expiry" else 9000)
    )
    shed(cluster)
    assert has_record(cluster)
    if cause == "reclaim":
        reclaim(cluster)
    report(cluster, MAINS, 160)
    assert cluster.commands() == ["on", "off"]
    assert not has_record(cluster)
    assert not requesting(cluster)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("lost_power", "bios"),
    [
        ("after shedding", "boots"),
        ("during drain", "boots"),
        ("before release", "boots"),
        ("before release", "stays off"),
    ],
)
def test_machine_gets_no_needless_power_cycle_after_total_outage(cluster, lost_power, bios):
    boot(cluster)
    protect_pod(cluster)
    if lost_power == "after shedding":
        shed(cluster)
    elif lost_power == "during drain":
        report(cluster, LOW_BATTERY, 10)
    else:
        cluster.annotate(group(cluster), {Freeze.annotation: "forever"})
        report(cluster, LOW_BATTERY, 10)
    cluster.kill_operator()
    cluster.annotate(group(cluster), {Freeze.annotation: None})
    cut_power(cluster)
    report(cluster, None, 1000)
    if bios == "boots":
        cluster.press_power_button()
    cluster.run(20)
    before = len(cluster.commands())
    cluster.start()
    cluster.run(10)
    report(cluster, MAINS, 125)
    assert wait_until_ready(cluster, within=100).spec.request.call is Call.MANUAL
    assert cluster.commands()[before:] == ([] if bios == "boots" else ["on"])
    assert cluster.node().spec.unschedulable is not True


@pytest.mark.matrix
@pytest.mark.parametrize("shed_after", ["1m", "1h"])
def test_claims_return_if_battery_ran_out_before_shedding(cluster, shed_after):
    """Machine m is ready and machine n is still booting."""
    cluster.apply_group(ups={"shedAfter": shed_after})
    expires_at = (cluster.time.now() + timedelta(hours=3)).replace(microsecond=0)
    boot(cluster, expires_at=expires_at)
    cluster.add_machine("n", boot_seconds=30, stop_seconds=1)
    cluster.create_claim("n", Call.MANUAL, expires_at=expires_at)
    cluster.run(5)
    report(cluster, BATTERY)
    cluster.kill_operator()
    for name in "mn":
        cut_power(cluster, name)
    report(cluster, MAINS, 1000)
    cluster.start()
    cluster.run(100)
    assert not requesting(cluster)
    wait_until_ready(cluster, 2)
    assert {(claim.status.requests[0].until, claim.status.attempt) for claim in requesting(cluster)} == {
        (expires_at, 1)
    }
    assert not {"ClaimFailed", "MassFailure"} & set(cluster.reasons())


@pytest.mark.exhaustive
@pytest.mark.parametrize("power", ["up", "off"])
def test_failing_shutdown_is_retried_with_pauses_and_claim_returns(cluster, power):
    boot(cluster)
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    if power == "off":
        cut_power(cluster)
    report(cluster, LOW_BATTERY, 500)
    jobs = {write.name for write in cluster.writes() if write.resource == "jobs" and "shutdown" in write.name}
    assert len(jobs) == (5 if power == "up" else 3), "one Job every two minutes, with a backoff for a silent machine"
    report(cluster, MAINS)
    wait_until_ready(cluster, within=650)  # The failed script may have sent its command.


@pytest.mark.exhaustive
def test_shedding_is_not_a_mass_failure(cluster):
    boot(cluster)
    for name in "no":
        boot(cluster, name=name)
    shed(cluster)
    report(cluster, MAINS)
    wait_until_ready(cluster, 3)
    cluster.delete_claim(next(claim for claim in requesting(cluster) if claim.slot_name == "m"))
    cluster.until("off", lambda: cluster.power() == "off", within=30)
    assert "MassFailure" not in cluster.reasons()


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["annotation", "spec removed"])
def test_pool_last_seen_on_battery_is_shed_until_user_ends_it(cluster, ending):
    boot(cluster)
    report(cluster, BATTERY)
    report(cluster, UNREACHABLE, 400)
    assert cluster.power() == "off"
    assert "ups resume pool" in cluster.condition(group(cluster), "UpsUnreachable").message
    if ending == "annotation":
        cluster.annotate(group(cluster), resume_annotation(group(cluster)))
    else:
        cluster.apply_group(ups=None)
    wait_until_ready(cluster)
    assert cluster.condition(group(cluster), "PowerCut") is None
    assert (group(cluster).status.ups is None) == (ending == "spec removed")


def test_steady_ups_and_restart_cause_no_writes(cluster):
    report(cluster, UNREACHABLE)
    report(cluster, MAINS)
    assert group(cluster).status.ups.unreachable_since is None
    version = group(cluster).metadata.resource_version
    report(cluster, Reading(charge=98), 400)
    cluster.restart()
    cluster.run(5)
    assert group(cluster).metadata.resource_version == version


def test_delay_with_a_fraction_of_a_second_ends_on_time(cluster):
    cluster.apply_group(ups={"shedAfter": "2500ms"})
    report(cluster, BATTERY, seconds=5)
    assert group(cluster).status.ups.state == "Shedding"
