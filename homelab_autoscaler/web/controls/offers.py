"""Decides whether each action is possible in its target's current state, and how it is presented.

The texts here say only what an action changes in the objects. What then happens to a machine comes from `Outlook`.
"""

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import NodeClaim, SlotPhase
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.pods import AffectedPods, pods_to_delete, pods_to_evict
from homelab_autoscaler.actions.schedules import describe_replaced
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.schedule_mode import allows_claims_outside_windows
from homelab_autoscaler.views.outlook import Forecast, Outlook
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.actions.base import Actor
    from homelab_autoscaler.views.machine import MachineObjects
    from homelab_autoscaler.views.operator import OperatorStatus
    from homelab_autoscaler.web.controls.targets import MachineTarget, PoolTarget, ScheduleTarget, Target

type Forecaster = Callable[[OperatorStatus], Forecast]


class MenuChoice(NamedTuple):
    """An entry of a menu.

    Attributes:
        label: The text of the entry. Empty uses the action's label.
        fields: The request that the entry sends immediately. None opens the action's form.
    """

    label: str = ""
    fields: dict[str, str] | None = None


class Offer(NamedTuple):
    """How an action is presented in its target's current state.

    Attributes:
        change: What the action changes, in sentences that are true even if no operator is running.
        forecast: Says what then happens. It can be slow, so only a form calls it.
        removes: Lists the pods that the action can remove. None if it removes none.
        label: Replaces the action's label. Empty keeps it.
        choices: Replaces the action's entries in the menu. Empty keeps them.
    """

    change: str
    forecast: Forecaster
    removes: Callable[[Actor], AffectedPods] | None = None
    label: str = ""
    choices: tuple[MenuChoice, ...] = ()


class NotOffered(NamedTuple):
    """Why an action is not possible in its target's current state.

    Attributes:
        text: The words that follow the target's name.
        is_expected: A user would look for the action, so the menu lists it with this reason.
    """

    text: str
    is_expected: bool = True


FORM: Final = (MenuChoice(),)
_UNTESTED: Final = "Remote power-on has not been tested. Once the machine is off, you may need its power button."
_EJECTION: Final = "A reclaim gives pods only one second to stop, even if they are protected from eviction."
_DELETING: Final = NotOffered("is being deleted")
_NOT_RECLAIMED: Final = NotOffered("is not reclaimed", is_expected=False)
_ALREADY_RECLAIMED: Final = NotOffered("is already reclaimed", is_expected=False)


def _ask(machine: MachineObjects, question: Callable[[Outlook], Forecast]) -> Forecaster:
    return lambda operator: question(Outlook.of(machine, operator))


def _if_running(target: Target, text: str = "", *, removes_pods: bool = False) -> Forecaster:
    """Return the forecaster of an action that no guard applies to, so that it needs only a running operator."""

    def forecast(operator: OperatorStatus) -> Forecast:
        obstacle = operator.obstacle(target.obj.name)
        return Forecast(obstacle or text, is_blocked=bool(obstacle), removes_pods=removes_pods)

    return forecast


def offer_on(machine: MachineTarget) -> Offer | NotOffered:
    """Offer the mode *on*."""
    objects, slot = machine.objects, machine.obj
    obstacles = (
        (not objects.has_read(NodeClaim), "has requests that cannot be read. Ask for permission to list NodeClaims"),
        (slot.deleting, _DELETING.text),
        (objects.reclaim is not None, "is reclaimed. Return it first"),
        (why_claim_rejected(slot, objects.group), "is in a power cut. Try again when its pool has resumed"),
        (machine.schedule and machine.schedule.state.kill_switch, "has a schedule whose spec.killSwitch is true"),
    )
    offer = Offer("When the time ends, its mode is Auto.", _ask(objects, Outlook.after_on))
    return next((NotOffered(text) for applies, text in obstacles if applies), offer)


def offer_wake(machine: MachineTarget) -> Offer | NotOffered:
    """Offer a single power-on."""
    if isinstance(obstacle := offer_on(machine), NotOffered):
        return obstacle
    if machine.stored.off:
        return NotOffered("is set to off. Set it to Auto or On first")
    if reason := modes.why_wake_refused(machine.obj, machine.at):
        return NotOffered(f"cannot be woken: {reason}")
    return Offer("Its mode does not change.", _ask(machine.objects, Outlook.after_wake))


def offer_off(machine: MachineTarget) -> Offer | NotOffered:
    """Offer the mode *off*."""
    slot = machine.obj
    if slot.deleting:
        return _DELETING
    sources = "a connection, a pod" if slot.spec.wake_on_connection else "a pod"
    is_left_alone = machine.objects.reclaim or (machine.claim is None and slot.status.phase is SlotPhase.OFF)
    return Offer(
        f"Nothing wakes the machine while it is set to off, not even {sources} or a schedule.",
        _ask(machine.objects, Outlook.after_off),
        None if is_left_alone else partial(pods_to_evict, target=slot),
    )


def offer_auto(machine: MachineTarget) -> Offer:
    """Offer the mode *auto*."""
    stored, change = machine.stored, "The mode Auto lets pods, schedules and users request the machine."
    return Offer(
        f"{change} {_UNTESTED}" if stored.untested else change,
        _ask(machine.objects, Outlook.after_auto),
        partial(pods_to_evict, target=machine.obj) if machine.would_auto_drain else None,
        choices=FORM if stored.adopted or stored.untested else (),
    )


def offer_reclaim(machine: MachineTarget) -> Offer | NotOffered:
    """Offer to hand the machine to its owner."""
    if machine.objects.reclaim is not None:
        return _ALREADY_RECLAIMED
    if machine.obj.deleting:
        return _DELETING
    forecast = _ask(machine.objects, Outlook.after_reclaim)
    if machine.obj.spec.probe:
        return Offer("", forecast)
    return Offer(_EJECTION, forecast, partial(pods_to_delete, target=machine.obj))


def offer_return(machine: MachineTarget) -> Offer | NotOffered:
    """Offer to end the reclaim."""
    reclaim = machine.objects.reclaim
    if reclaim is None or reclaim.deleting:
        return _NOT_RECLAIMED
    return Offer("", _ask(machine.objects, Outlook.after_return))


def offer_capi_reclaim(schedule: ScheduleTarget) -> Offer | NotOffered:
    """Offer to hand a Cluster API machine to its owner."""
    obj = schedule.obj
    if obj.spec.slot_ref is not None:
        return NotOffered(f"has a slot. Reclaim the machine {obj.spec.slot_ref.name} instead", is_expected=False)
    if is_capi_reclaimed(obj):
        return _ALREADY_RECLAIMED
    if obj.status.node_ref is None:
        return NotOffered("has no machine in the cluster")
    if obj.status.workload_cluster is not None:  # The web UI does not connect to other clusters for a user.
        return NotOffered(f"is in a workload cluster. Run `homelab-autoscaler reclaim sm/{obj.name}` instead")
    forecast = _if_running(schedule, "the machine leaves the cluster immediately", removes_pods=True)
    return Offer(_EJECTION, forecast, partial(pods_to_delete, target=obj))


def offer_capi_return(schedule: ScheduleTarget) -> Offer | NotOffered:
    """Offer to end the reclaim of a Cluster API machine."""
    if (slot := schedule.obj.spec.slot_ref) is not None:
        return NotOffered(f"has a slot. Return the machine {slot.name} instead", is_expected=False)
    if not is_capi_reclaimed(schedule.obj):
        return _NOT_RECLAIMED
    return Offer("", _if_running(schedule, "the machine follows its schedule again"))


def _override_obstacle(schedule: ScheduleTarget) -> NotOffered | None:
    state = schedule.state
    if not state.in_effect or schedule.obj.deleting:
        return NotOffered("is not in effect. Enable it, and turn off spec.killSwitch", is_expected=False)
    if state.calendar is None:
        return NotOffered(f"cannot be evaluated: {state.blocking_error or 'its schedule provider has not answered'}")
    return None


def _with_replaced(schedule: ScheduleTarget, change: str, *, opens: bool) -> str:
    replaced = describe_replaced(schedule.state.override, opens=opens, now=schedule.at, format_time=format_time)
    return f"{change} {sentence(replaced)}".rstrip()


def offer_extend(schedule: ScheduleTarget) -> Offer | NotOffered:
    """Offer to extend the open window, or to open one."""
    state = schedule.state
    if obstacle := _override_obstacle(schedule):
        return obstacle
    if state.in_window:
        if state.change is None and not schedule.obj.spec.schedule.is_reference:
            return NotOffered("has a window that never closes")
        return Offer(_with_replaced(schedule, "The open window closes later.", opens=True), _if_running(schedule))
    return Offer(
        _with_replaced(schedule, "An extra window opens now. The machine's mode does not change.", opens=True),
        _ask(schedule.machine, Outlook.after_window_opens) if schedule.machine else _if_running(schedule),
        label="Open the schedule",
        # Durations in the menu would look the same as those of the mode On. The form explains the difference.
        choices=FORM,
    )


def offer_skip(schedule: ScheduleTarget) -> Offer | NotOffered:
    """Offer to close the open window, or to skip the next one."""
    if obstacle := _override_obstacle(schedule):
        return obstacle
    if schedule.state.change is None or schedule.obj.spec.schedule.is_reference:
        return NotOffered("has no window with a known end", is_expected=False)
    if schedule.state.in_window:
        change = _with_replaced(schedule, "The open window closes now.", opens=False)
        return _offer_closing(schedule, "Skip this window", change)
    change = "The schedule does not request the machine in the next window."
    if allows_claims_outside_windows(schedule.obj, schedule.slot):
        change = "The machine stays on demand during the next window."
    return Offer(_with_replaced(schedule, change, opens=False), _if_running(schedule), label="Skip the next window")


def _offer_closing(schedule: ScheduleTarget, label: str, change: str) -> Offer:
    forecast = _if_running(schedule, "the machine will be drained and removed", removes_pods=True)
    if schedule.machine:
        forecast = _ask(schedule.machine, Outlook.after_window_closes)
    return Offer(change, forecast, partial(_scheduled_pods, schedule), label)


def _scheduled_pods(schedule: ScheduleTarget, actor: Actor) -> AffectedPods:
    if schedule.obj.status.workload_cluster is not None:
        return AffectedPods((), incomplete="the web UI does not list the pods of a workload cluster")
    return pods_to_evict(actor, schedule.slot or schedule.obj)


def offer_follow(schedule: ScheduleTarget) -> Offer | NotOffered:
    """Offer to undo an extension or a skip."""
    state = schedule.state
    if state.override is None or state.calendar is None:
        return NotOffered("is neither extended nor skipped", is_expected=False)
    label = "Undo the extension" if state.override.open else "Undo the skip"
    if schedule.is_open_only_by_override:
        return _offer_closing(schedule, label, "The window closes now.")
    return Offer("The schedule has its normal hours again.", _if_running(schedule), label=label)


def offer_freeze(pool: PoolTarget) -> Offer:
    """Offer to freeze the pool, or to change its freeze."""
    change = "No machine of the pool is drained or powered on or off until the freeze ends."
    return Offer(change, _if_running(pool), label="Change the freeze" if pool.is_frozen else "")


def offer_unfreeze(pool: PoolTarget) -> Offer | NotOffered:
    """Offer to end the freeze."""
    if not pool.is_frozen:
        return NotOffered("is not frozen", is_expected=False)
    return Offer("The freeze ends.", _if_running(pool, "pending power operations resume"))
