"""Renders the decision tables for slots and for schedules."""

from __future__ import annotations

import inspect
import re
from typing import TYPE_CHECKING

from homelab_autoscaler.phase import KUBERNETES_TAINTS, RULES, ClaimKind, MachineState, Operation, Rule
from homelab_autoscaler.schedule import table as schedule_table
from reference_pages import GENERATED_NOTE

if TYPE_CHECKING:
    from collections.abc import Iterator


_CLAIM_LABELS = {
    ClaimKind.NONE: "none",
    ClaimKind.PENDING: "`pending`",
    ClaimKind.BOOTING: "`booting`",
    ClaimKind.READY: "`ready`",
    ClaimKind.DELETING: "live, marked for deletion",
    ClaimKind.TERMINAL: "`failed` or `completed`",
}

DECISION_TABLE_TEXT = f"""{GENERATED_NOTE}
# The input law

A machine is wanted exactly when a live NodeClaim names its slot. While a NodeReclaim names the slot, nothing of ours
powers, boots or stops the machine.

Every pass over a slot reads four facts and looks up one row: whether the slot is *held*, the phase of the claim that
owns it, the observed *power* of the machine (on when its node's Ready condition is True), and whether the node is
*usable* (it exists and is not being deleted, is Ready, carries none of the pool's readiness taints and none of the four
taints by which Kubernetes itself keeps all pods away, and is not cordoned). The row says what the slot reports, in
which state the pass begins, and which operation fires. `homelab_autoscaler/phase/decision_table.py` holds the
table; this page is made from it.

Kubernetes' four, with any effect: {{taints}}. Its taints of memory, disk and process pressure are not among them.

{{table}}

¹ `shuttingdown` while a shutdown of the slot is in flight: its Job is unfinished, or ended less than two minutes ago
and the machine is still on (a node stays Ready for about 45 seconds after a true power-off). Then nothing fires.

² In these rows nobody wants the machine, and "off" has to be earned. A machine counts as *on* here although its node is
not Ready when its kubelet still renews its Lease, or when the owning claim left a *power debt*: the claim may have
switched the machine on, and no shutdown has proven since that it is off. The slot then reports `draining` and the
shutdown fires. A machine that served and fell silent by itself owes nothing, but a claim that is withdrawn while it is
silent has one shutdown tried, whatever comes of it: off, hung and cut off look alike. A claim is released only when off
is *confirmed*, which an observation alone is not.

## What the law does not say

- **Which claim owns the slot** when several are live: the newest unmarked one. The others fail as `Superseded`, and
  nothing fires until one is left.
- **Whether an operation may start now.** No operation starts beside an unfinished Job of another one; locks, attempts
  and pauses hold it up further. The law is asked again, with fresh reads, before each power command is released.
- **What a person sees between rows.** The report is an output. Nothing reads it to decide, and writing to it changes
  nothing: the next pass writes what it derives.

## What each row means

{{meaning}}
"""

SCHEDULE_TABLE_TEXT = f"""{GENERATED_NOTE}
# The schedule's table

Every pass over a ScheduledMachine gathers a few facts, and does what the first row says of which all facts hold. One
step is done in a pass, and each can be repeated; a manager that dies leaves nothing that the next one does not find.
What is reported is an output: writing a phase by hand changes nothing. Whatever the row, it is `Error` while a person
has to mend something. `homelab_autoscaler/schedule/table.py` holds the table; this page is made from it. When windows
are open is told in [Machines by the clock](schedules.md).

{{table}}

## The facts

{{facts}}

## What each row means

{{meaning}}
"""


def decision_table_markdown() -> str:
    """Return the slot decision table as Markdown."""
    lines = [
        "| # | Name | Owning claim | Power | Usable | Slot reports | State | Fires |",
        "|---|---|---|---|---|---|---|---|",
        *(f"| {' | '.join(_rule_cells(rule))} |" for rule in RULES),
    ]
    return "\n".join(lines)


def _rule_cells(rule: Rule) -> Iterator[str]:
    yield str(rule.number)
    yield f"`{rule.name}`"
    if rule.reclaimed:
        yield "any; the slot is *held*"
    else:
        yield ", ".join(_CLAIM_LABELS[kind] for kind in sorted(rule.claim_kinds))
    power = rule.power.value if rule.power else "any"
    yield f"{power}²" if rule.unrequested else power  # ¹ and ² refer to the footnotes in DECISION_TABLE_TEXT.
    yield {None: "any", True: "yes", False: "no"}[rule.usable]
    yield f"`{rule.slot_phase}`"
    if rule.state_when_off:
        yield f"`{rule.state}` when on, `{rule.state_when_off}` when off"
    else:
        yield f"`{rule.state}`" + ("¹" if rule.operation is Operation.SHUTDOWN_NODE else "")
    yield f"`{rule.operation}`" if rule.operation else "nothing"


def decision_table_page() -> str:
    """Return the page about the slot decision table."""
    assert {rule.state for rule in RULES} | {MachineState.SHUTTINGDOWN} == set(MachineState)
    meaning = "\n".join(f"{rule.number}. {rule.title} Runs: {rule.action}." for rule in RULES)
    # Rule numbers start at 0, and a Markdown list that starts at 0 keeps its numbering.
    return DECISION_TABLE_TEXT.format(
        table=decision_table_markdown(),
        meaning=meaning,
        taints=", ".join(f"`{key}`" for key in sorted(KUBERNETES_TAINTS)),
    )


def schedule_table_page() -> str:
    """Return the page about the schedule decision table."""
    inputs = {
        name: text
        for name, text in _documented_attributes(schedule_table.ScheduleInput).items()
        if name in _schedule_input_names()
    }
    for name in sorted(_schedule_input_names() - inputs.keys()):
        text = inspect.getdoc(getattr(schedule_table.ScheduleInput, name)) or ""
        inputs[name] = text[:1].lower() + text[1:]
    lines = ["| # | Facts | Done | Reports |", "|---|---|---|---|"]
    for rule in schedule_table.SCHEDULE_RULES:
        conditions = ", ".join(f"`{name}`" if expected else f"not `{name}`" for name, expected in rule.when.items())
        phases = " or ".join(f"`{phase}`" for phase in rule.phases)
        lines.append(f"| {rule.number} | {conditions} | {rule.effect} | {phases} |")
    return SCHEDULE_TABLE_TEXT.format(
        table="\n".join(lines),
        facts="\n".join(f"- `{name}`: {text}" for name, text in inputs.items()),
        meaning="\n".join(f"- **{rule.number}**: {rule.title}" for rule in schedule_table.SCHEDULE_RULES),
    )


def _schedule_input_names() -> set[str]:
    return {name for rule in schedule_table.SCHEDULE_RULES for name in rule.when}


def _documented_attributes(model: type) -> dict[str, str]:
    """Return the descriptions in the `Attributes:` section of a class docstring, by attribute name."""
    section = (inspect.getdoc(model) or "").partition("Attributes:\n")[2]
    # An entry is "name: text" indented by four spaces, with continuation lines indented by eight.
    matches = re.findall(r"^    (\w+): (.+(?:\n {8}.+)*)", section, re.MULTILINE)
    return {name: " ".join(text.split()) for name, text in matches}
