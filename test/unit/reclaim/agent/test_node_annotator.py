"""Tests for how the agent writes a reclaim request to its Node, using a fake API server and clock."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.minimal_client import RequestError
from homelab_autoscaler.reclaim.agent.config import ConfigStore
from homelab_autoscaler.reclaim.agent.node_annotator import REQUEST_INTERVAL, NodeAnnotator, NodeEventQueue
from homelab_autoscaler.reclaim.agent.procfs import Process
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, config_map_name, render_config

GAME = Process(4711, b"hl-game", b"/opt/hl-game --full")
EDITOR = Process(4712, b"hl-editor", b"hl-editor")
NODE_PATH = "/api/v1/nodes/rack-1"
CONFIG_MAP_PATH = f"/api/v1/namespaces/agents/configmaps/{config_map_name('rack-1')}"
NOON = datetime(2026, 3, 4, 12, 0, 0, tzinfo=UTC)


class FakeApiServer:
    """A fake API server that holds one Node and one ConfigMap and records writes."""

    def __init__(self):
        self.node = {"metadata": {"name": "rack-1", "uid": "u1"}, "status": {"nodeInfo": {"machineID": "m1"}}}
        self.patterns = ["hl-game"]
        self.unreachable = self.loses_reply = False
        self.request_count = 0
        self.patches, self.events = [], []

    @property
    def annotations(self):
        return self.node["metadata"].setdefault("annotations", {})

    def _begin_request(self):
        self.request_count += 1
        if self.unreachable:
            raise RequestError(0, "connection refused")

    def get(self, path):
        self._begin_request()
        if path == NODE_PATH:
            return self.node
        assert path == CONFIG_MAP_PATH
        if self.patterns is None:
            raise RequestError(404, "not found")
        return {"data": {CONFIG_KEY: render_config(self.patterns)}}

    def patch(self, path, body):
        self._begin_request()
        assert path == NODE_PATH
        if body["metadata"]["uid"] != self.node["metadata"]["uid"]:
            raise RequestError(409, "another uid")
        self.patches.append(body["metadata"]["annotations"])
        self.annotations.update(body["metadata"]["annotations"])
        if self.loses_reply:
            self.loses_reply = False
            raise RequestError(0, "the reply is lost")

    def create(self, path, body):
        self._begin_request()
        self.events.append(body["reason"])


class FakeTime:
    """A fake clock. `error` offsets the wall clock without affecting monotonic time."""

    def __init__(self):
        self.elapsed = 0.0
        self.error = timedelta()

    def monotonic(self):
        return self.elapsed

    def now(self):
        return NOON + self.error + timedelta(seconds=self.elapsed)


class Harness:
    def __init__(self):
        self.server, self.time, self.resumed = FakeApiServer(), FakeTime(), []
        self.annotator = NodeAnnotator(
            self.server,
            node="rack-1",
            machine_id="m1",
            config_store=ConfigStore("agents", "rack-1", lambda _: None),
            node_events=NodeEventQueue(),
            monotonic=self.time.monotonic,
            now=self.time.now,
            resume=lambda: self.resumed.append(self.time.elapsed),
        )

    def run_for(self, seconds):
        end = self.time.elapsed + seconds
        while self.time.elapsed < end:
            self.time.elapsed += self.annotator.step()


@pytest.fixture
def harness():
    return Harness()


def test_request_annotations_contain_reason_and_time(harness):
    harness.annotator.request_reclaim(GAME)
    harness.annotator.step()
    assert harness.server.patches == [
        {
            names.ANNOTATION_RECLAIM_REQUESTED: "true",
            names.ANNOTATION_RECLAIM_REASON: "process-match: hl-game",
            names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T12:00:00.000000Z",
        }
    ]


def test_request_is_logged_with_matching_process(harness, caplog):
    with caplog.at_level("INFO", "agent"):
        harness.annotator.request_reclaim(GAME)
        harness.annotator.step()
    assert [line for line in caplog.messages if "requested a reclaim of this machine" in line and "hl-game" in line]


def test_request_is_retried_through_one_hour_api_outage(harness):
    harness.server.unreachable = True
    harness.annotator.request_reclaim(GAME)
    harness.run_for(3600)
    assert harness.server.patches == []
    assert harness.server.request_count < 600
    harness.server.unreachable = False
    harness.run_for(1)
    (request,) = harness.server.patches
    assert request[names.ANNOTATION_RECLAIM_REQUESTED_AT] == "2026-03-04T12:00:00.000000Z"


@pytest.mark.parametrize("years", [-1, 1])
def test_wrong_wall_clock_affects_only_the_recorded_time(harness, years):
    harness.time.error = timedelta(days=365 * years)
    harness.annotator.request_reclaim(GAME)
    harness.annotator.step()
    harness.time.error = timedelta()  # The wall clock is corrected.
    harness.server.annotations.clear()
    harness.run_for(REQUEST_INTERVAL + 1)
    assert len(harness.resumed) == 1
    harness.annotator.request_reclaim(GAME)
    harness.run_for(1)
    first, second = (patch[names.ANNOTATION_RECLAIM_REQUESTED_AT] for patch in harness.server.patches)
    assert first.startswith(str(2026 + years))
    assert second.startswith("2026")


def test_lost_response_does_not_cause_second_request(harness):
    harness.server.loses_reply = True
    harness.annotator.request_reclaim(GAME)
    harness.run_for(30)
    assert len(harness.server.patches) == 1


def test_retry_after_lost_response_repeats_identical_request_if_already_cleared(harness):
    harness.server.loses_reply = True
    harness.annotator.request_reclaim(GAME)
    harness.time.elapsed += harness.annotator.step()
    harness.server.annotations.clear()
    harness.run_for(1)
    first, second = harness.server.patches
    assert first == second


def test_watching_resumes_only_after_pending_request_is_cleared(harness):
    harness.annotator.request_reclaim(GAME)
    harness.run_for(35)
    harness.annotator.request_reclaim(EDITOR)
    assert (len(harness.server.patches), harness.resumed) == (1, [])
    harness.server.annotations.clear()
    harness.run_for(REQUEST_INTERVAL + 1)
    assert len(harness.resumed) == 1


def test_recreated_node_gets_new_request(harness):
    harness.annotator.request_reclaim(GAME)
    harness.annotator.step()
    harness.server.node = {**harness.server.node, "metadata": {"name": "rack-1", "uid": "u2"}}
    harness.run_for(REQUEST_INTERVAL + 1)
    harness.annotator.request_reclaim(GAME)
    harness.run_for(1)
    assert len(harness.server.patches) == 2
    assert harness.server.annotations[names.ANNOTATION_RECLAIM_REQUESTED] == "true"


def test_requests_are_at_least_ten_seconds_apart(harness):
    for _ in range(20):
        harness.annotator.request_reclaim(GAME)
        harness.time.elapsed += min(1.0, harness.annotator.step())
        harness.server.annotations.clear()
    assert len(harness.server.patches) == 2


def test_machine_id_mismatch_blocks_request_and_emits_one_event(harness):
    harness.server.node["status"]["nodeInfo"]["machineID"] = "m2"
    harness.annotator.request_reclaim(GAME)
    harness.run_for(3600)
    assert harness.server.patches == []
    assert harness.server.events == ["ReclaimAgentWrongNode"]


@pytest.mark.parametrize("patterns", [None, [], ["hl-other"]])
def test_no_request_is_sent_when_pattern_was_removed(harness, patterns):
    harness.server.patterns = patterns
    harness.annotator.request_reclaim(GAME)
    harness.run_for(60)
    assert harness.server.patches == []
    assert len(harness.resumed) == 1


def test_existing_manual_request_is_not_overwritten(harness):
    harness.server.annotations[names.ANNOTATION_RECLAIM_REQUESTED] = "true"
    harness.annotator.request_reclaim(GAME)
    harness.run_for(60)
    assert harness.server.patches == []
