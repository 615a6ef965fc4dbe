"""After weeks of use with restarts of the operator, a NAS's history and savings agree with its ledger."""

import random
from datetime import UTC, datetime, timedelta
from itertools import pairwise

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.connections import VirtualWatcher, connection_slot_spec
from virtual.history import command_times, history_now, stay_down
from virtual.people import wait_for_power

from homelab_api.v2alpha1 import Node
from homelab_api.v2alpha1.history import RETENTION

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive, pytest.mark.timeout(3600)]

NAS = "nas"
WATTS = {"watts": {"idle": 45, "standby": 1.5}}
CLIENTS = {"tv.lan": "192.0.2.20", "laptop.lan": "192.0.2.30", "phone.lan": "192.0.2.40"}
HOUR, DAY = timedelta(hours=1), timedelta(days=1)


class Household:
    """Uses a NAS, and notes what has really happened.

    Attributes:
        wakers: Who has caused each boot.
        prices: Each price and its start.
        outages: The times without an operator.
    """

    def __init__(self, cluster, seed):
        self.cluster, self.chance = cluster, random.Random(seed)
        self.wakers, self.prices, self.outages = [], [], []
        self.set_price("0.30")
        self.watcher = VirtualWatcher(cluster)
        cluster.start()
        self.watcher.add_machine(NAS, slot=WATTS, boot_seconds=40)

    def set_price(self, price):
        self.cluster.apply_group(energy={"pricePerKWh": price, "currency": "EUR"})
        self.prices.append((self.cluster.time.now(), float(price)))

    def wait_until(self, time):
        self.cluster.run(max(0, (time - self.cluster.time.now()).total_seconds()))

    def use(self, client, activity, minutes):
        if self.cluster.power(NAS) == "off":
            self.wakers.append(client)
        connection = self.watcher.connect(NAS, CLIENTS[client], name=client, patience=180)
        wait_for_power(self.cluster, "up", 300, NAS)
        self.cluster.scripts.use[NAS].program = activity
        self.cluster.run(minutes * 60)
        self.cluster.scripts.use[NAS].program = ""
        self.watcher.disconnect(connection)

    def live_a_day(self, midnight, number):
        chance, cluster = self.chance, self.cluster
        if number % 7 == 0:
            self.wait_until(midnight + 1.5 * HOUR)
            self.use("laptop.lan", "anna has a file open over SMB", 25)
            self.use("laptop.lan", "backup is running rsync", 110)
        self.wait_until(midnight + 9 * HOUR)
        if number % 9 == 1:
            self.outages.append((cluster.time.now(), cluster.time.now() + 2 * HOUR))
            stay_down(cluster, 7200)
        if number % 11 == 2:
            cluster.client.delete(Node, NAS, NAMESPACE)
            cluster.until("the slot is gone", lambda: cluster.slot(NAS) is None, 60)
            body = cluster.slot_body(NAS, kubernetesNodeName=None, **connection_slot_spec(), **WATTS)
            body["spec"]["activityCheck"] = self.activity_check
            cluster.client.create_json(Node, body, NAMESPACE)
        self.wait_until(midnight + 13 * HOUR)
        if number % 5 == 2:
            self.wakers.append("a user")
            run_cli(cluster, f"on {NAS} --for 30m")
        elif chance.random() < 0.4:
            self.use("phone.lan", "ben read or wrote files over SMB", 3)
        self.wait_until(midnight + 19 * HOUR + timedelta(minutes=chance.randrange(60)))
        self.use("tv.lan", "kodi has a file open over SMB", chance.randrange(20, 70))
        cluster.restart()
        if chance.random() < 0.3:  # The film goes on just after the power-off.
            wait_for_power(cluster, "off", 2400, NAS)
            cluster.run(450)
            self.use("tv.lan", "kodi has a file open over SMB", 20)

    def live(self, days):
        first = self.cluster.time.now().replace(hour=0, minute=0, second=0, microsecond=0) + DAY
        self.activity_check = self.cluster.slot(NAS).spec.activity_check.to_json()
        for number in range(days):
            if number == days // 3:
                self.set_price("0.42")
            self.live_a_day(first + number * DAY, number)
        self.wait_until(first + days * DAY)

    def true_saving(self, start, end):
        """Return the money saved between two times, according to the ledger."""
        boots = zip(command_times(self.cluster, "on", NAS), command_times(self.cluster, "off", NAS), strict=True)
        unsaved, total = [*boots, *self.outages], 0
        for (since, price), (until, _) in pairwise([*self.prices, (end, 0)]):
            first, last = max(since, start), min(until, end)
            lost = sum((max(timedelta(), min(b, last) - max(a, first)) for a, b in unsaved), timedelta())
            total += max(0, (last - first - lost) / HOUR) * (45 - 1.5) / 1000 * price
        return total

    def assert_history_is_true(self):
        cluster, history = self.cluster, history_now(self.cluster, NAS)
        now = cluster.time.now()
        real = zip(command_times(cluster, "on", NAS), command_times(cluster, "off", NAS), self.wakers, strict=True)
        recent = [boot for boot in real if boot[1] > now - RETENTION]
        for row, (start, end, waker) in zip(history.boots, recent, strict=True):
            assert max(abs(row.start - start), abs(row.until - end)) < timedelta(seconds=90)
            assert (waker in row.woken_by, row.ending) == (True, "NotRequested")
        outages = [(gap.start, gap.until) for gap in history.gaps if gap.cause == "OperatorDown"]
        assert len(outages) == sum(end > now - RETENTION for _, end in self.outages)
        for month in history.months:
            start = datetime.strptime(month.month, "%Y-%m").replace(tzinfo=UTC)
            end = min(now, (start + 32 * DAY).replace(day=1))
            assert month.saved_cost_micros / 1e6 == pytest.approx(self.true_saving(start, end), rel=0.005)


@pytest.mark.parametrize("days", [3, 40])
def test_history_and_savings_match_the_ledger(days):
    with VirtualCluster() as cluster:
        household = Household(cluster, seed=1)
        household.live(days)
        household.assert_history_is_true()
