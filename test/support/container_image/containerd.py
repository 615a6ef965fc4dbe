"""Runs the image in a private containerd, without a registry and with the restrictions that its pods have."""

import contextlib
import os
import subprocess
import tempfile
import uuid
from pathlib import Path

from container_image.runtime import ImageRuntime, scoped_process
from kube_sandbox.podrunner.process import start_process
from kube_sandbox.testing.sync import eventually

IMAGE_USER = 65532
CONFIG = """version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
"""


class ContainerRuntime(ImageRuntime):
    def __init__(self, folder, ctr, image, platform):
        super().__init__(folder)
        self._ctr, self._image, self._platform = ctr, image, platform

    def _run_command(self, name, command, variables, *mounts):
        flags = [
            *("--rm", "--read-only", "--seccomp", "--net-host", "--cgroup=", f"--platform={self._platform}"),
            "--mount=type=tmpfs,src=tmpfs,dst=/tmp,options=size=8m",
            f"--mount=type=bind,src={self.folder},dst={self.folder},options=rbind:ro",
            *mounts,
            *(f"--env={key}={value}" for key, value in variables.items()),
        ]
        return [*self._ctr, "run", *flags, self._image, name, *command]

    async def start_pod_process(self, argv, *, environment, directory, termination_log, **options):
        """Replace the sandbox's `start_process`, so that a simulated kubelet runs its pods in the image."""
        termination_log.touch()
        for path in directory.parent.rglob("*"):  # The sandbox lets only the owner read a Secret's files.
            os.chown(path, IMAGE_USER, IMAGE_USER)
        volumes = f"--mount=type=bind,src={directory.parent},dst={directory.parent},options=rbind:rw"
        variables = {key: value for key, value in environment.items() if key != "PATH"}
        command = self._run_command(uuid.uuid4().hex, argv, variables, volumes)
        return await start_process(
            command, environment=environment, directory=directory, termination_log=termination_log, **options
        )

    @contextlib.contextmanager
    def process(self, command, variables, **streams):
        name = uuid.uuid4().hex
        with scoped_process(self._run_command(name, command, variables), **streams) as process:
            try:
                yield process
            finally:
                if process.poll() is None:
                    subprocess.run([*self._ctr, "tasks", "kill", "--signal=KILL", name], check=False)
                    process.wait(60)


@contextlib.contextmanager
def load_into_containerd(archive, folder):
    """Start containerd, import the archive and yield a `ContainerRuntime`. Requires root."""
    with tempfile.TemporaryDirectory() as home:  # A socket path must be short.
        config, address = Path(home, "config.toml"), Path(home, "socket")
        config.write_text(CONFIG)
        path_flags = [f"--config={config}", f"--root={home}/root", f"--state={home}/state", f"--address={address}"]
        with scoped_process(["containerd", "--log-level=error", *path_flags]) as daemon:
            eventually(lambda: address.exists() or daemon.poll() is not None, "containerd listens", 300)
            assert daemon.poll() is None, "containerd did not start"
            ctr = ["ctr", f"--address={address}", "--namespace=k8s.io"]
            subprocess.run([*ctr, "images", "import", f"--platform={archive.platform}", archive.path], check=True)
            names = subprocess.check_output([*ctr, "images", "list", "--quiet"], text=True).split()
            yield ContainerRuntime(folder, ctr, names[0], archive.platform)
