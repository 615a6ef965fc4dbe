"""Requirements in the documentation and tests refer to each other by ID only."""

import re
from collections import Counter

import pytest
from requirement_marker import ROOT, documented_ids, files_by_requirement

TEST_NAME = re.compile(r"\b(?:test_\w+|Test[A-Z]\w+)")


def test_every_requirement_has_a_test_and_every_marker_has_a_requirement():
    ids, files = Counter(documented_ids()), files_by_requirement()
    assert ids, "no table has an ID column"
    assert [one for one, count in ids.items() if count > 1] == [], "these IDs are used twice: renumber the new rows"
    assert sorted(ids.keys() - files.keys()) == [], "these requirements have no test: add pytest.mark.requirement"
    unknown = {one: files[one] for one in files.keys() - ids.keys()}
    assert unknown == {}, "no table has these IDs: correct the markers or add the rows"


def test_documentation_does_not_name_tests():
    """The exceptions are a tutorial's own tests, the sandbox examples, and program output in `text` blocks."""
    examples = {path.stem for path in ROOT.glob("sandbox/examples/**/test_*.py")}
    named = {}
    for page in [*ROOT.glob("*.md"), *ROOT.glob("[!.]*/README.md"), *ROOT.glob("docs/**/*.md")]:
        text = re.sub(r"^```text$.*?^```$", "", page.read_text("utf-8"), flags=re.MULTILINE | re.DOTALL)
        defined = set(re.findall(r"\b(?:def|class) (\w+)", text))
        if names := set(TEST_NAME.findall(text)) - defined - examples:
            named[str(page.relative_to(ROOT))] = sorted(names)
    assert named == {}, "refer to a requirement ID or a test directory instead, so that tests can be renamed"


PROJECT = {
    "test/requirements/rules.md": "| ID | Rule |\n|---|---|\n| A-1 | one |\n| A-10 | ten |\n| A-2 | two |\n",
    "test/test_unrelated.py": "raise RuntimeError('this file must not be imported')\n",
    "test/test_module.py": "import pytest\npytestmark = [pytest.mark.requirement('A-2')]\ndef test_module(): ...\n",
    "test/test_mixed.py": (
        "import pytest\n"
        "@pytest.mark.requirement('A-2', 'A-1')\ndef test_both(): ...\n"
        "@pytest.mark.requirement('A-10')\nclass TestTen:\n def test_method(self): ...\n"
        "def test_unmarked(): ...\n"
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ids", "expected"), [(["A-1"], {"test_both"}), (["A-2", "A-10"], {"test_both", "test_module", "test_method"})]
)
def test_requirement_option_runs_only_the_marked_tests(run_pytest, ids, expected):
    result = run_pytest("requirement_marker", PROJECT, *(f"--requirement={one}" for one in ids))
    assert result.returncode == pytest.ExitCode.OK, result.stdout
    assert set(re.findall(r"^PASSED .*::(\w+)$", result.stdout, re.MULTILINE)) == expected


@pytest.mark.slow
def test_requirement_option_rejects_an_unknown_id(run_pytest):
    result = run_pytest("requirement_marker", PROJECT, "--requirement=A-3")
    assert result.returncode == pytest.ExitCode.USAGE_ERROR
    assert "--requirement A-3: no table has this ID" in result.stderr
