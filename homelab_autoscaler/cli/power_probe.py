"""Checks power control through the operator, without changing the power state.

The command annotates a slot. The operator then runs a probe Job and records the result on the slot.
"""

import secrets
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import Severity, find_condition
from homelab_api.v2alpha1 import Node, SlotCondition, SlotPhase
from homelab_autoscaler.lifecycle.jobs.command import PROBE_TIMEOUT_SECONDS
from homelab_autoscaler.lifecycle.probes import is_debug_request, probe_job_name, probe_type_prefix
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeRecord, ProbeResult

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.runtime import Client, Clock

PROBE_TIMEOUT: Final = PROBE_TIMEOUT_SECONDS + 30.0
"""The default number of seconds to wait for probes. A Job may explain a failure only when its own time is over."""
_POLL_INTERVAL: Final = 0.5
_START_TIMEOUT: Final = 10.0
"""Seconds after which a probe that has not started is given up, if its slot shows a reason."""
_BLOCKING_CONDITIONS: Final = (SlotCondition.INVALID_SLOT, SlotCondition.UNKNOWN_GROUP, SlotCondition.WAITING)
"""No probe can run while one of these reports a problem, such as a shutdown Job whose Secret is missing."""
_BUSY_PHASES: Final = frozenset({SlotPhase.PENDING, SlotPhase.BOOTING, SlotPhase.DRAINING})


def probe_devices(
    client: Client, clock: Clock, slots: Sequence[Node], timeout: float = PROBE_TIMEOUT, request_prefix: str = ""
) -> dict[str, ProbeResult]:
    """Request a probe of each slot and wait for the results.

    Args:
        client: The user's API client.
        clock: The clock to wait on.
        slots: The slots to probe concurrently. They must be in the same namespace.
        timeout: Seconds to wait for all results.
        request_prefix: Selects the type of probe: "" to check the drivers and the power state, or another
            result of `probe_type_prefix`. Add `DEBUG_PROBE_PREFIX` for a transcript.

    Returns:
        A result for every slot, by name. If a probe did not run or finish, the message explains why.
    """
    if not slots:
        return {}
    namespace = slots[0].namespace
    request_id = request_prefix + secrets.token_hex(4)
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_PROBE: request_id}}})
    results: dict[str, ProbeResult] = {}
    requested: list[Node] = []
    for slot in slots:
        if reason := _reason_to_skip(slot, request_prefix):
            results[slot.name] = ProbeResult(ProbeOutcome.SKIPPED, reason)
            continue
        try:
            requested.append(client.patch(Node, slot.name, namespace, patch))
        except ForbiddenError:
            results[slot.name] = ProbeResult(ProbeOutcome.SKIPPED, "a probe requires permission to patch the slot")
    results |= _wait_for_results(client, clock, requested, request_id, timeout)
    return {slot.name: results[slot.name] for slot in slots}


def _wait_for_results(
    client: Client, clock: Clock, slots: Sequence[Node], request_id: str, timeout: float
) -> dict[str, ProbeResult]:
    results: dict[str, ProbeResult] = {}
    waiting = {slot.name: slot for slot in slots}
    requested_at, blocked_since = clock.monotonic(), dict[str, float]()
    while waiting and clock.monotonic() < requested_at + timeout:
        clock.sleep(_POLL_INTERVAL)
        for slot in client.list(Node, slots[0].namespace).items:
            if slot.name not in waiting:
                continue
            waiting[slot.name] = slot
            now, problem = clock.monotonic(), _start_problem(slot)
            result = None if problem else _current_result(slot, request_id, now - requested_at)
            # The Job would report the problem only at its deadline. A short one, such as a failed pull, may pass.
            if problem and now >= blocked_since.setdefault(slot.name, now) + _START_TIMEOUT:
                result = ProbeResult(ProbeOutcome.FAILED, problem)
            if result is not None:
                results[slot.name] = _with_job_name(result, slot, request_id)
                del waiting[slot.name]
    for name, slot in waiting.items():
        results[name] = _with_job_name(_timeout_result(slot, request_id, timeout), slot, request_id)
    return results


def _current_result(slot: Node, request_id: str, seconds_waited: float) -> ProbeResult | None:
    if _has_started(slot, request_id):
        return ProbeRecord.read(slot).result
    if _current_request(slot, request_id) is None:
        return ProbeResult(ProbeOutcome.SKIPPED, "another command is probing the machine. Try again")
    return _blocked_result(slot) if seconds_waited >= _START_TIMEOUT else None


def _start_problem(slot: Node) -> str:
    """Return why the pod of the slot's unfinished probe Job cannot start, or ""."""
    record, power = ProbeRecord.read(slot), find_condition(slot.status.conditions, SlotCondition.POWER)
    if power is None or record.started_at is None or record.result is not None:
        return ""
    return (
        power.message if power.message.startswith(f"Job {probe_job_name(slot, record.started_at)} cannot start") else ""
    )


def _with_job_name(result: ProbeResult, slot: Node, request_id: str) -> ProbeResult:
    started_at = ProbeRecord.read(slot).started_at
    if started_at is None or not _has_started(slot, request_id):
        return result
    return result._replace(job_name=probe_job_name(slot, started_at))


def _current_request(slot: Node, request_id: str) -> str | None:
    """Return the ID of the request that answers ours, or None if a request of another type has replaced ours.

    A slot holds one request. If a concurrent command replaces ours with the same type of probe, both use its result.
    """
    current = slot.metadata.annotations.get(names.ANNOTATION_PROBE, request_id)
    is_same_type = probe_type_prefix(current) == probe_type_prefix(request_id)
    return current if is_same_type and (is_debug_request(current) or not is_debug_request(request_id)) else None


def _has_started(slot: Node, request_id: str) -> bool:
    # The operator copies the request ID when it starts the probe.
    return ProbeRecord.read(slot).request in {request_id, _current_request(slot, request_id)}


def probe_in_all_namespaces(
    client: Client, clock: Clock, slots: Sequence[Node], timeout: float = PROBE_TIMEOUT, request_prefix: str = ""
) -> list[tuple[Node, ProbeResult]]:
    """Like `probe_devices`, for slots of any namespaces. Return each slot with its result."""
    results: list[tuple[Node, ProbeResult]] = []
    for namespace in sorted({slot.namespace for slot in slots}):
        in_namespace = [slot for slot in slots if slot.namespace == namespace]
        by_name = probe_devices(client, clock, in_namespace, timeout, request_prefix)
        results += [(slot, by_name[slot.name]) for slot in in_namespace]
    return results


def _reason_to_skip(slot: Node, request_prefix: str) -> str:
    """Return why the operator does not probe the slot at all, or ""."""
    if slot.spec.power is None and not probe_type_prefix(request_prefix):
        return "the slot uses scripts, which cannot be checked without running them"
    if slot.status.phase is SlotPhase.RECLAIMED:
        return f"the machine is reclaimed. To probe it, run `homelab-autoscaler return {slot.name}` first"
    return ""


def _blocked_result(slot: Node) -> ProbeResult | None:
    """Return why a requested probe has not started, or None if the slot shows no reason."""
    for condition in slot.status.conditions:
        if condition.type in _BLOCKING_CONDITIONS and SlotCondition.severity(condition) is Severity.PROBLEM:
            return ProbeResult(ProbeOutcome.FAILED, f"{condition.reason}: {condition.message}")
    if slot.status.phase in _BUSY_PHASES:
        explain = f"homelab-autoscaler explain {slot.name}"
        return ProbeResult(
            ProbeOutcome.SKIPPED, f"a power operation is in progress. Try again later, or run `{explain}`"
        )
    return None


def _timeout_result(slot: Node, request_id: str, timeout: float) -> ProbeResult:
    if _has_started(slot, request_id):
        # If the Job's pod cannot start, the operator reports why in this condition.
        last_report = next((entry.message for entry in slot.status.conditions if entry.type == SlotCondition.POWER), "")
        describe = f"kubectl describe jobs,pods -n {slot.namespace} -l {names.LABEL_JOB_TYPE}={names.JOB_TYPE_PROBE}"
        message = f"the probe Job did not finish within {timeout:g}s. Run `{describe}`. Last report: {last_report}"
        return ProbeResult(ProbeOutcome.FAILED, message)
    return _blocked_result(slot) or ProbeResult(
        ProbeOutcome.FAILED,
        f"the operator did not start a probe within {timeout:g}s. Check that it is running and manages the namespace "
        f"{slot.namespace} (Helm value pools.namespace)",
    )
