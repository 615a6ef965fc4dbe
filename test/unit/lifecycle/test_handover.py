"""Whether a machine stays on after its claim has ended."""

import json

import pytest
from harness.builders import timestamp_at

from homelab_autoscaler.claim.create import NewClaim
from homelab_autoscaler.claim.sources import MANUAL
from homelab_autoscaler.lifecycle.guards.base import OperatorState
from homelab_autoscaler.lifecycle.handover import find_successor_request
from homelab_autoscaler.lifecycle.intent import Intent, RequestInput, IntentRow
from homelab_autoscaler.lifecycle.power_on import current_record
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.power_on_record import PowerOnRecord, PowerOnState

REQUESTS_MACHINE = OperatorState(intent_rows=[IntentRow(lambda _: Intent(request=NewClaim(MANUAL)))])


@pytest.mark.parametrize(("ready", "is_handed_over"), [("True", True), ("False", False)])
def test_machine_of_failed_boot_is_handed_over_only_if_it_passes_the_readiness_gate(make, ready, is_handed_over):
    failed = make.claim(phase="failed", committed=True, reason="ReadinessGateTimeout", finishedAt=timestamp_at(-10))
    snapshot = make.snapshot(failed, node=make.node(ready), heartbeat=Heartbeat.ALIVE)

    assert (find_successor_request(RequestInput(snapshot, Settings(), REQUESTS_MACHINE)) is not None) is is_handed_over


@pytest.mark.parametrize(("powered_on_at", "state"), [(-30, PowerOnState.BY_OPERATOR), (0, PowerOnState.BY_USER)])
def test_deleted_claim_demands_power_off_only_of_an_earlier_manual_power_on(make, powered_on_at, state):
    record = {"state": PowerOnState.BY_USER, "since": timestamp_at(powered_on_at)}
    slot = make.slot(metadata={"annotations": {PowerOnRecord.annotation: json.dumps(record)}})
    claim = make.claim(phase="completed", committed=True, deleting=True)  # Deleted one second before now.
    snapshot = make.snapshot(claim, node=make.node(), slot=slot)

    assert current_record(snapshot, Settings()).state is state
