"""Which reported connections wake a machine, and what the operator remembers about them."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from homelab_autoscaler.connections.decisions import after_use, next_record
from homelab_autoscaler.connections.messages import (
    HEARTBEAT_TIMEOUT,
    MAX_SERIES,
    MachineReport,
    Series,
    Target,
    WatcherReport,
)
from homelab_autoscaler.connections.reports import WatcherReports
from homelab_autoscaler.slot.boot.record import Boot, Origin, Outcome, PowerOffCommand
from homelab_autoscaler.slot.connection_record import ConnectionRecord, IgnoreCause

WINDOW = timedelta(minutes=12)
TARGET = Target(address="192.0.2.51", ports=(445, 8096), ignore_clients=("192.0.2.128/28",), is_down=True)
TV = Series(client="192.0.2.20", port=8096)
TV_ECHO = Series(client="192.0.2.20", port=8096, is_echo=True)
MOUNT = Series(client="192.0.2.30", port=445, is_echo=True)


class Nas:
    """A machine that is down, and its record."""

    def __init__(self):
        self.now, self.record, self.target = datetime(2026, 3, 4, tzinfo=UTC), ConnectionRecord(), TARGET
        self.boot = Boot(id="first", command=PowerOffCommand(Outcome.SENT))

    def report(self, *series, **fields):
        fields = {"boot_id": self.boot.id, "has_taken_address": True, **fields}
        report = MachineReport(address=TARGET.address, series=series, **fields)
        self.record = next_record(self.record, self.target, report, self.boot, boot_window=WINDOW, now=self.now)
        assert ConnectionRecord.parse(self.record.serialize()) == self.record

    def boot_and_go_down(self, outcome=Outcome.SENT, origin=Origin.OPERATOR, after=timedelta(hours=1)):
        self.boot = Boot(id=str(self.now), since=self.now, origin=origin, command=PowerOffCommand(outcome))
        self.report(has_taken_address=False)
        self.now += after

    @property
    def waker(self):
        request = self.record.request
        return request.connection.client if request and request.boot_id == self.boot.id else None

    @property
    def ignored(self):
        return {entry.connection.client: entry.cause for entry in self.record.ignored}


@pytest.fixture
def nas():
    return Nas()


@pytest.mark.parametrize("client", ["192.168.1.9", "10.8.0.2", "172.16.0.1", "100.101.102.103", "169.254.3.4"])
def test_private_client_wakes(nas, client):
    nas.report(Series(client=client, port=445))
    assert nas.waker == client


@pytest.mark.parametrize(
    ("client", "port"),
    [("8.8.8.8", 445), ("192.0.2.130", 445), ("192.0.2.20", 22), ("127.0.0.1", 445), ("0.0.0.0", 445)],
)
def test_other_client_or_port_is_not_stored(nas, client, port):
    nas.report(Series(client=client, port=port, is_echo=True))
    assert (nas.record.request, nas.record.ignored, nas.record.echoes) == (None, (), ())


def test_echo_wakes_only_the_first_time(nas):
    nas.report(MOUNT)
    assert nas.waker == "192.0.2.30"
    for _ in range(3):
        nas.boot_and_go_down()
        nas.report(MOUNT)
        assert (nas.waker, nas.ignored) == (None, {"192.0.2.30": IgnoreCause.REPEATED})


@pytest.mark.parametrize("change", [{"port": 8096}, {"client": TV.client}, {"is_echo": False}])
def test_only_the_same_echo_is_ignored(nas, change):
    nas.report(MOUNT)
    nas.boot_and_go_down()
    nas.report(MOUNT.model_copy(update=change))
    assert (nas.waker is not None, nas.ignored) == (True, {})


def test_echo_is_forgotten_after_one_power_off_without_it(nas):
    nas.report(MOUNT)
    nas.boot_and_go_down()
    nas.report()
    nas.boot_and_go_down()
    nas.report(MOUNT)
    assert nas.waker == "192.0.2.30"


def test_echo_is_remembered_after_its_series_has_ended_and_across_a_reboot(nas):
    nas.report(MOUNT)
    nas.report()
    nas.boot_and_go_down(Outcome.NOT_SENT)
    nas.boot_and_go_down()
    nas.report(MOUNT)
    assert nas.waker is None


def test_no_echo_wakes_a_machine_that_the_operator_did_not_power_off(nas):
    nas.boot_and_go_down(Outcome.NOT_SENT)
    nas.report(MOUNT)
    assert (nas.waker, nas.ignored) == (None, {"192.0.2.30": IgnoreCause.NOT_POWERED_OFF})
    nas.report(MOUNT, TV)
    assert nas.waker == "192.0.2.20"


def test_restarted_watcher_makes_no_echo_of_a_new_client(nas):
    nas.boot_and_go_down(Outcome.NOT_SENT)
    nas.report(MOUNT)
    nas.now += timedelta(days=2)
    nas.report(MOUNT)
    assert nas.waker is None
    nas.report(MOUNT, TV_ECHO)
    assert (nas.waker, list(nas.ignored)) == ("192.0.2.20", ["192.0.2.30"])


@pytest.mark.parametrize("restarts", [False, True])
def test_monitors_that_take_turns_wake_the_machine_once_each(nas, restarts):
    for series in (MOUNT, TV_ECHO):
        nas.report(series)
        assert nas.waker == str(series.client)
        nas.boot_and_go_down()
        if restarts:  # Before the watcher has taken the address.
            nas.boot_and_go_down(origin=Origin.OUTSIDE)
    nas.report(MOUNT, TV_ECHO)
    assert nas.waker is None


def test_echo_that_was_followed_by_use_wakes_again_after_another_echo(nas):
    nas.report(TV_ECHO)
    nas.boot_and_go_down()
    nas.record = after_use(nas.record)
    nas.report(MOUNT)
    nas.boot_and_go_down()
    nas.report(TV_ECHO)
    assert nas.waker == "192.0.2.20"


def test_echo_that_was_followed_by_use_wakes_once_more_but_not_for_ever(nas):
    wakers = []
    for _ in range(4):
        nas.report(TV_ECHO)
        wakers.append(nas.waker)
        nas.boot_and_go_down()
        nas.record = after_use(after_use(nas.record))
    assert wakers == ["192.0.2.20", "192.0.2.20", None, None]


def test_use_after_another_wake_does_not_forget_an_ignored_mount(nas):
    for _ in range(2):
        nas.report(MOUNT)
        nas.boot_and_go_down()
    nas.record = after_use(nas.record)
    nas.report(MOUNT)
    assert nas.waker is None


def test_echo_wakes_again_after_a_sleep_that_no_echo_has_ended(nas):
    for series in (TV_ECHO, Series(client="192.0.2.21", port=445)):
        nas.report(series)
        nas.boot_and_go_down()
    nas.report(TV_ECHO)
    assert nas.waker == "192.0.2.20"


def test_report_about_an_earlier_boot_wakes_nothing(nas):
    nas.boot_and_go_down()
    nas.report(TV, boot_id="first")
    assert nas.waker is None


def test_request_is_renewed_only_after_its_boot_window(nas):
    nas.report(TV)
    first = nas.record
    nas.now += WINDOW / 2
    nas.report(Series(client="192.0.2.21", port=445), TV)
    assert nas.record == first
    nas.now += WINDOW / 2
    nas.report(TV)
    assert nas.record.request.at == nas.now


def test_request_gets_a_name_that_is_reported_later(nas):
    nas.report(TV)
    nas.report(TV.model_copy(update={"name": "tv.lan"}))
    assert nas.record.request.connection.describe() == "tv.lan at 192.0.2.20, port 8096"


def test_request_ends_when_its_client_is_added_to_the_ignored_ones(nas):
    nas.report(TV)
    nas.target = Target(address=TARGET.address, ports=TARGET.ports, ignore_clients=("192.0.2.20",), is_down=True)
    nas.report(TV)
    assert nas.waker is None


@pytest.mark.parametrize(
    ("wakes", "hours", "origin", "named"),
    [
        (8, 1, Origin.OPERATOR, ()),
        (9, 1, Origin.OPERATOR, ("192.0.2.20",)),
        (20, 3, Origin.OPERATOR, ()),
        (9, 1, Origin.OUTSIDE, ()),
    ],
)
def test_client_is_named_after_more_than_eight_wakes_in_a_day(nas, wakes, hours, origin, named):
    for _ in range(wakes):
        nas.report(TV)
        nas.boot_and_go_down(origin=origin, after=timedelta(hours=hours))
    assert nas.record.frequent_clients == named


def test_named_client_is_forgotten_only_after_a_day_without_a_wake(nas):
    for hours in (*[1] * 9, 20, 25):
        nas.report(TV)
        nas.boot_and_go_down(after=timedelta(hours=hours))
    assert nas.record.frequent_clients == ("192.0.2.20",)
    nas.report(TV)
    nas.boot_and_go_down()
    assert nas.record.frequent_clients == ()


def test_record_stays_readable_with_ever_new_clients_with_long_names(nas):
    for boot in range(5):
        for part in range(2):
            clients = (f"10.{boot}.{part}.{index}" for index in range(MAX_SERIES))
            nas.report(*(Series(client=client, port=445, name="n" * 253, is_echo=True) for client in clients))
        nas.boot_and_go_down(Outcome.SENT if boot < 3 else Outcome.NOT_SENT, after=timedelta(minutes=1))
    assert len(nas.record.echoes) == len(nas.record.earlier_echoes) == MAX_SERIES


def test_mac_address_outlasts_the_watcher_that_saw_it(nas):
    nas.report(mac="52:54:00:00:02:51")
    nas.report()
    assert nas.record == replace(nas.record, mac="52:54:00:00:02:51")


def watcher_report(heartbeat="1", address=TARGET.address, **fields):
    return WatcherReport(heartbeat=heartbeat, machines={"nas": MachineReport(address=address, **fields)}).serialize()


def test_watcher_counts_as_stopped_when_its_report_does_not_change():
    reports = WatcherReports()
    assert reports.update({"a": watcher_report(), "b": watcher_report()}, 0) == []
    assert reports.update({"a": watcher_report(), "b": watcher_report("2")}, HEARTBEAT_TIMEOUT) == ["a"]


def test_invalid_report_is_no_sign_of_a_watcher():
    reports = WatcherReports()
    reports.update({"a": "{"}, 0)
    assert reports.is_empty
    reports.update({"a": WatcherReport().serialize()}, 1)
    assert not reports.is_empty


def test_watcher_that_holds_the_address_is_preferred():
    reports = WatcherReports()
    data = {
        "a": watcher_report(problem="OtherNetwork"),
        "b": watcher_report(),
        "c": watcher_report(has_taken_address=True),
        "d": watcher_report(address="192.0.2.99", has_taken_address=True, series=(TV,)),
        "e": "{",
    }
    reports.update(data, 0)
    assert reports.find("nas", TARGET)[0] == "c"
