"""The table of actions, from which the menus, the forms, the JSON routes and the OpenAPI description are built."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_autoscaler.actions import freezes, modes, reclaims, schedules
from homelab_autoscaler.actions.access import Action
from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.slot.freeze import MAX_FREEZE_DURATION
from homelab_autoscaler.web.controls import offers
from homelab_autoscaler.web.controls.bodies import ActionBody, ExtendBody, FreezeBody, ModeBody, ReclaimBody
from homelab_autoscaler.web.controls.offers import MenuChoice, NotOffered, Offer
from homelab_autoscaler.web.controls.targets import MachineTarget, PoolTarget, ScheduleTarget, Target

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.actions.base import Actor, Outcome
    from homelab_autoscaler.web.auth import User


@dataclass(frozen=True)
class Control[S: Target, B: ActionBody]:
    """One action on one type of target.

    Attributes:
        label: A short imperative, such as "Set to on".
        summary: One sentence for the OpenAPI description.
        offer: Decides whether the action is possible now.
        run: Performs the action. Raises ActionError or ApiError.
    """

    action: Action
    target: type[S]
    label: str
    summary: str
    body: type[B]
    offer: Callable[[S], Offer | NotOffered]
    run: Callable[[Actor, User, S, B], Outcome]
    choices: tuple[MenuChoice, ...] = offers.FORM

    @property
    def path(self) -> str:
        """The route, below the prefix of the pages or of the API."""
        return f"/{self.target.collection}/{{namespace}}/{{name}}/{self.action}"


def _return(actor: Actor, user: User, machine: MachineTarget, _: ActionBody) -> Outcome:
    forbidden = [
        schedule for schedule in machine.objects.schedules if not user.may(Action.FOLLOW, schedule, machine.at)
    ]
    outcome = reclaims.return_machine(actor, machine.obj, keep_disabled=bool(forbidden))
    for schedule in forbidden:
        if ANNOTATION_RECLAIM_DISABLED in schedule.metadata.annotations:
            outcome.warn(f'schedule "{schedule.name}" stays disabled, because you may not change it')
    return outcome


def _freeze(actor: Actor, _: User, pool: PoolTarget, body: FreezeBody) -> Outcome:
    until = body.end(actor.clock.now(), MAX_FREEZE_DURATION)
    if until is None:
        raise InvalidInputError("until", 'a freeze needs an end. Set `until`, or set `for` to a duration such as "2h".')
    return freezes.freeze(actor, pool.obj, until, body.reason)


_IMMEDIATELY: Final = (MenuChoice(fields={}),)

CONTROLS: Final[tuple[Control[Any, Any], ...]] = (
    Control(
        Action.ON,
        MachineTarget,
        "Set to on",
        "Keep a machine on. This replaces its earlier mode.",
        ModeBody,
        offers.offer_on,
        lambda actor, _, machine, body: modes.set_on(
            actor, machine.obj, body.end(actor.clock.now(), modes.MAX_DURATION)
        ),
        (
            MenuChoice("1 hour", {"for": "1h"}),
            MenuChoice("4 hours", {"for": "4h"}),
            MenuChoice("Other duration"),
            MenuChoice("No end", {}),
        ),
    ),
    Control(
        Action.OFF,
        MachineTarget,
        "Set to off",
        "Power a machine off, and let nothing wake it. This replaces its earlier mode.",
        ModeBody,
        offers.offer_off,
        lambda actor, _, machine, body: modes.set_off(
            actor, machine.obj, body.end(actor.clock.now(), modes.MAX_DURATION)
        ),
    ),
    Control(
        Action.AUTO,
        MachineTarget,
        "Set to auto",
        "Let a machine follow its requests. This also ends an adoption and the wait for a first power test.",
        ActionBody,
        offers.offer_auto,
        lambda actor, _, machine, __: modes.set_auto(actor, machine.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.WAKE,
        MachineTarget,
        "Wake",
        "Power a machine on once, as with its power button. This does not change its mode.",
        ActionBody,
        offers.offer_wake,
        lambda actor, _, machine, __: modes.wake(actor, machine.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.RECLAIM,
        MachineTarget,
        "Reclaim",
        "Take a machine out of the cluster immediately, without powering it on or off.",
        ReclaimBody,
        offers.offer_reclaim,
        lambda actor, _, machine, body: reclaims.reclaim(actor, machine.obj, body.reason),
    ),
    Control(
        Action.RETURN,
        MachineTarget,
        "Return",
        "Return a reclaimed machine to its pool.",
        ActionBody,
        offers.offer_return,
        _return,
        _IMMEDIATELY,
    ),
    Control(
        Action.EXTEND,
        ScheduleTarget,
        "Extend the schedule",
        "Extend the open window of a schedule, or open one now.",
        ExtendBody,
        offers.offer_extend,
        lambda actor, _, schedule, body: schedules.extend(
            actor, schedule.obj, schedules.parse_extension("for", body.duration)
        ),
        (MenuChoice("+1h", {"for": "1h"}), MenuChoice("+4h", {"for": "4h"}), MenuChoice("Other duration")),
    ),
    Control(
        Action.SKIP,
        ScheduleTarget,
        "Skip a window",
        "Close the open window of a schedule now, or skip the next one.",
        ActionBody,
        offers.offer_skip,
        lambda actor, _, schedule, __: schedules.skip(actor, schedule.obj),
    ),
    Control(
        Action.FOLLOW,
        ScheduleTarget,
        "Follow the schedule",
        "Undo an extension or a skip.",
        ActionBody,
        offers.offer_follow,
        lambda actor, _, schedule, __: schedules.follow(actor, schedule.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.RECLAIM,
        ScheduleTarget,
        "Reclaim",
        "Take a Cluster API machine out of the cluster immediately.",
        ReclaimBody,
        offers.offer_capi_reclaim,
        lambda actor, _, schedule, body: reclaims.reclaim(actor, schedule.obj, body.reason),
    ),
    Control(
        Action.RETURN,
        ScheduleTarget,
        "Return",
        "Return a reclaimed Cluster API machine.",
        ActionBody,
        offers.offer_capi_return,
        lambda actor, _, schedule, __: reclaims.return_machine(actor, schedule.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.UNFREEZE,
        PoolTarget,
        "Unfreeze",
        "End the freeze of a pool.",
        ActionBody,
        offers.offer_unfreeze,
        lambda actor, _, pool, __: freezes.unfreeze(actor, pool.obj),
        _IMMEDIATELY,
    ),
    Control(
        Action.FREEZE,
        PoolTarget,
        "Freeze",
        "Freeze a pool, so that no machine is drained or powered on or off.",
        FreezeBody,
        offers.offer_freeze,
        _freeze,
    ),
)
"""In the order of the menus."""
