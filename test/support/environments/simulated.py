"""A test environment without containers: simulated machines and an embedded or real API server."""

import contextlib
import os
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

import yaml
from harness.real_apiserver import AttachedCluster, real_assets
from installed.cluster import OPERATOR_NAMESPACE, ROOT, WEBHOOK

from environments import entrypoint
from environments.cluster import KUBECTL
from environments.config import POWER_URL
from environments.installers import AUTOSCALER, CONTAINER, kustomize_patch
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT
from homelab_autoscaler.install.roles import MANAGER
from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.net import free_port
from kube_sandbox.testing.hosted import HostedControlPlane

_TIME_FACTOR = 15
_TIMEOUT_SECONDS = 120
# Keep these timeouts long despite the time factor, so that a busy computer cannot change a scenario's outcome.
_TIMEOUT_FLAGS = (
    "job-timeout",
    "registration-wait",
    "gate-timeout",
    "lock-timeout",
    "power-off-wait",
    "never-used-wait",
)


@contextlib.contextmanager
def simulated_environment(folder: Path, log_folder: Path) -> Iterator[dict[str, str]]:
    """Run the environment and yield the variables that a user would set for their own cluster.

    Args:
        folder: Directory for generated files.
        log_folder: Directory for pod logs when the API server is real, because it cannot reach the simulated kubelets.
    """
    room = MachineRoom(MachineSpec(name, behaviour=Behaviour(boot_seconds=15)) for name in ("rack-1", "rack-2"))
    options = SimulatorOptions(timings=Timings().scaled(_TIME_FACTOR), companions=(room,))
    if assets := real_assets():
        log_folder.mkdir(parents=True, exist_ok=True)
        cluster = AttachedCluster(assets, options)
    else:
        cluster = HostedControlPlane(ControlPlaneOptions(server=ApiServerOptions(rbac=True), simulators=options))
    try:
        cluster.start()
        kubeconfig = str(cluster.write_kubeconfig(folder / "kubeconfig"))
        pid = folder / "manager.pid"
        pod_env = {"ADMIN_KUBECONFIG": kubeconfig, "PID_FILE": str(pid), "LOGS": str(log_folder) if assets else ""}
        (folder / "kustomization.yaml").write_text(yaml.safe_dump(_sandbox_component(pod_env)))
        yield {
            "KUBECONFIG": kubeconfig,
            POWER_URL: room.url,
            "E2E_IMAGE": "homelab-autoscaler:e2e",
            "E2E_UPGRADE_IMAGE": f"homelab-autoscaler:{entrypoint.UPGRADE_TAG}",
            "E2E_AUTOSCALER_IMAGE": "simulated-autoscaler:e2e",
            "E2E_INSTALL": "kustomize",  # The sandbox needs patches that the chart has no values for.
            "E2E_COMPONENT": str(folder),
            "E2E_KILL_COMMAND": _kill_command(pid, kubeconfig),
            "E2E_PATIENCE": str(_TIMEOUT_SECONDS),
            **({"E2E_LOGS": str(log_folder)} if assets else {}),
        }
    finally:
        cluster.stop()


def _kill_command(pid: Path, kubeconfig: str) -> str:
    """Return a shell command that kills the manager and shortens its Lease to one second.

    The Lease is otherwise long, so that a busy computer does not cause a loss of leadership.
    """
    shorten = [
        str(KUBECTL),
        f"--kubeconfig={kubeconfig}",
        f"--namespace={OPERATOR_NAMESPACE}",
        "patch",
        "lease",
        MANAGER,
    ]
    shorten += ["--type=merge", '--patch={"spec":{"leaseDurationSeconds":1}}']
    return f"kill -KILL $(cat {shlex.quote(str(pid))}) && {shlex.join(shorten)}"


def _sandbox_component(pod_env: dict[str, str]) -> dict:
    """Return a Kustomize component that works around the sandbox's lack of images, pod tokens and networking."""
    webhook, grpc = free_port(), f"127.0.0.1:{free_port()}"
    pod_env = pod_env | {"PYTHONPATH": os.pathsep.join(sys.path), "PROVIDER": grpc, "SPEED": str(_TIME_FACTOR)}
    variables = (f"{name}={value}" for name, value in pod_env.items())
    command = (f"{CONTAINER}/command", ["env", *variables, sys.executable, "-m", entrypoint.__name__])
    flags = [
        f"--webhook-address=127.0.0.1:{webhook}",
        f"--grpc-address={grpc}",
        "--health-address=",
        "--metrics-address=",
        "--lease-duration=40s",
        f"--time-factor={_TIME_FACTOR}",
        *(f"--{name}={_TIMEOUT_SECONDS * _TIME_FACTOR}" for name in _TIMEOUT_FLAGS),
    ]
    hooks = yaml.safe_load((ROOT / "config/webhook/configuration.yaml").read_text())["webhooks"]
    ports = ((f"/webhooks/{number}/clientConfig/service/port", webhook) for number in range(len(hooks)))
    return {
        "apiVersion": "kustomize.config.k8s.io/v1alpha1",
        "kind": "Component",
        "patches": [
            kustomize_patch("Deployment", MANAGER, command, *((f"{CONTAINER}/args/-", flag) for flag in flags)),
            # The sandbox would map every path below /tmp in the command to the pod's own /tmp volume.
            kustomize_patch("Deployment", MANAGER, (f"{CONTAINER}/volumeMounts", [])),
            kustomize_patch("Deployment", AUTOSCALER, command),
            kustomize_patch(
                "Deployment", HOME_ASSISTANT_ACCOUNT, command, (f"{CONTAINER}/args/-", "--health-address=")
            ),
            # The simulated autoscaler sets taints with patch. The real one uses update.
            kustomize_patch(
                "ClusterRole", AUTOSCALER, ("/rules/-", {"apiGroups": [""], "resources": ["nodes"], "verbs": ["patch"]})
            ),
            kustomize_patch("Service", WEBHOOK, ("/spec", {"type": "ExternalName", "externalName": "localhost"})),
            kustomize_patch("ValidatingWebhookConfiguration", MANAGER, *ports),
        ],
    }
