"""The common interface for running the commands in the image's `/venv/bin`."""

import contextlib
import subprocess
from abc import ABC, abstractmethod


class ImageRuntime(ABC):
    """Runs commands that share the network and `folder` with the test, but not its environment variables."""

    def __init__(self, folder):
        self.folder = folder

    @abstractmethod
    def process(self, command, variables, **streams):
        """Return a context manager that yields the command's `Popen`."""

    def run(self, *command, **variables):
        with self.process(command, variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            output = process.communicate(timeout=200)
        return subprocess.CompletedProcess(command, process.returncode, *output)

    def python(self, code):
        """Run Python code and return its stdout. It must exit with code 0."""
        result = self.run("python", "-c", code)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def write_file(self, name, text):
        """Write a file that the commands can read, and return its path."""
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        for part in (path, *path.parents):
            if part.is_relative_to(self.folder):
                part.chmod(0o755)
        return path


@contextlib.contextmanager
def scoped_process(command, **options):
    """Start a process and kill it when the block ends."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()
