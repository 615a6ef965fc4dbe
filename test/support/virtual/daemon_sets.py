"""Creates and changes DaemonSets in a virtual cluster."""

from typing import TYPE_CHECKING, Any, Final

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import STRATEGIC_PATCH
from virtual.cluster import NAMESPACE, run_sync

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from virtual.cluster import VirtualCluster

_NOT_ON_HOST: Final = {"key": "node-role.kubernetes.io/control-plane", "operator": "DoesNotExist"}
OFF_THE_HOST: Final = {
    "nodeAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{"matchExpressions": [_NOT_ON_HOST]}]}
    }
}
"""An affinity that avoids the node "host", which can only run power Jobs."""
LONGHORN_MANAGER: Final = {"tolerations": [], "strategy": {"rollingUpdate": {"maxUnavailable": "100%"}}}
"""The status of such a DaemonSet ignores a Node that is off. Yet no new manager works until `images` has one entry."""


class DaemonSet:
    """A DaemonSet with the image "v1". By default it runs on every machine and tolerates every taint, like Cilium."""

    def __init__(
        self,
        cluster: VirtualCluster,
        name: str = "agent",
        namespace: str = NAMESPACE,
        *,
        strategy: JsonObject | None = None,
        **pod_spec: Any,
    ) -> None:
        """Create the DaemonSet. `strategy` is its `updateStrategy`, and `pod_spec` replaces fields of the pod."""
        self._api, self._name, self._namespace = cluster.plane.server.local(), name, namespace
        self._path = resources.path(resources.DAEMON_SETS, namespace, name)
        pod = {"containers": [{"name": "c", "image": "v1"}], "tolerations": [{"operator": "Exists"}]}
        template = {"metadata": {"labels": {"app": name}}, "spec": pod | {"affinity": OFF_THE_HOST} | pod_spec}
        spec = {"selector": {"matchLabels": {"app": name}}, "template": template, "updateStrategy": strategy or {}}
        body = {"metadata": {"name": name}, "spec": spec}
        run_sync(self._api.create(resources.path(resources.DAEMON_SETS, namespace), body))

    def get(self) -> JsonObject:
        return run_sync(self._api.get(self._path))

    def patch(self, patch: JsonObject) -> None:
        run_sync(self._api.patch(self._path, patch, STRATEGIC_PATCH))

    def set_image(self, image: str, annotations: dict[str, str] | None = None) -> None:
        """Start a rollout. The `kube-sandbox/` annotations can make the new pods crash or stay unready."""
        pod = {"containers": [{"name": "c", "image": image}]}
        self.patch({"spec": {"template": {"metadata": {"annotations": annotations}, "spec": pod}}})

    def pods(self) -> dict[str, JsonObject]:
        """Return the bound pods by node name."""
        path = resources.path(resources.PODS, self._namespace)
        pods = run_sync(self._api.list(path, labelSelector=f"app={self._name}"))["items"]
        return {pod["spec"]["nodeName"]: pod for pod in pods if "nodeName" in pod["spec"]}

    def images(self) -> set[str]:
        """Return the images of the bound pods, including the terminating ones."""
        return {pod["spec"]["containers"][0]["image"] for pod in self.pods().values()}

    def is_rolled_out(self) -> bool:
        """Return whether `kubectl rollout status` would succeed."""
        body = self.get()
        status = objects.status(body)
        counts = {status.get(field, 0) for field in ("updatedNumberScheduled", "numberAvailable")}
        is_observed = status.get("observedGeneration") == body["metadata"]["generation"]
        return is_observed and counts == {status["desiredNumberScheduled"]}
