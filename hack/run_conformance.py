"""Run a black-box API server conformance suite against the sandbox control plane.

Usage: run_conformance.py DIRECTORY [options for the suite]

The suite (the `battery` package in DIRECTORY) is not part of this repository. The control plane runs in this process,
with its controllers and RBAC. Its scheduler and host node are disabled, because the suite simulates them.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.testing.hosted import HostedControlPlane


def main() -> int:
    """Start the control plane, run the suite and return the suite's exit code."""
    suite_dir = Path(sys.argv[1]).resolve()
    simulators = SimulatorOptions(scheduler=False, host_node=False)
    with HostedControlPlane(ControlPlaneOptions(server=ApiServerOptions(rbac=True), simulators=simulators)) as cluster:
        token = cluster.call(lambda plane: plane.server.token("administrator", ["system:masters"]))
        return run_suite(suite_dir, cluster.url, token, sys.argv[2:])


def run_suite(suite_dir: Path, url: str, token: str, extra_args: list[str]) -> int:
    """Run the suite against `url` and return its exit code."""
    venv_kubectl = Path(sys.executable).with_name("kubectl")
    kubectl = str(venv_kubectl) if venv_kubectl.exists() else shutil.which("kubectl")
    command = [
        sys.executable,
        "-m",
        "battery",
        "--server",
        url,
        f"--token={token}",
        "--insecure",
        "--jobs",
        "4",
        *extra_args,
    ]
    if kubectl and "--kubectl" not in extra_args:
        command += ["--kubectl", kubectl]
    # The suite verifies no certificate, but would spend most of its time loading the system's CAs for each connection.
    environment = {**os.environ, "SSL_CERT_FILE": os.devnull}
    return subprocess.run(command, cwd=suite_dir, env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
