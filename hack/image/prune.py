"""Take out of the Python that runs this what the image does not need, and compile the rest. A step of the Dockerfile.

Usage: prune.py libraries    in a virtual environment made of requirements/runtime.lock
       prune.py system       in the base image, and nowhere else

Files are deleted and none is edited, so a library is upgraded as ever. What is named here and gone there fails the
build; what is needed after all fails `make test-runtime`.
"""

from __future__ import annotations

import compileall
import importlib.metadata
import py_compile
import re
import shutil
import sys
import sysconfig
from pathlib import Path

UNUSED_DISTRIBUTIONS = ("aiohttp-retry",)  # Only `kubernetes.aio` needs it.
UNUSED_FILES = (
    # Of `kubernetes` we use the login and the connection. It loads its generated calls and models only on demand.
    "kubernetes/aio",
    "kubernetes/client/api/[!_]*.py",
    "kubernetes/client/models/[!_]*.py",
    "**/*.pyi",
)
INSTALLERS = {"pip", "setuptools", "wheel"}
UNUSED_STANDARD = ("ensurepip", "idlelib", "lib2to3", "pydoc_data", "test", "tkinter", "turtledemo")
"""`ensurepip` holds pip and setuptools once more. Which of these a base has depends on who made it."""
SELDOM_LOADED = re.compile(r"/(pygments/lexers/(?!__init__|_mapping)|pydantic/v1/)")
"""Kept, but not worth their bytecode."""


def prune_libraries() -> None:
    """The virtual environment."""
    packages = Path(sysconfig.get_path("purelib"))
    for name in UNUSED_DISTRIBUTIONS:
        _uninstall(importlib.metadata.distribution(name))
    for pattern in UNUSED_FILES:
        found = list(packages.glob(pattern))
        if not found:
            sys.exit(f"{pattern} matches nothing in {packages}: correct UNUSED_FILES in hack/image/prune.py")
        for path in found:
            _delete(path)
    for script in Path(sysconfig.get_path("scripts")).iterdir():
        if not script.name.startswith("python"):
            _delete(script)
    _compile(packages)


def prune_system() -> None:
    """The base's own Python. The usual bases come without bytecode, which a read-only pod would make at every start."""
    for distribution in list(importlib.metadata.distributions()):
        if distribution.name in INSTALLERS:
            _uninstall(distribution)
    for link in Path(sysconfig.get_path("scripts")).glob("pip*"):
        _delete(link)
    standard = Path(sysconfig.get_path("stdlib"))
    for name in UNUSED_STANDARD:
        _delete(standard / name)
    _compile(standard)


def _uninstall(distribution: importlib.metadata.Distribution) -> None:
    if not distribution.files:
        sys.exit(f"{distribution.name} does not list its files: take a base in which pip has installed it")
    # Whole folders, with bytecode that no list knows: an empty one could still be imported.
    for entry in {file if file.parts[0] == ".." else file.parts[0] for file in distribution.files}:
        _delete(Path(distribution.locate_file(entry)))


def _delete(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def _compile(folder: Path) -> None:
    for cache in list(folder.rglob("__pycache__")):
        _delete(cache)
    # Marked with the source's hash, not its time: the same in every build, and valid whatever time a builder sets.
    mode = py_compile.PycInvalidationMode.UNCHECKED_HASH
    if not compileall.compile_dir(folder, quiet=1, rx=SELDOM_LOADED, invalidation_mode=mode):
        sys.exit(f"{folder} has sources that this Python cannot compile: see above")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["libraries"] if sys.prefix != sys.base_prefix:
            prune_libraries()
        case ["system"] if Path(__file__).parent == Path("/"):  # where the Dockerfile puts it
            prune_system()
        case _:
            sys.exit(__doc__)
