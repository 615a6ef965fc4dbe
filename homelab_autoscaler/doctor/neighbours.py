"""Reads the objects of other software in the cluster. They may be missing, malformed or unreadable."""

from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, Final

from homelab_api.conditions import sanitize_message
from homelab_api.core.config_map import ConfigMap
from homelab_api.core.storage import PersistentVolume, StorageClass
from homelab_api.meta import KubeObject, ResourceInfo
from homelab_autoscaler.demand.cluster import ClusterView, key_of
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.runtime import ApiError, KindNotServedError, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from homelab_autoscaler.doctor.finding import DoctorCheck, Finding
    from homelab_autoscaler.runtime import Client


class _Untyped(KubeObject):
    spec: Any = None


class LonghornNode(_Untyped):
    """Longhorn's settings for the Kubernetes Node of the same name."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("longhorn.io", "v1beta2", "Node", "nodes")


class LonghornReplica(_Untyped):
    """One copy of a Longhorn volume."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("longhorn.io", "v1beta2", "Replica", "replicas")


class UntypedDeployment(_Untyped):
    """An apps/v1 Deployment with its whole spec."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "Deployment", "deployments")


class CronJob(_Untyped):
    """A batch/v1 CronJob."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("batch", "v1", "CronJob", "cronjobs")


class Service(_Untyped):
    """A core/v1 Service."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Service", "services")

    status: Any = None


_KINDS: Final = (
    LonghornNode,
    LonghornReplica,
    UntypedDeployment,
    CronJob,
    Service,
    DaemonSetSummary,
    PodSummary,
    PersistentVolume,
    StorageClass,
)


@dataclass(frozen=True, slots=True)
class Neighbours:
    """The objects of all namespaces that the user could read.

    Attributes:
        errors: Why a kind could not be listed. A kind that is not installed has no entry.
        deschedulers: The files in the readable ConfigMaps of each active descheduler, by `namespace/name`.
    """

    view: ClusterView = field(default_factory=lambda: ClusterView({}))
    errors: Mapping[type[KubeObject], str] = field(default_factory=dict)
    deschedulers: Mapping[str, Sequence[str]] = field(default_factory=dict)

    def skipped(self, check: DoctorCheck, *kinds: type[KubeObject]) -> list[Finding]:
        """Return a finding for the first of these kinds that could not be listed, if there is one."""
        return [check.skipped(self.errors[kind]) for kind in kinds if kind in self.errors][:1]


def read_neighbours(client: Client, kinds: Sequence[type[KubeObject]] = _KINDS) -> Neighbours:
    """List the kinds in all namespaces. This raises no ApiError."""
    objects, errors = {}, {}
    for kind in kinds:
        try:
            objects[kind] = client.list(kind).items
        except KindNotServedError, NotFoundError:
            continue
        except ApiError as error:
            errors[kind] = sanitize_message(f"Cannot list {kind.resource.group_resource}: {error.message}")
    view = ClusterView(objects)
    return Neighbours(view, errors, dict(_read_deschedulers(client, view)))


def values_at(document: object, path: str) -> list[Any]:
    """Return the values at a path such as `ports.port`, through any lists. Other shapes give no values."""
    values = [document]
    for key in path.split("."):
        found = [value[key] for value in values if isinstance(value, dict) and value.get(key) is not None]
        values = [item for value in found for item in (value if isinstance(value, list) else [value])]
    return values


def texts_at(document: object, path: str) -> list[str]:
    """Return the non-empty strings among `values_at`."""
    return [value for value in values_at(document, path) if value and isinstance(value, str)]


def _read_deschedulers(client: Client, view: ClusterView) -> Iterator[tuple[str, list[str]]]:
    for obj in (*view.all(UntypedDeployment), *view.all(CronJob)):
        if values_at(obj.spec, "replicas") == [0] or values_at(obj.spec, "suspend") == [True]:
            continue
        for pod in values_at(obj.spec, "template.spec") + values_at(obj.spec, "jobTemplate.spec.template.spec"):
            words = {word for key in ("image", "command", "args") for word in texts_at(pod, f"containers.{key}")}
            if any("descheduler" in word for word in words) and words.isdisjoint({"--dry-run", "--dry-run=true"}):
                files: list[str] = []
                for name in texts_at(pod, "volumes.configMap.name"):
                    with suppress(ApiError, ValueError):  # The API server accepts names such as "..".
                        files += client.get(ConfigMap, name, obj.namespace).data.values()
                yield key_of(obj), files
