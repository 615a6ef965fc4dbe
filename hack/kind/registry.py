"""`make e2e ARGS=--publish`: publish to a local registry, so that the cluster installs from it."""

import contextlib
import json
import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from importlib.metadata import version
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# See https://kind.sigs.k8s.io/docs/user/local-registry/.
_TRUST_REGISTRY = """set -e
mkdir -p /etc/containerd/certs.d/$host
echo "[host.'http://$host']" >/etc/containerd/certs.d/$host/hosts.toml
grep -q config_path /etc/containerd/config.toml || {
  printf '[plugins."io.containerd.grpc.v1.cri".registry]\\nconfig_path = "/etc/containerd/certs.d"\\n' \\
    >>/etc/containerd/config.toml
  systemctl restart containerd
}"""


@contextlib.contextmanager
def local_registry(address: str, folder: Path) -> Iterator[str]:
    """Run Debian's docker-registry with HTTP on a free port of `address`, and yield its host and port."""
    with socket.create_server((address, 0)) as probe:
        port = probe.getsockname()[1]
    storage = {"filesystem": {"rootdirectory": str(folder / "registry")}}
    config = folder / "registry.json"
    config.write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": f"{address}:{port}"}}))
    with (
        (folder / "registry.log").open("w") as log,
        subprocess.Popen(["docker-registry", "serve", config], stdout=log, stderr=log) as process,
    ):
        try:
            while process.poll() is None:
                with contextlib.suppress(ConnectionRefusedError), socket.create_connection((address, port)):
                    break
                time.sleep(0.1)
            yield f"{address}:{port}"
        finally:
            process.terminate()


@contextlib.contextmanager
def published_release(engine: str, address: str, node_shells: list[list[str]]) -> Iterator[dict[str, str]]:
    """Run `make publish` with a new registry, and let the nodes pull from it.

    Yield the E2E_ variables that install the published chart, and the variables for `make install`.
    Each of `node_shells` is a command that runs the script from its standard input on one node.
    """
    with tempfile.TemporaryDirectory() as folder, local_registry(address, Path(folder)) as host:
        registry = f"{host}/lab"
        command = ["make", "publish", f"REGISTRY={registry}", "INSECURE=1", f"ENGINE={engine}", f"DIST={folder}"]
        subprocess.run(command, cwd=ROOT, check=True)
        for shell in node_shells:
            subprocess.run(shell, input=f"host={host}\n{_TRUST_REGISTRY}", text=True, check=True)
        yield {
            "E2E_CHART": f"oci://{registry}/charts/homelab-autoscaler",
            "E2E_IMAGE": f"{registry}/homelab-autoscaler:{version('homelab-autoscaler')}",
            "REGISTRY": f"{host}/me",
            "INSECURE": "1",
            "ENGINE": engine,
            "PIPX_HOME": f"{folder}/pipx",
            "PIPX_BIN_DIR": f"{folder}/bin",
            "PATH": f"{folder}/bin{os.pathsep}{os.environ['PATH']}",
        }
