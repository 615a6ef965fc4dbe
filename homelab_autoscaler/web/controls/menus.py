"""Builds the menu of a machine, a schedule or a pool from the actions that are possible and that the user may use."""

from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import quote, urlencode

from homelab_autoscaler.slot.requests import Mode
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.web.controls.table import CONTROLS, Control, Offer
from homelab_autoscaler.web.controls.targets import MachineTarget, PoolTarget, ScheduleTarget, Target
from homelab_autoscaler.web.urls import DASHBOARD

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.views.models import Action as Suggestion
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_autoscaler.web.auth import User


class Entry(NamedTuple):
    """A button that posts to `url` if `is_immediate`, and otherwise a link to the form at `url`."""

    label: str
    url: str
    is_immediate: bool


class Section(NamedTuple):
    """The entries of one action. `title` is empty if there is only one entry."""

    title: str
    entries: tuple[Entry, ...]
    subcommand: str


class Menu(NamedTuple):
    """The actions that a user can use now. `name` is that of their target."""

    name: str
    sections: tuple[Section, ...]

    @property
    def modes(self) -> dict[str, Section]:
        """The sections of a machine's three-way control, by mode."""
        return {section.subcommand: section for section in self.sections if section.subcommand in tuple(Mode)}

    def not_covered(self, suggestions: Iterable[Suggestion]) -> list[Suggestion]:
        """Return the suggestions of an explanation for which the menu has no entry."""
        covered = {section.subcommand for section in self.sections}
        return [suggestion for suggestion in suggestions if suggestion.subcommand not in covered]


def build_menu(user: User, target: Target, back: str = "") -> Menu | None:
    """Return the target's menu, or None if it would be empty. A machine's menu includes its schedule's actions.

    Args:
        user: The user who sees the menu.
        target: What the actions apply to.
        back: The machine whose page to return to after an action. Empty returns to the overview.
    """
    targets: list[Target] = [target]
    if isinstance(target, MachineTarget) and target.schedule:
        targets.append(target.schedule)
    sections = tuple(
        _section(one, control, offer, back)
        for one in targets
        for control in CONTROLS
        if isinstance(one, control.target)
        and isinstance(offer := control.offer(one), Offer)
        and user.may(control.action, one.obj, one.at)
    )
    return Menu(target.obj.name, sections) if sections else None


def overview_menus(
    user: User, snapshot: PoolSnapshot, states: ScheduleStateCache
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
    return {(type(one), one.obj.namespace, one.obj.name): build_menu(user, one) for one in targets}


def action_url(control: Control[Any, Any], namespace: str, name: str, query: dict[str, str]) -> str:
    """Return the URL of an action's form, to which its requests are also posted. Empty parameters are left out."""
    path = control.path.format(namespace=quote(namespace, safe=""), name=quote(name, safe=""))
    parameters = urlencode({key: value for key, value in query.items() if value})
    return f"{DASHBOARD}{path}?{parameters}".rstrip("?")


def _section(target: Target, control: Control[Any, Any], offer: Offer, back: str) -> Section:
    entries = []
    for choice in offer.choices or control.choices:
        fields = None if offer.removes else choice.fields  # An action that removes pods always asks first.
        query = {"back": back} if fields is None else {**fields, "revision": target.revision, "back": back}
        url = action_url(control, target.obj.namespace, target.obj.name, query)
        entries.append(Entry(choice.label or offer.label, url, is_immediate=fields is not None))
    return Section(offer.label if len(entries) > 1 else "", tuple(entries), control.subcommand)
