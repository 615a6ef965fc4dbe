"""The annotations of `homelab-autoscaler power test`: the test that is running, and the one that has passed.

A running test has a time limit, so the machine returns to its previous state even if the command is interrupted.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.formats.startup_digest import PREFIX, startup_digest
from homelab_autoscaler.slot.record import Flag, Record, Text, Time

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node

MAX_POWER_CYCLE_TEST_DURATION: Final = timedelta(hours=1)
STARTUP_CHANGED: Final = "its startup settings have changed since its power test"
_CLOCK_SKEW_ALLOWANCE: Final = timedelta(minutes=1)


@dataclass(frozen=True)
class PowerTest(Record):
    """Set by `power test` while it runs. It requests the machine, or overrules all requests."""

    annotation = f"{names.GROUP}/power-test"

    until: Time
    """When the test ends."""
    boots: Flag = False
    """The test requests the machine now. Otherwise it requires the machine to be off."""
    was_running: Flag = False
    """The machine was running before the test, so the operator boots it if the test is interrupted."""
    started_by: Text = ""
    """Who started the test."""
    ignores_logins: Flag = False
    """The user has confirmed the test although the activity check reports logins."""

    def is_active(self, now: datetime) -> bool:
        """Return whether the test is still running. An `until` beyond the maximum duration counts as ended."""
        return now < self.until <= now + MAX_POWER_CYCLE_TEST_DURATION + _CLOCK_SKEW_ALLOWANCE


def is_under_test(slot: Node) -> bool:
    """Return whether the slot has the annotation. An invalid or expired one counts until the operator removes it."""
    return PowerTest.annotation in slot.metadata.annotations


def passed_test_annotation(slot: Node) -> dict[str, str]:
    """Return the annotation that records a passed test of the slot's current startup settings."""
    power, pod_spec = slot.spec.power, slot.spec.startup_pod_spec
    digest = startup_digest(power.to_json() if power else None, pod_spec.to_json() if pod_spec else None)
    return {names.ANNOTATION_POWER_TEST_PASSED: digest}


def has_passed_test(slot: Node) -> bool:
    """Return whether a test has passed with the slot's current startup settings."""
    return passed_test_annotation(slot).items() <= slot.metadata.annotations.items()


def needs_retest(slot: Node) -> bool:
    """Return whether the startup settings have changed since a test passed, so that a power-off may be final."""
    was_tested = slot.metadata.annotations.get(names.ANNOTATION_POWER_TEST_PASSED, "").startswith(PREFIX)
    return was_tested and slot.spec.has_shutdown and not slot.spec.unsupported_reason and not has_passed_test(slot)


def power_test_advice(slot: Node) -> str:
    """Return the sentence, without its period, that tells a user how to test the machine."""
    return f"While you can reach its power button, run `homelab-autoscaler power test {slot.name} --yes`"


def find_active_test(slot: Node, now: datetime) -> PowerTest | None:
    """Return the slot's test if it is still running, otherwise None."""
    test = PowerTest.read(slot)
    return test if test is not None and test.is_active(now) else None
