"""Summaries of Pods and DaemonSets that are small enough to cache for a whole cluster.

Use them like any other kind, with an informer or a client. They cannot be written. An object that cannot be read
completely has `needs.problem` set, so it fits nowhere: it wakes no machine, and it keeps its own machine on.
"""

import hashlib
import sys
from datetime import datetime
from functools import lru_cache
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, Self, final, override

from homelab_api import names
from homelab_api.core.pod import pvc_names
from homelab_api.core.scheduling import DaemonSetManifest, PodManifest, SchedulingSpec, SchedulingStatus
from homelab_api.meta import KubeObject, ObjectMeta, OwnerReference, abbreviate
from homelab_api.partial import from_stored_json
from homelab_autoscaler.demand.pod_fit.local_data import is_host_data
from homelab_autoscaler.demand.pod_fit.needs import Needs, read_needs
from homelab_autoscaler.demand.pod_fit.shares import servers_of_volume
from homelab_autoscaler.runtime.client.decoding import trim_to_model
from homelab_autoscaler.slot.empty_dirs import find_data_volume, find_unmarked_volumes
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

_NAME_ANNOTATIONS: Final = (names.ANNOTATION_NEEDS_MACHINES, names.ANNOTATION_WAKE_POOL, names.ANNOTATION_WAKE_SLOT)
"""Users type the names of machines and pools into these, in any case and spacing."""
_USED_ANNOTATIONS: Final = (names.ANNOTATION_MIRROR_POD, names.ANNOTATION_SAFE_TO_EVICT, *_NAME_ANNOTATIONS)
_TEMPLATE_GENERATION: Final = "deprecated.daemonset.template.generation"
"""Unlike `metadata.generation`, the API server increases it only when the pod template changes."""
_MAX_TEXT_LENGTH: Final = 512
_MAX_REQUESTER_LENGTH: Final = 256
_END_PHASES: Final = frozenset({"Succeeded", "Failed"})
_NO_FIELDS: Final[set[str]] = set()
"""A shared `model_fields_set`. A separate one for each model would take 1 KiB of each summary."""


class PodState(NamedTuple):
    """The parts of a pod's state that wake on demand reads.

    Attributes:
        node_name: The node that the pod is bound to, or "".
        phase: `status.phase`.
        priority: `spec.priority`.
        is_ready: Whether the Ready condition is true.
        is_gated: Whether the pod has scheduling gates.
        nominated_node: The node on which the scheduler is preempting other pods for this one, or "".
        unschedulable_since: When the scheduler marked the pod Unschedulable. None if it is not marked.
        scheduler_message: The shortened message of that condition.
        host_path: The name of a `hostPath` volume that may hold data or devices and is not marked as safe, or "".
        empty_dir: The name of an `emptyDir` volume that may hold data and is not marked as safe, or "".
        runs_to_completion: Whether its `restartPolicy` is not `Always`.
        ended_at: When the last container of a finished pod ended, if that is known.
        pvc_names: The pod's PersistentVolumeClaims, including those of ephemeral volumes.
        servers: The hosts of its inline network volumes.
        resource_claims: The name of each ResourceClaim and of its template. Either may be "".
        requests_devices: Whether it has a ResourceClaim or requests an extended resource.
        template: A digest that is the same for the replicas of a workload and for the runs of a CronJob.
        scheduled_at: When the pod was bound to its node, or None.
        has_restarted: Whether a container has been restarted.
        has_failed_run: Whether a container has run and exited with an error.
        has_kubelet_status: Whether a kubelet has reported on the pod.
        awaits_kubelet: Whether the scheduler has bound the pod, and no kubelet has reported on it yet.
    """

    node_name: str = ""
    phase: str = ""
    priority: int = 0
    is_ready: bool = False
    is_gated: bool = False
    nominated_node: str = ""
    unschedulable_since: datetime | None = None
    scheduler_message: str = ""
    host_path: str = ""
    empty_dir: str = ""
    runs_to_completion: bool = False
    ended_at: datetime | None = None
    pvc_names: tuple[str, ...] = ()
    servers: tuple[str, ...] = ()
    resource_claims: tuple[tuple[str, str], ...] = ()
    requests_devices: bool = False
    template: str = ""
    scheduled_at: datetime | None = None
    has_restarted: bool = False
    has_failed_run: bool = False
    has_kubelet_status: bool = False
    awaits_kubelet: bool = False


class DaemonSetState(NamedTuple):
    """The parts of a DaemonSet that describe its rollout.

    Attributes:
        template_generation: Changes with the pod template, also in a rollback.
        node_name: The `nodeName` of the pod template, or "".
        is_rolling: Whether its update strategy is `RollingUpdate`.
        has_old_pods: Whether a node still has a pod of an earlier template.
        is_available: Whether each node that should run a pod has an available one of the current template.
    """

    template_generation: str = ""
    node_name: str = ""
    is_rolling: bool = True
    has_old_pods: bool = False
    is_available: bool = False


class Summary(KubeObject):
    """A small, read-only form of an object of the kind `manifest`."""

    read_limit: ClassVar[int] = 64 * 1024
    expendable_fields: ClassVar[tuple[str, ...]] = ("metadata.annotations", "metadata.ownerReferences")
    manifest: ClassVar[type[KubeObject]]

    @classmethod
    @override
    def manifest_model(cls) -> type[KubeObject]:
        """Return the model of the JSON that `from_json` reads."""
        return cls.manifest


class _WithNeeds(Summary):
    needs: Needs = Needs()


@final
class PodSummary(_WithNeeds):
    """A Pod. Its metadata has all labels, but only the controlling owner and the annotations that the operator uses."""

    manifest = PodManifest
    resource = manifest.resource

    state: PodState = PodState()

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Summarize a Pod manifest."""
        pod = from_stored_json(PodManifest, body)
        needs = _needs_of(pod, pod.spec, pod.status)
        return cls.model_construct(metadata=used_metadata(pod.metadata), needs=needs, state=_state_of(pod, needs))

    @property
    def key(self) -> str:
        """`namespace/name`."""
        return f"{self.namespace}/{self.name}"

    @property
    def requester(self) -> str:
        """The pod as a claim's `spec.requestedBy`, which is too short for the longest pod names."""
        return abbreviate(f"pod {self.key}", _MAX_REQUESTER_LENGTH)

    @property
    def ended(self) -> bool:
        """Whether the pod is in a terminal phase, Succeeded or Failed."""
        return self.state.phase in _END_PHASES

    @property
    def occupied_node(self) -> str:
        """The node on which the pod takes up room, or "". A nominated pod counts as running on its node."""
        return "" if self.ended else self.state.node_name or self.state.nominated_node

    @property
    def controller_kind(self) -> str:
        """The kind of the controlling owner, such as "ReplicaSet", or "" if there is none."""
        owner = self.metadata.controller_owner()
        return owner.kind if owner else ""

    @property
    def is_task(self) -> bool:
        """Whether the pod runs to completion, so that an eviction would interrupt its work."""
        return self.state.runs_to_completion or self.controller_kind == "Job"


@final
class DaemonSetSummary(_WithNeeds):
    """A DaemonSet. `needs` describes each of its pods."""

    manifest = DaemonSetManifest
    resource = manifest.resource

    state: DaemonSetState = DaemonSetState()

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Summarize a DaemonSet manifest."""
        daemon_set = from_stored_json(DaemonSetManifest, body)
        needs = _needs_of(daemon_set, daemon_set.spec.template.spec, SchedulingStatus())
        metadata, state = used_metadata(daemon_set.metadata), _rollout_state_of(daemon_set)
        return cls.model_construct(metadata=metadata, needs=needs, state=state)


def trim_pod(pod: JsonObject) -> JsonObject:
    """The informer transform for `PodSummary`. It keeps a list of all pods small until the list is complete."""
    trimmed = trim_to_model(PodSummary, pod)
    metadata = trimmed.get("metadata")
    if isinstance(metadata, dict) and isinstance(annotations := metadata.get("annotations"), dict):
        keys = (*_USED_ANNOTATIONS, names.ANNOTATION_SAFE_LOCAL_VOLUMES)
        metadata["annotations"] = {key: annotations[key] for key in keys if key in annotations}
    return trimmed


def _needs_of(obj: KubeObject, spec: SchedulingSpec, status: SchedulingStatus) -> Needs:
    if obj.metadata.unreadable_field is not None:
        return Needs(problem=f"the operator cannot read {obj.metadata.unreadable_field[0]}: it is too large or invalid")
    try:
        return _shared(read_needs(obj.metadata, spec, status))
    except ValueError as error:
        return Needs(problem=f"the operator cannot read the pod's resources: {error}")


@lru_cache(maxsize=256)
def _shared(needs: Needs) -> Needs:
    """Return an equal value that was seen before, so that replicas share one copy."""
    return needs


def used_metadata(metadata: ObjectMeta) -> ObjectMeta:
    """Return the part of the metadata that a summary keeps."""
    owner, annotations = metadata.controller_owner(), metadata.annotations
    kept = {key: annotations[key][:_MAX_TEXT_LENGTH] for key in _USED_ANNOTATIONS if key in annotations}
    used: dict[str, Any] = {
        "annotations": {key: fold(text) if key in _NAME_ANNOTATIONS else text for key, text in kept.items()},
        "owner_references": [OwnerReference.model_construct(_NO_FIELDS, **vars(owner))] if owner else [],
        "finalizers": [],
        "unreadable_field": None,  # `needs.problem` has it. The operator must not record events for every pod.
    }
    return ObjectMeta.model_construct(_NO_FIELDS, **(vars(metadata) | used))


def _state_of(pod: PodManifest, needs: Needs) -> PodState:
    spec, conditions = pod.spec, {entry.type: entry for entry in pod.status.conditions}
    scheduled, ready = conditions.get("PodScheduled"), conditions.get("Ready")
    since, message = None, ""
    if scheduled and (scheduled.status, scheduled.reason) == ("False", "Unschedulable") and not spec.node_name:
        since, message = scheduled.last_transition_time or pod.metadata.creation_timestamp, scheduled.message
    statuses = (*pod.status.container_statuses, *pod.status.init_container_statuses)
    end_times = filter(None, (entry.state.terminated.finished_at for entry in statuses))
    return PodState(
        node_name=spec.node_name,
        phase=pod.status.phase,
        priority=spec.priority,
        is_ready=ready is not None and ready.status == "True",
        is_gated=bool(spec.scheduling_gates),
        nominated_node=pod.status.nominated_node_name,
        unschedulable_since=since,
        scheduler_message=abbreviate(message, _MAX_TEXT_LENGTH),
        host_path=next((v.name for v in find_unmarked_volumes(pod) if is_host_data(v)), ""),
        empty_dir=find_data_volume(pod),
        runs_to_completion=spec.restart_policy != "Always",
        ended_at=max(end_times, default=None) if pod.status.phase in _END_PHASES else None,
        pvc_names=tuple(pvc_names(pod.name, spec.volumes)),
        servers=tuple(dict.fromkeys(server for volume in spec.volumes for server in servers_of_volume(volume))),
        resource_claims=_resource_claims(pod),
        requests_devices=bool(spec.resource_claims) or any("/" in name for name, _ in needs.requests),
        template=_template_digest(spec),
        scheduled_at=(scheduled and scheduled.last_transition_time) or pod.metadata.creation_timestamp
        if spec.node_name
        else None,
        has_restarted=any(entry.restart_count for entry in statuses),
        has_failed_run=any(entry.state.terminated.is_failed_run for entry in statuses),
        has_kubelet_status="Initialized" in conditions or pod.status.phase == "Running",
        # A pod that was created with `nodeName` has no PodScheduled condition until a kubelet adds all conditions.
        awaits_kubelet=bool(spec.node_name) and scheduled is not None and "Initialized" not in conditions,
    )


def _rollout_state_of(daemon_set: DaemonSetManifest) -> DaemonSetState:
    metadata, spec, status = daemon_set.metadata, daemon_set.spec, daemon_set.status
    is_current = status.observed_generation >= (metadata.generation or 1)
    finished = min(status.updated_number_scheduled, status.number_available)
    return DaemonSetState(
        # The annotations of a very large DaemonSet are not read.
        template_generation=metadata.annotations.get(_TEMPLATE_GENERATION, f"spec {metadata.generation}"),
        node_name=spec.template.spec.node_name,
        is_rolling=spec.update_strategy.type == "RollingUpdate",
        has_old_pods=status.updated_number_scheduled < status.current_number_scheduled,
        is_available=is_current and finished >= status.desired_number_scheduled,
    )


def _resource_claims(pod: PodManifest) -> tuple[tuple[str, str], ...]:
    created = {entry.name: entry.resource_claim_name for entry in pod.status.resource_claim_statuses}
    return tuple(
        (entry.resource_claim_name or created.get(entry.name, ""), entry.resource_claim_template_name)
        for entry in pod.spec.resource_claims
    )


def _template_digest(spec: SchedulingSpec) -> str:
    # Kubernetes gives the volume of the ServiceAccount token a random name.
    # With `matchLabelKeys`, the selector of a spread constraint can contain the name of one Job.
    text = spec.model_dump_json(
        exclude={
            "node_name": True,
            "containers": {"__all__": {"volume_mounts"}},
            "init_containers": {"__all__": {"volume_mounts"}},
            "volumes": {"__all__": {"name", "nfs", "csi"}},
            "topology_spread_constraints": {"__all__": {"label_selector"}},
        }
    )
    return sys.intern(hashlib.sha256(text.encode()).hexdigest()[:12])
