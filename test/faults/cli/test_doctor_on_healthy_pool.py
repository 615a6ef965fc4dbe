"""What `doctor` reports about Cluster Autoscaler in a healthy pool. Runs on virtual time."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml
from virtual.cluster import NAMESPACE

from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.finding import CheckOutcome, DoctorCheck
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.install.roles import AUTOSCALER
from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker

pytestmark = pytest.mark.faults

# The virtual cluster has no webhook, and its time differs from this computer's.
NOT_APPLICABLE = {DoctorCheck.WEBHOOK, DoctorCheck.CLOCKS}


@pytest.fixture(autouse=True)
def pool_with_capacity(cluster):
    cluster.apply_group(template={"capacity": {"cpu": "4", "memory": "8Gi"}})


def problems(cluster):
    findings = run_checks(read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,))))
    return [
        f"{finding.subject}: {finding.message}"
        for finding in findings
        if finding.status is CheckOutcome.FAIL and finding.check not in NOT_APPLICABLE
    ]


@pytest.mark.slow
def test_pool_with_wake_on_demand_reports_nothing_about_cluster_autoscaler(cluster):
    def condition_types():
        cluster.run(700)
        return {entry.type for entry in cluster.get(Group, "pool").status.conditions}

    about_autoscaler = {"AutoscalerConnected", "NoCapacity", "StartupTaintUnknown"}
    cluster.assembly = replace(
        cluster.assembly,
        autoscaler_calls=AutoscalerCallTracker(cluster.clock),
        startup_taint_warning=lambda _: "a flag is missing",
    )
    cluster.restart()
    cluster.apply_group(template=None)
    cluster.add_machine()
    assert about_autoscaler <= condition_types()

    cluster.apply_group(wakeOnDemand={"pods": "All"})
    assert not about_autoscaler & condition_types()
    findings = run_checks(read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,))))
    assert [finding.status for finding in findings if "Cluster Autoscaler" in finding.message] == [CheckOutcome.PASS]
    assert problems(cluster) == []


@pytest.mark.parametrize(
    ("replicas", "provider", "outcome"),
    [(1, "externalgrpc", CheckOutcome.PASS), (1, "aws", CheckOutcome.FAIL), (0, "aws", CheckOutcome.SKIP)],
)
@pytest.mark.matrix
def test_doctor_finds_the_cluster_autoscaler_of_the_chart(cluster, replicas, provider, outcome):
    labels = {"app": "autoscaler"}
    manifest = Path(__file__).parents[3] / "config/components/cluster-autoscaler/deployment.yaml"
    *_, bundled = yaml.safe_load_all(manifest.read_text())
    arguments = [*bundled["spec"]["template"]["spec"]["containers"][0]["args"], f"--cloud-provider={provider}"]
    container = {"name": "autoscaler", "image": "autoscaler", "args": arguments}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    cluster.create_namespace("elsewhere")
    cluster.client.create_json(Deployment, {"metadata": {"name": AUTOSCALER}, "spec": spec}, "elsewhere")
    findings = run_checks(read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,))))
    (finding,) = [entry for entry in findings if entry.check is DoctorCheck.AUTOSCALER]
    assert (finding.status, finding.subject) == (outcome, f"elsewhere/{AUTOSCALER}")
