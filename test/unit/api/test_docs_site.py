"""The documentation site, the CLI reference and the README."""

import ast
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from doc_snippets import DOCS

from homelab_autoscaler.addresses import docs_link

ROOT = DOCS.parent
RULES = ROOT / "config/prometheus/rules.yaml"
pytestmark = pytest.mark.timeout(300)


def run_python(*arguments):
    done = subprocess.run([sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    run_python("-m", "mkdocs", "build", "--strict", f"--site-dir={folder}")
    return folder


@pytest.mark.slow
def test_site_builds_strictly_and_loads_no_external_resources(site):
    foreign = re.compile(
        r"""(?:<(?!a |link rel="canonical")\w+ [^>]*\b(?:src|href)=|url\(|@import )["']?(?:https?:)?//[\w.]+"""
    )
    for path in (*site.rglob("*.html"), *site.rglob("*.css"), *site.rglob("*.svg")):
        text = path.read_text("utf-8")
        assert foreign.findall(text) == [], path.name
        assert not re.search(r"<p>(```|\|)", text), f"{path.name}: a block or a table was not understood"
    steps = (site / "guides/kustomize.html").read_text("utf-8")
    assert "<ol start" not in steps, "steps with blocks in them stay one list"
    assert "<title>CLI reference" in (site / "reference/cli.html").read_text("utf-8")


@pytest.mark.slow
def test_links_in_messages_and_alerts_resolve_in_the_site(site):
    code = "".join(path.read_text("utf-8") for path in ROOT.glob("homelab_autoscaler/**/*.py"))
    pages = set(re.findall(r"""docs_link\(["'](.+?)["']""", code))
    runbooks = re.findall(r"runbook_url: \S*?([\w-]+/[\w-]+)\.\w+(#\w+)", RULES.read_text("utf-8"))
    assert pages
    assert runbooks
    for page in pages | {f"{name}.md{anchor}" for name, anchor in runbooks}:
        path, _, anchor = docs_link(page, f"{site}/").partition("#")
        html = Path(path).read_text("utf-8")
        assert not anchor or f'id="{anchor}"' in html, page


@pytest.mark.slow
def test_contributor_pages_are_built_but_not_in_the_navigation_or_search(site):
    for_contributors = re.compile(r"design/|contributing/|CONTRIBUTING\.")
    indexed = {entry["location"] for entry in json.loads((site / "search/search_index.json").read_bytes())["docs"]}
    linked = set(re.findall(r'href="([^"]+)"', (site / "index.html").read_text("utf-8")))
    for pages in (indexed, linked):
        assert "concepts/when-is-my-machine-on.html" in pages
        assert [page for page in pages if for_contributors.match(page)] == []
    assert (site / "design/index.html").exists()


def test_page_of_rules_has_at_most_750_words_and_two_tables():
    text = (DOCS / "concepts/when-is-my-machine-on.md").read_text("utf-8")
    assert len(text.split()) <= 750
    assert len(re.findall(r"^\|[ :]*-", text, re.MULTILINE)) <= 2


def test_messages_name_pages_only_with_docs_link():
    found = []
    for path in ROOT.glob("homelab_autoscaler/**/*.py"):
        if "docs/" in (text := path.read_text("utf-8")):
            nodes = list(ast.walk(ast.parse(text)))
            docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
            strings = (node for node in nodes if isinstance(node, ast.Constant) and node not in docstrings)
            found += [f"{path}:{node.lineno}" for node in strings if re.search(r"\bdocs/\S+\.md", str(node.value))]
    assert found == [], "use homelab_autoscaler.addresses.docs_link, which links to the site once it has an address"


@pytest.mark.slow
def test_cli_reference_is_up_to_date():
    run_python("hack/generate_cli.py", "--check")


def test_readme_is_short_and_its_links_and_make_targets_exist():
    text = (ROOT / "README.md").read_text("utf-8")
    assert len(text.split()) <= 750
    assert [path for path in re.findall(r"\]\((?!https:)([^)#]+)", text) if not (ROOT / path).exists()] == []
    targets = re.findall(r"^([\w-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE)
    assert set(re.findall(r"(?:^|`)make ([\w-]+)", text, re.MULTILINE)) <= set(targets)


def test_test_files_that_pages_name_exist():
    pages = [*ROOT.glob("test/*.md"), *DOCS.glob("contributing/*.md")]
    paths = {path for page in pages for path in re.findall(r"[` ](test/[\w./-]+)", page.read_text("utf-8"))}
    assert paths
    assert [path for path in paths if not (ROOT / path).exists()] == []
