"""The conditions and events that report a pool's UPS on its Group."""

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from homelab_api.conditions import new_condition
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import GroupCondition, UpsState
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.ups import events
from homelab_autoscaler.ups.reading import ReadFailure
from homelab_autoscaler.ups.state import resumes_at, sheds_at

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group, Ups, UpsStatus
    from homelab_autoscaler.slot.freeze import ActiveFreeze
    from homelab_autoscaler.ups.reading import Reading

CONDITION_TYPES: Final = (GroupCondition.POWER_CUT, GroupCondition.UPS_UNREACHABLE, GroupCondition.UPS_BLOCKED)
_WARNINGS: Final[dict[str, str]] = {
    GroupCondition.UPS_UNREACHABLE: events.UNREACHABLE,
    GroupCondition.UPS_BLOCKED: events.BLOCKED,
}


class Event(NamedTuple):
    """An event to record on the Group."""

    type: Literal["Normal", "Warning"]
    reason: str
    message: str


def ups_conditions(group: Group, result: Reading | ReadFailure, freeze: ActiveFreeze | None) -> list[Condition]:
    """Return the conditions of a Group whose `status.ups` already follows from `result`."""
    spec, status, cut = group.spec.ups, group.status.ups, find_power_cut(group)
    assert spec is not None
    assert status is not None
    message = f"{cut.message}. {_outlook(spec, status, result)}" if cut else ""
    conditions = [new_condition(GroupCondition.POWER_CUT, cut is not None, status.state, message)]
    if isinstance(result, ReadFailure):
        effect = "The pool works as if it had no UPS"
        if cut is not None:
            effect = f"If mains power is back, run `homelab-autoscaler ups resume {group.name}`"
        message = f"{result.message.rstrip('.')}. {effect}"
        conditions.append(new_condition(GroupCondition.UPS_UNREACHABLE, True, result.reason, message))
    else:
        conditions.append(new_condition(GroupCondition.UPS_UNREACHABLE, False, "Reachable"))
    if freeze is not None and status.state in {UpsState.ON_BATTERY, UpsState.SHEDDING}:
        message = freeze.describe("Its machines are not shut down, and will lose power when the battery is empty")
        conditions.append(new_condition(GroupCondition.UPS_BLOCKED, True, freeze.cause, message))
    else:
        conditions.append(new_condition(GroupCondition.UPS_BLOCKED, False, "NotBlocked"))
    return conditions


def _outlook(spec: Ups, status: UpsStatus, result: Reading | ReadFailure) -> str:
    if (at := sheds_at(spec, status)) is not None:
        charge = f", or when the charge is below {spec.shed_below_charge}%" if spec.shed_below_charge else ""
        return f"The shutdown begins at {format_time(at)}{charge}"
    if isinstance(result, ReadFailure):
        return "The pool does not resume while the UPS cannot be read"
    if (at := resumes_at(spec, status)) is None:
        if result.forced_shutdown:
            return "The UPS reports a forced shutdown (FSD). If mains power is back, restart upsd to clear it"
        return "The UPS is on battery"
    waits = [f"at {format_time(at)} at the earliest"]
    if spec.resume_above_charge and result.charge is not None:
        waits.append(f"once the charge is at least {spec.resume_above_charge}%")
    if result.low_battery and status.low_while_charged_since is None:
        waits.append("once the battery is no longer low")
    return f"It resumes {', '.join(waits)}"


def ups_events(before: Group, after: Group) -> Iterator[Event]:
    """Yield an event for each change between two versions of a Group's status."""
    old, new = _state(before), _state(after)
    was_true = {entry.type for entry in before.status.conditions if entry.status == "True"}
    true = {entry.type: entry.message for entry in after.status.conditions if entry.status == "True"}
    for condition_type, reason in _WARNINGS.items():
        if condition_type in true and condition_type not in was_true:
            yield Event("Warning", reason, true[condition_type])
    if old is new:
        return
    message = true.get(GroupCondition.POWER_CUT, f"machines of pool {after.name} can be powered on again")
    if new is UpsState.ON_BATTERY:
        yield Event("Warning", events.ON_BATTERY, message)
    elif new is UpsState.SHEDDING:
        yield Event("Warning", events.SHEDDING, message)
    elif new is UpsState.RECOVERING or (old, new) == (UpsState.ON_BATTERY, UpsState.MAINS):
        yield Event("Normal", events.POWER_RESTORED, f"mains power is back: {message}")
    elif old not in {UpsState.UNKNOWN, UpsState.MAINS}:
        yield Event("Normal", events.RESUMED, message)


def _state(group: Group) -> UpsState:
    return group.status.ups.state if group.status.ups else UpsState.UNKNOWN
