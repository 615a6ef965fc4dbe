"""The table of actions, from which the menus, the forms, the JSON routes and the OpenAPI description are built."""

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import NodeClaim, SlotPhase
from homelab_autoscaler.actions import freezes, modes, reclaims, schedules
from homelab_autoscaler.actions.access import Action
from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.actions.pods import AffectedPods, pods_to_delete, pods_to_evict
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.slot.freeze import MAX_FREEZE_DURATION
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.schedule_mode import allows_claims_outside_windows
from homelab_autoscaler.views.power_off import describe_power_off, why_stays_on
from homelab_autoscaler.web.controls.bodies import ActionBody, ExtendBody, FreezeBody, ModeBody, ReclaimBody
from homelab_autoscaler.web.controls.targets import MachineTarget, PoolTarget, ScheduleTarget, Target

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.actions.base import Actor, Outcome
    from homelab_autoscaler.web.auth import User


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
        label: A short imperative, such as "Set to on".
        effect: What the action does, in sentences.
        removes: Lists the pods that the action removes. None if it removes none.
        choices: Replaces the action's entries in the menu. Empty keeps them.
    """

    label: str
    effect: str
    removes: Callable[[Actor], AffectedPods] | None = None
    choices: tuple[MenuChoice, ...] = ()


class NotOffered(NamedTuple):
    """Why an action is not possible in its target's current state. The text follows the target's name."""

    text: str


@dataclass(frozen=True)
class Control[S: Target, B: ActionBody]:
    """One action on one type of target.

    Attributes:
        summary: One sentence for the OpenAPI description.
        offer: Decides whether the action is possible now.
        run: Performs the action. Raises ActionError or ApiError.
        subcommand: The CLI command that the buttons replace on a machine's page.
    """

    action: Action
    target: type[S]
    summary: str
    body: type[B]
    offer: Callable[[S], Offer | NotOffered]
    run: Callable[[Actor, User, S, B], Outcome]
    choices: tuple[MenuChoice, ...] = (MenuChoice(),)
    subcommand: str = ""

    @property
    def path(self) -> str:
        """The route, below the prefix of the pages or of the API."""
        return f"/{self.target.collection}/{{namespace}}/{{name}}/{self.action}"


_RECLAIMED: Final = (
    "The machine leaves the cluster immediately and the operator does not power it on or off until it is returned. "
    "Its pods are deleted with a grace period of one second, ignoring PodDisruptionBudgets."
)
_RETURNED: Final = "The operator can power the machine on and off again."
_UNTESTED: Final = "Remote power-on has not been tested. Once the machine is off, you may need its power button."
_DELETING: Final = NotOffered("is being deleted")
_NOT_RECLAIMED: Final = NotOffered("is not reclaimed")
_ALREADY_RECLAIMED: Final = NotOffered("is already reclaimed")


def _offer_on(machine: MachineTarget) -> Offer | NotOffered:
    objects, slot = machine.objects, machine.obj
    obstacles = (
        (not objects.has_read(NodeClaim), "has requests that cannot be read. Ask for permission to list NodeClaims"),
        (slot.deleting, _DELETING.text),
        (objects.reclaim is not None, "is reclaimed. Return it first"),
        (why_claim_rejected(slot, objects.group), "is in a power cut. Try again when its pool has resumed"),
        (machine.schedule and machine.schedule.state.kill_switch, "has a schedule whose spec.killSwitch is true"),
    )
    offer = Offer("Set to on", "The machine is powered on and stays on. When the time ends, its mode is auto.")
    return next((NotOffered(text) for applies, text in obstacles if applies), offer)


def _offer_wake(machine: MachineTarget) -> Offer | NotOffered:
    if isinstance(obstacle := _offer_on(machine), NotOffered):
        return obstacle
    if reason := modes.why_wake_refused(machine.obj, machine.at):
        return NotOffered(f"cannot be woken: {reason}")
    return Offer("Wake", "The machine is powered on once, as with its power button. Its mode does not change.")


def _offer_off(machine: MachineTarget) -> Offer | NotOffered:
    slot = machine.obj
    sources = "a connection, a pod" if slot.spec.wake_on_connection else "a pod"
    effect = f"Nothing will wake the machine while it is set to off, not even {sources} or a schedule."
    if slot.deleting:
        return _DELETING
    if reason := why_stays_on(slot):
        return Offer("Set to off", f'For this machine, off only means "do not wake", because {reason}. {effect}')
    if machine.objects.reclaim or (machine.claim is None and slot.status.phase is SlotPhase.OFF):
        return Offer("Set to off", effect)
    return Offer("Set to off", f"The machine is {describe_power_off(slot)}. {effect}", partial(_evicted_pods, machine))


def _offer_auto(machine: MachineTarget) -> Offer:
    slot, stored = machine.obj, machine.stored
    effect = f"While nothing requests the machine, it is {describe_power_off(slot, by_user=False)}."
    return Offer(
        "Set to auto",
        f"{effect} {_UNTESTED}" if stored.untested else effect,
        partial(_evicted_pods, machine) if machine.would_auto_drain else None,
        choices=(MenuChoice(),) if stored.adopted or stored.untested else (),
    )


def _evicted_pods(machine: MachineTarget, actor: Actor) -> AffectedPods:
    return pods_to_evict(actor, machine.obj)


def _offer_reclaim(machine: MachineTarget) -> Offer | NotOffered:
    if machine.objects.reclaim is not None:
        return _ALREADY_RECLAIMED
    if machine.obj.deleting:
        return _DELETING
    if machine.obj.spec.probe:
        return Offer("Reclaim", "The operator does not power the machine on or off until it is returned.")
    return Offer("Reclaim", _RECLAIMED, lambda actor: pods_to_delete(actor, machine.obj))


def _offer_return(machine: MachineTarget) -> Offer | NotOffered:
    reclaim = machine.objects.reclaim
    return _NOT_RECLAIMED if reclaim is None or reclaim.deleting else Offer("Return", _RETURNED)


def _return(actor: Actor, user: User, machine: MachineTarget, _: ActionBody) -> Outcome:
    forbidden = [
        schedule for schedule in machine.objects.schedules if not user.may(Action.FOLLOW, schedule, machine.at)
    ]
    outcome = reclaims.return_machine(actor, machine.obj, keep_disabled=bool(forbidden))
    for schedule in forbidden:
        if ANNOTATION_RECLAIM_DISABLED in schedule.metadata.annotations:
            outcome.warn(f'schedule "{schedule.name}" stays disabled, because you may not change it')
    return outcome


def _offer_capi_reclaim(schedule: ScheduleTarget) -> Offer | NotOffered:
    obj = schedule.obj
    if obj.spec.slot_ref is not None:
        return NotOffered(f"has a slot. Reclaim the machine {obj.spec.slot_ref.name} instead")
    if is_capi_reclaimed(obj):
        return _ALREADY_RECLAIMED
    if obj.status.node_ref is None:
        return NotOffered("has no machine in the cluster")
    if obj.status.workload_cluster is not None:  # The web UI does not connect to other clusters for a user.
        return NotOffered(f"is in a workload cluster. Run `homelab-autoscaler reclaim sm/{obj.name}` instead")
    return Offer("Reclaim", _RECLAIMED, lambda actor: pods_to_delete(actor, obj))


def _offer_capi_return(schedule: ScheduleTarget) -> Offer | NotOffered:
    if (slot := schedule.obj.spec.slot_ref) is not None:
        return NotOffered(f"has a slot. Return the machine {slot.name} instead")
    return Offer("Return", _RETURNED) if is_capi_reclaimed(schedule.obj) else _NOT_RECLAIMED


def _scheduled_pods(schedule: ScheduleTarget) -> Callable[[Actor], AffectedPods]:
    if schedule.obj.status.workload_cluster is not None:
        return lambda _: AffectedPods((), incomplete="the web UI does not list the pods of a workload cluster")
    return lambda actor: pods_to_evict(actor, schedule.slot or schedule.obj)


def _override_obstacle(schedule: ScheduleTarget) -> NotOffered | None:
    state = schedule.state
    if not state.in_effect or schedule.obj.deleting:
        return NotOffered("is not in effect. Enable it, and turn off spec.killSwitch")
    if state.calendar is None:
        return NotOffered(f"cannot be evaluated: {state.blocking_error or 'its schedule provider has not answered'}")
    return None


def _offer_extend(schedule: ScheduleTarget) -> Offer | NotOffered:
    state = schedule.state
    if obstacle := _override_obstacle(schedule):
        return obstacle
    if not state.in_window:
        # Durations in the menu would look the same as those of the mode On. The form explains the difference.
        effect = "An extra window opens now, and the schedule applies as in its normal hours. The mode does not change."
        return Offer("Open the schedule", effect, choices=(MenuChoice(),))
    if state.change is None and not schedule.obj.spec.schedule.is_reference:
        return NotOffered("has a window that never closes")
    return Offer("Extend the schedule", "The open window closes later.")


def _offer_skip(schedule: ScheduleTarget) -> Offer | NotOffered:
    if obstacle := _override_obstacle(schedule):
        return obstacle
    if schedule.state.change is None or schedule.obj.spec.schedule.is_reference:
        return NotOffered("has no window with a known end")
    if schedule.state.in_window:
        return _offer_closing(schedule, "Skip this window", "The open window closes now.")
    if allows_claims_outside_windows(schedule.obj, schedule.slot):
        return Offer("Skip the next window", "The machine stays on demand during the next window.")
    return Offer("Skip the next window", "The schedule does not request the machine in the next window.")


def _offer_closing(schedule: ScheduleTarget, label: str, effect: str) -> Offer:
    who = "a pod or a user" if allows_claims_outside_windows(schedule.obj, schedule.slot) else "a user"
    unless = f" It stays on while {who} requests it." if schedule.obj.spec.slot_ref else ""
    power_off = describe_power_off(schedule.slot, by_user=False) if schedule.slot else "drained and powered off"
    return Offer(label, f"{effect} The machine is {power_off}.{unless}", _scheduled_pods(schedule))


def _offer_follow(schedule: ScheduleTarget) -> Offer | NotOffered:
    state = schedule.state
    if state.override is None or state.calendar is None:
        return NotOffered("is neither extended nor skipped")
    label = "Undo the extension" if state.override.open else "Undo the skip"
    if schedule.is_open_only_by_override:
        return _offer_closing(schedule, label, "The window closes now.")
    return Offer(label, "The machine follows its schedule again.")


def _offer_freeze(pool: PoolTarget) -> Offer:
    effect = "No machine of the pool is drained or powered on or off until the freeze ends."
    return Offer("Change the freeze" if pool.is_frozen else "Freeze", effect)


def _freeze(actor: Actor, _: User, pool: PoolTarget, body: FreezeBody) -> Outcome:
    until = body.end(actor.clock.now(), MAX_FREEZE_DURATION)
    if until is None:
        raise InvalidInputError("until", 'a freeze needs an end. Set `until`, or set `for` to a duration such as "2h".')
    return freezes.freeze(actor, pool.obj, until, body.reason)


def _offer_unfreeze(pool: PoolTarget) -> Offer | NotOffered:
    return Offer("Unfreeze", "Pending power operations resume.") if pool.is_frozen else NotOffered("is not frozen")


_IMMEDIATELY: Final = (MenuChoice(fields={}),)

CONTROLS: Final[tuple[Control[Any, Any], ...]] = (
    Control(
        Action.ON,
        MachineTarget,
        "Keep a machine on. This replaces its earlier mode.",
        ModeBody,
        _offer_on,
        lambda actor, _, machine, body: modes.set_on(
            actor, machine.obj, body.end(actor.clock.now(), modes.MAX_DURATION)
        ),
        (
            MenuChoice("1 hour", {"for": "1h"}),
            MenuChoice("4 hours", {"for": "4h"}),
            MenuChoice("Until a time"),
            MenuChoice("No end", {}),
        ),
        subcommand="on",
    ),
    Control(
        Action.OFF,
        MachineTarget,
        "Power a machine off, and let nothing wake it. This replaces its earlier mode.",
        ModeBody,
        _offer_off,
        lambda actor, _, machine, body: modes.set_off(
            actor, machine.obj, body.end(actor.clock.now(), modes.MAX_DURATION)
        ),
        subcommand="off",
    ),
    Control(
        Action.AUTO,
        MachineTarget,
        "Let a machine follow its requests. This also ends an adoption and the wait for a first power test.",
        ActionBody,
        _offer_auto,
        lambda actor, _, machine, __: modes.set_auto(actor, machine.obj),
        _IMMEDIATELY,
        subcommand="auto",
    ),
    Control(
        Action.WAKE,
        MachineTarget,
        "Power a machine on once, as with its power button. This does not change its mode.",
        ActionBody,
        _offer_wake,
        lambda actor, _, machine, __: modes.wake(actor, machine.obj),
        _IMMEDIATELY,
        subcommand="wake",
    ),
    Control(
        Action.RECLAIM,
        MachineTarget,
        "Take a machine out of the cluster immediately, without powering it on or off.",
        ReclaimBody,
        _offer_reclaim,
        lambda actor, _, machine, body: reclaims.reclaim(actor, machine.obj, body.reason),
        subcommand="reclaim",
    ),
    Control(
        Action.RETURN,
        MachineTarget,
        "Return a reclaimed machine to its pool.",
        ActionBody,
        _offer_return,
        _return,
        _IMMEDIATELY,
        subcommand="return",
    ),
    Control(
        Action.EXTEND,
        ScheduleTarget,
        "Extend the open window of a schedule, or open one now.",
        ExtendBody,
        _offer_extend,
        lambda actor, _, schedule, body: schedules.extend(
            actor, schedule.obj, schedules.parse_extension("for", body.duration)
        ),
        (MenuChoice("+1h", {"for": "1h"}), MenuChoice("+4h", {"for": "4h"})),
    ),
    Control(
        Action.SKIP,
        ScheduleTarget,
        "Close the open window of a schedule now, or skip the next one.",
        ActionBody,
        _offer_skip,
        lambda actor, _, schedule, __: schedules.skip(actor, schedule.obj),
    ),
    Control(
        Action.FOLLOW,
        ScheduleTarget,
        "Undo an extension or a skip.",
        ActionBody,
        _offer_follow,
        lambda actor, _, schedule, __: schedules.follow(actor, schedule.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.RECLAIM,
        ScheduleTarget,
        "Take a Cluster API machine out of the cluster immediately.",
        ReclaimBody,
        _offer_capi_reclaim,
        lambda actor, _, schedule, body: reclaims.reclaim(actor, schedule.obj, body.reason),
    ),
    Control(
        Action.RETURN,
        ScheduleTarget,
        "Return a reclaimed Cluster API machine.",
        ActionBody,
        _offer_capi_return,
        lambda actor, _, schedule, __: reclaims.return_machine(actor, schedule.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.UNFREEZE,
        PoolTarget,
        "End the freeze of a pool.",
        ActionBody,
        _offer_unfreeze,
        lambda actor, _, pool, __: freezes.unfreeze(actor, pool.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.FREEZE,
        PoolTarget,
        "Freeze a pool, so that no machine is drained or powered on or off.",
        FreezeBody,
        _offer_freeze,
        _freeze,
    ),
)
"""In the order of the menus."""
