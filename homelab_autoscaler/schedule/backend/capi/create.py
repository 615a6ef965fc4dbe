"""Creates the Cluster API objects of a machine: bootstrap config, infrastructure object, then the Machine.

These three objects are called parts. The plan, which is the kind and name of each part, is first stored in the
ScheduledMachine's status, so that the parts can be found even if the spec changes. Creation can resume after a crash at
any point:

- After the plan was stored, no parts exist and all are created.
- After the bootstrap or infrastructure object was created, the missing parts are created.
- After the Machine was created, nothing is left to do.

If an unrelated object has the name of a part, it is left unchanged and an error is reported for a user to fix.
Failed attempts are retried with a backoff.
"""

import threading
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import MachineCondition, MachineReason, ObjectRef
from homelab_autoscaler.claim.attempts import MAX_BACKOFF, creation_backoff
from homelab_autoscaler.runtime import AlreadyExistsError, ApiError
from homelab_autoscaler.runtime.client.discovery import server_version
from homelab_autoscaler.schedule.backend.base import BackendResult, stored_refs
from homelab_autoscaler.schedule.backend.capi.discovery import CORE_GROUP, MACHINE_VERSIONS
from homelab_autoscaler.schedule.backend.capi.lookup import (
    ALLOWED_GROUPS,
    POLL_INTERVAL,
    describe_foreign,
    describe_pause,
)
from homelab_autoscaler.schedule.backend.capi.objects import (
    MachinePart,
    is_allowed_group,
    machine_manifest,
    machine_spec,
    object_ref,
    part_manifest,
    split_api_version,
)
from homelab_autoscaler.schedule.backend.capi.version import machine_version

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import EmbeddedObject, ScheduledMachine
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.schedule.backend.base import MachineRefs
    from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery, Unstructured
    from homelab_autoscaler.schedule.backend.capi.lookup import CapiObjects

_SPEC_FIELDS: Final = {
    MachinePart.BOOTSTRAP: "spec.bootstrapSpec",
    MachinePart.INFRASTRUCTURE: "spec.infrastructureSpec",
}


class CreationBlockedError(Exception):
    """The machine cannot be created until a user fixes a problem."""

    def __init__(self, reason: MachineReason, text: str) -> None:
        super().__init__(text)
        self.reason = reason
        self.text = text


@dataclass(frozen=True, slots=True)
class CreationPlan:
    """The objects that make up a machine.

    Attributes:
        kinds: The model class of each part.
        refs: The reference to each part, for the ScheduledMachine's status. Only existing objects have a UID.
        cluster: The Cluster that the new Machine joins, or None if it was not read.
    """

    kinds: Mapping[MachinePart, type[Unstructured]]
    refs: Mapping[MachinePart, ObjectRef]
    cluster: Unstructured | None = None

    def is_recorded(self, scheduled_machine: ScheduledMachine) -> bool:
        """Return whether the status lists all parts. A reference stored before the object had a UID also counts."""
        status = scheduled_machine.status
        recorded = {
            MachinePart.BOOTSTRAP: status.bootstrap_ref,
            MachinePart.INFRASTRUCTURE: status.infrastructure_ref,
            MachinePart.MACHINE: status.machine_ref,
        }
        return all(recorded[part] in (ref, ref.model_copy(update={"uid": ""})) for part, ref in self.refs.items())

    def with_created(self, part: MachinePart, obj: Unstructured) -> CreationPlan:
        """Return a copy of the plan that refers to a newly created object."""
        return replace(self, refs={**self.refs, part: object_ref(obj)})

    def apply_to(self, refs: MachineRefs) -> MachineRefs:
        """Return `refs` with the references of the three parts taken from this plan."""
        return replace(
            refs,
            bootstrap=self.refs[MachinePart.BOOTSTRAP],
            infrastructure=self.refs[MachinePart.INFRASTRUCTURE],
            machine=self.refs[MachinePart.MACHINE],
        )


def part_template(scheduled_machine: ScheduledMachine, part: MachinePart) -> EmbeddedObject | None:
    """Return the spec's template for the bootstrap or infrastructure part."""
    return (
        scheduled_machine.spec.bootstrap_spec
        if part is MachinePart.BOOTSTRAP
        else scheduled_machine.spec.infrastructure_spec
    )


def plan_creation(discovery: KindDiscovery, scheduled_machine: ScheduledMachine, objects: CapiObjects) -> CreationPlan:
    """Choose the kind of each part. An existing part keeps its kind, even if the spec has changed.

    Raises:
        CreationBlockedError: A kind is not allowed or not served, or the Cluster is missing or being deleted.
        ApiError: A request failed.
    """
    kinds: dict[MachinePart, type[Unstructured]] = {}
    refs: dict[MachinePart, ObjectRef] = {}
    cluster = None
    for part in MachinePart:
        existing = objects.part(part)
        if existing is not None:
            kinds[part], refs[part] = type(existing), object_ref(existing)
            continue
        if part is MachinePart.MACHINE:
            kinds[part] = _machine_kind(discovery)
            cluster = _joinable_cluster(discovery, scheduled_machine, kinds[part].resource.version)
        else:
            kinds[part] = _part_kind(discovery, scheduled_machine, part)
        resource = kinds[part].resource
        refs[part] = ObjectRef(api_version=resource.api_version, kind=resource.kind, name=scheduled_machine.name)
    return CreationPlan(kinds, refs, cluster)


def _machine_kind(discovery: KindDiscovery) -> type[Unstructured]:
    kind = discovery.machine_kind()
    if kind is None:
        text = (
            "Cluster API is not installed: the cluster has no Machine CRD in any of the versions "
            f"{', '.join(MACHINE_VERSIONS)}. Install Cluster API, for example with `clusterctl init`"
        )
        raise CreationBlockedError(MachineReason.BACKEND_NOT_INSTALLED, text)
    return kind


def _joinable_cluster(
    discovery: KindDiscovery, scheduled_machine: ScheduledMachine, version: str
) -> Unstructured | None:
    """Return the Cluster, or None if its kind is absent. Raise CreationBlockedError if it is missing or being deleted.

    Cluster API cannot delete a Machine whose Cluster is gone, and cannot finish deleting a Cluster while new Machines
    keep appearing.
    """
    name = scheduled_machine.spec.cluster_name or ""
    kind = discovery.find(CORE_GROUP, "Cluster", version)
    if kind is None:
        return None  # The Cluster kind is not served, so the Cluster cannot be checked.
    cluster = discovery.get_object(kind, name, scheduled_machine.namespace)
    if cluster is None:
        text = (
            f'spec.clusterName: Cluster "{name}" does not exist in namespace "{scheduled_machine.namespace}". Create '
            "it, or correct the name"
        )
        raise CreationBlockedError(MachineReason.MACHINE_CREATION_FAILED, text)
    if cluster.deleting:
        text = f'Cluster "{name}" is being deleted, so no Machine can be added to it'
        raise CreationBlockedError(MachineReason.MACHINE_CREATION_FAILED, text)
    return cluster


def _part_kind(discovery: KindDiscovery, scheduled_machine: ScheduledMachine, part: MachinePart) -> type[Unstructured]:
    template = part_template(scheduled_machine, part)
    if template is None or not is_allowed_group(template, ALLOWED_GROUPS[part]):
        text = (
            f"{_SPEC_FIELDS[part]}.apiVersion: the API group must be one of {', '.join(sorted(ALLOWED_GROUPS[part]))}"
        )
        raise CreationBlockedError(MachineReason.INVALID_SPEC, text)
    group, version = split_api_version(template.api_version)
    served = discovery.find(group, template.kind, version)
    if served is None or served.resource.version != version or not served.resource.namespaced:
        served_versions = ", ".join(discovery.versions(group, template.kind))
        hint = (
            f"Use one of the versions {served_versions}"
            if served_versions
            else "Install its Cluster API provider, or correct the kind"
        )
        text = f"{_SPEC_FIELDS[part]}: the cluster has no kind {template.kind} in {template.api_version}. {hint}"
        raise CreationBlockedError(MachineReason.KIND_NOT_SERVED, text)
    return served


@dataclass(frozen=True, slots=True)
class CreationFailure:
    """The last failed creation attempt and the time of the next retry.

    `count` is the number of consecutive failures at this `generation` of the ScheduledMachine.
    """

    reason: MachineReason
    text: str
    retry_at: datetime
    generation: int | None
    count: int


class CreationBackoff:
    """Exponential backoff per ScheduledMachine, from 10 seconds to 5 minutes. Thread-safe.

    A spec change resets the backoff. The state is in memory, so a new leader retries immediately.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._failures: dict[str, CreationFailure] = {}

    def pending_failure(self, scheduled_machine: ScheduledMachine, now: datetime) -> CreationFailure | None:
        """Return the last failure if its backoff has not expired, or None if an attempt is allowed."""
        last = self._failures.get(scheduled_machine.uid)
        if last is None or last.generation != scheduled_machine.metadata.generation:
            return None
        # A retry time beyond the maximum backoff means that the clock has been set back.
        return last if now < last.retry_at <= now + MAX_BACKOFF else None

    def record_failure(
        self, scheduled_machine: ScheduledMachine, reason: MachineReason, text: str, now: datetime
    ) -> CreationFailure:
        """Record a failed attempt and return it with its retry time."""
        generation = scheduled_machine.metadata.generation
        with self._lock:
            last = self._failures.get(scheduled_machine.uid)
            count = last.count + 1 if last is not None and last.generation == generation else 1
            delay = creation_backoff(count)
            failure = self._failures[scheduled_machine.uid] = CreationFailure(
                reason, text, now + delay, generation, count
            )
        return failure

    def forget(self, scheduled_machine: ScheduledMachine) -> None:
        """Reset the backoff, because the machine was created or is no longer needed."""
        with self._lock:
            self._failures.pop(scheduled_machine.uid, None)


class MachineCreator:
    """Creates the missing parts of a machine."""

    def __init__(self, client: Client, discovery: KindDiscovery, backoff: CreationBackoff, clock: Clock) -> None:
        self._client = client
        self._discovery = discovery
        self._backoff = backoff
        self._clock = clock

    def create(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, refs: MachineRefs, now: datetime
    ) -> BackendResult:
        """Create the missing parts, once the status lists them.

        Until then, only return the planned references. The controller stores them, which triggers the next reconcile.

        Args:
            scheduled_machine: The ScheduledMachine.
            objects: Its existing objects.
            refs: The observed references, to which the plan is added.
            now: The API server's time.

        Raises:
            ApiError: A request failed with a transient error.
        """
        failure = self._backoff.pending_failure(scheduled_machine, now)
        if failure is not None:
            # Keep the plan in the status. Storing it again for each retry would change the phase twice.
            return replace(_failure_result(failure), refs=stored_refs(scheduled_machine))
        try:
            plan = plan_creation(self._discovery, scheduled_machine, objects)
        except CreationBlockedError as error:
            return _failure_result(self._backoff.record_failure(scheduled_machine, error.reason, error.text, now))
        if pause := describe_pause(plan.cluster):
            paused = new_condition(MachineCondition.MACHINE_READY, False, MachineReason.CLUSTER_PAUSED, pause)
            return BackendResult(done=False, requeue_at=now + POLL_INTERVAL, conditions=(paused,))
        conflicting = _find_conflict(objects, plan)
        if conflicting is not None:
            return self._name_conflict(scheduled_machine, conflicting, now)
        if not plan.is_recorded(scheduled_machine):
            return BackendResult(done=False, refs=plan.apply_to(refs))
        return self._create_missing(scheduled_machine, objects, plan, refs, now)

    def _create_missing(
        self,
        scheduled_machine: ScheduledMachine,
        objects: CapiObjects,
        plan: CreationPlan,
        refs: MachineRefs,
        now: datetime,
    ) -> BackendResult:
        updated_plan = plan
        missing = [part for part in MachinePart if objects.part(part) is None]
        manifests: dict[MachinePart, JsonObject] = {}
        part = MachinePart.MACHINE
        try:
            # Check all parts first. Some providers never finish deleting an object that has not had a Machine.
            for part in missing:
                manifest = self._manifest(scheduled_machine, objects, part, plan)
                manifests[part] = self._dry_run(plan.kinds[part], manifest, scheduled_machine.namespace)
            for part, manifest in manifests.items():
                created = self._client.create_json(plan.kinds[part], manifest, scheduled_machine.namespace, strict=True)
                updated_plan = updated_plan.with_created(part, created)
        except AlreadyExistsError:
            # Either another client or an earlier attempt created it. The next reconcile checks who owns it.
            return BackendResult(done=False, refs=updated_plan.apply_to(refs))
        except ApiError as error:
            if not error.is_persistent:
                raise
            text = f"the API server denied the creation of the {plan.kinds[part].resource.kind}: {error.message}"
            failure = self._backoff.record_failure(scheduled_machine, MachineReason.MACHINE_CREATION_FAILED, text, now)
            return replace(_failure_result(failure), refs=updated_plan.apply_to(refs))
        self._backoff.forget(scheduled_machine)
        return BackendResult(refs=updated_plan.apply_to(refs))

    def _dry_run(self, kind: type[Unstructured], manifest: JsonObject, namespace: str) -> JsonObject:
        """Check a manifest and return it, with an empty spec added if its kind requires one."""
        try:
            self._client.create_json(kind, manifest, namespace, dry_run=True, strict=True)
        except ApiError as error:
            if "spec" not in manifest and any(cause.field == "spec" for cause in error.causes()):
                return self._dry_run(kind, {**manifest, "spec": {}}, namespace)
            if not error.dry_run_unsupported:
                raise
        return manifest

    def _manifest(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, part: MachinePart, plan: CreationPlan
    ) -> JsonObject:
        if part is not MachinePart.MACHINE:
            template = part_template(scheduled_machine, part)
            assert template is not None, "the plan was built from this template"
            return part_manifest(scheduled_machine, template)
        spec = machine_spec(
            plan.kinds[part].resource.version,
            plan.refs[MachinePart.BOOTSTRAP],
            plan.refs[MachinePart.INFRASTRUCTURE],
            scheduled_machine.namespace,
        )
        reported_version = partial(server_version, objects.location.cluster.client, self._clock)
        if version := machine_version(self._discovery, scheduled_machine, plan.cluster, reported_version):
            spec["version"] = version
        return machine_manifest(scheduled_machine, {"clusterName": scheduled_machine.spec.cluster_name, **spec})

    def _name_conflict(
        self, scheduled_machine: ScheduledMachine, conflicting: Unstructured, now: datetime
    ) -> BackendResult:
        """Return the result for an unrelated object that has the name of a part."""
        description = f'{conflicting.resource.kind} "{conflicting.name}"'
        if not conflicting.deleting:
            text = describe_foreign(conflicting, scheduled_machine)
            return _failure_result(
                self._backoff.record_failure(scheduled_machine, MachineReason.FOREIGN_OBJECT, text, now)
            )
        text = f"waiting until the previous {description} is deleted"
        not_ready = new_condition(MachineCondition.MACHINE_READY, False, MachineReason.NO_MACHINE, text)
        return BackendResult(done=False, requeue_at=now + POLL_INTERVAL, conditions=(not_ready,))


def _find_conflict(objects: CapiObjects, plan: CreationPlan) -> Unstructured | None:
    """Return an unrelated object with the name and kind of a part that must be created, or None."""
    needed = [kind.resource for part, kind in plan.kinds.items() if objects.part(part) is None]
    kinds = {(resource.group, resource.kind) for resource in needed}
    # All foreign objects have the name of the parts, so only the kind is compared.
    return next((entry for entry in objects.foreign if (entry.resource.group, entry.resource.kind) in kinds), None)


def _failure_result(failure: CreationFailure) -> BackendResult:
    not_ready = new_condition(MachineCondition.MACHINE_READY, False, failure.reason, failure.text)
    return BackendResult(
        done=False, requeue_at=failure.retry_at, conditions=(not_ready,), error=failure.text, reason=failure.reason
    )
