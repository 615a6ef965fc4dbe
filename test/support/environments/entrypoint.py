"""The command that the installed pods run in the sandbox, where pods are local processes.

It gets a token for the pod's ServiceAccount and then executes the program that the image would run.
"""

import fcntl
import importlib.metadata
import json
import os
import subprocess
import sys
from pathlib import Path

import yaml

UPGRADE_TAG = "e2e-upgrade"


def _kubectl_as_admin(*arguments: str) -> str:
    flags = [f"--kubeconfig={os.environ['ADMIN_KUBECONFIG']}", "--namespace=homelab-autoscaler-system"]
    return subprocess.check_output(["kubectl", *flags, *arguments], text=True)


def _log_in(service_account: str) -> None:
    config = yaml.safe_load(Path(os.environ["ADMIN_KUBECONFIG"]).read_text())
    (entry,) = config["users"]
    entry["user"] = {"token": _kubectl_as_admin("create", "token", service_account).strip()}
    path = Path.home() / "kubeconfig"
    path.write_text(json.dumps(config))
    os.environ["KUBECONFIG"] = str(path)


def _manager_command(image: str, arguments: list[str]) -> list[str]:
    # Pods share host ports here. The program inherits this lock, so a new pod waits until the old one has exited.
    pid = os.open(os.environ["PID_FILE"], os.O_WRONLY | os.O_CREAT)
    fcntl.flock(pid, fcntl.LOCK_EX)
    os.set_inheritable(pid, True)
    Path(os.environ["PID_FILE"]).write_text(str(os.getpid()))
    if image.endswith(UPGRADE_TAG):
        # Fake an upgrade with the same code and a different version. Python uses the first metadata on its path.
        version = f"{importlib.metadata.version('homelab-autoscaler')}+upgrade"
        metadata = Path.home() / "upgrade" / f"homelab_autoscaler-{version}.dist-info" / "METADATA"
        metadata.parent.mkdir(parents=True, exist_ok=True)
        metadata.write_text(f"Name: homelab-autoscaler\nVersion: {version}\n")
        os.environ["PYTHONPATH"] = f"{metadata.parents[1]}{os.pathsep}{os.environ['PYTHONPATH']}"
    return [sys.executable, "-m", "homelab_autoscaler.cli", *arguments]


def _autoscaler_command(arguments: list[str]) -> list[str]:
    flag_values = {name: value for name, _, value in (flag.partition("=") for flag in arguments)}
    mounted = yaml.safe_load(Path(flag_values["--cloud-config"]).read_text())
    files = {name: os.environ["SANDBOX_ROOT"] + mounted[name] for name in ("cert", "key", "cacert")}
    config = Path.home() / "cloud-config.yaml"
    config.write_text(json.dumps({"address": os.environ["PROVIDER"], "grpc_timeout": "60s", **files}))
    supported_flags = [
        flag for flag in arguments if flag.startswith(("--node-info-", "--scale-down-", "--startup-taint"))
    ]
    simulator_flags = [f"--cloud-config={config}", f"--speed={os.environ['SPEED']}", "--max-node-provision-time=1h"]
    return [sys.executable, "-m", "homelab_simulation.autoscaler", *simulator_flags, *supported_flags]


def main(arguments: list[str]) -> None:
    name = os.environ["POD_NAME"]
    if logs := os.environ["LOGS"]:
        Path(logs).mkdir(parents=True, exist_ok=True)
        with Path(logs, f"{name}.log").open("ab") as log:
            for stream in (sys.stdout, sys.stderr):
                os.dup2(log.fileno(), stream.fileno())
    pod = json.loads(_kubectl_as_admin("get", "pod", name, "--output=json"))["spec"]
    _log_in(pod["serviceAccountName"])
    image = pod["containers"][0]["image"]
    if arguments[0] == "home-assistant":
        command = [sys.executable, "-m", "homelab_autoscaler.cli", *arguments]
    else:
        command = _manager_command(image, arguments) if arguments[0] == "manager" else _autoscaler_command(arguments)
    os.execv(command[0], command)


if __name__ == "__main__":
    main(sys.argv[1:])
