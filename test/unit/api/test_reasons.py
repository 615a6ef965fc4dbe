"""Everything that the operator can say has a page that says what it means and what to do."""

import ast
import re
from pathlib import Path

import pytest

from homelab_api.fivespot.v1alpha1 import MachineCondition, MachinePhase, MachineReason
from homelab_api.v2alpha1 import ClaimCondition, GroupCondition, Reason, ReclaimCondition, SlotCondition

ROOT = Path(__file__).resolve().parents[3]
PAGES = {path.stem: path.read_text(encoding="utf-8") for path in (ROOT / "docs" / "reasons").glob("*.md")}
VOCABULARIES = (
    Reason,
    ClaimCondition,
    SlotCondition,
    GroupCondition,
    ReclaimCondition,
    MachineCondition,
    MachineReason,
)
SAYING = ("claim", "lifecycle", "controllers", "provider", "webhook", "schedule", "reclaim")


def trees():
    for package in SAYING:
        for path in sorted((ROOT / "homelab_autoscaler" / package).rglob("*.py")):
            yield path, ast.parse(path.read_text(encoding="utf-8"))


def event_reasons(path, tree):
    """Constants of modules named events, and reasons written out in a call of `event`."""
    for node in ast.walk(tree):
        match node:
            case ast.AnnAssign(value=ast.Constant(value=str(text))) if path.name == "events.py":
                yield text
            case ast.Call(func=ast.Attribute(attr="event"), args=[_, _, ast.Constant(value=str(text)), *_]):
                yield text


def condition_reasons(tree):
    """(condition, reason) of every condition that is built with both written out."""
    for node in ast.walk(tree):
        match node:
            case ast.Call(
                func=ast.Name(id="condition"),
                args=[ast.Attribute(attr=kind, value=ast.Name(id=vocabulary)), _, ast.Constant(value=str(text)), *_],
            ) if vocabulary.endswith("Condition"):
                (member,) = {
                    entry.value
                    for words in VOCABULARIES
                    for entry in words
                    if words.__name__ == vocabulary and (entry.name == kind)
                }
                yield member, text


@pytest.mark.requirement("CHANGE-1", "CHANGE-3")
def test_every_reason_and_condition_has_a_page():
    missing = {entry.value for words in VOCABULARIES for entry in words} - PAGES.keys()
    assert missing == set(), "write these pages in docs/reasons and run hack/generate_docs.py"


@pytest.mark.requirement("CHANGE-4")
def test_every_event_has_a_page():
    said = {text for path, tree in trees() for text in event_reasons(path, tree)}
    assert said <= PAGES.keys(), f"write pages in docs/reasons for {sorted(said - PAGES.keys())}"


def test_every_reason_of_a_condition_is_on_the_conditions_page():
    missing = [
        (kind, reason)
        for _, tree in trees()
        for kind, reason in condition_reasons(tree)
        if f"`{reason}`" not in PAGES[kind]
    ]
    assert missing == []


def words_of(tree, vocabulary):
    """Members of a vocabulary that a module names."""
    return {
        node.attr for node in ast.walk(tree) if isinstance(node, ast.Attribute) and is_named(node.value, vocabulary)
    }


def is_named(node, name):
    return isinstance(node, ast.Name) and node.id == name


@pytest.mark.parametrize(
    "words", [MachineReason, MachineCondition, MachinePhase], ids=["reasons", "conditions", "phases"]
)
def test_every_word_of_a_schedule_is_said_somewhere(words):
    said = {name for _, tree in trees() for name in words_of(tree, words.__name__)}
    assert {entry.name for entry in words} - said == set(), "what no code says is no word yet"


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


def test_a_reason_in_the_source_is_seen():
    tree = ast.parse(
        "condition(SlotCondition.UNKNOWN_GROUP, True, 'NoGroupLabel', 'text')\n"
        "recorder.event(slot, 'Normal', 'Hello', 'text')"
    )
    assert list(condition_reasons(tree)) == [("UnknownGroup", "NoGroupLabel")]
    assert list(event_reasons(Path("slot.py"), tree)) == ["Hello"]
    assert list(event_reasons(Path("events.py"), ast.parse("A: Final = 'ClaimReady'"))) == ["ClaimReady"]
