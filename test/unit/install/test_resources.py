"""Tests for the resource requests and limits in the shipped manifests."""

import pytest
import yaml
from installed.cluster import ROOT


@pytest.mark.parametrize("file", ["manager/deployment", "agent/daemon_set", "components/cluster-autoscaler/deployment"])
def test_pod_memory_limit_equals_request_and_cpu_has_no_limit(file):
    *_, workload = yaml.safe_load_all((ROOT / f"config/{file}.yaml").read_text())
    (container,) = workload["spec"]["template"]["spec"]["containers"]
    resources = container["resources"]
    assert resources["limits"] == {"memory": resources["requests"]["memory"]}
