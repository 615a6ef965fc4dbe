"""The image in a containerd of the test's own, loaded without a registry and confined as its pods are."""

import contextlib
import subprocess
import tempfile
import uuid
from pathlib import Path

from kube_sandbox.testing.waiting import eventually
from shipped.program import Program, ended

CONFIG = """version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
"""


class Container(Program):
    def __init__(self, folder, ctr, image):
        super().__init__(folder)
        self._ctr, self._image = ctr, image

    @contextlib.contextmanager
    def process(self, command, variables, **streams):
        name = uuid.uuid4().hex
        flags = [
            *("--rm", "--read-only", "--seccomp", "--net-host", "--cgroup="),
            "--mount=type=tmpfs,src=tmpfs,dst=/tmp,options=size=8m",
            f"--mount=type=bind,src={self.folder},dst={self.folder},options=rbind:ro",
            *(f"--env={key}={value}" for key, value in variables.items()),
        ]
        with ended([*self._ctr, "run", *flags, self._image, name, *command], **streams) as process:
            try:
                yield process
            finally:
                if process.poll() is None:
                    subprocess.run([*self._ctr, "tasks", "kill", "--signal=KILL", name], check=False)
                    process.wait(60)


@contextlib.contextmanager
def imported(archive, folder):
    """A Container of the Archive. Needs root."""
    with tempfile.TemporaryDirectory() as home:  # short, for the socket
        config, address = Path(home, "config.toml"), Path(home, "socket")
        config.write_text(CONFIG)
        places = [f"--config={config}", f"--root={home}/root", f"--state={home}/state", f"--address={address}"]
        with ended(["containerd", "--log-level=error", *places]) as daemon:
            eventually(lambda: address.exists() or daemon.poll() is not None, "containerd listens", 300)
            assert daemon.poll() is None, "containerd did not start"
            ctr = ["ctr", f"--address={address}", "--namespace=k8s.io"]
            subprocess.run([*ctr, "images", "import", archive.path], check=True)
            names = subprocess.check_output([*ctr, "images", "list", "--quiet"], text=True).split()
            yield Container(folder, ctr, names[0])
