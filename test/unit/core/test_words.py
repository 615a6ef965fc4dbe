"""What is known of a machine's power, in words: off is said only of a machine that was switched off."""

import re
from pathlib import Path

import pytest

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.still_on import ON, still_on
from homelab_autoscaler.controllers import slot_checks
from homelab_autoscaler.facts.snapshot import Snapshot
from homelab_autoscaler.facts.why import slot_views
from homelab_autoscaler.lifecycle import words
from homelab_autoscaler.lifecycle.ledger import ShutdownLedger
from homelab_autoscaler.lifecycle.pulse import Pulse
from homelab_autoscaler.lifecycle.words import Known
from homelab_autoscaler.phase.law import LAW

ROOT = Path(__file__).resolve().parents[3]
ENDED = {"name": "c", "uid": "u", "phase": "completed", "reason": "NodeDeleted"}
GONE = {"name": "c", "uid": "u", "phase": "failed", "reason": "MachineGone"}
DOUBT = [{"type": "PowerUnknown", "status": "True"}]


def scope(make, ready=None, pulse=Pulse.UNKNOWN, *, claim=None, jobs=(), woken=None, last=None, doubt=False):
    """A slot whose node says so; None for no node, "" for one without a Ready condition."""
    node = None if ready is None else make.node(ready)
    if ready == "":
        node.status.conditions.clear()
    claims = []
    if claim:
        asked = {"powerRequestedAt": make.at(woken).isoformat()} if woken is not None else {}
        claims = [make.claim(phase=claim, committed=True, **asked)]
    status = {"lastClaim": last, "conditions": DOUBT if doubt else []}
    slot = Node.from_json({**make.slot().to_json(), "status": status})
    return make.scope(*claims, node=node, pulse=pulse, jobs=jobs, slot=slot)


@pytest.mark.parametrize(
    ("known", "facts"),
    [
        (Known.ON, {"ready": "True"}),
        (Known.ON, {"ready": "True", "last": ENDED}),
        (Known.NOT_READY, {"ready": "False"}),
        (Known.NOT_READY, {"ready": "False", "pulse": Pulse.ALIVE, "last": ENDED}),
        (Known.NOT_READY, {"ready": "False", "pulse": Pulse.MISSING}),
        (Known.NOT_READY, {"ready": "Unknown", "pulse": Pulse.ALIVE, "last": ENDED}),
        (Known.NOT_READY, {"ready": "", "pulse": Pulse.ALIVE}),
        (Known.SILENT, {"ready": "False", "pulse": Pulse.SILENT}),
        (Known.SILENT, {"ready": "Unknown", "pulse": Pulse.SILENT}),
        (Known.SILENT, {"ready": "Unknown", "pulse": Pulse.SILENT, "last": GONE}),
        (Known.SILENT, {"ready": "Unknown", "pulse": Pulse.SILENT, "last": ENDED, "doubt": True}),
        (Known.SILENT, {"ready": "Unknown", "pulse": Pulse.SILENT, "claim": "ready", "last": ENDED}),
        (Known.SILENT, {"ready": "", "pulse": Pulse.SILENT}),
        (Known.OFF, {"ready": "Unknown", "pulse": Pulse.SILENT, "last": ENDED}),
        (Known.OFF, {"last": ENDED, "pulse": Pulse.MISSING}),
        (Known.NO_NODE, {"pulse": Pulse.MISSING}),
        (Known.NO_NODE, {"pulse": Pulse.MISSING, "claim": "booting", "last": ENDED}),
        (Known.NO_NODE, {"pulse": Pulse.MISSING, "last": GONE}),
        (Known.UNKNOWN, {"ready": ""}),
        (Known.OFF, {"ready": "False", "pulse": Pulse.SILENT, "last": ENDED}),
        (Known.NO_NODE, {"last": {**ENDED, "reason": "Abandoned"}}),
        (Known.NO_NODE, {"claim": "failed", "last": ENDED}),
    ],
)
def test_each_state_of_node_and_kubelet_has_its_word(make, known, facts):
    assert words.known_of(scope(make, **facts)) is known


@pytest.mark.parametrize(("woken", "known"), [(-10, Known.OFF), (10, Known.SILENT)])
def test_a_shutdown_before_the_last_boot_proves_nothing_of_a_machine_that_kept_its_node(make, woken, known):
    jobs = [make.job("shutdown", "Complete", ended=0)]
    found = scope(make, "Unknown", Pulse.SILENT, claim="failed", jobs=jobs, woken=woken)
    assert words.known_of(found) is known


@pytest.mark.requirement("FIELD-52")
@pytest.mark.parametrize("ready", ["True", "False"])
@pytest.mark.parametrize("claim", [None, "booting", "ready", "failed"])
@pytest.mark.parametrize("pulse", [Pulse.UNKNOWN, Pulse.ALIVE, Pulse.MISSING])
def test_no_text_calls_a_machine_off_whose_kubelet_lives(make, ready, claim, pulse):
    found = scope(make, ready, pulse, claim=claim, last=ENDED)
    said = [f"{entry.reason} {entry.message}" for entry in slot_checks.observation(found)]
    said.append(words.of_scope(found))
    for text in said:
        assert not re.search(r"\b(off|gone|silent)\b", text, re.IGNORECASE), text
    slot = Node.from_json({**found.slot.to_json(), "status": {"phase": "off", "powerState": "off"}})
    seen = Snapshot(slots=(slot,), nodes=(found.node,), claims=found.claims)
    [view] = slot_views(seen)
    assert view.power in {Known.ON, Known.NOT_READY}
    assert [machine.power for machine in still_on(seen)] == [ON]


def test_a_machine_that_is_not_ready_is_described_in_its_kubelets_words_and_a_booting_one_in_short(make):
    node = make.node("False", "KubeletNotReady")
    said = {"message": "no network\x1b[31m"}
    node.status.conditions[0] = node.status.conditions[0].model_copy(update=said)
    ready = make.scope(make.claim(phase="ready", committed=True), node=node)
    boots = make.scope(make.claim(phase="booting", committed=True), node=node)
    assert words.of_scope(ready) == "on, not usable: KubeletNotReady: no network [31m"
    assert words.of_scope(boots) == "on, not usable: KubeletNotReady"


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
def test_a_message_is_said_anew_when_more_than_a_measure_changed(before, after, kept):
    assert words.steady(after, before) == (before if kept else after)


def test_the_page_of_words_has_every_word():
    page = (ROOT / "docs" / "power-words.md").read_text(encoding="utf-8")
    for known in Known:
        assert f"| {known.value} | `{words.REASONS[known]}` |" in page
    for reasons in ("Observed", "KubeletAlive"):
        text = (ROOT / "docs" / "reasons" / f"{reasons}.md").read_text(encoding="utf-8")
        assert all(f"`{reason}`" in text for reason in words.REASONS.values()), reasons


def test_no_row_of_the_law_calls_a_wanted_machine_off():
    for row in LAW:
        if not row.unwanted and not row.held:
            assert not re.search(r"\b(off|gone)\b", row.title), row.title


@pytest.mark.parametrize(
    ("facts", "alive", "text"),
    [
        (("True",), True, "node node-worker-01 is Ready"),
        (("False",), True, "on, not usable: KubeletReady"),
        (("", Pulse.ALIVE), False, "on, not usable: its kubelet renews its Lease, and the node has no Ready condition"),
        (("Unknown", Pulse.ALIVE), False, "on, not usable: its kubelet renews its Lease, and no status of it arrives"),
        (("Unknown",), False, "node node-worker-01 is silent (KubeletReady): its machine is off, hung or cut off"),
        (("", Pulse.SILENT), False, "node node-worker-01 is silent: its machine is off, hung or cut off"),
        (("",), False, "node node-worker-01 is not Ready; whether its kubelet lives is not known yet"),
        ((), False, "no node node-worker-01 is registered"),
    ],
)
def test_each_node_state_has_its_message(make, facts, alive, text):
    found = scope(make, *facts)
    assert (words.speaks(found.node), words.of_scope(found)) == (alive, text)


def test_kubelet_reason_and_message_are_truncated(make):
    node = make.node("False", "r" * 500)
    node.status.conditions[0] = node.status.conditions[0].model_copy(update={"message": "m" * 500})
    assert [len(part) for part in words.not_ready(node).split(": ")] == [128, 256]
    assert words.not_ready(make.node("False", "")) == "Ready is False"
    assert len(re.search(r"\((.*)\)", words.of_scope(make.scope(node=make.node("Unknown", "r" * 500))))[1]) == 128


def test_unconfirmed_shutdown_names_the_cause():
    assert words.unproven(ShutdownLedger()).startswith("every shutdown Job failed: ")
    assert words.unproven(ShutdownLedger(nobody=True, said="ssh")).startswith("its shutdown Job found nobody (ssh): ")


@pytest.mark.parametrize(("kind", "status"), [("PowerUnknown", "False"), ("Usable", "True")])
def test_other_conditions_do_not_put_a_completed_shutdown_in_doubt(make, kind, status):
    assert words.switched_off(make.slot(status={"lastClaim": ENDED, "conditions": [{"type": kind, "status": status}]}))
