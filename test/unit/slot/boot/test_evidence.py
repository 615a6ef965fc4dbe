"""When a Node or a probe shows a new boot. See docs/design/boots.md. Times are seconds relative to `NOW`."""

from dataclasses import replace

import pytest
from harness.builders import Builders, timestamp_at

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.slot.boot.evidence import Evidence, find_evidence, is_outdated, node_for_claim, node_marker
from homelab_autoscaler.slot.boot.record import Boot, DevicePower, Outcome, PowerOffCommand, Silence, State

make = Builders()
SAME, NEW, LIKELY = Evidence.SAME_BOOT, Evidence.NEW_BOOT, Evidence.LIKELY_RESUME
DAY = 86400
YEAR = 365 * DAY
SSH = {"host": "worker-01", "secretName": "ssh"}
WAKE = {"wakeOnLan": {"mac": "02:00:00:00:00:01"}}
POWERS_OFF = {"power": {"startup": WAKE, "shutdown": {"ssh": SSH}}}
SUSPENDS = {"power": {"startup": WAKE, "shutdown": {"ssh": {**SSH, "command": "systemctl suspend"}}}}
RESTARTS_KUBELET = {"power": {**SUSPENDS["power"], "sleep": "restart"}}
SCRIPT = {"startupPodSpec": {"image": "power"}, "shutdownPodSpec": {"image": "power"}}
PROBED = {**POWERS_OFF, "probe": {"tcpSocket": {"host": "nas", "port": 445}}}
UP = Boot(State.UP, id="old", since=make.at(-DAY))
SILENT = replace(UP, state=State.SILENT, silence=Silence.UNEXPLAINED)


def slot_with(spec, boot=UP, **status):
    node_name = {} if "probe" in spec else {"kubernetesNodeName": "node-worker-01"}
    metadata = {"name": "worker-01", "annotations": boot.to_annotation()}
    slot = Node.from_json({"metadata": metadata, "spec": spec | node_name, "status": status})
    assert not slot.spec.unsupported_reason
    return slot


def node(boot_id="old", since=-5, ready="True", uid="uid-node", message=""):
    """Return a Node whose Ready condition has changed at `since`, by the kubelet's clock."""
    condition = {"type": "Ready", "status": ready, "lastTransitionTime": timestamp_at(since), "message": message}
    condition["reason"] = "NodeStatusUnknown" if ready == "Unknown" else ""
    status = {"conditions": [condition], "nodeInfo": {"bootID": boot_id}}
    return CoreNode.from_json({"metadata": {"name": "node-worker-01", "uid": uid}, "status": status})


def after_command(outcome=Outcome.SENT, ready_since=-DAY, device=None, **fields):
    before = node_marker(node(since=ready_since), "True")
    command = PowerOffCommand(outcome, at=make.at(-30), node_before=before, **fields)
    return replace(UP, state=State.STOPPING, command=command, device=device)


CONFIRMED = after_command(last_heartbeat=timestamp_at(-40), is_stopping=True)
SHUTTING_DOWN = node(ready="False", message="node is shutting down")
CASES = {
    "never seen": (POWERS_OFF, Boot(), node(""), NEW),
    "new boot ID": (POWERS_OFF, UP, node("new"), NEW),
    "new boot ID after a command": (POWERS_OFF, after_command(), node("new"), NEW),
    "heartbeat returns": (POWERS_OFF, SILENT, node(), SAME),
    "heartbeat returns, device was on": (POWERS_OFF, replace(SILENT, device=DevicePower.ON), node(), SAME),
    "heartbeat returns, device was off": (POWERS_OFF, replace(SILENT, device=DevicePower.OFF), node(), NEW),
    "kubelet starts after a silence": (POWERS_OFF, SILENT, node(ready="False"), NEW),
    "kubelet is not ready without a silence": (POWERS_OFF, UP, node(ready="False"), SAME),
    "kubelet shuts down after a silence": (POWERS_OFF, SILENT, SHUTTING_DOWN, SAME),
    "heartbeat returns after a power-off command": (POWERS_OFF, after_command(), node(), SAME),
    "slow shutdown": (POWERS_OFF, after_command(), node(ready="False"), SAME),
    "return after a suspend": (SUSPENDS, after_command(), node(), LIKELY),
    "return after a suspend that restarts the kubelet": (RESTARTS_KUBELET, after_command(), node(), NEW),
    "return after a suspend, device was off": (SUSPENDS, after_command(device=DevicePower.OFF), node(), NEW),
    "return after a suspend Job that was lost": (SUSPENDS, after_command(Outcome.UNKNOWN), node(), SAME),
    "return without a suspend": (SUSPENDS, SILENT, node(), SAME),
    "kubelet starts after a suspend": (SUSPENDS, after_command(), node(ready="False"), NEW),
    "kubelet starts after a suspend Job that was lost": (
        SUSPENDS,
        after_command(Outcome.UNKNOWN),
        node(ready="False"),
        NEW,
    ),
    "kubelet shuts down after a suspend": (SUSPENDS, after_command(), SHUTTING_DOWN, SAME),
    "suspend is ignored": (SUSPENDS, after_command(), node(since=-DAY), SAME),
    "still suspended": (SUSPENDS, after_command(), node(ready="Unknown"), SAME),
    "return after a successful script": (SCRIPT, after_command(), node(), LIKELY),
    "return after a failed script": (SCRIPT, after_command(Outcome.UNKNOWN), node(), SAME),
    "return after a confirmed power-off": (POWERS_OFF, CONFIRMED, node(), NEW),
    "condition from before a confirmed power-off": (POWERS_OFF, CONFIRMED, node(since=-DAY), SAME),
    "condition from before the device was off": (
        SUSPENDS,
        after_command(device=DevicePower.OFF),
        node(since=-DAY),
        SAME,
    ),
    "Node replaced after a command": (POWERS_OFF, after_command(), node(uid="other"), NEW),
    "Node replaced without a command": (POWERS_OFF, UP, node(uid="other"), SAME),
    "return after a suspend, slow clock": (SUSPENDS, after_command(), node(since=-YEAR), LIKELY),
    "suspend is ignored, fast clock": (SUSPENDS, after_command(ready_since=YEAR), node(since=YEAR), SAME),
}


@pytest.mark.parametrize(("spec", "boot", "seen", "evidence"), CASES.values(), ids=CASES)
def test_new_boot_needs_a_new_boot_id_or_evidence_of_sleep(spec, boot, seen, evidence):
    assert find_evidence(slot_with(spec), seen, boot) is evidence


@pytest.mark.parametrize(("since", "evidence"), [(-DAY, SAME), (-5, NEW)])
def test_any_return_of_a_probed_machine_is_a_new_boot(since, evidence):
    slot = slot_with(PROBED, probe={"state": "Ready", "since": timestamp_at(since)})
    assert find_evidence(slot, None, replace(UP, id=timestamp_at(-DAY))) is evidence


@pytest.mark.parametrize(
    ("boot", "seen", "expected"),
    [
        (CONFIRMED, node(since=-DAY), True),
        (CONFIRMED, node("new"), False),
        (CONFIRMED, node(ready="Unknown"), False),
        (CONFIRMED, None, False),
        (after_command(), node(since=-DAY), False),
    ],
    ids=["old status", "new boot", "noticed", "no Node", "not confirmed"],
)
def test_node_status_is_outdated_until_kubernetes_notices_the_power_off(boot, seen, expected):
    assert is_outdated(slot_with(POWERS_OFF, boot), seen) is expected


@pytest.mark.parametrize(("phase", "ready"), [("pending", "Unknown"), ("booting", "Unknown"), ("ready", "True")])
def test_outdated_status_is_hidden_only_from_a_claim_that_is_starting_up(phase, ready):
    seen = node_for_claim(slot_with(POWERS_OFF, CONFIRMED), make.claim(phase=phase), node(since=-DAY))
    assert seen.condition("Ready").status == ready


@pytest.mark.parametrize("text", [None, "", "[]", '{"since":"soon"}', '{"command":{"outcome":"Maybe"}}'])
def test_command_of_a_lost_record_is_unknown_once_a_shutdown_has_begun(text):
    annotations = {names.ANNOTATION_SHUTDOWN_SEQUENCE: "1"} | ({} if text is None else {Boot.annotation: text})
    assert Boot.read(make.slot(metadata={"annotations": annotations})).command == PowerOffCommand(Outcome.UNKNOWN)


def test_slot_that_was_never_shut_down_has_no_command():
    assert not Boot.read(make.slot()).command.may_take_effect
