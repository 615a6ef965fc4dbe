import pytest
from lab.objects import NOW, Builders, instant

from homelab_autoscaler.facts.past import band, boots, transitions
from homelab_autoscaler.page.bands import paths
from homelab_autoscaler.settings import Settings


def slot(*rows, created=100, **status):
    """Rows are hours ago, from, to."""
    ring = [{"at": instant(-3600 * hours), "from": before, "to": to} for hours, before, to in rows]
    return Builders.slot(
        metadata={"creationTimestamp": instant(-3600 * created)}, status={"recentTransitions": ring, **status}
    )


@pytest.mark.parametrize(
    ("of", "begins"),
    [
        pytest.param(slot(), [], id="never seen"),
        pytest.param(slot((2, None, "ready")), [("ready", 2)], id="first seen"),
        pytest.param(slot(*[(2, "off", "ready")] * 32), [("ready", 2)], id="a full ring"),
        pytest.param(slot((2, "off", "ready")), [("off", 24)], id="older rows expired"),
        pytest.param(slot((2, "off", "ready"), created=3), [("off", 3)], id="a young slot"),
        pytest.param(slot((30, None, "off"), (25, "off", "ready")), [("ready", 24)], id="rows not expired yet"),
        pytest.param(slot(phase="ready", lastTransitionTime=instant(-200_000)), [("ready", 24)], id="on for days"),
    ],
)
def test_a_band_begins_where_the_memory_of_its_slot_does(of, begins):
    assert [(span.phase, (NOW - span.start).total_seconds() / 3600) for span in band(of, NOW, Settings())[:1]] == begins


def test_each_phase_is_one_path_and_a_short_one_is_seen():
    spans = band(slot((12, None, "off"), (6, "off", "booting"), (6, "booting", "off")), NOW, Settings())
    assert paths(spans, NOW) == [("off", "M720 0h360v1H720zM1080 0h360v1H1080z"), ("booting", "M1080 0h6v1H1080z")]


def test_a_failed_boot_is_told_and_a_cordon_is_no_boot():
    rows = [(9, "off", "booting"), (8, "booting", "off"), (7, "off", "ready"), (6, "ready", "booting")]
    found = boots(slot(*rows, recentActivations=[instant(-9 * 3600), instant(-7 * 3600)]))
    assert [(boot.seconds, boot.ready) for boot in found] == [(None, True), (3600, False)]


def test_a_reason_is_told_where_it_is_news():
    said = [("ready", "a"), ("draining", "a"), ("off", "a"), ("ready", "b")]
    rows = [{"at": instant(-60), "to": to, "claim": claim, "reason": "MachineReady"} for to, claim in said]
    known = slot(recentTransitions=rows)
    for told in (transitions(known), band(known, NOW, Settings())):
        assert [one.reason for one in told] == ["MachineReady", None, None, "MachineReady"]
