"""The DaemonSet controller. See https://kubernetes.io/docs/concepts/workloads/controllers/daemonset/."""

import copy
import math
from typing import TYPE_CHECKING, Final, override

from kube_sandbox.apimachinery import objects, resources, taints
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.controllers.replicas import controlled_by, create_pod, template_hash, write_status
from kube_sandbox.framework.controller import Controller
from kube_sandbox.scheduling.fit import matches_node_affinity

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

_HASH_LABEL: Final = "controller-revision-hash"
_GENERATION_LABEL: Final = "pod-template-generation"
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_DEFAULT_TOLERATIONS: Final = {
    taints.NOT_READY: "NoExecute",
    taints.UNREACHABLE: "NoExecute",
    taints.UNSCHEDULABLE: "NoSchedule",
    **{taints.CONDITION_TAINTS[f"{name}Pressure"]: "NoSchedule" for name in ("Disk", "Memory", "PID")},
}
_HOST_NETWORK_TOLERATIONS: Final = {taints.CONDITION_TAINTS["NetworkUnavailable"]: "NoSchedule"}


class DaemonSetController(Controller[ObjectKey]):
    """Keeps one pod of each DaemonSet on every eligible node, and replaces the pods of old templates.

    Not simulated: maxSurge, minReadySeconds, ControllerRevisions, adoption of pods and the backoff for failed pods.
    """

    component = "daemonset-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._daemon_sets = self.informer(resources.DAEMON_SETS)
        self._nodes = self.informer(resources.NODES)
        self._pods = self.informer(resources.PODS)
        self._daemon_sets.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)
        self._nodes.on_change(self._node_changed)
        self._pods.on_change(lambda old, new: self._pod_changed(new or old or {}))

    def _node_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        if not old or not new or objects.spec(old) != objects.spec(new) or objects.labels(old) != objects.labels(new):
            for daemon_set in self._daemon_sets.items():
                self.queue.add(objects.key(daemon_set))

    def _pod_changed(self, pod: JsonObject) -> None:
        owner = objects.controller_of(pod)
        if owner is not None and owner.get("kind") == "DaemonSet":
            self.queue.add((objects.namespace(pod), str(owner["name"])))

    @override
    async def sync(self, key: ObjectKey) -> None:
        """Create the missing pods, delete the unwanted and the outdated ones, and update the status."""
        daemon_set = self._daemon_sets.get(key)
        if daemon_set is None or objects.is_deleting(daemon_set):
            return
        template = _pod_template(daemon_set)
        nodes = {objects.name(node): node for node in self._nodes.items()}
        targets = {name for name, node in nodes.items() if _admits(node, template, {"NoSchedule", "NoExecute"})}
        pods: dict[str, list[JsonObject]] = {name: [] for name in sorted(targets)}
        for pod in controlled_by(self._pods.items(), daemon_set):
            pods.setdefault(_node_name(pod), []).append(pod)
        # A terminating pod delays its replacement, even on a node that is off and so never removes it.
        missing = [name for name, on_node in pods.items() if not on_node]
        if missing and not await self.refresh_and_check_unchanged(self._daemon_sets, daemon_set):
            return
        for name in missing:
            self._pods.observe(await create_pod(self, daemon_set, _pinned(template, name)))
        unwanted = [pod for name, on_node in pods.items() for pod in _unwanted(on_node, nodes.get(name), template)]
        for pod in unwanted or _replaceable(daemon_set, pods, len(targets)):
            options = {"preconditions": {"uid": objects.uid(pod)}}
            self._pods.observe(await self.client.delete(resources.path(resources.PODS, *objects.key(pod)), options))
            await self.events.record(daemon_set, "Normal", "SuccessfulDelete", f"Deleted pod: {objects.name(pod)}")
        await write_status(self.client, resources.DAEMON_SETS, daemon_set, _status(daemon_set, pods, targets))


def _pod_template(daemon_set: JsonObject) -> JsonObject:
    """Return the template with the labels and tolerations that every DaemonSet pod gets."""
    template: JsonObject = copy.deepcopy(daemon_set["spec"]["template"])
    generation = objects.annotations(daemon_set)[objects.TEMPLATE_GENERATION]
    labels = {**objects.labels(template), _HASH_LABEL: template_hash(template), _GENERATION_LABEL: generation}
    effects = _DEFAULT_TOLERATIONS | (_HOST_NETWORK_TOLERATIONS if template["spec"].get("hostNetwork") else {})
    added = [{"key": key, "operator": "Exists", "effect": effect} for key, effect in effects.items()]
    template.setdefault("metadata", {})["labels"] = labels
    template["spec"]["tolerations"] = [*taints.tolerations_of(template), *added]
    return template


def _admits(node: JsonObject, template: JsonObject, effects: set[str]) -> bool:
    """Return whether the template selects the node and tolerates its taints with these effects."""
    blocking = taints.first_untolerated(taints.taints_of(node), taints.tolerations_of(template), effects)
    return blocking is None and matches_node_affinity(template, node)


def _pinned(template: JsonObject, node: str) -> JsonObject:
    """Return the template with a required node affinity that matches only this node."""
    pinned = copy.deepcopy(template)
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    pinned["spec"].setdefault("affinity", {}).setdefault("nodeAffinity", {})[_REQUIRED] = {"nodeSelectorTerms": [term]}
    return pinned


def _node_name(pod: JsonObject) -> str:
    if name := pod["spec"].get("nodeName"):
        return str(name)
    (term,) = pod["spec"]["affinity"]["nodeAffinity"][_REQUIRED]["nodeSelectorTerms"]
    return str(term["matchFields"][0]["values"][0])


def _unwanted(pods: list[JsonObject], node: JsonObject | None, template: JsonObject) -> list[JsonObject]:
    """Return the pods of one node that must be deleted regardless of their version."""
    live = [pod for pod in pods if not objects.is_deleting(pod)]
    if node is None:  # The pod garbage collector removes the pods that are bound.
        return [pod for pod in live if not pod["spec"].get("nodeName")]
    if not _admits(node, template, {"NoExecute"}):
        return live
    return [pod for pod in live if objects.is_finished_pod(pod)] or live[1:]


def _is_updated(pod: JsonObject, daemon_set: JsonObject) -> bool:
    """Return whether the pod has the current template. After a rollback, pods of an older generation have it too."""
    return objects.labels(pod).get(_HASH_LABEL) == template_hash(daemon_set["spec"]["template"])


def _replaceable(daemon_set: JsonObject, pods: dict[str, list[JsonObject]], desired: int) -> list[JsonObject]:
    """Return the outdated pods that a rolling update may delete now.

    Every node in `pods` without a ready pod counts towards maxUnavailable, even if the DaemonSet no longer targets it.
    """
    strategy = daemon_set["spec"]["updateStrategy"]
    if strategy["type"] != "RollingUpdate":
        return []
    limit = strategy["rollingUpdate"]["maxUnavailable"]
    limit = math.ceil(desired * int(limit.removesuffix("%")) / 100) if isinstance(limit, str) else limit
    live = [pod for on_node in pods.values() for pod in on_node if not objects.is_deleting(pod)]
    unavailable = len(pods) - sum(objects.condition_is(pod, "Ready") for pod in live)
    outdated = [pod for pod in live if not _is_updated(pod, daemon_set)]
    ready = [pod for pod in outdated if objects.condition_is(pod, "Ready")]
    return [pod for pod in outdated if pod not in ready] + ready[: max(max(limit, 1) - unavailable, 0)]


def _status(daemon_set: JsonObject, pods: dict[str, list[JsonObject]], targets: set[str]) -> JsonObject:
    scheduled = [pods[name][0] for name in targets if pods[name]]
    ready = sum(objects.condition_is(pod, "Ready") for pod in scheduled)
    return {
        "desiredNumberScheduled": len(targets),
        "currentNumberScheduled": len(scheduled),
        "updatedNumberScheduled": sum(_is_updated(pod, daemon_set) for pod in scheduled),
        "numberMisscheduled": len(pods) - len(targets),
        "numberReady": ready,
        "numberAvailable": ready,
        "numberUnavailable": len(targets) - ready,
        "observedGeneration": objects.metadata(daemon_set).get("generation"),
    }
