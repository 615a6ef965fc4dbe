"""Renders the decision table for slots."""

from typing import TYPE_CHECKING

from homelab_autoscaler.phase import KUBERNETES_TAINTS, RULES, ClaimKind, MachineState, Operation, Rule
from reference_pages import GENERATED_NOTE

if TYPE_CHECKING:
    from collections.abc import Iterator


_CLAIM_LABELS = {
    ClaimKind.NONE: "none",
    ClaimKind.PENDING: "`pending`",
    ClaimKind.BOOTING: "`booting`",
    ClaimKind.READY: "`ready`",
    ClaimKind.DELETING: "active, being deleted",
    ClaimKind.TERMINAL: "`failed` or `completed`",
}

DECISION_TABLE_TEXT = f"""{GENERATED_NOTE}
# Decision rules

Each reconcile of a slot selects exactly one rule. No rule reads the reported status, so a stale or edited
status cannot cause a power operation.
The rules are defined in `homelab_autoscaler/phase/decision_table.py`.

## Rules

{{table}}

*Power* is on if the node's `Ready` condition is `True`. A node is not *usable* if it is cordoned, is being deleted, has
one of the pool's readiness taints, or has one of these Kubernetes taints:

{{taints}}

¹ The state is `shuttingdown`, and no operation starts, while a shutdown is in progress. This includes two minutes after
its Job ends, because a node stays Ready for about 45 seconds after it loses power.

² No claim requests the machine in these rules. The machine also counts as on if its kubelet still renews its Lease,
during a shutdown, and while its boot is awaited. A [silent machine](boots.md#silent-machines) counts as off, unless a
forced shutdown is due for it.

## What each rule does

{{meaning}}

## What the rules do not decide

- **Which claim owns the slot.** If several claims are active, the newest one that is not being deleted owns it. The
  others fail as `Superseded`, and no operation starts until only one is left.
- **Whether an operation may start now.** [Guards](power-off.md) can delay or forbid it. The operator also
  evaluates the rules again on uncached objects before it sends a power command.
"""


def decision_table_markdown() -> str:
    """Return the slot decision table as Markdown."""
    lines = [
        "| # | Name | Owning claim | Power | Usable | Slot phase | State | Operation |",
        "|---|---|---|---|---|---|---|---|",
        *(f"| {' | '.join(_rule_cells(rule))} |" for rule in RULES),
    ]
    return "\n".join(lines)


def _rule_cells(rule: Rule) -> Iterator[str]:
    yield str(rule.number)
    yield f"`{rule.name}`"
    if rule.reclaimed:
        yield "any; the machine is reclaimed"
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
    yield f"`{rule.operation}`" if rule.operation else "none"


def decision_table_page() -> str:
    """Return the page about the slot decision table."""
    assert {rule.state for rule in RULES} | {MachineState.SHUTTINGDOWN} == set(MachineState)
    meaning = "\n".join(f"- `{rule.name}`: {rule.action}." for rule in RULES)
    return DECISION_TABLE_TEXT.format(
        table=decision_table_markdown(),
        meaning=meaning,
        taints="\n".join(f"- `{key}`" for key in sorted(KUBERNETES_TAINTS)),
    )
