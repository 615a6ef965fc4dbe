"""From a recorder's events to a real HTTP server, on virtual time."""

import json
import re

import pytest
from doc_snippets import DOCS, code_blocks
from http_helpers import notification_receiver, run_in_thread
from structlog.testing import CapturingLogger

from homelab_api.fivespot.v1alpha1 import MachineReason, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.notifications.notification import DEDUPE_SECONDS_BY_REASON, NotificationFormat
from homelab_autoscaler.notifications.notifier import RETRY_DELAYS, Notifier
from homelab_autoscaler.notifications.receiver import DeliveryError, NotificationReceiver
from homelab_autoscaler.runtime import EventRecorder
from homelab_autoscaler.runtime.testing import FakeClock


class Hurried(FakeClock):
    """Every sleep is over at once, and remembered."""

    slept = ()

    def sleep(self, seconds, stop):
        self.slept += (seconds,)
        self.step(seconds)
        return stop.is_set()


class Teller:
    def __init__(self, url, form=NotificationFormat.JSON):
        self.clock = Hurried()
        notifier = Notifier(NotificationReceiver(url, form), self.clock)
        self.run = notifier.run
        self._recorder = EventRecorder(None, self.clock)
        self._recorder.on_event(notifier.enqueue)

    def say(self, reason="NeedsHuman", name="desk-2", message="look", kind=Node, **spec):
        body = {"metadata": {"name": name, "namespace": "homelab-pools"}, "spec": spec or {"kubernetesNodeName": "n"}}
        self._recorder.event(kind.from_json(body), "Warning", reason, message)


@pytest.fixture
def box():
    with notification_receiver() as found:
        yield found
        assert found.empty()


def heard(box, field, count):
    return [json.loads(box.next().body)[field] for _ in range(count)]


def once(box, url, form, message):
    teller = Teller(url, form)
    with run_in_thread(teller.run):
        teller.say("MachineReclaimed", message=message)
    return box.next()


def test_each_occasion_of_the_page_is_told_once_for_a_slot_and_its_claim_until_it_is_news_again(box):
    listed = re.findall(r"^\| \[(\w+)\]", (DOCS / "notices.md").read_text("utf-8"), re.MULTILINE)
    assert set(listed) == DEDUPE_SECONDS_BY_REASON.keys()
    teller = Teller(box.url)
    with run_in_thread(teller.run):
        for _ in range(2):
            for reason in ("ClaimFailed", *listed):
                teller.say(reason)
                teller.say(reason, "claim", kind=NodeClaim, call="Manual", group="g", slotRef={"name": "desk-2"})
            assert heard(box, "reason", len(listed)) == listed
            teller.clock.step(86400)


def test_a_machine_without_a_slot_is_heard_of_through_its_schedule(box):
    teller = Teller(box.url)
    with run_in_thread(teller.run):
        teller.say(MachineReason.RECLAIM_DISABLED_SCHEDULE, kind=ScheduledMachine, schedule={})
    assert heard(box, "reason", 1) == ["MachineReclaimed"]


def test_the_formats_are_as_the_page_says(box):
    shown = json.loads(*code_blocks("notices.md", "json"))
    assert json.loads(once(box, box.url, NotificationFormat.JSON, shown["message"]).body) | {"at": shown["at"]} == shown
    ntfy = once(box, box.url.replace("//", "//me:p%40ss@"), NotificationFormat.NTFY, "früh\r\nX: y")
    assert (ntfy.headers["Title"], ntfy.body.decode()) == (shown["title"], "früh\r\nX: y")
    assert ntfy.headers["Authorization"] == "Basic bWU6cEBzcw=="
    slack = once(box, box.url, NotificationFormat.SLACK, "<!channel>")
    assert json.loads(slack.body) == {"text": f"*{shown['title']}*\n&lt;!channel&gt;"}


def test_a_storm_is_ten_notices_and_a_minute_later_a_summary(box):
    teller = Teller(box.url)
    for number in range(500):
        teller.say(name=f"m-{number}")
    with run_in_thread(teller.run):
        assert heard(box, "title", 11)[-2:] == ["NeedsHuman: homelab-pools/m-9", "Summary: 490 NeedsHuman"]
    assert teller.clock.slept == (60,)


@pytest.mark.parametrize(
    ("answers", "pauses", "delivered"),
    [
        ([(None, {}), (503, {}), (429, {"Retry-After": "90"}), (204, {})], (5, 10, 90), True),
        ([(500, {})] * 10, RETRY_DELAYS, False),
        ([(404, {})], (), False),
        ([(307, {"Location": "/elsewhere"})], (), False),
    ],
)
def test_what_may_mend_is_tried_again_and_the_log_never_has_the_url(box, monkeypatch, answers, pauses, delivered):
    monkeypatch.setattr("homelab_autoscaler.notifications.notifier._log", log := CapturingLogger())
    box.answers += answers
    teller = Teller(box.url)
    with run_in_thread(teller.run):
        teller.say(name="a")
        teller.say(name="b")
        assert heard(box, "name", len(answers) + 1) == [*"a" * len(answers), "b"]
        teller.say(name="a")
    assert delivered or heard(box, "name", 1) == ["a"], "what was given up is still news"
    assert teller.clock.slept == pauses
    assert ("notification delivery failed" in str(log.calls)) is not delivered
    assert not re.search(r"s3cret|127\.0", str(log.calls))


def test_a_new_url_in_the_file_is_used_at_once(box, tmp_path):
    (file := tmp_path / "url").write_text("https://old.example/\n")
    teller = Teller(file)
    file.write_text(f"{box.url}?new\n")
    with run_in_thread(teller.run):
        teller.say()
    assert box.next().path == "/s3cret-topic?new"


@pytest.mark.parametrize("url", ["s3cret", "file:///s3cret", "http://h:s3cret/", "http://[s3cret", "http://h/s3cret x"])
def test_what_is_no_url_is_refused_without_being_repeated(url):
    with pytest.raises(DeliveryError, match="write https://HOST/PATH") as refused:
        NotificationReceiver(url, NotificationFormat.JSON)
    assert "s3cret" not in str(refused.value)
