"""A minimal reconciler that drives the schedule decision table and a backend for one ScheduledMachine."""

from datetime import timedelta

from homelab_api.conditions import merge_conditions
from homelab_api.fivespot.v1beta1 import FINALIZER, ScheduledMachine
from homelab_api.meta import format_time, parse_duration
from homelab_autoscaler.runtime import ApiError, MergePatch
from homelab_autoscaler.schedule.backend.base import RemovalCause, RemovalRequest
from homelab_autoscaler.schedule.table import ScheduleAction, ScheduleInput, match_schedule_rule

STATUS_REF_FIELDS = {
    "nodeRef": "node",
    "machineRef": "machine",
    "bootstrapRef": "bootstrap",
    "infrastructureRef": "infrastructure",
}
_RETRY_DELAY = timedelta(seconds=1)


class BackendReconciler:
    """Reconciles a ScheduledMachine using only the backend's interface.

    It has no watches. It runs again when the backend requests a requeue, after a status change, and when the test calls
    `wake`.

    Attributes:
        due: The time of the next reconcile, or None if none is scheduled.
        errors: The API errors that reconciles raised.
    """

    def __init__(self, client, clock, backend, name, namespace):
        self._client = client
        self._clock = clock
        self._backend = backend
        self._key = (name, namespace)
        self.open = True
        self.due = clock.now()
        self.outcome = None
        self.errors = []

    def wake(self):
        self.due = self._clock.now()

    def tick(self):
        """Reconcile once."""
        now = self._clock.now()
        self.due = None
        try:
            for machine in self._list_machine():
                self._reconcile(machine, now)
        except ApiError as error:
            self.errors.append(error)
            self.due = now + _RETRY_DELAY

    def _list_machine(self):
        """Read the ScheduledMachine with a list, as a cache does. The operator never sends a GET for it."""
        name, namespace = self._key
        return [machine for machine in self._client.list(ScheduledMachine, namespace).items if machine.name == name]

    def _reconcile(self, machine, now):
        if FINALIZER not in machine.metadata.finalizers and not machine.deleting:
            self._client.patch(ScheduledMachine, *self._key, MergePatch({"metadata": {"finalizers": [FINALIZER]}}))
            self.due = now
            return
        observed = self._backend.observe(machine, now)
        inputs = ScheduleInput(
            reclaim_requested=observed.reclaim_request is not None,
            deleting=machine.deleting,
            kill_switch=machine.spec.kill_switch,
            enabled=machine.spec.is_enabled,
            in_window=self.open,
            exists=observed.exists,
            terminating=observed.terminating,
        )
        action = match_schedule_rule(inputs).action
        started = None
        outcome = None
        if action in {
            ScheduleAction.REMOVE_AFTER_GRACE_PERIOD,
            ScheduleAction.CONTINUE_REMOVAL,
            ScheduleAction.REMOVE_FOR_DELETION,
            ScheduleAction.REMOVE_FOR_KILL_SWITCH,
        }:
            started = machine.status.shutdown_started_at or now.replace(microsecond=0)
            outcome = self._backend.remove(
                machine, observed, self._removal_request(machine, observed, action, started), now
            )
            if action is ScheduleAction.REMOVE_FOR_DELETION and outcome.done:
                outcome = self._backend.clean_up(machine, observed, now)
                if outcome.done:
                    finalizers = [entry for entry in machine.metadata.finalizers if entry != FINALIZER]
                    patch = MergePatch({"metadata": {"finalizers": finalizers}})
                    self._client.patch(ScheduledMachine, *self._key, patch)
                    return
        elif action is ScheduleAction.RECLAIM:
            outcome = self._backend.reclaim(machine, observed, now)
        elif action is ScheduleAction.CREATE:
            outcome = self._backend.create(machine, observed, now)
        elif action is ScheduleAction.MAINTAIN:
            outcome = self._backend.maintain(machine, observed, now)
        self.outcome = outcome
        self._write_status(machine, observed, outcome, started, now)

    def _removal_request(self, machine, observed, action, started):
        grace = parse_duration(machine.spec.graceful_shutdown_timeout)
        drain = parse_duration(machine.spec.node_drain_timeout)
        if action is ScheduleAction.REMOVE_FOR_KILL_SWITCH or machine.spec.kill_switch:
            return RemovalRequest(RemovalCause.KILL_SWITCH, started, timedelta())
        if action is ScheduleAction.REMOVE_FOR_DELETION:
            return RemovalRequest(RemovalCause.DELETION, started, drain)
        return RemovalRequest(RemovalCause.WINDOW, started + (grace if observed.may_run_pods else timedelta()), drain)

    def _write_status(self, machine, observed, outcome, started, now):
        refs = outcome.refs if outcome is not None and outcome.refs is not None else observed.refs
        updates = [*observed.conditions, *(outcome.conditions if outcome is not None else ())]
        conditions = merge_conditions(machine.status.conditions, updates, now)
        status = {
            **{name: self._to_json(getattr(refs, field)) for name, field in STATUS_REF_FIELDS.items()},
            "providerID": refs.provider_id,
            "appliedNodeTaints": [taint.to_json() for taint in refs.taints],
            "shutdownStartedAt": format_time(started) if started else None,
            "conditions": [entry.to_json() for entry in conditions],
        }
        if outcome is not None and outcome.reclaim is not None:
            status["reclaim"] = outcome.reclaim.to_replacement_patch()
        written = self._client.patch_status(machine, status)
        changed = written.metadata.resource_version != machine.metadata.resource_version
        if changed or (outcome is not None and outcome.refs is not None and not outcome.error):
            self.due = now
        elif outcome is not None:
            self.due = outcome.requeue_at

    @staticmethod
    def _to_json(ref):
        return None if ref is None else ref.to_json()
