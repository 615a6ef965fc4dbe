"""Generate the reference pages in docs/: decision table, state machine, API, annotations, settings and metrics.

Usage: generate_docs.py [--check]

With --check, write nothing and fail if a committed page is out of date.
"""

import sys
from pathlib import Path

from reference_pages import DOCS
from reference_pages.annotations import annotations_page
from reference_pages.api_reference import api_page
from reference_pages.decision_tables import decision_table_page
from reference_pages.metrics import metrics_page
from reference_pages.settings import settings_page
from reference_pages.state_machine import boots_page, power_off_page, state_machine_page


def rendered() -> dict[str, str]:
    """Return the content of each generated page, by file name."""
    return {
        "design/boots.md": boots_page(),
        "design/decision-rules.md": decision_table_page(),
        "design/power-off.md": power_off_page(),
        "design/state-machine.md": state_machine_page(),
        "reference/annotations.md": annotations_page(),
        "reference/api.md": api_page(),
        "reference/settings.md": settings_page(),
        "reference/metrics.md": metrics_page(),
    }


def differing() -> list[str]:
    """Return the names of pages that are missing or out of date."""
    return [
        name
        for name, text in rendered().items()
        if not (DOCS / name).exists() or (DOCS / name).read_text(encoding="utf-8") != text
    ]


def main() -> int:
    """Write the pages, or compare them with --check. Return the exit code."""
    stale = differing()
    if "--check" in sys.argv[1:]:
        if stale:
            print(f"Out of date: {', '.join(stale)}. Run {Path(__file__).name} and commit.", file=sys.stderr)
        return bool(stale)
    for name in stale:
        (DOCS / name).parent.mkdir(parents=True, exist_ok=True)
        (DOCS / name).write_text(rendered()[name], encoding="utf-8")
        print(name)
    return 0


if __name__ == "__main__":
    sys.exit(main())
