"""How a snapshot changes the record of a boot. Times are seconds relative to `NOW`."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from harness.builders import NOW, Builders, timestamp_at

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.boot_events import BootObserver
from homelab_autoscaler.lifecycle.guards.base import OperatorState
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot.record import Boot, Origin, Outcome, PowerOffCommand, Startup, State
from homelab_autoscaler.slot.requests import Off, StoredRequests

make = Builders()
DAY = 86400
YEAR = 365 * DAY
PROXMOX = {"address": "https://pve", "vmid": 100, "secretName": "pve", "hardAfterSeconds": 600}
STOPS_LATE = {"startupPodSpec": None, "shutdownPodSpec": None, "power": {"proxmox": PROXMOX}}
UP = Boot(State.UP, id="old", since=make.at(-DAY), began_at=make.at(-DAY), origin=Origin.OPERATOR)


def observe(*records, boot_id="new", ready_since=0, claim=None, spec=None, annotations=None, at=0):
    """Return the record after the operator has seen a Ready Node. `ready_since` is by the kubelet's clock."""
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp_at(ready_since)}
    status = {"conditions": [ready], "nodeInfo": {"bootID": boot_id}}
    node = CoreNode.from_json({**make.node().to_json(), "status": status})
    annotations = {record.annotation: record.serialize() for record in records} | (annotations or {})
    slot = make.slot(metadata={"annotations": annotations}, spec=spec or {})
    snapshot = make.snapshot(*filter(None, [claim]), slot=slot, node=node, at=at)
    deps = SimpleNamespace(settings=Settings(), operator=OperatorState(), heartbeats=None)
    return BootObserver(deps, snapshot, node).boot


def after_startup(at):
    return replace(UP, state=State.STARTING, startup=Startup(make.at(at), make.at(at + 900)))


@pytest.mark.parametrize("clock_error", [0, YEAR, -YEAR], ids=["correct clock", "fast clock", "slow clock"])
@pytest.mark.parametrize(
    ("records", "claim", "origin"),
    [
        ([UP], None, Origin.OUTSIDE),
        ([UP], make.claim(phase="pending"), Origin.OPERATOR),
        ([UP], make.claim(phase="failed", committed=True), Origin.OUTSIDE),
        ([after_startup(-890)], None, Origin.OPERATOR),
        ([after_startup(-910)], None, Origin.OUTSIDE),
        ([], None, Origin.UNKNOWN),
    ],
    ids=["not requested", "requested", "failed claim", "inside the boot window", "after the boot window", "no record"],
)
def test_who_booted_a_machine_does_not_depend_on_its_clock(records, claim, origin, clock_error):
    boot = observe(*records, claim=claim, ready_since=clock_error)
    assert (boot.id, boot.since, boot.origin) == ("new", NOW, origin)
    assert observe(boot, ready_since=clock_error, at=60) == boot


@pytest.mark.parametrize(
    ("boot", "at", "is_kept"),
    [(UP, 0, True), (UP, DAY, False), (after_startup(-20), 0, False), (after_startup(-60), 0, True)],
    ids=["outside boot", "outside boot after the delay", "startup after the command", "startup before the command"],
)
def test_delayed_stop_survives_a_new_boot_until_it_passes_or_a_startup_cancels_it(boot, at, is_kept):
    stopping = replace(boot, command=PowerOffCommand(Outcome.UNKNOWN, at=make.at(-30)))
    found = observe(stopping, ready_since=at, spec=STOPS_LATE, at=at)
    assert (found.id, found.command.may_take_effect) == ("new", is_kept)


def test_running_machine_with_a_lost_record_may_be_stopping_once_a_shutdown_has_begun():
    boot = observe(annotations={names.ANNOTATION_SHUTDOWN_SEQUENCE: "1"})
    assert (boot.state, boot.command) == (State.STOPPING, PowerOffCommand(Outcome.UNKNOWN, at=NOW))


def test_stored_times_in_the_future_are_kept_because_the_clock_may_be_behind():
    future = replace(UP, since=make.at(YEAR), command=PowerOffCommand(Outcome.SENT, at=make.at(YEAR)))
    boot = observe(future, boot_id="old")
    assert (boot.since, boot.command.at) == (make.at(YEAR), make.at(YEAR))


def test_owner_keeps_a_boot_although_the_claim_of_the_previous_boot_completes_after_it():
    boot = observe(UP, spec={"killIfCommands": ["steam"]})
    claim = make.claim(phase="completed", committed=True, deleting=True, finishedAt=timestamp_at(1))
    assert observe(boot, StoredRequests(off=Off(set_at=make.at(-60))), claim=claim, at=2).is_reclaim_due
