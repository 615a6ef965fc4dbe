"""A startup Job that is lost or killed does not power cycle its machine. See docs/design/claims.md."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import job_commands

from homelab_api.core import Job, Pod
from homelab_api.v2alpha1 import Call
from kube_sandbox.kubelet.runtime import ContainerExit

pytestmark = pytest.mark.faults


def job_pod(cluster):
    return next(pod for pod in cluster.pods() if pod.spec.node_name == "host")


def exit_with(code, **fields):
    return lambda c: c.call_in_loop(lambda: c.scripts.latest.end(ContainerExit(code, c.clock.now(), **fields)))


def wake_for_pod(cluster):
    cluster.apply_group(wakeOnDemand={"pods": "All"}, template={"capacity": CAPACITY})
    create_pending_pod(cluster.client, "waiting")


SOURCES = {
    "pod": wake_for_pod,
    "schedule": lambda c: c.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "12:00"}]}),
    "user": lambda c: c.create_claim(call=Call.MANUAL),
    "user with expiry": lambda c: c.create_claim(call=Call.MANUAL, expires_at=c.clock.now() + timedelta(hours=1)),
    "autoscaler": lambda c: c.create_claim(),
}
LOSSES = {
    "SIGKILL": exit_with(137),
    "SIGTERM": exit_with(143),
    "node restarted": exit_with(255, reason="Unknown"),
    "node down": lambda c: c.call_in_loop(c.host_kubelet_task.cancel),
    "pod deleted": lambda c: c.client.delete(Pod, job_pod(c).name, NAMESPACE),
    "evicted": lambda c: c.client.patch_status(job_pod(c), {"phase": "Failed", "reason": "Evicted"}),
    "Job deleted": lambda c: c.client.delete(Job, c.jobs()[0].name, NAMESPACE, propagation="Background"),
}


def start_boot(cluster, source="autoscaler", **machine):
    cluster.add_machine(**{"boot_seconds": 30} | machine)
    cluster.set_power_script("on", "m", seconds=3600)
    SOURCES[source](cluster)
    cluster.until("the command was sent", lambda: job_commands(cluster))
    cluster.run(2)
    return cluster.claims()[0]


def assert_stays_on(cluster, claim):
    cluster.until("the node is registered", cluster.node, step=5)
    cluster.create_pod("app")
    cluster.until("the startup has ended", lambda: cluster.phase(claim) != "booting", step=10)
    cluster.run(60)
    assert (cluster.phase(claim), job_commands(cluster)) == ("ready", ["on"])
    assert cluster.get(Pod, "app").status.phase == "Running"
    assert cluster.condition(cluster.slot(), "Ready")


@pytest.mark.matrix
@pytest.mark.parametrize("source", SOURCES)
def test_machine_of_each_source_stays_on_when_its_job_is_killed(cluster, source):
    claim = start_boot(cluster, source)
    LOSSES["SIGKILL"](cluster)
    assert_stays_on(cluster, claim)


@pytest.mark.exhaustive
@pytest.mark.parametrize("outage", [0, 60, 900])
@pytest.mark.parametrize("loss", LOSSES)
def test_machine_stays_on_whether_the_loss_is_noticed_before_or_after_its_boot(cluster, loss, outage):
    claim = start_boot(cluster, "pod")
    cluster.kill_operator()
    LOSSES[loss](cluster)
    cluster.run(outage)
    cluster.start()
    assert_stays_on(cluster, claim)


@pytest.mark.exhaustive
def test_machine_stays_on_when_its_driver_handles_sigterm(cluster):
    cluster.add_machine(slot=redfish_slot_spec("m"))
    claim = cluster.create_claim()
    cluster.until("the command was sent", lambda: job_commands(cluster), step=0.1)
    cluster.spawn(cluster.scripts.latest.stop(1))
    assert_stays_on(cluster, claim)
    assert cluster.jobs()[0].failed


@pytest.mark.exhaustive
def test_machine_stays_on_when_its_driver_never_reports_before_the_job_timeout(cluster):
    claim = start_boot(cluster, slot=redfish_slot_spec("m"))
    cluster.kill_operator()
    cluster.run(400)
    cluster.start()
    assert_stays_on(cluster, claim)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("code", "never_boots", "reason"),
    [
        (1, False, "StartupJobFailed"),
        (255, False, "StartupJobFailed"),
        (None, False, "StartupJobTimeout"),
        (137, True, "ReadinessGateTimeout"),
    ],
)
def test_claim_fails_if_its_script_fails_or_its_machine_does_not_boot(cluster, code, never_boots, reason):
    claim = start_boot(cluster, never_boots=never_boots)
    cluster.run(60)
    if code:
        exit_with(code)(cluster)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=420, step=10)
    cluster.run(30)
    assert (cluster.reason(claim), job_commands(cluster)) == (reason, ["on"] if never_boots else ["on", "off"])
