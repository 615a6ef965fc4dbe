"""A Deployment that follows a machine. It runs on the control plane, and needs the machine by annotation."""

from environments.cluster import KubectlCluster
from environments.workload import NAMESPACE
from homelab_api import names
from kube_sandbox.apimachinery.objects import condition_is

_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments"
_CONTROL_PLANE = "node-role.kubernetes.io/control-plane"


class FollowingApp:
    def __init__(self, cluster: KubectlCluster, machine: str, image: str, *command: str) -> None:
        """Create the Deployment. Its namespace must exist."""
        self._cluster = cluster
        labels = {"app": "follower"}
        pod = {
            "nodeSelector": {_CONTROL_PLANE: ""},
            "tolerations": [{"key": _CONTROL_PLANE, "operator": "Exists"}],
            "containers": [{"name": "app", "image": image, "command": command}],
        }
        template = {"metadata": {"labels": labels, "annotations": {names.ANNOTATION_NEEDS_MACHINES: machine}}}
        metadata = {"name": "follower", "annotations": {names.ANNOTATION_FOLLOWS_MACHINE: machine}}
        spec = {"selector": {"matchLabels": labels}, "template": template | {"spec": pod}}
        cluster.create(_DEPLOYMENTS, {"metadata": metadata, "spec": spec})

    def scale(self) -> tuple[int, str | None]:
        """Return the replicas, and the annotation with the saved count."""
        stored = self._cluster.get(f"{_DEPLOYMENTS}/follower")
        return stored["spec"]["replicas"], stored["metadata"]["annotations"].get(names.ANNOTATION_STOPPED_REPLICAS)

    def pods(self) -> list[dict]:
        return self._cluster.items(f"/api/v1/namespaces/{NAMESPACE}/pods?labelSelector=app%3Dfollower")

    def until_running(self) -> None:
        self._cluster.until("the app runs", lambda: any(condition_is(pod, "Ready") for pod in self.pods()))
        assert self.scale() == (1, None)

    def until_stopped(self, is_machine_untouched) -> None:
        """Wait until the pods are gone. While one exists, `is_machine_untouched()` must be true."""

        def is_gone():
            was_untouched, pods = is_machine_untouched(), self.pods()
            assert was_untouched or not pods, "the power-off began before the app was gone"
            return not pods

        self._cluster.until("the app is stopped", is_gone)
        assert self.scale() == (0, "1")
