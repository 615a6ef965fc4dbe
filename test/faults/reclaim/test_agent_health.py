"""The operator restores the agent's ConfigMap and reports a machine that has no ready agent."""

import pytest
from capi.cluster import CapiCluster

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Pod
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.finding import CheckOutcome, DoctorCheck
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.monitoring.fleet import FleetCollector, FleetSnapshot
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS, CONFIG_KEY, config_map_name, render_config
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

CONFIG_MAP = (ConfigMap, config_map_name("node-m"), names.AGENT_NAMESPACE)


@pytest.fixture
def claim(cluster):
    """The ready claim of a machine that needs an agent. The agent's namespace exists, but it has no pod."""
    cluster.create_namespace(names.AGENT_NAMESPACE)
    cluster.add_machine(slot={"killIfCommands": ["steam"]}, boot_seconds=3.0)
    return cluster.claim_and_wait_until_ready()


def create_agent_pod(cluster, node="node-m"):
    metadata = {"name": "agent", "labels": AGENT_LABELS}
    spec = {"nodeName": node, "containers": [{"name": "agent", "image": "homelab-autoscaler"}]}
    cluster.client.create_json(Pod, {"metadata": metadata, "spec": spec}, names.AGENT_NAMESPACE)


def break_agent_image(cluster):
    waiting = {"name": "agent", "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    status = {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [waiting]}
    cluster.client.patch(Pod, "agent", names.AGENT_NAMESPACE, MergePatch({"status": status}), subresource="status")


def reported(cluster):
    return cluster.condition(cluster.slot(), "AgentNotReady")


def doctor_failures(cluster):
    findings = run_checks(read_doctor_state(cluster.client, cluster.clock, DoctorTarget(("lab",))))
    return {
        finding.check
        for finding in findings
        if finding.status is CheckOutcome.FAIL and "killIfCommands" in finding.message
    }


def nodes_in_metric(cluster):
    fleet = FleetSnapshot(nodes_without_agent=tuple(cluster.operator.nodes_without_agent))
    families = {family.name: family for family in FleetCollector(lambda: fleet).collect()}
    return [sample.labels["node"] for sample in families["homelab_autoscaler_node_agent_not_ready"].samples]


@pytest.mark.usefixtures("claim")
def test_config_map_is_restored(cluster):
    overwritten = {"data": {CONFIG_KEY: "match_commands = []"}}
    cluster.run(5)
    for patch in (None, overwritten, {"data": None}, {**overwritten, "immutable": True}):
        if patch is None:
            cluster.client.delete(*CONFIG_MAP)
        else:
            cluster.client.patch(*CONFIG_MAP, MergePatch(patch))
        cluster.run(31)
        assert cluster.get(*CONFIG_MAP).data == {CONFIG_KEY: render_config(["steam"])}


@pytest.mark.exhaustive
@pytest.mark.usefixtures("claim")
def test_missing_pod_is_reported_after_its_start_time_until_a_pod_is_ready(cluster):
    cluster.run(60)
    assert (reported(cluster), doctor_failures(cluster)) == (None, set())
    cluster.run(100)
    assert reported(cluster).reason == "AgentPodMissing"
    assert (doctor_failures(cluster), nodes_in_metric(cluster)) == ({DoctorCheck.CONDITIONS}, ["node-m"])
    cluster.restart()
    cluster.run(5)
    assert reported(cluster), "a restart does not hide the problem"
    create_agent_pod(cluster)
    cluster.run(31)
    assert (reported(cluster), doctor_failures(cluster), nodes_in_metric(cluster)) == (None, set(), [])


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("ending", ["power off", "reclaim"])
@pytest.mark.usefixtures("claim")
def test_image_pull_error_is_reported_while_the_machine_needs_an_agent(cluster, ending):
    create_agent_pod(cluster)
    cluster.run(5)
    break_agent_image(cluster)
    cluster.run(31)
    assert "ImagePullBackOff" in reported(cluster).message
    assert cluster.condition(cluster.slot(), "Ready")
    if ending == "reclaim":
        body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
        cluster.client.create_json(NodeReclaim, body, "lab")
    else:
        modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("cleared", lambda: reported(cluster) is None, within=300, step=5)
    assert nodes_in_metric(cluster) == []


@pytest.mark.exhaustive
def test_agent_that_is_not_installed_or_not_allowed_is_reported(cluster):
    cluster.add_machine(slot={"killIfCommands": ["steam"]}, boot_seconds=3.0)
    cluster.claim_and_wait_until_ready()
    assert reported(cluster).reason == "AgentNotInstalled"
    labels = {"node-role.kubernetes.io/control-plane": ""}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": labels}}))
    cluster.run(1)
    assert reported(cluster).reason == "NodeProtected"


def test_cluster_api_machine_without_ready_agent_is_reported():
    with CapiCluster() as cluster:
        cluster.start()
        cluster.start_machine()
        create_agent_pod(cluster, "web")
        cluster.run(5)
        break_agent_image(cluster)
        cluster.run(31)
        assert "AgentNotReady" in cluster.reasons("web")
        assert (doctor_failures(cluster), nodes_in_metric(cluster)) == ({DoctorCheck.RECLAIM_AGENT}, ["web"])
