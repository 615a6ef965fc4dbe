"""The image and the development environment install only packages that are pinned by hash."""

import re
import tomllib
from collections import defaultdict
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[3]
LOCKS = sorted((ROOT / "requirements").glob("*.lock"))
INSTALLS = re.findall(r"pip .*install ([^\n]*)", (ROOT / "Dockerfile").read_text(encoding="utf-8"))


@pytest.mark.parametrize("lock", LOCKS, ids=lambda lock: lock.stem)
def test_every_requirement_is_pinned_with_hashes(lock):
    text = lock.read_text(encoding="utf-8").replace("\\\n", " ")
    lines = [line for line in text.splitlines() if line.strip() and not line.lstrip().startswith("#")]
    assert lines
    for line in lines:
        assert re.match(r"[A-Za-z0-9._-]+(\[[^]]+\])?==[^ ]+ ", line), line
        assert "--hash=sha256:" in line, line
        assert "://" not in line, f"{line}: requirements must come from the package index"


def locked_versions():
    """Return the versions that any lock file installs on this Python, by package name."""
    versions = defaultdict(set)
    for lock in LOCKS:
        for line in re.findall(r"^(\w.*) \\$", lock.read_text(encoding="utf-8"), re.MULTILINE):
            pin = Requirement(line)
            if pin.marker is None or pin.marker.evaluate():
                versions[canonicalize_name(pin.name)].update(specifier.version for specifier in pin.specifier)
    return versions


def test_lock_files_agree_on_every_version():
    # Otherwise one make target would replace a package while a parallel target uses it.
    versions = locked_versions()
    assert versions
    assert {name: found for name, found in versions.items() if len(found) > 1} == {}


def test_lock_files_satisfy_every_declared_dependency():
    paths = [ROOT / "pyproject.toml", *ROOT.glob("*/pyproject.toml")]
    files = [tomllib.loads(path.read_text(encoding="utf-8")) for path in paths]
    local = {file["project"]["name"] for file in files}
    declared = [
        Requirement(entry)
        for file in files
        for entries in (
            file["project"]["dependencies"],
            *file["project"].get("optional-dependencies", {}).values(),
            *file.get("dependency-groups", {}).values(),
        )
        for entry in entries
        if isinstance(entry, str)
    ]
    versions = locked_versions()
    unsatisfied = [
        str(requirement)
        for requirement in declared
        if requirement.name not in local
        and not any(requirement.specifier.filter(versions[canonicalize_name(requirement.name)]))
    ]
    assert unsatisfied == [], "run `make lock`"


def test_image_installs_only_locked_or_locally_built_wheels():
    assert len(INSTALLS) == 3
    for arguments in INSTALLS:
        locked = "--require-hashes" in arguments and "--only-binary :all:" in arguments
        built = "--no-index" in arguments and "--no-deps" in arguments
        assert locked or built, arguments


def test_base_image_is_a_build_argument():
    stages = re.findall(r"^FROM (?:--\S+ )?(\S+)", (ROOT / "Dockerfile").read_text(encoding="utf-8"), re.MULTILINE)
    assert set(stages) == {"${BASE}", "scratch"}
