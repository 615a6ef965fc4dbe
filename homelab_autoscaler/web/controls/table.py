"""The table of actions, from which the menus, the forms, the JSON routes and the OpenAPI description are built."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, TypeVar

from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import DisplayStatus, NodeClaim
from homelab_autoscaler.actions import claims, freezes, reclaims, schedules
from homelab_autoscaler.actions.access import Action
from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.actions.pods import AffectedPods, pods_to_delete, pods_to_evict
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.slot.freeze import MAX_FREEZE_DURATION
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.views.power_off import describe_power_off, power_off_caveat, why_stays_on
from homelab_autoscaler.web.controls.bodies import (
    ActionBody,
    ClaimBody,
    ExtendBody,
    FreezeBody,
    KeepOffBody,
    ReclaimBody,
)
from homelab_autoscaler.web.controls.targets import MachineTarget, PoolTarget, ScheduleTarget, Target

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.actions.base import Actor, Outcome
    from homelab_autoscaler.web.auth import User

S = TypeVar("S", bound=Target)
B = TypeVar("B", bound=ActionBody)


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
        label: A short imperative, such as "Power on".
        effect: What the action does, in sentences.
        removes: Lists the pods that the action removes. None if it removes none.
        is_primary: The menu is highlighted and has this label.
        choices: Replaces the action's entries in the menu. Empty keeps them.
    """

    label: str
    effect: str
    removes: Callable[[Actor], AffectedPods] | None = None
    is_primary: bool = False
    choices: tuple[MenuChoice, ...] = ()


class NotOffered(NamedTuple):
    """Why an action is not possible in its target's current state. The text follows the target's name."""

    text: str


@dataclass(frozen=True)
class Control(Generic[S, B]):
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

    def is_permitted(self, user: User, target: S) -> bool:
        """Return whether RBAC allows the user this action."""
        replaces_off = self.action is Action.CLAIM and isinstance(target, MachineTarget) and target.keep_off
        return user.may(self.action, target.obj) and (not replaces_off or user.may(Action.UNDO_KEEP_OFF, target.obj))


_RECLAIMED: Final = (
    "The machine leaves the cluster immediately and the operator does not power it on or off until it is returned. "
    "Its pods are deleted with a grace period of one second, ignoring PodDisruptionBudgets."
)
_RELEASED: Final = "The user's request, or the machine's adoption, ends."
_RETURNED: Final = "The machine can be claimed again."
_NOT_RECLAIMED: Final = NotOffered("is not reclaimed")
_ALREADY_RECLAIMED: Final = NotOffered("is already reclaimed")


def _describe_shutdown(slot: Node | None, *, by_user: bool = True) -> str:
    if slot and (slot.spec.probe or why_stays_on(slot)):
        return f"The machine is {describe_power_off(slot, by_user=by_user)}."
    caveat = power_off_caveat(slot) if slot else ""
    return f"The machine is drained, which respects PodDisruptionBudgets, and then powered off{caveat}."


def _claim_obstacle(machine: MachineTarget) -> str:
    objects, slot = machine.objects, machine.obj
    obstacles = (
        (not objects.has_read(NodeClaim), "has claims that cannot be read. Ask for permission to list NodeClaims"),
        (slot.deleting, "is being deleted"),
        (objects.reclaim is not None, "is reclaimed. Return it first"),
        (slot.status.display_status is DisplayStatus.UNMANAGED, "is not managed. Correct its slot first"),
        (why_claim_rejected(slot, objects.group), "is in a power cut. Try again when its pool has resumed"),
        (machine.schedule and machine.schedule.state.kill_switch, "has a schedule whose spec.killSwitch is true"),
    )
    return next((text for applies, text in obstacles if applies), "")


def _offer_claim(machine: MachineTarget) -> Offer | NotOffered:
    if obstacle := _claim_obstacle(machine):
        return NotOffered(obstacle)
    is_off = machine.obj.status.display_status in {None, DisplayStatus.OFF, DisplayStatus.UNKNOWN}
    afterwards = describe_power_off(machine.obj, by_user=False)
    effect = f"The machine stays on until this request ends. If no other request counts then, it is {afterwards}."
    if setting := machine.keep_off or machine.stored.on:
        effect += f" It is no longer {setting.describe()}."
    return Offer("Power on" if is_off else "Keep on", effect, is_primary=is_off)


def _claim(actor: Actor, _: User, machine: MachineTarget, body: ClaimBody) -> Outcome:
    return claims.claim(actor, machine.obj, body.end(actor.clock.now(), claims.MAX_CLAIM_DURATION))


def _offer_release(machine: MachineTarget) -> Offer | NotOffered:
    slot = machine.obj
    if machine.keep_off or not machine.stored.is_releasable:  # A release would also end the keep-off.
        return NotOffered("has no request that a user can release")
    if others := ", ".join(machine.other_requesters):
        return Offer("Release", f"{_RELEASED} The machine stays on for {others}.")
    if machine.claim is None or why_stays_on(slot, by_user=False):
        return Offer("Release", _RELEASED)
    effect = f"{_describe_shutdown(slot, by_user=False)} It stays on while another request counts."
    return Offer("Power off (release)", effect, lambda actor: pods_to_evict(actor, slot))


def _offer_keep_off(machine: MachineTarget) -> Offer | NotOffered:
    if machine.obj.deleting:
        return NotOffered("is being deleted")
    label = "Change the keep-off" if machine.keep_off else "Keep off"
    effect = "No pod, schedule or other source can power the machine on until the keep-off ends."
    if why_stays_on(machine.obj):
        return Offer(label if machine.keep_off else "Do not wake", effect)
    if machine.obj.spec.probe and machine.obj.status.display_status is DisplayStatus.KEPT_ON and not machine.keep_off:
        label = "Power off (keep off)"  # There is no claim to release.
    elif machine.claim is None and activity.reported_wait(machine.obj) is None:
        return Offer(label, effect)
    return Offer(label, f"{_describe_shutdown(machine.obj)} {effect}", lambda actor: pods_to_evict(actor, machine.obj))


def _keep_off(actor: Actor, _: User, machine: MachineTarget, body: KeepOffBody) -> Outcome:
    return claims.keep_off(actor, machine.obj, body.end(actor.clock.now(), claims.MAX_CLAIM_DURATION))


def _offer_undo_keep_off(machine: MachineTarget) -> Offer | NotOffered:
    effect = "Pods, schedules and other sources can power the machine on again."
    return Offer("Undo the keep-off", effect) if machine.keep_off else NotOffered("is not kept off")


def _offer_reclaim(machine: MachineTarget) -> Offer | NotOffered:
    if machine.objects.reclaim is not None:
        return _ALREADY_RECLAIMED
    if machine.obj.deleting:
        return NotOffered("is being deleted")
    if machine.obj.spec.probe:
        return Offer("Reclaim", "The operator does not power the machine on or off until it is returned.")
    return Offer("Reclaim", _RECLAIMED, lambda actor: pods_to_delete(actor, machine.obj))


def _offer_return(machine: MachineTarget) -> Offer | NotOffered:
    reclaim = machine.objects.reclaim
    return _NOT_RECLAIMED if reclaim is None or reclaim.deleting else Offer("Return", _RETURNED)


def _return(actor: Actor, user: User, machine: MachineTarget, _: ActionBody) -> Outcome:
    forbidden = [schedule for schedule in machine.objects.schedules if not user.may(Action.FOLLOW, schedule)]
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
        # Durations in the menu would look the same as those of "Power on". The form explains the difference.
        effect = (
            'An extra window opens now, and the schedule applies as in its normal hours. Unlike "Power on", this does '
            "not claim the machine in your name."
        )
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
    if schedule.obj.spec.allows_claims_outside_windows:
        return Offer("Skip the next window", "The machine stays on demand during the next window.")
    return Offer("Skip the next window", "The schedule does not request the machine in the next window.")


def _offer_closing(schedule: ScheduleTarget, label: str, effect: str) -> Offer:
    who = "a pod or a user" if schedule.obj.spec.allows_claims_outside_windows else "a user"
    unless = f" It stays on while {who} requests it." if schedule.obj.spec.slot_ref else ""
    return Offer(
        label, f"{effect} {_describe_shutdown(schedule.slot, by_user=False)}{unless}", _scheduled_pods(schedule)
    )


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

KEEP_OFF: Final = Control(
    Action.KEEP_OFF,
    MachineTarget,
    "Power a machine off, and let nothing power it on again.",
    KeepOffBody,
    _offer_keep_off,
    _keep_off,
    subcommand="keep-off",
)

CONTROLS: Final[tuple[Control[Any, Any], ...]] = (
    Control(
        Action.CLAIM,
        MachineTarget,
        "Keep a machine on. This replaces an earlier request of a user, and a keep-off.",
        ClaimBody,
        _offer_claim,
        _claim,
        (
            MenuChoice("1h", {"for": "1h"}),
            MenuChoice("4h", {"for": "4h"}),
            MenuChoice("Until a time"),
            MenuChoice("Until released", {}),
        ),
        subcommand="claim",
    ),
    Control(
        Action.RELEASE,
        MachineTarget,
        "End a user's request or an adoption. The machine is powered off unless another request counts.",
        ActionBody,
        _offer_release,
        lambda actor, _, machine, __: claims.release(actor, machine.obj),
        subcommand="unclaim",
    ),
    KEEP_OFF,
    Control(
        Action.UNDO_KEEP_OFF,
        MachineTarget,
        "End the keep-off of a machine.",
        ActionBody,
        _offer_undo_keep_off,
        lambda actor, _, machine, __: claims.undo_keep_off(actor, machine.obj),
        _IMMEDIATELY,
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
