"""Strategies and conversion for HorizontalPodAutoscalers, which are stored as autoscaling/v2.

The sandbox only stores these objects. It has no controller that scales anything.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import orjson

from kube_sandbox.apimachinery.status import Cause, invalid_value, required
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_POLICY_PERIOD_SECONDS = 15
_METRICS_ANNOTATION = "autoscaling.alpha.kubernetes.io/metrics"
_BEHAVIOR_ANNOTATION = "autoscaling.alpha.kubernetes.io/behavior"


def _default_v2(body: JsonObject) -> None:
    spec = body["spec"]
    spec.setdefault("minReplicas", 1)
    if not spec.get("metrics"):
        target = {"type": "Utilization", "averageUtilization": 80}
        spec["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    behavior = spec.get("behavior")
    if behavior is not None:
        percent_policy = {"type": "Percent", "value": 100, "periodSeconds": _POLICY_PERIOD_SECONDS}
        up = behavior.setdefault("scaleUp", {})
        up.setdefault("stabilizationWindowSeconds", 0)
        up.setdefault(
            "policies", [{"type": "Pods", "value": 4, "periodSeconds": _POLICY_PERIOD_SECONDS}, percent_policy]
        )
        down = behavior.setdefault("scaleDown", {})
        down.setdefault("policies", [dict(percent_policy)])
        for rules in (up, down):
            rules.setdefault("selectPolicy", "Max")


def _validate(body: JsonObject) -> list[Cause]:
    spec = body["spec"]
    max_replicas, min_replicas = spec["maxReplicas"], spec["minReplicas"]
    problems = []
    if min_replicas < 1:
        problems.append(invalid_value("spec.minReplicas", min_replicas, "must be greater than or equal to 1"))
    if max_replicas < 1:
        problems.append(required("spec.maxReplicas", "must be set and greater than 0"))
    elif max_replicas < min_replicas:
        problems.append(
            invalid_value("spec.maxReplicas", max_replicas, "must be greater than or equal to `minReplicas`")
        )
    return problems


def v1_to_v2(body: JsonObject) -> JsonObject:
    """Convert an autoscaling/v1 HPA to v2. v1 keeps its behavior and non-CPU metrics in annotations."""
    spec, status = dict(body["spec"]), dict(body.get("status") or {})
    metadata = {**body["metadata"], "annotations": dict(body["metadata"].get("annotations") or {})}
    metrics = orjson.loads(metadata["annotations"].pop(_METRICS_ANNOTATION, "[]"))
    target_cpu = spec.pop("targetCPUUtilizationPercentage", None)
    if target_cpu is not None:
        metrics.append(_cpu_metric("target", {"type": "Utilization", "averageUtilization": target_cpu}))
    if metrics:
        spec["metrics"] = metrics
    if behavior := metadata["annotations"].pop(_BEHAVIOR_ANNOTATION, None):
        spec["behavior"] = orjson.loads(behavior)
    current_cpu = status.pop("currentCPUUtilizationPercentage", None)
    status["currentMetrics"] = (
        None
        if current_cpu is None
        else [_cpu_metric("current", {"averageUtilization": current_cpu, "averageValue": "0"})]
    )
    if not status.get("currentReplicas"):
        status.pop("currentReplicas", None)
    if not metadata["annotations"]:
        del metadata["annotations"]
    return {**body, "apiVersion": "autoscaling/v2", "metadata": metadata, "spec": spec, "status": status}


def v2_to_v1(body: JsonObject) -> JsonObject:
    """Convert an autoscaling/v2 HPA to v1."""
    spec, status = dict(body["spec"]), dict(body.get("status") or {})
    annotations = dict(body["metadata"].get("annotations") or {})
    other_metrics = []
    for metric in spec.pop("metrics", None) or []:
        target = (metric.get("resource") or {}).get("target") or {}
        if (metric.get("resource") or {}).get("name") == "cpu" and "averageUtilization" in target:
            spec["targetCPUUtilizationPercentage"] = target["averageUtilization"]
        else:
            other_metrics.append(metric)
    if other_metrics:
        annotations[_METRICS_ANNOTATION] = orjson.dumps(other_metrics).decode()
    if behavior := spec.pop("behavior", None):
        annotations[_BEHAVIOR_ANNOTATION] = orjson.dumps(behavior).decode()
    for metric in status.pop("currentMetrics", None) or []:
        if (metric.get("resource") or {}).get("name") == "cpu":
            status["currentCPUUtilizationPercentage"] = metric["resource"]["current"].get("averageUtilization", 0)
    status.pop("conditions", None)
    status.setdefault("currentReplicas", 0)
    metadata = {**body["metadata"], **({"annotations": annotations} if annotations else {})}
    return {**body, "apiVersion": "autoscaling/v1", "metadata": metadata, "spec": spec, "status": status}


def _cpu_metric(field: str, value: JsonObject) -> JsonObject:
    return {"type": "Resource", "resource": {"name": "cpu", field: value}}


def _default_v1(body: JsonObject) -> None:
    body["spec"].setdefault("minReplicas", 1)


HPA_V1 = Strategy(default=_default_v1, validate=_validate)
HPA_V2 = Strategy(default=_default_v2, validate=_validate)
