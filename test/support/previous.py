"""The previous release, out of the repository's history: its program and its manifests, to run beside this one's."""

import atexit
import functools
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import pytest

COMMIT = "0f2c4b46ca89e0180428c16a1686fc342c7f7045"
"""What users upgrade from. It moves on with every release."""

ROOT = Path(__file__).parents[2]


@dataclass(frozen=True)
class Release:
    root: Path
    """Its whole tree, as it was committed. All tests of a process share it: read it only."""

    @property
    def config(self) -> Path:
        return self.root / "config"

    @property
    def paths(self) -> list[str]:
        """Where its `homelab_autoscaler` and `homelab_api` are imported from."""
        return [str(self.root), str(self.root / "api")]

    @property
    def command(self) -> list[str]:
        """Its `homelab-autoscaler`, on this release's libraries, whatever the directory and PYTHONPATH are."""
        run = "runpy.run_module('homelab_autoscaler.cli', run_name='__main__')"
        return [sys.executable, "-c", f"import runpy, sys; sys.path[:0] = {self.paths!r}; {run}"]


def release() -> Release:
    """The previous release. Skips the test if the checkout lacks its commit; any other trouble is an error."""
    if not _in_history():
        pytest.skip(
            f"the previous release, commit {COMMIT[:7]}, is not in this checkout's history: "
            "run `git fetch --unshallow`, or work in a full `git clone`"
        )
    return _unpacked()


def _git(*arguments: str, stdin: bytes = b"") -> bytes:
    # A checkout that is mounted into a container belongs to another user, which git would refuse.
    command = ["git", "-c", f"safe.directory={ROOT}", f"--git-dir={ROOT / '.git'}", *arguments]
    environment = os.environ | {"GIT_NO_LAZY_FETCH": "1"}
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, check=True, env=environment, cwd=ROOT).stdout


@functools.cache
def _in_history() -> bool:
    marker = ROOT / ".git"
    # In a copy of a worktree, .git is a file that names a directory which was left behind.
    history = ROOT / marker.read_text().removeprefix("gitdir:").strip() if marker.is_file() else marker
    if not (history / "HEAD").exists() or shutil.which("git") is None:
        return False
    return b"missing" not in _git("cat-file", "--batch-check", stdin=COMMIT.encode())


@functools.cache
def _unpacked() -> Release:
    root = Path(tempfile.mkdtemp(prefix="previous-release-"))
    atexit.register(shutil.rmtree, root, ignore_errors=True)
    subprocess.run(["tar", "-xC", root], input=_git("archive", COMMIT), check=True)
    return Release(root)
