"""What makes a slot unfit for lifecycle operations, and what its conditions say about it.

The same rules stand in admission; here they hold when admission could not see (a webhook that was down, objects
applied in another order). Source: model section 3 ("No lifecycle operation for a slot …"), 13.17.
"""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.claim.attempts import exhausted, exhausted_until
from homelab_autoscaler.claim.deadlines import in_boot_window
from homelab_autoscaler.claim.job_identity import job_type
from homelab_autoscaler.lifecycle import mended, words
from homelab_autoscaler.lifecycle.scope import ended_at
from homelab_autoscaler.lifecycle.which_machine import WHAT_ENDS_IT
from homelab_autoscaler.phase import going
from homelab_autoscaler.phase.stretch import in_doubt
from homelab_autoscaler.pool_policy import never_ready

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.pod_policy import PodPolicy
    from homelab_autoscaler.settings import Settings

_NEVER_STORED: Final = datetime.min.replace(tzinfo=UTC)


def problem(scope: SlotScope, namesakes: Iterable[Node], policy: PodPolicy) -> Condition | None:
    """Why no lifecycle operation may run for the slot; None if all is well.

    Args:
        scope: the slot.
        namesakes: all slots that name the same Kubernetes node.
        policy: what pods of slots may name.
    """
    slot = scope.slot
    if not slot.group and not slot.marked:
        return condition(
            SlotCondition.UNKNOWN_GROUP,
            True,
            "NoGroupLabel",
            'label "infra.homecluster.dev/group" is not set: set it to the name of a Group in this namespace',
        )
    if scope.group is None:
        return condition(
            SlotCondition.UNKNOWN_GROUP,
            True,
            "GroupNotFound",
            f'label "infra.homecluster.dev/group" names "{slot.group}", and namespace "{slot.namespace}" has no such '
            "Group: create it, or correct the label",
        )
    return _invalid(scope, scope.group, namesakes, policy)


def _invalid(scope: SlotScope, group: Group, namesakes: Iterable[Node], policy: PodPolicy) -> Condition | None:
    slot = scope.slot
    if scope.too_new:
        fate = "counts as on" if slot.spec.too_new else "is left as it is"
        text = f"{scope.too_new}, so the machine {fate}: run the newer manager again, or change the field"
        return condition(SlotCondition.INVALID_SLOT, True, "NewerSchema", text)
    first = rightful(slot, namesakes)
    if first is not None:
        return condition(
            SlotCondition.INVALID_SLOT,
            True,
            "NodeNameTaken",
            f'spec.kubernetesNodeName: "{slot.spec.kubernetes_node_name}" belongs to slot '
            f"{first.namespace}/{first.name}, which is older: one slot per node, change one of the two",
        )
    if scope.foreign:
        text = (
            f"spec.kubernetesNodeName: {scope.foreign}: one slot per node, change one of the two. If that one is gone: "
            f"kubectl label node {scope.node_name} {names.LABEL_NAMESPACE}-"
        )
        return condition(SlotCondition.INVALID_SLOT, True, "NodeNameTaken", text)
    stays = next(never_ready(slot, group), None)
    if stays is not None:
        return condition(SlotCondition.INVALID_SLOT, True, "TaintStays", f"{stays[0]}: {stays[1]}")
    violation = next(policy.violations(slot), None)
    if violation is not None:
        return condition(SlotCondition.INVALID_SLOT, True, "PodNotAllowed", f"{violation[0]}: {violation[1]}")
    return None


def token_not_mounted(slot: Node, policy: PodPolicy) -> Condition | None:
    """That a script runs without the token of the account that its pod names; None if none of them does."""
    found = list(policy.tokens_not_mounted(slot))
    if not found:
        return None
    told = "; ".join(f"{path}: {text}" for path, text in found)
    return condition(SlotCondition.TOKEN_NOT_MOUNTED, True, "AccountNotNamed", told)


def rightful(slot: Node, namesakes: Iterable[Node]) -> Node | None:
    """The older slot that names the same Kubernetes node, to which its machine belongs; None if it is this one's."""
    older = [other for other in namesakes if other.uid != slot.uid and _seniority(other) < _seniority(slot)]
    return min(older, key=_seniority, default=None)


def _seniority(slot: Node) -> tuple[datetime, str]:
    return (slot.metadata.creation_timestamp or _NEVER_STORED, slot.uid)


def autoscaler_marker(scope: SlotScope) -> Condition:
    """Whether the autoscaler counts the machine: SM's marker condition."""
    owner = scope.owner
    if owner is not None and owner.wants_machine:
        return condition(SlotCondition.AUTOSCALER, True, "InTarget", f"claim {owner.name} counts in the target")
    if owner is not None and owner.live:
        return condition(SlotCondition.AUTOSCALER, False, "Deleting", f"claim {owner.name} is being reversed")
    return condition(SlotCondition.AUTOSCALER, False, "NotInTarget", "no live claim names the slot")


def exhaustion(scope: SlotScope, settings: Settings) -> Condition | None:
    """Whether the slot's boots failed so often in a row that it is not offered."""
    last = scope.slot.status.last_claim
    if last is None or not exhausted(last, scope.now, settings):
        return None
    until = exhausted_until(last, settings)
    when = f"offered again at {format_time(until)}, or " if until else ""
    return condition(
        SlotCondition.EXHAUSTED,
        True,
        "BootsFailed",
        f"{last.attempt} boots failed in a row, the last with {last.reason}: {when}claim it by hand to try at once",
    )


def standing(scope: SlotScope, settings: Settings, policy: PodPolicy) -> list[Condition]:
    """What every pass has to say of a slot, whatever it did."""
    said = [
        autoscaler_marker(scope),
        exhaustion(scope, settings),
        *owed(scope),
        mended.unheard(scope),
        kubelet_alive(scope),
        token_not_mounted(scope.slot, policy),
        power_known(scope),
    ]
    return [entry for entry in said if entry is not None]


def observation(scope: SlotScope) -> list[Condition]:
    """What the node says: Observed and Usable, in the words for what is known of a machine's power."""
    known, text = words.known_of(scope), words.of_scope(scope)
    observed = _said(scope, condition(SlotCondition.OBSERVED, scope.node is not None, words.REASONS[known], text))
    if scope.unusable is None:
        usable = condition(SlotCondition.USABLE, True, "NodeUsable", "")
    elif scope.node is not None and (leaving := going(scope.node)) is not None:
        usable = condition(SlotCondition.USABLE, False, "NodeBeingDeleted", leaving)
    elif known is words.Known.ON:
        usable = condition(SlotCondition.USABLE, False, "NodeUnusable", scope.unusable)
    elif known is words.Known.NOT_READY:
        usable = condition(SlotCondition.USABLE, False, "NodeUnusable", text)
    else:
        usable = condition(SlotCondition.USABLE, False, words.REASONS[known], text)
    return [observed, _said(scope, usable)]


def which_machine(scope: SlotScope) -> list[Condition]:
    """What there is to say of the machine that answers under the node's name; first of all that it is another one."""
    said = []
    if scope.which.wrong:
        text = f"{scope.which.wrong}. {WHAT_ENDS_IT}"
        said.append(condition(SlotCondition.WRONG_MACHINE, True, "OfAnotherSlot", text))
    if scope.which.shared:
        if scope.which.copied and scope.has_owner:
            text = (
                f"{scope.which.shared}: an agent that is told the wrong one's name would ask for that machine. Give "
                "each system an id of its own"
            )
            said.append(condition(SlotCondition.SHARED_MACHINE_ID, True, "AgentMayErr", text))
        else:
            text = f"{scope.which.shared}: it does not tell machines apart, and nothing goes by it"
            said.append(condition(SlotCondition.SHARED_MACHINE_ID, True, "SeenTwice", text))
    return said


def renamed(scope: SlotScope, slots_of: Callable[[str], Sequence[Node]]) -> Condition | None:
    """That the machine runs under a name which no slot has. It may be a clone, so nothing is switched for it."""
    name = scope.which.elsewhere
    if not name or slots_of(name):
        return None
    text = (
        f'spec.kubernetesNodeName is "{scope.slot.spec.kubernetes_node_name}", and the machine runs as node "{name}", '
        "which no slot names, so it may stay on: give the slot that name, or the machine its old one"
    )
    return condition(SlotCondition.NEEDS_HUMAN, True, "NodeRenamed", text)


def kubelet_alive(scope: SlotScope) -> Condition | None:
    """A machine that is not Ready while its kubelet lives: it is on. Not said of one that boots: that is on its way."""
    owner = scope.owner
    if owner is not None and in_boot_window(owner) and owner.wants_machine:
        return None
    if not scope.law_input().kubelet_alive:
        return None
    text = words.of_scope(scope)
    return _said(scope, condition(SlotCondition.KUBELET_ALIVE, True, words.REASONS[words.known_of(scope)], text))


def _said(scope: SlotScope, change: Condition) -> Condition:
    """The condition as it was said before, where it differs in a measure only."""
    before = next((entry for entry in scope.slot.status.conditions if entry.type == change.type), None)
    if before is None:
        return change
    return change.model_copy(update={"message": words.steady(change.message, before.message)})


def owed(scope: SlotScope) -> list[Condition]:
    """What the slot alone remembers: a debt whose claim is gone, and a shutdown Job that went without a word."""
    said = []
    debt, ledger = scope.slot_debt, scope.ledger
    if debt is not None:
        since = f" at {format_time(debt.since)}" if debt.since else ""
        claim = f"a claim ({debt.claim}) that does not speak for it any more" if debt.claim else "nobody known"
        text = (
            f"the machine was committed to {claim}{since}, and no shutdown has proven that it is off: nobody is "
            "offered it, and unless a claim wants it, it is switched off"
        )
        said.append(condition(SlotCondition.POWER_OWED, True, "ClaimGone" if debt.claim else "Unreadable", text))
    value = scope.law_input()
    unwanted = scope.owner is None or not scope.owner.wants_machine
    if ledger.lost and not ledger.open and unwanted and value.counts_as_on:
        text = f"how Job {ledger.job_name} ended is not known: another one is sent if the machine stays on"
        said.append(condition(SlotCondition.JOB_LOST, True, ledger.lost, text))
    return said


def abandoned(slot: Node) -> bool:
    """Whether its owner gave the slot's machine up: the annotation carries the slot's own uid."""
    return slot.metadata.annotations.get(names.ANNOTATION_ABANDON) == slot.uid


def power_known(scope: SlotScope) -> Condition | None:
    """What ends a doubt about power without the machine being seen on: a shutdown that worked, or its owner."""
    since = in_doubt(scope.slot)
    if since is None:
        return None
    if abandoned(scope.slot):
        return condition(SlotCondition.POWER_UNKNOWN, False, "Abandoned", "its owner gave up knowing")
    ends = [
        end
        for job in scope.jobs
        if job_type(job) == names.JOB_TYPE_SHUTDOWN and job.succeeded and (end := ended_at(job)) is not None
    ]
    if any(end >= since for end in ends):
        return condition(SlotCondition.POWER_UNKNOWN, False, "ShutdownSucceeded", "a shutdown Job succeeded since")
    return None
