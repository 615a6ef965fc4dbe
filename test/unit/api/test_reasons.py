"""Every reason, condition and event is explained in docs/reference/reasons.md and has an anchor there."""

import ast
import re
from pathlib import Path

import pytest

from homelab_api.fivespot.v1beta1 import MachineCondition, MachinePhase, MachineReason
from homelab_api.spotschedules.v1alpha1 import ScheduleProviderReason
from homelab_api.v2alpha1 import ClaimCondition, GroupCondition, Reason, ReclaimCondition, SlotCondition
from homelab_autoscaler.lifecycle.status.observed_power import KnownPower

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs" / "reference" / "reasons.md").read_text(encoding="utf-8")
SECTIONS = dict(re.findall(r"^### ([^\n]+)\n(.*?)(?=^##|\Z)", PAGE, re.MULTILINE | re.DOTALL))
ANCHORS = [title.lower() for title in SECTIONS] + re.findall(r'<a id="(\w+)"></a>', PAGE)
HOW_TO_ADD = 'give each name a "### Name" section or an <a id="name"></a> anchor in docs/reference/reasons.md'
DOCUMENTED_ENUMS = (
    Reason,
    ClaimCondition,
    SlotCondition,
    GroupCondition,
    ReclaimCondition,
    MachineCondition,
    MachineReason,
    ScheduleProviderReason,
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
    "demand",
    "ups",
    "maintenance",
    "web",
)


@pytest.fixture(scope="module")
def sources():
    """The path and all syntax nodes of each module that reports reasons."""
    return [
        (path, list(ast.walk(ast.parse(path.read_text(encoding="utf-8")))))
        for package in REPORTING_PACKAGES
        for path in sorted((ROOT / "homelab_autoscaler" / package).rglob("*.py"))
    ]


def event_reasons(path, nodes):
    """Yield the constants of modules named events.py and the literal reasons in `event` calls."""
    is_event_list = path.name == "events.py"
    for node in nodes:
        match node:
            case ast.AnnAssign(annotation=ast.Name(id="Final"), value=ast.Constant(value=str(text))) if is_event_list:
                yield text
            case ast.Call(func=ast.Attribute(attr="event"), args=[_, _, ast.Constant(value=str(text)), *_]):
                yield text


def condition_reasons(nodes):
    """Yield (condition type, reason) for each `new_condition` call that has both as literals."""
    for node in nodes:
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


def without_anchor(names):
    return {name for name in names if name.lower() not in ANCHORS}


def section_of(name):
    """Return the text of the section that has the name's anchor."""
    return SECTIONS.get(name) or next(text for text in SECTIONS.values() if f'<a id="{name.lower()}">' in text)


def test_every_reason_and_condition_has_an_anchor():
    assert without_anchor(entry.value for words in DOCUMENTED_ENUMS for entry in words) == set(), HOW_TO_ADD


def test_every_event_has_an_anchor(sources):
    used = {text for path, nodes in sources for text in event_reasons(path, nodes)}
    assert without_anchor(used) == set(), HOW_TO_ADD


@pytest.mark.slow
def test_every_condition_reason_has_an_anchor_and_is_listed_with_its_condition(sources):
    pairs = {pair for _, nodes in sources for pair in condition_reasons(nodes)}
    pairs |= {("Observed", reason) for reason in KnownPower}
    assert without_anchor(reason for _, reason in pairs) == set(), HOW_TO_ADD
    assert {
        (kind, reason) for kind, reason in pairs if reason != kind and f"`{reason}`" not in section_of(kind)
    } == set()


def referenced_members(nodes, enum_name):
    """Return the names of the enum's members that a module references."""
    return {node.attr for node in nodes if isinstance(node, ast.Attribute) and is_named(node.value, enum_name)}


def is_named(node, name):
    return isinstance(node, ast.Name) and node.id == name


@pytest.mark.parametrize(
    "words", [MachineReason, MachineCondition, MachinePhase], ids=["reasons", "conditions", "phases"]
)
def test_every_schedule_enum_member_is_used(sources, words):
    used = {name for _, nodes in sources for name in referenced_members(nodes, words.__name__)}
    assert {entry.name for entry in words} - used == set(), "remove the enum members that no code uses"


def test_every_section_says_where_it_appears_and_what_to_do():
    layout = r"\n\*\S.*?\.\*\n\n\S.{19,}\n\n\*\*What to do:\*\*\s+\S"
    assert [title for title, text in SECTIONS.items() if not re.match(layout, text, re.DOTALL)] == []


def test_anchors_are_unique():
    assert [anchor for anchor in ANCHORS if ANCHORS.count(anchor) > 1] == []


def test_every_link_to_the_page_has_an_anchor():
    sources = [*(ROOT / "docs").rglob("*.md"), ROOT / "config" / "prometheus" / "rules.yaml"]
    links = {name for path in sources for name in re.findall(r"reasons\.\w+#(\w+)\b(?!-)", path.read_text("utf-8"))}
    assert links
    assert without_anchor(links) == set()


def test_scan_detects_condition_and_event_reasons():
    tree = ast.parse(
        "new_condition(SlotCondition.UNKNOWN_GROUP, True, 'NoGroupLabel', 'text')\n"
        "recorder.event(slot, 'Normal', 'Hello', 'text')"
    )
    assert list(condition_reasons(ast.walk(tree))) == [("UnknownGroup", "NoGroupLabel")]
    assert list(event_reasons(Path("slot.py"), ast.walk(tree))) == ["Hello"]
    assert list(event_reasons(Path("events.py"), ast.walk(ast.parse("A: Final = 'ClaimReady'")))) == ["ClaimReady"]
