"""The grounds that need no containers: simulated machines beside the embedded API server, or beside a real one."""

import contextlib
import os
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

import yaml
from installed.world import OWN, ROOT, WEBHOOK
from lab.real import AttachedCluster, real_assets

from grounds import entrypoint
from grounds.cluster import KUBECTL
from grounds.ground import POWER_URL
from grounds.installers import AUTOSCALER, CONTAINER, patch
from homelab_autoscaler.install.roles import MANAGER
from homelab_simulation.machines.room import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.controlplane import ControlPlaneOptions
from kube_sandbox.ports import free_port
from kube_sandbox.simulators import SimulatorOptions
from kube_sandbox.testing.hosted import HostedControlPlane
from kube_sandbox.timings import Timings

_FACTOR = 15
_PATIENCE = 120
# These do not shrink with the rest: a busy computer makes a story longer, never different.
_DEADLINES = ("job-timeout", "registration-wait", "gate-timeout", "lock-timeout", "off-settle", "never-used-wait")


@contextlib.contextmanager
def simulated(folder: Path, kept: Path) -> Iterator[dict[str, str]]:
    """Runs for the block; gives the variables that describe it, as one would set them for a cluster of one's own.

    Args:
        folder: for its files.
        kept: for the logs of pods where the API server is a real one, which reaches no kubelet here.
    """
    room = MachineRoom(MachineSpec(name, behaviour=Behaviour(boot_seconds=15)) for name in ("rack-1", "rack-2"))
    options = SimulatorOptions(timings=Timings().scaled(_FACTOR), companions=(room,))
    if assets := real_assets():
        kept.mkdir(parents=True, exist_ok=True)
        cluster = AttachedCluster(assets, options)
    else:
        cluster = HostedControlPlane(ControlPlaneOptions(server=ApiServerOptions(rbac=True), simulators=options))
    try:
        cluster.start()
        kubeconfig = str(cluster.write_kubeconfig(folder / "kubeconfig"))
        pid = folder / "manager.pid"
        told = {"ADMIN_KUBECONFIG": kubeconfig, "PID_FILE": str(pid), "LOGS": str(kept) if assets else ""}
        (folder / "kustomization.yaml").write_text(yaml.safe_dump(_component(told)))
        yield {
            "KUBECONFIG": kubeconfig,
            POWER_URL: room.url,
            "E2E_IMAGE": "homelab-autoscaler:e2e",
            "E2E_UPGRADE_IMAGE": f"homelab-autoscaler:{entrypoint.UPGRADE_TAG}",
            "E2E_AUTOSCALER_IMAGE": "simulated-autoscaler:e2e",
            "E2E_INSTALL": "kustomize",  # The sandbox needs patches that the chart has no values for.
            "E2E_COMPONENT": str(folder),
            "E2E_KILL_COMMAND": _kill_command(pid, kubeconfig),
            "E2E_PATIENCE": str(_PATIENCE),
            **({"E2E_LOGS": str(kept)} if assets else {}),
        }
    finally:
        cluster.stop()


def _kill_command(pid: Path, kubeconfig: str) -> str:
    """The lease is long, so that a busy computer costs no lead; that of the dead runs out in a second."""
    shorten = [str(KUBECTL), f"--kubeconfig={kubeconfig}", f"--namespace={OWN}", "patch", "lease", MANAGER]
    shorten += ["--type=merge", '--patch={"spec":{"leaseDurationSeconds":1}}']
    return f"kill -KILL $(cat {shlex.quote(str(pid))}) && {shlex.join(shorten)}"


def _component(told: dict[str, str]) -> dict:
    """Makes up for what the sandbox lacks: images, tokens in pods, an address for each pod, a service network."""
    webhook, grpc = free_port(), f"127.0.0.1:{free_port()}"
    told = told | {"PYTHONPATH": os.pathsep.join(sys.path), "PROVIDER": grpc, "SPEED": str(_FACTOR)}
    variables = (f"{name}={value}" for name, value in told.items())
    command = (f"{CONTAINER}/command", ["env", *variables, sys.executable, "-m", entrypoint.__name__])
    flags = [
        f"--webhook-address=127.0.0.1:{webhook}",
        f"--grpc-address={grpc}",
        "--health-address=",
        "--metrics-address=",
        "--lease-duration=40s",
        "--renew-deadline=30s",
        "--retry-period=500ms",
        f"--time-factor={_FACTOR}",
        *(f"--{name}={_PATIENCE * _FACTOR}" for name in _DEADLINES),
    ]
    hooks = yaml.safe_load((ROOT / "config/webhook/configuration.yaml").read_text())["webhooks"]
    ports = ((f"/webhooks/{number}/clientConfig/service/port", webhook) for number in range(len(hooks)))
    return {
        "apiVersion": "kustomize.config.k8s.io/v1alpha1",
        "kind": "Component",
        "patches": [
            patch("Deployment", MANAGER, command, *((f"{CONTAINER}/args/-", flag) for flag in flags)),
            # The sandbox would take every path below /tmp in the command for one in the pod's own /tmp.
            patch("Deployment", MANAGER, (f"{CONTAINER}/volumeMounts", [])),
            patch("Deployment", AUTOSCALER, command),
            # The small autoscaler patches the taints for which the real one updates a node.
            patch(
                "ClusterRole", AUTOSCALER, ("/rules/-", {"apiGroups": [""], "resources": ["nodes"], "verbs": ["patch"]})
            ),
            patch("Service", WEBHOOK, ("/spec", {"type": "ExternalName", "externalName": "localhost"})),
            patch("ValidatingWebhookConfiguration", MANAGER, *ports),
        ],
    }
