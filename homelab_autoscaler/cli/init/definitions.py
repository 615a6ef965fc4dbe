"""The pools and slots of one run of `init`, as the file and the cluster define them."""

from functools import reduce
from itertools import takewhile
from operator import getitem
from pathlib import Path
from typing import TYPE_CHECKING, Any

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.changes import Change
from homelab_autoscaler.cli.init.machine import index_slots
from homelab_autoscaler.cli.init.ownership import patch_from_file
from homelab_autoscaler.cli.init.pool_file import PoolFile
from homelab_autoscaler.cli.init.samples import is_sample, use_case_settings
from homelab_autoscaler.cli.yaml_files import as_yaml, nest, parse_document, with_field
from homelab_autoscaler.install.pool import slot_with_spec
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.util.last_applied import last_applied
from homelab_autoscaler.util.mappings import merge
from homelab_autoscaler.views.spec_notes import spec_notes

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1.connections import WakeOnConnection
    from homelab_autoscaler.cli.init.installation import Installation


class Definitions:
    """Collects edits to the file, and predicts their effect on the cluster. Only `save` writes.

    Attributes:
        applied: The slots in the cluster, by slot name.
        slots: The slots of the cluster and the file, except samples, by machine name.
    """

    def __init__(self, installation: Installation, path: Path) -> None:
        self._installation = installation
        self.file = PoolFile(path, installation.namespace)
        self.applied = {slot.name: slot for slot in installation.slots if slot.namespace == installation.namespace}
        in_file, nodes = self.file.objects(Node), installation.nodes
        self._samples = {name: slot for name, slot in in_file.items() if is_sample(slot, nodes.values())}
        self._sample_bodies = {name: body for name, body in self.file.bodies(Node).items() if name in self._samples}
        real = [slot for name, slot in in_file.items() if name not in self._samples]
        self.slots = index_slots([*real, *self.applied.values()], nodes)
        self._edits_elsewhere: dict[str, JsonObject] = {}
        """The new fields of slots that another file defines, by slot name."""
        self._previous_files: dict[Path, PoolFile] = {}
        self._notes: list[str] = []

    def is_in_file(self, slot: Node) -> bool:
        """Return whether the file defines the slot. A sample with its name does not count."""
        return slot.name in self.file.bodies(Node) and slot.name not in self._samples

    def unapplied_names(self) -> set[str]:
        """Return the names of the file's slots that are neither samples nor in the cluster."""
        return self.file.bodies(Node).keys() - self._samples.keys() - self.applied.keys()

    def suggested_connections(self, slot: Node | None = None) -> WakeOnConnection | None:
        """Return the `wakeOnConnection` of the sample for a slot, or of any sample."""
        samples = [self._find_sample(slot, slot.group)] if slot else self._samples.values()
        return next((s.spec.wake_on_connection for s in samples if s and s.spec.wake_on_connection), None)

    def check_same_name(self, slot: Node) -> None:
        """Raise UsageError if the file has another slot for the slot's node."""
        for other in self.file.objects(Node).values():
            node = other.spec.kubernetes_node_name
            if node and node == slot.spec.kubernetes_node_name and other.name not in {slot.name, *self._samples}:
                raise UsageError(
                    f"{self.file.path} has the slot {other.name} for the node {node}, which already has the slot "
                    f"{slot.name}. Set metadata.name to {slot.name} in the file, or remove that slot from the file."
                )

    def group(self, name: str) -> Group | None:
        """Return the Group as it will be after the file is applied. This can send a dry run to the API server."""
        change = self._group_change(name)
        return change.result if change else self.file.objects(Group).get(name)

    def slot(self, name: str) -> Node:
        """Return the slot as it will be after the file is applied."""
        return self._slot_change(name).result if name in self.applied else self.file.objects(Node)[name]

    def changes(self, slots: Sequence[Node]) -> list[Change[Any]]:
        """Return what applying the file changes in these slots and their Groups, apart from creating them."""
        changes: list[Change[Any] | None] = [*map(self._group_change, sorted({slot.group for slot in slots}))]
        changes += [self._slot_change(slot.name) for slot in slots if slot.name in self.applied]
        return [change for change in changes if change and change.differences()]

    def validate(self, slots: Sequence[Node]) -> None:
        """Raise UsageError if the manifest of one of the slots or their pools has a misspelled field."""
        groups, bodies = self.file.bodies(Group), self.file.bodies(Node)
        for name in sorted(groups.keys() & {slot.group for slot in slots}):
            self._installation.check_field_names(Group, groups[name])
        for slot in filter(self.is_in_file, slots):
            self._installation.check_field_names(Node, bodies[slot.name])

    def warnings(self, slots: Sequence[Node]) -> list[str]:
        """Return how the values that are easy to get wrong in the slots, their pools and the file are understood."""
        groups = filter(None, map(self.group, sorted({slot.group for slot in slots})))
        return [*self.file.notes, *spec_notes(groups, slots)]

    def add_group(self, body: JsonObject) -> None:
        """Add a Group to the file."""
        self.file.append(as_yaml([body]))

    def add_slot(self, body: JsonObject) -> None:
        """Add a new slot to the file, in place of a sample."""
        self._add_slot(Node.from_json(body), body["metadata"]["labels"][names.LABEL_GROUP], as_yaml([body]))

    def edit_slot(self, slot: Node, path: Sequence[str], value: object) -> None:
        """Set a field of a slot. A number in `path` selects an item of a list."""
        if self.is_in_file(slot):
            self.file.set_slot_field(slot.name, path, value)
            return
        if (list_path := [*takewhile(lambda key: not key.isdigit(), path)]) != [*path]:  # A patch replaces whole lists.
            edited = with_field(_manifest_of(self.slot(slot.name)), path, value)
            path, value = list_path, reduce(getitem, list_path, edited)
        self._edits_elsewhere[slot.name] = merge(self._edits_elsewhere.get(slot.name, {}), nest(path, value))

    def assign_pool(self, slot: Node, pool: str) -> None:
        """Put an existing slot into a pool. If that is a move, or the pool has a sample, the file gets the slot."""
        current = self.applied.get(slot.name)
        is_move = current is not None and current.group != pool
        if current is not None and is_move:
            group = self._installation.groups.get(current.group)
            if freeze := find_active_freeze(group, self._installation.clock.now()):
                raise UsageError(f"cannot move {slot.name} out of a frozen pool: {freeze.message}")
        if current is not None and (is_move or self._find_sample(current, pool)):
            text = self._take_from_previous_file(current)
            if not self.is_in_file(slot):
                self._add_slot(current, pool, text or as_yaml([_manifest_of(current)]))
            elif text:
                self._notes.append(f"{self.file.path} already had the slot. This was the removed text:\n{text}")
        if self.is_in_file(slot) and (in_file := self.file.objects(Node)[slot.name]).group != pool:
            keys = in_file.metadata.labels.keys() & {names.LABEL_GROUP, names.LABEL_SHORT_GROUP}
            for key in keys or [names.LABEL_GROUP]:
                self.edit_slot(slot, ("metadata", "labels", key), pool)

    def save(self, pools: Collection[str]) -> list[str]:
        """Write the files without the remaining samples of `pools`. Return the lines to print. Raises CommandError."""
        file, lines = self.file, []
        for previous in self._previous_files.values():
            previous.check_writable()
        if file.is_changed:
            for sample in [sample for sample in self._samples.values() if sample.group in pools]:
                file.remove_slot(self._samples.pop(sample.name).name)
                self._notes.append(f"Removed the sample slot {sample.name}.")
            verb = "Updated" if file.path.exists() else "Wrote"
            file.save()
            lines.append(f"{verb} {file.path}. It has no credentials, so you can keep it in Git.")
        for previous in self._previous_files.values():
            previous.save()
        for name, fields in self._edits_elsewhere.items():
            self._notes.append(f"{file.path} does not define {name}. Add this to its manifest:\n{as_yaml([fields])}")
        lines, self._notes = lines + self._notes, []
        return lines

    def applied_samples(self, pools: Collection[str]) -> list[Node]:
        """Return the cluster's sample slots in `pools`, except those to which the file gives real addresses."""
        nodes = self._installation.nodes.values()
        samples = (slot for slot in self.applied.values() if slot.group in pools and is_sample(slot, nodes))
        return [slot for slot in samples if is_sample(self.slot(slot.name), nodes)]

    def _add_slot(self, slot: Node, pool: str, text: str) -> None:
        sample, settings = self._find_sample(slot, pool), {}
        if sample is not None:
            settings = use_case_settings(self._sample_bodies[sample.name], parse_document(text)[0])
        for name in self._samples.keys() & {slot.name, sample and sample.name}:
            del self._samples[name]
            self.file.remove_slot(name)
            self._notes.append(f"Replaced the sample machine {name} in the file with your machine.")
            for dependent in self.file.objects(Node).values():
                if name != slot.name and name in (hosts := dependent.spec.depends_on):
                    renamed = [slot.name if host == name else host for host in hosts]
                    self.file.set_slot_field(dependent.name, ("spec", "dependsOn"), renamed)
        self.file.append(text)
        for path, value in settings.items():
            self.file.set_slot_field(slot.name, path, value)
        if settings:
            self._notes.append(f"{slot.name} gets the sample's {', '.join(path[-1] for path in settings)}.")
        body = self.file.bodies(Node)[slot.name]
        for other in self.file.bodies(Node).values() if sample is None else ():
            # An earlier run may have replaced the sample. Copying from a real machine could be wrong.
            missing = other["spec"].keys() & {"killIfCommands", "dependsOn"} - body["spec"].keys()
            if missing and Node.from_json(other).group == pool:
                fields, name = " and ".join(sorted(missing)), other["metadata"]["name"]
                self._notes.append(f"Warning: {name} has {fields}, but {slot.name} does not. Add it if it applies.")

    def _find_sample(self, slot: Node, pool: str) -> Node | None:
        """Return the best sample for a slot. One that this run has replaced still serves further machines."""
        samples = map(Node.from_json, self._sample_bodies.values())
        alike = [s for s in samples if s.group == pool and (s.spec.probe is None) == (slot.spec.probe is None)]
        return min(alike, key=lambda s: (s.name != slot.name, s.name not in self._samples), default=None)

    def _take_from_previous_file(self, slot: Node) -> str:
        """Remove the slot from the default file of its current pool, and return its text, or "" if it is not there."""
        path = Path(f"{slot.group}.yaml")
        if path.resolve() != self.file.path.resolve():
            try:
                previous = self._previous_files.get(path) or PoolFile(path, slot.namespace)
                if slot.name in previous.bodies(Node):
                    previous.check_writable()
                    text = previous.remove_slot(slot.name)
                    self._previous_files[path] = previous
                    self._notes.append(f"Removed the slot {slot.name} from {path}.")
                    return text
            except UsageError:
                pass  # The file has another purpose, so the note below applies.
        if not self.is_in_file(slot):
            self._notes.append(
                f"Remove the slot {slot.name} from the file that has defined it so far. With GitOps, change both files "
                "in one commit."
            )
        return ""

    def _group_change(self, name: str) -> Change[Group] | None:
        current, body = self._installation.groups.get(name), self.file.bodies(Group).get(name)
        if current is None:
            return None
        return Change.preview(self._installation, current, patch_from_file(current, body) if body else {})

    def _slot_change(self, name: str) -> Change[Node]:
        current, patch = self.applied[name], self._edits_elsewhere.get(name, {})
        if self.is_in_file(current):
            patch = patch_from_file(current, self.file.bodies(Node)[name])
        return Change.preview(self._installation, current, patch)


def _manifest_of(slot: Node) -> JsonObject:
    """Return a manifest for a slot in the cluster, without the labels and annotations that programs have added."""
    spec = slot.spec.model_dump(mode="json", by_alias=True, exclude_defaults=True)
    body, applied = slot_with_spec(slot.name, slot.group, slot.namespace, spec), last_applied(slot)
    for section, current in (("labels", slot.metadata.labels), ("annotations", slot.metadata.annotations)):
        keys = {*applied.get("metadata", {}).get(section, ()), names.LABEL_SHORT_GROUP}
        if own := {key: value for key, value in current.items() if key in keys}:
            body = merge(body, {"metadata": {section: own}})
    return body
