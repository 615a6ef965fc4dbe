"""A machine that is kept off loses its claim, and gets none until the keep-off ends."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.operator import pause_watch_events
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = pytest.mark.faults

ALL_DAY = {"windows": [{"from": "08:00", "to": "20:00"}]}
WORKSTATION = {"killIfCommands": ["game"]}


def add_machine(cluster, slot=None, **group):
    cluster.apply_group(**group)
    cluster.add_machine(slot={"nodeCapacity": CAPACITY, **(slot or {})}, boot_seconds=5, stop_seconds=1)
    cluster.run(1)


def alice(cluster):
    return Actor(cluster.client, cluster.clock, "alice")


def keep_off(cluster, minutes=None):
    until = cluster.time.now().replace(microsecond=0) + timedelta(minutes=minutes) if minutes else None
    modes.set_off(alice(cluster), cluster.slot(), until)
    return until


def undo(cluster):
    modes.set_auto(alice(cluster), cluster.slot(), end_initial_requests=False)


def wait_until_ready(cluster):
    cluster.until("ready", lambda: any(c.wants_machine and c.phase == "ready" for c in cluster.claims()), within=60)


def wait_until_off(cluster):
    cluster.until("off", lambda: not any(claim.holds_machine for claim in cluster.claims()), within=150, step=10)


def request_for_pod(cluster):
    add_machine(cluster, wakeOnDemand={})
    create_pending_pod(cluster.client, "running")
    wait_until_ready(cluster)
    create_pending_pod(cluster.client, "pending", cpu="3500m")


def request_for_min_size(cluster):
    add_machine(cluster, wakeOnDemand={}, minSize=1)


def request_for_schedule(cluster):
    add_machine(cluster)
    cluster.apply_schedule(schedule=ALL_DAY)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("request_machine", [request_for_pod, request_for_min_size, request_for_schedule])
def test_source_gets_machine_back_only_when_mode_off_expires(cluster, request_machine):
    request_machine(cluster)
    wait_until_ready(cluster)
    keep_off(cluster, minutes=3)
    cluster.run(100)
    cluster.restart()
    cluster.run(75)
    assert (cluster.commands(), cluster.slot().status.last_claim.reason) == (["on", "off"], "KeptOff")
    cluster.run(15)
    assert cluster.commands() == ["on", "off", "on"]


def test_autoscaler_sees_machine_as_free_only_after_mode_off(cluster):
    add_machine(cluster)
    keep_off(cluster, minutes=1)
    assert not cluster.increase_size()
    cluster.run(61)
    assert cluster.increase_size()


def test_window_is_not_skipped_if_its_claim_had_not_started(cluster):
    add_machine(cluster)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "unreadable"})
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.run(5)
    (claim,) = cluster.claims()
    keep_off(cluster)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: None})
    cluster.run(10)
    assert (cluster.reason(claim), cluster.commands()) == ("KeptOff", [])
    undo(cluster)
    wait_until_ready(cluster)


@pytest.mark.parametrize("value", ['{"off": {}}', '{"off": {"until": "2026-03-05T09:00:00+01:00"}}'])
def test_annotation_from_kubectl_powers_a_booting_machine_off(cluster, value):
    add_machine(cluster)
    cluster.create_claim(call=Call.MANUAL)
    cluster.until("booting", cluster.commands)
    cluster.annotate(cluster.slot(), {StoredRequests.annotation: value})
    cluster.run(5)
    wait_until_off(cluster)
    assert (cluster.power(), cluster.commands().count("on")) == ("off", 1)


REQUESTS = {
    "pod": lambda cluster: create_pending_pod(cluster.client, "p"),
    "minSize": lambda cluster: cluster.apply_group(minSize=1),
    "schedule": lambda cluster: cluster.apply_schedule(schedule=ALL_DAY),
    "claim": lambda cluster: cluster.create_claim(call=Call.MANUAL),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("request_machine", REQUESTS.values(), ids=REQUESTS)
def test_unreadable_value_blocks_boots_until_it_is_removed(cluster, request_machine):
    add_machine(cluster, wakeOnDemand={})
    cluster.annotate(cluster.slot(), {StoredRequests.annotation: "false"})
    request_machine(cluster)
    cluster.run(3000)
    assert (cluster.commands(), cluster.slot().status.last_claim) == ([], None)
    cluster.annotate(cluster.slot(), {StoredRequests.annotation: None})
    wait_until_ready(cluster)


def test_mode_off_during_a_power_cut_replaces_an_applied_claim(cluster):
    add_machine(cluster, ups={**UPS_SPEC, "resumeAfter": "10s"})
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.ups.report(LOW_BATTERY)
    wait_until_off(cluster)
    keep_off(cluster)
    cluster.ups.report(MAINS)
    cluster.run(30)
    undo(cluster)
    cluster.run(30)
    assert cluster.commands() == ["on", "off"]


def test_machine_stays_on_after_its_power_button_is_pressed(cluster):
    add_machine(cluster, manualPowerOn={"keepFor": "2m"})
    keep_off(cluster)
    cluster.press_power_button()
    cluster.run(110)
    assert (cluster.power(), [claim.spec.request.call for claim in cluster.claims()]) == ("up", ["ManualPowerOn"])
    cluster.until("off", lambda: cluster.power() == "off", step=30)


def test_owner_keeps_a_machine_that_they_power_on_in_an_open_window(cluster):
    add_machine(cluster, WORKSTATION)
    keep_off(cluster)
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.press_power_button()
    cluster.run(60)
    reclaim = cluster.get(NodeReclaim, "m")
    assert (cluster.power(), reclaim.spec.source, reclaim.deleting) == ("up", "PowerButton", False)


def test_on_replaces_off_even_if_the_cache_lags(cluster):
    add_machine(cluster)
    keep_off(cluster)
    cluster.run(1)
    with pause_watch_events(cluster.operator, Node):
        expires_at = cluster.time.now().replace(microsecond=0) + timedelta(hours=1)
        modes.set_on(alice(cluster), cluster.slot(), expires_at)
        cluster.run(2)
    wait_until_ready(cluster)


def test_pending_pod_gets_one_event_for_each_change_of_its_blocker(cluster):
    add_machine(cluster, WORKSTATION, wakeOnDemand={}, ups=UPS_SPEC)
    cluster.apply_schedule(schedule=ALL_DAY, mode="OnDemand")
    create_pending_pod(cluster.client, "p")
    messages = []

    def expect(text):
        cluster.run(15)
        events = [event.message for event in cluster.reported if event.name == "p"]
        assert (events[:-1], text in events[-1]) == (messages, True)
        messages.append(events[-1])

    until = keep_off(cluster, minutes=60)
    expect(f"by alice until {format_time(until)}")
    cluster.apply_schedule(killSwitch=True)
    undo(cluster)
    expect("kill switch")
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    expect("reclaimed")
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    expect("kill switch")
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "unreadable"})
    cluster.apply_schedule(killSwitch=False)
    expect("frozen")
    cluster.ups.report(LOW_BATTERY)
    expect("power cut")
    assert cluster.commands() == []
