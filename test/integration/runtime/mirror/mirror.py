"""An example operator that copies a ConfigMap to other namespaces. It uses only the `runtime` package.

    kubectl apply -f test/integration/runtime/mirror/crd.yaml
    python test/integration/runtime/mirror/mirror.py

A `Mirror` names a ConfigMap in its own namespace and a list of target namespaces. Copies are updated with the source,
re-created if deleted, and removed with the Mirror. Owner references cannot cross namespaces, so a finalizer does the
cleanup instead of the garbage collector.
"""

import contextlib
from typing import TYPE_CHECKING

from pydantic import Field

from homelab_api.conditions import merge_conditions, new_condition
from homelab_api.meta import Condition, Conditions, JsonObject, KubeModel, KubeObject, ResourceInfo
from homelab_autoscaler.runtime import (
    ApplyPatch,
    ControllerBuilder,
    LeaderElectionOptions,
    Manager,
    ManagerOptions,
    MergePatch,
    NotFoundError,
    Request,
    Result,
    load_config,
    run_process,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

FINALIZER = "example.dev/mirror"
MIRROR_LABEL = "example.dev/mirror"
SOURCE_INDEX = "source"
OWNER_INDEX = "mirror"


class ConfigMap(KubeObject):
    """A core/v1 ConfigMap, reduced to the fields that are copied."""

    resource = ResourceInfo("", "v1", "ConfigMap", "configmaps")

    data: dict[str, str] = Field(default_factory=dict)


class MirrorSpec(KubeModel):
    """The source ConfigMap and the target namespaces."""

    source: str
    targets: list[str]


class MirrorStatus(KubeModel):
    """The observed state of a Mirror."""

    copies: int = 0
    conditions: Conditions = Field(default_factory=list)


class Mirror(KubeObject):
    """A custom resource that requests copies of a ConfigMap in other namespaces."""

    resource = ResourceInfo("example.dev", "v1", "Mirror", "mirrors")

    spec: MirrorSpec
    status: MirrorStatus = Field(default_factory=MirrorStatus)


class MirrorReconciler:
    """Keeps the copies of each Mirror in sync with its source."""

    def __init__(self, manager: Manager) -> None:
        self._client = manager.client
        self._clock = manager.clock
        self._recorder = manager.recorder
        self._mirrors = manager.cache.informer(Mirror, indexers={SOURCE_INDEX: source_keys}).lister
        self._config_maps = manager.cache.informer(ConfigMap, indexers={OWNER_INDEX: owning_mirror_keys}).lister

    def reconcile(self, request: Request) -> Result:
        """Reconcile one Mirror. No state is kept between calls, so a crash at any point is safe."""
        mirror = self._mirrors.get(request.name, request.namespace)
        if mirror is None:
            return Result()
        copies = self._config_maps.by_index(OWNER_INDEX, mirror_key(mirror))
        if mirror.deleting:
            self._delete(copies)
            self._set_finalizers(mirror, [name for name in mirror.metadata.finalizers if name != FINALIZER])
            return Result()
        # Add the finalizer before creating a copy, so that no copy can be orphaned.
        if FINALIZER not in mirror.metadata.finalizers:
            mirror = self._set_finalizers(mirror, [*mirror.metadata.finalizers, FINALIZER])
        return self._sync_copies(mirror, copies)

    def _sync_copies(self, mirror: Mirror, copies: Sequence[ConfigMap]) -> Result:
        """Create, update and delete copies, and report the result in the Ready condition."""
        generation = mirror.metadata.generation
        source = self._config_maps.get(mirror.spec.source, mirror.namespace)
        if source is None:
            message = f'no ConfigMap "{mirror.spec.source}" in this namespace'
            self._update_status(
                mirror, len(copies), new_condition("Ready", False, "SourceMissing", message, generation)
            )
            return Result()
        targets = [namespace for namespace in mirror.spec.targets if namespace != mirror.namespace]
        self._delete(copy for copy in copies if copy.namespace not in targets or copy.name != source.name)
        copied = [namespace for namespace in targets if self._ensure_copy(mirror, source, namespace)]
        missing = [namespace for namespace in targets if namespace not in copied]
        if missing:
            message = f"no such namespace: {', '.join(missing)}"
            self._update_status(
                mirror, len(copied), new_condition("Ready", False, "NamespaceMissing", message, generation)
            )
            return Result(requeue_after=30)  # Namespaces are not watched, so poll for them.
        message = f"{len(copied)} copies are up to date"
        self._update_status(mirror, len(copied), new_condition("Ready", True, "Copied", message, generation))
        return Result()

    def _ensure_copy(self, mirror: Mirror, source: ConfigMap, namespace: str) -> bool:
        """Create or update one copy. Return False if the namespace does not exist."""
        existing = self._config_maps.get(source.name, namespace)
        if (
            existing is not None
            and existing.data == source.data
            and owning_mirror_keys(existing) == [mirror_key(mirror)]
        ):
            return True
        body: JsonObject = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {
                "name": source.name,
                "namespace": namespace,
                "labels": {MIRROR_LABEL: "copy"},
                "annotations": {MIRROR_LABEL: mirror_key(mirror)},
            },
            "data": source.data,
        }
        try:
            self._client.patch(ConfigMap, source.name, namespace, ApplyPatch(body))
        except NotFoundError:
            return False
        self._recorder.event(mirror, "Normal", "Copied", f"Copied {source.name} to namespace {namespace}")
        return True

    def _delete(self, copies: Iterable[ConfigMap]) -> None:
        for copy in copies:
            with contextlib.suppress(NotFoundError):
                self._client.delete(ConfigMap, copy.name, copy.namespace, uid=copy.uid)

    def _set_finalizers(self, mirror: Mirror, finalizers: list[str]) -> Mirror:
        # With the resourceVersion, a concurrent change causes a conflict and the reconcile is retried.
        metadata = {"finalizers": finalizers, "resourceVersion": mirror.metadata.resource_version}
        return self._client.patch(Mirror, mirror.name, mirror.namespace, MergePatch({"metadata": metadata}))

    def _update_status(self, mirror: Mirror, copies: int, ready: Condition) -> None:
        conditions = merge_conditions(mirror.status.conditions, [ready], self._clock.now())
        status = {"copies": copies, "conditions": [entry.to_json() for entry in conditions]}
        self._client.patch_status(mirror, status)  # No request is sent if the status is unchanged.


def mirror_key(mirror: Mirror) -> str:
    """Return the `namespace/name` key that a copy uses to refer to its Mirror."""
    return f"{mirror.namespace}/{mirror.name}"


def owning_mirror_keys(config_map: ConfigMap) -> list[str]:
    """Index function: return the key of the Mirror that owns a copy, or nothing for other ConfigMaps."""
    value = config_map.metadata.annotations.get(MIRROR_LABEL)
    return [value] if value and MIRROR_LABEL in config_map.metadata.labels else []


def source_keys(mirror: Mirror) -> list[str]:
    """Index function: return the key of a Mirror's source ConfigMap."""
    return [f"{mirror.namespace}/{mirror.spec.source}"]


def build(options: ManagerOptions) -> Manager:
    """Create the manager and register the controller and its watches."""
    manager = Manager(options)
    reconciler = MirrorReconciler(manager)
    mirrors = manager.cache.lister(Mirror)

    def requests_for_config_map(config_map: ConfigMap) -> Iterable[Request]:
        """Map a copy to its Mirror, and a source to all Mirrors that copy it."""
        for owner in owning_mirror_keys(config_map):
            yield Request(*owner.split("/", 1))
        for mirror in mirrors.by_index(SOURCE_INDEX, f"{config_map.namespace}/{config_map.name}"):
            yield Request(mirror.namespace, mirror.name)

    builder = ControllerBuilder(manager, "mirror").for_(Mirror).watches(ConfigMap, requests_for_config_map)
    builder.with_options(workers=2).complete(reconciler)
    return manager


if __name__ == "__main__":
    run_process(
        build(
            ManagerOptions(
                config=load_config(),
                name="mirror",
                leader_election=LeaderElectionOptions(name="mirror", namespace="default"),
                health_address=":8081",
                metrics_address=":8080",
            )
        )
    )
