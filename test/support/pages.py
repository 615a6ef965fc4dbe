"""What pages show in their blocks, for tests that apply or run it."""

import re
from pathlib import Path

import yaml

DOCS = Path(__file__).parents[2] / "docs"
_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)


def blocks(page, *languages):
    """Texts of a page's blocks in these languages; "" is that of a block which names none."""
    return [text for language, text in _BLOCK.findall((DOCS / page).read_text("utf-8")) if language in languages]


def commands(page, program):
    """The lines of a page that run a program, without their comments."""
    lines = [line.partition(" #")[0].strip() for text in blocks(page, "", "sh") for line in text.splitlines()]
    found = [line for line in lines if line.startswith(f"{program} ")]
    assert found, f"{page} runs no {program}"
    return found


def manifest(page, name):
    """The object of this name on a page."""
    shown = (body for text in blocks(page, "yaml") for body in yaml.safe_load_all(text))
    return next(body for body in shown if body["metadata"]["name"] == name)
