"""The installed operator, and the actions that an administrator performs on it."""

import os
import re
import subprocess
import sys

import pytest
from installed.cluster import OPERATOR_NAMESPACE

from environments.cluster import KubectlCluster
from environments.config import Environment
from environments.installers import AUTOSCALER, Helm, Kustomize, Release
from homelab_api.crd import definitions
from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE

CRDS_PATH = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{OPERATOR_NAMESPACE}/deployments"
_PODS = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods"
_PROVIDER = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/services/{MANAGER}-grpc"
_LEASE = f"/apis/coordination.k8s.io/v1/namespaces/{OPERATOR_NAMESPACE}/leases/{MANAGER}"


class Installation:
    def __init__(self, env: Environment, cluster: KubectlCluster) -> None:
        self._env = env
        self._cluster = cluster
        self._installer = (Helm if env.install == "helm" else Kustomize)(env, cluster)
        self._history: list[Release] = []
        self._paths = [f"/api/v1/namespaces/{name}" for name in (OPERATOR_NAMESPACE, POOLS_NAMESPACE)]
        self._paths += [f"{CRDS_PATH}/{body['metadata']['name']}" for body in definitions()]
        self.past_logs: dict[str, str] = {}
        """Logs of pods that have been deleted, by file name."""

    def manifests(self) -> str:
        """Return the objects that are installed."""
        return self._installer.manifests()

    def leftovers(self) -> list[str]:
        """Return the paths of the installation's namespaces and CRDs that exist."""
        return [path for path in self._paths if self._cluster.get(path)]

    def install(self, *, image: str | None = None, force: bool = False, **options) -> None:
        """Install or upgrade, and wait for a leader. Without `force`, an unchanged release is not applied again.

        `options` are fields of `Release`.
        """
        release = Release(image or self._env.image, **options)
        if force or self._history[-1:] != [release]:
            self.past_logs |= self._cluster.logs(OPERATOR_NAMESPACE)
            self._history.append(release)
            self._installer.apply(release)
        self._start()

    def roll_back(self) -> None:
        """Return to the release before the last `install`, and wait for a leader."""
        self.past_logs |= self._cluster.logs(OPERATOR_NAMESPACE)
        self._history.append(self._history[-2])
        self._installer.roll_back(self._history[-1])
        self._start()

    def _start(self) -> None:
        self.scale(AUTOSCALER, 0)  # It would remove the idle nodes that most scenarios need.
        self.start_manager()

    def uninstall(self) -> None:
        if self._history:
            self.past_logs |= self._cluster.logs(OPERATOR_NAMESPACE)
            self._installer.uninstall()
            self._cluster.until("namespaces and CRDs are deleted", lambda: not self.leftovers())
            self._history.clear()

    def running_version(self) -> str:
        """Return the version that the leader logged when it started."""
        pod = self._cluster.until("a manager is the leader", self.leader)["metadata"]["name"]
        file = f"{pod}.log"
        log = (self._env.logs / file).read_text() if self._env.logs else self._cluster.logs(OPERATOR_NAMESPACE)[file]
        return re.findall(r'"version": ?"([^"]+)"', log)[0]

    def doctor(self) -> None:
        """Require `doctor` to exit with code 0. It runs in this process to save the import time."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("KUBECONFIG", self._env.kubeconfig)
            assert main(["doctor", f"--namespace={POOLS_NAMESPACE}"]) == 0, "see the captured output of `doctor`"

    def scale(self, deployment: str, replicas: int) -> None:
        """Scale a Deployment. When scaling to 0, wait until its pods are gone."""
        self.past_logs |= self._cluster.logs(OPERATOR_NAMESPACE)
        self._cluster.patch(f"{_DEPLOYMENTS}/{deployment}/scale", {"spec": {"replicas": replicas}})
        self._cluster.until(f"{deployment} has no pod", lambda: replicas or not self._pods(deployment))

    def start_manager(self) -> None:
        self.scale(MANAGER, 1)
        self._cluster.until("a manager with the Deployment's image is ready and is the leader", self.leader)

    def kill_manager(self) -> None:
        """Kill the leader and wait until another manager is the leader."""
        pod = self._cluster.until("a manager is the leader", self.leader)
        before = self._lease_holder()
        if self._env.kill_command:
            subprocess.run(self._env.kill_command, shell=True, check=True, timeout=90)
        else:
            self.past_logs |= self._cluster.logs(OPERATOR_NAMESPACE)
            self._cluster.delete(f"{_PODS}/{pod['metadata']['name']}?gracePeriodSeconds=0")
        self._cluster.until(
            "another manager is the leader", lambda: self._lease_holder() not in ("", before) and self.leader()
        )

    def leader(self) -> dict | None:
        """Return the manager pod, or None unless it is the only one, up to date, ready and the leader."""
        deployment = self._cluster.get(f"{_DEPLOYMENTS}/{MANAGER}")
        expected_image = deployment["spec"]["template"]["spec"]["containers"][0]["image"]
        match self._pods(MANAGER):
            case [{"status": {"containerStatuses": [{"ready": True}]}} as pod]:
                # The provider's Service selects only the leader.
                selector = self._cluster.get(_PROVIDER)["spec"]["selector"]
                is_leader = selector.items() <= pod["metadata"]["labels"].items()
                return pod if is_leader and pod["spec"]["containers"][0]["image"] == expected_image else None
        return None

    def _lease_holder(self) -> str:
        return (self._cluster.get(_LEASE) or {}).get("spec", {}).get("holderIdentity") or ""

    def _pods(self, deployment: str) -> list[dict]:
        pods = [pod for pod in self._cluster.items(_PODS) if pod["metadata"]["name"].startswith(f"{deployment}-")]
        # The bridge's name starts with that of the operator.
        return [pod for pod in pods if deployment != MANAGER or HOME_ASSISTANT_ACCOUNT not in pod["metadata"]["name"]]

    def command(self, *arguments: str, code: int = 0) -> str:
        """Run `homelab-autoscaler` locally, require the exit code `code`, and return stdout plus stderr."""
        result = subprocess.run(
            [sys.executable, "-m", "homelab_autoscaler.cli", *arguments],
            env=os.environ | {"KUBECONFIG": self._env.kubeconfig, "COLUMNS": "500"},
            capture_output=True,
            text=True,
            timeout=self._env.patience,
            check=False,
        )
        assert result.returncode == code, f"{arguments}: {result.stdout}{result.stderr}"
        return result.stdout + result.stderr
