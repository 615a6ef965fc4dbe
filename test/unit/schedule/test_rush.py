from homelab_autoscaler.runtime.testing import FakeClock
from homelab_autoscaler.schedule.rush import FEW, LONGEST, Rush


def test_claims_that_never_pause_hold_nothing_back_for_long():
    clock = FakeClock()
    rush, held = Rush(clock), []
    for number in range(int(LONGEST * 8)):
        rush.claims(("lab", str(number)))
        held += [number] if rush.holds_back(("lab", str(number))) else []
        clock.step(0.25)
    assert held == list(range(FEW, int(LONGEST * 4)))


def test_more_than_eight_claims_are_a_rush_until_one_second_passes_without_a_claim():
    clock = FakeClock()
    rush = Rush(clock)
    for _ in range(2):
        for number in range(9):
            assert not rush.lasts()
            rush.claims(("lab", str(number)))
        clock.step(0.75)
        assert [rush.holds_back(("lab", name)) for name in ("7", "8", "other")] == [False, True, False]
        clock.step(0.25)
        assert not rush.lasts()


def test_rush_ends_after_twelve_seconds():
    clock = FakeClock()
    rush, lasts = Rush(clock), []
    for number in range(26):
        rush.claims(("lab", str(number)))
        lasts.append(rush.lasts())
        clock.step(0.5)
    assert lasts[-3:] == [True, False, False]
