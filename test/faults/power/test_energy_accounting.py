"""Recorded energy matches what the machine really did, including across crashes and downtime."""

from typing import NamedTuple

import pytest
from virtual.queries import is_off_and_idle

from homelab_api.v2alpha1 import Group, NodeReclaim
from homelab_autoscaler.monitoring.energy import energy_families
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.views.energy import EnergyPeriod, slot_energy

pytestmark = pytest.mark.faults

WATTS = {"watts": {"idle": 100, "standby": 4}}
JOULES_PER_KWH = 3.6e6
_PLUG = {"plug": {"kind": "shelly", "address": "http://plug", "cutRunning": True}}
METERED_SLOT = {
    "startupPodSpec": None,
    "shutdownPodSpec": None,
    "power": {"startup": _PLUG, "shutdown": _PLUG},
    **WATTS,
}


class SecondsByState(NamedTuple):
    on: int
    off: int
    unknown: int


def energy(cluster):
    return slot_energy(cluster.slot(), cluster.get(Group, "pool"), cluster.time.now())


def seconds_by_state(cluster):
    """Return this month's seconds on, seconds off (derived from the energy saved) and seconds unknown."""
    used = energy(cluster).periods[EnergyPeriod.MONTH]
    saved_watts = WATTS["watts"]["idle"] - WATTS["watts"]["standby"]
    return SecondsByState(
        on=round(used.on_hours * 3600),
        off=round(used.saved_kwh * JOULES_PER_KWH / saved_watts),
        unknown=round(used.unknown_hours * 3600),
    )


def scrape(cluster):
    """Return the energy metrics by their short name and extra label values, for example "cost_total EUR"."""
    leadership_period = cluster.operator.leadership.since, cluster.time.now()
    return {
        " ".join(
            [sample.name.removeprefix("homelab_autoscaler_slot_"), *list(sample.labels.values())[2:]]
        ): sample.value
        for family in energy_families(
            [(("pool", "m"), cluster.slot())], [cluster.get(Group, "pool")], leadership_period
        )
        for sample in family.samples
    }


def set_meter_readings(cluster, first, last):
    for action, total in (("on", first), ("off", last)):
        cluster.set_power_script(
            action, "m", result=PowerResult(message="switched", power_state=action, watt_hours=total)
        )


def run_power_cycle(cluster, each_step=lambda: None):
    """Run one claim from start to end. Return the seconds from the power-on request until the slot is off."""

    def until(what, predicate):
        def step_and_check():
            each_step()
            return predicate()

        cluster.until(what, step_and_check, step=2)

    claim = cluster.create_claim()
    until("ready", lambda: cluster.phase(claim) == "ready")
    requested_at = cluster.refetch(claim).status.power_requested_at
    cluster.run(200)
    cluster.delete_claim(claim)
    until("off", lambda: is_off_and_idle(cluster))
    return (cluster.slot().status.last_transition_time - requested_at).total_seconds()


@pytest.mark.parametrize(
    ("slot", "meter_readings_wh", "measured_joules"),
    [
        (WATTS, None, None),
        (METERED_SLOT, (500, 501), 3600),
        (METERED_SLOT, (500, None), None),
    ],
    ids=["estimated", "metered", "no last reading"],
)
@pytest.mark.matrix
def test_power_cycle_is_recorded_without_extra_writes_and_counters_never_decrease(
    cluster, slot, meter_readings_wh, measured_joules
):
    cluster.apply_group(energy={"pricePerKWh": "0.36", "currency": "EUR"})
    cluster.add_machine(slot=slot)
    if meter_readings_wh:
        set_meter_readings(cluster, *meter_readings_wh)
    cluster.run(60)
    samples = []
    actual_seconds = run_power_cycle(
        cluster, lambda: samples.append({**scrape(cluster), "kwh_total": energy(cluster).kwh_total})
    )
    on, saved, unknown = seconds_by_state(cluster)
    assert (on, on + saved, unknown) == pytest.approx((actual_seconds, cluster.seconds, 0), abs=1)
    # Without a measurement, the machine counts with 100 W while it is on. It counts with 4 W while it is off.
    joules = measured_joules or on * 100
    used = energy(cluster).periods[EnergyPeriod.MONTH]
    assert used.kwh * JOULES_PER_KWH == pytest.approx(joules + saved * 4)
    assert (used.source, used.cost) == ("mixed" if measured_joules else "estimated", pytest.approx(used.kwh * 0.36))
    claim_energy = cluster.slot().status.last_claim.energy
    assert claim_energy.on_seconds == on
    assert claim_energy.joules == joules
    assert claim_energy.source == ("measured" if measured_joules else "estimated")

    for name in (name for name in samples[-1] if "total" in name):
        assert [row[name] for row in samples] == sorted(row[name] for row in samples), name
    last = scrape(cluster)
    assert last["on_seconds_total"] == on
    assert last["power_watts estimated"] == 4
    assert last.get("energy_joules_total measured", 0) == (measured_joules or 0)
    assert last["cost_total EUR"] == pytest.approx(used.cost, abs=1e-5)
    changes = [
        {key for key, value in write.after["status"].items() if write.before.get("status", {}).get(key) != value}
        for write in cluster.writes()
        if write.name == "m" and write.subresource == "status"
    ]
    energy_writes = [changed for changed in changes if "energy" in changed]
    assert energy_writes
    assert [changed for changed in energy_writes if not changed & {"phase", "powerState"}] == []
    cluster.restart()
    assert scrape(cluster)["on_seconds_total"] == 0


@pytest.mark.slow
def test_operator_downtime_stays_unknown_after_another_restart(cluster):
    cluster.add_machine(slot=WATTS)
    cluster.run(100)
    for downtime in (600, 30):
        cluster.kill_operator()
        stopped_at = cluster.time.now()
        cluster.run(downtime)
        cluster.start(vacant_since=stopped_at)
        cluster.run(10)
    # A downtime of 30 seconds is too short to count as unknown.
    assert seconds_by_state(cluster) == SecondsByState(on=0, off=150, unknown=600)
    run_power_cycle(cluster)
    assert seconds_by_state(cluster).unknown == 600


def _reclaim_machine(cluster):
    cluster.claim_and_wait_until_ready()
    spec = {"slotRef": {"name": "m"}, "source": "Manual", "reason": "mine"}
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": spec}, "lab")
    cluster.run(30)


def test_reclaimed_machine_counts_as_neither_on_nor_saving(cluster):
    cluster.add_machine(slot=WATTS)
    _reclaim_machine(cluster)
    on, saved, unknown = seconds_by_state(cluster)
    cluster.run(300)
    assert seconds_by_state(cluster) == (on, saved, unknown + 300)
    assert energy(cluster).watts_now is None
    assert cluster.slot().status.last_claim.energy.on_seconds == pytest.approx(on, abs=2)


@pytest.mark.exhaustive
def test_silent_machine_whose_device_cannot_tell_counts_as_off(cluster):
    cluster.add_machine(slot=WATTS, join_refused=True)
    claim = cluster.create_claim()
    cluster.run(30)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", step=10)
    on, saved, unknown = seconds_by_state(cluster)
    cluster.run(300)
    assert seconds_by_state(cluster) == (on, saved + 300, unknown)
    assert cluster.slot().status.last_claim.energy.on_seconds == pytest.approx(on, abs=2)


@pytest.mark.parametrize(
    ("downtime", "group_age", "recorded"), [(119, 0, 0), (120, 0, 1), (200, 119, 0), (200, 120, 1)]
)
def test_operator_downtime_is_recorded_if_it_covers_two_minutes_of_pool_lifetime(
    cluster, downtime, group_age, recorded
):
    cluster.kill_operator()
    cluster.run(0.5)
    stopped_at = cluster.time.now()
    cluster.run(downtime - group_age)
    if group_age:
        cluster.apply_group("new")
        cluster.run(group_age)
    cluster.start(vacant_since=stopped_at)
    cluster.run(1)
    absences = cluster.get(Group, "new" if group_age else "pool").status.manager_outages or []
    assert [(entry.until - entry.start).total_seconds() for entry in absences] == [downtime] * recorded
