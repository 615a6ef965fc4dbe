"""Maintenance wake boots machines that have been off for too long. See docs/guides/maintenance.md#maintenance-wake.

Runs on virtual time, starting at 09:00 UTC.
"""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, START
from virtual.operator import pause_watch_events
from virtual.queries import job_commands
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import modes
from homelab_autoscaler.phase.history import last_running_at
from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 3, "stop_seconds": 1}


def enable(cluster, **fields):
    cluster.apply_group(maintenance={"afterOff": "14d", "duration": "1m", **fields})


def add_overdue(cluster, name="m", *, days=15, **machine):
    """Add a machine that has been off for `days`."""
    cluster.add_machine(name, **{**FAST, **machine})
    cluster.client.patch_status(cluster.slot(name), {"lastShutdownTime": format_time(START - timedelta(days=days))})


def boot_failure(cluster):
    return cluster.condition(cluster.slot(), "MaintenanceBootFailed")


def requesting(cluster):
    """Return the slot, the source of the first current request, and the phase of each live claim."""
    live = (claim for claim in cluster.claims() if claim.wants_machine)
    return [(claim.slot_name, entry.source, str(claim.phase)) for claim in live for entry in claim.status.requests[:1]]


def start_wake(cluster, phase="ready", *, duration="1m", **machine):
    enable(cluster, duration=duration)
    add_overdue(cluster, **machine)
    cluster.until(f"the wake is {phase}", lambda: requesting(cluster) == [("m", Call.MAINTENANCE, phase)], within=200)
    cluster.run(1)
    return cluster.claims()[0]


def wait_until_free(cluster):
    cluster.until("no claim has a machine", lambda: not any(claim.holds_machine for claim in cluster.claims()), step=5)
    cluster.run(2)


def cordon(cluster, *, on=True):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": on}}))


def restart(cluster, **options):
    cluster.assembly = replace(cluster.assembly, **options)
    cluster.restart()


@pytest.fixture
def cli(cluster, monkeypatch):
    monkeypatch.setattr(modes, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))
    return modes


def test_stale_cache_does_not_wake_a_second_machine(cluster):
    enable(cluster)
    with pause_watch_events(cluster.operator, NodeClaim):
        add_overdue(cluster, "a")
        cluster.run(2)
        add_overdue(cluster, "b", days=30)
        cluster.run(30)
        assert [claim.slot_name for claim in cluster.claims()] == ["a"]


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["claim", "power button"])
@pytest.mark.matrix
def test_any_time_in_the_cluster_postpones_the_wake(cluster, cause):
    enable(cluster)
    add_overdue(cluster, days=14 - 30 / 86400)
    if cause == "claim":
        cluster.delete_claim(cluster.claim_and_wait_until_ready())
    else:
        cluster.press_power_button()
    cluster.until("it is recorded as off", lambda: last_running_at(cluster.slot()) > START, within=400, step=5)
    cluster.until("it is off", lambda: cluster.power() == "off", within=400, step=5)
    cluster.run(60)
    assert requesting(cluster) == []


@pytest.mark.exhaustive
def test_window_limits_the_start_but_not_the_duration(cluster):
    enable(cluster, duration="2m", timezone="Asia/Tokyo", windows=[{"from": "18:02", "to": "18:03"}])
    add_overdue(cluster)
    cluster.run(110)
    assert cluster.claims() == []
    cluster.advance_to("09:04")
    assert requesting(cluster) == [("m", Call.MAINTENANCE, "ready")]


def test_wake_that_waits_for_its_circuit_does_not_boot_after_the_window(cluster):
    circuit = {"circuit": {"name": "rack"}}
    cluster.add_machine("slow", boot_seconds=100, slot=circuit)
    cluster.create_claim("slow")
    cluster.run(5)
    enable(cluster, windows=[{"from": "09:00", "to": "09:01"}])
    add_overdue(cluster, slot=circuit)
    cluster.advance_to("09:03")
    assert (cluster.commands(), cluster.slot().status.last_claim.reason) == ([], "Expired")
    assert boot_failure(cluster) is None


def _reclaim(cluster, on):
    if on:
        body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
        cluster.client.create_json(NodeReclaim, body, NAMESPACE)
    else:
        cluster.client.delete(NodeReclaim, "m", NAMESPACE)


def _schedule(cluster, *, is_open=True, kill_switch=False):
    windows = [{"from": "09:00" if is_open else "22:00", "to": "23:00"}]
    cluster.apply_schedule(schedule={"windows": windows}, mode="OnDemand", killSwitch=kill_switch)


BLOCKERS = {
    "freeze": lambda c, on: c.annotate(
        c.get(Group, "pool"), {Freeze.annotation: "2100-01-01T00:00:00Z" if on else None}
    ),
    "reclaim": _reclaim,
    "keep-off": lambda c, on: c.annotate(c.slot(), {StoredRequests.annotation: '{"off": {}}' if on else None}),
    "maxSize": lambda c, on: c.apply_group(maxSize=0 if on else 1),
    "window": lambda c, on: _schedule(c, is_open=not on),
    "kill switch": lambda c, on: _schedule(c, kill_switch=on),
}


@pytest.mark.slow
@pytest.mark.parametrize("blocker", BLOCKERS)
@pytest.mark.matrix
def test_wake_waits_until_its_blocker_is_gone(cluster, blocker):
    enable(cluster)
    add_overdue(cluster)
    BLOCKERS[blocker](cluster, on=True)
    cluster.run(20)
    assert (cluster.claims(), cluster.commands()) == ([], [])
    BLOCKERS[blocker](cluster, on=False)
    cluster.until("it is on", lambda: cluster.power() == "up", within=1000 if blocker == "reclaim" else 20, step=5)


@pytest.mark.slow
def test_shed_wake_is_no_failure(cluster):
    cluster.apply_group(ups={**UPS_SPEC, "resumeAfter": "10s"})
    start_wake(cluster)
    cluster.ups.report(LOW_BATTERY)
    wait_until_free(cluster)
    cluster.run(20)
    assert cluster.claims() == []
    cluster.ups.report(MAINS)
    cluster.run(60)
    assert (job_commands(cluster), boot_failure(cluster)) == (["on", "off"], None)


@pytest.mark.slow
@pytest.mark.parametrize("reboot_seconds", [20, pytest.param(1000, marks=pytest.mark.exhaustive)])
def test_cordon_extends_the_wake_across_a_reboot(cluster, reboot_seconds):
    claim = start_wake(cluster, duration="10s")
    with pause_watch_events(cluster.operator, CoreNode):
        cordon(cluster)
        cluster.run(15)
    cluster.set_behaviour("m", boot_seconds=reboot_seconds)
    cluster.press_power_button()
    cluster.until("it is down", lambda: cluster.power() == "off")
    cluster.run(60)
    cluster.press_power_button()
    cluster.restart()
    cluster.run(reboot_seconds + 30)
    assert cluster.refetch(claim).wants_machine
    assert job_commands(cluster) == ["on"]
    cordon(cluster, on=False)
    wait_until_free(cluster)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("node_objects", ["Keep", "Delete"])
def test_cordon_extends_the_wake_only_for_a_limited_time(cluster, monkeypatch, node_objects):
    monkeypatch.setattr("homelab_autoscaler.maintenance.plan.MAX_CORDON_WAIT", timedelta(seconds=100))
    cluster.apply_group(nodeObjects=node_objects)
    claim = start_wake(cluster)
    cordon(cluster)
    cluster.run(80)
    assert cluster.refetch(claim).wants_machine
    cluster.until("it is off", lambda: cluster.power() == "off", within=60)
    wait_until_free(cluster)
    if node_objects == "Keep":
        assert "kubectl uncordon node-m" in cluster.condition(cluster.slot(), "MaintenanceBlocked").message
        cordon(cluster, on=False)
    enable(cluster, afterOff="1s")
    cluster.until("a second wake", lambda: requesting(cluster) == [("m", Call.MAINTENANCE, "ready")], within=60)
    assert cluster.condition(cluster.slot(), "MaintenanceBlocked") is None


REQUESTS = {
    "command": (Call.MANUAL, lambda _, cli: cli.on(["m"])),
    "autoscaler": (Call.INCREASE_SIZE, lambda cluster, _: cluster.increase_size()),
    "schedule": (Call.SCHEDULE, lambda c, _: c.apply_schedule(schedule={"windows": [{"from": "9:00", "to": "23:00"}]})),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "phase"),
    [
        ("command", "booting"),
        ("autoscaler", "ready"),
        ("autoscaler", "booting"),
        ("schedule", "booting"),
    ],
)
@pytest.mark.matrix
def test_request_joins_the_claim_without_a_power_command(cluster, cli, source, phase):
    call, request = REQUESTS[source]
    start_wake(cluster, phase, duration="1h", boot_seconds=20)
    add_overdue(cluster, "next")
    cluster.annotate(cluster.slot("next"), StoredRequests(off=Off()).to_annotation())
    request(cluster, cli)
    cluster.until("requested", lambda: requesting(cluster) == [("m", call, "ready")], within=90)
    assert (job_commands(cluster), cluster.target_size(), boot_failure(cluster)) == (["on"], 1, None)
    cluster.annotate(cluster.slot("next"), {StoredRequests.annotation: None})
    cluster.until("the next machine is woken", lambda: cluster.power("next") == "up", within=30)


@pytest.mark.slow
def test_autoscaler_sees_a_free_slot_and_cannot_remove_the_node(cluster):
    claim = start_wake(cluster)
    pool, scaler = cluster.provider()
    view, node = pool.view("pool"), NodeRef("node-m", cluster.node().spec.provider_id)
    assert (view.target, view.instances, view.max_size, pool.group_of(node)) == (0, [], 1, None)
    assert cluster.get(Group, "pool").status.target == 0
    with pytest.raises(Exception, match="requested by a maintenance wake"):
        scaler.delete("pool", [node])
    assert cluster.refetch(claim).wants_machine


@pytest.mark.parametrize(("is_connected", "has_pod"), [(True, True), (True, False), (False, True)])
@pytest.mark.matrix
def test_machine_with_pods_is_left_to_a_connected_autoscaler(cluster, is_connected, has_pod):
    calls = AutoscalerCallTracker(cluster.clock)
    restart(cluster, autoscaler_calls=calls)
    if is_connected:
        calls.record_call()
    start_wake(cluster, duration="10s")
    if has_pod:
        cluster.create_pod("web")
    cluster.run(60)
    if is_connected and has_pod:
        assert requesting(cluster) == [("m", Call.INCREASE_SIZE, "ready")]
        assert "web" in [pod.name for pod in cluster.pods()]
    else:
        assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
def test_failed_boot_is_reported_and_retried_after_the_delay(cluster, monkeypatch):
    for name in ("_RETRY_DELAY", "_MIN_RETRY_DELAY"):
        monkeypatch.setattr(f"homelab_autoscaler.maintenance.plan.{name}", timedelta(minutes=10))
    enable(cluster)
    cluster.add_machine(dead=True, **FAST)
    long_ago = format_time(START - timedelta(days=15))
    cluster.client.patch_status(cluster.slot(), {"lastStartupTime": long_ago, "lastShutdownTime": long_ago})
    cluster.until("the failure is reported", lambda: boot_failure(cluster), within=2000, step=10)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)  # A user repairs the machine.
    cluster.set_behaviour("m", dead=False)
    cluster.run(540)
    assert (requesting(cluster), "MaintenanceBootFailed" in cluster.reasons()) == ([], True)
    cluster.until("the retry is ready", lambda: requesting(cluster) == [("m", Call.MAINTENANCE, "ready")], within=120)
    cluster.run(2)
    assert boot_failure(cluster) is None
