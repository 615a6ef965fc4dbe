"""Freezes and unfreezes a pool."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.saved.marker import is_restored
from homelab_autoscaler.slot.freeze import Freeze, find_active_freeze
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.views.operator import read_operator_status
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime import Client


def freeze(actor: Actor, group: Group, until: datetime, reason: str = "") -> Outcome:
    """Freeze the pool until a time at most `MAX_FREEZE_DURATION` away. This replaces an earlier freeze."""
    now, earlier, operator = actor.clock.now(), Freeze.read(group), read_operator_status(actor.client, actor.clock)
    annotation = Freeze(until=until, since=_freeze_start(group, now), reason=actor.with_name(reason))
    _set_freeze_annotation(actor.client, group, annotation.serialize())
    end = f"{actor.format_time(until)}, for {format_time_span(until - now)}"
    replaced = f". Before, it was {_describe(actor, earlier)}" if earlier and earlier.is_active(now) else ""
    outcome = Outcome([f'pool "{group.name}" frozen until {end}{replaced}'])
    outcome.warn(operator.warning and f"the freeze is stored, but {operator.warning}")
    return outcome


def freeze_at_least(actor: Actor, group: Group, until: datetime, reason: str = "") -> Outcome:
    """Like `freeze`, but keep an earlier freeze that lasts longer."""
    current = Freeze.read(group)
    if current is None or not current.is_active(until):
        return freeze(actor, group, until, reason)
    return Outcome([f'pool "{group.name}" stays {_describe(actor, current)}. To shorten that, name the pool'])


def unfreeze(actor: Actor, group: Group) -> Outcome:
    """End the pool's freeze now, if a user has frozen it."""
    current = Freeze.read(group)
    now = actor.clock.now().replace(microsecond=0)
    # The freeze gets an end instead of being removed. An operator that was down during the freeze needs that time to
    # extend the claims' deadlines. On a new or replaced pool, it also replaces a saved freeze.
    ended = replace(current or Freeze(), until=now).serialize()
    if current is None or not current.is_active(now):
        if current is None and not is_restored(group):
            _set_freeze_annotation(actor.client, group, ended)
        return Outcome([f'pool "{group.name}" is not frozen'])
    obstacle = read_operator_status(actor.client, actor.clock).obstacle(f'pool "{group.name}"')
    written = _set_freeze_annotation(actor.client, group, ended)
    outcome = Outcome([f'pool "{group.name}" unfrozen. Before, it was {_describe(actor, current)}'])
    remaining = find_active_freeze(written, actor.clock.now()) or find_power_cut(written)
    outcome.warn(obstacle or (remaining.message if remaining else ""))
    return outcome


def _describe(actor: Actor, current: Freeze) -> str:
    end = actor.format_time(current.until) if current.until else "further notice"
    return f"frozen until {end}: {sanitize_message(current.reason)}" if current.reason else f"frozen until {end}"


def _freeze_start(group: Group, now: datetime) -> datetime:
    """Return the start time for a new freeze. A pool that is already frozen keeps its start time."""
    current = Freeze.read(group)
    if current is not None and current.is_active(now) and current.since:
        return current.since
    return now.replace(microsecond=0)


def _set_freeze_annotation(client: Client, group: Group, value: str) -> Group:
    """Set the freeze annotation, and return the updated pool.

    The UID in the patch makes it fail if the pool was deleted and re-created with the same name.
    """
    metadata = {"uid": group.uid, "annotations": {Freeze.annotation: value}}
    return client.patch(Group, group.name, group.namespace, MergePatch({"metadata": metadata}))
