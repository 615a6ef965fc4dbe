"""What a closed window means for a pod. Runs on virtual time, starting at 09:00 UTC."""

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_autoscaler.doctor.pool import check_schedules
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget

pytestmark = pytest.mark.faults

EVENING = {"windows": [{"from": "18:00", "to": "23:00"}]}
MOUNT = {"nodeName": "node-base", "volumes": [{"name": "data", "nfs": {"server": "m.lan", "path": "/data"}}]}


def add_machine(cluster, kind, **schedule):
    """Add a machine with a schedule, and return the spec of a pod that needs it."""
    cluster.apply_group(wakeOnDemand={"pods": "All", "idleTimeout": "1m"})
    if kind == "nas":
        cluster.add_machine("base", create_slot=False, on=True)
        cluster.add_standalone_machine(boot_seconds=3, stop_seconds=1)
    else:
        cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=3)
    cluster.apply_schedule(**{"schedule": EVENING, **schedule})
    cluster.run(10)
    return MOUNT if kind == "nas" else {}


def reports(cluster):
    """Return the output of `status`, `explain` and `doctor`."""
    state = DoctorState(DoctorTarget((NAMESPACE,)), slots=(cluster.slot(),), schedules=(cluster.scheduled_machine(),))
    texts = (run_cli(cluster, "status"), run_cli(cluster, "explain m"), str(list(check_schedules(state))))
    return [" ".join(text.split()) for text in texts]


def test_pod_wakes_a_standalone_machine_whose_schedule_has_no_mode(cluster):
    need = add_machine(cluster, "nas")
    assert "the machine is on demand" in str(cluster.scheduled_machine().status.conditions)
    assert '"OnDemandOutsideWindows"' in run_cli(cluster, "schedule m -o json")
    create_pending_pod(cluster.client, "backup", **need)
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within=30)
    cluster.client.delete(Pod, "backup", NAMESPACE, grace_period=0)
    cluster.until("off", lambda: cluster.power() == "off", within=200, step=5)


@pytest.mark.exhaustive
def test_window_without_a_mode_keeps_an_idle_standalone_machine_on(cluster):
    add_machine(cluster, "nas", schedule={"windows": [{"from": "09:00", "to": "09:05"}]})
    cluster.advance_to("09:04")
    assert cluster.commands() == ["on"]
    cluster.until("off", lambda: cluster.power() == "off", within=200, step=5)


@pytest.mark.parametrize(
    ("kind", "schedule"),
    [
        ("nas", {"mode": "Always"}),
        ("node", {}),
        pytest.param("node", {"mode": "OnDemand"}, marks=pytest.mark.exhaustive),
        pytest.param("nas", {"enabled": False}, marks=pytest.mark.exhaustive),
    ],
)
def test_blocked_pod_is_named_with_the_fix(cluster, kind, schedule):
    create_pending_pod(cluster.client, "backup", **add_machine(cluster, kind, **schedule))
    cluster.run(15)
    assert cluster.commands() == []
    for report in reports(cluster):
        assert "pod lab/backup" in report
        assert "spec.mode OnDemandOutsideWindows" in report

    cluster.apply_schedule(mode="OnDemandOutsideWindows", enabled=True)
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within=30)
    assert not any("spec.mode" in report for report in reports(cluster))


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["does not fit", "deleted", "another machine", "kill switch"])
def test_pod_that_the_window_does_not_block_is_not_named(cluster, cause):
    add_machine(cluster, "node", killSwitch=cause == "kill switch")
    if cause == "another machine":
        cluster.add_machine("other", slot={"nodeCapacity": CAPACITY})
    create_pending_pod(cluster.client, "backup", **({"nodeSelector": {"a": "b"}} if cause == "does not fit" else {}))
    cluster.run(15)
    if cause == "deleted":
        cluster.client.delete(Pod, "backup", NAMESPACE, grace_period=0)
        cluster.run(15)
    assert cluster.slot().status.requests == []
