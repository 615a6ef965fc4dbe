"""Renders the diagram and table on the state machine page, and the tables on the pages for guards and boots."""

from typing import TYPE_CHECKING

from homelab_autoscaler.lifecycle import fsm
from homelab_autoscaler.lifecycle.guards.table import GUARDS, STARTUP
from homelab_autoscaler.slot.boot import transitions
from homelab_autoscaler.slot.boot.record import State
from reference_pages import DOCS, GENERATED_NOTE
from reference_pages.api_reference import member_docstrings

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from pathlib import Path


STATE_MACHINE_PAGE = DOCS / "design" / "state-machine.md"
POWER_OFF_PAGE = DOCS / "design" / "power-off.md"
BOOTS_PAGE = DOCS / "design" / "boots.md"


def state_machine_page() -> str:
    """Return the state machine page. Only the sections between its start and end markers are generated."""
    sections = {"diagram": _state_diagram(), "transitions": _transitions_table()}
    return _with_sections(STATE_MACHINE_PAGE, sections)


def power_off_page() -> str:
    """Return the page that lists what delays a power-off. Only its table is generated."""
    rows = (guard for guard in GUARDS if guard.operations != STARTUP and not guard.is_internal)
    lines = (f"| {guard.situation} | {guard.ordinary.value} | {guard.forced.value} |" for guard in rows)
    table = "\n".join(["| Situation | Ordinary shutdown | Forced shutdown |", "|---|---|---|", *lines])
    return _with_sections(POWER_OFF_PAGE, {"table": table})


def boots_page() -> str:
    """Return the page about boots. Only the tables of states and transitions are generated."""
    meanings = member_docstrings(State)
    states = ["| State | The machine |", "|---|---|", *(f"| `{state}` | {meanings[state.name]} |" for state in State)]
    rows = ["| Event | From | Condition | To | Change |", "|---|---|---|---|---|"]
    rows += map(_boot_transition_row, transitions.TRANSITIONS)
    return _with_sections(BOOTS_PAGE, {"states": "\n".join(states), "transitions": "\n".join(rows)})


def _boot_transition_row(row: transitions.Transition) -> str:
    sources = "any" if row.sources == transitions.ANY else ", ".join(f"`{state}`" for state in row.sources)
    condition = _summary(row.condition) if row.condition else ""
    dest = f"`{row.dest}`" if row.dest else "the same"
    return f"| `{row.event.__name__}` | {sources} | {condition} | {dest} | {_summary(row.change)} |"


def _summary(function: Callable[..., object]) -> str:
    return (function.__doc__ or "").partition("\n")[0]


def _with_sections(path: Path, sections: dict[str, str]) -> str:
    page = path.read_text(encoding="utf-8")
    for name, text in sections.items():
        start, end = f"<!-- {name}:start -->", f"<!-- {name}:end -->"
        if start not in page or end not in page:
            raise ValueError(f"{path.name} has no place for a generated section: add {start} and {end}")
        page = f"{page.partition(start)[0]}{start}\n{GENERATED_NOTE}\n\n{text}\n\n{end}{page.partition(end)[2]}"
    return page


def _state_diagram() -> str:
    # Plain text, because the site would have to load Mermaid from another host.
    triggers: dict[str, dict[str, None]] = {}  # By edge. The inner dict is an ordered set.
    for trigger in fsm.MACHINE.events:
        for row in fsm.MACHINE.get_transitions(trigger):
            triggers.setdefault(f"{row.source:<12} --> {row.dest:<12}".lower(), {})[trigger] = None
    edges = (f"{edge}  on {', '.join(labels)}" for edge, labels in triggers.items())
    return "\n".join(["```text", *edges, "```"])


def _transitions_table() -> str:
    lines = ["| Event | From | To | Conditions | Callbacks, in order |", "|---|---|---|---|---|"]
    for trigger in fsm.MACHINE.events:
        for row in fsm.MACHINE.get_transitions(trigger):
            conditions = _function_names(condition.func for condition in row.conditions)
            states = f"`{row.source}` | `{row.dest}`".lower()
            lines.append(f"| `{trigger}` | {states} | {conditions} | {_function_names(row.before)} |")
    return "\n".join(lines)


def _function_names(functions: Iterable[Callable[..., object]]) -> str:
    return ", ".join(f"`{function.__name__}`" for function in functions) or "none"
