"""Each distribution declares exactly the third-party packages that it imports."""

import ast
import re
import sys
import tomllib
from importlib.metadata import packages_distributions
from itertools import chain
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
# Editable installs are missing from `packages_distributions`. None means that there is nothing to install.
KNOWN_PACKAGES = {
    "homelab_api": "homelab-autoscaler",
    "homelab_autoscaler": "homelab-autoscaler",
    "homelab_simulation": "homelab-simulation",
    "kube_sandbox": "kube-sandbox",
    "google": "protobuf",
    "grpc": "grpcio",
    "_typeshed": None,
}


def normalize(requirement):
    return re.match(r"[\w.-]+", requirement)[0].lower().replace("_", "-")


def statements(node):
    """Yield all nested statements. This is much faster than `ast.walk`, which also visits expressions."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for child in getattr(node, field, ()):
            yield child
            yield from statements(child)


def imported_packages(folder):
    for path in folder.rglob("*.py"):
        for node in statements(ast.parse(path.read_bytes())):
            if isinstance(node, ast.Import):
                yield from (alias.name.partition(".")[0] for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and not node.level:
                yield node.module.partition(".")[0]


@pytest.fixture(scope="module")
def distribution_of():
    return {package: normalize(names[0]) for package, names in packages_distributions().items()} | KNOWN_PACKAGES


@pytest.mark.slow
@pytest.mark.parametrize("folder", [".", "sandbox", "simulation"])
def test_declared_dependencies_match_imports(folder, distribution_of):
    config = tomllib.loads((ROOT / folder / "pyproject.toml").read_text())
    project = config["project"]
    required = {normalize(requirement) for requirement in project["dependencies"]}
    optional = {normalize(entry) for extra in project.get("optional-dependencies", {}).values() for entry in extra}
    sources = config["tool"]["hatch"]["build"]["targets"]["wheel"]["packages"]
    packages = {package for source in sources for package in imported_packages(ROOT / folder / source)}
    imported = {distribution_of[package] for package in packages - sys.stdlib_module_names} - {None, project["name"]}

    assert imported - required - optional == set(), f"add these to {folder}/pyproject.toml"
    assert required - imported == set(), f"remove these from {folder}/pyproject.toml"


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["hack", "test"])
def test_development_code_imports_only_declared_packages(folder, distribution_of):
    declared = set()
    for path in (ROOT / "pyproject.toml", *ROOT.glob("*/pyproject.toml")):
        config = tomllib.loads(path.read_text())
        project = config["project"]
        groups = project.get("optional-dependencies", {}) | config.get("dependency-groups", {})
        entries = chain([project["name"]], project["dependencies"], *groups.values())
        declared |= {normalize(entry) for entry in entries if isinstance(entry, str)}
    # Local modules belong to no distribution, and a package that is not installed already fails on import.
    packages = set(imported_packages(ROOT / folder)) & distribution_of.keys()
    imported = {distribution_of[package] for package in packages - sys.stdlib_module_names} - {None}

    assert imported - declared == set(), "add these to a dependency group in pyproject.toml"
