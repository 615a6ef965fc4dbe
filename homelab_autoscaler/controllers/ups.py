"""The UPS controller: stores the state of each pool's UPS in the Group's status.

The claim and slot controllers act on that status. See docs/use-cases/power-cut.md.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import merge_conditions, without_conditions
from homelab_api.v2alpha1 import Group, UpsState, UpsStatus
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.group import write_group_status
from homelab_autoscaler.runtime import ApiError, ControllerBuilder, Manager, Request, Result, last_jump
from homelab_autoscaler.runtime.controller.predicate import objects
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.ups.reading import FailureReason, ReadFailure
from homelab_autoscaler.ups.report import CONDITION_TYPES, ups_conditions, ups_events
from homelab_autoscaler.ups.shedding import has_lost_ready_machine
from homelab_autoscaler.ups.state import next_status, resumes_at, sheds_at

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies

_NO_READER: Final = ReadFailure(FailureReason.NOT_ALLOWED, "no NUT server is allowed. Set the Helm value ups.servers")


class UpsReconciler:
    """Reconciles Groups that have or had `spec.ups`."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Apply the latest reading to the Group's status."""
        deps, reader = self._deps, self._deps.options.ups_reader
        group = deps.cached.groups.get(request.name, request.namespace)
        if group is None or group.spec.ups is None:
            if reader is not None:
                reader.forget(request.namespace, request.name)
            deps.operator.checked_ups.discard((request.namespace, request.name))
            # A spec that cannot be parsed may still have a UPS.
            if group is not None and not group.spec.unsupported_reason:
                conditions = without_conditions(group.status.conditions, *CONDITION_TYPES)
                self._write(group, _with_status(group, ups=None, conditions=conditions))
            return Result()
        result = _NO_READER if reader is None else reader.latest(group)
        if result is None:
            return Result(requeue_after=deps.settings.retry_interval)
        now = deps.clock.now()
        is_on_battery = group.status.ups is not None and group.status.ups.state is UpsState.ON_BATTERY
        has_lost_machine = is_on_battery and any(map(has_lost_ready_machine, deps.operator.pool_snapshots(group)))
        status = next_status(group, result, now, has_lost_machine=has_lost_machine, jump=last_jump(deps.clock))
        updated = _with_status(group, ups=status)
        changes = ups_conditions(updated, result, find_active_freeze(group, now))
        updated = _with_status(updated, conditions=merge_conditions(group.status.conditions, changes, now))
        try:
            self._write(group, updated)
        except ApiError as error:
            if error.is_persistent:  # The pool must not wait for a write that will not succeed.
                deps.operator.checked_ups.add((group.namespace, group.name))
            raise
        if updated.status == group.status:  # After a write, the guards wait until the cache shows it.
            deps.operator.checked_ups.add((group.namespace, group.name))
        due_at = sheds_at(group.spec.ups, status) or resumes_at(group.spec.ups, status)
        if due_at and due_at.microsecond:  # `next_status` counts in whole seconds.
            due_at = due_at.replace(microsecond=0) + timedelta(seconds=1)
        return deps.requeue_by(due_at if due_at and due_at > now else None, now)

    def _write(self, group: Group, updated: Group) -> None:
        if updated.status == group.status:
            return
        ups = updated.status.ups
        # A merge patch removes only the fields that it sets to null.
        unset = dict.fromkeys(UpsStatus().model_dump(by_alias=True))
        status = {
            "ups": unset | ups.to_json() if ups else None,
            "conditions": [entry.to_json() for entry in updated.status.conditions],
        }
        write_group_status(self._deps, group, status)
        for event in ups_events(group, updated):
            self._deps.recorder.event(group, event.type, event.reason, event.message)


def _with_status(group: Group, **fields: object) -> Group:
    return group.model_copy(update={"status": group.status.model_copy(update=fields)})


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the UPS controller."""
    has_ups = objects(lambda group: group.spec.ups is not None or group.status.ups is not None)
    controller = (
        ControllerBuilder(manager, "ups")
        .for_(Group, predicate=has_ups, namespace=deps.options.namespace)
        .complete(ErrorReporter(deps, UpsReconciler(deps), deps.cached.groups.get))
    )
    if deps.options.ups_reader is not None:
        deps.options.ups_reader.subscribe(lambda namespace, name: controller.enqueue(Request(namespace, name)))
