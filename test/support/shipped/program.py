"""Where commands of `/venv/bin` are run."""

import contextlib
import subprocess
from abc import ABC, abstractmethod


class Program(ABC):
    """Its processes share the network and `folder` with the test, and no variable but those that they are given."""

    def __init__(self, folder):
        self.folder = folder

    @abstractmethod
    def process(self, command, variables, **streams):
        """A context with the Popen."""

    def run(self, *command, **variables):
        with self.process(command, variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            said = process.communicate(timeout=200)
        return subprocess.CompletedProcess(command, process.returncode, *said)

    def python(self, code):
        """What it prints; it must end well."""
        done = self.run("python", "-c", code)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def give(self, name, text):
        """The path of a new file that its processes may read."""
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        for part in (path, *path.parents):
            if part.is_relative_to(self.folder):
                part.chmod(0o755)
        return path


@contextlib.contextmanager
def ended(command, **options):
    """A process that does not outlive the block."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()
