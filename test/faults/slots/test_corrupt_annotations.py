"""The operator stays safe when its annotations are deleted or overwritten with invalid values."""

from datetime import timedelta

import pytest
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, SlotCondition
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.paused_timers import PausedTimers
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.probe_record import ProbeRecord
from homelab_autoscaler.slot.record import operator_only_annotations, record_types
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

HOSTILE_VALUES = {
    "digits": "9" * 60_000,
    "unclosed lists": "[" * 60_000,
    "nested lists": "[" * 900 + "]" * 900,
    "NaN": '{"x":NaN}',
    "exponent": "1e999999999",
}


def unreadable_events(cluster, key):
    return [entry for entry in cluster.reported if entry.reason == "AnnotationUnreadable" and key in entry.message]


def created_job_names(cluster):
    return [write.name for write in cluster.writes() if (write.verb, write.resource) == ("create", "jobs")]


@pytest.mark.exhaustive
def test_shutdown_job_name_is_not_reused_when_sequence_number_is_corrupt(cluster):
    cluster.add_machine()
    for _ in range(2):
        claim = cluster.claim_and_wait_until_ready()
        cluster.annotate(cluster.slot(), {names.ANNOTATION_SHUTDOWN_SEQUENCE: "nonsense"})
        cluster.delete_claim(claim)
        cluster.until("off and idle", lambda: is_off_and_idle(cluster))
        cluster.annotate(cluster.slot(), {names.ANNOTATION_SHUTDOWN_SEQUENCE: "nonsense"})
        cluster.run(5)
    shutdowns = [name for name in created_job_names(cluster) if "shutdown" in name]
    assert shutdowns == ["m-shutdown-1", "m-shutdown-2"]
    assert cluster.commands() == ["on", "off", "on", "off"]


@pytest.mark.exhaustive
def test_running_shutdown_is_not_repeated_when_shutdown_record_is_removed(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", seconds=60)
    cluster.delete_claim(claim)
    cluster.until("runs", lambda: "m-shutdown-1" in created_job_names(cluster), within=120)
    cluster.annotate(cluster.slot(), {ShutdownProgress.annotation: None})
    cluster.restart()
    cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=1200)
    assert cluster.commands() == ["on", "off"]
    assert len(unreadable_events(cluster, ShutdownProgress.annotation)) == 1


@pytest.mark.exhaustive
def test_recent_shutdown_is_not_repeated_when_job_and_record_are_deleted(cluster):
    cluster.add_machine(stop_seconds=60.0)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("power-off sent", lambda: cluster.commands() == ["on", "off"], within=120, step=0.2)
    cluster.kill_operator()
    cluster.run(2)
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")
    cluster.annotate(cluster.slot(), {ShutdownProgress.annotation: None})
    cluster.start()
    cluster.run(110)
    assert cluster.commands() == ["on", "off"]
    assert len(unreadable_events(cluster, ShutdownProgress.annotation)) == 1
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False), within=1200)


@pytest.mark.exhaustive
@pytest.mark.parametrize("text", ["nonsense", "next year"])
def test_returned_machine_gets_grace_period_when_end_time_is_invalid(cluster, text):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.kill_operator()
    cluster.delete_claim(claim)
    cluster.client.patch(type(claim), claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    if text == "next year":
        text = format_time(cluster.clock.now() + timedelta(days=365))
    cluster.annotate(cluster.slot(), {names.ANNOTATION_RETURN_UNTIL: text})
    cluster.start()
    for _ in range(5):  # In total, just under the grace period of ten minutes.
        cluster.run(118)
        cluster.restart()
    assert cluster.commands() == ["on"]
    assert len(unreadable_events(cluster, names.ANNOTATION_RETURN_UNTIL)) == 1
    assert cluster.condition(cluster.slot(), SlotCondition.WAITING).reason == "ReturnGrace"
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=300)


@pytest.mark.exhaustive
def test_cordon_with_unknown_cordoned_by_value_is_kept(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    node = cluster.node()
    body = {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "alice"}}, "spec": {"unschedulable": True}}
    cluster.client.patch(type(node), node.name, None, MergePatch(body))
    cluster.run(600)
    assert cluster.node().spec.unschedulable
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_abandon_annotation_without_uid_is_ignored_and_reports_expected_value(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.annotate(cluster.slot(), {names.ANNOTATION_ABANDON: "yes please"})
    cluster.run(5)
    condition = cluster.condition(cluster.slot(), SlotCondition.ANNOTATION_UNREADABLE)
    assert cluster.slot().metadata.uid in condition.message
    assert cluster.phase(claim) == "ready"
    cluster.annotate(cluster.slot(), {names.ANNOTATION_ABANDON: None})
    cluster.run(5)
    assert cluster.condition(cluster.slot(), SlotCondition.ANNOTATION_UNREADABLE) is None


def hostile_annotations(text):
    """Return every annotation of the operator that a user may set on any object, with a shared size of 200 KB."""
    excluded = {*operator_only_annotations(), names.ANNOTATION_FAKE_NODE_REASON}  # The last key is never stored.
    keys = {key for name, key in vars(names).items() if name.startswith("ANNOTATION_")}
    return {
        key: text[: 200_000 // (len(keys) + len(record_types()))] for key in (keys | record_types().keys()) - excluded
    }


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("kind", "key", "value"),
    [
        ("slot", Boot.annotation, "unclosed lists"),
        ("slot", ShutdownProgress.annotation, "nested lists"),
        ("slot", names.ANNOTATION_LAST_ADDRESS, "digits"),
        ("slot", ProbeRecord.annotation, "NaN"),
        ("slot", PowerTest.annotation, "exponent"),
        ("slot", names.ANNOTATION_ABANDON, "digits"),
        ("claim", PausedTimers.annotation, "NaN"),
        ("claim", names.ANNOTATION_END_REASON, "unclosed lists"),
        ("job", names.ANNOTATION_UNSUSPENDED_AT, "digits"),
    ],
)
def test_hostile_annotation_is_named_in_a_short_event_and_leaves_the_machine_on(cluster, kind, key, value):
    cluster.add_machine(boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready()
    cluster.annotate(
        {"slot": cluster.slot(), "claim": claim, "job": cluster.jobs()[0]}[kind], {key: HOSTILE_VALUES[value]}
    )
    cluster.run(60)
    assert 0 < sum(len(event.message) for event in cluster.reported if key in event.message) < 800
    assert (cluster.phase(claim), cluster.commands()) == ("ready", ["on"])


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("kind", "value"),
    [("slot", "digits"), ("claim", "far"), ("node", "digits"), ("job", "digits"), ("group", "far")],
)
def test_hostile_annotations_do_not_affect_another_pool(cluster, kind, value):
    text = {"digits": "9" * 5000, "far": '{"until":"2969-01-01T00:00:00Z"}'}[value]
    cluster.apply_group("other")
    cluster.add_machine(boot_seconds=5)
    cluster.add_machine("bystander", group="other", boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready()
    group = cluster.get(Group, "pool")
    objects = {"slot": cluster.slot(), "claim": claim, "node": cluster.node(), "job": cluster.jobs()[0], "group": group}
    cluster.annotate(objects[kind], hostile_annotations(text))
    cluster.restart()
    cluster.delete_claim(cluster.claim_and_wait_until_ready("bystander"))
    cluster.until("bystander off", lambda: cluster.commands("bystander") == ["on", "off"], within=300)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_oversized_annotation_on_a_node_is_named_in_an_event(cluster):
    cluster.add_machine(boot_seconds=5)
    cluster.claim_and_wait_until_ready()
    cluster.annotate(cluster.node(), {names.ANNOTATION_RECLAIM_REASON: "x" * 100_000})
    cluster.run(60)
    (event,) = unreadable_events(cluster, names.ANNOTATION_RECLAIM_REASON)
    assert "of node node-m" in event.message


@pytest.mark.slow
def test_long_probe_request_is_answered_once(cluster):
    cluster.add_machine(slot=redfish_slot_spec("m"))
    cluster.annotate(cluster.slot(), {names.ANNOTATION_PROBE: "x" * 70_000})
    cluster.run(60)
    settled = len(cluster.writes())
    cluster.run(60)
    assert not [write for write in cluster.writes()[settled:] if write.name == "m"]
    assert ProbeRecord.annotation in cluster.slot().metadata.annotations


@pytest.mark.slow
def test_lost_record_is_reported_once_with_a_command_and_powers_nothing_off(cluster):
    cluster.add_machine(boot_seconds=3)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    cluster.claim_and_wait_until_ready()
    cluster.annotate(cluster.slot(), {Boot.annotation: None})
    cluster.run(900)
    (event,) = (entry for entry in cluster.reported if entry.reason == "AnnotationUnreadable")
    assert Boot.annotation in event.message
    assert "`homelab-autoscaler off m`" in event.message
    assert cluster.commands() == ["on", "off", "on"]
