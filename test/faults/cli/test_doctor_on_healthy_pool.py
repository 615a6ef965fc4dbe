"""`doctor` reports no problem at any point in the life of a healthy machine. Runs on virtual time."""

from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
import yaml
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec

from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import Call, Group
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.finding import CheckOutcome, DoctorCheck
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.install.roles import AUTOSCALER
from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
from homelab_autoscaler.slot.freeze import Freeze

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


def stays_healthy_until(cluster, phase):
    def reached():
        cluster.run(1)
        assert problems(cluster) == []
        return cluster.slot().status.phase == phase

    cluster.until(phase, reached, within=600, step=2)


@pytest.mark.exhaustive
def test_doctor_passes_throughout_a_power_cycle(cluster):
    cluster.add_machine(boot_seconds=10, slot=redfish_slot_spec("m"))
    stays_healthy_until(cluster, "off")
    claim = cluster.create_claim(call=Call.MANUAL)
    stays_healthy_until(cluster, "booting")
    stays_healthy_until(cluster, "ready")
    cluster.create_pod("web")
    cluster.delete_claim(claim)
    stays_healthy_until(cluster, "draining")
    stays_healthy_until(cluster, "off")
    assert cluster.power() == "off"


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


def test_doctor_passes_while_a_claim_waits_for_a_freeze_to_end(cluster):
    cluster.add_machine(boot_seconds=10)
    now = cluster.time.now().replace(microsecond=0)
    freeze = Freeze(now + timedelta(hours=1), now, "maintenance")
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: freeze.serialize()})
    cluster.create_claim(call=Call.MANUAL)
    stays_healthy_until(cluster, "pending")
    assert cluster.condition(cluster.slot(), "Waiting").status == "True"


@pytest.mark.exhaustive
def test_doctor_reports_a_failed_boot_until_the_machine_has_booted(cluster):
    cluster.add_machine(boot_seconds=10)
    cluster.set_power_script("on", "m", code=1, commands_sent=0)
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed" and not cluster.refetch(claim).committed, step=10)
    assert any("m: JobFailed" in problem for problem in problems(cluster))
    cluster.set_power_script("on", "m")
    cluster.claim_and_wait_until_ready()
    cluster.run(1)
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
