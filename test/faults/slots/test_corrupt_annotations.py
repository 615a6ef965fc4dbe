"""The operator stays safe when its annotations are deleted or overwritten with invalid values."""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch

GARBAGE = ["nonsense", "-1", "9" * 5000]


def annotate(cluster, **values):
    body = {getattr(names, f"ANNOTATION_{key.upper()}"): value for key, value in values.items()}
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": body}}))


def unreadable_events(cluster, key):
    return [entry for entry in cluster.reported if entry.reason == "AnnotationUnreadable" and key in entry.message]


def created_job_names(cluster):
    return [write.name for write in cluster.writes() if (write.verb, write.resource) == ("create", "jobs")]


@pytest.mark.slow
@pytest.mark.requirement("FAULT-101", "FIELD-175")
@pytest.mark.parametrize("text", [None, *GARBAGE])
def test_shutdown_job_name_is_not_reused_when_sequence_number_is_corrupt(cluster, text):
    cluster.machine()
    for _ in range(2):
        claim = cluster.ready()
        annotate(cluster, shutdown_seq=text)
        cluster.delete_claim(claim)
        cluster.until("free", lambda: is_off_and_idle(cluster))
        annotate(cluster, shutdown_seq=text)
        cluster.run(5)
    shutdowns = [name for name in created_job_names(cluster) if "shutdown" in name]
    assert shutdowns == ["m-shutdown-1", "m-shutdown-2"]
    assert cluster.commands() == ["on", "off", "on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("FAULT-101")
@pytest.mark.parametrize("text", [None, *GARBAGE])
def test_running_shutdown_is_not_repeated_when_shutdown_record_is_corrupt(cluster, text):
    cluster.machine()
    claim = cluster.ready()
    cluster.script("off", "m", seconds=60)
    cluster.delete_claim(claim)
    cluster.until("runs", lambda: "m-shutdown-1" in created_job_names(cluster), within=120)
    annotate(cluster, shutdown_ledger=text)
    cluster.restart()
    cluster.until("free", lambda: is_off_and_idle(cluster), within=1200)
    assert cluster.commands() == ["on", "off"]
    assert len(unreadable_events(cluster, names.ANNOTATION_SHUTDOWN_LEDGER)) == 1


def test_recent_shutdown_is_not_repeated_when_job_and_record_are_deleted(cluster):
    cluster.machine(stop_seconds=60.0)
    cluster.delete_claim(cluster.ready())
    cluster.until("told", lambda: cluster.commands() == ["on", "off"], within=120, step=0.2)
    cluster.kill()
    cluster.run(2)
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")
    annotate(cluster, shutdown_ledger=None)
    cluster.start()
    cluster.run(110)
    assert cluster.commands() == ["on", "off"]
    assert len(unreadable_events(cluster, names.ANNOTATION_SHUTDOWN_LEDGER)) == 1
    cluster.until("free", lambda: is_off_and_idle(cluster, by_us=False), within=1200)


@pytest.mark.slow
@pytest.mark.requirement("FIELD-175")
def test_corrupt_shutdown_record_does_not_bypass_shutdown_limit(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.script("off", "m", sends=0)
    cluster.kill()
    cluster.delete_claim(claim)
    cluster.client.patch(type(claim), claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.start()
    for _ in range(20):
        cluster.run(60)
        annotate(cluster, shutdown_ledger="nonsense")
    assert len([name for name in created_job_names(cluster) if "shutdown" in name]) <= 6


@pytest.mark.slow
@pytest.mark.requirement("FAULT-101", "FIELD-176")
@pytest.mark.parametrize("text", [*GARBAGE, "far"])
def test_returned_machine_gets_grace_period_when_end_time_is_invalid(cluster, text):
    cluster.machine()
    claim = cluster.ready()
    cluster.kill()
    cluster.delete_claim(claim)
    cluster.client.patch(type(claim), claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    text = format_time(cluster.clock.now() + timedelta(days=365)) if text == "far" else text
    annotate(cluster, return_until=text)
    cluster.start()
    for _ in range(5):
        cluster.run(118)
        cluster.restart()
    assert cluster.commands() == ["on"]
    assert len(unreadable_events(cluster, names.ANNOTATION_RETURN_UNTIL)) == 1
    assert cluster.condition(cluster.slot(), SlotCondition.WAITING).reason == "ReturnGrace"
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=300)


@pytest.mark.slow
def test_cordon_with_unknown_cordoned_by_value_is_kept(cluster):
    cluster.machine()
    claim = cluster.ready()
    node = cluster.node()
    body = {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "alice"}}, "spec": {"unschedulable": True}}
    cluster.client.patch(type(node), node.name, None, MergePatch(body))
    cluster.run(600)
    assert cluster.node().spec.unschedulable
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


def test_abandon_annotation_without_uid_is_ignored_and_reports_expected_value(cluster):
    cluster.machine()
    claim = cluster.ready()
    annotate(cluster, abandon="yes please")
    cluster.run(5)
    condition = cluster.condition(cluster.slot(), SlotCondition.ANNOTATION_UNREADABLE)
    assert cluster.slot().metadata.uid in condition.message
    assert cluster.phase(claim) == "ready"
    annotate(cluster, abandon=None)
    cluster.run(5)
    assert cluster.condition(cluster.slot(), SlotCondition.ANNOTATION_UNREADABLE) is None
