"""The rules of `AddressProxy` that depend on time. test/integration/connections/ has the others, with real frames."""

from ipaddress import IPv4Address

import pytest

from homelab_autoscaler.connections.messages import MAX_SERIES, Problem, Target
from homelab_autoscaler.connections.watcher.frames import BROADCAST, NO_MAC, Arp, Frame, MagicPacket, Syn
from homelab_autoscaler.connections.watcher.proxy import (
    MAX_WAITING_SYNS,
    AddressProxy,
    CheckPort,
    State,
    Station,
)

ADDRESS, TV = IPv4Address("192.168.1.51"), IPv4Address("192.168.1.20")
MAC, TV_MAC, OTHER_MAC = "52:54:00:00:00:51", "52:54:00:00:00:20", "52:54:00:00:00:99"


def claim(mac):
    return Arp(mac, BROADCAST, True, mac, ADDRESS, NO_MAC, TV)


class Segment:
    """Watchers that receive each other's frames. `answering` is the MAC address of a device that uses the address."""

    def __init__(self, watchers=1, **target):
        self.now, self.answering, self.actions = 0.0, None, []
        self.target = Target(
            **{"address": ADDRESS, "ports": (445,), "mac": MAC, "is_down": True, "is_shut_down": True} | target
        )
        stations = (Station(f"52:54:00:00:01:0{n}", IPv4Address(f"192.168.1.{n + 2}")) for n in range(watchers))
        self.proxies = [AddressProxy(self.target, station, 0.0) for station in stations]
        self.proxy = self.proxies[0]

    def _perform(self, sender, actions):
        self.actions += actions
        for frame in actions:
            if isinstance(frame, Arp):
                self.send(frame, sender)
                if frame.is_question and self.answering:
                    self.send(claim(self.answering))

    def send(self, frame, sender=None):
        for proxy in self.proxies:
            if proxy is not sender:
                self._perform(proxy, proxy.receive(frame, self.now))

    def connect(self, client=TV, client_port=40000):
        self.send(Syn(TV_MAC, self.proxy.placeholder, client, client_port, ADDRESS, 445))

    def update(self, **changes):
        self.target = self.target.model_copy(update=changes)
        for proxy in self.proxies:
            self._perform(proxy, proxy.update(self.target, self.now))

    def wait(self, seconds):
        end = self.now + seconds
        while (proxy := min(self.proxies, key=lambda proxy: proxy.due_at)).due_at <= end:
            self.now = proxy.due_at
            self._perform(proxy, proxy.tick(self.now))
        self.now = end

    @property
    def report(self):
        return self.proxy.report(self.now)


@pytest.fixture
def held():
    segment = Segment()
    segment.wait(10)
    assert segment.proxy.state is State.HOLDING
    return segment


@pytest.mark.parametrize(("is_shut_down", "quiet"), [(True, 10), (False, 60)])
def test_address_is_taken_only_after_the_quiet_time_since_the_last_frame(is_shut_down, quiet):
    segment = Segment(is_shut_down=is_shut_down)
    segment.wait(quiet - 0.5)
    segment.send(Frame(MAC, BROADCAST))
    segment.wait(quiet)
    assert segment.proxy.state is State.LISTENING
    segment.wait(1)
    assert segment.proxy.state is State.HOLDING


def test_quiet_time_begins_when_the_operator_reports_the_machine_down():
    segment = Segment(is_down=False)
    segment.wait(600)
    segment.update(is_down=True)
    segment.wait(10)
    assert segment.proxy.state is State.LISTENING
    segment.wait(1)
    assert segment.proxy.state is State.HOLDING


def test_pause_of_the_process_does_not_replace_the_three_requests():
    proxy = Segment().proxy
    for now in (100, 101, 102):
        proxy.tick(now)
        assert proxy.state is State.LISTENING
    proxy.tick(103)
    assert proxy.state is State.HOLDING


def test_watcher_is_silent_while_the_machine_runs():
    segment = Segment(is_down=False)
    segment.answering = MAC
    segment.wait(5)
    segment.actions.clear()
    segment.wait(600)
    assert segment.actions == []


def test_address_is_taken_again_if_no_boot_follows_a_frame(held):
    held.connect()
    held.send(Frame(MAC, BROADCAST))
    held.wait(10)
    assert held.proxy.state is State.BOOTING
    held.wait(1)
    assert held.proxy.state is State.HOLDING
    assert [series.client for series in held.report.series] == [TV]


@pytest.mark.parametrize(("every", "problem"), [(5, Problem.SLEEPING_CARD), (30, None)])
def test_card_whose_frames_prevent_the_takeover_is_a_problem(every, problem):
    segment = Segment()
    for _ in range(200 // every):
        segment.send(Frame(MAC, BROADCAST))
        segment.wait(every)
    assert (segment.report.problem, segment.report.has_taken_address) == (problem, problem is None)


@pytest.mark.parametrize(
    ("mac", "is_shut_down", "problem"),
    [(OTHER_MAC, True, Problem.OTHER_DEVICE), (MAC, True, Problem.SLEEPING_CARD), (MAC, False, None)],
)
def test_answers_for_a_machine_that_is_down_are_a_problem_after_three_minutes(mac, is_shut_down, problem):
    segment = Segment(is_shut_down=is_shut_down)
    segment.answering = mac
    segment.wait(179)
    assert segment.report.problem is None
    segment.wait(1)
    assert (segment.report.problem, segment.report.has_taken_address) == (problem, False)
    segment.answering = None
    segment.wait(61)
    assert (segment.report.problem, segment.report.has_taken_address) == (None, True)


@pytest.mark.parametrize(("after", "is_echo"), [(360, True), (361, False)])
def test_series_is_an_echo_within_six_minutes_of_taking_the_address(held, after, is_echo):
    held.wait(after)
    held.connect()
    assert [series.is_echo for series in held.report.series] == [is_echo]


def test_echo_lasts_until_a_gap_of_more_than_six_minutes(held):
    for _ in range(3):
        held.connect()
        held.wait(360)
        assert [series.is_echo for series in held.report.series] == [True]
    held.wait(1)
    assert held.report.series == ()
    held.connect()
    assert [series.is_echo for series in held.report.series] == [False]


def test_series_end_with_the_next_boot(held):
    held.connect()
    held.update(boot_id="next")
    assert (held.report.series, held.report.has_taken_address) == ((), False)


@pytest.mark.parametrize(("boot", "is_sent_on"), [(125, True), (131, False)])
def test_syn_is_kept_for_as_long_as_a_client_may_wait(held, boot, is_sent_on):
    held.connect()
    held.wait(boot)
    held.send(claim(MAC))
    assert (CheckPort(445) in held.actions) == is_sent_on
    assert [syn.destination for syn in held.proxy.port_opened(445)] == [MAC] * is_sent_on
    assert held.proxy.port_opened(445) == []


def boot_with_waiting_client(**target):
    segment = Segment(**target)
    segment.wait(10)
    segment.connect()
    segment.answering = MAC
    segment.send(claim(MAC))
    return segment


def test_ssh_port_is_checked_three_times_in_thirty_seconds():
    segment = boot_with_waiting_client(ssh_ports=(445,))
    segment.wait(30)
    assert segment.actions.count(CheckPort(445)) == 3


def test_port_is_left_alone_after_a_firewall_has_rejected_it():
    segment = boot_with_waiting_client()
    segment.proxy.port_blocked(445, segment.now)
    segment.actions.clear()
    segment.wait(30)
    assert CheckPort(445) not in segment.actions
    segment.wait(15)
    assert segment.actions.count(CheckPort(445)) == 1


def test_client_of_a_probed_ssh_port_is_connected_when_the_probe_succeeds():
    segment = boot_with_waiting_client(ssh_ports=(445,), probed_ports=(445,))
    segment.wait(30)
    assert not [action for action in segment.actions if isinstance(action, CheckPort | Syn)]
    segment.update(is_down=False)
    segment.wait(1)
    assert [action.destination for action in segment.actions if isinstance(action, Syn)] == [MAC]


def test_flood_leaves_only_the_latest_series_and_syns(held):
    for number in range(1000):
        held.connect(IPv4Address("10.0.0.0") + number)
        held.wait(0.01)
    held.connect()
    assert len(held.report.series) == MAX_SERIES
    held.send(claim(MAC))
    syns = held.proxy.port_opened(445)
    assert (len(syns), syns[-1].client, held.report.series[-1].client) == (MAX_WAITING_SYNS, TV, TV)


@pytest.mark.parametrize(("wakes", "destination"), [(OTHER_MAC, OTHER_MAC), (TV_MAC, MAC)])
def test_magic_packet_goes_to_the_card_that_it_names_if_that_is_the_machines(wakes, destination):
    proxy = Segment(wake_mac=OTHER_MAC).proxy
    (sent,) = proxy.receive(MagicPacket(TV_MAC, proxy.placeholder, ADDRESS, wakes), 0)
    assert sent.destination == destination


def test_one_of_two_watchers_holds_the_address_and_keeps_answering_during_the_boot():
    segment = Segment(watchers=2)
    segment.wait(600)
    assert sorted(proxy.state.name for proxy in segment.proxies) == ["HOLDING", "LISTENING"]
    segment.update(is_shut_down=False)
    segment.send(Frame(MAC, BROADCAST))
    segment.wait(30)
    assert sorted(proxy.state.name for proxy in segment.proxies) == ["BOOTING", "LISTENING"]
    segment.answering = MAC
    segment.update(is_down=False)
    segment.wait(10)
    segment.actions.clear()
    segment.wait(60)
    assert segment.actions == [], "the watchers repeat each other's announcements"


def test_watcher_with_the_lower_placeholder_keeps_an_address_that_both_have_taken():
    segment = Segment(watchers=2)
    for proxy in segment.proxies:
        for now in range(11):
            proxy.tick(now)
        assert proxy.state is State.HOLDING
    segment.wait(600)
    holders = [proxy.placeholder for proxy in segment.proxies if proxy.state is State.HOLDING]
    assert holders == [min(proxy.placeholder for proxy in segment.proxies)]
