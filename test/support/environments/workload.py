"""A Deployment in which every pod needs a whole machine of the pool."""

from installed.cluster import RESTRICTED_SECURITY_CONTEXT

from environments.cluster import KubectlCluster
from environments.machines import GROUP
from homelab_api import names
from kube_sandbox.apimachinery.objects import condition_is
from kube_sandbox.apimachinery.quantity import parse_quantity

NAMESPACE = "homelab-e2e"
_NAME = "work"
_LABELS = {"app": _NAME}
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments"
_VOLUME = f"/api/v1/persistentvolumes/{NAMESPACE}"
_PDBS = f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets"


class Workload:
    def __init__(self, cluster: KubectlCluster, image: str, cpu: str) -> None:
        """Size each pod at 60% of `cpu`, which is the capacity of the smaller machine."""
        self._cluster = cluster
        self._container = {
            "name": _NAME,
            "image": image,
            "command": ["python", "-c", "import signal; signal.pause()"],
            "resources": {"requests": {"cpu": f"{int(parse_quantity(cpu) * 600)}m"}},
            "securityContext": RESTRICTED_SECURITY_CONTEXT,
        }

    def create(self) -> None:
        """Create the namespace and the Deployment, with zero replicas."""
        pod = {
            "nodeSelector": {names.LABEL_GROUP: GROUP},
            "terminationGracePeriodSeconds": 1,
            "containers": [self._container],
        }
        template = {"metadata": {"labels": _LABELS}, "spec": pod}
        spec = {"replicas": 0, "selector": {"matchLabels": _LABELS}, "template": template}
        self._cluster.create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        self._cluster.create(_DEPLOYMENTS, {"metadata": {"name": _NAME}, "spec": spec})

    def mount_local_volume(self, node_name: str, directory: str) -> str:
        """Give the pods a local volume, to which each appends its name. Return the path of the PersistentVolume."""
        on_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node_name]}]}
        shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
        volume = {
            "capacity": {"storage": "1Mi"},
            "local": {"path": directory},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node]}},
        }
        claim = {"volumeName": NAMESPACE, "resources": {"requests": {"storage": "1Mi"}}}
        self._cluster.create("/api/v1/persistentvolumes", {"metadata": {"name": NAMESPACE}, "spec": shared | volume})
        claims = f"/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims"
        self._cluster.create(claims, {"metadata": {"name": _NAME}, "spec": shared | claim})
        script = (
            "import os, signal; print(os.environ['HOSTNAME'], file=open('/data/pods', 'a'), flush=True); signal.pause()"
        )
        mounted = {"command": ["python", "-c", script], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
        pod = {
            "containers": [self._container | mounted],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": _NAME}}],
        }
        self._cluster.patch(f"{_DEPLOYMENTS}/{_NAME}", {"spec": {"template": {"spec": pod}}})
        return _VOLUME

    def set_replicas(self, replicas: int) -> None:
        self._cluster.patch(f"{_DEPLOYMENTS}/{_NAME}/scale", {"spec": {"replicas": replicas}})

    def scale(self, replicas: int) -> None:
        """Set the replica count and wait until that many pods are ready."""
        self.set_replicas(replicas)
        self._cluster.until(f"{replicas} pods run", lambda: len(self.running()) == replicas)

    def running(self) -> dict[str, str]:
        """Return the Node of each pod that is ready and not terminating, by pod name."""
        return {
            pod["metadata"]["name"]: pod["spec"]["nodeName"]
            for pod in self._cluster.items(f"/api/v1/namespaces/{NAMESPACE}/pods")
            if condition_is(pod, "Ready") and "deletionTimestamp" not in pod["metadata"]
        }

    def create_pdb(self) -> None:
        """Create a PodDisruptionBudget that requires one available pod."""
        spec = {"minAvailable": 1, "selector": {"matchLabels": _LABELS}}
        self._cluster.create(_PDBS, {"metadata": {"name": _NAME}, "spec": spec})
        self._cluster.until(
            "the PodDisruptionBudget has a healthy pod",
            lambda: self._cluster.get(f"{_PDBS}/{_NAME}").get("status", {}).get("currentHealthy"),
        )

    def remove(self) -> None:
        path = f"/api/v1/namespaces/{NAMESPACE}"
        self._cluster.delete(path)
        self._cluster.until("the workload is gone", lambda: not self._cluster.get(path))
        self._cluster.delete(_VOLUME)
        self._cluster.until("the volume is gone", lambda: not self._cluster.get(_VOLUME))
