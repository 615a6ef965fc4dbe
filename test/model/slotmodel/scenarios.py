"""Where the search begins: the situations of a slot, with the first change of mind still ahead."""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_MACHINE_UID, ANNOTATION_RECLAIM_DISABLED, Mode
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot.reclaim_request import HandledReclaimRequest
from slotmodel import objects, owner
from slotmodel.hours import Hours
from slotmodel.schedules import KIND, schedule, turned
from slotmodel.stage import NAMESPACE, SLOT
from slotmodel.state import State
from slotmodel.stored import OLDEST, REQUESTS, instant, store


def start(name, intents, faults, hands=0):
    """A start state with budgets."""
    state = STARTS[name]()
    return f"start: {name}", state._replace(intents=intents, faults=faults, hands=hands).canonical()


def _fresh():
    claim = objects.claim("a").older
    return State(objects=_sorted(objects.group(), objects.slot(), claim), made=frozenset({"a"}))


def _contested():
    """Two claims of one second: the webhook was down."""
    claims = objects.claim("a"), objects.claim("b")
    return State(objects=_sorted(objects.group(), objects.slot(), *claims), made=frozenset({"a", "b"}))


def _ready():
    claim = objects.claim(
        "a",
        finalizers=[names.FINALIZER_MACHINE],
        phase="ready",
        reason="MachineReady",
        attempt=1,
        nodeName="n",
        jobName="a-startup",
        startedAt=instant(OLDEST),
        readyAt=instant(OLDEST),
        conditions=[{"type": "Ready", "status": "True"}, {"type": "MachineCommitted", "status": "True"}],
    )
    return State(
        objects=_sorted(objects.group(), objects.slot(), claim, objects.node()),
        power=True,
        silent=0,
        asked=frozenset({"a"}),
        made=frozenset({"a"}),
    )


def _silent():
    """A claim for a machine that switches on and never joins."""
    return _fresh()._replace(frozen=frozenset({"kubelet"}))


def _sick():
    """A ready machine whose kubelet lives but is not ready."""
    state = _ready()
    return state.put(objects.with_ready(state.find("CoreNode", "n"), "False"))._replace(frozen=frozenset({"kubelet"}))


def _unwanted():
    """A machine that is on, of a slot that was used before, and nobody wants it."""
    slot = objects.slot()
    body = {**slot.body, "status": {"lastClaim": {"name": "z", "uid": "z", "phase": "completed", "attempt": 1}}}
    return State(
        objects=_sorted(objects.group(), store("Node", body), objects.node()),
        power=True,
        silent=0,
        made=frozenset({"a"}),
    )


def _lied():
    """A claim was deleted, its shutdown Job said that all went well, and the machine is still on."""
    state = _ready()
    before = state.find("NodeClaim", "a").body
    metadata = {**before["metadata"], "deletionTimestamp": instant(3)}
    counted = {"shutdownAttempts": 1, "shutdownJobName": "s-shutdown-1", "lastShutdownAttemptAt": instant(3)}
    marked = store("NodeClaim", {**before, "metadata": metadata, "status": {**before["status"], **counted}})
    job = store(
        "Job",
        {
            "metadata": {
                "name": "s-shutdown-1",
                "namespace": NAMESPACE,
                "uid": "s-shutdown-1~0",
                "resourceVersion": "1",
                "creationTimestamp": instant(3),
                "labels": {names.LABEL_NODE: SLOT, names.LABEL_JOB_TYPE: names.JOB_TYPE_SHUTDOWN},
                "ownerReferences": [marked.model.owner_reference(controller=True).to_json()],
            },
            "spec": {"suspend": False},
            "status": {
                "startTime": instant(3),
                "completionTime": instant(3),
                "conditions": [{"type": "Complete", "status": "True"}],
            },
        },
    )
    return state.put(marked, job, objects.slot(**{names.ANNOTATION_SHUTDOWN_SEQ: "1"}))


def _sorted(*objects):
    return tuple(sorted(objects, key=lambda entry: entry.key))


def _scheduled(base, *machines, **hours):
    """A slot that follows the clock."""
    return base.put(*machines)._replace(hours=Hours(**hours))


def _opens():
    """A window is open, and nobody has asked for the machine yet."""
    return _scheduled(State(objects=_sorted(objects.group(), objects.slot())), schedule(), open=True)


def _asks_nobody():
    """A window that only lets others ask for the machine."""
    return _scheduled(State(objects=_sorted(objects.group(), objects.slot())), schedule(mode=Mode.ON_DEMAND), open=True)


def _on_schedule():
    """A machine that serves in its window, by the claim of its schedule."""
    state = _ready()
    before = state.find("NodeClaim", "a")
    claim = objects.claim(
        "s-p",
        call=Call.SCHEDULE,
        annotations={ANNOTATION_MACHINE_UID: "hours"},
        finalizers=[names.FINALIZER_MACHINE],
        **{**before.body["status"], "jobName": "s-p-startup"},
    )
    node = state.find("CoreNode", "n").body
    kept = dict.fromkeys((names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_OURS), "true")
    barred = store("CoreNode", {**node, "metadata": {**node["metadata"], "annotations": kept}})
    state = state.put(before.key, claim, barred)._replace(asked=frozenset({"s-p"}), made=frozenset())
    return _scheduled(state, schedule(claim=claim), open=True)


def _on_demand():
    """A machine that the autoscaler claimed in a window that only lets others ask."""
    state = _ready()
    return _scheduled(state, schedule(mode=Mode.ON_DEMAND, claim=state.find("NodeClaim", "a")), open=True)


def _late_schedule():
    """A machine that the autoscaler has, and a schedule that was just made for it."""
    made = schedule().body
    new = {**made["metadata"], "finalizers": []}
    return _scheduled(_ready(), store(KIND, {**made, "metadata": new, "status": {}}), open=True)


def _two():
    """A machine on schedule, and a second schedule of the same slot, which is switched off."""
    state = _on_schedule()
    hours = state.find(KIND, "hours").body["spec"]["schedule"]
    return state.put(schedule("other", schedule={**hours, "enabled": False}))


def _closed():
    """A window that closed before the manager knew, while the claim of its schedule had not begun to boot."""
    claim = objects.claim("s-p", call=Call.SCHEDULE, annotations={ANNOTATION_MACHINE_UID: "hours"}, attempt=1)
    state = State(objects=_sorted(objects.group(), objects.slot(), claim))
    return turned(_scheduled(state, schedule(claim=claim), open=True))[1]


def _failing():
    """A machine that never joins, whose schedule wants it."""
    return _opens()._replace(frozen=frozenset({"kubelet"}))


def _owned(state):
    """The same machine, of somebody who works at it now and then."""
    slot = state.find("Node", SLOT)
    return state.put(store("Node", {**slot.body, "spec": {**slot.body["spec"], **objects.OWNED}}))


def _shut():
    """A machine that is off, and nobody wants it."""
    return State(objects=_sorted(objects.group(), objects.slot()))


def _resting():
    """A machine that is off, and whose window is not open."""
    return _scheduled(_shut(), schedule(), open=False)


def _in_use():
    """The same, and its owner has switched it on."""
    return _resting()._replace(power=True, silent=0, at_work=True)


def _taken():
    """A machine that served, and that its owner has just taken; it leaves its cluster by a Job."""
    state = _owned(_ready())
    slot = state.find("Node", SLOT)
    leaves = store("Node", {**slot.body, "spec": {**slot.body["spec"], "reclaimPodSpec": {"image": "leave"}}})
    return owner.taken(state.put(leaves))


def _back_again():
    """A machine on schedule whose owner had it a moment ago: somebody enabled the schedule again."""
    state, before = _owned(_on_schedule()), REQUESTS[-1]
    handled = HandledReclaimRequest("node", before, "earlier").serialize()
    slot, machine = state.find("Node", SLOT), state.find(KIND, "hours")
    told = {"nodeUid": "node", "requestedAt": before, "handledAt": instant(), "returnedAt": instant(), "returns": 1}
    return state.put(
        _marked(slot, names.ANNOTATION_LAST_RECLAIM, handled),
        _marked(
            store(KIND, {**machine.body, "status": {**machine.body["status"], "reclaim": told}}),
            ANNOTATION_RECLAIM_DISABLED,
            f"node/{before}",
        ),
    )


def _marked(entry, mark, said):
    metadata = entry.body["metadata"]
    return store(
        entry.kind,
        {**entry.body, "metadata": {**metadata, "annotations": {**metadata.get("annotations", {}), mark: said}}},
    )


STARTS = {
    "a claim for a machine that is off": _fresh,
    "a ready machine": _ready,
    "an unwanted machine": _unwanted,
    "a machine whose kubelet is not ready": _sick,
    "a machine that never joins": _silent,
    "two claims of one second": _contested,
    "a shutdown that lied": _lied,
    "a window that opens": _opens,
    "a machine on schedule": _on_schedule,
    "a window that lets others ask": _asks_nobody,
    "a machine on demand": _on_demand,
    "a machine that gets a schedule": _late_schedule,
    "two schedules of one slot": _two,
    "a window that closed on a new claim": _closed,
    "a schedule of a machine that never joins": _failing,
    "an owner's machine": lambda: _owned(_ready()),
    "an owner's machine that is off": lambda: _owned(_shut()),
    "an owner's machine that rests": lambda: _owned(_resting()),
    "an owner's machine in use": lambda: _owned(_in_use()),
    "an owner's machine on schedule": lambda: _owned(_on_schedule()),
    "an owner's machine that they have taken": _taken,
    "an owner's machine that has just returned": _back_again,
    "a machine that somebody has taken": lambda: owner.taken(_ready()),
}
