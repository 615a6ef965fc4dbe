"""Power status messages. A machine is called off only after a confirmed shutdown."""

import re
from functools import reduce

import pytest
from harness.builders import NOW

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.output.status_table import ON, powered_on_machines
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.lifecycle.status import observed_power
from homelab_autoscaler.lifecycle.status.display_status import describe_status
from homelab_autoscaler.lifecycle.status.observed_power import KnownPower
from homelab_autoscaler.phase.decision_table import RULES
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.slot.boot import Boot, events
from homelab_autoscaler.slot.boot.record import DevicePower, Outcome, Startup
from homelab_autoscaler.slot.boot.transitions import next_record
from homelab_autoscaler.views.snapshot import PoolSnapshot

COMPLETED_CLAIM = {"name": "c", "uid": "u", "phase": "completed", "reason": "NodeDeleted"}
BOOTS = events.NewBoot(NOW, "")
GOES_SILENT = events.GoesSilent(NOW, since=NOW)
SHUT_DOWN = (BOOTS, events.ShutdownEnds(NOW, Outcome.SENT), GOES_SILENT)
SHUTDOWN_FAILED = (BOOTS, events.ShutdownEnds(NOW, Outcome.UNKNOWN), GOES_SILENT)
VANISHED = (BOOTS, GOES_SILENT)
STARTED_AGAIN = (*SHUT_DOWN, events.StartupSent(NOW, Startup(NOW, NOW)))
REPORTED_ON = (*SHUT_DOWN, events.DeviceReports(NOW, DevicePower.ON))


def make_snapshot(
    make,
    ready=None,
    heartbeat=Heartbeat.UNKNOWN,
    *,
    claim=None,
    last_claim=None,
    history=(),
):
    """Return a snapshot whose Node has the given Ready status. None means no Node, "" means no Ready condition."""
    node = None if ready is None else make.node(ready)
    if ready == "":
        node.status.conditions.clear()
    claims = [make.claim(phase=claim, committed=True)] if claim else []
    boot = reduce(next_record, history, Boot())
    slot = make.slot(metadata={"annotations": boot.to_annotation()}, status={"lastClaim": last_claim})
    return make.snapshot(*claims, node=node, heartbeat=heartbeat, slot=slot)


@pytest.mark.parametrize(
    ("power", "scenario"),
    [
        (KnownPower.ON, {"ready": "True"}),
        (KnownPower.ON, {"ready": "True", "history": SHUT_DOWN}),
        (KnownPower.NOT_READY, {"ready": "False"}),
        (KnownPower.NOT_READY, {"ready": "False", "heartbeat": Heartbeat.ALIVE, "history": SHUT_DOWN}),
        (KnownPower.NOT_READY, {"ready": "False", "heartbeat": Heartbeat.NOT_FOUND}),
        (KnownPower.NOT_READY, {"ready": "Unknown", "heartbeat": Heartbeat.ALIVE, "history": SHUT_DOWN}),
        (KnownPower.NOT_READY, {"ready": "", "heartbeat": Heartbeat.ALIVE}),
        (KnownPower.NO_HEARTBEAT, {"ready": "False", "heartbeat": Heartbeat.STOPPED}),
        (KnownPower.NO_HEARTBEAT, {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED}),
        (KnownPower.NO_HEARTBEAT, {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED, "history": VANISHED}),
        (KnownPower.NO_HEARTBEAT, {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED, "history": SHUTDOWN_FAILED}),
        (KnownPower.NO_HEARTBEAT, {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED, "history": REPORTED_ON}),
        (KnownPower.NO_HEARTBEAT, {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED, "history": STARTED_AGAIN}),
        (
            KnownPower.NO_HEARTBEAT,
            {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED, "claim": "ready", "history": (*SHUT_DOWN, *VANISHED)},
        ),
        (KnownPower.NO_HEARTBEAT, {"ready": "", "heartbeat": Heartbeat.STOPPED}),
        (KnownPower.OFF, {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED, "history": SHUT_DOWN}),
        (KnownPower.OFF, {"ready": "Unknown", "heartbeat": Heartbeat.STOPPED, "claim": "failed", "history": SHUT_DOWN}),
        (KnownPower.OFF, {"ready": "False", "heartbeat": Heartbeat.STOPPED, "history": SHUT_DOWN}),
        (KnownPower.OFF, {"heartbeat": Heartbeat.NOT_FOUND, "history": SHUT_DOWN}),
        (KnownPower.NO_NODE, {"heartbeat": Heartbeat.NOT_FOUND}),
        (KnownPower.NO_NODE, {"heartbeat": Heartbeat.NOT_FOUND, "claim": "booting", "history": STARTED_AGAIN}),
        (KnownPower.NO_NODE, {"heartbeat": Heartbeat.NOT_FOUND, "history": VANISHED}),
        (KnownPower.NO_NODE, {"heartbeat": Heartbeat.NOT_FOUND, "last_claim": COMPLETED_CLAIM}),
        (KnownPower.NO_NODE, {"claim": "failed", "history": STARTED_AGAIN}),
        (KnownPower.UNKNOWN, {"ready": ""}),
    ],
)
def test_power_status_follows_node_heartbeat_and_boot_record(make, power, scenario):
    assert observed_power.power_from_snapshot(make_snapshot(make, **scenario)) is power


@pytest.mark.parametrize("ready", ["True", "False"])
@pytest.mark.parametrize("claim", [None, "booting", "ready", "failed"])
@pytest.mark.parametrize("heartbeat", [Heartbeat.UNKNOWN, Heartbeat.ALIVE, Heartbeat.NOT_FOUND])
def test_machine_with_running_kubelet_is_never_described_as_off(make, settings, ready, claim, heartbeat):
    found = make_snapshot(make, ready, heartbeat, claim=claim, last_claim=COMPLETED_CLAIM, history=SHUT_DOWN)
    messages = [f"{entry.reason} {entry.message}" for entry in conditions.node_conditions(found)]
    messages.append(observed_power.describe_power(found))
    for text in messages:
        assert not re.search(r"\b(off|gone|silent)\b", text, re.IGNORECASE), text
    slot = Node.from_json({**found.slot.to_json(), "status": {"phase": "off", "powerState": "off"}})
    pool = PoolSnapshot(slots=(slot,), nodes=(found.node,), claims=found.claims)
    assert describe_status(found, [], settings).status != "Off"
    assert [machine.power for machine in powered_on_machines(pool)] == [ON]


def test_not_ready_text_includes_kubelet_message_except_during_boot(make):
    node = make.node("False", "KubeletNotReady")
    messages = {"message": "no network\x1b[31m"}
    node.status.conditions[0] = node.status.conditions[0].model_copy(update=messages)
    ready = make.snapshot(make.claim(phase="ready", committed=True), node=node)
    booting = make.snapshot(make.claim(phase="booting", committed=True), node=node)
    assert observed_power.describe_power(ready) == "the machine is on, but not ready: KubeletNotReady: no network [31m"
    assert observed_power.describe_power(booting) == "the machine is on, but not ready: KubeletNotReady"


@pytest.mark.parametrize(
    ("before", "after", "kept"),
    [
        ("seen active 3m1s ago", "seen active 59.123s ago", True),
        ("seen active 3m1s ago", "seen active 1h0m3.5s ago", True),
        ("disk 93% full", "disk 94% full", True),
        ("no network", "no disk", False),
        ("", "no disk", False),
    ],
)
def test_message_is_kept_when_only_numbers_change(before, after, kept):
    assert observed_power.stable_message(after, before) == (before if kept else after)


def test_rule_titles_never_call_claimed_machine_off():
    for row in RULES:
        if not row.unrequested and not row.reclaimed:
            assert not re.search(r"\b(off|gone)\b", row.title), row.title


@pytest.mark.parametrize(
    ("scenario", "reports_status", "text"),
    [
        (("True",), True, "node node-worker-01 is Ready"),
        (("False",), True, "the machine is on, but not ready: KubeletReady"),
        (
            ("", Heartbeat.ALIVE),
            False,
            "the machine is on, but not ready: the kubelet renews its Lease, but the node has no Ready condition",
        ),
        (
            ("Unknown", Heartbeat.ALIVE),
            False,
            "the machine is on, but not ready: the kubelet renews its Lease, but does not update the node status",
        ),
        (
            ("Unknown",),
            False,
            "node node-worker-01 has no heartbeat (KubeletReady). The machine is off, hung or disconnected",
        ),
        (
            ("", Heartbeat.STOPPED),
            False,
            "node node-worker-01 has no heartbeat. The machine is off, hung or disconnected",
        ),
        (("",), False, "node node-worker-01 is not Ready, and it is not known yet whether the kubelet is running"),
        ((), False, "node node-worker-01 is not registered"),
    ],
)
def test_each_node_state_has_its_message(make, scenario, reports_status, text):
    found = make_snapshot(make, *scenario)
    assert observed_power.kubelet_reports_status(found.node) == reports_status
    assert observed_power.describe_power(found) == text


def test_kubelet_reason_and_message_are_truncated(make):
    node = make.node("False", "r" * 500)
    node.status.conditions[0] = node.status.conditions[0].model_copy(update={"message": "m" * 500})
    assert [len(part) for part in observed_power.describe_not_ready(node).split(": ")] == [128, 256]
    assert observed_power.describe_not_ready(make.node("False", "")) == "Ready is False"
    assert (
        len(
            re.search(r"\((.*)\)", observed_power.describe_power(make.snapshot(node=make.node("Unknown", "r" * 500))))[
                1
            ]
        )
        == 128
    )
