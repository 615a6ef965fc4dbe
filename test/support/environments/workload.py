"""A Deployment in which every pod needs a whole machine of the pool, and small applications that run beside it."""

from installed.cluster import RESTRICTED_SECURITY_CONTEXT

from environments.cluster import KubectlCluster
from environments.machines import GROUP
from environments.release import tolerant_workload
from homelab_api import names
from kube_sandbox.apimachinery.objects import condition_is
from kube_sandbox.apimachinery.quantity import parse_quantity

NAMESPACE = "homelab-e2e"
_NAME = "work"
_LABELS = {"app": _NAME}
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments"
_BATCH = f"/apis/batch/v1/namespaces/{NAMESPACE}"
_VOLUME = f"/api/v1/persistentvolumes/{NAMESPACE}"
_PDBS = f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets"


def _on_node(name: str, operator: str = "In") -> dict:
    return {"matchExpressions": [{"key": names.LABEL_HOSTNAME, "operator": operator, "values": [name]}]}


class Workload:
    def __init__(self, cluster: KubectlCluster, image: str, cpu: str, *, restricted: bool = True) -> None:
        """Size each pod at 60% of `cpu`, which is the capacity of the smaller machine."""
        self._cluster = cluster
        self._container = {
            "name": _NAME,
            "image": image,
            "command": ["python", "-c", "import signal; signal.pause()"],
            "resources": {"requests": {"cpu": f"{int(parse_quantity(cpu) * 600)}m"}},
            "securityContext": RESTRICTED_SECURITY_CONTEXT if restricted else {},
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
        shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
        volume = {
            "capacity": {"storage": "1Mi"},
            "local": {"path": directory},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [_on_node(node_name)]}},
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

    def pin_to(self, node_name: str) -> None:
        pod = {"nodeSelector": {names.LABEL_HOSTNAME: node_name}}
        self._cluster.patch(f"{_DEPLOYMENTS}/{_NAME}", {"spec": {"template": {"spec": pod}}})

    def create_small_deployment(self, app: str, preferred_node: str, **pod) -> None:
        """Create a Deployment with one small pod that has an emptyDir. `pod` has further fields of the pod's spec."""
        template = self._small_template(app, preferred_node, self._container["command"], **pod)
        template["spec"]["containers"][0]["volumeMounts"] = [{"name": "scratch", "mountPath": "/tmp"}]
        template["spec"]["volumes"] = [{"name": "scratch", "emptyDir": {}}]
        spec = {"replicas": 1, "selector": {"matchLabels": {"app": app}}, "template": template}
        self._cluster.create(_DEPLOYMENTS, {"metadata": {"name": app}, "spec": spec})
        self._cluster.until(f"{app} runs", lambda: self.running(app))

    def roll_out(self, app: str) -> None:
        """Change the pod template of a Deployment, and wait until only new pods run."""
        old = self.running(app).keys()
        template = {"metadata": {"annotations": {"example.com/replaces": ",".join(old)}}}
        self._cluster.patch(f"{_DEPLOYMENTS}/{app}", {"spec": {"template": template}})
        self._cluster.until(f"{app} is rolled out", lambda: (pods := self.running(app)) and old.isdisjoint(pods))

    def create_cron_job(self, app: str, preferred_node: str) -> None:
        """Run a small Job every minute. All Jobs are kept, and an eviction makes a Job fail."""
        command = ["python", "-c", "import time; time.sleep(10)"]
        job = {"backoffLimit": 0, "template": self._small_template(app, preferred_node, command, restartPolicy="Never")}
        limits = {"successfulJobsHistoryLimit": 100, "failedJobsHistoryLimit": 100}
        spec = {"schedule": "* * * * *", "jobTemplate": {"spec": job}, **limits}
        self._cluster.create(f"{_BATCH}/cronjobs", {"metadata": {"name": app}, "spec": spec})

    def daemon_set(self, app: str, image: str, avoided_node: str) -> dict:
        """Return a small DaemonSet that tolerates every taint, and runs on all nodes but one."""
        container = self._container | {"image": image, "resources": {"requests": {"cpu": "10m"}}}
        required = {"nodeSelectorTerms": [_on_node(avoided_node, "NotIn")]}
        affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
        return tolerant_workload("DaemonSet", app, container, affinity=affinity)

    def job_results(self) -> list[bool]:
        """Return for each finished Job whether it succeeded."""
        jobs = self._cluster.items(f"{_BATCH}/jobs")
        return [
            condition_is(job, "Complete")
            for job in jobs
            if condition_is(job, "Complete") or condition_is(job, "Failed")
        ]

    def _small_template(self, app: str, preferred_node: str, command: list[str], **pod) -> dict:
        container = self._container | {"command": command, "resources": {"requests": {"cpu": "10m"}}}
        preferred = [{"weight": 100, "preference": _on_node(preferred_node)}]
        affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
        spec = {"affinity": affinity, "terminationGracePeriodSeconds": 1, "containers": [container], **pod}
        return {"metadata": {"labels": {"app": app}}, "spec": spec}

    def set_replicas(self, replicas: int) -> None:
        self._cluster.patch(f"{_DEPLOYMENTS}/{_NAME}/scale", {"spec": {"replicas": replicas}})

    def scale(self, replicas: int) -> None:
        """Set the replica count and wait until that many pods are ready."""
        self.set_replicas(replicas)
        self._cluster.until(f"{replicas} pods run", lambda: len(self.running()) == replicas)

    def pods(self, app: str = _NAME) -> list[dict]:
        return self._cluster.items(f"/api/v1/namespaces/{NAMESPACE}/pods?labelSelector=app%3D{app}")

    def running(self, app: str = _NAME) -> dict[str, str]:
        """Return the Node of each pod of `app` that is ready and not terminating, by pod name."""
        return {
            pod["metadata"]["name"]: pod["spec"]["nodeName"]
            for pod in self.pods(app)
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

        def is_gone() -> bool:
            # No kubelet removes a DaemonSet's pod from a kept Node that is off.
            self._cluster.delete(f"{path}/pods?labelSelector=pod-template-generation&gracePeriodSeconds=0")
            return not self._cluster.get(path)

        self._cluster.until("the workload is gone", is_gone)
        self._cluster.delete(_VOLUME)
        self._cluster.until("the volume is gone", lambda: not self._cluster.get(_VOLUME))
