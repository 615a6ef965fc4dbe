"""No report is an input, and the history has one writer: asserted on the source.

A field that is both a machine's state and the world's report is how a slot gets stranded, so this test reads the
source of everything that decides (not the presenters, not the sandbox) and compares every touch of a report with a
list of permitted ones, each with its reason. Guarantee: a touch of a history field, of `.status` of something named
slot, group, pool or machine, or of a condition by its constant is seen. Not guaranteed: a slot behind an unusual name;
review keeps the names telling.
"""

import ast
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3] / "homelab_autoscaler"
DECIDING = ("phase", "claim", "lifecycle", "controllers", "provider", "webhook", "schedule", "reclaim")
"""Packages whose code chooses or starts operations, or answers the autoscaler."""

PURE_OF_SCHEDULES = (
    "fault",
    "grace",
    "grammar",
    "law",
    "machine_rules",
    "report",
    "situation",
    "telling",
    "timetable",
    "window",
)
WRITER = "phase/history.py"
HISTORY = {
    "recent_transitions",
    "recent_activations",
    "activations_total",
    "activations_last24_h",
    "previous_phase",
}
HISTORY_ON_THE_WIRE = {
    "recentTransitions",
    "recentActivations",
    "activationsTotal",
    "activationsLast24H",
    "previousPhase",
}

PERMITTED_REPORTS = {
    # module: {field of a slot's or group's status: why}; `*` is the status as a whole
    "claim/availability.py": {"last_claim": "exhaustion"},
    "claim/names.py": {"last_claim": "the name of the next claim is derived from the last one's uid"},
    "controllers/claim.py": {"last_claim": "the digest's own writer; the seed of an attempt"},
    "controllers/mappers.py": {
        "last_claim": "a claim that is digested is not woken for its digest",
        "node_ref": "a hint which node an event of a schedule wakes",
    },
    "controllers/slot.py": {
        "conditions": "a fault that is already reported is not published again",
        "*": "handed to phase.history",
    },
    "controllers/refused.py": {"conditions": "a refusal that was never told is not taken back, and is told once"},
    "controllers/slot_checks.py": {
        "last_claim": "exhaustion",
        "conditions": "a doubt about power that was never told is not taken back; nothing is switched by it",
    },
    "lifecycle/device_says.py": {"conditions": "what was said once is not said to be unknown"},
    "controllers/shared_ids.py": {"conditions": "a double that was never told is not taken back"},
    "controllers/slot_conditions.py": {"conditions": "merging"},
    "controllers/group.py": dict.fromkeys(
        ("conditions", "observed_generation", "target"), "the group's own report: written when it changes"
    ),
    "lifecycle/report.py": {
        "power_state": "the record that the report's compare-and-set compares",
        "conditions": "merging",
        "observed_generation": "the report's own field",
        "*": "handed to phase.history",
    },
    "lifecycle/scope.py": {
        "last_claim": "a slot that was never used may be adopted, and waits a minute before row 2",
        "activations_total": "a slot that was never used",
    },
    "lifecycle/words.py": {
        "last_claim": "texts only: how the slot's last claim ended",
        "conditions": "texts only: a doubt about power",
    },
    "lifecycle/metering.py": {
        "energy": "since when a meter's reading is of this session",
        "last_claim": "a machine that was given up counts as unknown",
    },
    "phase/booking.py": {"energy": "the record that is carried on"},
    "phase/stretch.py": {
        "conditions": "since when power is in doubt; nothing is switched by it",
        "energy": "a claim's share of it: a report made from a report",
        "manager_away": "counted as unknown",
    },
    "provider/offer.py": {"last_claim": "exhaustion, and the least recently used slot first"},
    # Of a ScheduledMachine: instants that must outlast a manager, and what was made for it. Never phase or condition.
    "controllers/scheduled_machine.py": {"phase": "the report's own: its change is told as an event"},
    "schedule/report.py": {
        "conditions": "merging",
        "last_scheduled_time": "the report's own: kept until a machine is asked for again",
        "reclaim": "kept as it is: whoever takes a machine back for its owner writes it",
    },
    "schedule/grace.py": {
        "shutdown_started_at": "since when the grace runs, whoever began it",
        "next_cleanup": "the end of a window that came while no manager was there",
        "observed_generation": "whether that end is one of the present schedule",
    },
    "schedule/of_slot.py": {
        "skip_until": "until when somebody who ended the claim by hand is not contradicted",
    },
    "schedule/situation.py": {
        "shutdown_started_at": "the same as in schedule/grace.py",
        "skip_until": "until when somebody who ended the claim by hand is not contradicted",
        "observed_generation": "whether the spec has changed since: then that wish is over",
    },
    "schedule/backend/slot.py": {
        "claim_ref": "the claim that the machine served by: whose end is looked for",
        "shutdown_started_at": "whether that end was the schedule's own",
        "last_claim": "exhaustion, how that claim ended, and the rest after a failed boot",
    },
    "schedule/backend/capi.py": {
        "machine_ref": "whether there ever was a Machine, so that what is left are remains",
        "reclaim": "how often the machine has returned lately",
    },
    "schedule/backend/capi_reclaim.py": {
        "reclaim": "what was begun for the machine's owner: the node may be gone",
    },
    "reclaim/comeback.py": {"reclaim": "when the machine went to its owner, and how often it has returned lately"},
    "reclaim/flip.py": {"reclaim": "only to tell people which command brings the machine back"},
    "lifecycle/scopes.py": {"node_ref": "a hint whom an event of a node wakes; the Machine itself decides"},
    "schedule/backend/capi_find.py": {
        "bootstrap_ref": "a kind under which a part may stand, whatever the spec names by now",
        "infrastructure_ref": "the same",
        "node_ref": "the node that a Machine has left; our marks on the node itself decide",
    },
    "schedule/backend/capi_machine.py": {"get": "the status of a Machine, which Cluster API writes"},
    "schedule/backend/capi_plan.py": dict.fromkeys(
        ("machine_ref", "bootstrap_ref", "infrastructure_ref"), "whether what is about to be made is recorded"
    ),
    "schedule/backend/capi_report.py": dict.fromkeys(
        ("machine_ref", "bootstrap_ref", "infrastructure_ref"), "kept as long as a part is there"
    ),
    "schedule/backend/absent.py": dict.fromkeys(
        ("node_ref", "provider_id", "machine_ref", "bootstrap_ref", "infrastructure_ref", "applied_node_taints"),
        "what was made for it while its backend was installed stays recorded",
    ),
}

PERMITTED_CONDITIONS = {
    # (module, condition): why
    ("controllers/claim.py", "KUBELET_ALIVE"): "a condition that never was true is not written as false",
    ("controllers/claim.py", "NO_DEADLINE"): "the same",
    ("claim/recorder.py", "kind"): "the same, for what a counted shutdown ends",
    ("claim/recorder.py", "MACHINE_COMMITTED"): "the same, for a boot of which nothing ever ran",
    ("controllers/claim.py", "JOB_LOST"): "texts only",
    ("controllers/claim.py", "LOCKED"): "the reason of an end: whether a lock took the time that the boot needed",
    ("lifecycle/boot.py", "JOB_LOST"): "said once, and its time stays the one when the Job was first missed",
    ("controllers/claim.py", "INVALID_SLOT"): "a fault that this very pass has found, not one that was reported",
    ("controllers/group.py", "POOL_SUSPECT"): "the group's own report: the event is said once",
    ("controllers/group.py", "NO_CAPACITY"): "the group's own report: what was never said need not be taken back",
    ("controllers/group.py", "FROZEN"): "the same, and its event is said once",
    ("provider/contact.py", "AUTOSCALER_CONNECTED"): "the group's own report: what an earlier leader knew",
    ("lifecycle/pool.py", "MACHINE_OBSERVED_OFF"): "watch-machine and the mass-failure rule: since when it is silent",
    ("lifecycle/words.py", "POWER_UNKNOWN"): "texts only",
    ("lifecycle/device_says.py", "POWER"): "what was said once is not said to be unknown",
    ("controllers/refused.py", "REFUSED"): "what was never said need not be taken back, and is said once",
    ("controllers/group.py", "REFUSED"): "the same",
    ("controllers/shared_ids.py", "SHARED_PROVIDER_ID"): "a condition that never was true is not written as false",
}


def sources():
    for package in DECIDING:
        for path in sorted((ROOT / package).rglob("*.py")):
            yield path.relative_to(ROOT).as_posix(), ast.parse(path.read_text(encoding="utf-8"))


def last_name(node):
    """`slot` of `slot`, `scope.slot`, `self.slots[name]` and `slot_of(x)`."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Call(func=inner) | ast.Subscript(value=inner):
            return last_name(inner)
    return ""


def history_touches(tree):
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(attr=name) | ast.keyword(arg=name) if name in HISTORY:
                yield name
            case ast.Constant(value=str(text)) if text in HISTORY_ON_THE_WIRE:
                yield text
            case ast.Attribute(attr="last_transition_time", value=ast.Attribute(attr="status")):
                yield "last_transition_time"


def report_touches(tree):
    """Fields of a status that are touched, also by a name that a function gives to it; `*` is the status as a whole."""
    parents = {child: node for node in ast.walk(tree) for child in ast.iter_child_nodes(node)}
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and node.attr == "status":
            name = last_name(node.value).lower()
            if any(word in name for word in ("slot", "group", "pool", "machine")):
                match parents[node]:
                    case ast.Attribute(attr=field):
                        yield field
                    case ast.Assign(targets=[ast.Name(id=alias)]) as named if function := function_of(named, parents):
                        yield from touches_by_name(function, alias, parents)
                    case _:
                        yield "*"


def function_of(node, parents):
    while node in parents and not isinstance(node, ast.FunctionDef):
        node = parents[node]
    return node if isinstance(node, ast.FunctionDef) else None


def touches_by_name(function, alias, parents):
    for node in ast.walk(function):
        if isinstance(node, ast.Name) and node.id == alias and isinstance(node.ctx, ast.Load):
            yield parents[node].attr if isinstance(parents[node], ast.Attribute) else "*"


def condition_reads(tree):
    """Constants of conditions that are looked for: asked of an object, given to `holds`, or compared with a type."""
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Attribute(attr="condition"), args=[sought]):
                yield from constants(sought)
            case ast.Call(func=ast.Name(id="holds"), args=[_, sought]):
                yield from constants(sought) if isinstance(sought, ast.Attribute) else [last_name(sought)]
            case ast.Compare(comparators=[sought]):
                yield from constants(sought)


def constants(sought):
    match sought:
        case ast.Attribute(attr=name, value=ast.Name(id=kind)) if kind.endswith("Condition"):
            yield name


@pytest.mark.requirement("CLAIM-190", "STATE-24")
def test_the_history_is_touched_by_its_writer_alone():
    found = {(module, field) for module, tree in sources() for field in history_touches(tree) if module != WRITER}
    allowed = {(module, field) for module, fields in PERMITTED_REPORTS.items() for field in fields}
    assert found <= allowed, "history is written by phase.history and read by nobody who decides"


@pytest.mark.requirement("CLAIM-208", "STATE-12")
def test_no_code_reads_a_report_to_decide():
    found = {(module, field) for module, tree in sources() for field in report_touches(tree)}
    allowed = {(module, field) for module, fields in PERMITTED_REPORTS.items() for field in fields}
    assert found <= allowed, "a report is never an input: give the reason in PERMITTED_REPORTS if this is none"


@pytest.mark.requirement("CLAIM-208", "STATE-12")
def test_no_code_reads_a_condition_to_decide():
    found = {(module, name) for module, tree in sources() for name in condition_reads(tree)}
    assert found <= PERMITTED_CONDITIONS.keys(), "conditions are outputs: give the reason in PERMITTED_CONDITIONS"


@pytest.mark.requirement("CLAIM-208")
def test_no_permission_outlives_its_use():
    touched = {(module, field) for module, tree in sources() for field in report_touches(tree)}
    touched |= {(module, field) for module, tree in sources() for field in history_touches(tree)}
    assert {(module, field) for module, fields in PERMITTED_REPORTS.items() for field in fields} <= touched
    assert PERMITTED_CONDITIONS.keys() <= {
        (module, name) for module, tree in sources() for name in condition_reads(tree)
    }


@pytest.mark.requirement("CLAIM-55", "STATE-3")
def test_the_law_depends_on_nothing_but_the_types():
    for path in sorted((ROOT / "phase").glob("*.py")):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            imported = []
            if isinstance(node, ast.Import):
                imported = [alias.name for alias in node.names]
            elif isinstance(node, ast.ImportFrom):
                imported = [node.module]
            for name in imported:
                top = name.split(".")[0]
                assert top in {
                    "homelab_api",
                    "__future__",
                    "collections",
                    "dataclasses",
                    "datetime",
                    "enum",
                    "typing",
                } or (name.startswith("homelab_autoscaler.phase")), f"{path.name} imports {name}"


@pytest.mark.requirement("CLAIM-55", "STATE-3")
def test_the_law_reads_no_clock():
    for path in sorted((ROOT / "phase").glob("*.py")):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Attribute):
                assert node.attr not in {"now", "utcnow", "today", "monotonic", "time"}, f"{path.name}:{node.lineno}"


def test_what_decides_about_schedules_reads_no_clock_and_asks_nobody():
    for name in PURE_OF_SCHEDULES:
        tree = ast.parse((ROOT / "schedule" / f"{name}.py").read_text(encoding="utf-8"))
        for node in ast.walk(tree):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
                assert node.func.attr not in {"now", "utcnow", "today", "monotonic"}, f"{name}.py:{node.lineno}"
            if isinstance(node, ast.ImportFrom):
                assert not (node.module or "").startswith("homelab_autoscaler.runtime"), f"{name}.py:{node.lineno}"


@pytest.mark.requirement("STATE-24")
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
def test_a_touch_of_the_history_is_seen(code, seen):
    assert list(history_touches(ast.parse(code))) == seen


@pytest.mark.requirement("STATE-13")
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
def test_a_read_of_a_report_is_seen(code, seen):
    assert list(report_touches(ast.parse(code))) == seen


@pytest.mark.requirement("STATE-13")
@pytest.mark.parametrize(
    ("code", "seen"),
    [
        ("if claim.condition(ClaimCondition.READY) or node.condition('Ready'): pass", ["READY"]),
        ("if holds(claim, ClaimCondition.NEEDS_HUMAN): pass", ["NEEDS_HUMAN"]),
        ("[kind for kind in KINDS if holds(claim, kind)]", ["kind"]),
        ("next(entry for entry in conditions if entry.type == SlotCondition.EXHAUSTED)", ["EXHAUSTED"]),
        ("changes.append(condition(SlotCondition.USABLE, True, 'NodeUsable'))", []),
    ],
)
def test_a_read_of_a_condition_is_seen(code, seen):
    assert list(condition_reads(ast.parse(code))) == seen
