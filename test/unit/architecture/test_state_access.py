"""Static checks of how the operator's decision code reads and writes state.

The status of a slot or a Group is an output. If a decision depended on it, a stale or forged status could leave a
machine powered on. The rules apply to whole packages and count modules instead of naming them, so files can move.

The scan sees `.status` only on names that contain slot, group, pool or machine, and it sees only literal keys.
"""

import ast
from collections import defaultdict
from functools import cache
from importlib.resources import files

import pytest

DECISION_PACKAGES = (
    "phase",
    "slot",
    "claim",
    "lifecycle",
    "controllers",
    "provider",
    "webhook",
    "schedule",
    "reclaim",
    "demand",
    "ups",
    "maintenance",
)

HISTORY = {
    "display_status_history",
    "display_status_since",
    "recent_transitions",
    "recent_activations",
    "activations_total",
    "activations_last24_h",
    "previous_phase",
    "last_startup_time",
    "last_shutdown_time",
}
HISTORY_ON_THE_WIRE = {
    "displayStatusHistory",
    "recentTransitions",
    "recentActivations",
    "activationsTotal",
    "activationsLast24H",
    "previousPhase",
    "lastStartupTime",
    "lastShutdownTime",
}

READABLE_STATUS_FIELDS = {
    "*": "the whole status is passed to the history writer",
    "conditions": "conditions are merged before a write; READABLE_CONDITIONS limits lookups",
    "energy": "the energy record is cumulative",
    "get": "not a field: the status of a Cluster API Machine is a dictionary",
    "last_claim": "the attempt count and the name of the next claim derive from it",
    "manager_outages": "time without an operator counts as unknown energy use",
    "meters": "a power Job is told which meters have worked before; it never selects an operation",
    "model_copy": "not a field: the UPS controller builds the status that it writes",
    "probe": "the observation of a standalone machine; a guard waits until this process has confirmed it",
    "obstacles": "the status writer compares it",
    "power_off_delays": "the status writer compares it, and the reason for the display status lists it",
    "requests": "the status writer compares it, and `explain` reads it outside the operator",
    "ups": "the state of a power cut and its timers must survive a restart",
    "observed_generation": "shows whether the spec has changed",
    "spot_schedule": "the last known answer of a schedule provider must survive a restart",
    **dict.fromkeys(
        ("last_scheduled_time", "next_cleanup", "reclaim", "shutdown_started_at"),
        "a ScheduledMachine stores timestamps that must survive a restart",
    ),
    **dict.fromkeys(
        (
            "applied_node_taints",
            "bootstrap_ref",
            "claim_ref",
            "infrastructure_ref",
            "machine_ref",
            "node_ref",
            "provider_id",
            "workload_cluster",
        ),
        "a ScheduledMachine records what was created for it",
    ),
}

SINGLE_READER_STATUS_FIELDS = {
    "activations_total": "only a slot that was never used can be adopted",
    "phase": "the ScheduledMachine controller emits an event when its phase changes",
    "power_state": "the status writer uses it for compare-and-set",
    "target": "the Group controller writes it only when it changes",
    "wake_on_demand": "the wake controller writes it only when it changes",
}

READABLE_CONDITIONS = {
    "USABLE": "the reason for the display status repeats its message",
    "EXHAUSTED": "the display status leaves it out for a machine that is off",
    "AGENT_NOT_READY": "the Ready condition, which decides nothing, leaves it out",
    **dict.fromkeys(
        (
            "FROZEN",
            "JOB_FAILED",
            "JOB_LOST",
            "MACHINE_COMMITTED",
            "NO_CAPACITY",
            "MASS_FAILURE",
            "POWER",
            "REQUEST_DENIED",
            "SHARED_PROVIDER_ID",
            "condition_type",  # a loop variable in the claim status writer
        ),
        "the writer checks whether it has already reported the condition",
    ),
    "AUTOSCALER_CONNECTED": "a new leader keeps what the previous leader reported",
    "DRAIN_BLOCKED": "starts the timer after which an idle release is given up, which keeps the machine on",
    "IDLE": "stores the idle timer, which must survive a restart",
    "INVALID_SLOT": "computed in the same reconcile, not read from the API server",
    "LOCKED": "used in messages only",
    "MACHINE_OBSERVED_OFF": "stores when the kubelet heartbeat stopped",
    "NEEDS_HUMAN": "the type of a guard's result, not read from the API server",
    "PODS_GONE": "shows that the ejection of a NodeReclaim has begun; without it, the ejection is repeated",
    "POWER_UNKNOWN": "used in messages only",
    "SCHEDULED": "an open window stays open until a newly referenced schedule provider answers",
    "WAITING": "keeps a claim source from choosing a slot whose host is unavailable; no guard reads it",
}

SINGLE_WRITER_FIELDS = (
    "activationsTotal",
    "attempt",
    "displayStatus",
    "drainTimeout",
    "finishedAt",
    "lastClaim",
    "lastScaleAt",
    "lastShutdownAttemptAt",
    "managerOutages",
    "powerRequestedAt",
    "powerState",
    "previousPhase",
    "providerID",
    "readyAt",
    "recentActivations",
    "recentTransitions",
    "shutdownAttempts",
    "startedAt",
    "suspend",
    "target",
    "unschedulable",
)

SINGLE_WRITER_CALLS = (
    "create_json(Job)",
    "patch(Job)",
    "delete(CoreNode)",
    "evict(pod)",
    "patch_status(claim)",
    "patch_status(group)",
)


@cache
def all_nodes(tree):
    return list(ast.walk(tree))


@pytest.fixture(scope="module")
def find():
    """Return a function that runs a scan on all decision code and maps each result to the files that have it."""
    trees = {
        str(path): ast.parse(path.read_text("utf-8"))
        for package in DECISION_PACKAGES
        for path in files(f"homelab_autoscaler.{package}").rglob("*.py")
    }

    def run(scan):
        found = defaultdict(set)
        for path, tree in trees.items():
            for result in scan(tree):
                found[result].add(path)
        return found

    yield run
    all_nodes.cache_clear()


def last_name(node):
    """Return the last identifier of an expression, for example "slots" for `self.slots[name]`."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Call(func=inner) | ast.Subscript(value=inner):
            return last_name(inner)
    return ""


def history_accesses(tree):
    for node in all_nodes(tree):
        match node:
            case ast.Attribute(attr=name) | ast.keyword(arg=name) if name in HISTORY:
                yield name
            case ast.Constant(value=str(text)) if text in HISTORY_ON_THE_WIRE:
                yield text
            case ast.Attribute(attr="last_transition_time", value=ast.Attribute(attr="status")):
                yield "last_transition_time"


def status_accesses(tree):
    """Yield the status fields that are accessed directly or through a local alias. `*` means the whole status."""
    parents = {child: node for node in all_nodes(tree) for child in ast.iter_child_nodes(node)}
    for node in all_nodes(tree):
        if isinstance(node, ast.Attribute) and node.attr == "status":
            name = last_name(node.value).lower()
            if any(word in name for word in ("slot", "group", "pool", "machine")):
                match parents[node]:
                    case ast.Attribute(attr=field):
                        yield field
                    case ast.Assign(targets=[ast.Name(id=alias)]) as named if function := enclosing_function(
                        named, parents
                    ):
                        yield from alias_accesses(function, alias, parents)
                    case _:
                        yield "*"


def enclosing_function(node, parents):
    while node in parents and not isinstance(node, ast.FunctionDef):
        node = parents[node]
    return node if isinstance(node, ast.FunctionDef) else None


def alias_accesses(function, alias, parents):
    for node in ast.walk(function):
        if isinstance(node, ast.Name) and node.id == alias and isinstance(node.ctx, ast.Load):
            yield parents[node].attr if isinstance(parents[node], ast.Attribute) else "*"


def condition_reads(tree):
    """Yield the condition types that the code looks up on an object or uses in a comparison."""
    for node in all_nodes(tree):
        match node:
            case ast.Call(func=ast.Attribute(attr="condition"), args=[operand]):
                yield from condition_constants(operand)
            case ast.Call(func=ast.Name(id="is_condition_true"), args=[_, operand]):
                yield from condition_constants(operand) if isinstance(operand, ast.Attribute) else [last_name(operand)]
            case ast.Call(func=ast.Name(id="find_condition"), args=[_, operand]) | ast.Compare(comparators=[operand]):
                yield from condition_constants(operand)


def condition_constants(operand):
    match operand:
        case ast.Attribute(attr=name, value=ast.Name(id=kind)) if kind.endswith("Condition"):
            yield name


def written_keys(tree):
    """Yield the keys of dictionary literals and of item assignments. `model_copy(update=...)` writes nothing."""
    copies = {node.value for node in all_nodes(tree) if isinstance(node, ast.keyword) and node.arg == "update"}
    for node in all_nodes(tree):
        match node:
            case ast.Dict(keys=keys) if node not in copies:
                yield from (key.value for key in keys if isinstance(key, ast.Constant))
            case ast.Subscript(slice=ast.Constant(value=str(key)), ctx=ast.Store()):
                yield key


def method_calls(tree):
    """Yield `method(first_argument)` for each method call whose first argument is a name."""
    for node in all_nodes(tree):
        match node:
            case ast.Call(func=ast.Attribute(attr=method), args=[ast.Name(id=argument), *_]):
                yield f"{method}({argument})"


def claim_transitions(tree):
    """Yield the target phase of each call that changes the phase of a claim."""
    for node in all_nodes(tree):
        match node:
            case ast.Call(func=ast.Attribute(attr="transition"), args=[_, ast.Attribute(attr=phase), *_]):
                yield phase


def unsuspend_uses(tree):
    """Yield each use of the Job client's `unsuspend`, and each path of a JSON patch that could replace it."""
    for node in all_nodes(tree):
        match node:
            case ast.Attribute(attr="unsuspend" as name) | ast.Constant(value="/spec/suspend" as name):
                yield name


def system_clock_reads(tree):
    """Yield each use of the system clock through `datetime` or `time`."""
    for node in all_nodes(tree):
        match node:
            case ast.Attribute(value=owner, attr="now" | "utcnow" | "today") if last_name(owner) in {
                "datetime",
                "date",
            }:
                yield ast.unparse(node)
            case ast.Attribute(value=ast.Name(id="time"), attr="time" | "time_ns"):
                yield ast.unparse(node)


def test_decision_code_reads_only_allowed_status_fields(find):
    found = find(status_accesses)
    assert found, "the scan found no status reads at all"
    unexpected = {
        field: paths
        for field, paths in found.items()
        if field not in READABLE_STATUS_FIELDS and (field not in SINGLE_READER_STATUS_FIELDS or len(paths) > 1)
    }
    assert unexpected == {}, "decisions must not depend on status: remove the read, or allow it here with a reason"


def test_decision_code_reads_only_allowed_conditions(find):
    found = find(condition_reads)
    assert found, "the scan found no condition reads at all"
    unexpected = {name: paths for name, paths in found.items() if name not in READABLE_CONDITIONS}
    assert unexpected == {}, "decisions must not depend on conditions: remove the read, or allow it here with a reason"


def test_only_one_module_accesses_the_slot_history(find):
    found = find(history_accesses)
    paths = {path for field in found.keys() - SINGLE_READER_STATUS_FIELDS.keys() for path in found[field]}
    assert len(paths) == 1, found


@pytest.mark.parametrize(
    ("scan", "writes"),
    [
        (written_keys, SINGLE_WRITER_FIELDS),
        (method_calls, SINGLE_WRITER_CALLS),
        (claim_transitions, ("BOOTING", "READY", "COMPLETED")),
    ],
    ids=["fields", "api-calls", "claim-phases"],
)
def test_each_write_is_made_by_exactly_one_module(find, scan, writes):
    found = find(scan)
    assert {write: found[write] for write in writes if len(found[write]) != 1} == {}


def test_startup_shutdown_and_wake_jobs_are_unsuspended_in_only_one_module(find):
    found = {
        use: {path.rpartition("homelab_autoscaler/")[2] for path in paths}
        for use, paths in find(unsuspend_uses).items()
    }
    assert found == {
        "/spec/suspend": {"lifecycle/jobs/client.py"},
        # The second module unsuspends only the Job that takes a reclaimed machine out of the cluster.
        "unsuspend": {"lifecycle/operation/unsuspend.py", "reclaim/leave_job.py"},
    }


def test_decision_code_does_not_read_the_system_clock(find):
    # The reclaim agent runs on the machine itself and has no other clock.
    found = find(system_clock_reads)
    paths = {path for users in found.values() for path in users if "/reclaim/agent/" not in path}
    assert paths == set(), "use the injected clock, which follows the API server's time"


def test_scan_detects_system_clock_reads():
    code = "datetime.now(UTC); datetime.date.today(); time.time(); self._clock.now(); event.time"
    assert sorted(system_clock_reads(ast.parse(code))) == ["datetime.date.today", "datetime.now", "time.time"]


@pytest.mark.parametrize(
    ("code", "seen"),
    [
        ("slot.status.recent_transitions.append(row)", ["recent_transitions"]),
        ("fields['previousPhase'] = 'off'", ["previousPhase"]),
        ("SlotStatus(activations_total=1)", ["activations_total"]),
        ("if slot.status.last_transition_time < now: pass", ["last_transition_time"]),
        ("if condition.last_transition_time < now: pass", []),
    ],
)
def test_scan_detects_history_access(code, seen):
    assert list(history_accesses(ast.parse(code))) == seen


@pytest.mark.parametrize(
    ("code", "seen"),
    [
        ("if scope.slot.status.phase == 'off': start()", ["phase"]),
        ("status = self.slots.get(name).status", []),
        ("status = self.slot(name).status", ["*"]),
        ("if group.status.health: pass", ["health"]),
        ("def f(machine):\n status = machine.status\n return status.phase", ["phase"]),
        ("def f(machine):\n status = machine.status\n return g(status)", ["*"]),
        ("if claim.status.phase: pass", []),
        ("if job.status.active: pass", []),
    ],
)
def test_scan_detects_status_reads(code, seen):
    assert list(status_accesses(ast.parse(code))) == seen


@pytest.mark.parametrize(
    ("code", "seen"),
    [
        ("if claim.condition(ClaimCondition.READY) or node.condition('Ready'): pass", ["READY"]),
        ("if is_condition_true(claim, ClaimCondition.NEEDS_HUMAN): pass", ["NEEDS_HUMAN"]),
        ("[kind for kind in KINDS if is_condition_true(claim, kind)]", ["kind"]),
        ("next(entry for entry in conditions if entry.type == SlotCondition.EXHAUSTED)", ["EXHAUSTED"]),
        ("find_condition(slot.status.conditions, SlotCondition.EXHAUSTED)", ["EXHAUSTED"]),
        ("changes.append(condition(SlotCondition.USABLE, True, 'NodeUsable'))", []),
    ],
)
def test_scan_detects_condition_reads(code, seen):
    assert list(condition_reads(ast.parse(code))) == seen


def test_only_the_status_writer_computes_the_display_status(find):
    found = find(lambda tree: (node.module for node in all_nodes(tree) if isinstance(node, ast.ImportFrom)))
    (importer,) = found["homelab_autoscaler.lifecycle.status.display_status"]
    assert importer.endswith("lifecycle/status/writer.py")
