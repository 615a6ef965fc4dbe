"""The disruption controller, which computes the status of PodDisruptionBudgets from the pods they select."""

import math
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, cast, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH, ApiClient
from kube_sandbox.framework.controller import Controller
from kube_sandbox.framework.discovery import Discovery

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

_EVICTION_TIMEOUT: Final = timedelta(minutes=2)
"""An evicted pod that is still not deleted after this time counts as healthy again."""


class DisruptionController(Controller[ObjectKey]):
    """Keeps the status of PodDisruptionBudgets up to date.

    With an integer `minAvailable`, the expected pod count is the number of selected pods. Otherwise it is the sum of
    `spec.replicas` of the pods' controllers, and pods without a controller are not counted, as upstream.
    """

    component = "controllermanager"  # The source that the real controller gives its Events.

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._discovery = Discovery(client)
        self._budgets = self.informer(resources.POD_DISRUPTION_BUDGETS)
        self._pods = self.informer(resources.PODS)
        self._budgets.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)
        self._pods.on_change(self._pod_changed)

    def _pod_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        for budget in self._budgets.items():
            if any(pod is not None and _budget_selects(budget, pod) for pod in (old, new)):
                self.queue.add(objects.key(budget))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Update the status of one PodDisruptionBudget."""
        budget = self._budgets.get(key)
        if budget is None:
            return None
        pods = self._pods.where(lambda pod: _budget_selects(budget, pod))
        scale = await self._expected_scale(budget, pods) if _needs_scale(budget) else None
        status, requeue_after = budget_status(budget, pods, scale, self.clock.now())
        before = objects.status(budget)
        # Skip the write if nothing changed. An absent `disruptedPods` equals an empty one.
        if all(before.get(field) == value for field, value in status.items() if field != "disruptedPods") and (
            (before.get("disruptedPods") or {}) == status["disruptedPods"]
        ):
            return requeue_after
        # A merge patch merges maps, so removed entries must be set to null explicitly.
        disrupted = dict.fromkeys(before.get("disruptedPods") or {}) | status["disruptedPods"]
        version = objects.metadata(budget)["resourceVersion"]
        patch = {"metadata": {"resourceVersion": version}, "status": {**status, "disruptedPods": disrupted or None}}
        target = resources.path(resources.POD_DISRUPTION_BUDGETS, *key, sub="status")
        self._budgets.observe(await self.client.patch(target, patch, MERGE_PATCH))
        return requeue_after

    async def _expected_scale(self, budget: JsonObject, pods: list[JsonObject]) -> int:
        """Return the sum of `spec.replicas` of the pods' controllers."""
        total = 0
        seen: set[str] = set()
        for pod in pods:
            owner = objects.controller_of(pod)
            if owner is None or owner["uid"] in seen:
                continue
            seen.add(str(owner["uid"]))
            try:
                info = await self._discovery.resource(str(owner["apiVersion"]), str(owner["kind"]))
                workload = await self.client.get(resources.path(info, objects.namespace(pod), str(owner["name"])))
            except (LookupError, ApiStatusError) as error:
                if isinstance(error, ApiStatusError) and error.code != 404:
                    raise
                message = f"found no controllers for pod {objects.name(pod)}"
                await self.events.record(budget, "Warning", "CalculateExpectedPodCountFailed", message)
                continue
            total += int(objects.spec(workload).get("replicas") or 0)
        return total


def _budget_selects(budget: JsonObject, pod: JsonObject) -> bool:
    selector = objects.spec(budget).get("selector")
    return objects.namespace(budget) == objects.namespace(pod) and objects.selector_matches(
        selector, objects.labels(pod)
    )


def _needs_scale(budget: JsonObject) -> bool:
    """Return whether the budget is relative to the total replicas: `maxUnavailable`, or `minAvailable` in percent."""
    spec = objects.spec(budget)
    return spec.get("maxUnavailable") is not None or isinstance(spec.get("minAvailable"), str)


def _resolve_int_or_percent(value: int | str, total: int) -> int:
    """Resolve an integer or a percentage of `total`, rounding up."""
    if isinstance(value, str):
        return math.ceil(int(value.rstrip("%")) * total / 100)
    return value


def budget_status(
    budget: JsonObject, pods: list[JsonObject], scale: int | None, now: datetime
) -> tuple[JsonObject, float | None]:
    """Compute the status of a PodDisruptionBudget.

    Args:
        budget: The PodDisruptionBudget.
        pods: The pods that it selects.
        scale: The total replicas of the pods' controllers, or None if the budget does not need it.
        now: The current time, used to expire `disruptedPods` entries.

    Returns:
        The status, and the seconds until the next `disruptedPods` entry expires (None if there is none).
    """
    spec = objects.spec(budget)
    live = [pod for pod in pods if not objects.is_finished_pod(pod)]
    expected = len(pods) if scale is None else scale
    if (unavailable := spec.get("maxUnavailable")) is not None:
        desired = max(expected - _resolve_int_or_percent(unavailable, expected), 0)
    else:
        desired = _resolve_int_or_percent(spec.get("minAvailable") or 0, expected)
    # The eviction API adds a pod to `disruptedPods`. Keep the entry until the deletion is visible here or times out.
    disrupted: dict[str, str] = {}
    requeue_after: float | None = None
    not_deleted_names = {objects.name(pod) for pod in live if not objects.is_deleting(pod)}
    for name, evicted_at in (objects.status(budget).get("disruptedPods") or {}).items():
        remaining = ((objects.parse_time(evicted_at) or now) + _EVICTION_TIMEOUT - now).total_seconds()
        if name in not_deleted_names and remaining > 0:
            disrupted[name] = evicted_at
            requeue_after = remaining if requeue_after is None else min(requeue_after, remaining)
    healthy = sum(
        objects.condition_is(pod, "Ready")
        for pod in live
        if not objects.is_deleting(pod) and objects.name(pod) not in disrupted
    )
    allowed = max(healthy - desired, 0) if expected > 0 else 0
    condition_status, reason = ("True", "SufficientPods") if allowed > 0 else ("False", "InsufficientPods")
    condition = {
        "type": "DisruptionAllowed",
        "status": condition_status,
        "reason": reason,
        "message": "",
        "observedGeneration": objects.metadata(budget).get("generation"),
        "lastTransitionTime": objects.format_time(now),
    }
    status = {
        "observedGeneration": objects.metadata(budget).get("generation"),
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "expectedPods": expected,
        "disruptionsAllowed": allowed,
        "disruptedPods": disrupted,
        "conditions": objects.with_condition(list(objects.status(budget).get("conditions") or []), condition),
    }
    return cast("JsonObject", status), requeue_after
