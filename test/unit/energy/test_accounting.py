"""Days, periods and size of the energy record."""

import random
from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.v2alpha1 import Group, Node, SlotStatus
from homelab_api.v2alpha1.energy import EnergyState, EnergyTotals, ManagerOutage, OpenInterval, Tariff
from homelab_autoscaler.energy.accounting import (
    EnergyInterval,
    claim_energy,
    estimated_watts,
    metered_joules,
)
from homelab_autoscaler.energy.record import EnergyObservation, record_energy
from homelab_autoscaler.util.time_zones import load_zone
from homelab_autoscaler.views.energy import EnergyPeriod, Figures, slot_energy, sum_energy

NOON = datetime(2026, 3, 4, 12, tzinfo=UTC)
HOUR, DAY = timedelta(hours=1), timedelta(days=1)
JOULES_PER_KWH = 3.6e6


def new_slot(**watts):
    return Node.from_json({"spec": {"kubernetesNodeName": "n", "watts": watts or None}})


def pool(**tariff):
    return Group.from_json({"spec": {"energy": tariff}})


def record_state(slot, state, at, time_zone="UTC", **observed):
    observation = EnergyObservation(
        at,
        state,
        zone=load_zone(time_zone),
        **{"tariff": Tariff(), "leader_since": NOON, "running": state is EnergyState.ON, **observed},
    )
    fields = record_energy(slot, observation)
    return slot.model_copy(update={"status": SlotStatus.model_validate(fields)}) if fields else slot


def recorded_days(slot):
    return slot.to_json()["status"]["energy"]["days"]


@pytest.mark.parametrize(
    ("zone_name", "date", "hours"),
    [
        ("Europe/Berlin", "2025-03-30", 23),
        ("Europe/Berlin", "2025-10-26", 25),
        ("America/Havana", "2025-03-09", 23),  # This day has no midnight.
        ("America/Havana", "2025-11-02", 25),  # This day has two midnights.
        ("Australia/Lord_Howe", "2025-10-05", 23.5),
    ],
)
def test_day_length_follows_daylight_saving_time(zone_name, date, hours):
    ends = datetime.fromisoformat(f"{date}T23:59:59").replace(tzinfo=load_zone(zone_name)).astimezone(UTC)
    on = record_state(new_slot(idle=100), EnergyState.ON, ends - 2 * DAY, zone_name, startup_joules=0)
    today = slot_energy(on, pool(timeZone=zone_name), ends).periods[EnergyPeriod.TODAY]
    assert (round(today.on_hours * 3600), today.source) == (hours * 3600 - 1, "estimated")
    assert slot_energy(on, pool(timeZone=zone_name), ends + timedelta(seconds=1)).periods[EnergyPeriod.TODAY].kwh == 0
    written = recorded_days(record_state(on, EnergyState.OFF, ends + DAY, zone_name, shutdown_joules=1_000_003))
    (day,) = (day for day in written if day["date"] == date)
    assert (day["onSeconds"], day["measuredJoules"]) == (hours * 3600, day["joules"])
    assert sum(day["joules"] for day in written) == 1_000_003


def test_days_older_than_31_are_dropped_but_stay_in_total():
    """A 1 kW machine runs for 400 days until noon. The periods are today, 7 days and 30 days."""
    on, later = record_state(new_slot(idle=1000), EnergyState.ON, NOON), NOON + 400 * DAY
    off = record_state(on, EnergyState.OFF, later)
    assert len(recorded_days(off)) == 31
    for slot in (on, off):
        assert [usage.kwh for usage in slot_energy(slot, None, later).periods.values()] == [
            12,
            6 * 24 + 12,
            30 * 24 + 12,
        ]
    after_40_days = slot_energy(off, None, later + 40 * DAY)
    assert after_40_days.kwh_total == 400 * 24
    assert after_40_days.periods[EnergyPeriod.MONTH].kwh == 0
    assert after_40_days.periods[EnergyPeriod.TODAY].saved_kwh == 12


@pytest.mark.parametrize(("unsuspended_at", "hours"), [(NOON + 3 * HOUR, 1), (None, 0)])
def test_boot_counts_from_job_unsuspend_if_known(unsuspended_at, hours):
    booting = record_state(
        record_state(new_slot(idle=1000), EnergyState.OFF, NOON), EnergyState.ON, NOON + HOUR, running=False
    )
    off = record_state(booting, EnergyState.OFF, NOON + 4 * HOUR, unsuspended_at=unsuspended_at)
    usage = slot_energy(off, None, NOON + 4 * HOUR).periods[EnergyPeriod.TODAY]
    assert (usage.on_hours, usage.saved_kwh) == (hours, 4 - hours)


@pytest.mark.parametrize(
    ("first", "last", "kwh", "source"),
    [
        (20, 22, 2, "measured"),
        (20, 2, 2, "measured"),
        (20, 19.99, 1, "estimated"),
        (0, 900, 1, "estimated"),
        (2000, 900, 1, "estimated"),
        (0, 0, 1, "estimated"),
        (20, 20, 1, "estimated"),
        (20, 0, 1, "estimated"),
    ],
    ids=["increased", "reset", "small drop", "false zero", "another plug", "no meter", "stuck", "stuck at zero"],
)
def test_implausible_meter_readings_fall_back_to_estimate(first, last, kwh, source):
    on = record_state(new_slot(idle=1000), EnergyState.ON, NOON, startup_joules=round(first * JOULES_PER_KWH))
    usage = slot_energy(
        record_state(on, EnergyState.OFF, NOON + HOUR, shutdown_joules=round(last * JOULES_PER_KWH)), None, NOON + HOUR
    )
    assert (usage.kwh_total, usage.periods[EnergyPeriod.TODAY].source) == (kwh, source)


def test_total_does_not_decrease_when_initial_watts_are_corrected():
    on, later = record_state(new_slot(), EnergyState.ON, NOON), NOON + 10 * HOUR
    mistyped, corrected = (on.model_copy(update={"spec": new_slot(idle=idle).spec}) for idle in (1000, 100))
    reports = [
        slot_energy(slot, None, later)
        for slot in (mistyped, corrected, record_state(corrected, EnergyState.OFF, later))
    ]
    assert [(usage.periods[EnergyPeriod.TODAY].kwh, usage.kwh_total) for usage in reports] == [(10, 0), (1, 0), (1, 1)]


def test_unknown_values_are_not_zero_and_currencies_are_not_mixed():
    def after_an_hour(slot, currency):
        return slot_energy(
            record_state(slot, EnergyState.ON, NOON), pool(pricePerKWh="2", currency=currency), NOON + HOUR
        )

    assert slot_energy(new_slot(idle=5), None, NOON).periods[EnergyPeriod.TODAY] == Figures()
    unknown = record_state(new_slot(idle=5), EnergyState.UNKNOWN, NOON)
    assert slot_energy(unknown, None, NOON + HOUR).periods[EnergyPeriod.TODAY] == Figures(on_hours=0, unknown_hours=1)
    without_watts, euros = after_an_hour(new_slot(), "EUR"), after_an_hour(new_slot(idle=1000), "EUR")
    assert without_watts.periods[EnergyPeriod.TODAY] == Figures(on_hours=1, unknown_hours=0, currency="EUR")
    both = sum_energy([without_watts, euros]).periods[EnergyPeriod.TODAY]
    assert both.on_hours == 2
    assert both.kwh == 1
    assert both.cost == 2
    assert both.partial is True
    assert sum_energy([euros, after_an_hour(new_slot(idle=1000), "CHF")]).periods[EnergyPeriod.TODAY].cost is None


def test_invalid_energy_record_does_not_break_slot_status():
    assert SlotStatus.model_validate({"phase": "off", "energy": {"since": "never"}}) == SlotStatus(phase="off")


def test_full_record_survives_a_json_round_trip():
    rng, slot = random.Random(1), new_slot(idle=137, standby=7)
    for number in range(33 * 3):
        at = NOON + (number + rng.random()) * 8 * HOUR
        slot = record_state(
            slot, list(EnergyState)[number % 3], at, startup_joules=0, shutdown_joules=rng.randrange(10**7)
        )
    body = slot.status.to_json()
    assert len(body["energy"]["days"]) == 31
    kept = SlotStatus.model_validate(body)
    assert kept.to_json() == body


@pytest.mark.parametrize("condition_type", ["PowerUnknown", "PowerMismatch"])
def test_no_savings_are_counted_while_power_state_is_uncertain(condition_type):
    body = record_state(new_slot(idle=1000), EnergyState.OFF, NOON).to_json()
    condition = {
        "type": condition_type,
        "status": "True",
        "reason": "Test",
        "lastTransitionTime": (NOON + HOUR).isoformat(),
    }
    body["status"]["conditions"] = [condition]
    usage = slot_energy(Node.from_json(body), None, NOON + 4 * HOUR)
    assert usage.periods[EnergyPeriod.TODAY].saved_kwh == 1
    assert usage.watts_now is None


def at(seconds):
    return NOON + timedelta(seconds=seconds)


@pytest.mark.parametrize(
    ("watts", "on", "off"),
    [
        ({"idle": 100, "standby": 5}, (100, None), (5, 95)),
        ({"idle": 5, "standby": 9}, (5, None), (9, 0)),
        ({"idle": 100}, (100, None), (0, 100)),
        ({"standby": 5}, (None, None), (5, None)),
        ({}, (None, None), (None, None)),
    ],
)
def test_estimated_watts_give_consumption_and_saving_per_state(watts, on, off):
    """Each pair is the consumption and the saving in watts, or None where it is unknown."""
    assert [
        estimated_watts(new_slot(**watts), state) for state in (EnergyState.ON, EnergyState.OFF, EnergyState.UNKNOWN)
    ] == [on, off, (None, None)]


@pytest.mark.parametrize(
    ("interval", "expected"),
    [
        (EnergyInterval(100, 200, EnergyState.ON, 10), EnergyTotals(80, 800)),
        (EnergyInterval(100, 200, EnergyState.ON), EnergyTotals(80, unknown_watts_seconds=80)),
        (EnergyInterval(100, 200, EnergyState.OFF, 2, 8), EnergyTotals(joules=160, saved_joules=640)),
        (EnergyInterval(100, 200, EnergyState.OFF), EnergyTotals()),
        (EnergyInterval(100, 200, EnergyState.UNKNOWN), EnergyTotals(unknown_seconds=80)),
        (
            EnergyInterval(100, 200, EnergyState.ON, 10, unobserved=((0, 50), (110, 140), (130, 150))),
            EnergyTotals(50, 500, unknown_seconds=30),
        ),
        (
            EnergyInterval(100, 200, EnergyState.ON, 10, measured_joules=300, unobserved=((190, 250),)),
            EnergyTotals(70, 240, 240, unknown_seconds=10),
        ),
        (EnergyInterval(101, 200, EnergyState.ON, measured_joules=10), EnergyTotals(80, 9, 9)),
        (EnergyInterval(100, 110, EnergyState.ON, 10), EnergyTotals()),
        (EnergyInterval(120, 120, EnergyState.ON, measured_joules=300), EnergyTotals()),
    ],
)
def test_tally_counts_only_the_time_inside_the_requested_interval(interval, expected):
    assert interval.tally(120, 300) == expected


@pytest.mark.parametrize(
    ("first", "last", "seconds", "joules"),
    [
        (1000, 1000, 60, None),
        (1000, 1001, 60, 1),
        (1000, 900, 60, None),
        (1000, 899, 60, 899),
        (None, 1000, 60, None),
        (1000, None, 60, None),
        (0, 90_000_000, 60, 90_000_000),
        (0, 90_000_001, 60, None),
        (0, 180_000_000, 7200, 180_000_000),
        (0, 180_000_001, 7200, None),
    ],
)
def test_meter_readings_are_rejected_after_a_small_drop_or_above_25_kw(first, last, seconds, joules):
    opened = OpenInterval(start=NOON, state=EnergyState.ON, meter_joules=first)
    assert metered_joules(opened, last, int(at(seconds).timestamp())) == joules


@pytest.mark.parametrize(
    ("watts", "status", "meter", "expected"),
    [
        ({"idle": 10}, {"startedAt": at(20)}, None, (80, 800, "estimated")),
        ({"idle": 10}, {"startedAt": at(20)}, 500, (80, 400, "measured")),
        ({"idle": 10}, {"startedAt": at(20), "jobName": "j", "powerRequestedAt": at(40)}, None, (60, 600, "estimated")),
        ({"idle": 10}, {"startedAt": at(20), "jobName": "j"}, None, None),
        ({"idle": 10}, {"startedAt": at(100)}, None, (0, None, None)),
        ({}, {"startedAt": at(20)}, None, (80, None, None)),
        ({"idle": 10}, {}, None, None),
    ],
)
def test_energy_of_a_claim_is_the_same_before_and_after_power_off(make, watts, status, meter, expected):
    """The machine runs from 0 to 100. `expected` is the seconds, the joules and the source."""
    claim = make.claim(phase="ready", **status)
    on = record_state(new_slot(**watts), EnergyState.ON, NOON, startup_joules=0)
    off = record_state(on, EnergyState.OFF, at(100), shutdown_joules=meter)
    for usage in (claim_energy(claim, on, [], at(100), meter), claim_energy(claim, off, [], at(150))):
        assert (usage and (usage.on_seconds, usage.joules, usage.source)) == expected
    assert claim_energy(claim, new_slot(**watts), [], at(100)) is None


def test_counters_add_up_at_the_opening_price_and_restart_with_a_new_leader():
    def counters(slot):
        """Return (seconds on, measured joules, estimated joules, saved joules, cost in millionths)."""
        found = slot.status.energy.without_days().counters
        return found.on_seconds, found.measured_joules, found.estimated_joules, found.saved_joules, found.cost_micros

    cheap, expensive = (Tariff(price_per_kwh=price, currency="EUR") for price in ("0.36", "3.6"))
    slot = record_state(new_slot(idle=100, standby=10), EnergyState.OFF, NOON, tariff=cheap)
    slot = record_state(slot, EnergyState.ON, at(100), tariff=expensive, startup_joules=0)
    assert counters(slot) == (0, 0, 1000, 9000, 100)
    slot = record_state(slot, EnergyState.OFF, at(200), shutdown_joules=30_000)
    assert counters(slot) == (100, 30_000, 1000, 9000, 30_100)
    assert counters(record_state(slot, EnergyState.ON, at(300))) == (100, 30_000, 2000, 18_000, 30_100)
    assert counters(record_state(slot, EnergyState.ON, at(300), tariff=cheap, leader_since=at(250))) == (
        0,
        0,
        500,
        4500,
        50,
    )


@pytest.mark.parametrize(
    ("unsuspended_at", "start"), [(None, 300), (at(50), 300), (at(100), 100), (at(250), 250), (at(400), 300)]
)
def test_session_starts_at_job_unsuspend_unless_job_belongs_to_earlier_boot(unsuspended_at, start):
    off = record_state(record_state(new_slot(idle=10), EnergyState.ON, NOON), EnergyState.OFF, at(100))
    assert record_state(
        off, EnergyState.ON, at(300), unsuspended_at=unsuspended_at
    ).status.energy.without_days().open_interval.start == at(start)


@pytest.mark.parametrize(
    ("observed", "source"),
    [
        ({"running": False}, None),
        ({"running": False, "unsuspended_at": NOON}, "estimated"),
        ({"reading_due": True}, None),
        ({"startup_joules": 0}, "measured"),
    ],
)
def test_energy_source_stays_unset_until_the_boot_starts_and_the_meter_is_read(observed, source):
    assert (
        record_state(new_slot(idle=10), EnergyState.ON, NOON, **observed)
        .status.energy.without_days()
        .open_interval.source
        == source
    )


def test_time_without_a_leader_is_recorded_as_unknown():
    off = record_state(
        record_state(new_slot(idle=10), EnergyState.ON, NOON),
        EnergyState.OFF,
        at(100),
        outages=[ManagerOutage(start=at(10), until=at(40))],
    )
    assert recorded_days(off) == [{"date": "2026-03-04", "onSeconds": 70, "joules": 700, "unknownSeconds": 30}]


def test_day_that_is_in_the_future_after_a_time_zone_change_is_added_to_today():
    off = record_state(
        record_state(new_slot(idle=10), EnergyState.ON, NOON - HOUR), EnergyState.OFF, NOON, "Pacific/Kiritimati"
    )
    assert [day["date"] for day in recorded_days(off)] == ["2026-03-05"]
    assert [(day["date"], day["joules"]) for day in recorded_days(record_state(off, EnergyState.ON, at(60)))] == [
        ("2026-03-04", 36_000)
    ]


@pytest.mark.parametrize(("startup_joules", "total"), [(None, 1), (0, 0)])
def test_total_includes_a_running_session_only_if_no_meter_reading_is_pending(startup_joules, total):
    on = record_state(new_slot(idle=1000), EnergyState.ON, NOON, startup_joules=startup_joules)
    assert slot_energy(on, None, NOON + HOUR).kwh_total == pytest.approx(total, abs=0.01)


def test_earlier_days_are_unchanged_when_a_later_day_is_recorded():
    off = record_state(record_state(new_slot(idle=1), EnergyState.ON, NOON), EnergyState.OFF, NOON + DAY)
    written = recorded_days(record_state(off, EnergyState.ON, NOON + DAY + HOUR))
    assert [(day["date"], day["joules"]) for day in written] == [("2026-03-04", 43_200), ("2026-03-05", 43_200)]
