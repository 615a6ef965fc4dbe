"""The part of a Deployment or StatefulSet that is needed to scale it with a machine."""

from enum import Enum, auto
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple, override

from pydantic import Field

from homelab_api import names
from homelab_api.core.scheduling import PodManifest
from homelab_api.meta import KubeModel, KubeObject, ResourceInfo
from homelab_autoscaler.runtime.client.decoding import trim_to_model

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

OVERRIDDEN: Final = "overridden"
"""The value of `stopped-replicas` once another writer has raised the replicas of a stopped app."""
_ANNOTATIONS: Final = (
    names.ANNOTATION_FOLLOWS_MACHINE,
    names.ANNOTATION_FOLLOWS_SIGNAL,
    names.ANNOTATION_STOPPED_REPLICAS,
)
_MAX_REPLICAS_DIGITS: Final = 9


class AppKey(NamedTuple):
    """Identifies a workload."""

    kind: str
    namespace: str
    name: str

    @override
    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"

    def kubectl(self, verb: str, arguments: str) -> str:
        """Return a kubectl command for the workload."""
        return f"kubectl {verb} {self.kind.lower()} {self.name} -n {self.namespace} {arguments}"


class AppState(Enum):
    """What the replicas and the annotation `stopped-replicas` of a workload show."""

    UNTOUCHED = auto()
    """It has no such annotation."""
    STOPPED = auto()
    """The operator has scaled it to zero."""
    RAISED = auto()
    """It still has a stored count, but another writer has raised its replicas."""
    OVERRIDDEN = auto()
    """The operator has noticed that, and leaves it alone."""
    DAMAGED = auto()
    """The annotation has a value that the operator never writes."""


class RetentionPolicy(KubeModel):
    """What happens to the PersistentVolumeClaims of a StatefulSet."""

    when_scaled: str = "Retain"


class AppSpec(KubeModel):
    """The spec of a Deployment or StatefulSet."""

    replicas: int = 1
    template: PodManifest = Field(default_factory=PodManifest)
    persistent_volume_claim_retention_policy: RetentionPolicy = Field(default_factory=RetentionPolicy)


class App(KubeObject):
    """A Deployment or StatefulSet."""

    spec: AppSpec = Field(default_factory=AppSpec)

    @property
    def key(self) -> AppKey:
        """The kind, namespace and name."""
        return AppKey(self.resource.kind, self.namespace, self.name)

    @property
    def is_annotated(self) -> bool:
        """Whether it has any of the operator's annotations."""
        return any(key in self.metadata.annotations for key in _ANNOTATIONS)

    @property
    def follows_signal(self) -> bool:
        """Whether KEDA or an HPA scales it instead of the operator."""
        return names.ANNOTATION_FOLLOWS_SIGNAL in self.metadata.annotations

    @property
    def follow_annotation(self) -> str:
        """The annotation that names its machine."""
        return names.ANNOTATION_FOLLOWS_SIGNAL if self.follows_signal else names.ANNOTATION_FOLLOWS_MACHINE

    @property
    def machine(self) -> str | None:
        """The slot that it names, or None without that annotation."""
        name = self.metadata.annotations.get(self.follow_annotation)
        return name and name.strip()

    @property
    def stopped_replicas(self) -> int:
        """The replicas that the operator has stored, or 0."""
        text = self.metadata.annotations.get(names.ANNOTATION_STOPPED_REPLICAS, "")
        return int(text) if text.isascii() and text.isdigit() and len(text) <= _MAX_REPLICAS_DIGITS else 0

    @property
    def state(self) -> AppState:
        """See `AppState`."""
        text = self.metadata.annotations.get(names.ANNOTATION_STOPPED_REPLICAS)
        if text is None:
            return AppState.UNTOUCHED
        if self.stopped_replicas:
            return AppState.RAISED if self.spec.replicas else AppState.STOPPED
        return AppState.OVERRIDDEN if text == OVERRIDDEN else AppState.DAMAGED

    @property
    def forget_command(self) -> str:
        """The command that removes `stopped-replicas`."""
        return self.key.kubectl("annotate", f"{names.ANNOTATION_STOPPED_REPLICAS}-")

    @property
    def restore_command(self) -> str:
        """The command with which a user starts the app again if the operator does not."""
        scale = self.key.kubectl("scale", f"--replicas={self.stopped_replicas or 1}")
        return scale if self.state is AppState.UNTOUCHED else f"{self.forget_command} && {scale}"


class DeploymentApp(App):
    """An apps/v1 Deployment."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "Deployment", "deployments")


class StatefulSetApp(App):
    """An apps/v1 StatefulSet."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "StatefulSet", "statefulsets")


APP_KINDS: Final[tuple[type[App], ...]] = (DeploymentApp, StatefulSetApp)


def trim_app(app: JsonObject) -> JsonObject:
    """The informer transform for `APP_KINDS`. It keeps only the identity of a workload without our annotations."""
    metadata = app.get("metadata") or {}
    kept = {key: metadata[key] for key in ("name", "namespace", "uid", "resourceVersion") if key in metadata}
    is_annotated = any(key in (metadata.get("annotations") or ()) for key in _ANNOTATIONS)
    return trim_to_model(DeploymentApp, app) if is_annotated else {"metadata": kept}


def app_of_pod(pod: KubeObject) -> AppKey | None:
    """Return the Deployment or StatefulSet that controls a pod, or None."""
    owner = pod.metadata.controller_owner()
    if owner is None or owner.api_version != "apps/v1":
        return None
    if owner.kind == "StatefulSet":
        return AppKey(owner.kind, pod.namespace, owner.name)
    suffix = f"-{pod.metadata.labels.get('pod-template-hash')}"  # A Deployment names its ReplicaSets like this.
    if owner.kind == "ReplicaSet" and owner.name.endswith(suffix):
        return AppKey("Deployment", pod.namespace, owner.name.removesuffix(suffix))
    return None
