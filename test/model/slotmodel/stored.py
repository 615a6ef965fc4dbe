"""API objects as interned, canonical values.

Two states of the search are the same if their objects are the same texts, so everything that must not tell states
apart is taken out when an object is stored: reports (nothing may read them to decide, and a search without them shows
that nothing does), messages, and instants that are older than any number of the settings. "Now" is always the same
instant: when time passes, the instants on the objects move back instead.
"""

from __future__ import annotations

import json
import re
from datetime import UTC, datetime, timedelta
from functools import cache, cached_property

import orjson

from homelab_api import names
from homelab_api.core import CoreNode, Job, Lease, Pod
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import ClaimCondition, Group, Node, NodeClaim, NodeReclaim, ReclaimCondition, SlotCondition
from homelab_autoscaler.slot.job_identity import ENV_CLAIM_UID, ENV_OPERATION, ENV_SLOT, ENV_SLOT_UID

TICK = 10
"""Seconds of a step of time."""
OLDEST = 16
"""Age in ticks beyond which an instant does not grow older: more than any number of the settings."""
NOW = datetime(2030, 1, 1, 12, tzinfo=UTC)

KINDS = {
    kind.__name__: kind for kind in (Node, Group, NodeClaim, NodeReclaim, ScheduledMachine, CoreNode, Job, Pod, Lease)
}
_INSTANT = re.compile(r"2030-01-01T\d\d:\d\d:\d\dZ")
BEFORE = OLDEST
"""Age of what came before the last change of a schedule's window."""
LONG_BEFORE = BEFORE + 2
"""Age of what came before the change before that; each change is one tick younger than what came before it."""
_AHEAD = 30


def at(age):
    """The instant `age` ticks ago; negative ages lie ahead."""
    return NOW - timedelta(seconds=TICK * age)


_INSTANTS = {age: at(age).strftime("%Y-%m-%dT%H:%M:%SZ") for age in range(-_AHEAD, LONG_BEFORE + 1)}
_AGES = {text: age for age, text in _INSTANTS.items()}
AHEAD = _INSTANTS[-_AHEAD]
"""The next change of a schedule's window: it comes no nearer until it is there."""


def instant(age=0):
    """The text of `at`."""
    return _INSTANTS[min(age, OLDEST)]


def before_change(text):
    """What an instant becomes when a schedule's window opens or closes."""
    return _INSTANTS[BEFORE if _AGES[text] < BEFORE else LONG_BEFORE]


_OLDER = {text: instant(age + 1) if age < OLDEST else text for age, text in _INSTANTS.items()} | {AHEAD: AHEAD}


def age_of(text):
    """How many ticks ago an instant was."""
    return _AGES[text]


class Stored:
    """One version of one object. Interned: equal objects are the same object, so hashing a state is cheap."""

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
    def older(self):
        """The same object one tick later."""
        text = _INSTANT.sub(lambda found: _OLDER[found.group()], self.text)
        return self if text == self.text else store(self.kind, json.loads(text))

    @cached_property
    def shifted(self):
        """As `older`, for a copy that somebody remembers: its instants keep their distances."""
        text = _INSTANT.sub(lambda found: _OLDER[found.group()], self.text)
        return self if text == self.text else _intern(self.kind, text)

    @cached_property
    def settled(self):
        """With the version that objects have while nobody holds an old copy of them."""
        return self.at_version(1)

    @cached_property
    def without_jobs(self):
        """A claim of a slot without Jobs: when its boot was asked for matters to running boots and to Jobs alone."""
        status = self.body["status"]
        asked = {name: instant(OLDEST) for name in ("startedAt", "powerRequestedAt") if status.get(name)}
        if not asked or not self.begun:
            return self
        return store(self.kind, {**self.body, "status": {**status, **asked}})

    @cached_property
    def debt(self):
        """What a slot remembers of its machine, as JSON; {} for nothing, or for what nobody can read."""
        said = self.body["metadata"]["annotations"].get(names.ANNOTATION_POWER_DEBT, SPOILT)
        return {} if said == SPOILT else json.loads(said)

    @cached_property
    def paid(self):
        """Ticks since the slot's debt was paid; None if it was not."""
        return _AGES[self.debt["paidAt"]] if "paidAt" in self.debt else None

    @cached_property
    def without_births(self):
        """A slot without Jobs: when its debt began is compared with Jobs alone, and an old payment with a node."""
        limits = {"since": OLDEST, "paidAt": min(self.paid or 0, PAID_OLD)}
        told = {name: _INSTANTS[age] for name, age in limits.items() if name in self.debt}
        if self.debt.items() >= told.items():
            return self
        text = json.dumps({**self.debt, **told}, separators=(",", ":"))
        metadata = self.body["metadata"]
        annotations = {**metadata["annotations"], names.ANNOTATION_POWER_DEBT: text}
        return store(self.kind, {**self.body, "metadata": {**metadata, "annotations": annotations}})

    @cached_property
    def begun(self):
        """Whether a claim's boot is over, well or badly."""
        return self.body["status"].get("phase") not in (None, "pending", "booting")

    @cached_property
    def age(self):
        """Ticks since the object was created."""
        return _AGES[self.body["metadata"]["creationTimestamp"]]

    def aged(self, age):
        """The same object, created so many ticks ago."""
        if self.age == age:
            return self
        return store(
            self.kind, {**self.body, "metadata": {**self.body["metadata"], "creationTimestamp": _INSTANTS[age]}}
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
        return self is other or self.settled is other.settled

    @property
    def uid(self):
        return self.body["metadata"]["uid"]

    def __repr__(self):
        return f"<{self.kind} {self.name}>"


_table = {}


def _intern(kind, text):
    found = _table.get((kind, text))
    if found is None:
        found = _table[kind, text] = Stored(kind, json.loads(text), text)
    return found


def store(kind, body):
    """The interned form of an object."""
    canonical = _CANONICAL.get(kind, lambda entry: entry)(body)
    return _intern(kind, orjson.dumps(canonical, option=orjson.OPT_SORT_KEYS).decode())


_memories = [_table.clear]


def remembered(question):
    """A pure function of interned objects, which answers each question once."""
    known = cache(question)
    _memories.append(known.cache_clear)
    return known


def forget_everything():
    """Drop the table and all that was worked out, so that runs do not hold on to each other's objects."""
    for forget in _memories:
        forget()


@remembered
def by_kind(objects):
    """Objects, each kind by itself."""
    kinds = {}
    for entry in objects:
        kinds.setdefault(entry.kind, []).append(entry)
    return {kind: tuple(entries) for kind, entries in kinds.items()}


# --- what does not tell states apart ---------------------------------------------------------------------------------

VISIBLE = {
    SlotCondition.NEEDS_HUMAN,
    SlotCondition.POWER_UNKNOWN,
    SlotCondition.POWER_FLAPPING,
    SlotCondition.KUBELET_ALIVE,
    SlotCondition.PROTECTED,
}
"""Of a slot's conditions those that the search keeps; by them a person knows what to do."""
REQUESTS = tuple(f"2029-01-01T00:00:0{second}Z" for second in range(1, 5))
"""Instants that the agent on the machine states, in turn; they are compared as text, and grow no older."""
DATED = "2029-01-01T00:00:09Z"
"""The instant that the manager gives to a request without one: like all instants of requests, it grows no older."""
SPOILT = "spoilt"
"""What a hand writes into an annotation of ours."""
STRIPPED = "stripped"
"""What a claim is marked with, for the rules alone, whose finalizer a hand took off."""
NODE_OLD = 3
"""Ticks after which a node has had its time to get ready."""
PAID_OLD = 4
"""Ticks after which a machine has had its time to go off, and more than `NODE_OLD`."""
MAX_ATTEMPTS = 2
"""Boots, and shutdowns, that may fail in a row; the settings use it, too."""
GRACE = 2
"""Ticks that a machine serves on after its window."""
RETURN_TICKS = 2
"""Ticks that a machine stays on after its owner gave it back; the settings use it, too."""
FLAPPING_TICKS = 3
"""The window over which releases of shutdown Jobs are counted; the settings use it, too."""


def _capped(entry, **limits):
    """With instants that are older than what they are compared with made equally old."""
    found = {name: at for name, at in entry.items() if name in limits and at is not None and _AGES[at] > limits[name]}
    return {**entry, **{name: _INSTANTS[limits[name]] for name in found}} if found else entry


def _by_window(entry, name):
    """With an instant of which only matters which window it was in."""
    return entry if entry.get(name) is None or _AGES[entry[name]] >= BEFORE else {**entry, name: _INSTANTS[0]}


def _paused(attempts):
    """Ticks for which it matters when a shutdown was tried last: until the machine has settled or a pause is over."""
    return 8 if attempts >= MAX_ATTEMPTS else 3


def _conditions(status, timed=None, keep=None):
    entries = []
    for entry in status.get("conditions", ()):
        if keep is not None and entry["type"] not in keep:
            continue
        kept = {"type": entry["type"], "status": entry["status"]}
        if entry["type"] == timed and "lastTransitionTime" in entry:
            kept["lastTransitionTime"] = entry["lastTransitionTime"]
            kept = _capped(kept, lastTransitionTime=8)
        entries.append(kept)
    return sorted(entries, key=lambda entry: entry["type"])


def _slot(body):
    status = body.get("status", {})
    kept = {"conditions": _conditions(status, keep=VISIBLE)}
    if status.get("lastClaim"):
        last = {
            key: value
            for key, value in status["lastClaim"].items()
            if key not in ("deadlineAt", "requestedAt", "energy")
        }
        kept["lastClaim"] = _by_window(_capped(last, finishedAt=6, streakAt=6), "withdrawnAt")
    metadata = body["metadata"]
    annotations = _capped(metadata.get("annotations", {}), **{names.ANNOTATION_LOCK_TIMESTAMP: 3})
    ledger = annotations.get(names.ANNOTATION_SHUTDOWN_LEDGER)
    if ledger and ledger != SPOILT:
        entry = json.loads(ledger)
        entry["releases"] = [at for at in entry.get("releases", []) if _AGES[at] < FLAPPING_TICKS]
        entry = _capped(entry, lastAttemptAt=_paused(entry.get("attempts", 0)), endedAt=3, drainSince=0)
        text = json.dumps(entry, separators=(",", ":"))
        annotations = {**annotations, names.ANNOTATION_SHUTDOWN_LEDGER: text}
    if names.ANNOTATION_LAST_RECLAIM in annotations:
        text = _INSTANT.sub(_INSTANTS[OLDEST], annotations[names.ANNOTATION_LAST_RECLAIM])
        annotations = {**annotations, names.ANNOTATION_LAST_RECLAIM: text}
    metadata = _capped({**metadata, "annotations": annotations}, deletionTimestamp=0)
    return {"metadata": metadata, "spec": body["spec"], "status": kept}


def _claim(body):
    status = {key: value for key, value in body.get("status", {}).items() if key not in ("message", "energy")}
    status["conditions"] = _conditions(status, timed=ClaimCondition.MACHINE_OBSERVED_OFF)
    status = _capped(status, readyAt=0, finishedAt=6, lastShutdownAttemptAt=_paused(status.get("shutdownAttempts", 0)))
    if "readyAt" in status:
        status["readyAt"] = _INSTANTS[OLDEST]
    spec = {**body["spec"], "requestedAt": _INSTANTS[OLDEST]}
    if status.get("phase") in ("ready", "failed", "completed") and spec.get("deadlineAt"):
        spec["deadlineAt"] = _INSTANTS[OLDEST]
    metadata = _by_window(body["metadata"], "deletionTimestamp")
    annotations = {k: v for k, v in metadata.get("annotations", {}).items() if k != names.ANNOTATION_REQUEST_ID}
    return {"metadata": {**metadata, "annotations": annotations}, "spec": spec, "status": status}


_IDENTITY = {ENV_OPERATION, ENV_SLOT, ENV_SLOT_UID, ENV_CLAIM_UID}


def _template(template):
    """Of a pod template only what identifies the Job, and whether it was released by its token."""
    told = template.get("metadata", {}).get("annotations", {}).get(names.ANNOTATION_RELEASED)
    containers = template.get("spec", {}).get("containers", [])
    env = [entry for entry in containers[0].get("env", []) if entry["name"] in _IDENTITY] if containers else []
    if not env:
        return {}
    told = {names.ANNOTATION_RELEASED: f"//{told.rpartition('/')[2]}"} if told else {}
    return {"template": {"metadata": {"annotations": told}, "spec": {"containers": [{"env": env}]}}}


def _job(body):
    status = body.get("status", {})
    return {
        "metadata": body["metadata"],
        "spec": {"suspend": body["spec"].get("suspend", False), **_template(body["spec"].get("template", {}))},
        "status": _capped(status, startTime=4),
    }


def _node(body):
    taints = [{**taint, "timeAdded": _INSTANTS[OLDEST]} for taint in body["spec"].get("taints") or ()]
    spec = {**body["spec"], "taints": taints} if taints else body["spec"]
    metadata = _capped(body["metadata"], creationTimestamp=6)
    if metadata["annotations"].get(names.ANNOTATION_RECLAIM_REQUESTED_AT) in _AGES:
        dated = {**metadata["annotations"], names.ANNOTATION_RECLAIM_REQUESTED_AT: DATED}
        metadata = {**metadata, "annotations": dated}
    return {**body, "metadata": metadata, "spec": spec}


_KEPT = ("observedGeneration", "shutdownStartedAt", "nextCleanup", "skipUntil", "claimRef", "reclaim")
"""What of a ScheduledMachine's status has to outlast a manager."""
RETURN_PAUSES = (0, 1, 2)
"""Ticks that a machine stays with its owner at least, by how often it returned a moment before."""


def _taken(told):
    """The last reclaim: its request, how often the machine returned, and as long as that counts, since when."""
    kept = {name: told[name] for name in ("nodeUid", "requestedAt", "handledAt", "returnedAt") if told.get(name)}
    returns = min(told.get("returns", 0), len(RETURN_PAUSES) - 1)
    spaced = returns - ("returnedAt" in kept) > 0
    limits = {"handledAt": max(RETURN_PAUSES) if spaced else 0, "returnedAt": 0}
    return {**_capped(kept, **limits), "returns": returns}


def _schedule(body):
    """Of its generation only whether the status is about it."""
    status = {name: at for name, at in body.get("status", {}).items() if name in _KEPT and at is not None}
    if "reclaim" in status:
        status["reclaim"] = _taken(status["reclaim"])
    metadata = {**_capped(body["metadata"], deletionTimestamp=0), "generation": 1}
    if "observedGeneration" in status:
        metadata["generation"] += status["observedGeneration"] != body["metadata"]["generation"]
        status["observedGeneration"] = 1
    if _AGES[status.get("shutdownStartedAt", _INSTANTS[0])] < BEFORE:
        status = _capped(status, shutdownStartedAt=GRACE)
    return {"metadata": metadata, "spec": body["spec"], "status": _capped(status, nextCleanup=GRACE, skipUntil=0)}


def _marked_once(body):
    return {**body, "metadata": _capped(body["metadata"], deletionTimestamp=1)}


def _reclaim(body):
    """Of its status only whether power Jobs are gone, which the rules ask for."""
    metadata = _capped(body["metadata"], deletionTimestamp=RETURN_TICKS + 1)
    stopped = _conditions(body.get("status", {}), keep={ReclaimCondition.JOBS_STOPPED})
    return {
        "metadata": {**metadata, "creationTimestamp": _INSTANTS[OLDEST]},
        "spec": body["spec"],
        "status": {"conditions": stopped},
    }


_CANONICAL = {
    "Node": _slot,
    "NodeClaim": _claim,
    "Job": _job,
    "CoreNode": _node,
    "Pod": _marked_once,
    "NodeReclaim": _reclaim,
    "ScheduledMachine": _schedule,
}
