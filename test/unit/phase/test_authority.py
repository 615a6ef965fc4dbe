"""One writer for each field, mark and kind: asserted on the source.

Whatever two places of the code write, they write differently one day. A field is written by the module that names it
as a key, an annotation or finalizer is touched by the modules that name its constant, and a kind is written by the
modules that patch, create or delete it. Not guaranteed: a key that is put together at run time.
"""

import ast
from collections import defaultdict
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3] / "homelab_autoscaler"
ACTING = ("phase", "claim", "lifecycle", "schedule", "reclaim", "controllers", "provider", "webhook")

FIELDS = {
    # field on the wire: the one module that writes it
    "phase": {"claim/recorder.py", "phase/history.py", "controllers/reclaim.py"},  # of a claim, a slot, a NodeReclaim
    "attempt": {"claim/recorder.py"},
    "shutdownAttempts": {"claim/recorder.py"},
    "lastShutdownAttemptAt": {"claim/recorder.py"},
    "inheritedDebt": {"claim/recorder.py"},
    "startedAt": {"claim/recorder.py"},
    "powerRequestedAt": {"claim/recorder.py"},
    "readyAt": {"claim/recorder.py"},
    "finishedAt": {"claim/recorder.py"},
    "deadlineAt": {"claim/recorder.py", "controllers/claim.py"},
    "drainTimeout": {"claim/create.py"},
    "powerState": {"lifecycle/report.py"},
    "recentTransitions": {"phase/history.py"},
    "recentActivations": {"phase/history.py"},
    "activationsTotal": {"phase/history.py"},
    "previousPhase": {"phase/history.py"},
    "energy": {"claim/recorder.py", "phase/history.py"},  # of a claim, of a slot
    "managerAway": {"controllers/group.py"},
    "lastClaim": {"controllers/claim.py"},
    "target": {"controllers/group.py"},
    "health": {"controllers/group.py"},
    "lastScaleAt": {"controllers/group.py"},
    "unschedulable": {"lifecycle/node_marks.py"},
    # The last two: of a machine of Cluster API, handed to lifecycle/node_marks.py to be written.
    "taints": {"lifecycle/node_marks.py", "schedule/backend/capi_node.py", "schedule/backend/node_taints.py"},
    "providerID": {"lifecycle/node_marks.py"},
    "suspend": {"lifecycle/job_spec.py"},
}

MARKS = {
    # constant: the modules that may name it, and what each does with it
    "FINALIZER_MACHINE": {"lifecycle/boot.py": "adds it", "controllers/claim.py": "takes it off"},
    "FINALIZER_SLOT": {
        "lifecycle/owed.py": "adds it with the lock",
        "controllers/slot_departure.py": "reads it",
        "controllers/slot_account.py": "restores it, takes it off at rest",
        "controllers/group.py": "reads it",
    },
    "ANNOTATION_POWER_DEBT": {"claim/slot_debt.py": "reads it", "lifecycle/owed.py": "says what to write"},
    "ANNOTATION_RELEASED_AT": {"lifecycle/jobs.py": "both"},
    "ANNOTATION_RELEASED": {
        "lifecycle/jobs.py": "both",
        "lifecycle/outsiders.py": "reads it",
        "lifecycle/driver_container.py": "shows it to the driver, which sends nothing without it",
        "reclaim/leaving.py": "reads it",
    },
    "ANNOTATION_MADE_FROM": {"lifecycle/job_spec.py": "writes it", "lifecycle/release.py": "reads it"},
    "ANNOTATION_PROBE": {"lifecycle/probes.py": "reads it; a person writes it, or the command line for them"},
    "ANNOTATION_PROBED": {"lifecycle/probes.py": "both"},
    "FINALIZER_GROUP": {"controllers/group.py": "both"},
    "ANNOTATION_LOCK": {"lifecycle/lock.py": "writes it", "claim/slot_lock.py": "reads it"},
    "ANNOTATION_LOCK_OWNER": {"lifecycle/lock.py": "writes it", "claim/slot_lock.py": "reads it"},
    "ANNOTATION_LOCK_TIMESTAMP": {"lifecycle/lock.py": "writes it", "claim/slot_lock.py": "reads it"},
    "ANNOTATION_LOCK_TIMEOUT": {"lifecycle/lock.py": "writes it", "claim/slot_lock.py": "reads it"},
    "ANNOTATION_SHUTDOWN_SEQ": {
        "lifecycle/shutdown.py": "writes it with the lock",
        "lifecycle/mended.py": "reads it, and says what it is to be where it cannot be read",
    },
    "ANNOTATION_SHUTDOWN_LEDGER": {
        "lifecycle/mended.py": "says what it is to be where it cannot be read",
        "lifecycle/ledger.py": "reads it",
        "lifecycle/shutdown.py": "writes it with the lock",
        "lifecycle/shutdown_end.py": "writes the end with the unlock",
        "controllers/slot_account.py": "clears the attempts of a machine that is off",
    },
    "ANNOTATION_CORDONED_BY": {"lifecycle/node_marks.py": "both", "phase/usable.py": "reads it"},
    "ANNOTATION_END_REASON": {"claim/create.py": "the deleter", "claim/ends.py": "reads it"},
    "ANNOTATION_ACKNOWLEDGED": {"provider/scale.py": "writes it", "provider/view.py": "reads it"},
    "ANNOTATION_ABANDON": {
        "controllers/claim.py": "reads it",
        "controllers/slot_checks.py": "reads it",
        "controllers/slot_departure.py": "takes it off when it has done its work; a person writes it",
        "lifecycle/shutdown.py": "names it to people",
        "lifecycle/mended.py": "names it to people",
    },
    "ANNOTATION_SCALE_DOWN_DISABLED": {"lifecycle/node_marks.py": "both"},
    "ANNOTATION_SCALE_DOWN_OURS": {"lifecycle/node_marks.py": "both"},
    # Both are written by the gate with the unlock, and by controllers/slot.py where they never were.
    "ANNOTATION_MACHINE": {"lifecycle/which_machine.py": "says what to write, reads it, and names it to people"},
    "ANNOTATION_ADDRESS": {
        "lifecycle/which_machine.py": "says what to write",
        "lifecycle/power_command.py": "reads it",
    },
    "ANNOTATION_RETURN_UNTIL": {
        "reclaim/giving_back.py": "writes it with the return",
        "claim/owner_request.py": "reads it",
        "lifecycle/mended.py": "gives an unreadable one an end",
    },
    "ANNOTATION_LAST_RECLAIM": {
        "controllers/reclaim.py": "writes it when the machine is cleared",
        "reclaim/at_work.py": "adds that a window took the machine over",
        "claim/owner_request.py": "reads it",
    },
    # of ScheduledMachine's group
    "fivespot.FINALIZER": {"controllers/scheduled_machine.py": "both"},
    "fivespot.ANNOTATION_ABANDON": {
        "controllers/scheduled_machine.py": "reads it; a person writes it",
        "schedule/backend/capi_remove.py": "reads it",
    },
    "fivespot.ANNOTATION_MACHINE_UID": {
        "schedule/backend/slot.py": "both, on the claims that it makes",
        "schedule/backend/capi_objects.py": "both, on the parts of a machine",
        "schedule/backend/capi_node.py": "both, on a node with marks of ours",
        "schedule/backend/capi_find.py": "reads it",
        "controllers/agents.py": "reads it",
    },
    "fivespot.ANNOTATION_APPLIED_TAINTS": {
        "schedule/backend/node_taints.py": "both",
        "schedule/backend/capi_node.py": "takes it off",
    },
    "fivespot.LABEL_SCHEDULED_MACHINE": {"schedule/backend/capi_objects.py": "writes it"},
    "fivespot.ANNOTATION_OUTSIDE_WINDOW": {
        "schedule/backend/slot.py": "reads it; a person writes it, or the command line for them",
        "webhook/claims.py": "reads it, and names it to people",
    },
    "fivespot.ANNOTATION_OVERRIDE": {"schedule/grammar.py": "reads it, and says how it is written; a person writes it"},
}

KINDS = {
    # (call, kind): the modules that may make it
    # The agent's label, its owner's request, and that it sleeps are no marks of an operation.
    ("patch", "CoreNode"): {
        "lifecycle/node_marks.py",
        "lifecycle/sleep.py",
        "reclaim/projection.py",
        "reclaim/on_node.py",
    },
    ("delete", "CoreNode"): {"lifecycle/node_marks.py"},
    ("create_json", "Job"): {"lifecycle/jobs.py"},
    ("patch", "Job"): {"lifecycle/jobs.py"},
    ("delete", "Job"): {"lifecycle/jobs.py", "lifecycle/job_pods.py"},  # the second: one whose pods are refused
    ("evict", "pod"): {"lifecycle/drain.py"},
    ("patch_status", "claim"): {"claim/recorder.py"},
    ("patch_status", "group"): {"controllers/group.py"},
    ("patch_status", "slot"): {"controllers/claim.py", "controllers/slot_conditions.py", "lifecycle/report.py"},
    ("patch", "Node"): {
        "controllers/slot_account.py",
        "lifecycle/lock.py",
        "lifecycle/probes.py",
        "reclaim/at_work.py",
        "reclaim/giving_back.py",
    },
    ("patch", "Group"): {"controllers/group.py"},
    # with a slot that is being deleted, where the schedule of a machine brings it back, and when one that somebody
    # switched on themselves is off again
    ("delete", "NodeReclaim"): {
        "controllers/slot_departure.py",
        "schedule/backend/slot.py",
        "controllers/reclaim.py",
    },
    ("patch", "ScheduledMachine"): {"controllers/scheduled_machine.py", "reclaim/flip.py"},
    ("patch_status", "machine"): {"controllers/scheduled_machine.py"},
    ("create_json", "kind"): {"schedule/backend/capi_create.py"},  # a Machine of Cluster API, and its parts
}

MOVES = {
    # what a claim is moved to: the modules that do it
    "ClaimPhase.BOOTING": {"lifecycle/boot.py"},
    "ClaimPhase.READY": {"lifecycle/gate.py"},
    "ClaimPhase.COMPLETED": {"controllers/claim.py"},
    "ClaimPhase.FAILED": {"claim/recorder.py"},  # in `fail`
    "fail": {
        "controllers/claim.py",
        "controllers/slot.py",
        "lifecycle/boot.py",
        "lifecycle/gate.py",
        "reclaim/ejection.py",
    },
    "Reason.MACHINE_GONE": {"controllers/claim.py"},
    "Reason.DEADLINE_EXCEEDED": {"controllers/claim.py"},
    "Reason.ATTEMPT_LIMIT_EXCEEDED": {"controllers/claim.py"},
    "Reason.READINESS_GATE_TIMEOUT": {"lifecycle/gate.py"},
    "Reason.STUCK_TRANSITION": {"controllers/slot.py"},
}


def sources():
    for package in ACTING:
        for path in sorted((ROOT / package).rglob("*.py")):
            if "testing" not in path.parts:
                yield path.relative_to(ROOT).as_posix(), ast.parse(path.read_text(encoding="utf-8"))


def keys(tree):
    """Keys of dictionaries that are written out, and of assignments to an item."""
    for node in ast.walk(tree):
        match node:
            case ast.Dict(keys=written):
                yield from (key.value for key in written if isinstance(key, ast.Constant))
            case ast.Subscript(slice=ast.Constant(value=str(key)), ctx=ast.Store()):
                yield key


def marks(tree):
    of_schedules = {
        imported.name
        for node in ast.walk(tree)
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("homelab_api.fivespot")
        for imported in node.names
    }
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(value=ast.Name(id="names"), attr=constant):
                yield constant
            case ast.Name(id=constant) if constant in of_schedules and constant.isupper():
                yield f"fivespot.{constant}"


def writes(tree):
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Attribute(attr=call), args=[ast.Name(id=kind), *_]):
                yield call, kind


def moves(tree):
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Attribute(attr="move"), args=[_, to, *_]):
                yield ast.unparse(to)
            case ast.Call(func=ast.Attribute(attr="fail", value=ast.Attribute()), args=[_, reason, *_]):
                yield from ("fail", ast.unparse(reason))
            case ast.Call(func=ast.Attribute(attr="fail", value=ast.Attribute())):
                yield "fail"


def modules_of(scan):
    found = defaultdict(set)
    for module, tree in sources():
        for one in scan(tree):
            found[one].add(module)
    return found


@pytest.mark.requirement("CLAIM-19", "CLAIM-207", "STATE-8")
@pytest.mark.parametrize(
    ("scan", "table"),
    [(keys, FIELDS), (marks, MARKS), (writes, KINDS), (moves, MOVES)],
    ids=["fields", "marks", "kinds", "moves"],
)
def test_each_has_the_writers_that_are_listed_and_no_other(scan, table):
    found = modules_of(scan)
    assert {what: found[what] for what in table} == {what: set(modules) for what, modules in table.items()}


@pytest.mark.parametrize(
    ("scan", "code", "seen"),
    [
        (keys, "client.patch_status(slot, {'lastClaim': x})", ["lastClaim"]),
        (keys, "status['powerState'] = 'on'", ["powerState"]),
        (keys, "x = status['powerState']", []),
        (marks, "metadata = {'finalizers': [names.FINALIZER_MACHINE]}", ["FINALIZER_MACHINE"]),
        (
            marks,
            "from homelab_api.fivespot.v1alpha1 import FINALIZER, Mode\nMode({'finalizers': [FINALIZER]})",
            ["fivespot.FINALIZER"],
        ),
        (writes, "self._client.delete(CoreNode, node.name)", [("delete", "CoreNode")]),
        (moves, "self._claims.move(claim, ClaimPhase.READY, reason)", ["ClaimPhase.READY"]),
        (moves, "self._claims.fail(claim, Reason.MACHINE_GONE, text)", ["fail", "Reason.MACHINE_GONE"]),
        (moves, "self._claims.fail(claim, *ended)", ["fail", "*ended"]),
    ],
)
def test_a_writer_is_seen(scan, code, seen):
    assert list(scan(ast.parse(code))) == seen
