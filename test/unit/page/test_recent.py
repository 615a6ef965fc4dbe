"""The events that the page shows, as a recorder hands them over."""

from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.page.recent import RecentEvents
from homelab_autoscaler.runtime import EventRecorder
from homelab_autoscaler.runtime.testing import FakeClock


def made(kind, name, **spec):
    return kind.from_json({"metadata": {"name": name, "namespace": "lab"}, "spec": spec})


def test_a_slot_keeps_its_last_64_with_those_of_its_claims_whatever_others_say_and_the_server_takes():
    clock = FakeClock()
    recent, recorder = RecentEvents(clock.now()), EventRecorder(None, clock, queue_size=100)
    recorder.on_event(recent.record)
    for number in range(70):
        recorder.event(made(Node, "a", kubernetesNodeName="a"), "Normal", "Said", f"{number}\né")
        recorder.event(made(Group, "a"), "Normal", "Other", str(number))
    for _ in range(3):
        clock.step(5)
        recorder.event(
            made(NodeClaim, "c", call="Manual", group="g", slotRef={"name": "a"}), "Warning", "ClaimFailed", "again"
        )
    last, *earlier = recent.of_slot("lab", "a")
    assert (last.kind, last.name, last.slot, last.at) == ("NodeClaim", "c", "a", clock.now())
    assert [event.message for event in earlier] == [f"{number}\né" for number in range(69, 6, -1)]
    assert [event.kind for event in recent.latest()[:3]] == ["NodeClaim", "Group", "Node"]
    assert (len(recent.latest()), recent.of_slot("other", "a")) == (64, [])
