"""The decision table of a ScheduledMachine. It maps the current state to an action and a phase.

The first matching rule applies. The controller and the documentation generator both use this table. `status.phase` is
not an input, so editing it has no effect.

The phases come from the finos/5-spot project, with additional transitions so that no phase is a dead end. See
docs/design/schedules.md.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from homelab_api.fivespot.v1beta1 import MachinePhase


class ScheduleAction(StrEnum):
    """The action that a reconcile takes. The rules in `SCHEDULE_RULES` describe each one."""

    RECLAIM = "reclaim"
    REMOVE_FOR_DELETION = "remove_for_deletion"
    REMOVE_FOR_KILL_SWITCH = "remove_for_kill_switch"
    REPORT_INVALID = "report_invalid"
    IDLE = "idle"
    REMOVE_AFTER_GRACE_PERIOD = "remove_after_grace_period"
    STAY_RECLAIMED = "stay_reclaimed"
    CREATE = "create"
    WAIT = "wait"
    CONTINUE_REMOVAL = "continue_removal"
    MAINTAIN = "maintain"


@dataclass(frozen=True, slots=True, kw_only=True)
class ScheduleInput:
    """The inputs of the decision table. The rules refer to these attributes by name.

    Attributes:
        reclaim_requested: A Cluster API machine has an unfinished reclaim request.
        deleting: The ScheduledMachine is being deleted.
        kill_switch: `spec.killSwitch` is true.
        unreadable: The schedule cannot be parsed, so it is unknown whether a window is open.
        enabled: Both `spec.enabled` and `spec.schedule.enabled` are true.
        in_window: A window is open, taking exceptions and overrides into account. Also true for a running machine whose
            schedule provider has never answered.
        on_demand: An open window only allows others to claim the machine.
        reclaimed: The owner has reclaimed the machine.
        returning: The owner has just returned the machine.
        exists: The slot has an active claim, or a Cluster API object of the machine exists. Outside a window, a claim
            with another request that counts there is left out.
        terminating: That claim or machine is being removed.
    """

    reclaim_requested: bool = False
    deleting: bool = False
    kill_switch: bool = False
    unreadable: bool = False
    enabled: bool = True
    in_window: bool = False
    on_demand: bool = False
    reclaimed: bool = False
    returning: bool = False
    exists: bool = False
    terminating: bool = False

    @property
    def open(self) -> bool:
        """The schedule is valid, enabled, in a window and not being deleted, and the kill switch is off."""
        return self.enabled and self.in_window and not (self.unreadable or self.kill_switch or self.deleting)

    @property
    def due(self) -> bool:
        """The schedule should request the machine: it is `open`, not on demand and not reclaimed."""
        return self.open and not self.on_demand and (not self.reclaimed or self.returning)


@dataclass(frozen=True, slots=True)
class ScheduleRule:
    """A rule of the decision table.

    Attributes:
        number: The rule's number, which identifies it in tests.
        when: The required values of `ScheduleInput` attributes, by name.
        action: What the reconcile does.
        phases: The phases that can be reported. The first is the default.
    """

    number: str
    when: dict[str, bool]
    action: ScheduleAction
    phases: tuple[MachinePhase, ...]

    def matches(self, inputs: ScheduleInput) -> bool:
        """Return whether the inputs have all the values in `when`."""
        return all(getattr(inputs, name) is expected for name, expected in self.when.items())


SCHEDULE_RULES: Final[tuple[ScheduleRule, ...]] = (
    # The machine's owner has requested a reclaim.
    ScheduleRule(
        "1",
        {"reclaim_requested": True},
        ScheduleAction.RECLAIM,
        (MachinePhase.EMERGENCY_REMOVE,),
    ),
    # The ScheduledMachine is being deleted.
    ScheduleRule(
        "2",
        {"deleting": True},
        ScheduleAction.REMOVE_FOR_DELETION,
        (MachinePhase.SHUTTING_DOWN,),
    ),
    # The kill switch is on.
    ScheduleRule(
        "3",
        {"kill_switch": True},
        ScheduleAction.REMOVE_FOR_KILL_SWITCH,
        (MachinePhase.TERMINATED,),
    ),
    # The schedule is invalid.
    ScheduleRule(
        "4",
        {"unreadable": True, "enabled": True},
        ScheduleAction.REPORT_INVALID,
        (MachinePhase.ERROR,),
    ),
    # No window is open, and the machine is not in the cluster or is on demand.
    ScheduleRule(
        "5",
        {"open": False, "exists": False},
        ScheduleAction.IDLE,
        (MachinePhase.INACTIVE, MachinePhase.DISABLED),
    ),
    # The window has closed or the schedule was disabled, and the machine is still in the cluster.
    ScheduleRule(
        "6",
        {"open": False, "exists": True, "terminating": False},
        ScheduleAction.REMOVE_AFTER_GRACE_PERIOD,
        (MachinePhase.SHUTTING_DOWN,),
    ),
    # The machine is reclaimed.
    ScheduleRule(
        "6a",
        {"reclaimed": True, "returning": False},
        ScheduleAction.STAY_RECLAIMED,
        (MachinePhase.EMERGENCY_REMOVE, MachinePhase.DISABLED, MachinePhase.INACTIVE),
    ),
    # A window is open, and the machine has not been requested yet.
    ScheduleRule(
        "7",
        {"due": True, "exists": False},
        ScheduleAction.CREATE,
        (MachinePhase.PENDING, MachinePhase.ERROR),
    ),
    # A window is open, but the schedule does not request the machine.
    ScheduleRule(
        "7a",
        {"open": True, "exists": False},
        ScheduleAction.WAIT,
        (MachinePhase.INACTIVE,),
    ),
    # The machine is being removed.
    ScheduleRule(
        "8",
        {"terminating": True},
        ScheduleAction.CONTINUE_REMOVAL,
        (MachinePhase.SHUTTING_DOWN,),
    ),
    # A window is open, and the machine has been requested by the schedule or by another source.
    ScheduleRule(
        "9",
        {"open": True, "exists": True},
        ScheduleAction.MAINTAIN,
        (MachinePhase.ACTIVE,),
    ),
)
"""The rules in order of priority. Every combination of inputs matches at least one."""


def match_schedule_rule(inputs: ScheduleInput) -> ScheduleRule:
    """Return the first rule that matches the inputs."""
    return next(rule for rule in SCHEDULE_RULES if rule.matches(inputs))
