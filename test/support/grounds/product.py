"""The installed product, and what its administrator does to it."""

import functools
import os
import subprocess
import sys

from installed.world import OWN

from grounds import overlay
from grounds.cluster import Cluster
from grounds.ground import Ground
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
        self._applied = ""
        self._paths = [f"/api/v1/namespaces/{name}" for name in (OWN, POOLS_NAMESPACE)]
        self._paths += [f"{DEFINITIONS}/{body['metadata']['name']}" for body in definitions()]
        self.past_logs: dict[str, str] = {}
        """Of pods that were taken away, by names for files."""

    @functools.cached_property
    def manifests(self) -> str:
        """Of this release."""
        return overlay.this_release(self._ground, int(self._cluster.get("/version")["minor"].rstrip("+")))

    def traces(self) -> list[str]:
        """The namespaces and kinds of an installation that are there."""
        return [path for path in self._paths if self._cluster.get(path)]

    def install(self) -> None:
        """This release, over whichever is there; returns when it leads."""
        self._apply(self.manifests)

    def install_previous(self) -> None:
        """The same for the release before. CRDs that are there stay."""
        self._apply(overlay.previous_release(self._ground, definitions=not self._applied))

    def _apply(self, manifests: str) -> None:
        if manifests != self._applied:
            self.past_logs |= self._cluster.logs(OWN)
            self._applied = manifests
            self._cluster.kubectl("apply", "-f", "-", stdin=manifests)
        self.start_manager()

    def uninstall(self) -> None:
        if self._applied:
            self.past_logs |= self._cluster.logs(OWN)
            self._cluster.kubectl("delete", "--ignore-not-found", "--wait=false", "-f", "-", stdin=self.manifests)
            self._cluster.until("namespaces and kinds are gone", lambda: not self.traces())
            self._applied = ""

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
