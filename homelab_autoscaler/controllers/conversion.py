"""Stores the result of converting a machine or a Group to the current format. See docs/design/formats.md.

The format annotation is the last write, and the controllers leave a machine alone until its slot has it. After a crash
or a conflict, the conversion starts again from what is stored.
"""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.formats import conversions
from homelab_autoscaler.formats.stored import StoredMachine, annotations_of, with_annotations
from homelab_autoscaler.formats.version import awaits_conversion
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.runtime.client.patch import difference

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def convert_group(deps: Dependencies, group: Group) -> None:
    """Convert the Group.

    Raises:
        ApiError: A request failed, or the Group has changed since it was read.
    """
    stored = _StoredObject(deps, Group, group)
    slots = [slot.to_json() for slot in deps.cached.slots_of_pool(group.namespace, group.name)]
    converted = conversions.convert_group(stored.body, slots)
    stored.write_status(converted)
    stored.write(converted)


def convert_machine(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Convert the slot, its claims and its schedules.

    It writes the schedules, the slot's status, its annotations, and then the claims. Each write removes data that a
    repetition of an earlier one would need.

    Raises:
        ApiError: A request failed, or an object has changed since it was read.
    """
    slot = _StoredObject(deps, Node, snapshot.slot)
    if not awaits_conversion(Node.from_json(slot.body)):
        return  # The cache is behind.
    claims = [_StoredObject(deps, NodeClaim, claim) for claim in snapshot.claims]
    schedules = [_StoredObject(deps, ScheduledMachine, schedule) for schedule in snapshot.schedules]
    machine = StoredMachine(
        slot.body,
        [claim.body for claim in claims],
        [schedule.body for schedule in schedules],
        group=snapshot.group.to_json() if snapshot.group else {},
        node=snapshot.node.to_json() if snapshot.node else {},
    )
    converted = conversions.convert_machine(machine, snapshot.now.replace(microsecond=0))
    old_format = {names.ANNOTATION_FORMAT: annotations_of(slot.body).get(names.ANNOTATION_FORMAT)}
    _write_all(schedules, converted.schedules)
    slot.write_status(converted.slot)
    slot.write(with_annotations(converted.slot, old_format))
    _write_all(claims, converted.claims)
    slot.write(converted.slot)


def _write_all(objects: list[_StoredObject], converted: list[JsonObject]) -> None:
    for stored, body in zip(objects, converted, strict=True):
        stored.write(body)
        stored.write_status(body)


class _StoredObject:
    """An object's JSON from the API server, which includes the fields and values that today's models drop."""

    def __init__(self, deps: Dependencies, kind: type[KubeObject], obj: KubeObject) -> None:
        self._client, self._kind, self._name, self._namespace = deps.client, kind, obj.name, obj.namespace
        self.body = self._client.get_json(kind, obj.name, obj.namespace)
        self._version: str = self.body["metadata"]["resourceVersion"]

    def write(self, converted: JsonObject) -> None:
        """Store the metadata and the spec, if they differ."""
        self._patch(converted, ("metadata", "spec"), subresource=None)

    def write_status(self, converted: JsonObject) -> None:
        """Store the status, if it differs."""
        self._patch(converted, ("status",), subresource="status")

    def _patch(self, converted: JsonObject, sections: tuple[str, ...], subresource: str | None) -> None:
        updated = self.body | {section: converted[section] for section in sections if section in converted}
        if patch := difference(self.body, updated):
            patch["metadata"] = patch.get("metadata", {}) | {"resourceVersion": self._version}
            written = self._client.patch(
                self._kind, self._name, self._namespace, MergePatch(patch), subresource=subresource
            )
            self.body, self._version = updated, written.metadata.resource_version
