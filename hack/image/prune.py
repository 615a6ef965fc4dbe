"""Delete unneeded files from the running Python installation and compile the rest. Used by the Dockerfile.

Usage:
    prune.py libraries    in a virtual environment created from requirements/runtime.lock
    prune.py system       only in the base image

Files are deleted but never edited, so libraries can be upgraded as usual. The build fails if a listed library or
pattern no longer exists. `make test-runtime` fails if a deleted file is needed.
"""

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
    # The operator uses only authentication and transport from `kubernetes`, which imports its generated APIs and models
    # lazily.
    "kubernetes/aio",
    "kubernetes/client/api/[!_]*.py",
    "kubernetes/client/models/[!_]*.py",
    "**/*.pyi",
)
INSTALLERS = {"pip", "setuptools", "wheel"}
UNUSED_STDLIB = ("ensurepip", "idlelib", "pydoc_data", "test", "tkinter", "turtledemo")
"""`ensurepip` bundles copies of pip and setuptools. Not every base image contains all of these packages."""
SELDOM_LOADED = re.compile(r"/(pygments/lexers/(?!__init__|_mapping)|pydantic/v1/)")
"""Files that are kept but not compiled, because they are rarely imported."""


def prune_libraries() -> None:
    """Prune and compile the virtual environment."""
    packages = Path(sysconfig.get_path("purelib"))
    for name in UNUSED_DISTRIBUTIONS:
        _uninstall(importlib.metadata.distribution(name))
    for pattern in UNUSED_FILES:
        matches = list(packages.glob(pattern))
        if not matches:
            sys.exit(f"{pattern} matches nothing in {packages}. Update UNUSED_FILES in hack/image/prune.py.")
        for path in matches:
            _delete(path)
    for script in Path(sysconfig.get_path("scripts")).iterdir():
        if not script.name.startswith("python"):
            _delete(script)
    _compile(packages)


def prune_system() -> None:
    """Prune and compile the base image's Python.

    Common base images ship without bytecode, so a pod with a read-only filesystem would recompile it on every start.
    """
    for distribution in list(importlib.metadata.distributions()):
        if distribution.name in INSTALLERS:
            _uninstall(distribution)
    for link in Path(sysconfig.get_path("scripts")).glob("pip*"):
        _delete(link)
    stdlib = Path(sysconfig.get_path("stdlib"))
    for name in UNUSED_STDLIB:
        _delete(stdlib / name)
    _compile(stdlib)


def _uninstall(distribution: importlib.metadata.Distribution) -> None:
    if not distribution.files:
        sys.exit(f"{distribution.name} has no file list. Set BASE to an image in which pip installed it.")
    # Delete whole directories, including unlisted bytecode. A leftover directory could still be imported.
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
    # Hash-based bytecode is reproducible and stays valid when the builder changes file timestamps.
    mode = py_compile.PycInvalidationMode.UNCHECKED_HASH
    if not compileall.compile_dir(folder, quiet=1, rx=SELDOM_LOADED, invalidation_mode=mode):
        sys.exit(f"Cannot compile some files in {folder}. See the errors above.")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["libraries"] if sys.prefix != sys.base_prefix:
            prune_libraries()
        case ["system"] if Path(__file__).parent == Path("/"):
            # The Dockerfile copies the script there. This check protects a developer's own Python.
            prune_system()
        case _:
            sys.exit(__doc__)
