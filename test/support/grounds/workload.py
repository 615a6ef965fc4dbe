"""A Deployment whose pods each need a machine of the pool for themselves."""

from installed.world import RESTRICTED

from grounds.cluster import Cluster
from grounds.machines import GROUP
from homelab_api import names
from kube_sandbox.objects import condition_is
from kube_sandbox.quantity import parse_quantity

NAMESPACE = "homelab-e2e"
_NAME = "work"
_LABELS = {"app": _NAME}
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments"
_BUDGETS = f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets"


class Workload:
    def __init__(self, cluster: Cluster, image: str, cpu: str) -> None:
        """`cpu` is what the smaller machine has."""
        self._cluster = cluster
        self._container = {
            "name": _NAME,
            "image": image,
            "command": ["python", "-c", "import signal; signal.pause()"],
            "resources": {"requests": {"cpu": f"{int(parse_quantity(cpu) * 600)}m"}},
            "securityContext": RESTRICTED,
        }

    def create(self) -> None:
        """Without a pod."""
        pod = {
            "nodeSelector": {names.LABEL_GROUP: GROUP},
            "terminationGracePeriodSeconds": 1,
            "containers": [self._container],
        }
        template = {"metadata": {"labels": _LABELS}, "spec": pod}
        spec = {"replicas": 0, "selector": {"matchLabels": _LABELS}, "template": template}
        self._cluster.create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        self._cluster.create(_DEPLOYMENTS, {"metadata": {"name": _NAME}, "spec": spec})

    def ask_for(self, replicas: int) -> None:
        self._cluster.patch(f"{_DEPLOYMENTS}/{_NAME}/scale", {"spec": {"replicas": replicas}})

    def scale(self, replicas: int) -> None:
        """Returns when so many run."""
        self.ask_for(replicas)
        self._cluster.until(f"{replicas} pods run", lambda: len(self.running()) == replicas)

    def running(self) -> dict[str, str]:
        """The node of each pod that is ready and was not told to go, by the pod's name."""
        return {
            pod["metadata"]["name"]: pod["spec"]["nodeName"]
            for pod in self._cluster.items(f"/api/v1/namespaces/{NAMESPACE}/pods")
            if condition_is(pod, "Ready") and "deletionTimestamp" not in pod["metadata"]
        }

    def protect(self) -> None:
        """One pod has to run at all times."""
        spec = {"minAvailable": 1, "selector": {"matchLabels": _LABELS}}
        self._cluster.create(_BUDGETS, {"metadata": {"name": _NAME}, "spec": spec})
        self._cluster.until(
            "the budget has counted",
            lambda: self._cluster.get(f"{_BUDGETS}/{_NAME}").get("status", {}).get("currentHealthy"),
        )

    def remove(self) -> None:
        path = f"/api/v1/namespaces/{NAMESPACE}"
        self._cluster.delete(path)
        self._cluster.until("the workload is gone", lambda: not self._cluster.get(path))
