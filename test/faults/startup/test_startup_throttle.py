"""The boot limit of an electrical circuit."""

import json
from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.core import Job
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = pytest.mark.faults


def add_machines(cluster, machines, limit=1, boot_seconds=10, **options):
    for name in machines:
        circuit = {"name": "garage", "maxBooting": limit}
        cluster.add_machine(name, slot={"circuit": circuit}, boot_seconds=boot_seconds, **options)


def claim_in_order(cluster, machines):
    for name in machines:
        cluster.create_claim(name, Call.MANUAL)
        cluster.run(1)


def boot_all(cluster, count, within=200):
    """Wait for `count` ready claims. Return the order of the boots, and the most machines that booted at once."""
    seen = []

    def are_ready():
        claims = [claim for claim in cluster.claims() if claim.wants_machine]
        seen.append([claim.slot_name for claim in claims if cluster.power(claim.slot_name) == "booting"])
        return [claim.phase for claim in claims] == ["ready"] * count

    cluster.until("all are ready", are_ready, within, step=2)
    return "".join(dict.fromkeys(name for names in seen for name in names)), max(map(len, seen))


def test_oldest_claim_boots_first_across_pools_and_a_restart_and_the_smallest_limit_applies(cluster):
    cluster.apply_group("other")
    add_machines(cluster, "abc", limit=3)
    add_machines(cluster, "d", group="other")
    claim_in_order(cluster, "cdba")
    assert {cluster.condition(claim, "Waiting").reason for claim in cluster.claims() if claim.slot_name != "c"} == {
        "CircuitBusy"
    }
    cluster.restart()
    assert boot_all(cluster, 4) == ("cdba", 1)


def test_simultaneous_claims_use_the_whole_limit_although_the_job_cache_is_stale(cluster):
    add_machines(cluster, "abc", limit=2)
    cluster.add_machine("z", slot={"circuit": {"name": "attic"}})
    cluster.operator.paused_kinds.add(Job)
    for name in "zabc":
        cluster.create_claim(name)
    cluster.run(5)
    assert sorted(map(cluster.power, "zabc")) == ["booting"] * 3 + ["off"]


@pytest.mark.slow
def test_no_queued_machine_starts_after_its_window_has_closed(cluster):
    """Each claim that ends frees the circuit for a machine whose claim still exists."""
    add_machines(cluster, "abcd", boot_seconds=80)
    for name in "abcd":
        cluster.apply_schedule(name, name, schedule={"windows": [{"from": "08:00", "to": "09:01"}]})
    cluster.advance_to("09:03")
    assert sum(cluster.commands(name).count("on") for name in "abcd") == 1


def test_limit_applies_after_a_power_cut(cluster):
    cluster.apply_group(ups={**UPS_SPEC, "resumeAfter": "0s"})
    add_machines(cluster, "abc")
    claim_in_order(cluster, "abc")
    boot_all(cluster, 3)
    cluster.ups.report(LOW_BATTERY)
    cluster.until("all are off", lambda: not any(claim.holds_machine for claim in cluster.claims()), step=5)
    cluster.ups.report(MAINS)
    assert boot_all(cluster, 3)[1] == 1


@pytest.mark.slow
def test_claim_outlasts_failed_boots_that_take_longer_than_its_deadline(cluster):
    add_machines(cluster, "ab", never_boots=True)
    add_machines(cluster, "c")
    for name in "abc":
        claim = cluster.create_claim(name)
        cluster.run(1)
    assert cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=900, step=10) > 780


@pytest.mark.parametrize(("seconds_left", "expected_seconds_left"), [(669, 1030), (670, 670)])
def test_waiting_claim_gets_a_later_deadline_when_less_than_670_seconds_remain(
    cluster, seconds_left, expected_seconds_left
):
    add_machines(cluster, "ab")
    claim_in_order(cluster, "a")
    now = cluster.clock.now()
    claim = cluster.create_manual_claim("queued", "b", deadlineAt=(now + timedelta(seconds=seconds_left)).isoformat())
    cluster.run(0.5)
    assert cluster.refetch(claim).spec.deadline_at == now + timedelta(seconds=expected_seconds_left)
    cluster.until("booting", lambda: cluster.phase(claim) == "booting")
    assert cluster.refetch(claim).condition("Waiting").reason == "WaitEnded"


def test_older_claim_that_waits_for_something_else_does_not_hold_up_the_circuit(cluster):
    add_machines(cluster, "abc")
    claim_in_order(cluster, "abc")
    cluster.annotate(cluster.slot("b"), {StoredRequests.annotation: "unreadable"})
    cluster.until("c boots", lambda: cluster.commands("c"), within=30)
    assert cluster.commands("b") == []


def test_startup_job_of_previous_leader_is_detected_before_power_on(cluster):
    def create_job_for_a(method, target, body):
        if method == "POST" and target.endswith("/jobs"):
            cluster.operator.client.transport.after = lambda *_: None
            other = json.loads(body.replace(b'"b"', b'"a"'))
            other["metadata"] = {"name": "a-startup", "labels": {"type": "startup"}}
            cluster.client.create_json(Job, other, NAMESPACE)

    add_machines(cluster, "ab")
    cluster.operator.client.transport.after = create_job_for_a
    cluster.claim_and_wait_until_ready("b")
    assert any("was not started: waiting for another machine" in event.message for event in cluster.reported)
    assert (cluster.commands("a"), cluster.commands("b")) == ([], ["on"])
