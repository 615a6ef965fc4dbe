"""The parts of a machine's explanation that follow from its pool's wake on demand, UPS and maintenance settings."""

import re
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.demand.usage import STAYS_ON_FOR_POD
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.views.demand import backoff_ends, idle_report
from homelab_autoscaler.views.models import Action, Deadline
from homelab_autoscaler.views.outlook import Outlook
from homelab_autoscaler.views.text import sentence
from homelab_autoscaler.views.ups import ups_report

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.views.models import MaintenanceReport

_POOL_CONDITIONS: Final = frozenset(
    {
        GroupCondition.WAKE_ON_DEMAND_READY,
        GroupCondition.POWER_CUT,
        GroupCondition.UPS_BLOCKED,
        GroupCondition.UPS_UNREACHABLE,
        GroupCondition.INVALID_MAINTENANCE,
    }
)
_PROGRAM: Final = re.compile(r" is running ([\w.+-]+)(?=;|$)")
"""Matches the activity check's reason `USER is running PROGRAM`."""


def pool_conditions(group: Group | None) -> list[Condition]:
    """Return the pool's notices and problems that affect each of its machines."""
    conditions = GroupCondition.abnormal(group.status.conditions if group else ())
    return [entry for entry in conditions if entry.type in _POOL_CONDITIONS]


def pool_outlook(snapshot: SlotSnapshot, maintenance: MaintenanceReport | None) -> Iterator[str]:
    """Yield further sentences about what happens next."""
    idle = idle_report(snapshot.owning_claim, snapshot.group)
    if idle and idle.kept_on_by and activity.reported_wait(snapshot.slot) is None:
        yield sentence(idle.kept_on_by)
    if maintenance is not None and maintenance.due:
        waits = f", but waits because {maintenance.blocked_by}" if maintenance.blocked_by else ""
        yield sentence(f"a maintenance wake is due{waits}")


def actions_against_use(snapshot: SlotSnapshot) -> Iterator[Action]:
    """Yield what to do if a pod or a program that looks like normal work keeps the machine on forever."""
    slot, claim = snapshot.slot, snapshot.owning_claim
    if claim and any(STAYS_ON_FOR_POD in entry.message for entry in claim.status.conditions):
        fix = "run that pod on a node that stays on, or select it in wakeOnDemand.ignorePods of the Group to evict it"
        if slot.spec.probe:
            fix = "scale that pod's workload to zero while it is unused"
        yield Action(f"If a pod that keeps the machine on never ends, {fix}", None)
    wait = activity.reported_wait(slot)
    for program in dict.fromkeys(_PROGRAM.findall(wait.message) if wait and wait.reason == activity.IN_USE else ()):
        line = f"the line `ignore-program {program}` to activity.conf on the machine"
        yield Action(f"If {program} always runs and may be interrupted, add {line}", None)


def pool_deadlines(snapshot: SlotSnapshot, maintenance: MaintenanceReport | None) -> Iterator[Deadline]:
    """Yield the times of shedding or resuming, the idle release, backoffs and the next maintenance wake."""
    if (ups := ups_report(snapshot.group)) and ups.next_change and not snapshot.is_reclaimed:
        yield ups.next_change
    if (idle := idle_report(snapshot.owning_claim, snapshot.group)) and idle.release_at:
        outcome = Outlook(snapshot).describe_later_power_off()
        yield Deadline(idle.release_at, f"Its idle timeout ends. It is then {outcome}.")
    for namespace, until in backoff_ends(snapshot.slot, snapshot.now).items():
        yield Deadline(until, f"The backoff ends for pods of namespace {namespace} that woke it and did not run.")
    if maintenance is not None and maintenance.next_at:
        blocked = f" It could not begin now, because {maintenance.blocked_by}." if maintenance.blocked_by else ""
        yield Deadline(maintenance.next_at, f"Its next maintenance wake is due.{blocked}")
