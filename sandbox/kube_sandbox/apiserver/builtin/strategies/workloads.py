"""Strategies for Deployments, ReplicaSets, DaemonSets, StatefulSets and ReplicationControllers.

As in kube-apiserver, a strategy is the kind-specific part of a write, such as defaulting and validation.
"""

from dataclasses import replace
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery import objects
from kube_sandbox.apimachinery.status import Cause, invalid_value, required
from kube_sandbox.apiserver.builtin.strategies.pods import default_pod_spec
from kube_sandbox.apiserver.builtin.strategies.storage import default_volume_claim
from kube_sandbox.apiserver.builtin.validation.common import validate_label_selector
from kube_sandbox.apiserver.builtin.validation.pod_spec import validate_pod_template
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from collections.abc import Callable

    from kube_sandbox.apimachinery.types import JsonObject


def _default_workload(body: JsonObject) -> None:
    spec = body.setdefault("spec", {})
    default_pod_spec(spec.setdefault("template", {}).setdefault("spec", {}))


def _selector_mismatch(labels: JsonObject) -> Cause:
    return invalid_value("spec.template.metadata.labels", labels or None, "`selector` does not match template `labels`")


def _validate_workload(body: JsonObject) -> list[Cause]:
    spec: JsonObject = body.get("spec") or {}
    template: JsonObject = spec.get("template") or {}
    labels = (template.get("metadata") or {}).get("labels") or {}
    selector = spec.get("selector")
    problems = validate_label_selector("spec.selector", selector)
    match_labels = (selector or {}).get("matchLabels") or {}
    if selector is None:
        problems.append(required("spec.selector"))
    elif not selector:
        problems.append(invalid_value("spec.selector", {}, f"empty selector is invalid for {body['kind'].lower()}"))
    elif problems:
        # kube-apiserver parses the selector again, reports a second error and skips the template.
        return [*problems, invalid_value("spec.selector", selector, "invalid label selector")]
    elif any(labels.get(key) != value for key, value in match_labels.items()):
        problems.append(_selector_mismatch(labels))
    if selector is None:  # A missing selector matches no labels, so it is also reported as a mismatch.
        problems.append(_selector_mismatch(labels))
    return problems + validate_pod_template(template, "spec.template")


def _default_replicated_workload(body: JsonObject) -> None:
    _default_workload(body)
    body["spec"].setdefault("replicas", 1)


def _default_deployment(body: JsonObject) -> None:
    _default_replicated_workload(body)
    spec = body["spec"]
    spec.setdefault("revisionHistoryLimit", 10)
    spec.setdefault("progressDeadlineSeconds", 600)
    strategy = spec.setdefault("strategy", {})
    if strategy.setdefault("type", "RollingUpdate") == "RollingUpdate":
        rolling = strategy.setdefault("rollingUpdate", {})
        rolling.setdefault("maxUnavailable", "25%")
        rolling.setdefault("maxSurge", "25%")


def _default_daemon_set(body: JsonObject) -> None:
    _default_workload(body)
    spec = body["spec"]
    spec.setdefault("revisionHistoryLimit", 10)
    strategy = spec.setdefault("updateStrategy", {})
    if strategy.setdefault("type", "RollingUpdate") == "RollingUpdate":
        rolling = strategy.setdefault("rollingUpdate", {})
        rolling.setdefault("maxUnavailable", 1)
        rolling.setdefault("maxSurge", 0)


def _count_template_changes(body: JsonObject, old: JsonObject | None = None) -> None:
    """Set a DaemonSet's template generation. A client can choose it only when it creates the DaemonSet."""
    text = objects.annotations(old or body).get(objects.TEMPLATE_GENERATION, "")
    generation = max(int(text), 1) if text.isdecimal() else 1
    if old is not None and body["spec"]["template"] != old["spec"]["template"]:
        generation += 1
    body["metadata"]["annotations"] = {**objects.annotations(body), objects.TEMPLATE_GENERATION: str(generation)}


def _default_stateful_set(body: JsonObject) -> None:
    _default_replicated_workload(body)
    spec = body["spec"]
    spec.setdefault("revisionHistoryLimit", 10)
    spec.setdefault("podManagementPolicy", "OrderedReady")
    retention = spec.setdefault("persistentVolumeClaimRetentionPolicy", {})
    retention.setdefault("whenDeleted", "Retain")
    retention.setdefault("whenScaled", "Retain")
    for claim in spec.get("volumeClaimTemplates") or []:
        claim.update({"apiVersion": "v1", "kind": "PersistentVolumeClaim"})
        default_volume_claim(claim)
    strategy = spec.setdefault("updateStrategy", {})
    if strategy.setdefault("type", "RollingUpdate") == "RollingUpdate":
        strategy.setdefault("rollingUpdate", {}).setdefault("partition", 0)


def _default_replication_controller(body: JsonObject) -> None:
    """Default the selector and the labels of a ReplicationController to the labels of its Pod template."""
    _default_replicated_workload(body)
    labels = (body["spec"]["template"].get("metadata") or {}).get("labels")
    if labels:
        body["spec"].setdefault("selector", dict(labels))
        body["metadata"].setdefault("labels", dict(labels))


def _validate_workload_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    new_selector, old_selector = body["spec"].get("selector"), old["spec"].get("selector")
    return [] if new_selector == old_selector else [invalid_value("spec.selector", new_selector, "field is immutable")]


def _workload_strategy(default: Callable[[JsonObject], None]) -> Strategy:
    return Strategy(
        tracks_generation=True, default=default, validate=_validate_workload, validate_update=_validate_workload_update
    )


DEPLOYMENT = _workload_strategy(_default_deployment)
REPLICA_SET = _workload_strategy(_default_replicated_workload)
DAEMON_SET = replace(
    _workload_strategy(_default_daemon_set),
    prepare_create=_count_template_changes,
    prepare_update=_count_template_changes,
)
STATEFUL_SET = _workload_strategy(_default_stateful_set)
REPLICATION_CONTROLLER = Strategy(
    tracks_generation=True, orphans_by_default=True, default=_default_replication_controller
)
