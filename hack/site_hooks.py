"""MkDocs hooks that make Markdown written for the repository render the same way on the documentation site."""

import logging
import os
import re
import tomllib
from pathlib import Path
from typing import TYPE_CHECKING

from markdown_it import MarkdownIt
from mkdocs.structure.files import File, InclusionLevel

if TYPE_CHECKING:
    from mkdocs.config.defaults import MkDocsConfig
    from mkdocs.structure.files import Files
    from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parent.parent
DOCS = ROOT / "docs"
OUTSIDE_PAGES = {
    ROOT / "CHANGELOG.md": "CHANGELOG.md",
    ROOT / "CONTRIBUTING.md": "CONTRIBUTING.md",
    ROOT / "SECURITY.md": "SECURITY.md",
    ROOT / "charts/homelab-autoscaler/README.md": "reference/helm-values.md",
}
"""The site path of each page that is conventionally kept outside docs/."""
EXAMPLES, EXAMPLES_PAGE = ROOT / "examples", "use-cases/examples.md"
_LINK = re.compile(r"\[([^\[\]`]*|`[^`]*`)\]\(([\w./-]+)(#[\w-]+)?\)")
"""A relative Markdown link. The groups are its label, path and optional anchor."""
_log = logging.getLogger("mkdocs.hooks")


def on_config(config: MkDocsConfig) -> None:
    """Set the site's address, which the sitemap and the error page need."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    config.site_url = config.site_url or project["urls"].get("Documentation")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the pages from outside docs/, and the examples."""
    for path, name in OUTSIDE_PAGES.items():
        files.append(File.generated(config, name, abs_src_path=str(path)))
    files.append(File.generated(config, EXAMPLES_PAGE, content=_examples_page()))
    return files


def _examples_page() -> str:
    """Return a page with every file in examples/."""
    lines = ["# Example manifests", "These are the files in the repository's `examples` directory."]
    for folder in sorted(EXAMPLES.iterdir()):
        lines.append(f"## {folder.name} {{{_example_anchor(folder)}}}")
        for path in sorted(folder.rglob("*.yaml")):
            lines.append(f"### {path.relative_to(EXAMPLES)} {{{_example_anchor(path)}}}")
            lines.append(f"```yaml\n{path.read_text(encoding='utf-8')}```")
    return "\n\n".join(lines)


def _example_anchor(path: Path) -> str:
    return "#" + re.sub(r"\W", "-", str(path.relative_to(EXAMPLES))) if path != EXAMPLES else ""


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Adapt links and lists for MkDocs, and remove a leading comment, which would hide the page's title."""
    text = re.sub(r"\A<!--.*?-->\n", "", markdown)
    return _reindent_lists(_LINK.sub(lambda link: _rewrite_link(link, page), text))


def on_page_content(html: str, page: Page, **_: object) -> str:
    """Keep the pages that the navigation leaves out, which are for contributors, out of the search too."""
    if page.file.inclusion is InclusionLevel.NOT_IN_NAV:
        page.meta["search"] = {"exclude": True}
    return html


def _rewrite_link(link: re.Match[str], page: Page) -> str:
    """Rewrite a relative link. A link to a file that the site lacks becomes its path, and the file must exist."""
    label, path, anchor = link.groups("")
    target = (Path(str(page.file.abs_src_path)).parent / path).resolve()
    if target in OUTSIDE_PAGES:
        target = DOCS / OUTSIDE_PAGES[target]
    elif target.is_relative_to(EXAMPLES) and target.exists():
        target, anchor = DOCS / EXAMPLES_PAGE, _example_anchor(target)
    if target.is_relative_to(DOCS):
        return f"[{label}]({os.path.relpath(target, (DOCS / page.file.src_uri).parent)}{anchor})"
    if not target.exists():
        _log.warning("%s links to %s, which does not exist", page.file.src_uri, path)
    repo_path = os.path.relpath(target, ROOT)
    return f"`{repo_path}`" if label.strip("`/") == repo_path else f"{label} (`{repo_path}`)"


def _reindent_lists(text: str) -> str:
    """Convert CommonMark lists for MkDocs, which needs four-space indentation and blank lines around blocks."""
    lines = text.split("\n")
    tokens = MarkdownIt().parse(text)
    blank_before = {
        token.map[0] for token in tokens if token.map and token.type.endswith("list_open") and not token.level
    }
    for item in tokens:
        if item.type == "list_item_open" and item.map:
            first, end = item.map
            marker = item.info + item.markup  # For example "-" or "1."
            padding = " " * (3 - len(marker))  # With the marker and the space after it, this makes four columns.
            lines[first + 1 : end] = [padding + line if line else "" for line in lines[first + 1 : end]]
            if "" in lines[first:end]:
                blank_before |= {first, end}
    return "\n".join(f"\n{line}" if number in blank_before else line for number, line in enumerate(lines))
