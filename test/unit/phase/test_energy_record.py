"""Days, periods and size of the energy record."""

import random
import sys
from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.v2alpha1 import Group, Node, SlotStatus
from homelab_api.v2alpha1.energy import Draw, Tariff
from homelab_autoscaler.facts.energy import Figures, Period, of_slot, together
from homelab_autoscaler.phase import record_energy
from homelab_autoscaler.phase.booking import Sight
from homelab_autoscaler.zones import zone

NOON = datetime(2026, 3, 4, 12, tzinfo=UTC)
HOUR, DAY = timedelta(hours=1), timedelta(days=1)


def new(**watts):
    return Node.from_json({"spec": {"kubernetesNodeName": "n", "watts": watts or None}})


def pool(**tariff):
    return Group.from_json({"spec": {"energy": tariff}})


def turned(slot, state, at, place="UTC", **seen):
    sight = Sight(at, state, Tariff(), zone(place), NOON, **{"running": state is Draw.ON, **seen})
    fields = record_energy(slot, sight)
    return slot.model_copy(update={"status": SlotStatus.model_validate(fields)}) if fields else slot


def days(slot):
    return slot.to_json()["status"]["energy"]["days"]


@pytest.mark.parametrize(
    ("place", "date", "hours"),
    [
        ("Europe/Berlin", "2025-03-30", 23),
        ("Europe/Berlin", "2025-10-26", 25),
        ("America/Havana", "2025-03-09", 23),  # It has no midnight,
        ("America/Havana", "2025-11-02", 25),  # and this one has two.
        ("Australia/Lord_Howe", "2025-10-05", 23.5),
    ],
)
def test_a_day_is_as_long_as_it_was_whether_it_is_written_or_read(place, date, hours):
    ends = datetime.fromisoformat(f"{date}T23:59:59").replace(tzinfo=zone(place)).astimezone(UTC)
    on = turned(new(idle=100), Draw.ON, ends - 2 * DAY, place, first_joules=0)
    today = of_slot(on, pool(timeZone=place), ends).periods[Period.TODAY]
    assert (round(today.on_hours * 3600), today.source) == (hours * 3600 - 1, "declared")
    assert of_slot(on, pool(timeZone=place), ends + timedelta(seconds=1)).periods[Period.TODAY].kwh == 0
    written = days(turned(on, Draw.OFF, ends + DAY, place, last_joules=1_000_003))
    assert [(day["onSeconds"], day["measured"]) for day in written if day["date"] == date] == [(hours * 3600, True)]
    assert sum(day["joules"] for day in written) == 1_000_003


def test_days_leave_after_31_and_the_total_keeps_them():
    on, later = turned(new(idle=1000), Draw.ON, NOON), NOON + 400 * DAY
    off = turned(on, Draw.OFF, later)
    assert len(days(off)) == 31
    for slot in (on, off):
        assert [used.kwh for used in of_slot(slot, None, later).periods.values()] == [12, 6 * 24 + 12, 30 * 24 + 12]
    rested = of_slot(off, None, later + 40 * DAY)
    assert (rested.kwh_total, rested.periods[Period.MONTH].kwh, rested.periods[Period.TODAY].saved_kwh) == (9600, 0, 12)


@pytest.mark.parametrize(("released", "hours"), [(NOON + 3 * HOUR, 1), (None, 0)])
def test_a_boot_counts_from_the_release_of_its_job_if_there_is_one(released, hours):
    booting = turned(turned(new(idle=1000), Draw.OFF, NOON), Draw.ON, NOON + HOUR, running=False)
    off = turned(booting, Draw.OFF, NOON + 4 * HOUR, released=released)
    used = of_slot(off, None, NOON + 4 * HOUR).periods[Period.TODAY]
    assert (used.on_hours, used.saved_kwh) == (hours, 4 - hours)


@pytest.mark.parametrize(
    ("first", "last", "kwh", "source"),
    [
        (20, 22, 2, "measured"),
        (20, 2, 2, "measured"),
        (20, 19.99, 1, "declared"),
        (0, 900, 1, "declared"),
        (2000, 900, 1, "declared"),
    ],
    ids=["went on", "began anew", "lost what was not stored", "showed 0 by mistake", "another plug"],
)
def test_the_whole_life_of_a_meter_is_not_booked_on_one_session(first, last, kwh, source):
    on = turned(new(idle=1000), Draw.ON, NOON, first_joules=round(first * 3.6e6))
    used = of_slot(turned(on, Draw.OFF, NOON + HOUR, last_joules=round(last * 3.6e6)), None, NOON + HOUR)
    assert (used.kwh_total, used.periods[Period.TODAY].source) == (kwh, source)


def test_the_total_does_not_fall_when_the_first_watts_are_corrected():
    on, later = turned(new(), Draw.ON, NOON), NOON + 10 * HOUR
    mistyped, corrected = (on.model_copy(update={"spec": new(idle=idle).spec}) for idle in (1000, 100))
    seen = [of_slot(slot, None, later) for slot in (mistyped, corrected, turned(corrected, Draw.OFF, later))]
    assert [(used.periods[Period.TODAY].kwh, used.kwh_total) for used in seen] == [(10, 0), (1, 0), (1, 1)]


def test_what_is_not_known_is_not_zero_and_currencies_are_not_added():
    def after_an_hour(slot, currency):
        return of_slot(turned(slot, Draw.ON, NOON), pool(pricePerKWh="2", currency=currency), NOON + HOUR)

    assert of_slot(new(idle=5), None, NOON).periods[Period.TODAY] == Figures()
    held = turned(new(idle=5), Draw.UNKNOWN, NOON)
    assert of_slot(held, None, NOON + HOUR).periods[Period.TODAY] == Figures(on_hours=0, unknown_hours=1)
    silent, euros = after_an_hour(new(), "EUR"), after_an_hour(new(idle=1000), "EUR")
    assert silent.periods[Period.TODAY] == Figures(on_hours=1, unknown_hours=0, currency="EUR")
    both = together([silent, euros]).periods[Period.TODAY]
    assert (both.on_hours, both.kwh, both.cost, both.partial) == (2, 1, 2, True)
    assert together([euros, after_an_hour(new(idle=1000), "CHF")]).periods[Period.TODAY].cost is None


def test_a_record_that_cannot_be_read_leaves_its_slot_readable():
    assert SlotStatus.model_validate({"phase": "off", "energy": {"since": "never"}}) == SlotStatus(phase="off")


def test_a_full_record_is_kept_whole_in_little_more_than_a_kib():
    chance, slot = random.Random(1), new(idle=137, standby=7)
    for number in range(33 * 3):
        at = NOON + (number + chance.random()) * 8 * HOUR
        slot = turned(slot, list(Draw)[number % 3], at, first_joules=0, last_joules=chance.randrange(10**7))
    body = slot.status.to_json()
    assert len(body["energy"]["days"]) == 31
    kept = SlotStatus.model_validate(body).slimmed()
    assert kept.to_json() == body
    size = sys.getsizeof(kept.energy) + sys.getsizeof(kept.energy.packed)
    assert size < 1200


@pytest.mark.parametrize("doubt", ["PowerUnknown", "PowerMismatch"])
def test_a_machine_that_may_be_on_saves_nothing(doubt):
    body = turned(new(idle=1000), Draw.OFF, NOON).to_json()
    said = {"type": doubt, "status": "True", "reason": "Said", "lastTransitionTime": (NOON + HOUR).isoformat()}
    body["status"]["conditions"] = [said]
    used = of_slot(Node.from_json(body), None, NOON + 4 * HOUR)
    assert (used.periods[Period.TODAY].saved_kwh, used.watts_now) == (1, None)
