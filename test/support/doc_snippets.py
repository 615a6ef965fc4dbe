"""Extracts code blocks from the documentation so that tests can apply or run them."""

import re
import textwrap
from pathlib import Path

import yaml

DOCS = Path(__file__).parents[2] / "docs"
_BLOCK = re.compile(r"^( *)```(\w*)\n(.*?)^\1```", re.MULTILINE | re.DOTALL)
_PUBLISHED_CHART = re.compile(r"oci://\S+/(charts/homelab-\w+) --version \S+")


def code_blocks(page, *languages, nested=False):
    """Return a page's code blocks in the given languages. Use "" for blocks without a language.

    Blocks inside list items are included only if `nested` is true. A published chart is replaced by its directory.
    """
    blocks = _BLOCK.findall(_PUBLISHED_CHART.sub(r"\1", (DOCS / page).read_text("utf-8")))
    return [
        textwrap.dedent(text) if indent else text
        for indent, language, text in blocks
        if language in languages and (nested or not indent)
    ]


def documented_commands(page, program):
    """Return the command lines on a page that run `program`, without trailing comments."""
    lines = [line.partition(" #")[0].strip() for text in code_blocks(page, "", "sh") for line in text.splitlines()]
    matching = [line for line in lines if line.startswith(f"{program} ")]
    assert matching, f"{page} has no {program} command"
    return matching


def documented_manifest(page, name):
    """Return the Kubernetes object with this name from a page's YAML blocks."""
    bodies = (body for text in code_blocks(page, "yaml") for body in yaml.safe_load_all(text))
    return next(body for body in bodies if body["metadata"]["name"] == name)
