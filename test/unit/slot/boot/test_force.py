"""When `off --force` ends. It is given at `NOW`, and times are seconds relative to that."""

import pytest
from harness.builders import NOW, Builders

from homelab_autoscaler.slot.boot.force import force_end
from homelab_autoscaler.slot.boot.record import Boot, Outcome, PowerOffCommand
from homelab_autoscaler.slot.requests import Off

at = Builders.at
FORCED = Off(set_at=NOW, forced_at=NOW)


def boot_with(**command):
    return Boot(since=at(-3600), command=PowerOffCommand(**command))


@pytest.mark.parametrize("off", [None, Off(set_at=NOW)], ids=["no off", "ordinary off"])
def test_nothing_is_forced_without_the_flag(off):
    assert force_end(off, boot_with(), NOW) is None


@pytest.mark.parametrize(
    ("boot", "end"),
    [
        (Boot(), 900),
        (boot_with(), 900),
        (boot_with(refused_at=at(60)), 900),
        (boot_with(outcome=Outcome.SENT, at=at(-1)), 900),
        (boot_with(outcome=Outcome.UNKNOWN, at=at(60)), 960),
    ],
    ids=["never seen", "no command", "refused command", "earlier shutdown", "failed command"],
)
def test_force_ends_after_15_minutes_without_a_command(boot, end):
    assert force_end(FORCED, boot, at(end - 1)) == at(end)
    assert force_end(FORCED, boot, at(end)) is None


@pytest.mark.parametrize("outcome", [Outcome.SENT, Outcome.ALREADY_OFF])
def test_force_ends_when_its_shutdown_has_succeeded(outcome):
    assert force_end(FORCED, boot_with(outcome=outcome, at=at(30)), at(30)) is None


def test_force_ends_with_a_new_boot():
    assert force_end(FORCED, Boot(since=at(1)), at(1)) is None
