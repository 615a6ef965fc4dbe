"""Commands in situations that a test with a broker cannot bring about reliably."""

from datetime import timedelta

import pytest

from homelab_autoscaler.actions import claims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import NotClaimedError
from homelab_autoscaler.home_assistant.commands import MAX_COMMAND_AGE, Command, CommandRunner
from homelab_autoscaler.home_assistant.devices import Device, Switch

pytestmark = pytest.mark.requirement("SEC-902")


def test_command_that_waited_too_long_is_rejected(lab):
    runner = CommandRunner(Actor(lab.pool.client, lab.pool.clock), timedelta(hours=1))
    received_at = lab.pool.clock.monotonic() - MAX_COMMAND_AGE - 1
    command = Command.parse("id", Switch.KEEP_ON, b"ON", retained=False, received_at=received_at)
    assert "waited too long" in runner.run(command, Device(lab.slot, {}, {}))
    assert lab.pool.claims() == []


def test_manual_release_leaves_a_claim_that_another_source_has_just_created(lab):
    claim = lab.pool.create_claim(lab.machine)
    with pytest.raises(NotClaimedError):
        claims.release(Actor(lab.pool.client, lab.pool.clock), lab.slot, manual_only=True)
    assert lab.pool.claims() == [claim]
