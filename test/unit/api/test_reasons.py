"""Every reason, condition and event has a page in docs/reasons with its meaning and a remedy."""

import ast
import re
from pathlib import Path

import pytest

from homelab_api.fivespot.v1alpha1 import MachineCondition, MachinePhase, MachineReason
from homelab_api.v2alpha1 import ClaimCondition, GroupCondition, Reason, ReclaimCondition, SlotCondition

ROOT = Path(__file__).resolve().parents[3]
PAGES = {path.stem: path.read_text(encoding="utf-8") for path in (ROOT / "docs" / "reasons").glob("*.md")}
DOCUMENTED_ENUMS = (
    Reason,
    ClaimCondition,
    SlotCondition,
    GroupCondition,
    ReclaimCondition,
    MachineCondition,
    MachineReason,
)
REPORTING_PACKAGES = (
    "slot",
    "energy",
    "claim",
    "lifecycle",
    "controllers",
    "provider",
    "webhook",
    "schedule",
    "reclaim",
)


def parse_sources():
    for package in REPORTING_PACKAGES:
        for path in sorted((ROOT / "homelab_autoscaler" / package).rglob("*.py")):
            yield path, ast.parse(path.read_text(encoding="utf-8"))


def event_reasons(path, tree):
    """Yield the constants of modules named events.py and the literal reasons in `event` calls."""
    for node in ast.walk(tree):
        match node:
            case ast.AnnAssign(value=ast.Constant(value=str(text))) if path.name == "events.py":
                yield text
            case ast.Call(func=ast.Attribute(attr="event"), args=[_, _, ast.Constant(value=str(text)), *_]):
                yield text


def condition_reasons(tree):
    """Yield (condition type, reason) for each `new_condition` call that has both as literals."""
    for node in ast.walk(tree):
        match node:
            case ast.Call(
                func=ast.Name(id="new_condition"),
                args=[ast.Attribute(attr=kind, value=ast.Name(id=enum_name)), _, ast.Constant(value=str(text)), *_],
            ) if enum_name.endswith("Condition"):
                (member,) = {
                    entry.value
                    for words in DOCUMENTED_ENUMS
                    for entry in words
                    if words.__name__ == enum_name and (entry.name == kind)
                }
                yield member, text


@pytest.mark.requirement("CHANGE-1", "CHANGE-3")
def test_every_reason_and_condition_has_a_page():
    missing = {entry.value for words in DOCUMENTED_ENUMS for entry in words} - PAGES.keys()
    assert missing == set(), "write these pages in docs/reasons and run hack/generate_docs.py"


@pytest.mark.requirement("CHANGE-4")
def test_every_event_has_a_page():
    used = {text for path, tree in parse_sources() for text in event_reasons(path, tree)}
    assert used <= PAGES.keys(), f"write pages in docs/reasons for {sorted(used - PAGES.keys())}"


def test_every_condition_reason_is_listed_on_page_of_its_condition():
    missing = [
        (kind, reason)
        for _, tree in parse_sources()
        for kind, reason in condition_reasons(tree)
        if f"`{reason}`" not in PAGES[kind]
    ]
    assert missing == []


def referenced_members(tree, enum_name):
    """Return the names of the enum's members that a module references."""
    return {node.attr for node in ast.walk(tree) if isinstance(node, ast.Attribute) and is_named(node.value, enum_name)}


def is_named(node, name):
    return isinstance(node, ast.Name) and node.id == name


@pytest.mark.parametrize(
    "words", [MachineReason, MachineCondition, MachinePhase], ids=["reasons", "conditions", "phases"]
)
def test_every_schedule_enum_member_is_used(words):
    used = {name for _, tree in parse_sources() for name in referenced_members(tree, words.__name__)}
    assert {entry.name for entry in words} - used == set(), "remove the enum members that no code uses"


@pytest.mark.requirement("CHANGE-1")
def test_every_schedule_reason_is_in_a_condition_table_or_is_an_event():
    tables = "\n".join(line for kind in MachineCondition for line in PAGES[kind].splitlines() if line.startswith("|"))
    events = {reason for reason in MachineReason if "vent" in PAGES[reason].split("*")[1]}
    assert [reason for reason in MachineReason if f"`{reason}`" not in tables and reason not in events] == []


def test_every_page_has_a_title_a_meaning_and_a_remedy():
    layout = r"# {}\n\n\*.*## Meaning\s+\S.{{19,}}\S\s+## What to do\s+\S"
    names = sorted(PAGES.keys() - {"README"})
    assert [name for name in names if not re.match(layout.format(name), PAGES[name], re.DOTALL)] == []


def test_every_link_target_exists():
    links = [(name, target) for name, page in PAGES.items() for target in re.findall(r"\]\(([^)]+)\)", page)]
    assert [(name, target) for name, target in links if not (ROOT / "docs" / "reasons" / target).exists()] == []


def test_the_index_lists_every_page():
    listed = set(re.findall(r"^\| \[(\w+)\]", PAGES["README"], re.MULTILINE))
    assert listed == PAGES.keys() - {"README"}


def test_scan_detects_condition_and_event_reasons():
    tree = ast.parse(
        "new_condition(SlotCondition.UNKNOWN_GROUP, True, 'NoGroupLabel', 'text')\n"
        "recorder.event(slot, 'Normal', 'Hello', 'text')"
    )
    assert list(condition_reasons(tree)) == [("UnknownGroup", "NoGroupLabel")]
    assert list(event_reasons(Path("slot.py"), tree)) == ["Hello"]
    assert list(event_reasons(Path("events.py"), ast.parse("A: Final = 'ClaimReady'"))) == ["ClaimReady"]
