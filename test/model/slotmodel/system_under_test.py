"""The real controllers and Job monitor, connected to the fake API server."""

from __future__ import annotations

import sys
import traceback
from datetime import timedelta
from functools import cache
from types import SimpleNamespace

from homelab_api import conditions
from homelab_api.meta import KubeObject
from homelab_autoscaler.claim import create
from homelab_autoscaler.controllers import setup
from homelab_autoscaler.controllers.dependencies import ControllerOptions
from homelab_autoscaler.lifecycle import snapshot_readers
from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.lifecycle.node.heartbeat import _LeaseHistory
from homelab_autoscaler.lifecycle.node.identity import recorded_identity, reported_identity
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
from homelab_autoscaler.lifecycle.status import SlotStatusWriter
from homelab_autoscaler.reclaim import auto_return
from homelab_autoscaler.reclaim.eject import Ejector
from homelab_autoscaler.runtime import ApiError, Request
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot import annotation_values, job_identity
from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from slotmodel import schedule_clock
from slotmodel.fake_api import (
    NAMESPACE,
    NODE,
    SLOT,
    ModelCache,
    ModelClient,
    ModelClock,
    ModelLeadership,
    ReconcileContext,
)
from slotmodel.object_store import FLAPPING_TICKS, MAX_ATTEMPTS, NOW, OLDEST, RETURN_PAUSES, RETURN_TICKS, TICK, VISIBLE
from slotmodel.state import CLAIM_NAMES

SETTINGS = Settings().model_copy(
    update={
        "job_timeout": 2.0 * TICK,
        "monitor_poll": 1.0 * TICK,
        "registration_wait": 1.0 * TICK,
        "gate_timeout": 2.0 * TICK,
        "uncordon_retry_max": 1.0,
        "deadline_slack": TICK - 1.0,
        "lock_timeout": 2.0 * TICK,
        "stuck_floor": 1.0 * TICK,
        "drain_pass": 1.0,
        "requeue_delay": 1.0,
        "retry_interval": 1.0 * TICK,
        "never_used_wait": 1.0 * TICK,
        "job_failure_target_grace": 1.0 * TICK,
        "off_settle": 2.0 * TICK,
        "lease_silence": 1.0 * TICK,
        "shutdown_pause": 7.0 * TICK,
        "flapping_limit": 4,
        "flapping_window": float(FLAPPING_TICKS * TICK),
        "flapping_pause": 3.0 * TICK,
        "max_attempts": MAX_ATTEMPTS,
        "exhausted_after": 5.0 * TICK,
        "finalizer_poll": 1.0 * TICK,
        "claim_ttl": 5.0 * TICK,
        "collect_min": 3.0 * TICK,
        "idle_resync": 5.0 * TICK,
        "name_wait": 0.0,
        "return_grace": float(RETURN_TICKS * TICK),
    }
)
"""Settings scaled down to a few ticks. Their relative order matches the defaults."""
JOB_TTL = 4
"""Ticks for which a finished Job is kept."""
NODE_LAG = 1
"""Ticks without a heartbeat after which a Node becomes Unknown."""
SILENT_AFTER = round(SETTINGS.lease_silence / TICK)
"""Ticks without a Lease renewal after which the kubelet counts as stopped."""
WINDOW = round(SETTINGS.boot_budget / TICK)


def _claim_name(slot):
    """Return the next claim name in the rotation, based on the slot's last claim."""
    last = slot.status.last_claim
    if last is not None and last.name in CLAIM_NAMES:
        return CLAIM_NAMES[CLAIM_NAMES.index(last.name) - 2]
    return "s-x" if last is not None and last.name in {"a", "b"} else CLAIM_NAMES[0]


class _NullLogger:
    def event(self, *args, **kwargs):
        pass

    info = warning = exception = debug = event


class _Manager:
    """The parts of the manager that controller setup needs."""

    def __init__(self, stage):
        self.clock = ModelClock(stage)
        self.client = ModelClient(stage)
        self.cache = ModelCache(stage)
        self.recorder = _NullLogger()
        self.leadership = ModelLeadership(stage)
        self.reconcilers = {}

    def add_controller(self, spec, reconciler):
        """Keep the reconciler without its wrappers. The search decides when it runs, so watches are ignored."""
        reconciler = getattr(reconciler, "inner", reconciler)
        self.reconcilers[spec.name] = getattr(reconciler, "_inner", reconciler)
        return SimpleNamespace(enqueue=lambda request: None)


def _memoize_pure_functions(patch):
    """Memoize the operator's pure functions, which the search calls repeatedly with the same arguments.

    Objects are interned, so identity works as a cache key. Snapshots are immutable, so reconciles of the same objects
    share one snapshot and its cached results.
    """
    patch.setattr(annotation_values, "read_time", cache(annotation_values.read_time))
    patch.setattr(ShutdownRecord, "parse", cache(ShutdownRecord.parse))
    patch.setattr(KubeObject, "to_json", _memoize_by_identity(KubeObject.to_json))
    patch.setattr(PendingShutdown, "read", _memoize_by_identity(PendingShutdown.read))
    patch.setattr(job_identity, "identify_job", _memoize_by_identity(job_identity.identify_job))
    for function in (read_lock, reported_identity, recorded_identity):
        known = _memoize_by_identity(function)
        # Patch every module that imported the function by name.
        for module in list(sys.modules.values()):  # noqa: TID251
            if vars(module).get(function.__name__) is function and module.__name__.startswith("homelab_autoscaler."):
                patch.setattr(module, function.__name__, known)
    patch.setattr(snapshot_readers, "SlotSnapshot", _SnapshotCache(SlotSnapshot))
    for method_name in ("decision_input", "settle_until", "shutdown_ended_at"):
        patch.setattr(SlotSnapshot, method_name, _memoize_on_snapshot(method_name, getattr(SlotSnapshot, method_name)))


def _memoize_by_identity(function):
    """Memoize a function by the identity of its argument, which is kept so that its id is not reused."""
    known = {}

    def answer(entry):
        found = known.get(id(entry))
        if found is None:
            found = known[id(entry)] = (entry, function(entry))
        return found[1]

    return answer


def _memoize_on_snapshot(name, method):
    """Memoize a snapshot method on the snapshot itself."""

    def answer(scope, **how):
        known = scope.__dict__
        key = (name, *how.values())
        if key not in known:
            known[key] = method(scope, **how)
        return known[key]

    return answer


def _filter_conditions(write):
    """Wrap the status writer so that it writes only the conditions that the search keeps."""

    def written(reporter, scope, fields, changes, drop):
        return write(reporter, scope, fields, [entry for entry in changes if entry.type in VISIBLE], drop)

    return written


class _SnapshotCache:
    """Creates each distinct snapshot once."""

    def __init__(self, kind):
        self._kind = kind
        self._known = {}

    def __call__(self, *, slot, group, claims, reclaim, node, jobs, schedules, **facts):
        objects = (slot, group, reclaim, node, *claims, None, *jobs, None, *schedules)
        key = (*map(id, objects), *facts.values())
        found = self._known.get(key)
        if found is None:
            found = self._known[key] = self._kind(
                slot=slot,
                group=group,
                claims=claims,
                reclaim=reclaim,
                node=node,
                jobs=jobs,
                schedules=schedules,
                **facts,
            )
        return found


class SystemUnderTest:
    """Runs one reconcile of one controller, or one step of the Job monitor."""

    def __init__(self, patch):
        """Set up the controllers. `patch` is a pytest monkeypatch."""
        for name, module in list(sys.modules.items()):  # noqa: TID251 - patches only this project
            if name.startswith("homelab_autoscaler.") and hasattr(module, "log"):
                patch.setattr(module, "log", _NullLogger())
        _memoize_pure_functions(patch)
        # No decision reads these status fields and the search drops them, so skip computing them.
        patch.setattr(SlotStatusWriter, "_phase_fields", lambda reporter, scope: {})
        patch.setattr(JobPodInspector, "check_start_problem", lambda pods, job, now: ("", None))
        patch.setattr(SlotStatusWriter, "_write", _filter_conditions(SlotStatusWriter._write))
        patch.setattr(conditions, "sanitize_message", lambda text, limit=0: "")
        patch.setattr(create, "next_claim_name", _claim_name)
        self.stage = ReconcileContext()
        schedule_clock.install_clock(patch, self.stage)
        pauses = tuple(timedelta(seconds=TICK * ticks) for ticks in RETURN_PAUSES)
        patch.setattr(auto_return, "_RETURN_DELAYS", pauses)
        patch.setattr(Ejector, "_has_timed_out", lambda ejection, uid: self.stage.late())
        manager = _Manager(self.stage)
        deps = setup.setup_controllers(manager, SETTINGS, ControllerOptions())
        self._slot = manager.reconcilers["slot"]
        self._claim = manager.reconcilers["claim"]
        self._schedule = manager.reconcilers["schedule"]
        self._reclaim = manager.reconcilers["reclaim"]
        self._request = manager.reconcilers["owner-request"]
        self._pulse = deps.heartbeats
        self._lost = (deps.startup_canceller._deleted_jobs, deps.pods._observations, deps.unlaunched._claim_uids)
        deps.started_at = NOW - timedelta(seconds=TICK * OLDEST)
        operations = manager.reconcilers["operation"]
        self._monitor = operations._monitor
        operations.track = self._ensure_monitor
        self.surprises = {}

    def _ensure_monitor(self, namespace, name):
        self.stage.monitoring = True

    def run(self, which):
        """Run one reconcile against the current contents of the fake API server.

        The heartbeat memory is () or (lease unchanged, age in ticks, changed, unknown), as of the start of the
        reconcile. All other in-memory state is cleared, because it would belong to a different search state.

        Args:
            which: "slot", "monitor", "reclaim", "request", "claim NAME" or "schedule NAME".

        Returns:
            The heartbeat memory afterwards, or None if the reconcile did not read it.
        """
        self._pulse._history = _HeartbeatMemory(self.stage)
        self._pulse._recent_samples = {}
        for memory in self._lost:
            memory.clear()
        try:
            if which == "slot":
                self._slot.reconcile(Request(NAMESPACE, SLOT))
            elif which == "reclaim":
                self._reclaim.reconcile(Request(NAMESPACE, SLOT))
            elif which == "request":
                self._request.reconcile(Request("", NODE))
            elif which == "monitor":
                if self._monitor(NAMESPACE, SLOT) is not None:
                    self.stage.monitoring = True
            else:
                kind, _, name = which.partition(" ")
                reconciler = self._claim if kind == "claim" else self._schedule
                reconciler.reconcile(Request(NAMESPACE, name))
        except (ApiError, LockHeldError):
            # The monitor retries after an error, and a controller's request is requeued.
            self.stage.monitoring = self.stage.monitoring or which == "monitor"
        except Exception as error:  # noqa: BLE001 - the runtime also catches and counts every exception
            self.stage.monitoring = self.stage.monitoring or which == "monitor"
            where = traceback.extract_tb(error.__traceback__)[-1]
            self.surprises.setdefault(f"{which}: {type(error).__name__}: {error} ({where.name}:{where.lineno})", error)
        return _encode_memory(self._pulse._history) if "memory" in self.stage.looked else None


class _HeartbeatMemory(dict):
    """The operator's heartbeat memory, loaded on first access so that the access is recorded."""

    def __init__(self, stage):
        super().__init__()
        self._stage = stage

    def _recalled(self):
        if "memory" not in self._stage.looked:
            self.update(_decode_memory(self._stage.fact("memory"), self._stage.begun))
        return super()

    def get(self, name, default=None):
        return self._recalled().get(name, default)

    def pop(self, name, default=None):
        return self._recalled().pop(name, default)


_PRESENT_LEASE = "lease/1"


def _decode_memory(memory, shift):
    if not memory:
        return {}
    same, age, changed, unknown = memory
    return {NODE: _LeaseHistory(_PRESENT_LEASE if same else "lease/0", -float((age + shift) * TICK), changed, unknown)}


def _encode_memory(seen):
    entry = seen.get(NODE)
    if entry is None:
        return ()
    if entry.version != _PRESENT_LEASE:  # The Lease changed, so the next read restarts the observation.
        return (False, 0, False, entry.node_unknown)
    return (True, min(SILENT_AFTER, round(-entry.unchanged_since / TICK)), entry.renewal_seen, entry.node_unknown)
