"""How a request reaches the node, on virtual time: a server that is away, a wrong date, another machine, a new node."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.reclaim.agent.client import AgentApiError
from homelab_autoscaler.reclaim.agent.config import ConfigStore
from homelab_autoscaler.reclaim.agent.node_annotator import REQUEST_INTERVAL, NodeAnnotator
from homelab_autoscaler.reclaim.agent.node_events import NodeEventQueue
from homelab_autoscaler.reclaim.agent.procfs import Process
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, config_map_name, render_config

GAME = Process(4711, b"hl-game", b"/opt/hl-game --full")
EDITOR = Process(4712, b"hl-editor", b"hl-editor")
NODE = "/api/v1/nodes/rack-1"
MAP = f"/api/v1/namespaces/agents/configmaps/{config_map_name('rack-1')}"
NOON = datetime(2026, 3, 4, 12, 0, 0, tzinfo=UTC)


class Server:
    """One node and one ConfigMap, and what was written."""

    def __init__(self):
        self.node = {"metadata": {"name": "rack-1", "uid": "u1"}, "status": {"nodeInfo": {"machineID": "m1"}}}
        self.patterns = ["hl-game"]
        self.away = self.loses_reply = False
        self.tries = 0
        self.patches, self.events = [], []

    @property
    def annotations(self):
        return self.node["metadata"].setdefault("annotations", {})

    def _answer(self):
        self.tries += 1
        if self.away:
            raise AgentApiError(0, "nobody there")

    def get(self, path):
        self._answer()
        if path == NODE:
            return self.node
        assert path == MAP
        if self.patterns is None:
            raise AgentApiError(404, "not found")
        return {"data": {CONFIG_KEY: render_config(self.patterns)}}

    def patch(self, path, body):
        self._answer()
        assert path == NODE
        if body["metadata"]["uid"] != self.node["metadata"]["uid"]:
            raise AgentApiError(409, "another uid")
        self.patches.append(body["metadata"]["annotations"])
        self.annotations.update(body["metadata"]["annotations"])
        if self.loses_reply:
            self.loses_reply = False
            raise AgentApiError(0, "the reply is lost")

    def create(self, path, body):
        self._answer()
        self.events.append(body["reason"])


class Time:
    """Virtual: it passes while the requester waits."""

    def __init__(self):
        self.passed = 0.0
        self.error = timedelta()

    def monotonic(self):
        return self.passed

    def now(self):
        return NOON + self.error + timedelta(seconds=self.passed)


class Bench:
    def __init__(self):
        self.server, self.time, self.resumed = Server(), Time(), []
        self.requester = NodeAnnotator(
            self.server,
            node="rack-1",
            machine_id="m1",
            config_store=ConfigStore("agents", "rack-1", lambda _: None),
            node_events=NodeEventQueue(),
            monotonic=self.time.monotonic,
            now=self.time.now,
            resume=lambda: self.resumed.append(self.time.passed),
        )

    def live(self, seconds):
        end = self.time.passed + seconds
        while self.time.passed < end:
            self.time.passed += self.requester.step()


@pytest.fixture
def bench():
    return Bench()


@pytest.mark.requirement("RECLAIM-6")
def test_a_request_names_its_cause_and_its_instant(bench):
    bench.requester.request_reclaim(GAME)
    bench.requester.step()
    assert bench.server.patches == [
        {
            names.ANNOTATION_RECLAIM_REQUESTED: "true",
            names.ANNOTATION_RECLAIM_REASON: "process-match: hl-game",
            names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T12:00:00.000000Z",
        }
    ]


@pytest.mark.requirement("RECLAIM-5")
def test_its_log_says_which_process_asked_and_what_matched(bench, caplog):
    with caplog.at_level("INFO", "agent"):
        bench.requester.request_reclaim(GAME)
        bench.requester.step()
    assert [line for line in caplog.messages if "asked for this machine back" in line and "hl-game" in line]


@pytest.mark.requirement("RECLAIM-10")
def test_a_request_outlives_an_api_server_that_is_away_for_an_hour(bench):
    bench.server.away = True
    bench.requester.request_reclaim(GAME)
    bench.live(3600)
    assert bench.server.patches == []
    assert bench.server.tries < 600
    bench.server.away = False
    bench.live(1)
    (request,) = bench.server.patches
    assert request[names.ANNOTATION_RECLAIM_REQUESTED_AT] == "2026-03-04T12:00:00.000000Z"


@pytest.mark.requirement("RECLAIM-10")
@pytest.mark.parametrize("years", [-1, 1])
def test_a_date_that_is_a_year_off_is_written_down_and_changes_nothing(bench, years):
    bench.time.error = timedelta(days=365 * years)
    bench.requester.request_reclaim(GAME)
    bench.requester.step()
    bench.time.error = timedelta()  # somebody puts it right
    bench.server.annotations.clear()
    bench.live(REQUEST_INTERVAL + 1)
    assert len(bench.resumed) == 1
    bench.requester.request_reclaim(GAME)
    bench.live(1)
    first, second = (patch[names.ANNOTATION_RECLAIM_REQUESTED_AT] for patch in bench.server.patches)
    assert first.startswith(str(2026 + years))
    assert second.startswith("2026")


def test_a_lost_reply_makes_no_second_request(bench):
    bench.server.loses_reply = True
    bench.requester.request_reclaim(GAME)
    bench.live(30)
    assert len(bench.server.patches) == 1


def test_a_lost_reply_to_a_request_that_was_dealt_with_at_once_repeats_the_same_one(bench):
    bench.server.loses_reply = True
    bench.requester.request_reclaim(GAME)
    bench.time.passed += bench.requester.step()
    bench.server.annotations.clear()
    bench.live(1)
    first, second = bench.server.patches
    assert first == second


def test_a_standing_request_is_waited_for_and_then_processes_are_looked_at_again(bench):
    bench.requester.request_reclaim(GAME)
    bench.live(35)
    bench.requester.request_reclaim(EDITOR)
    assert (len(bench.server.patches), bench.resumed) == (1, [])
    bench.server.annotations.clear()
    bench.live(REQUEST_INTERVAL + 1)
    assert len(bench.resumed) == 1


def test_a_node_that_was_made_anew_has_no_request_of_ours(bench):
    bench.requester.request_reclaim(GAME)
    bench.requester.step()
    bench.server.node = {**bench.server.node, "metadata": {"name": "rack-1", "uid": "u2"}}
    bench.live(REQUEST_INTERVAL + 1)
    bench.requester.request_reclaim(GAME)
    bench.live(1)
    assert len(bench.server.patches) == 2
    assert bench.server.annotations[names.ANNOTATION_RECLAIM_REQUESTED] == "true"


def test_there_are_ten_seconds_between_requests(bench):
    for _ in range(20):
        bench.requester.request_reclaim(GAME)
        bench.time.passed += min(1.0, bench.requester.step())
        bench.server.annotations.clear()
    assert len(bench.server.patches) == 2


@pytest.mark.requirement("FIELD-180")
def test_a_node_of_another_machine_is_not_touched_and_one_event_says_so(bench):
    bench.server.node["status"]["nodeInfo"]["machineID"] = "m2"
    bench.requester.request_reclaim(GAME)
    bench.live(3600)
    assert bench.server.patches == []
    assert bench.server.events == ["ReclaimAgentElsewhere"]


@pytest.mark.parametrize("patterns", [None, [], ["hl-other"]])
def test_what_the_manager_has_stopped_looking_for_asks_for_nothing(bench, patterns):
    bench.server.patterns = patterns
    bench.requester.request_reclaim(GAME)
    bench.live(60)
    assert bench.server.patches == []
    assert len(bench.resumed) == 1


def test_a_request_of_a_person_is_left_as_it_is(bench):
    bench.server.annotations[names.ANNOTATION_RECLAIM_REQUESTED] = "true"
    bench.requester.request_reclaim(GAME)
    bench.live(60)
    assert bench.server.patches == []
