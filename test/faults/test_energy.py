"""The energy record against what the machine really did, with managers that die and are away. On virtual time."""

import pytest
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.monitoring.energy import energy_families
from homelab_autoscaler.runtime import TransportError
from homelab_autoscaler.views.energy import EnergyPeriod, claim_figures, slot_energy

pytestmark = pytest.mark.faults

WATTS = {"watts": {"idle": 100, "standby": 4}}
_PLUG = {"plug": {"kind": "shelly", "address": "http://plug", "cutRunning": True}}
PLUGGED = {"startupPodSpec": None, "shutdownPodSpec": None, "power": {"startup": _PLUG, "shutdown": _PLUG}, **WATTS}


def energy(cluster):
    return slot_energy(cluster.slot(), cluster.get(Group, "pool"), cluster.time.now())


def seconds(cluster):
    """On, saved and unknown."""
    used = energy(cluster).periods[EnergyPeriod.MONTH]
    return round(used.on_hours * 3600), round(used.saved_kwh * 3.6e6 / 96), round(used.unknown_hours * 3600)


def scrape(cluster):
    led = cluster.operator.leadership.since, cluster.time.now()
    return {
        " ".join(
            [sample.name.removeprefix("homelab_autoscaler_slot_"), *list(sample.labels.values())[2:]]
        ): sample.value
        for family in energy_families([(("pool", "m"), cluster.slot())], [cluster.get(Group, "pool")], led)
        for sample in family.samples
    }


def meter(cluster, first, last):
    for way, total in (("on", first), ("off", last)):
        cluster.script(way, "m", says=f"{way}: switched" + ("" if total is None else f" [meter {total:.3f} Wh]"))


def session(cluster, each_step=lambda: None):
    """A claim from its beginning to its end; the seconds from the release of its Job until the slot was off."""
    claim = cluster.claim()
    cluster.until("ready", lambda: each_step() or cluster.phase(claim) == "ready", step=2)
    released = cluster.refetch(claim).status.power_requested_at
    cluster.run(200)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: each_step() or is_off_and_idle(cluster), step=2)
    return (cluster.slot().status.last_transition_time - released).total_seconds()


@pytest.mark.parametrize(
    ("slot", "totals", "measured"),
    [
        (WATTS, None, None),
        (PLUGGED, (500, 501), 3600),
        (PLUGGED, (500, 2), 7200),
        (PLUGGED, (500, None), None),
        (PLUGGED, (None, 501), None),
    ],
    ids=["declared", "metered", "meter went back", "no last reading", "no first reading"],
)
def test_a_session_is_counted_in_writes_that_are_made_anyway_and_no_counter_falls(cluster, slot, totals, measured):
    cluster.group(energy={"pricePerKWh": "0.36", "currency": "EUR"})
    cluster.machine(slot=slot)
    if totals:
        meter(cluster, *totals)
    cluster.run(60)
    seen = []
    truth = session(cluster, lambda: seen.append({**scrape(cluster), "kwh_total": energy(cluster).kwh_total}))
    on, saved, unknown = seconds(cluster)
    assert (on, on + saved, unknown) == pytest.approx((truth, cluster.seconds, 0), abs=1)
    joules, used = measured or on * 100, energy(cluster).periods[EnergyPeriod.MONTH]
    assert used.kwh * 3.6e6 == pytest.approx(joules + saved * 4)
    assert (used.source, used.cost) == ("mixed" if measured else "declared", pytest.approx(used.kwh * 0.36))
    kept = cluster.slot().status.last_claim.energy
    assert (kept.on_seconds, kept.joules, kept.source) == (on, joules, "measured" if measured else "declared")

    for name in (name for name in seen[-1] if "total" in name):
        assert [look[name] for look in seen] == sorted(look[name] for look in seen), name
    last = scrape(cluster)
    assert (last["on_seconds_total"], last["power_watts declared"]) == (on, 4)
    assert last.get("energy_joules_total measured", 0) == (measured or 0)
    assert last["cost_total EUR"] == pytest.approx(used.cost, abs=1e-5)
    changes = [
        {key for key, value in write.after["status"].items() if write.before.get("status", {}).get(key) != value}
        for write in cluster.writes()
        if write.name == "m" and write.subresource == "status"
    ]
    bookings = [changed for changed in changes if "energy" in changed]
    assert bookings
    assert [changed for changed in bookings if not changed & {"phase", "powerState"}] == []
    cluster.restart()
    assert scrape(cluster)["on_seconds_total"] == 0


def _no_reply():
    raise TransportError("the reply was lost")


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault",
    [{"kills": True, "before": True}, {"kills": True}, {"does": _no_reply}],
    ids=["before", "after", "lost reply"],
)
def test_a_fault_at_any_write_of_energy_counts_nothing_twice_and_loses_no_reading(cluster, fault):
    cluster.machine(slot=PLUGGED, boot_seconds=20)
    cluster.run(10)

    revived = set()

    def revive():
        if strike.triggered and "kills" in fault and strike not in revived:
            revived.add(strike)
            cluster.restart()

    truth = 0
    for number in range(5):  # booting, the first reading, off, the claim's end, its digest
        meter(cluster, number * 10, number * 10 + 1)
        due = iter([False] * number + [True])
        strike = RequestHook(
            cluster, lambda _method, _target, body, due=due: b'"energy"' in body and next(due), **fault
        )
        truth += session(cluster, revive)
        assert strike.triggered
        assert cluster.slot().status.last_claim.energy.joules == 3600
    on, saved, _ = seconds(cluster)
    assert on == pytest.approx(truth, abs=5)
    assert on + saved == pytest.approx(cluster.seconds, abs=1)
    assert energy(cluster).periods[EnergyPeriod.MONTH].kwh * 3.6e6 == pytest.approx(5 * 3600 + saved * 4)


def test_the_time_without_a_manager_is_unknown_also_after_a_further_restart(cluster):
    cluster.machine(slot=WATTS)
    cluster.run(100)
    for away in (600, 30):
        cluster.kill()
        left = cluster.time.now()
        cluster.run(away)
        cluster.start(vacant_since=left)
        cluster.run(10)
    assert seconds(cluster) == (0, 150, 600)
    session(cluster)
    assert seconds(cluster)[2] == 600


def _held(cluster):
    cluster.ready()
    spec = {"slotRef": {"name": "m"}, "source": "Manual", "reason": "mine"}
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": spec}, "lab")
    cluster.run(30)


def _never_joins(cluster):
    cluster.set_behaviour("m", join_refused=True)
    cluster.script("off", "m", sends=0, code=1)
    claim = cluster.claim()
    cluster.run(30)
    cluster.delete_claim(claim)
    return claim


def _unproven(cluster):
    claim = _never_joins(cluster)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", step=10)


def _abandoned(cluster):
    claim = _never_joins(cluster)
    cluster.annotate(claim, {names.ANNOTATION_ABANDON: claim.uid})
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", step=10)


@pytest.mark.slow
@pytest.mark.parametrize("story", [_held, _unproven, _abandoned])
def test_a_machine_of_which_nobody_knows_is_neither_on_nor_saving(cluster, story):
    cluster.machine(slot=WATTS)
    story(cluster)
    on, saved, unknown = seconds(cluster)
    cluster.run(300)
    assert seconds(cluster) == (on, saved, unknown + 300)
    assert energy(cluster).watts_now is None
    assert cluster.slot().status.last_claim.energy.on_seconds == pytest.approx(on, abs=2)


def test_a_running_machine_counts_from_its_first_sight(cluster):
    cluster.group(adoptRunningMachines=True)
    cluster.machine(on=True, slot=WATTS, declare=False)
    cluster.run(100)
    cluster.client.create_json(Node, cluster.slot_body("m", **WATTS), "lab")
    cluster.run(300)
    assert seconds(cluster) == pytest.approx((300, 0, 0), abs=2)
    so_far = claim_figures(cluster.claims()[0], cluster.slot(), None, cluster.time.now())
    assert (so_far.kwh * 3.6e6, so_far.cost) == (pytest.approx(30_000, rel=0.02), None)


@pytest.mark.parametrize(("away", "group_age", "recorded"), [(119, 0, 0), (120, 0, 1), (200, 119, 0), (200, 120, 1)])
def test_operator_downtime_is_recorded_from_two_minutes_of_the_life_of_a_pool(cluster, away, group_age, recorded):
    cluster.kill()
    cluster.run(0.5)
    left = cluster.time.now()
    cluster.run(away - group_age)
    if group_age:
        cluster.group("new")
        cluster.run(group_age)
    cluster.start(vacant_since=left)
    cluster.run(1)
    absences = cluster.get(Group, "new" if group_age else "pool").status.manager_away or []
    assert [(entry.retry_at - entry.start).total_seconds() for entry in absences] == [away] * recorded


@pytest.mark.parametrize("story", [_held, _abandoned])
def test_energy_is_unknown_while_a_machine_is_reclaimed_or_abandoned(cluster, story):
    cluster.machine(slot=WATTS, boot_seconds=2)
    story(cluster)
    on, saved, unknown = seconds(cluster)
    cluster.run(10)
    assert seconds(cluster) == (on, saved, unknown + 10)


def test_meter_reading_of_an_earlier_boot_is_not_used_for_the_next_one(cluster):
    cluster.machine(slot=PLUGGED, boot_seconds=2)
    for first in (500, 600):
        meter(cluster, first, first + 1)
        cluster.delete_claim(cluster.ready())
        cluster.until("off", lambda: is_off_and_idle(cluster), step=2)
        assert cluster.slot().status.last_claim.energy.joules == 3600
