"""The real controllers and Job monitor, connected to the fake API server."""

from __future__ import annotations

import math
import sys
import traceback
from datetime import timedelta
from functools import cache
from types import SimpleNamespace

from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UNREACHABLE

from homelab_api import conditions
from homelab_api.core import CoreNode
from homelab_api.meta import KubeObject
from homelab_autoscaler.claim import create
from homelab_autoscaler.claim import names as claim_names
from homelab_autoscaler.controllers import setup
from homelab_autoscaler.controllers.demand.workloads import Workloads
from homelab_autoscaler.controllers.dependencies import ControllerOptions
from homelab_autoscaler.controllers.slot.dry_run import _Prediction
from homelab_autoscaler.demand.cluster import POOL_KINDS, ClusterView
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.lifecycle import pause, snapshot_readers
from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.lifecycle.node.heartbeat import _LeaseHistory
from homelab_autoscaler.lifecycle.node.identity import reported_identity
from homelab_autoscaler.lifecycle.node.retention import NodeRetention
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
from homelab_autoscaler.lifecycle.status.writer import SlotStatusWriter
from homelab_autoscaler.reclaim import auto_return
from homelab_autoscaler.reclaim.eject import Ejector
from homelab_autoscaler.runtime import ApiError, Request
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot import annotation_values, job_identity
from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.slot.machine_identity import MachineIdentity
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord
from slotmodel import schedule_clock
from slotmodel.fake_api import (
    NAMESPACE,
    NODE,
    SLOT,
    UPS_READING,
    WORKLOAD,
    ModelCache,
    ModelClient,
    ModelClock,
    ModelLeadership,
    ReconcileContext,
)
from slotmodel.object_store import (
    CORDON_PAUSE_TICKS,
    FLAPPING_TICKS,
    MAX_ATTEMPTS,
    NOW,
    OLDEST,
    PROBLEM_CONDITIONS,
    RETURN_PAUSES,
    RETURN_TICKS,
    TICK,
)
from slotmodel.state import CLAIM_NAMES, HeartbeatMemory

SETTINGS = Settings().model_copy(
    update={
        "job_timeout": 2.0 * TICK,
        "monitor_poll": 1.0 * TICK,
        "registration_wait": 1.0 * TICK,
        "gate_timeout": 2.0 * TICK,
        "uncordon_retry_max": 1.0,
        "deadline_slack": TICK - 1.0,
        "lock_timeout": 2.0 * TICK,
        "min_stuck_time": 1.0 * TICK,
        "drain_interval": 1.0,
        "requeue_delay": 1.0,
        "retry_interval": 1.0 * TICK,
        "never_used_wait": 1.0 * TICK,
        "job_failure_target_grace": 1.0 * TICK,
        "power_off_wait": 2.0 * TICK,
        "heartbeat_timeout": 1.0 * TICK,
        "shutdown_pause": 7.0 * TICK,
        "flapping_limit": 4,
        "flapping_window": float(FLAPPING_TICKS * TICK),
        "flapping_pause": 3.0 * TICK,
        "max_attempts": MAX_ATTEMPTS,
        "exhausted_after": 5.0 * TICK,
        "finalizer_poll": 1.0 * TICK,
        "claim_ttl": 5.0 * TICK,
        "min_claim_ttl": 3.0 * TICK,
        "idle_resync": 5.0 * TICK,
        "claim_record_wait": 0.0,
        "return_grace": float(RETURN_TICKS * TICK),
    }
)
"""Settings scaled down to a few ticks. Their relative order matches the defaults."""
JOB_TTL = 4
"""Ticks for which a finished Job is kept."""
NODE_LAG = 1
"""Ticks without a heartbeat after which a Node becomes Unknown."""
HEARTBEAT_TIMEOUT_TICKS = round(SETTINGS.heartbeat_timeout / TICK)
"""Ticks without a Lease renewal after which the kubelet counts as stopped."""
BOOT_WINDOW_TICKS = round(SETTINGS.boot_budget / TICK)
"""Ticks that a claim has to become ready."""


def _claim_name_after(name):
    """Return the next claim name in the rotation. `name` is the name of the previous claim, or ""."""
    if name in CLAIM_NAMES:
        return CLAIM_NAMES[(CLAIM_NAMES.index(name) + 1) % len(CLAIM_NAMES)]
    return "s-x" if name in {"a", "b"} else CLAIM_NAMES[0]


class _NullLogger:
    def event(self, *args, **kwargs):
        pass

    info = warning = exception = debug = event


class _Manager:
    """The parts of the manager that controller setup needs."""

    def __init__(self, context):
        self.clock = ModelClock(context)
        self.client = ModelClient(context)
        self.cache = ModelCache(context)
        self.recorder = _NullLogger()
        self.leadership = ModelLeadership(context)
        self.reconcilers = {}

    def add_controller(self, spec, reconciler):
        """Keep the reconciler without its wrappers. The search decides when it runs, so watches are ignored."""
        reconciler = getattr(reconciler, "inner", reconciler)
        self.reconcilers[spec.name] = getattr(reconciler, "_inner", reconciler)
        return SimpleNamespace(enqueue=lambda request: None)


class _UpsReader:
    """Reads the UPS from the Group's annotation, so that the reading is part of the state."""

    def latest(self, group):
        results = {"mains": MAINS, "battery": BATTERY, "low battery": LOW_BATTERY, "unreachable": UNREACHABLE}
        return results[group.metadata.annotations[UPS_READING]]

    def subscribe(self, on_change):
        del on_change


def _cluster_view(manager, context):
    """Return what wake on demand sees in its caches."""
    pods = [entry.summary for entry in context.cached(WORKLOAD).values() if entry.kind == WORKLOAD]
    return ClusterView(
        {kind: manager.cache.lister(kind).list() for kind in (*POOL_KINDS, CoreNode)} | {PodSummary: pods}
    )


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
    patch.setattr(MachineIdentity, "read", _memoize_by_identity(MachineIdentity.read))
    for function in (read_lock, reported_identity):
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

    def memoized(entry):
        found = known.get(id(entry))
        if found is None:
            found = known[id(entry)] = (entry, function(entry))
        return found[1]

    return memoized


def _memoize_on_snapshot(name, method):
    """Memoize a snapshot method on the snapshot itself."""

    def memoized(snapshot, **kwargs):
        known = snapshot.__dict__
        key = (name, *kwargs.values())
        if key not in known:
            known[key] = method(snapshot, **kwargs)
        return known[key]

    return memoized


def _filter_conditions(write):
    """Wrap the status writer so that it writes only the conditions that the search keeps."""

    def write_filtered(writer, snapshot, fields, merged):
        return write(writer, snapshot, fields, [entry for entry in merged if entry.type in PROBLEM_CONDITIONS])

    return write_filtered


class _SnapshotCache:
    """Creates each distinct snapshot once."""

    def __init__(self, kind):
        self._kind = kind
        self._known = {}

    def __call__(self, *, slot, group, claims, reclaim, node, jobs, schedules, **other_fields):
        objects = (slot, group, reclaim, node, *claims, None, *jobs, None, *schedules)
        key = (*map(id, objects), *other_fields.values())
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
                **other_fields,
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
        patch.setattr(SlotStatusWriter, "_state_fields", lambda writer, snapshot, conditions: {})
        patch.setattr(JobPodInspector, "check_start_problem", lambda pods, job, now: ("", None))
        patch.setattr(SlotStatusWriter, "_write", _filter_conditions(SlotStatusWriter._write))
        patch.setattr(NodeRetention, "_inspect", lambda *_, **__: None)  # The model has no storage.
        patch.setattr(conditions, "sanitize_message", lambda text, limit=0: "")
        for module in (create, claim_names):
            patch.setattr(module, "claim_name", lambda slot, slot_uid, uid: _claim_name_after(uid.partition("~")[0]))
        self.context = ReconcileContext()
        schedule_clock.install_clock(patch, self.context)
        pauses = tuple(timedelta(seconds=TICK * ticks) for ticks in RETURN_PAUSES)
        patch.setattr(pause, "MAX_CORDON_WAIT", timedelta(seconds=CORDON_PAUSE_TICKS * TICK))
        patch.setattr(auto_return, "_RETURN_DELAYS", pauses)
        patch.setattr(Ejector, "_start_or_check_timeout", lambda ejector, uid: self.context.are_pods_late())
        manager = _Manager(self.context)
        deps = setup.setup_controllers(
            manager, SETTINGS, ControllerOptions(namespace=NAMESPACE, ups_reader=_UpsReader())
        ).deps
        deps.operator.checked_ups.add((NAMESPACE, "pool"))  # The model's UPS answers at once, also after a restart.
        patch.setattr(Workloads, "view", lambda _: _cluster_view(manager, self.context))
        self._pool_reconcilers = {name: manager.reconcilers[name] for name in ("ups", "idle", "maintenance")}
        self._slot = manager.reconcilers["slot"]
        self._claim = manager.reconcilers["claim"]
        self._schedule = manager.reconcilers["schedule"]
        self._reclaim = manager.reconcilers["reclaim"]
        self._request = manager.reconcilers["owner-request"]
        self._deps = deps
        self._heartbeats = deps.heartbeats
        self._in_memory_states = (
            deps.job_stopper._stopped,
            deps.pods._observations,
            deps.heartbeats._renewals,
            deps.unlaunched._claim_uids,
        )
        deps.operator.started_at = NOW - timedelta(seconds=TICK * OLDEST)
        operations = manager.reconcilers["operation"]
        self._monitor = operations._monitor
        operations.track = self._ensure_monitor
        self.unexpected_errors = {}

    def predict(self):
        """Return what a dry run would report for the current contents of the fake API server."""
        self._reset_memory()
        return _Prediction(self._deps, self._deps.snapshots.read(NAMESPACE, SLOT), keeps_node=False).describe()

    def _reset_memory(self):
        self._heartbeats._history = _LazyLeaseHistory(self.context)
        self._heartbeats._recent_samples = {}
        self._pool_reconcilers["idle"]._throttle._next_at = -math.inf
        for in_memory_state in self._in_memory_states:
            in_memory_state.clear()

    def _ensure_monitor(self, namespace, name):
        self.context.monitoring = True

    def run(self, reconcile_key):
        """Run one reconcile against the current contents of the fake API server.

        The heartbeat memory comes from the search state. All other in-memory state is cleared, because it would belong
        to a different search state.

        Args:
            reconcile_key: "slot", "monitor", "reclaim", "request", "ups", "idle", "maintenance", "claim NAME" or
                "schedule NAME".

        Returns:
            The heartbeat memory afterwards, or None if the reconcile did not read it.
        """
        self._reset_memory()
        try:
            if reconcile_key == "slot":
                self._slot.reconcile(Request(NAMESPACE, SLOT))
            elif reconcile_key == "reclaim":
                self._reclaim.reconcile(Request(NAMESPACE, SLOT))
            elif reconcile_key == "request":
                self._request.reconcile(Request("", NODE))
            elif reconcile_key in self._pool_reconcilers:
                self._pool_reconcilers[reconcile_key].reconcile(Request(NAMESPACE, "pool"))
            elif reconcile_key == "monitor":
                if self._monitor(NAMESPACE, SLOT) is not None:
                    self.context.monitoring = True
            else:
                kind, _, name = reconcile_key.partition(" ")
                reconciler = self._claim if kind == "claim" else self._schedule
                reconciler.reconcile(Request(NAMESPACE, name))
        except (ApiError, LockHeldError):
            # The monitor retries after an error, and a controller's request is requeued.
            self.context.monitoring = self.context.monitoring or reconcile_key == "monitor"
        except Exception as error:  # noqa: BLE001 - the runtime also catches and counts every exception
            self.context.monitoring = self.context.monitoring or reconcile_key == "monitor"
            where = traceback.extract_tb(error.__traceback__)[-1]
            self.unexpected_errors.setdefault(
                f"{reconcile_key}: {type(error).__name__}: {error} ({where.name}:{where.lineno})", error
            )
        return _encode_memory(self._heartbeats._history) if "memory" in self.context.inputs_read else None


class _LazyLeaseHistory(dict):
    """The operator's heartbeat memory, loaded on first access so that the access is recorded."""

    def __init__(self, context):
        super().__init__()
        self._context = context

    def _loaded(self):
        if "memory" not in self._context.inputs_read:
            self.update(_decode_memory(self._context.read_input("memory"), self._context.start_age))
        return super()

    def get(self, name, default=None):
        return self._loaded().get(name, default)

    def pop(self, name, default=None):
        return self._loaded().pop(name, default)


_PRESENT_LEASE = "lease/1"


def _decode_memory(heartbeat_memory, start_age):
    if not heartbeat_memory:
        return {}
    version = _PRESENT_LEASE if heartbeat_memory.lease_unchanged else "lease/0"
    unchanged_since = -float((heartbeat_memory.unchanged_ticks + start_age) * TICK)
    return {NODE: _LeaseHistory(version, unchanged_since, heartbeat_memory.renewal_seen, heartbeat_memory.node_unknown)}


def _encode_memory(lease_history):
    entry = lease_history.get(NODE)
    if entry is None:
        return ()
    if entry.version != _PRESENT_LEASE:  # The Lease changed, so the next read restarts the observation.
        return HeartbeatMemory(
            lease_unchanged=False, unchanged_ticks=0, renewal_seen=False, node_unknown=entry.node_unknown
        )
    return HeartbeatMemory(
        lease_unchanged=True,
        unchanged_ticks=min(HEARTBEAT_TIMEOUT_TICKS, round(-entry.unchanged_since / TICK)),
        renewal_seen=entry.renewal_seen,
        node_unknown=entry.node_unknown,
    )
