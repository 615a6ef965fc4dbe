"""Initial states of the search."""

from __future__ import annotations

import json

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, ANNOTATION_RECLAIM_DISABLED, Mode
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord
from homelab_autoscaler.slot.power_on_record import PowerOnRecord
from homelab_autoscaler.slot.reclaim_request import LastReclaim
from slotmodel import objects, owner, workload
from slotmodel.fake_api import NAMESPACE, SLOT, UPS_READING
from slotmodel.object_store import OLDEST, REQUEST_TIMES, TICK, UPS_TICKS, store, time_ago, timestamp_ago
from slotmodel.schedule_clock import WindowState
from slotmodel.schedules import KIND, schedule, toggle_window
from slotmodel.state import State

_POWERED_ON_BY_OPERATOR = {PowerOnRecord.annotation: json.dumps({"state": "OnByOperator", "since": timestamp_ago()})}


def start(name, intents, faults, manual_changes=0):
    """Return (label, state) for the named initial state with the given budgets."""
    state = STARTS[name]()
    return f"start: {name}", state._replace(intents=intents, faults=faults, manual_changes=manual_changes).canonical()


def _new_claim():
    claim = objects.claim("a").older
    return State(objects=_sorted(objects.group(), objects.slot(), claim), created_names=frozenset({"a"}))


def _competing_claims():
    """Two claims created in the same second while the webhook was down."""
    claims = objects.claim("a"), objects.claim("b")
    return State(objects=_sorted(objects.group(), objects.slot(), *claims), created_names=frozenset({"a", "b"}))


def _ready():
    claim = objects.claim(
        "a",
        finalizers=[names.FINALIZER_MACHINE],
        phase="ready",
        reason="MachineReady",
        attempt=1,
        nodeName="n",
        jobName="a-startup",
        startedAt=timestamp_ago(OLDEST),
        readyAt=timestamp_ago(OLDEST),
        conditions=[{"type": "Ready", "status": "True"}, {"type": "MachineCommitted", "status": "True"}],
    )
    return State(
        objects=_sorted(objects.group(), objects.slot(**_POWERED_ON_BY_OPERATOR), claim, objects.node()),
        power=True,
        ticks_since_heartbeat=0,
        history=frozenset({"a"}),
        created_names=frozenset({"a"}),
    )


def _never_joins():
    """A claim for a machine that powers on but never joins the cluster."""
    return _new_claim()._replace(stalled=frozenset({"kubelet"}))


def _kubelet_not_ready():
    """A ready claim whose kubelet is running but NotReady."""
    state = _ready()
    return state.put(objects.with_ready(state.find("CoreNode", "n"), "False"))._replace(stalled=frozenset({"kubelet"}))


def _unwanted():
    """A running machine whose slot had a claim before and has none now."""
    slot = objects.slot()
    body = {**slot.body, "status": {"lastClaim": {"name": "z", "uid": "z", "phase": "completed", "attempt": 1}}}
    return State(
        objects=_sorted(objects.group(), store("Node", body), objects.node()),
        power=True,
        ticks_since_heartbeat=0,
        created_names=frozenset({"a"}),
    )


def _running_and_cordoned():
    """A claim that finds its machine running, with a node that a user has cordoned."""
    node = objects.with_cordon(objects.node(), cordoned=True)
    slot = objects.with_annotation(_unwanted().find("Node", SLOT), PowerOnRecord.annotation, '{"state":"OnByUser"}')
    return _unwanted().put(slot, node, objects.claim("a").older)._replace(powered_on_by_user=True)


def _blocked_drain():
    """A ready machine whose pod cannot be evicted, in a pool whose drains time out immediately."""
    group = store("Group", {**objects.group().body, "spec": {"drain": {"timeout": "0s"}}})
    return workload.with_pod(_ready().put(group), has_budget=True)


def _false_shutdown():
    """A deleted claim whose shutdown Job reported success while the machine stayed on."""
    state = _ready()
    before = state.find("NodeClaim", "a").body
    metadata = {**before["metadata"], "deletionTimestamp": timestamp_ago(3)}
    counted = {"shutdownAttempts": 1, "shutdownJobName": "s-shutdown-1", "lastShutdownAttemptAt": timestamp_ago(3)}
    deleting_claim = store("NodeClaim", {**before, "metadata": metadata, "status": {**before["status"], **counted}})
    job = store(
        "Job",
        {
            "metadata": {
                "name": "s-shutdown-1",
                "namespace": NAMESPACE,
                "uid": "s-shutdown-1~0",
                "resourceVersion": "1",
                "creationTimestamp": timestamp_ago(3),
                "labels": {names.LABEL_NODE: SLOT, names.LABEL_JOB_TYPE: names.JOB_TYPE_SHUTDOWN},
                "ownerReferences": [deleting_claim.model.owner_reference(controller=True).to_json()],
            },
            "spec": {"suspend": False},
            "status": {
                "startTime": timestamp_ago(3),
                "completionTime": timestamp_ago(3),
                "conditions": [{"type": "Complete", "status": "True"}],
            },
        },
    )
    return state.put(
        deleting_claim, job, objects.slot(**_POWERED_ON_BY_OPERATOR, **{names.ANNOTATION_SHUTDOWN_SEQUENCE: "1"})
    )


def _sorted(*objects):
    return tuple(sorted(objects, key=lambda entry: entry.key))


def _scheduled(base, *machines, **window_fields):
    """Add ScheduledMachines and a window state to `base`."""
    return base.put(*machines)._replace(window=WindowState(**window_fields))


def _window_open():
    """An open window without a claim yet."""
    return _scheduled(State(objects=_sorted(objects.group(), objects.slot())), schedule(), open=True)


def _on_demand_unclaimed():
    """An open window in on-demand mode, without a claim."""
    return _scheduled(State(objects=_sorted(objects.group(), objects.slot())), schedule(mode=Mode.ON_DEMAND), open=True)


def _on_schedule():
    """A running machine claimed by its schedule."""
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
    kept = dict.fromkeys(
        (names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR), "true"
    )
    protected_node = store("CoreNode", {**node, "metadata": {**node["metadata"], "annotations": kept}})
    state = state.put(before.key, claim, protected_node)._replace(history=frozenset({"s-p"}), created_names=frozenset())
    return _scheduled(state, schedule(claim=claim), open=True)


def _on_demand():
    """A machine that the autoscaler claimed during an on-demand window."""
    state = _ready()
    return _scheduled(state, schedule(mode=Mode.ON_DEMAND, claim=state.find("NodeClaim", "a")), open=True)


def _late_schedule():
    """A machine claimed by the autoscaler, with a newly created schedule."""
    body = schedule().body
    new = {**body["metadata"], "finalizers": []}
    return _scheduled(_ready(), store(KIND, {**body, "metadata": new, "status": {}}), open=True)


def _two_schedules():
    """A scheduled machine with a second, disabled schedule for the same slot."""
    state = _on_schedule()
    schedule_spec = state.find(KIND, "hours").body["spec"]["schedule"]
    return state.put(schedule("other", schedule={**schedule_spec, "enabled": False}))


def _window_closed():
    """A window that closed before the schedule's claim started to boot. The operator has not noticed yet."""
    claim = objects.claim("s-p", call=Call.SCHEDULE, annotations={ANNOTATION_MACHINE_UID: "hours"}, attempt=1)
    state = State(objects=_sorted(objects.group(), objects.slot(), claim))
    return toggle_window(_scheduled(state, schedule(claim=claim), open=True))[1]


def _scheduled_never_joins():
    """A scheduled machine that never joins the cluster."""
    return _window_open()._replace(stalled=frozenset({"kubelet"}))


def _owned(state):
    """Give the machine an owner and a reclaim agent."""
    slot = state.find("Node", SLOT)
    return state.put(store("Node", {**slot.body, "spec": {**slot.body["spec"], **objects.OWNED}}))


def _powered_off():
    """A machine that is off and has no claim."""
    return State(objects=_sorted(objects.group(), objects.slot()))


def _off_outside_window():
    """A machine that is off outside its window."""
    return _scheduled(_powered_off(), schedule(), open=False)


def _in_use():
    """A machine that its owner powered on outside its window."""
    return _off_outside_window()._replace(power=True, ticks_since_heartbeat=0, powered_on_by_user=True)


def _just_reclaimed():
    """A ready machine that was just reclaimed and leaves the cluster through a Job."""
    state = _owned(_ready())
    slot = state.find("Node", SLOT)
    leaves = store("Node", {**slot.body, "spec": {**slot.body["spec"], "reclaimPodSpec": {"image": "leave"}}})
    return owner.with_reclaim(state.put(leaves))


def _just_returned():
    """A scheduled machine that was just returned because its schedule was enabled again."""
    state = _owned(_on_schedule())
    before = REQUEST_TIMES[-1]
    handled = LastReclaim("node", before, "earlier").serialize()
    slot = state.find("Node", SLOT)
    machine = state.find(KIND, "hours")
    reclaim_status = {
        "nodeUid": "node",
        "requestedAt": before,
        "handledAt": timestamp_ago(),
        "returnedAt": timestamp_ago(),
        "returns": 1,
    }
    return state.put(
        objects.with_annotation(slot, LastReclaim.annotation, handled),
        objects.with_annotation(
            store(KIND, {**machine.body, "status": {**machine.body["status"], "reclaim": reclaim_status}}),
            ANNOTATION_RECLAIM_DISABLED,
            f"node/{before}",
        ),
    )


_UPS = {"nut": {"address": "ups", "name": "rack"}, "shedAfter": f"{TICK}s", "resumeAfter": f"{UPS_TICKS * TICK}s"}


def _with_group_spec(state, **spec):
    body = state.find("Group", "pool").body
    return state.put(store("Group", {**body, "spec": {**body["spec"], **spec}}))


def _with_ups(state, reading="mains"):
    """Give the pool a UPS that was on mains power when the operator last read it."""
    body = _with_group_spec(state, ups=_UPS | {"drainTimeout": "0s"}).find("Group", "pool").body
    group = store("Group", {**body, "status": {"ups": {"state": "Mains", "since": timestamp_ago()}}})
    return state.put(objects.with_annotation(group, UPS_READING, reading))


def _requested_by(call, state):
    """Change the source of claim "a"."""
    body = state.find("NodeClaim", "a").body
    return state.put(store("NodeClaim", {**body, "spec": {**body["spec"], "request": {"call": call, "group": "pool"}}}))


def _woken():
    """A machine that wake on demand has powered on, and on which a pod may be scheduled."""
    state = _with_group_spec(_requested_by(Call.WAKE_ON_DEMAND, _ready()), wakeOnDemand={"idleTimeout": f"{TICK}s"})
    return state._replace(created_names=state.created_names | {workload.HAS_WORKLOAD})


def _overdue():
    """A machine that is due for a maintenance wake, which lasts one tick. Claims count as ready since `OLDEST`."""
    spec = {"afterOff": f"{OLDEST * TICK}s", "duration": f"{(OLDEST + 1) * TICK}s"}
    slot = objects.slot(**{MaintenanceRecord.annotation: MaintenanceRecord(time_ago(OLDEST)).serialize()})
    return _with_group_spec(_powered_off().put(slot), maintenance=spec)


STARTS = {
    "a claim for a machine that is off": _new_claim,
    "a ready machine": _ready,
    "an unwanted machine": _unwanted,
    "an unwanted machine with a pod": lambda: workload.with_pod(_unwanted()),
    "a ready machine with a pod that has a budget": _blocked_drain,
    "a claim for a running machine that is cordoned": _running_and_cordoned,
    "a machine whose kubelet is not ready": _kubelet_not_ready,
    "a machine that never joins": _never_joins,
    "two claims created in the same second": _competing_claims,
    "a shutdown that falsely reported success": _false_shutdown,
    "a window that opens": _window_open,
    "a machine on schedule": _on_schedule,
    "a machine on schedule with a pod": lambda: workload.with_pod(_on_schedule()),
    "an on-demand window without a claim": _on_demand_unclaimed,
    "a machine on demand": _on_demand,
    "a machine that gets a schedule": _late_schedule,
    "two schedules of one slot": _two_schedules,
    "a window that closed on a new claim": _window_closed,
    "a schedule of a machine that never joins": _scheduled_never_joins,
    "an owner's machine": lambda: _owned(_ready()),
    "an owner's machine that is off": lambda: _owned(_powered_off()),
    "an owner's machine outside its window": lambda: _owned(_off_outside_window()),
    "an owner's machine in use": lambda: _owned(_in_use()),
    "an owner's machine on schedule": lambda: _owned(_on_schedule()),
    "an owner's machine on schedule with a pod": lambda: workload.with_pod(_owned(_on_schedule())),
    "an owner's machine that is reclaimed": _just_reclaimed,
    "an owner's machine that has just returned": _just_returned,
    "a manually reclaimed machine": lambda: owner.with_reclaim(_ready()),
    "a new manual claim with a UPS": lambda: _with_ups(_requested_by(Call.MANUAL, _new_claim())),
    "a manual claim with a pod on a low battery": lambda: _with_ups(
        workload.with_pod(_requested_by(Call.MANUAL, _ready()), has_budget=True), "low battery"
    ),
    "a machine on schedule on a low battery": lambda: _with_ups(_on_schedule(), "low battery"),
    "an owner's machine in use with a UPS": lambda: _with_ups(
        _owned(_powered_off().put(objects.claim("a").older))._replace(
            power=True, ticks_since_heartbeat=0, powered_on_by_user=True, created_names=frozenset({"a", "b"})
        )
    ),
    "a woken machine with a pod": lambda: _with_ups(workload.with_pod(_woken())),
    "a woken machine that is idle": _woken,
    "an overdue machine with a UPS": lambda: _with_ups(_overdue()),
    "an overdue machine with wake on demand": lambda: _with_group_spec(
        _overdue()._replace(created_names=frozenset({workload.HAS_WORKLOAD})), wakeOnDemand={"idleTimeout": f"{TICK}s"}
    ),
}
