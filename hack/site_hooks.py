"""Hooks of MkDocs by which pages that are written for the repository read the same on the site."""

from __future__ import annotations

import logging
import os
import re
from pathlib import Path
from typing import TYPE_CHECKING

from markdown_it import MarkdownIt
from mkdocs.structure.files import File

if TYPE_CHECKING:
    from mkdocs.config.defaults import MkDocsConfig
    from mkdocs.structure.files import Files
    from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parent.parent
DOCS = ROOT / "docs"
FROM_THE_TOP = ("CHANGELOG.md", "CONTRIBUTING.md")
_LINK = re.compile(r"\[([^\[\]`]*|`[^`]*`)\]\(([\w./-]+)(#[\w-]+)?\)")
_log = logging.getLogger("mkdocs.hooks")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Take in the pages that custom keeps at the top of a repository."""
    for name in FROM_THE_TOP:
        files.append(File.generated(config, name, abs_src_path=str(ROOT / name)))
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """A page as MkDocs needs it; a comment before its heading would cost it its title."""
    text = re.sub(r"\A<!--.*?-->\n", "", markdown)
    return _lists(_LINK.sub(lambda link: _link(link, page), text))


def _link(link: re.Match[str], page: Page) -> str:
    """A link to a file of the repository that is no page becomes its path; the file has to be there."""
    words, path, anchor = link.groups("")
    target = (Path(str(page.file.abs_src_path)).parent / path).resolve()
    if target.parent == ROOT and target.name in FROM_THE_TOP:
        target = DOCS / target.name
    if target.is_relative_to(DOCS):
        return f"[{words}]({os.path.relpath(target, (DOCS / page.file.src_uri).parent)}{anchor})"
    if not target.exists():
        _log.warning("%s links to %s, which is not there", page.file.src_uri, path)
    shown = os.path.relpath(target, ROOT)
    return f"`{shown}`" if words.strip("`/") == shown else f"{words} (`{shown}`)"


def _lists(text: str) -> str:
    """CommonMark indents an item by the width of its marker; MkDocs wants four, and blank lines around blocks."""
    lines = text.split("\n")
    tokens = MarkdownIt().parse(text)
    apart = {token.map[0] for token in tokens if token.map and token.type.endswith("list_open") and not token.level}
    for item in tokens:
        if item.type == "list_item_open" and item.map:
            first, end = item.map
            more = " " * (3 - len(item.info + item.markup))
            lines[first + 1 : end] = [line and more + line for line in lines[first + 1 : end]]
            if "" in lines[first:end]:
                apart |= {first, end}
    return "\n".join(f"\n{line}" if number in apart else line for number, line in enumerate(lines))
