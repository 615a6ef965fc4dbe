"""Creates and inspects Deployments that mount a simulated NAS."""

from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.core import Pod
from homelab_autoscaler.apps.app import DeploymentApp
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.kubelet.runtime import STOP_SECONDS

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.apps.app import App
    from homelab_autoscaler.runtime import Client

APP_NAMESPACE: Final = "default"
FOLLOWS, SIGNAL, STOPPED = (
    names.ANNOTATION_FOLLOWS_MACHINE,
    names.ANNOTATION_FOLLOWS_SIGNAL,
    names.ANNOTATION_STOPPED_REPLICAS,
)


class MountingApp:
    """A workload whose pods mount a share of `machine`, unless `pod` has other volumes."""

    def __init__(
        self,
        client: Client,
        annotations: JsonObject,
        *,
        name: str = "sonarr",
        namespace: str = APP_NAMESPACE,
        machine: str = "m",
        kind: type[App] = DeploymentApp,
        stop_seconds: int = 5,
        pod: JsonObject | None = None,
        **spec: Any,
    ) -> None:
        self._client, self._kind, self._namespace, self.name = client, kind, namespace, name
        template = {
            "metadata": {"labels": {"app": name}, "annotations": {STOP_SECONDS: str(stop_seconds)}},
            "spec": {
                "containers": [{"name": "c", "image": name}],
                "terminationGracePeriodSeconds": stop_seconds + 30,
                "volumes": [{"name": "media", "nfs": {"server": f"{machine}.lan", "path": "/"}}],
                **(pod or {}),
            },
        }
        body = {
            "metadata": {"name": name, "annotations": annotations},
            "spec": {"selector": {"matchLabels": {"app": name}}, "template": template, **spec},
        }
        client.create_json(kind, body, namespace)

    @property
    def state(self) -> tuple[int, str | None]:
        """The replicas, and the count that the operator has stored."""
        app = self._client.get(self._kind, self.name, self._namespace)
        return app.spec.replicas, app.metadata.annotations.get(STOPPED)

    def pods(self) -> list[Pod]:
        return self._client.list(Pod, self._namespace, label_selector=f"app={self.name}").items

    def patch(self, annotations: JsonObject | None = None, **spec: Any) -> None:
        body = {"metadata": {"annotations": annotations or {}}, "spec": spec}
        self._client.patch(self._kind, self.name, self._namespace, MergePatch(body))
