"""Builds the menu of a machine, a schedule or a pool: the actions that a user can use, and the reasons for the rest."""

from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import quote, urlencode

from homelab_autoscaler.actions.access import Action, required_roles
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.operator import OperatorStatus
from homelab_autoscaler.web.controls.offers import NotOffered, Offer
from homelab_autoscaler.web.controls.table import CONTROLS, Control
from homelab_autoscaler.web.controls.targets import MachineTarget, PoolTarget, ScheduleTarget, Target
from homelab_autoscaler.web.urls import DASHBOARD

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.views.models import Action as Suggestion
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_autoscaler.web.auth import User

_MODES: Final = frozenset({Action.ON, Action.OFF, Action.AUTO})


class Entry(NamedTuple):
    """A button that posts to `url` if `is_immediate`, and otherwise a link to the form at `url`."""

    label: str
    url: str
    is_immediate: bool


class Section(NamedTuple):
    """The entries of one action. If the user cannot use the action now, there are none, and `reason` says why."""

    action: Action
    title: str
    entries: tuple[Entry, ...] = ()
    reason: str = ""


class Menu(NamedTuple):
    """The actions on a target. `name` is that of the target."""

    name: str
    sections: tuple[Section, ...]

    @property
    def modes(self) -> list[Section]:
        """The sections of a machine's three-way control."""
        return [section for section in self.sections if section.action in _MODES]

    @property
    def others(self) -> list[Section]:
        """The sections that are not modes."""
        return [section for section in self.sections if section.action not in _MODES]

    def find(self, action: str) -> Section | None:
        """Return the section of an action, or None."""
        return next((section for section in self.sections if section.action == action), None)

    def not_covered(self, suggestions: Iterable[Suggestion]) -> list[Suggestion]:
        """Return the suggestions of an explanation for which the menu has no entry."""
        covered = {section.action for section in self.sections if section.entries}
        return [suggestion for suggestion in suggestions if suggestion.subcommand not in covered]


def build_menu(user: User, target: Target, operator: OperatorStatus, back: str = "") -> Menu | None:
    """Return the target's menu, or None if it would be empty. A machine's menu includes its schedule's actions.

    Args:
        user: The user who sees the menu. Without sign-in, there is no menu.
        target: What the actions apply to.
        operator: If the API server does not answer, no action is offered, and no permission check waits for it.
        back: The machine whose page to return to after an action. Empty returns to the overview.
    """
    if not user.name:
        return None
    targets: list[Target] = [target]
    if isinstance(target, MachineTarget) and target.schedule:
        targets.append(target.schedule)
    offers = (
        (one, control, control.offer(one)) for one in targets for control in CONTROLS if isinstance(one, control.target)
    )
    sections = []
    for one, control, offer in offers:
        if isinstance(offer, NotOffered):
            reason = f"{one.noun.capitalize()} {one.obj.name} {offer.text}."
            sections += [Section(control.action, control.label, reason=reason)] if offer.is_expected else []
        elif operator is not OperatorStatus.NO_ANSWER and user.may(control.action, one.obj, one.at):
            sections.append(_section(one, control, offer, back))
        else:
            reason = describe_denial(control.action, one, operator)
            sections.append(Section(control.action, offer.label or control.label, reason=reason))
    return Menu(target.obj.name, tuple(sections)) if sections else None


def describe_denial(action: Action, target: Target, operator: OperatorStatus) -> str:
    """Return why a user may not use an action, and what helps."""
    if operator is OperatorStatus.NO_ANSWER:
        return "The cluster does not answer. Try again later."
    roles = required_roles(action, target.obj, target.at)
    if not roles:
        return "Your roles do not allow this. Ask an administrator."
    is_kept_off = isinstance(target, MachineTarget) and target.stored.off and action in {Action.ON, Action.AUTO}
    subject = "While the machine is set to Off, this" if is_kept_off else "This"
    return f"{subject} needs the role {' and the role '.join(roles)}. Ask an administrator."


def overview_menus(
    user: User, snapshot: PoolSnapshot, states: ScheduleStateCache, operator: OperatorStatus
) -> dict[tuple[type, str, str], Menu | None]:
    """Return the menus of the overview by (target type, namespace, name)."""
    if not user.name:
        return {}
    at = snapshot.at
    targets: list[Target] = [PoolTarget(group, at) for group in snapshot.groups]
    targets += [MachineTarget.of(objects, states) for objects in group_by_slot(snapshot)]
    # The actions of the other schedules are in the menus of their machines.
    targets += [
        ScheduleTarget(one, states.get(one, at), None, at) for one in snapshot.schedules if not one.spec.slot_ref
    ]
    return {(type(one), one.obj.namespace, one.obj.name): build_menu(user, one, operator) for one in targets}


def action_url(control: Control[Any, Any], namespace: str, name: str, query: dict[str, str]) -> str:
    """Return the URL of an action's form, to which its requests are also posted. Empty parameters are left out."""
    path = control.path.format(namespace=quote(namespace, safe=""), name=quote(name, safe=""))
    parameters = urlencode({key: value for key, value in query.items() if value})
    return f"{DASHBOARD}{path}?{parameters}".rstrip("?")


def _section(target: Target, control: Control[Any, Any], offer: Offer, back: str) -> Section:
    entries, title = [], offer.label or control.label
    for choice in offer.choices or control.choices:
        fields = None if offer.removes else choice.fields  # An action that removes pods always asks first.
        query = {"back": back} if fields is None else {**fields, "revision": target.revision, "back": back}
        url = action_url(control, target.obj.namespace, target.obj.name, query)
        entries.append(Entry(choice.label or title, url, is_immediate=fields is not None))
    return Section(control.action, title, tuple(entries))
