"""Run a black-box API server conformance suite against the sandbox control plane.

Usage: run_conformance.py DIRECTORY [options for the suite]

The suite (the `battery` package in DIRECTORY) is not part of this repository. The control plane runs as a subprocess
with its controllers and RBAC. Its scheduler and host node are disabled, because the suite simulates them.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import yaml

TOKEN = "conformance-administrator"  # noqa: S105 - for a temporary server on loopback
START_TIMEOUT = 30.0


def main() -> int:
    """Start the control plane, run the suite and return the suite's exit code."""
    suite_dir = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory(prefix="conformance-") as name:
        directory = Path(name)
        tokens = directory / "tokens"
        tokens.write_text(f'{TOKEN},administrator,1,"system:masters"\n')
        kubeconfig = directory / "kubeconfig"
        flags = ["--rbac", f"--token-file={tokens}", f"--kubeconfig={kubeconfig}", "--no-scheduler", "--no-host-node"]
        server = subprocess.Popen([sys.executable, "-m", "kube_sandbox", *flags], stdout=subprocess.DEVNULL)
        try:
            return run_suite(suite_dir, wait_for_url(server, kubeconfig), sys.argv[2:])
        finally:
            server.terminate()
            try:
                server.wait(10)
            except subprocess.TimeoutExpired:
                server.kill()


def wait_for_url(server: subprocess.Popen[bytes], kubeconfig: Path) -> str:
    """Wait for the server to write its kubeconfig, and return its URL."""
    deadline = time.monotonic() + START_TIMEOUT
    while time.monotonic() < deadline and server.poll() is None:
        if kubeconfig.exists() and kubeconfig.stat().st_size:
            return str(yaml.safe_load(kubeconfig.read_text())["clusters"][0]["cluster"]["server"])
        time.sleep(0.1)
    sys.exit("the control plane did not start")


def run_suite(suite_dir: Path, url: str, extra_args: list[str]) -> int:
    """Run the suite against `url` and return its exit code."""
    venv_kubectl = Path(sys.executable).with_name("kubectl")
    kubectl = str(venv_kubectl) if venv_kubectl.exists() else shutil.which("kubectl")
    command = [
        sys.executable,
        "-m",
        "battery",
        "--server",
        url,
        "--token",
        TOKEN,
        "--insecure",
        "--jobs",
        "4",
        *extra_args,
    ]
    if kubectl and "--kubectl" not in extra_args:
        command += ["--kubectl", kubectl]
    return subprocess.run(command, cwd=suite_dir, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
