"""Builds the image's `/venv` with the local Python: the pruned packages of runtime.lock plus our wheel."""

import subprocess
import sys
import venv

from installed.cluster import ROOT

from container_image.runtime import ImageRuntime, scoped_process


class VenvRuntime(ImageRuntime):
    def __init__(self, folder):
        super().__init__(folder)
        self._bin = folder / "venv" / "bin"
        venv.create(self._bin.parent, symlinks=True)
        install = [sys.executable, "-m", "pip", "--python", self._bin / "python", "install", "--quiet", "--no-deps"]
        for step in (
            [*install, "--no-compile", "--require-hashes", "--only-binary=:all:", "-r", "requirements/runtime.lock"],
            [self._bin / "python", "-I", "hack/image/prune.py", "libraries"],
            [sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={folder}"],
        ):
            subprocess.run(step, cwd=ROOT, check=True)
        subprocess.run([*install, "--no-index", *folder.glob("*.whl")], check=True)

    def process(self, command, variables, **streams):
        variables = {"PATH": str(self._bin), "HOME": str(self.folder), **variables}
        return scoped_process(command, env=variables, cwd=self.folder, **streams)
