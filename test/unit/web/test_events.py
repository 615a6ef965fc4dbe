"""The recent events that the web UI receives from the event recorder."""

from runtime_helpers import FakeClock

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import EventRecorder
from homelab_autoscaler.web.events import RecentEvents


def make_object(kind, name, **spec):
    return kind.from_json({"metadata": {"name": name, "namespace": "lab"}, "spec": spec})


def test_slot_keeps_its_last_64_events_including_those_of_its_claims():
    clock = FakeClock()
    recent, recorder = RecentEvents(clock.now()), EventRecorder(None, clock, queue_size=100)
    recorder.on_event(recent.record)
    for number in range(70):
        recorder.event(make_object(Node, "a", kubernetesNodeName="a"), "Normal", "Said", f"{number}\né")
        recorder.event(make_object(Group, "a"), "Normal", "Other", str(number))
    for _ in range(3):
        clock.step(5)
        recorder.event(
            make_object(NodeClaim, "c", request={"call": "Manual", "group": "g"}, slotRef={"name": "a"}),
            "Warning",
            "ClaimFailed",
            "again",
        )
    last, *earlier = recent.of_slot("lab", "a")
    assert (last.kind, last.name, last.slot, last.at) == ("NodeClaim", "c", "a", clock.now())
    assert [event.message for event in earlier] == [f"{number} é" for number in range(69, 6, -1)]
    assert [event.kind for event in recent.latest()[:3]] == ["NodeClaim", "Group", "Node"]
    assert (len(recent.latest()), recent.of_slot("other", "a")) == (64, [])


def test_events_of_pods_are_not_kept():
    clock = FakeClock()
    recent, recorder = RecentEvents(clock.now()), EventRecorder(None, clock)
    recorder.on_event(recent.record)
    for obj in (make_object(Group, "pool"), make_object(Pod, "private")):
        recorder.event(obj, "Normal", "Reason", "message")
    assert [event.name for event in recent.latest()] == ["pool"]
