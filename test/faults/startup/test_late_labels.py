"""Cluster Autoscaler and a Node that becomes Ready before the operator has labelled it."""

import pytest
from virtual.autoscaler import VirtualAutoscaler
from virtual.stalling import memory_controller_stalled

from homelab_api.core import Pod
from homelab_simulation.autoscaler.options import AutoscalerOptions, Generation

pytestmark = pytest.mark.faults

POOL_LABELS = {"tier": "gold"}


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("generation", "provider_id_prefix"),
    [(Generation.V1_33, ""), (Generation.V1_34_1, "k3s://"), (Generation.V1_36, "")],
)
def test_one_pending_pod_boots_one_machine_if_startup_job_outlasts_the_boot(cluster, generation, provider_id_prefix):
    cluster.apply_group(nodeLabels=POOL_LABELS, template={"capacity": {"cpu": "4", "memory": "8Gi"}})
    for name in "ab":
        cluster.add_machine(name, boot_seconds=5, provider_id=provider_id_prefix and provider_id_prefix + name)
        cluster.set_power_script("on", name, seconds=60)
    container = {"name": "c", "image": "app", "resources": {"requests": {"cpu": "1"}}}
    pod = {"metadata": {"name": "work"}, "spec": {"nodeSelector": POOL_LABELS, "containers": [container]}}
    cluster.client.create_json(Pod, pod, "lab")
    autoscaler = VirtualAutoscaler(cluster, AutoscalerOptions(generation=generation))

    with memory_controller_stalled(cluster):
        autoscaler.until("the pod is scheduled", lambda: cluster.get(Pod, "work").spec.node_name)

    assert sorted(cluster.commands(name) for name in "ab") == [[], ["on"]]
    assert [entry.text for entry in autoscaler.journal("ScaledUp")] == ["+1"]
