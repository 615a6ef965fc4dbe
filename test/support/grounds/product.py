"""The installed product, and what its administrator does to it."""

import os
import re
import subprocess
import sys

from installed.world import OWN

from grounds.cluster import Cluster
from grounds.ground import Ground
from grounds.installers import AUTOSCALER, Helm, Kustomize, Release
from homelab_api.crd import definitions
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{OWN}/deployments"
_PODS = f"/api/v1/namespaces/{OWN}/pods"
_PROVIDER = f"/api/v1/namespaces/{OWN}/services/{MANAGER}-grpc"
_LEASE = f"/apis/coordination.k8s.io/v1/namespaces/{OWN}/leases/{MANAGER}"


class Product:
    def __init__(self, ground: Ground, cluster: Cluster) -> None:
        self._ground = ground
        self._cluster = cluster
        self._installer = (Helm if ground.install == "helm" else Kustomize)(ground, cluster)
        self._history: list[Release] = []
        self._paths = [f"/api/v1/namespaces/{name}" for name in (OWN, POOLS_NAMESPACE)]
        self._paths += [f"{DEFINITIONS}/{body['metadata']['name']}" for body in definitions()]
        self.past_logs: dict[str, str] = {}
        """Of pods that were taken away, by names for files."""

    def manifests(self) -> str:
        """Return the objects that are installed."""
        return self._installer.manifests()

    def traces(self) -> list[str]:
        """The namespaces and kinds of an installation that are there."""
        return [path for path in self._paths if self._cluster.get(path)]

    def install(self, *, image: str | None = None, host_access: bool = False, force: bool = False) -> None:
        """Install or upgrade, and wait for a leader. Without `force`, an unchanged release is not applied again."""
        release = Release(image or self._ground.image, host_access)
        if force or self._history[-1:] != [release]:
            self.past_logs |= self._cluster.logs(OWN)
            self._history.append(release)
            self._installer.apply(release)
        self._start()

    def roll_back(self) -> None:
        """Return to the release before the last `install`, and wait for a leader."""
        self.past_logs |= self._cluster.logs(OWN)
        self._history.append(self._history[-2])
        self._installer.roll_back(self._history[-1])
        self._start()

    def _start(self) -> None:
        self.scale(AUTOSCALER, 0)  # It would remove the idle nodes that most scenarios need.
        self.start_manager()

    def uninstall(self) -> None:
        if self._history:
            self.past_logs |= self._cluster.logs(OWN)
            self._installer.uninstall()
            self._cluster.until("namespaces and CRDs are deleted", lambda: not self.traces())
            self._history.clear()

    def running_version(self) -> str:
        """Return the version that the leader logged when it started."""
        pod = self._cluster.until("a manager leads", self.leader)["metadata"]["name"]
        file = f"{pod}.log"
        log = (self._ground.logs / file).read_text() if self._ground.logs else self._cluster.logs(OWN)[file]
        return re.findall(r'"version": ?"([^"]+)"', log)[0]

    def doctor(self) -> None:
        """Require `doctor` to exit with code 0."""
        self.command("doctor", f"--namespace={POOLS_NAMESPACE}")

    def scale(self, deployment: str, replicas: int) -> None:
        """At 0 it returns when the pods are gone."""
        self.past_logs |= self._cluster.logs(OWN)
        self._cluster.patch(f"{_DEPLOYMENTS}/{deployment}/scale", {"spec": {"replicas": replicas}})
        self._cluster.until(f"{deployment} has no pod", lambda: replicas or not self._pods(deployment))

    def start_manager(self) -> None:
        self.scale(MANAGER, 1)
        self._cluster.until("a manager of the Deployment's image is ready, and leads", self.leader)

    def kill_manager(self) -> None:
        """Returns when another one leads."""
        pod = self._cluster.until("a manager leads", self.leader)
        before = self._holder()
        if self._ground.kill_command:
            subprocess.run(self._ground.kill_command, shell=True, check=True, timeout=90)
        else:
            self.past_logs |= self._cluster.logs(OWN)
            self._cluster.delete(f"{_PODS}/{pod['metadata']['name']}?gracePeriodSeconds=0")
        self._cluster.until("another manager leads", lambda: self._holder() not in ("", before) and self.leader())

    def leader(self) -> dict | None:
        """The manager's pod, if it is the only one, has the Deployment's image, is ready and says that it leads."""
        wanted = self._cluster.get(f"{_DEPLOYMENTS}/{MANAGER}")["spec"]["template"]["spec"]["containers"][0]["image"]
        match self._pods(MANAGER):
            case [{"status": {"containerStatuses": [{"ready": True}]}} as pod]:
                leads = self._cluster.get(_PROVIDER)["spec"]["selector"].items() <= pod["metadata"]["labels"].items()
                return pod if leads and pod["spec"]["containers"][0]["image"] == wanted else None
        return None

    def _holder(self) -> str:
        return (self._cluster.get(_LEASE) or {}).get("spec", {}).get("holderIdentity") or ""

    def _pods(self, deployment: str) -> list[dict]:
        return [pod for pod in self._cluster.items(_PODS) if pod["metadata"]["name"].startswith(f"{deployment}-")]

    def command(self, *arguments: str, code: int = 0) -> str:
        """What `homelab-autoscaler` says on the administrator's own computer; it has to end with that code."""
        done = subprocess.run(
            [sys.executable, "-m", "homelab_autoscaler.cli", *arguments],
            env=os.environ | {"KUBECONFIG": self._ground.kubeconfig, "COLUMNS": "500"},
            capture_output=True,
            text=True,
            timeout=self._ground.patience,
            check=False,
        )
        assert done.returncode == code, f"{arguments}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr
