"""The monthly totals agree with an hour-by-hour count, whenever they are written."""

import random
from collections import Counter
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from homelab_api.v2alpha1 import Node
from homelab_api.v2alpha1.energy import EnergyState, ManagerOutage, Tariff
from homelab_autoscaler.energy.months import MonthlyEnergy, advance_months
from homelab_autoscaler.energy.record import EnergyObservation, record_energy

START = datetime(2026, 1, 20, tzinfo=UTC)
HOUR = timedelta(hours=1)
ZONE = ZoneInfo("Europe/Berlin")
ON, OFF = EnergyState.ON, EnergyState.OFF


class Machine:
    """A slot, its history, and the true totals by month."""

    def __init__(self, price="0.30", currency="EUR"):
        self.now, self.state, self.outages = START, OFF, []
        self.watts, self.record = {"idle": 100, "standby": 4}, None
        self.tariff = Tariff(price_per_kwh=price, currency=price and currency)
        self.stored, self.truth = MonthlyEnergy([], None), Counter()
        self.observe(OFF)

    @property
    def slot(self):
        spec = {"kubernetesNodeName": "n", "watts": self.watts}
        return Node.model_validate({"spec": spec, "status": {"energy": self.record}})

    def observe(self, state):
        self.state = state
        seen = EnergyObservation(self.now, state, self.tariff, ZONE, START, self.outages, running=state is ON)
        self.record = record_energy(self.slot, seen).get("energy", self.record)

    def read(self, *, is_deleted=False):
        slot = None if is_deleted else self.slot
        return advance_months(self.stored, slot, self.tariff, ZONE, outages=self.outages, now=self.now)

    def write(self, **how):
        self.stored = self.read(**how)

    def wait(self, hours, *, is_observed=True):
        if not is_observed:
            self.outages.append(ManagerOutage(start=self.now, until=self.now + hours * HOUR))
        for _ in range(hours):
            month = f"{self.now.astimezone(ZONE):%Y-%m}"
            saved = 0 if self.state is ON else self.watts["idle"] - self.watts["standby"]
            used, price = self.watts["idle"] - saved, float(self.tariff.price_per_kwh or 0)
            amounts = {"joules": used * 3600, "saved_joules": saved * 3600, "cost_micros": used * price * 1000}
            amounts |= {"saved_cost_micros": saved * price * 1000, "on_seconds": 3600 * (self.state is ON)}
            self.truth.update({(month, name): n for name, n in amounts.items()} if is_observed else {})
            self.truth[month, "unknown_seconds"] += 0 if is_observed else 3600
            self.now += HOUR

    def assert_true_totals(self):
        months = {entry.month: entry for entry in self.read().months}
        assert set(months) == {month for month, _ in self.truth}
        found = {(month, name): getattr(months[month], name) for month, name in self.truth}
        assert found == pytest.approx(dict(self.truth), abs=50)


@pytest.mark.parametrize("seed", range(12))
def test_months_match_an_hourly_count(seed):
    chance, machine = random.Random(seed), Machine()
    machine.write()
    for _ in range(14):
        hours = chance.choice([1, 5, 30, 200, 1100])
        machine.wait(hours, is_observed=chance.random() < 0.85)
        match chance.choice(["power", "power", "price", "watts", "new slot", "nothing"]):
            case "power":
                machine.observe(OFF if machine.state is ON else ON)
            case "price":
                machine.tariff = Tariff(price_per_kwh=f"0.{chance.randint(10, 60)}", currency="EUR")
            case "watts":
                machine.watts = {"idle": chance.randint(20, 200), "standby": chance.choice([1, 1.5])}
                machine.observe(machine.state)
            case "new slot":
                machine.write(is_deleted=True)
                machine.record = None
                machine.observe(machine.state)
        for _ in range(chance.randint(1, 2)):
            machine.write()
        machine.assert_true_totals()


def test_first_write_converts_every_day_of_the_slot_even_if_it_is_old():
    machine = Machine()
    for state, hours in ((ON, 200), (OFF, 100), (ON, 30), (OFF, 2000)):
        machine.observe(state)
        machine.wait(hours)
    machine.write()
    machine.assert_true_totals()


def test_later_write_adds_the_changes_whose_write_was_lost():
    machine = Machine()
    machine.write()
    for state in (ON, OFF) * 5:
        machine.observe(state)
        machine.wait(50)
    machine.assert_true_totals()


def test_first_price_also_applies_to_the_time_before_it():
    machine = Machine(price=None)
    machine.wait(100)
    machine.write()
    assert [(entry.currency, entry.cost_micros) for entry in machine.stored.months] == [(None, 0)]
    machine.tariff = Tariff(price_per_kwh="0.5", currency="EUR")
    assert [(entry.currency, entry.cost_micros) for entry in machine.read().months] == [("EUR", 200_000)]


def test_amounts_in_two_currencies_stay_apart():
    machine = Machine(price="1")
    machine.write()
    machine.wait(10)
    machine.tariff = Tariff(price_per_kwh="2", currency="CHF")
    machine.write()
    machine.wait(10)
    assert [(one.currency, one.cost_micros) for one in machine.read().months] == [("CHF", 80_000), ("EUR", 40_000)]


def test_24_months_are_kept_besides_the_current_one():
    machine = Machine()
    machine.write()
    machine.now = datetime(2029, 3, 2, tzinfo=UTC)
    months = [entry.month for entry in machine.read().months]
    assert (months[0], months[-1], len(months)) == ("2027-03", "2029-03", 25)
