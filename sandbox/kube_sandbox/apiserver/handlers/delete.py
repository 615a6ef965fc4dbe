"""The delete and deletecollection verbs: preconditions, grace periods, finalizers and propagation policies.

An object is removed if nothing blocks its deletion. Otherwise it only gets a deletionTimestamp. The garbage collector,
the namespace controller and the kubelet do the remaining work, as in a real cluster.
"""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import conflict, details_of, forbidden, not_found, stale, success
from kube_sandbox.apiserver.handlers.context import SYSTEM_NAMESPACES, ApiCall, ServerState
from kube_sandbox.apiserver.handlers.options import DeleteOptions, parse_list_options
from kube_sandbox.apiserver.handlers.read import ReadHandler, SelectionPredicate

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.resources import Resource
    from kube_sandbox.apiserver.store import Key, StoredObject

FOREGROUND_FINALIZER = "foregroundDeletion"
ORPHAN_FINALIZER = "orphan"
CRD_FINALIZER = "customresourcecleanup.apiextensions.k8s.io"
_CRD_COLLECTION = "apiextensions.k8s.io/customresourcedefinitions"
# How many times a delete is attempted if the object changes while admission is running.
_MAX_ATTEMPTS = 6
_ORPHAN_WARNING = (
    "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set "
    "propagationPolicy=Orphan to suppress this warning"
)


class DeleteHandler:
    """Handles delete and deletecollection requests."""

    def __init__(self, state: ServerState, reader: ReadHandler) -> None:
        self._state = state
        self._reader = reader

    async def delete(self, call: ApiCall, options: DeleteOptions) -> JsonObject:
        """Delete one object.

        Returns:
            A Success Status if the object was removed. The object itself if it is terminating or its strategy sets
            `returns_deleted`.

        Raises:
            ApiStatusError: 404 if the object does not exist, 409 if a precondition fails, or an admission denial.
        """
        resource = call.resource
        if resource.strategy.orphans_by_default and not options.propagation and options.orphan is None:
            call.warn(_ORPHAN_WARNING)
        body, removed = await self.admit_and_delete(call, call.key, options, name=call.target.name)
        if removed and not resource.strategy.returns_deleted:
            details = details_of(resource.plural, resource.group, call.target.name)
            return success(details={**details, "uid": body["metadata"]["uid"]})
        return body

    async def delete_collection(self, call: ApiCall, options: DeleteOptions) -> tuple[list[JsonObject], JsonObject]:
        """Delete the objects that match the selectors. Return their previous states and the list metadata."""
        query_options = parse_list_options(call.request)
        selection = SelectionPredicate.from_request(call, query_options)
        items, metadata = self._reader.list_page(selection, query_options)
        previous_states = []
        for item in items:
            current = self._state.collection(call.resource).get(item.key)
            if current is not None and current.uid == item.uid:
                before = self._state.load(call.resource, current)
                await self.admit_and_delete(call, item.key, options, name="")
                previous_states.append(before)
        return previous_states, metadata

    async def admit_and_delete(
        self, call: ApiCall, key: Key, options: DeleteOptions, *, name: str
    ) -> tuple[JsonObject, bool]:
        """Run admission, then remove an object or start its graceful deletion.

        Args:
            call: The request, used for admission and the write log.
            key: The key of the object.
            options: The delete options.
            name: The name in the admission request. Empty for deletecollection.

        Returns:
            The last state of the object, and whether it was removed.
        """
        resource = call.resource
        state = self._state
        for _ in range(_MAX_ATTEMPTS):
            stored = state.collection(resource).get(key)
            if stored is None:
                raise not_found(resource.plural, resource.group, key.name)
            _check_preconditions(resource, key, options, stored)
            old = state.load(resource, stored)
            # Of the system namespaces, only the last one, kube-node-lease, may be deleted.
            if resource.collection == "/namespaces" and key.name in SYSTEM_NAMESPACES[:3]:
                raise forbidden("namespaces", "", key.name, "this namespace may not be deleted")
            if state.admission.handles(call, "DELETE", subresource=""):
                await state.admission.review(
                    call, "DELETE", new=None, old=old, options=options.to_json(), name=name, dry_run=options.dry_run
                )
                if state.collection(resource).get(key) is not stored:
                    continue  # The object changed during admission, so check the new version.
            return self._remove_or_start_deletion(call, key, old, options)
        raise stale(resource.plural, resource.group, key.name)

    def _remove_or_start_deletion(
        self, call: ApiCall, key: Key, old: JsonObject, options: DeleteOptions
    ) -> tuple[JsonObject, bool]:
        resource = call.resource
        body = {**old, "metadata": dict(old["metadata"])}
        meta = body["metadata"]
        _set_finalizers(resource, meta, options)
        grace = _grace_period(resource, old, options)
        removal_blocked = bool(meta.get("finalizers")) or grace > 0 or _has_namespace_finalizers(resource, body)
        if not removal_blocked:
            if options.dry_run:
                return old, True
            return self._state.remove(call, key), True
        changed = meta.get("finalizers") != old["metadata"].get("finalizers")
        changed |= self._set_deletion_timestamp(resource, body, grace)
        if not changed:
            return old, False
        if options.dry_run:
            return body, False
        return self._state.put(call, key, body), False

    def _set_deletion_timestamp(self, resource: Resource, body: JsonObject, grace: int) -> bool:
        """Set the deletionTimestamp or shorten the grace period. Return whether the object changed."""
        meta = body["metadata"]
        now = self._state.clock.now()
        if "deletionTimestamp" not in meta:
            meta["deletionTimestamp"] = _format_time(now + timedelta(seconds=grace))
            if resource.collection != "/namespaces":
                meta["deletionGracePeriodSeconds"] = grace
            if "generation" in meta:
                meta["generation"] += 1
            if resource.collection == "/namespaces":
                body["status"] = {**body.get("status", {}), "phase": "Terminating"}
            if resource.collection == _CRD_COLLECTION:
                _set_crd_terminating(body, _format_time(now))
            return True
        current_grace = meta.get("deletionGracePeriodSeconds", 0)
        if grace >= current_grace:
            return False
        # The shorter grace period counts from the first delete request.
        end = datetime.fromisoformat(meta["deletionTimestamp"]) - timedelta(seconds=current_grace - grace)
        meta["deletionTimestamp"] = _format_time(max(end, now))
        meta["deletionGracePeriodSeconds"] = grace
        return True


def _format_time(timestamp: datetime) -> str:
    return timestamp.strftime("%Y-%m-%dT%H:%M:%SZ")


def _check_preconditions(resource: Resource, key: Key, options: DeleteOptions, stored: StoredObject) -> None:
    if options.uid and options.uid != stored.uid:
        raise conflict(
            resource.kind,
            resource.group,
            key.name,
            f"the UID in the precondition ({options.uid}) does not match the UID in record ({stored.uid}). "
            "The object might have been deleted and then recreated",
        )
    if options.resource_version and options.resource_version != str(stored.revision):
        raise conflict(
            resource.kind,
            resource.group,
            key.name,
            f"the ResourceVersion in the precondition ({options.resource_version}) does not match the ResourceVersion "
            f"in record ({stored.revision}). The object might have been modified",
        )


def _set_finalizers(resource: Resource, meta: JsonObject, options: DeleteOptions) -> None:
    """Set the garbage collector finalizer for the propagation policy, and the cleanup finalizer of a CRD."""
    finalizers = list(meta.get("finalizers") or [])
    policy = options.propagation if resource.strategy.garbage_collected else ""
    if not policy and resource.strategy.garbage_collected:
        if options.orphan is not None:  # The deprecated orphanDependents option.
            policy = "Orphan" if options.orphan else "Background"
        elif ORPHAN_FINALIZER in finalizers or FOREGROUND_FINALIZER in finalizers:
            policy = ""  # Keep the finalizer that the object already has instead of applying the default.
        elif resource.strategy.orphans_by_default:
            policy = "Orphan"
    if policy:
        finalizers = [item for item in finalizers if item not in {FOREGROUND_FINALIZER, ORPHAN_FINALIZER}]
        if policy == "Orphan":
            finalizers.append(ORPHAN_FINALIZER)
        elif policy == "Foreground":
            finalizers.append(FOREGROUND_FINALIZER)
    if resource.collection == _CRD_COLLECTION and "deletionTimestamp" not in meta and CRD_FINALIZER not in finalizers:
        finalizers.append(CRD_FINALIZER)
    if finalizers:
        meta["finalizers"] = finalizers
    else:
        meta.pop("finalizers", None)


def _grace_period(resource: Resource, old: JsonObject, options: DeleteOptions) -> int:
    """Return the grace period in seconds. It is 0 except for Pods that are bound to a node and not finished."""
    if resource.collection != "/pods":
        return 0
    spec, status = old.get("spec") or {}, old.get("status") or {}
    if not spec.get("nodeName") or status.get("phase") in {"Succeeded", "Failed"}:
        return 0
    if options.grace_period is not None:
        return options.grace_period
    seconds: int = spec.get("terminationGracePeriodSeconds", 30)
    return seconds


def _has_namespace_finalizers(resource: Resource, body: JsonObject) -> bool:
    return resource.collection == "/namespaces" and bool((body.get("spec") or {}).get("finalizers"))


def _set_crd_terminating(body: JsonObject, now: str) -> None:
    status = {**body.get("status", {})}
    conditions = [item for item in status.get("conditions") or [] if item["type"] != "Terminating"]
    conditions.append(
        {
            "type": "Terminating",
            "status": "True",
            "lastTransitionTime": now,
            "reason": "InstanceDeletionPending",
            "message": "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
        }
    )
    status["conditions"] = conditions
    body["status"] = status
