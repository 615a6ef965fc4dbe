"""Renders the index of the pages in docs/reasons/."""

from __future__ import annotations

import re

from reference_pages import DOCS, GENERATED_NOTE

REASONS = DOCS / "reasons"
REASONS_TEXT = f"""{GENERATED_NOTE}
# Reasons, conditions and events

One page for each: what it means, and what to do. All of them are reports; nothing reads them to decide.
"""


def reasons_index() -> str:
    """Return the index of reasons, conditions and events, built from their pages."""
    text = REASONS_TEXT
    pages = {
        path.stem: path.read_text(encoding="utf-8") for path in sorted(REASONS.glob("*.md")) if path.stem != "README"
    }
    for category, title in (
        ("Reason", "Reasons of claims"),
        ("Of a ScheduledMachine", "Reasons of ScheduledMachines"),
        ("Condition", "Conditions"),
        ("event", "Events"),
    ):
        text += f"\n## {title}\n\n| Name | Where | In short |\n|---|---|---|\n"
        for name, page in pages.items():
            subtitle = _italic_subtitle(page)
            if category in _category(subtitle):
                text += f"| [{name}]({name}.md) | {subtitle} | {_first_sentence_of_meaning(page)} |\n"
    return text


def _italic_subtitle(page: str) -> str:
    """Return the first italic text of a page, which states where the reason, condition or event appears."""
    return page.split("*", 2)[1].rstrip(".")


def _category(subtitle: str) -> str:
    """Return the part of a subtitle before " on " or " of ", for example "Condition"."""
    return subtitle.split(" on ", maxsplit=1)[0].split(" of ", maxsplit=1)[0].replace("Event", "event")


def _first_sentence_of_meaning(page: str) -> str:
    first_paragraph = page.split("## Meaning", 1)[1].split("\n\n")[1]
    one_line = " ".join(first_paragraph.split())
    without_links = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", one_line)  # "[label](url)" becomes "label".
    return re.split(r"(?<=[.]) ", without_links)[0]
