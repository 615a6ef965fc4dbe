"""The documentation site, the CLI reference and the README."""

import re
import subprocess
import sys

import pytest
from doc_snippets import DOCS

ROOT = DOCS.parent
pytestmark = pytest.mark.timeout(300)


def run_python(*arguments):
    done = subprocess.run([sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
def test_site_builds_strictly_and_loads_no_external_resources(tmp_path):
    run_python("-m", "mkdocs", "build", "--strict", f"--site-dir={tmp_path}")
    foreign = re.compile(r"""(?:<(?!a )\w+ [^>]*\b(?:src|href)=|url\(|@import )["']?(?:https?:)?//[\w.]+""")
    for path in (*tmp_path.rglob("*.html"), *tmp_path.rglob("*.css"), *tmp_path.rglob("*.svg")):
        text = path.read_text("utf-8")
        assert foreign.findall(text) == [], path.name
        assert not re.search(r"<p>(```|\|)", text), f"{path.name}: a block or a table was not understood"
    steps = (tmp_path / "guides/kustomize.html").read_text("utf-8")
    assert "<ol start" not in steps, "steps with blocks in them stay one list"
    assert "<title>CLI reference" in (tmp_path / "reference/cli.html").read_text("utf-8")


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
