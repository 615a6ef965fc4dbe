"""Which machine Cluster Autoscaler gets for a pending pod, with the flags of its installation."""

from pathlib import Path

import pytest
import yaml
from virtual.autoscaler import VirtualAutoscaler

from homelab_api.core import Pod
from homelab_api.core.apps import Deployment
from homelab_api.meta import parse_duration
from homelab_autoscaler.provider.autoscaler_status import parse_flags
from homelab_simulation.autoscaler.options import AutoscalerDurations, AutoscalerOptions, Generation

pytestmark = [pytest.mark.faults, pytest.mark.slow]

MANIFEST = Path(__file__).parents[3] / "config/components/cluster-autoscaler/deployment.yaml"
TEMPLATE = {"capacity": {"cpu": "4", "memory": "8Gi"}}


@pytest.fixture
def autoscaler(cluster):
    cluster.apply_group(template=TEMPLATE)
    (body,) = (body for body in yaml.safe_load_all(MANIFEST.read_text()) if body["kind"] == "Deployment")
    installed = {
        flag.replace("-", "_"): parse_duration(values[-1]).total_seconds()
        for flag, values in parse_flags(Deployment.from_json(body)).items()
        if flag.endswith("-time")
    }
    times = AutoscalerDurations(scale_down_unneeded_time=90, scale_down_delay_after_add=0, **installed)
    return VirtualAutoscaler(cluster, AutoscalerOptions(Generation.V1_34, times))


def create_pod(cluster, name="work", **spec):
    """Create a pending pod, and return a function that returns its node."""
    container = {"name": "c", "image": "app", "resources": {"requests": {"cpu": "1"}}}
    cluster.client.create_json(Pod, {"metadata": {"name": name}, "spec": {"containers": [container], **spec}}, "lab")
    return lambda: cluster.get(Pod, name).spec.node_name


def test_label_that_is_added_after_a_scale_to_zero_starts_a_machine(cluster, autoscaler):
    cluster.add_machine(boot_seconds=5)
    cluster.claim_and_wait_until_ready()
    autoscaler.until("the machine is off", lambda: cluster.node() is None)

    cluster.apply_group(nodeLabels={"tier": "gold"})

    autoscaler.until("the pod is scheduled", create_pod(cluster, nodeSelector={"tier": "gold"}), within=300)


@pytest.mark.parametrize("group", ["pool", "spare"])
def test_failed_boot_is_followed_by_a_healthy_machine(cluster, autoscaler, group):
    for name in ("pool", group):
        cluster.apply_group(name, template=TEMPLATE, nodeLabels={"tier": "gold"})
    cluster.add_machine("broken")
    cluster.set_power_script("on", "broken", code=1, commands_sent=0)
    cluster.add_machine("healthy", group=group, boot_seconds=5, slot={"pricing": {"hourlyRate": "1", "podRate": "0"}})
    node_of_pod = create_pod(cluster, nodeSelector={"tier": "gold"})
    autoscaler.until("a machine is requested", cluster.claims)
    cluster.until("the broken machine is free again", lambda: not cluster.target_size() and is_all_free(cluster))
    cluster.restart()

    autoscaler.until("the pod is scheduled", node_of_pod)

    assert [entry.subject for entry in autoscaler.journal("ScaledUp")] == ["pool", group]
    assert not autoscaler.journal("ScaleUpFailed")


def is_all_free(cluster):
    return not cluster.provider()[0].view("pool").unavailable
