"""What happens when a PodDisruptionBudget still blocks a pod at the drain timeout."""

from contextlib import nullcontext

import pytest
from typer.testing import CliRunner
from virtual.cluster import NAMESPACE
from virtual.queries import job_commands

from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import modes
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 3, "stop_seconds": 1}
READINESS_TAINT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}


@pytest.fixture
def set_off(cluster, monkeypatch):
    connection = Cluster(cluster.client, cluster.clock, flags=())
    monkeypatch.setattr(modes, "open_cluster", lambda *_: nullcontext(connection))

    def run(*flags):
        result = CliRunner().invoke(modes.off_app, ["m", *flags], catch_exceptions=False)
        assert result.exit_code == 0, result.output

    return run


def add_protected_pod(cluster):
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})


def start_claimed_machine(cluster, timeout="10s"):
    cluster.apply_group(drain={"timeout": timeout})
    cluster.add_machine(**FAST)
    claim = cluster.claim_and_wait_until_ready()
    add_protected_pod(cluster)
    return claim


def has_timed_out(cluster):
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    return blocked is not None and blocked.reason == "DrainTimedOut"


def assert_stays_on(cluster, seconds=60):
    cluster.until("the drain has timed out", lambda: has_timed_out(cluster), within=600)
    cluster.run(seconds)
    assert "off" not in job_commands(cluster)
    assert not cluster.get(Pod, "db").deleting
    assert has_timed_out(cluster)


def wait_for_power_off(cluster, within=30):
    cluster.until("off", lambda: "off" in job_commands(cluster), within=within)


def assert_pod_was_removed(cluster):
    pod = cluster.get(Pod, "db")
    assert pod is None or pod.deleting


def delete_claim(cluster):
    cluster.delete_claim(start_claimed_machine(cluster))


def close_window(cluster):
    cluster.add_machine(**FAST)
    window = {"windows": [{"from": "09:00", "to": "09:01"}]}
    cluster.apply_schedule(schedule=window, gracefulShutdownTimeout="5s", nodeDrainTimeout="10s")
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready")
    add_protected_pod(cluster)


def leave_unclaimed(cluster):
    cluster.apply_group(drain={"timeout": "10s"})
    cluster.add_machine(on=True, **FAST)
    cluster.until("registered", cluster.node)
    add_protected_pod(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("end", "seconds"),
    [
        (close_window, 1200),
        (leave_unclaimed, 3600),
    ],
)
def test_no_other_timer_ends_a_waiting_drain(cluster, end, seconds):
    end(cluster)
    assert_stays_on(cluster, seconds)
    cluster.restart()
    assert_stays_on(cluster)
    assert "PowerFlapping" not in cluster.reasons()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("end", "forced_by"),
    [
        (delete_claim, "set_off"),
        (leave_unclaimed, "set_off"),
        (close_window, "kill switch"),
        (delete_claim, "pool"),
    ],
)
def test_waiting_drain_can_be_forced(cluster, set_off, end, forced_by):
    end(cluster)
    assert_stays_on(cluster, 5)
    if forced_by == "set_off":
        set_off("--force")
    elif forced_by == "kill switch":
        cluster.apply_schedule(killSwitch=True)
    else:
        cluster.apply_group(drain={"onTimeout": "Force"})
    wait_for_power_off(cluster)
    assert_pod_was_removed(cluster)
    assert cluster.reasons("m").count("DrainForced") == 1


@pytest.mark.slow
def test_off_with_force_does_not_wait_for_the_timeout(cluster, set_off):
    start_claimed_machine(cluster, timeout="1h")
    set_off("--force")
    wait_for_power_off(cluster)
    assert_pod_was_removed(cluster)


@pytest.mark.slow
def test_failed_boot_is_forced(cluster):
    cluster.apply_group(drain={"timeout": "10s"})
    cluster.add_machine(taints=(READINESS_TAINT,), **FAST)
    claim = cluster.create_claim()
    cluster.until("registered", cluster.node)
    add_protected_pod(cluster)
    wait_for_power_off(cluster, within=600)
    assert cluster.reason(claim) == "ReadinessGateTimeout"
    assert_pod_was_removed(cluster)


@pytest.mark.slow
def test_failed_boot_of_machine_that_already_ran_pods_is_not_forced(cluster, set_off):
    """The kubelet is unreachable for a while, so the claim sends a power-on command to a running machine."""
    cluster.apply_group(drain={"timeout": "10s"}, nodeObjects="Keep")
    cluster.add_machine(on=True, taints=(READINESS_TAINT,), **FAST)
    cluster.until("registered", cluster.node)
    add_protected_pod(cluster)
    fault = stop_kubelet_requests(cluster)
    cluster.run(120)
    claim = cluster.create_claim()
    cluster.until("power-on", lambda: job_commands(cluster) == ["on"], within=60)
    cluster.plane.server.faults.remove(fault)
    # The pod gives the Node a whole boot window to become usable.
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=800, step=10)
    assert_stays_on(cluster)
    set_off("--force")
    wait_for_power_off(cluster)


def stop_kubelet_requests(cluster):
    return cluster.plane.server.faults.add(Fault(kind="error", code=500, user="system:node:node-m"))


@pytest.mark.exhaustive
def test_lost_heartbeat_lets_no_waiting_drain_pass_its_pdb(cluster):
    delete_claim(cluster)
    assert_stays_on(cluster, 5)
    stop_kubelet_requests(cluster)
    cluster.run(150)
    cluster.plane.server.faults.clear()
    assert_stays_on(cluster, 5)
    cluster.client.delete(Pod, "db", NAMESPACE)
    wait_for_power_off(cluster)


@pytest.mark.slow
def test_evicted_pod_that_never_terminates_is_awaited_only_for_its_grace_period(cluster):
    cluster.apply_group(drain={"timeout": "5s"})
    cluster.add_machine(**FAST)
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("stuck")
    cluster.run(2)
    cluster.plane.server.faults.add(Fault(kind="error", code=500, resource="/pods", user="system:node:node-m"))
    cluster.delete_claim(claim)
    wait_for_power_off(cluster, within=90)
    assert cluster.get(Pod, "stuck").metadata.deletion_timestamp < cluster.time.now()


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("node_state", ["deleted", "unreachable"])
def test_pods_of_a_lost_node_are_evicted_before_a_forced_power_off(cluster, set_off, node_state):
    cluster.add_machine(**FAST)
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    stop_kubelet_requests(cluster)
    if node_state == "deleted":
        cluster.client.delete(CoreNode, "node-m")
    else:
        cluster.run(120)
    set_off("--force")
    wait_for_power_off(cluster, within=60)
    assert cluster.get(Pod, "app").deleting


@pytest.mark.matrix
@pytest.mark.parametrize(("method", "target"), [("PATCH", "/api/v1/nodes"), ("GET", "spec.nodeName")])
def test_denied_cordon_or_pod_list_does_not_end_waiting_drain(cluster, method, target):
    claim = start_claimed_machine(cluster)
    denial = (403, b'{"kind":"Status","code":403,"reason":"Forbidden","message":"denied"}')
    cluster.intercept_requests(lambda verb, url: denial if verb == method and target in url else None)
    cluster.delete_claim(claim)
    assert_stays_on(cluster)
