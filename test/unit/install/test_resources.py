"""What the shipped pods ask of their nodes."""

import pytest
import yaml
from installed.cluster import ROOT


@pytest.mark.requirement("FIELD-8")
@pytest.mark.parametrize("file", ["manager/deployment", "agent/daemon_set", "components/cluster-autoscaler/deployment"])
def test_a_pod_asks_for_all_the_memory_that_it_may_use_and_is_never_throttled(file):
    *_, workload = yaml.safe_load_all((ROOT / f"config/{file}.yaml").read_text())
    (container,) = workload["spec"]["template"]["spec"]["containers"]
    resources = container["resources"]
    assert resources["limits"] == {"memory": resources["requests"]["memory"]}
