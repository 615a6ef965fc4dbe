"""A pytest plugin that links tests to requirements.

A requirement is a row of a Markdown table whose first column is `ID`. A test refers to it with
`@pytest.mark.requirement("ID", ...)`, and `pytest --requirement ID` runs those tests. See docs/contributing/testing.md.
"""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
_TABLE = re.compile(r"^\| ID \|.*\n\|[-:| ]+\n((?:\|.*\n?)+)", re.MULTILINE)
"""A Markdown table whose first column is `ID`. The group contains its rows."""
_FILES = pytest.StashKey[set[Path]]()


def documented_ids(root: Path = ROOT) -> list[str]:
    """Return the ID of every requirement under test/requirements/ and docs/, including duplicates."""
    return [
        row.split("|")[1].strip()
        for page in sorted([*root.glob("test/requirements/*.md"), *root.glob("docs/**/*.md")])
        for rows in _TABLE.findall(page.read_text("utf-8"))
        for row in rows.splitlines()
    ]


def files_by_requirement(root: Path = ROOT) -> dict[str, set[Path]]:
    """Return the test files that refer to each ID. The files are parsed, not imported."""
    files = defaultdict(set)
    for path in (root / "test").rglob("test_*.py"):
        source = path.read_text("utf-8")
        if "mark.requirement" in source:
            for mark in _marks(ast.parse(source, path).body):
                if isinstance(mark, ast.Call) and ast.unparse(mark.func) == "pytest.mark.requirement":
                    for argument in mark.args:
                        files[ast.literal_eval(argument)].add(path)
    return dict(files)


def _marks(statements: list[ast.stmt]) -> Iterator[ast.expr]:
    """Yield the decorators of tests and test classes, and the values assigned to `pytestmark`."""
    for statement in statements:
        match statement:
            case ast.FunctionDef(name=name) if name.startswith("test_"):
                yield from statement.decorator_list
            case ast.ClassDef(name=name) if name.startswith("Test"):
                yield from statement.decorator_list
                yield from _marks(statement.body)
            case ast.Assign(targets=[ast.Name(id="pytestmark") | ast.Attribute(attr="pytestmark")], value=value):
                yield from value.elts if isinstance(value, ast.List) else [value]


def pytest_addoption(parser):
    parser.addoption(
        "--requirement",
        action="append",
        default=[],
        metavar="ID",
        help="run only the tests of this documented requirement, for example CLAIM-1; may be repeated",
    )


def pytest_configure(config):
    config.addinivalue_line("markers", "requirement(*ids): the test checks these requirements")
    if requested := config.getoption("requirement"):
        if unknown := sorted(set(requested) - set(documented_ids(config.rootpath))):
            raise pytest.UsageError(
                f"--requirement {', '.join(unknown)}: no table has this ID. "
                "Use a value from the ID column of a page such as test/requirements/claims.md."
            )
        files = files_by_requirement(config.rootpath)
        config.stash[_FILES] = {path for requirement_id in requested for path in files.get(requirement_id, ())}


def pytest_ignore_collect(collection_path, config):
    # Importing every test file takes much longer than running the tests of one requirement.
    if _FILES in config.stash and collection_path.is_file() and collection_path not in config.stash[_FILES]:
        return True
    return None


def pytest_collection_modifyitems(config, items):
    if requested := set(config.getoption("requirement")):
        selected, deselected = [], []
        for item in items:
            ids = {requirement_id for mark in item.iter_markers("requirement") for requirement_id in mark.args}
            if ids & requested:
                selected.append(item)
            else:
                deselected.append(item)
        config.hook.pytest_deselected(items=deselected)
        items[:] = selected
