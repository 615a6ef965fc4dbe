"""API objects as interned, canonical values.

States are equal if their objects have the same JSON, so storing an object removes irrelevant differences: informational
status, messages, and ages beyond every timeout. This also shows that no decision reads those fields. The current time
is constant. When time passes, the timestamps on the objects move back instead.
"""

from __future__ import annotations

import json
import re
from datetime import UTC, datetime, timedelta
from functools import cache, cached_property

import orjson

from homelab_api import names
from homelab_api.core import CoreNode, Job, Lease, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import ClaimCondition, Group, Node, NodeClaim, NodeReclaim, ReclaimCondition, SlotCondition
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.slot.job_identity import ENV_CLAIM_UID, ENV_JOB_TYPE, ENV_SLOT, ENV_SLOT_UID
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord
from homelab_autoscaler.slot.paused_timers import PausedTimers
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.power_on_record import PowerOnRecord, PowerOnState
from homelab_autoscaler.slot.reclaim_request import LastReclaim
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

TICK = 10
"""Seconds per step of model time."""
OLDEST = 16
"""Maximum age of a timestamp in ticks. It exceeds every duration in the settings."""
NOW = datetime(2030, 1, 1, 12, tzinfo=UTC)

KINDS = {
    kind.__name__: kind for kind in (Node, Group, NodeClaim, NodeReclaim, ScheduledMachine, CoreNode, Job, Pod, Lease)
} | {"Workload": Pod}
_TIMESTAMP_PATTERN = re.compile(r"2030-01-01T\d\d:\d\d:\d\dZ")
BEFORE_CHANGE = OLDEST
"""Age given to events before the last window change."""
BEFORE_PREVIOUS_CHANGE = BEFORE_CHANGE + 2
"""Age given to events before the second-last window change. Each change is one tick younger than this age."""
_AHEAD_TICKS = 30


def time_ago(age):
    """Return the time `age` ticks ago. Negative ages are in the future."""
    return NOW - timedelta(seconds=TICK * age)


_TIMESTAMPS = {
    age: time_ago(age).strftime("%Y-%m-%dT%H:%M:%SZ") for age in range(-_AHEAD_TICKS, BEFORE_PREVIOUS_CHANGE + 1)
}
_AGES = {text: age for age, text in _TIMESTAMPS.items()}
NEXT_CHANGE = _TIMESTAMPS[-_AHEAD_TICKS]
"""Time of the next window change. It does not get closer as ticks pass."""


def timestamp_ago(age=0):
    """Return the timestamp for `age` ticks ago, capped at `OLDEST`."""
    return _TIMESTAMPS[min(age, OLDEST)]


def before_change(text):
    """Return what a timestamp becomes when a window opens or closes."""
    return _TIMESTAMPS[BEFORE_CHANGE if _AGES[text] < BEFORE_CHANGE else BEFORE_PREVIOUS_CHANGE]


_ONE_TICK_OLDER = {text: timestamp_ago(age + 1) if age < OLDEST else text for age, text in _TIMESTAMPS.items()} | {
    NEXT_CHANGE: NEXT_CHANGE
}


def age_of(text):
    """Return the age of a timestamp in ticks."""
    return _AGES[text]


class Stored:
    """One version of an object. Equal objects are identical, which makes hashing a state cheap."""

    __slots__ = ("__dict__", "body", "kind", "name", "text")

    def __init__(self, kind, body, text):
        self.kind = kind
        self.name = body["metadata"]["name"]
        self.body = body
        self.text = text

    @cached_property
    def key(self):
        return (self.kind, self.name)

    @cached_property
    def model(self):
        return KINDS[self.kind].from_json(self.body)

    @cached_property
    def summary(self):
        """The pod as wake on demand reads it."""
        return PodSummary.from_json(self.body)

    @cached_property
    def older(self):
        """The object one tick later."""
        text = _TIMESTAMP_PATTERN.sub(lambda found: _ONE_TICK_OLDER[found.group()], self.text)
        return self if text == self.text else store(self.kind, json.loads(text))

    @cached_property
    def shifted(self):
        """Like `older`, but not canonicalized, so that timestamps in a cached copy keep their distances."""
        text = _TIMESTAMP_PATTERN.sub(lambda found: _ONE_TICK_OLDER[found.group()], self.text)
        return self if text == self.text else _intern(self.kind, text)

    @cached_property
    def at_first_version(self):
        """The object with resourceVersion 1, for use when no stale copy exists."""
        return self.at_version(1)

    @cached_property
    def with_normalized_startup_times(self):
        """The claim with its startup times normalized. They matter only while it boots or Jobs exist."""
        status = self.body["status"]
        normalized = {name: timestamp_ago(OLDEST) for name in ("startedAt", "powerRequestedAt") if status.get(name)}
        if not normalized or not self.startup_ended:
            return self
        return store(self.kind, {**self.body, "status": {**status, **normalized}})

    @cached_property
    def pending_shutdown(self):
        """The slot's pending shutdown as JSON, or {} if it is missing or corrupt."""
        raw = self.body["metadata"]["annotations"].get(PendingShutdown.annotation, CORRUPT)
        return {} if raw == CORRUPT else json.loads(raw)

    @cached_property
    def power_off_age(self):
        """Ticks since the slot's pending shutdown completed, or None."""
        return _AGES[self.pending_shutdown["completedAt"]] if "completedAt" in self.pending_shutdown else None

    @cached_property
    def with_normalized_shutdown_times(self):
        """The slot with the times of its pending shutdown normalized, for use when no Job exists."""
        limits = {"pendingSince": OLDEST, "completedAt": min(self.power_off_age or 0, SHUTDOWN_OLD)}
        normalized = {name: _TIMESTAMPS[age] for name, age in limits.items() if name in self.pending_shutdown}
        if self.pending_shutdown.items() >= normalized.items():
            return self
        text = _record_text({**self.pending_shutdown, **normalized})
        metadata = self.body["metadata"]
        annotations = {**metadata["annotations"], PendingShutdown.annotation: text}
        return store(self.kind, {**self.body, "metadata": {**metadata, "annotations": annotations}})

    @cached_property
    def startup_ended(self):
        """Whether the claim's startup has ended, successfully or not."""
        return self.body["status"].get("phase") not in (None, "pending", "booting")

    @cached_property
    def age(self):
        """Ticks since the object was created."""
        return _AGES[self.body["metadata"]["creationTimestamp"]]

    def with_age(self, age):
        """Return the object with its creation time set to `age` ticks ago."""
        if self.age == age:
            return self
        return store(
            self.kind, {**self.body, "metadata": {**self.body["metadata"], "creationTimestamp": _TIMESTAMPS[age]}}
        )

    @property
    def version(self):
        return int(self.body["metadata"]["resourceVersion"])

    def at_version(self, version):
        if self.version == version:
            return self
        metadata = {**self.body["metadata"], "resourceVersion": str(version)}
        return store(self.kind, {**self.body, "metadata": metadata})

    def same_content(self, other):
        return self is other or self.at_first_version is other.at_first_version

    @property
    def uid(self):
        return self.body["metadata"]["uid"]

    def __repr__(self):
        return f"<{self.kind} {self.name}>"


_interned = {}


def _intern(kind, text):
    found = _interned.get((kind, text))
    if found is None:
        found = _interned[kind, text] = Stored(kind, json.loads(text), text)
    return found


def store(kind, body):
    """Return the canonical, interned form of an object."""
    canonical = _NORMALIZERS.get(kind, lambda entry: entry)(body)
    return _intern(kind, orjson.dumps(canonical, option=orjson.OPT_SORT_KEYS).decode())


_cache_clearers = [_interned.clear]


def memoized(function):
    """Memoize a pure function of interned objects until `clear_caches` is called."""
    known = cache(function)
    _cache_clearers.append(known.cache_clear)
    return known


def clear_caches():
    """Drop all interned objects and memoized results, to free memory between runs."""
    for clear in _cache_clearers:
        clear()


@memoized
def by_kind(objects):
    """Group objects by kind."""
    kinds = {}
    for entry in objects:
        kinds.setdefault(entry.kind, []).append(entry)
    return {kind: tuple(entries) for kind, entries in kinds.items()}


PROBLEM_CONDITIONS = {
    SlotCondition.NEEDS_HUMAN,
    SlotCondition.POWER_UNKNOWN,
    SlotCondition.POWER_FLAPPING,
    SlotCondition.KUBELET_ALIVE,
    SlotCondition.PROTECTED,
}
"""The slot conditions that the search keeps. They tell a user that action is needed."""
REQUEST_TIMES = tuple(f"2029-01-01T00:00:0{second}Z" for second in range(1, 5))
"""Timestamps for successive agent requests. They are compared as text and do not age."""
ADDED_REQUEST_TIME = "2029-01-01T00:00:09Z"
"""The timestamp that the operator adds to a request without one. It does not age."""
CORRUPT = "corrupt"
"""The invalid value that a manual change writes into an annotation."""
STRIPPED = "stripped"
"""Annotation that tells the invariants that a claim's finalizer was removed manually."""
NODE_OLD = 3
"""Ticks after which a Node has had enough time to become Ready."""
SHUTDOWN_OLD = 4
"""Ticks after which a machine has had enough time to power off. Must exceed `NODE_OLD`."""
MAX_ATTEMPTS = 2
"""Allowed consecutive startup or shutdown failures."""
GRACE_TICKS = 2
"""Ticks that a machine stays on after its window."""
RETURN_TICKS = 2
"""Ticks that a machine stays on after its owner returns it."""
CORDON_PAUSE_TICKS = 2
"""Ticks for which a user's cordon pauses a startup."""
UPS_TICKS = 2
"""Ticks from the return of mains power until the pool resumes. No other timer of the UPS is longer."""
FLAPPING_TICKS = 3
"""Ticks over which shutdown Jobs are counted to detect flapping."""


def _capped(entry, **limits):
    """Cap the age of each named timestamp at the given number of ticks.

    A limit is the age after which no timeout in `system_under_test.SETTINGS` depends on the timestamp any more.
    """
    found = {name: at for name, at in entry.items() if name in limits and _AGES.get(at, 0) > limits[name]}
    return {**entry, **{name: _TIMESTAMPS[limits[name]] for name in found}} if found else entry


def _by_window(entry, name):
    """Normalize a timestamp for which only the window it belongs to matters."""
    if entry.get(name) is None or _AGES[entry[name]] >= BEFORE_CHANGE:
        return entry
    return {**entry, name: _TIMESTAMPS[0]}


def _attempt_age_limit(attempts):
    """Return for how many ticks the time of the last shutdown attempt matters."""
    return 8 if attempts >= MAX_ATTEMPTS else 3


def _conditions(status, timed=None, keep=None):
    """Reduce conditions to type and status. The type `timed` keeps its time. `keep` limits the types."""
    entries = []
    for entry in status.get("conditions", ()):
        if keep is not None and entry["type"] not in keep:
            continue
        kept = {"type": entry["type"], "status": entry["status"]}
        if entry["type"] == ClaimCondition.NO_DEADLINE and "reason" in entry:
            kept["reason"] = entry["reason"]  # It records that the operator removed the deadline.
        if entry["type"] == timed and "lastTransitionTime" in entry:
            kept["lastTransitionTime"] = entry["lastTransitionTime"]
            kept = _capped(kept, lastTransitionTime=8)
        if (entry["type"], entry["status"]) == (ClaimCondition.IDLE, "True"):
            kept = _capped({**kept, "lastTransitionTime": entry["lastTransitionTime"]}, lastTransitionTime=1)
        entries.append(kept)
    return sorted(entries, key=lambda entry: entry["type"])


def _record_text(record):
    """Serialize a record as the operator does. It would otherwise write a record again that has not changed."""
    return orjson.dumps(record, option=orjson.OPT_SORT_KEYS).decode()


def _normalize_slot(body):
    status = body.get("status", {})
    kept = {"conditions": _conditions(status, keep=PROBLEM_CONDITIONS)}
    if status.get("lastClaim"):
        last = {
            key: value
            for key, value in status["lastClaim"].items()
            if key not in ("deadlineAt", "requestedAt", "energy", "shutdownAttempts", "lastShutdownAttemptAt")
        }
        kept["lastClaim"] = _by_window(_capped(last, finishedAt=6, lastFailureAt=6), "scaledDownAt")
    metadata = body["metadata"]
    annotations = _capped(metadata.get("annotations", {}), **{names.ANNOTATION_LOCK_TIMESTAMP: 3})
    record = annotations.get(ShutdownRecord.annotation)
    if record and record != CORRUPT:
        entry = json.loads(record)
        entry["recentShutdownTimes"] = [at for at in entry.get("recentShutdownTimes", []) if _AGES[at] < FLAPPING_TICKS]
        entry = _capped(
            entry,
            lastAttemptAt=_attempt_age_limit(entry.get("attempts", 0)),
            endedAt=3,
            drainStartedAt=0,
            drainForcedAt=0,
        )
        text = _record_text(entry)
        annotations = {**annotations, ShutdownRecord.annotation: text}
    if (power_on := annotations.get(PowerOnRecord.annotation, CORRUPT)) != CORRUPT:
        annotations = {**annotations, PowerOnRecord.annotation: _normalize_power_on(json.loads(power_on))}
    if (wake := annotations.get(MaintenanceRecord.annotation, CORRUPT)) != CORRUPT:
        annotations = {**annotations, MaintenanceRecord.annotation: _normalize_maintenance(json.loads(wake))}
    if LastReclaim.annotation in annotations:
        text = _TIMESTAMP_PATTERN.sub(_TIMESTAMPS[OLDEST], annotations[LastReclaim.annotation])
        annotations = {**annotations, LastReclaim.annotation: text}
    metadata = _capped({**metadata, "annotations": annotations}, deletionTimestamp=0)
    return {"metadata": metadata, "spec": body["spec"], "status": kept}


def _normalize_power_on(record):
    """Serialize a power-on record without what only `manualPowerOn.keepFor` reads, which the model does not set."""
    record.pop("immediateRestarts", None)
    if "since" in record and record["state"] not in (PowerOnState.BY_OWNER, PowerOnState.BY_USER):
        record["since"] = _TIMESTAMPS[OLDEST]
    return _record_text(_capped(record, since=7))


def _normalize_maintenance(record):
    """Serialize a maintenance record. A machine that was on never becomes due again, so that a run can end."""
    is_overdue = _AGES[record["offSince"]] >= OLDEST
    return _record_text(_capped(record, offSince=OLDEST if is_overdue else 0, wakeMissedAt=0))


def _normalize_group(body):
    """Keep only the status of the UPS, with its times reduced to the timer that is running."""
    ups = body.get("status", {}).get("ups")
    if ups is None:
        return {"metadata": body["metadata"], "spec": body["spec"]}
    since = UPS_TICKS if ups["state"] in ("OnBattery", "Recovering") else 0
    return {**body, "status": {"ups": _capped(ups, since=since, unreachableSince=0)}}


def _normalize_claim(body):
    status = {key: value for key, value in body.get("status", {}).items() if key not in ("message", "energy")}
    status["conditions"] = _conditions(status, timed=ClaimCondition.MACHINE_OBSERVED_OFF)
    status = _capped(
        status, readyAt=0, finishedAt=6, lastShutdownAttemptAt=_attempt_age_limit(status.get("shutdownAttempts", 0))
    )
    if "readyAt" in status:
        status["readyAt"] = _TIMESTAMPS[OLDEST]
    spec = {**_capped(body["spec"], expiresAt=0), "requestedAt": _TIMESTAMPS[OLDEST]}
    if status.get("phase") in ("ready", "failed", "completed") and spec.get("deadlineAt"):
        spec["deadlineAt"] = _TIMESTAMPS[OLDEST]
    metadata = _by_window(body["metadata"], "deletionTimestamp")
    annotations = {k: v for k, v in metadata.get("annotations", {}).items() if k != names.ANNOTATION_REQUEST_ID}
    if pause := annotations.get(PausedTimers.annotation):
        # The heartbeat timeout of a ready claim restarts at the end of a pause, and is longer than the other timeouts.
        timers = _capped(json.loads(pause), until=OLDEST if status.get("phase") == "ready" else 6)
        if "nodeWait" in timers:
            timers["nodeWait"] = _capped(timers["nodeWait"], since=CORDON_PAUSE_TICKS)
        annotations[PausedTimers.annotation] = _record_text(timers)
    return {"metadata": {**metadata, "annotations": annotations}, "spec": spec, "status": status}


_JOB_IDENTITY_ENV = {ENV_JOB_TYPE, ENV_SLOT, ENV_SLOT_UID, ENV_CLAIM_UID}


def _template(template):
    """Reduce a pod template to the Job's identity, its command digest and its unsuspend token."""
    annotations = template.get("metadata", {}).get("annotations", {})
    containers = template.get("spec", {}).get("containers", [])
    env = [entry for entry in containers[0].get("env", []) if entry["name"] in _JOB_IDENTITY_ENV] if containers else []
    if not env:
        return {}
    kept = {key: value for key, value in annotations.items() if key == names.ANNOTATION_COMMAND_DIGEST}
    if token := annotations.get(names.ANNOTATION_UNSUSPEND_TOKEN):
        kept[names.ANNOTATION_UNSUSPEND_TOKEN] = f"//{token.rpartition('/')[2]}"
    return {"template": {"metadata": {"annotations": kept}, "spec": {"containers": [{"env": env}]}}}


def _normalize_job(body):
    status = body.get("status", {})
    return {
        "metadata": body["metadata"],
        "spec": {"suspend": body["spec"].get("suspend", False), **_template(body["spec"].get("template", {}))},
        "status": _capped(status, startTime=4),
    }


def _normalize_node(body):
    taints = [{**taint, "timeAdded": _TIMESTAMPS[OLDEST]} for taint in body["spec"].get("taints") or ()]
    spec = {**body["spec"], "taints": taints} if taints else body["spec"]
    metadata = _capped(body["metadata"], creationTimestamp=6)
    if metadata["annotations"].get(names.ANNOTATION_RECLAIM_REQUESTED_AT) in _AGES:
        dated = {**metadata["annotations"], names.ANNOTATION_RECLAIM_REQUESTED_AT: ADDED_REQUEST_TIME}
        metadata = {**metadata, "annotations": dated}
    return {**body, "metadata": metadata, "spec": spec}


_PERSISTENT_SCHEDULE_FIELDS = (
    "observedGeneration",
    "shutdownStartedAt",
    "nextCleanup",
    "skipUntil",
    "claimRef",
    "reclaim",
)
"""Status fields of a ScheduledMachine that must survive an operator restart."""
RETURN_PAUSES = (0, 1, 2)
"""Minimum ticks before an automatic return, indexed by the number of recent returns."""


def _reclaim_status(status):
    """Normalize the reclaim status of a ScheduledMachine."""
    kept = {name: status[name] for name in ("nodeUid", "requestedAt", "handledAt", "returnedAt") if status.get(name)}
    returns = min(status.get("returns", 0), len(RETURN_PAUSES) - 1)
    is_return_delayed = returns - ("returnedAt" in kept) > 0
    limits = {"handledAt": max(RETURN_PAUSES) if is_return_delayed else 0, "returnedAt": 0}
    return {**_capped(kept, **limits), "returns": returns}


def _normalize_schedule(body):
    """Normalize a ScheduledMachine. Its generation keeps only whether the status is current."""
    status = {
        name: at
        for name, at in body.get("status", {}).items()
        if name in _PERSISTENT_SCHEDULE_FIELDS and at is not None
    }
    if "reclaim" in status:
        status["reclaim"] = _reclaim_status(status["reclaim"])
    metadata = {**_capped(body["metadata"], deletionTimestamp=0), "generation": 1}
    if "observedGeneration" in status:
        metadata["generation"] += status["observedGeneration"] != body["metadata"]["generation"]
        status["observedGeneration"] = 1
    if _AGES[status.get("shutdownStartedAt", _TIMESTAMPS[0])] < BEFORE_CHANGE:
        status = _capped(status, shutdownStartedAt=GRACE_TICKS)
    return {"metadata": metadata, "spec": body["spec"], "status": _capped(status, nextCleanup=GRACE_TICKS, skipUntil=0)}


def _cap_deletion_age(body):
    return {**body, "metadata": _capped(body["metadata"], deletionTimestamp=1)}


def _normalize_reclaim(body):
    """Normalize a NodeReclaim. The invariants need only its JobsStopped condition."""
    metadata = _capped(body["metadata"], deletionTimestamp=RETURN_TICKS + 1)
    conditions = _conditions(body.get("status", {}), keep={ReclaimCondition.JOBS_STOPPED})
    return {
        "metadata": {**metadata, "creationTimestamp": _TIMESTAMPS[OLDEST]},
        "spec": body["spec"],
        "status": {"conditions": conditions},
    }


_NORMALIZERS = {
    "Group": _normalize_group,
    "Node": _normalize_slot,
    "NodeClaim": _normalize_claim,
    "Job": _normalize_job,
    "CoreNode": _normalize_node,
    "Pod": _cap_deletion_age,
    "NodeReclaim": _normalize_reclaim,
    "ScheduledMachine": _normalize_schedule,
}
