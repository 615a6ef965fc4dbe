"""The rules of docs/design/boots.md. Times are seconds relative to `NOW`."""

from dataclasses import replace

import pytest
from harness.builders import NOW, Builders, timestamp_at

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import Outcome, PowerOffCommand
from homelab_autoscaler.slot.requests import Off, StoredRequests

make = Builders()
DAY = 86400
YEAR = 365 * DAY
BOOT_WINDOW = Settings().boot_window()
SSH = {"host": "worker-01", "secretName": "ssh"}
DRIVER = {"startupPodSpec": None, "shutdownPodSpec": None}
WAKE = {"wakeOnLan": {"mac": "02:00:00:00:00:01"}}
POWERS_OFF = {**DRIVER, "power": {"startup": WAKE, "shutdown": {"ssh": SSH}}}
SUSPENDS = {**DRIVER, "power": {"startup": WAKE, "shutdown": {"ssh": {**SSH, "command": "systemctl suspend"}}}}
SCRIPT = {}
PROXMOX = {"address": "https://pve", "vmid": 100, "secretName": "pve", "hardAfterSeconds": 600}
STOPS_LATE = {**DRIVER, "power": {"proxmox": PROXMOX}}
PROBED = {**POWERS_OFF, "probe": {"tcpSocket": {"host": "nas", "port": 445}}}
OLD_BOOT = Boot(id="old", since=make.at(-DAY))


def node(boot_id="old", since=-5, ready="True", uid="uid-node"):
    """Return a Node whose Ready condition has changed at `since`, by the kubelet's clock."""
    condition = {"type": "Ready", "status": ready, "lastTransitionTime": timestamp_at(since)}
    status = {"conditions": [condition], "nodeInfo": {"bootID": boot_id}}
    return CoreNode.from_json({"metadata": {"name": "node-worker-01", "uid": uid}, "status": status})


def command(outcome=Outcome.SENT, at=-30, **fields):
    return PowerOffCommand(outcome, make.at(at), node_before=node_marker(node(since=-DAY), "True"), **fields)


def records(*stored, claim=None, node=None, spec=POWERS_OFF, status=None, annotations=None, at=0):
    annotations = {record.annotation: record.serialize() for record in stored} | (annotations or {})
    body = make.slot(metadata={"annotations": annotations}, status=status or {}).to_json()
    slot = Node.from_json({**body, "spec": spec if "probe" in spec else {**body["spec"], **spec}})
    assert not slot.spec.unsupported_reason
    return current_records(make.snapshot(*filter(None, [claim]), slot=slot, node=node, at=at))


def after_startup(at):
    """Return the old boot after the operator has sent a startup."""
    return with_startup(OLD_BOOT, make.snapshot(at=at), Settings())


NEW_BOOTS = {
    "new boot ID": (POWERS_OFF, PowerOffCommand(), node("new"), True),
    "new boot ID after a command": (POWERS_OFF, command(), node("new"), True),
    "heartbeat returns": (POWERS_OFF, PowerOffCommand(), node(), False),
    "heartbeat returns after a power-off command": (POWERS_OFF, command(), node(), False),
    "return after a suspend": (SUSPENDS, command(), node(), True),
    "return after a suspend Job that was lost": (SUSPENDS, command(Outcome.UNKNOWN), node(), True),
    "return without a suspend": (SUSPENDS, PowerOffCommand(), node(), False),
    "suspend is ignored": (SUSPENDS, command(), node(since=-DAY), False),
    "still suspended": (SUSPENDS, command(), node(ready="Unknown"), False),
    "return after a successful script": (SCRIPT, command(), node(), True),
    "return after a failed script": (SCRIPT, command(Outcome.UNKNOWN), node(), False),
    "return after a confirmed power-off": (POWERS_OFF, command(last_heartbeat=timestamp_at(-40)), node(), True),
    "Node replaced after a command": (POWERS_OFF, command(), node(uid="other"), True),
    "Node replaced without a command": (POWERS_OFF, PowerOffCommand(), node(uid="other"), False),
    "return after a suspend, slow clock": (SUSPENDS, command(), node(since=-YEAR), True),
    "suspend is ignored, fast clock": (
        SUSPENDS,
        replace(command(), node_before=node_marker(node(since=YEAR), "True")),
        node(since=YEAR),
        False,
    ),
}


@pytest.mark.parametrize(("spec", "last_command", "seen", "is_new"), NEW_BOOTS.values(), ids=NEW_BOOTS)
def test_only_a_new_boot_replaces_the_boot_and_discards_the_command(spec, last_command, seen, is_new):
    found = records(OLD_BOOT, last_command, node=seen, spec=spec)
    if is_new:
        assert (found.boot.since, found.boot.manual, found.command) == (NOW, True, PowerOffCommand())
    else:
        assert found == (OLD_BOOT, last_command)
    assert records(*found, node=seen, spec=spec, at=60) == found


@pytest.mark.parametrize(
    ("state", "since", "is_new"), [("Ready", -DAY, False), ("NoResponse", -5, False), ("Ready", -5, True)]
)
def test_any_return_of_a_probed_machine_is_a_new_boot(state, since, is_new):
    first = records(spec=PROBED, status={"probe": {"state": "Ready", "since": timestamp_at(-DAY)}}, at=-DAY)
    found = records(*first, spec=PROBED, status={"probe": {"state": state, "since": timestamp_at(since)}})
    assert found.boot.since == make.at(0 if is_new else -DAY)


CLAIMS = {
    "no claim": (OLD_BOOT, None, True),
    "pending claim": (OLD_BOOT, make.claim(phase="pending"), False),
    "booting claim": (OLD_BOOT, make.claim(phase="booting", committed=True), False),
    "failed claim": (OLD_BOOT, make.claim(phase="failed", committed=True), True),
    "released claim": (
        OLD_BOOT,
        make.claim(
            phase="ready", committed=True, deleting=True, annotations={names.ANNOTATION_END_REASON: "NodeDeleted"}
        ),
        True,
    ),
    "inside the boot window": (after_startup(10 - BOOT_WINDOW), None, False),
    "after the boot window": (after_startup(-10 - BOOT_WINDOW), None, True),
}


@pytest.mark.parametrize("clock_error", [0, YEAR, -YEAR], ids=["correct clock", "fast clock", "slow clock"])
@pytest.mark.parametrize(("boot", "claim", "is_manual"), CLAIMS.values(), ids=CLAIMS)
def test_boot_is_manual_without_a_live_claim_or_recent_startup(boot, claim, is_manual, clock_error):
    found = records(boot, claim=claim, node=node("new", since=clock_error)).boot
    assert (found.id, found.since, found.manual) == ("new", NOW, is_manual)


def test_only_the_first_boot_in_a_boot_window_is_the_result_of_the_startup():
    first = records(after_startup(-60), node=node("first"))
    assert records(*first, node=node("second", since=55), at=60).boot.manual


@pytest.mark.parametrize(
    ("was_woken", "has_owner", "is_manual"), [(False, True, True), (True, False, False), (True, True, False)]
)
def test_reboot_under_a_ready_claim_changes_nothing_unless_the_machine_was_woken(was_woken, has_owner, is_manual):
    boot = replace(after_startup(-60) if was_woken else OLD_BOOT, manual=True, has_owner=has_owner)
    claim = make.claim(phase="ready", committed=True, created=-3600, readyAt=timestamp_at(-3000))
    found = records(boot, claim=claim, node=node("new")).boot
    assert (found.id, found.since, found.manual) == ("new", OLD_BOOT.since if is_manual else NOW, is_manual)


@pytest.mark.parametrize("earlier", [Outcome.UNKNOWN, Outcome.SENT, Outcome.ALREADY_OFF])
def test_not_sent_never_replaces_an_earlier_outcome(earlier):
    found = command(earlier).after_job(Outcome.NOT_SENT, NOW, "refused")
    assert (found.outcome, found.at, found.may_take_effect) == (earlier, make.at(-30), True)


@pytest.mark.parametrize("outcome", Outcome)
def test_every_outcome_except_not_sent_may_take_effect(outcome):
    assert PowerOffCommand().after_job(outcome, NOW, "").may_take_effect is (outcome is not Outcome.NOT_SENT)


DELAYED_STOPS = {
    "manual boot": (OLD_BOOT, 0, True),
    "manual boot after the delay": (OLD_BOOT, DAY, False),
    "startup after the command": (after_startup(-20), 0, False),
    "startup before the command": (after_startup(-60), 0, True),
}


@pytest.mark.parametrize(("boot", "at", "is_kept"), DELAYED_STOPS.values(), ids=DELAYED_STOPS)
def test_delayed_stop_survives_a_new_boot_until_it_passes_or_a_startup_cancels_it(boot, at, is_kept):
    found = records(boot, command(Outcome.UNKNOWN, at=-30), node=node("new", since=at), spec=STOPS_LATE, at=at)
    assert (found.boot.id, found.command.may_take_effect) == ("new", is_kept)


@pytest.mark.parametrize("text", [None, "", "[]", '{"since":"soon"}'])
@pytest.mark.parametrize(
    ("claim", "is_manual"),
    [
        (None, True),
        (make.claim(phase="pending"), True),
        (make.claim(phase="booting", committed=True, powerRequestedAt=timestamp_at(-30)), False),
    ],
    ids=["no claim", "no startup", "startup"],
)
def test_lost_boot_is_manual_unless_the_claim_has_sent_a_startup(text, claim, is_manual):
    found = records(claim=claim, node=node(), annotations={} if text is None else {Boot.annotation: text}).boot
    assert (found.id, found.since, found.manual) == ("old", NOW, is_manual)


@pytest.mark.parametrize(("phase", "job"), [("pending", ""), ("failed", ""), ("booting", "startup")])
def test_claims_finalizer_replaces_a_lost_boot_only_once_the_claim_has_a_job(phase, job):
    claim = make.claim(phase=phase, committed=True, deleting=True, jobName=job)
    assert make.snapshot(claim).has_pending_shutdown == bool(job)


@pytest.mark.parametrize("text", [None, "", "[]", '{"outcome":"Maybe"}'])
def test_lost_command_is_unknown_once_a_shutdown_has_begun(text):
    annotations = {names.ANNOTATION_SHUTDOWN_SEQUENCE: "1"} | (
        {} if text is None else {PowerOffCommand.annotation: text}
    )
    assert records(OLD_BOOT, node=node(), annotations=annotations).command == PowerOffCommand(Outcome.UNKNOWN, NOW)


def test_slot_that_was_never_shut_down_has_no_command():
    assert not records(OLD_BOOT, node=node()).command.may_take_effect


def test_stored_times_in_the_future_are_kept_because_the_clock_may_be_behind():
    found = records(replace(OLD_BOOT, since=make.at(YEAR)), command(at=YEAR), node=node())
    assert (found.boot.since, found.command.at) == (make.at(YEAR), make.at(YEAR))


def test_owner_keeps_a_boot_although_the_claim_of_the_previous_boot_completes_after_it():
    boot = Boot(id="new", since=make.at(0), manual=True, has_owner=True)
    claim = make.claim(phase="completed", committed=True, deleting=True, finishedAt=timestamp_at(1))
    off = StoredRequests(off=Off(set_at=make.at(-60)))
    assert records(boot, off, claim=claim, node=node("new"), at=2).boot.is_reclaim_due
