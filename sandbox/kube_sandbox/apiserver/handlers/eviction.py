"""The pods/eviction subresource, which deletes a Pod if its PodDisruptionBudget allows it."""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.objects import with_condition
from kube_sandbox.apimachinery.status import ApiStatusError, bad_request, failure, not_found, success
from kube_sandbox.apiserver.builtin.types import DELETE_OPTIONS
from kube_sandbox.apiserver.handlers.options import DeleteOptions, parse_write_options, validate_delete_options
from kube_sandbox.apiserver.presentation.responses import make_response
from kube_sandbox.apiserver.registry.selectors import label_selector_from_json
from kube_sandbox.apiserver.serializer import body as bodies
from kube_sandbox.apiserver.serializer.decode import DecodeError, decode
from kube_sandbox.apiserver.store import Key, StoredObject

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
    from kube_sandbox.apiserver.handlers.delete import DeleteHandler
    from kube_sandbox.apiserver.request import ApiResponse

_PDB_COLLECTION = "policy/poddisruptionbudgets"
_BLOCKED_MESSAGE = "Cannot evict pod as it would violate the pod's disruption budget."
_RETRY_SECONDS = 10


class EvictionHandler:
    """Handles POST pods/NAME/eviction."""

    def __init__(self, state: ServerState, deleter: DeleteHandler) -> None:
        self._state = state
        self._deleter = deleter

    async def evict(self, call: ApiCall) -> ApiResponse:
        """Delete a Pod unless that would violate a PodDisruptionBudget.

        Raises:
            ApiStatusError: 429 if a PDB blocks the eviction, 500 if several PDBs select the Pod, 404 if the Pod does
                not exist, 409 if a precondition fails.
        """
        request_options = parse_write_options(call.request, "CreateOptions")
        content_type = call.request.headers.get("content-type", "")
        body = bodies.parse_object(call.request.body, content_type, "policy/v1", "Eviction")
        if body.get("kind", "Eviction") != "Eviction":
            raise bad_request(f"the body is a {body.get('kind')}, not an Eviction")
        metadata = body.get("metadata") or {}
        name = metadata.get("name", "") if isinstance(metadata, dict) else ""
        if name != call.target.name:
            raise bad_request("name in URL does not match name in Eviction object")
        options = self._parse_delete_options(body, dry_run=request_options.dry_run)
        stored = self._state.collection(call.resource).get(call.key)
        if stored is None:
            raise not_found("pods", group="", name=call.target.name)
        if self._is_subject_to_pdb(stored):
            self._check_and_decrement(stored, options)
        await self._deleter.admit_and_delete(call, call.key, options, name=call.target.name)
        return make_response(success(201), 201)

    @staticmethod
    def _parse_delete_options(body: JsonObject, *, dry_run: bool) -> DeleteOptions:
        raw = body.get("deleteOptions") or {}
        try:
            raw = decode(raw, DELETE_OPTIONS, path="deleteOptions", unknown=[], go_field="Eviction.deleteOptions")
        except DecodeError as error:
            raise bad_request(f'Eviction in version "v1" cannot be handled as a Eviction: {error}') from None
        for key in ("kind", "apiVersion"):
            raw.pop(key, None)
        if dry_run:
            raw["dryRun"] = ["All"]
        return validate_delete_options(raw)

    @staticmethod
    def _is_subject_to_pdb(stored: StoredObject) -> bool:
        """Return whether PDBs apply to a Pod. They do not apply to pending, finished or terminating Pods."""
        pod = stored.load()
        phase = (pod.get("status") or {}).get("phase")
        return phase not in {"Pending", "Succeeded", "Failed"} and "deletionTimestamp" not in pod["metadata"]

    def _check_and_decrement(self, stored: StoredObject, options: DeleteOptions) -> None:
        """Check the PDB that selects the Pod, if any, and decrement its disruptionsAllowed."""
        budgets = []
        for item in self._state.store.collection(_PDB_COLLECTION).items(stored.key.namespace):
            selector = label_selector_from_json(item.load().get("spec", {}).get("selector"))
            if selector is not None and selector.matches(stored.labels):
                budgets.append(item)
        if not budgets:
            return
        if len(budgets) > 1:
            raise failure(
                500,
                "",  # The Status has no reason.
                "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.",
            )
        budget = budgets[0].load()
        status = budget.get("status") or {}
        pod = stored.load()
        ready = any(
            item.get("type") == "Ready" and item.get("status") == "True"
            for item in (pod.get("status") or {}).get("conditions") or []
        )
        if not ready and self._allows_unready_eviction(budget):
            return
        name = budget["metadata"]["name"]
        if status.get("observedGeneration", 0) < budget["metadata"].get("generation", 0):
            raise _retry_later_error(f"The disruption budget {name} is still being processed by the server.")
        allowed = status.get("disruptionsAllowed", 0)
        if allowed <= 0:
            message = (
                f"The disruption budget {name} needs {status.get('desiredHealthy', 0)} healthy pods and has "
                f"{status.get('currentHealthy', 0)} currently"
            )
            raise _blocked_error(message)
        if options.dry_run:
            return
        # `status` is part of `budget`, so storing the budget saves these changes.
        status["disruptionsAllowed"] = allowed - 1
        if allowed == 1:
            exhausted = {"type": "DisruptionAllowed", "status": "False", "reason": "InsufficientPods", "message": ""}
            exhausted["lastTransitionTime"] = self._state.timestamp()
            status["conditions"] = with_condition(status.get("conditions") or [], exhausted)
        status.setdefault("disruptedPods", {})[stored.key.name] = self._state.timestamp()
        self._state.store.put(_PDB_COLLECTION, Key(stored.key.namespace, name), budget)

    @staticmethod
    def _allows_unready_eviction(budget: JsonObject) -> bool:
        """Return whether an unready Pod can be evicted: with AlwaysAllow, or if the PDB has enough healthy Pods."""
        status = budget.get("status") or {}
        policy = budget["spec"].get("unhealthyPodEvictionPolicy") or "IfHealthyBudget"
        if policy == "AlwaysAllow":
            return True
        return bool(
            status.get("currentHealthy", 0) >= status.get("desiredHealthy", 0) and status.get("desiredHealthy", 0) > 0
        )


def _blocked_error(message: str) -> ApiStatusError:
    return failure(
        429, "TooManyRequests", _BLOCKED_MESSAGE, {"causes": [{"reason": "DisruptionBudget", "message": message}]}
    )


def _retry_later_error(message: str) -> ApiStatusError:
    details = {"retryAfterSeconds": _RETRY_SECONDS, "causes": [{"reason": "DisruptionBudget", "message": message}]}
    return failure(429, "TooManyRequests", _BLOCKED_MESSAGE, details)
