"""The demo scenario in which a simulated Cluster Autoscaler requests machines for pending pods, and releases them."""

import base64
import json
from typing import TYPE_CHECKING, Final, override

from homelab_api.core import Pod, Secret
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim
from homelab_simulation.demo import pool
from homelab_simulation.demo.scenarios.base import (
    OPERATOR_NAMESPACE,
    START_TIMEOUT,
    TIMEOUT_MARGIN,
    Scenario,
    ScenarioOptions,
    is_scaled_to_zero,
)
from homelab_simulation.demo.summary import autoscaling_report
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.scenarios.base import SandboxEndpoints, ScenarioResult
    from homelab_simulation.demo.screen import Screen

CLIENT_SECRET: Final = "homelab-autoscaler-grpc-client"  # noqa: S105 - an object name, not a password
_SCALE_DOWN_SECONDS: Final = 1500
"""The timeout for a scale-down at real speed. It exceeds the autoscaler's `--scale-down-*` delays."""
_PODS: Final = 2
_WORK_SECONDS: Final = 120.0


class ClusterAutoscalerScenario(Scenario):
    """Scales a pool up for pending pods and back down to zero."""

    def __init__(self, options: ScenarioOptions, directory: Path, children: ChildProcesses, screen: Screen) -> None:
        self._grpc_port = free_port()
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=pool.machines(map(pool.slot_name, range(1, options.machines + 1))),
            manager_flags=(f"--grpc-address=127.0.0.1:{self._grpc_port}",),
        )

    @override
    def run_steps(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Create the pool, start the autoscaler, and scale up and down."""
        slots = [pool.slot(number, endpoints.bmc) for number in range(1, self._options.machines + 1)]
        self._create_pool(client, pool.group(len(slots), self._options.time_factor), slots)
        self._start_autoscaler(client, endpoints)
        # With the `kills` option, the manager is killed at random times to show that it recovers.
        with self._manager_killer(client) as killer:
            self._scale_up(client)
            self._scale_down(client)
            if self._options.kills:
                self._finish_kills(client, killer, min_completed_claims=_PODS)

    @override
    def add_examples(self, client: Client) -> None:
        """Give the last machine a schedule."""
        schedule = pool.office_schedule(self._machines[-1]["name"], self._clock.now())
        client.create_json(ScheduledMachine, schedule, pool.NAMESPACE)

    @override
    def report(self, outcome: ScenarioResult) -> RenderableType:
        """Return the timeline, the power commands and the saving."""
        return autoscaling_report(outcome, self._options.time_factor)

    @override
    def commands(self, outcome: ScenarioResult) -> Sequence[str]:
        """Return commands for exploring the pool."""
        return (
            "homelab-autoscaler status",
            "kubectl get slots,nodeclaims",
            "kubectl get events",
            "homelab-autoscaler on rack-1   # Power on a machine",
            f"curl {outcome.endpoints.bmc}/ledger   # List all power commands",
        )

    def _start_autoscaler(self, client: Client, endpoints: SandboxEndpoints) -> None:
        self._screen.step("Starting a simulated Cluster Autoscaler")
        secret = self._wait_for_object(
            client, Secret, CLIENT_SECRET, OPERATOR_NAMESPACE, "the operator did not create the gRPC certificates"
        )
        self._children.start(
            "autoscaler",
            [
                f"--kubeconfig={endpoints.kubeconfig}",
                f"--cloud-config={self._write_cloud_config(secret)}",
                f"--speed={self._options.time_factor:g}",
                # Set these as flags, not on the Group. If a Group has options, Cluster Autoscaler 1.35 and later treats
                # starting nodes as unready and requests an extra machine.
                "--scale-down-unneeded-time=1m",
                "--scale-down-delay-after-add=5m",
            ],
            module="homelab_simulation.autoscaler",
        )

    def _write_cloud_config(self, secret: Secret) -> Path:
        """Write the autoscaler's `--cloud-config` file and the PEM files that it references."""
        files = {}
        for config_key, secret_key in (("cert", "tls.crt"), ("key", "tls.key"), ("cacert", "ca.crt")):
            path = self._directory / f"autoscaler-{secret_key}"
            path.touch(mode=0o600)
            path.write_bytes(base64.b64decode(secret.data[secret_key]))
            files[config_key] = str(path)
        config = self._directory / "cloud-config.yaml"
        config.write_text(json.dumps({"address": f"127.0.0.1:{self._grpc_port}", **files}), encoding="utf-8")
        return config

    def _scale_up(self, client: Client) -> None:
        self._screen.step(f"Creating {_PODS} pods. They are pending because no node has room for them")
        for number in range(1, _PODS + 1):
            client.create_json(Pod, pool.pod(number), pool.NAMESPACE)
        timeout = self._settings.boot_budget + TIMEOUT_MARGIN
        self._wait_for_snapshot(
            client,
            lambda snapshot: len(_active_claims(snapshot)) == _PODS,
            f"{_PODS} machines were not requested",
            START_TIMEOUT,
        )
        self._screen.step(f"Cluster Autoscaler requested {_PODS} machines. The operator is powering them on")
        self._wait_for_snapshot(
            client,
            lambda snapshot: sum(claim.phase is ClaimPhase.READY for claim in snapshot.claims) == _PODS,
            f"{_PODS} machines did not become ready",
            timeout,
        )
        self._screen.step("The machines are on, and the pods are running on them")
        self._wait_for_snapshot(
            client, lambda snapshot: _running_pod_count(snapshot) == _PODS, "the pods did not run", timeout
        )
        self._display_for(client, _WORK_SECONDS / self._options.time_factor)

    def _scale_down(self, client: Client) -> None:
        self._screen.step("Deleting the pods. The machines are no longer needed")
        for number in range(1, _PODS + 1):
            client.delete(Pod, f"work-{number}", pool.NAMESPACE)
        settings = self._settings
        shutdown_timeout = (
            settings.job_timeout + settings.power_off_wait + settings.heartbeat_timeout + settings.finalizer_poll
        )
        scale_down_timeout = _SCALE_DOWN_SECONDS / self._options.time_factor
        self._wait_for_snapshot(
            client,
            lambda snapshot: any(claim.deleting for claim in snapshot.claims),
            "Cluster Autoscaler did not scale down",
            scale_down_timeout + TIMEOUT_MARGIN,
        )
        self._screen.step(
            "Cluster Autoscaler released the machines. The operator is draining them and powering them off"
        )
        self._wait_for_snapshot(
            client,
            lambda snapshot: is_scaled_to_zero(snapshot, min_completed_claims=_PODS),
            "the machines were not powered off",
            shutdown_timeout + scale_down_timeout + TIMEOUT_MARGIN,
        )
        self._screen.step("All machines are off again")


def _active_claims(snapshot: PoolSnapshot) -> list[NodeClaim]:
    return [claim for claim in snapshot.claims if claim.active]


def _running_pod_count(snapshot: PoolSnapshot) -> int:
    return sum(pod.status.phase == "Running" and pod.metadata.labels.get("app") == "work" for pod in snapshot.pods)
