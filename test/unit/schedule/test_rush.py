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
