"""Finds the Cluster API objects of a ScheduledMachine.

A ScheduledMachine has three *parts*: a bootstrap object, an infrastructure object and the Machine.

The objects are read from the API server on every reconcile. They have the same name as the ScheduledMachine, but the
kinds in its spec may have changed since they were created. The bootstrap and infrastructure objects are therefore
looked up under every kind that the Machine, the ScheduledMachine's status or its spec names.
"""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.schedule.backend.capi.discovery import CORE_GROUP
from homelab_autoscaler.schedule.backend.capi.locate import NodeLocation
from homelab_autoscaler.schedule.backend.capi.objects import (
    GroupKindVersion,
    MachinePart,
    belongs_to,
    is_allowed_group,
    machine_node_name,
    referenced_kinds,
    split_api_version,
)
from homelab_autoscaler.schedule.validation import BOOTSTRAP_GROUPS, INFRASTRUCTURE_GROUPS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery, Unstructured
    from homelab_autoscaler.schedule.backend.capi.locate import NodeLocator


ALLOWED_GROUPS: Final = {MachinePart.BOOTSTRAP: BOOTSTRAP_GROUPS, MachinePart.INFRASTRUCTURE: INFRASTRUCTURE_GROUPS}
"""The API groups that are allowed for each part."""
POLL_INTERVAL: Final = timedelta(seconds=5)
"""Poll interval while objects are being created or deleted. Their kinds are dynamic and are not watched."""
_PAUSED: Final = "cluster.x-k8s.io/paused"


@dataclass(frozen=True, slots=True)
class CapiObjects:
    """The existing objects of a ScheduledMachine.

    Attributes:
        owned: Its parts, in creation order. There is at most one of each, unless a user created more.
        foreign: Objects that have the expected name but do not belong to the ScheduledMachine.
        node_name: The node name in the Machine's status.
        location: The cluster of the machine, and its nodes there.
        cluster: The Machine's Cluster, if both exist and can be read.
        lookup_error: Why the parts could not be read. Only a reclaim continues without them.
    """

    owned: tuple[tuple[MachinePart, Unstructured], ...] = ()
    foreign: tuple[Unstructured, ...] = ()
    node_name: str = ""
    location: NodeLocation = field(default_factory=NodeLocation)
    cluster: Unstructured | None = None
    lookup_error: ApiError | None = None

    def part(self, part: MachinePart) -> Unstructured | None:
        """Return the first owned object of the given part, or None."""
        return next((obj for obj_part, obj in self.owned if obj_part is part), None)

    @property
    def machine(self) -> Unstructured | None:
        """The Cluster API Machine, or None."""
        return self.part(MachinePart.MACHINE)

    @property
    def node(self) -> CoreNode | None:
        """The Machine's node, if the operator can access it."""
        return self.location.node

    @property
    def is_node_missing(self) -> bool:
        """Whether the Machine has a node that the operator cannot access, for example in an unknown cluster."""
        return bool(self.node_name) and self.node is None


def describe_foreign(obj: Unstructured, scheduled_machine: ScheduledMachine) -> str:
    """Return the problem and its fix for an object that has the name of a part, but not the annotation."""
    fix = "Give the ScheduledMachine another name, or delete that object if its machine is no longer needed"
    if any(owner.uid == scheduled_machine.uid for owner in obj.metadata.owner_references):
        fix = f"If 5-Spot created it, adopt it as described in {docs_link('integrations/migrate-from-5-spot.md')}"
    return f'{obj.resource.kind} "{obj.name}" already exists and does not belong to this ScheduledMachine. {fix}'


def describe_pause(cluster: Unstructured | None, capi_machine: Unstructured | None = None) -> str:
    """Return which pause stops Cluster API and how to end it, or "" if there is none."""
    effect = "so Cluster API cannot add or remove the machine"
    if cluster is not None and cluster.spec.get("paused"):
        return f'Cluster "{cluster.name}" is paused, {effect}. Set its spec.paused to false'
    if capi_machine is not None and _PAUSED in capi_machine.metadata.annotations:
        return f'Machine "{capi_machine.name}" is paused, {effect}. Remove its annotation {_PAUSED}'
    return ""


class CapiObjectFinder:
    """Looks up the objects of a ScheduledMachine."""

    def __init__(self, discovery: KindDiscovery, locator: NodeLocator) -> None:
        self._discovery = discovery
        self._locator = locator

    def find(self, scheduled_machine: ScheduledMachine) -> CapiObjects:
        """Return the parts and the node of the ScheduledMachine.

        Raises:
            ApiError: A request failed.
        """
        name, namespace = scheduled_machine.name, scheduled_machine.namespace
        owned: list[tuple[MachinePart, Unstructured]] = []
        foreign: list[Unstructured] = []
        machine_kind = self._discovery.machine_kind()
        capi_machine = self._discovery.get_object(machine_kind, name, namespace) if machine_kind else None
        if capi_machine is not None and not belongs_to(capi_machine, scheduled_machine):
            foreign.append(capi_machine)
            capi_machine = None
        for part in (MachinePart.BOOTSTRAP, MachinePart.INFRASTRUCTURE):
            for kind in self._candidate_kinds(scheduled_machine, part, capi_machine):
                obj = self._discovery.get_object(kind, name, namespace)
                if obj is None:
                    continue
                owners = {owner.uid for owner in obj.metadata.owner_references if owner.controller}
                if belongs_to(obj, scheduled_machine) or (capi_machine is not None and capi_machine.uid in owners):
                    owned.append((part, obj))
                else:
                    foreign.append(obj)
        location = self._locator.locate(scheduled_machine, capi_machine)
        if capi_machine is None:
            return CapiObjects(tuple(owned), tuple(foreign), location=location)
        owned.append((MachinePart.MACHINE, capi_machine))
        cluster = None
        with suppress(ApiError):  # A removal must not depend on this read.
            if cluster_kind := self._discovery.find(CORE_GROUP, "Cluster", capi_machine.resource.version):
                cluster = self._discovery.get_object(cluster_kind, str(capi_machine.spec.get("clusterName")), namespace)
        return CapiObjects(tuple(owned), tuple(foreign), machine_node_name(capi_machine), location, cluster)

    def find_without_parts(self, scheduled_machine: ScheduledMachine, error: ApiError) -> CapiObjects:
        """Return only the node that the status names, because `find` has failed with `error`."""
        location = self._locator.locate(scheduled_machine, capi_machine=None)
        return CapiObjects(location=replace(location, node=location.leftover_node), lookup_error=error)

    def _candidate_kinds(
        self, scheduled_machine: ScheduledMachine, part: MachinePart, capi_machine: Unstructured | None
    ) -> Iterator[type[Unstructured]]:
        """Yield each kind that the part could have, without duplicates."""
        is_bootstrap = part is MachinePart.BOOTSTRAP
        recorded = (
            scheduled_machine.status.bootstrap_ref if is_bootstrap else scheduled_machine.status.infrastructure_ref
        )
        template = scheduled_machine.spec.bootstrap_spec if is_bootstrap else scheduled_machine.spec.infrastructure_spec
        candidates: list[GroupKindVersion] = []
        if capi_machine is not None:
            bootstrap_kind, infrastructure_kind = referenced_kinds(capi_machine)
            candidates.append(bootstrap_kind if is_bootstrap else infrastructure_kind)
        for entry in (recorded, template):
            if entry is not None and is_allowed_group(entry, ALLOWED_GROUPS[part]):
                group, version = split_api_version(entry.api_version)
                candidates.append(GroupKindVersion(group, entry.kind, version))
        seen = set()
        for group, kind, version in candidates:
            if group in ALLOWED_GROUPS[part] and (group, kind) not in seen:
                seen.add((group, kind))
                served = self._discovery.find(group, kind, version)
                if served is not None and served.resource.namespaced:
                    yield served
