"""Delivery of recorded events to a real HTTP server, using a fake clock."""

import json
import re

import pytest
from doc_snippets import DOCS, code_blocks
from http_helpers import notification_receiver, run_in_thread
from private_ca import private_ca
from runtime_helpers import FakeClock
from structlog.testing import CapturingLogger

from homelab_api.fivespot.v1beta1 import MachineReason, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.notifications.notification import DEDUPE_SECONDS_BY_REASON, NotificationFormat
from homelab_autoscaler.notifications.notifier import RETRY_DELAYS, Notifier
from homelab_autoscaler.notifications.receiver import DeliveryError, NotificationReceiver
from homelab_autoscaler.runtime import EventRecorder


class InstantClock(FakeClock):
    """A clock that records each sleep and returns immediately."""

    slept = ()

    def sleep(self, seconds, stop):
        self.slept += (seconds,)
        self.step(seconds)
        return stop.is_set()


class NotifierHarness:
    def __init__(self, url, payload_format=NotificationFormat.JSON):
        self.clock = InstantClock()
        notifier = Notifier(NotificationReceiver(url if callable(url) else lambda: url, payload_format), self.clock)
        self.run = notifier.run
        self._recorder = EventRecorder(None, self.clock)
        self._recorder.on_event(notifier.enqueue)

    def emit(self, reason="NeedsHuman", name="desk-2", message="look", kind=Node, **spec):
        body = {"metadata": {"name": name, "namespace": "homelab-pools"}, "spec": spec or {"kubernetesNodeName": "n"}}
        self._recorder.event(kind.from_json(body), "Warning", reason, message)


@pytest.fixture
def receiver():
    with notification_receiver() as found:
        yield found
        assert found.empty()


def received(receiver, field, count):
    return [json.loads(receiver.next().body)[field] for _ in range(count)]


def send_one(receiver, url, payload_format, message):
    sender = NotifierHarness(url, payload_format)
    with run_in_thread(sender.run):
        sender.emit("MachineReclaimed", message=message)
    return receiver.next()


def test_documented_events_are_sent_once_per_slot_and_day(receiver):
    section = (DOCS / "guides/notifications.md").read_text("utf-8").partition("## Events")[2]
    listed = re.findall(r"`(\w+)`", section)
    assert set(listed) == DEDUPE_SECONDS_BY_REASON.keys()
    sender = NotifierHarness(receiver.url)
    with run_in_thread(sender.run):
        for _ in range(2):
            for reason in listed:
                sender.emit("ClaimFailed")
                sender.emit(reason)
                sender.emit(
                    reason,
                    "claim",
                    kind=NodeClaim,
                    request={"call": "Manual", "group": "g"},
                    slotRef={"name": "desk-2"},
                )
                assert received(receiver, "reason", 1) == [reason]
                sender.clock.step(86400)


def test_machine_without_slot_is_reported_through_its_schedule(receiver):
    sender = NotifierHarness(receiver.url)
    with run_in_thread(sender.run):
        sender.emit(MachineReason.RECLAIM_DISABLED_SCHEDULE, kind=ScheduledMachine, schedule={})
    assert received(receiver, "reason", 1) == ["MachineReclaimed"]


def test_payload_formats_match_docs(receiver):
    documented = json.loads(*code_blocks("guides/notifications.md", "json"))
    assert (
        json.loads(send_one(receiver, receiver.url, NotificationFormat.JSON, documented["message"]).body)
        | {"at": documented["at"]}
        == documented
    )
    ntfy = send_one(receiver, receiver.url.replace("//", "//me:p%40ss@"), NotificationFormat.NTFY, "früh\r\nX: y")
    assert ntfy.headers["Title"] == documented["title"]
    assert ntfy.body.decode() == "früh  X: y"
    assert ntfy.headers["Authorization"] == "Basic bWU6cEBzcw=="
    slack = send_one(receiver, receiver.url, NotificationFormat.SLACK, documented["message"])
    assert json.loads(slack.body) == {"text": f"*{documented['title']}*\n```\n{documented['message']}\n```"}


@pytest.mark.parametrize("payload_format", NotificationFormat)
def test_control_characters_do_not_reach_the_receiver(receiver, payload_format):
    body = send_one(receiver, receiver.url, payload_format, "a\x1bb\nc\u202ed\x9be\ud800f").body
    assert b"a b c d e f" in body


def test_chat_message_has_no_mention_and_cannot_leave_its_code_block(receiver):
    slack = send_one(receiver, receiver.url, NotificationFormat.SLACK, "<!channel> @here\n``` [a](b)")
    lines = json.loads(slack.body)["text"].splitlines()
    assert lines[1:] == ["```", "&lt;!channel&gt; \N{FULLWIDTH COMMERCIAL AT}here ''' [a](b)", "```"]


def test_burst_sends_ten_notifications_then_summary(receiver):
    sender = NotifierHarness(receiver.url)
    for number in range(500):
        sender.emit(name=f"m-{number}")
    with run_in_thread(sender.run):
        assert received(receiver, "title", 11)[-2:] == ["NeedsHuman: homelab-pools/m-9", "Summary: 490 NeedsHuman"]
    assert sender.clock.slept == (60,)


@pytest.mark.parametrize(
    ("answers", "pauses", "delivered"),
    [
        ([(None, {}), (503, {}), (429, {"Retry-After": "90"}), (204, {})], (5, 10, 90), True),
        ([(500, {})] * 10, RETRY_DELAYS, False),
        ([(404, {})], (), False),
        ([(307, {"Location": "/elsewhere"})], (), False),
    ],
)
def test_transient_errors_are_retried_and_url_is_never_logged(receiver, monkeypatch, answers, pauses, delivered):
    monkeypatch.setattr("homelab_autoscaler.notifications.notifier._log", log := CapturingLogger())
    receiver.answers += answers
    sender = NotifierHarness(receiver.url)
    with run_in_thread(sender.run):
        sender.emit(name="a")
        sender.emit(name="b")
        assert received(receiver, "name", len(answers) + 1) == [*"a" * len(answers), "b"]
        sender.emit(name="a")
    assert delivered or received(receiver, "name", 1) == ["a"], "an undelivered notification must not be deduplicated"
    assert sender.clock.slept == pauses
    assert ("notification delivery failed" in str(log.calls)) is not delivered
    assert not re.search(r"s3cret|127\.0", str(log.calls))


def test_changed_url_file_takes_effect_immediately(receiver, tmp_path):
    (file := tmp_path / "url").write_text("https://old.example/\n")
    sender = NotifierHarness(file.read_text)
    file.write_text(f"{receiver.url}?new\n")
    with run_in_thread(sender.run):
        sender.emit()
    assert receiver.next().path == "/s3cret-topic?new"


@pytest.mark.parametrize("url", ["s3cret", "file:///s3cret", "http://h:s3cret/", "http://[s3cret", "http://h/s3cret x"])
def test_invalid_url_is_rejected_without_being_echoed(url):
    with pytest.raises(DeliveryError, match="Use the form https://HOST/PATH") as raised:
        NotificationReceiver(lambda: url, NotificationFormat.JSON)
    assert "s3cret" not in str(raised.value)


def test_https_receiver_gets_nothing_until_its_certificate_is_trusted(tmp_path, monkeypatch):
    ca, tls = private_ca(tmp_path)
    (tmp_path / "ca.crt").write_bytes(ca)
    with notification_receiver(tls) as receiver:
        sender = NotifierHarness(receiver.url)
        with run_in_thread(sender.run):
            sender.emit()
        assert receiver.empty()
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
        assert send_one(receiver, receiver.url, NotificationFormat.JSON, "look").path == "/s3cret-topic"
