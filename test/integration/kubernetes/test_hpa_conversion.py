"""Tests of HorizontalPodAutoscaler conversion between v1 and v2."""

import pytest

TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"}


@pytest.fixture
def autoscalers(namespace):
    return lambda version: f"/apis/autoscaling/{version}/namespaces/{namespace}/horizontalpodautoscalers"


def resource(name, **target):
    return {"type": "Resource", "resource": {"name": name, "target": target}}


def test_v1_cpu_target_appears_in_v2_metrics(api, autoscalers):
    spec = {"scaleTargetRef": TARGET, "maxReplicas": 3, "targetCPUUtilizationPercentage": 70}
    api.create(autoscalers("v1"), {"metadata": {"name": "a"}, "spec": spec})
    found = api.get(f"{autoscalers('v2')}/a")["spec"]
    assert found["metrics"] == [resource("cpu", type="Utilization", averageUtilization=70)]
    assert found["minReplicas"] == 1


def test_v2_fields_survive_v1_patch(api, autoscalers):
    metrics = [resource("memory", type="AverageValue", averageValue="1Mi")]
    behavior = {"scaleDown": {"stabilizationWindowSeconds": 1}}
    spec = {"scaleTargetRef": TARGET, "maxReplicas": 3, "metrics": metrics, "behavior": behavior}
    made = api.create(autoscalers("v2"), {"metadata": {"name": "b"}, "spec": spec})
    changed = api.patch(f"{autoscalers('v1')}/b", {"spec": {"maxReplicas": 9}})
    assert "targetCPUUtilizationPercentage" not in changed["spec"]
    assert api.get(f"{autoscalers('v2')}/b")["spec"] == {**made["spec"], "maxReplicas": 9}
