"""A copy of this repository, in which a test can change the version and the addresses."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


class RepositoryCopy:
    """The files outside test/, in a Git repository of their own."""

    def __init__(self, root):
        self.root = root
        listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard", ":!test"]
        for name in subprocess.check_output(listing, cwd=ROOT, text=True).splitlines():
            if (ROOT / name).is_file():
                (root / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(ROOT / name, root / name)
        (root / "test").symlink_to(ROOT / "test")  # Pages link to it.
        # The copy's packages take precedence over the installed ones.
        self.environment = os.environ | {"PYTHONPATH": str(root)}
        self.run("git", "init", "--quiet")
        self.commit()

    def run(self, *command, check=True):
        result = subprocess.run(
            command, cwd=self.root, env=self.environment, capture_output=True, text=True, check=False
        )
        assert not check or result.returncode == 0, result.stdout + result.stderr
        return result

    def generate(self, *options, check=True):
        return self.run(sys.executable, "hack/generate_release.py", *options, check=check)

    def commit(self):
        self.run("git", "add", "--all")
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        self.run("git", *identity, "commit", "--quiet", "--allow-empty", "--message=Test")

    def read(self, name):
        return (self.root / name).read_text("utf-8")
