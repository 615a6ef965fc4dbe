"""Annotations of ours that a hand, or a tool, filled with nonsense: what is unsafe to forget is not forgotten."""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch

GARBAGE = ["nonsense", "-1", "9" * 5000]


def annotate(cluster, **marks):
    body = {getattr(names, f"ANNOTATION_{mark.upper()}"): value for mark, value in marks.items()}
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": body}}))


def told(cluster, mark):
    return [entry for entry in cluster.reported if entry.reason == "AnnotationUnreadable" and mark in entry.message]


def made(cluster):
    return [write.name for write in cluster.writes() if (write.verb, write.resource) == ("create", "jobs")]


@pytest.mark.slow
@pytest.mark.requirement("FAULT-101", "FIELD-175")
@pytest.mark.parametrize("text", [None, *GARBAGE])
def test_no_name_of_a_shutdown_job_is_used_twice_whatever_becomes_of_the_number(cluster, text):
    cluster.machine()
    for _ in range(2):
        claim = cluster.ready()
        annotate(cluster, shutdown_seq=text)
        cluster.delete_claim(claim)
        cluster.until("free", lambda: is_off_and_idle(cluster))
        annotate(cluster, shutdown_seq=text)
        cluster.run(5)
    shutdowns = [name for name in made(cluster) if "shutdown" in name]
    assert shutdowns == ["m-shutdown-1", "m-shutdown-2"]
    assert cluster.commands() == ["on", "off", "on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("FAULT-101")
@pytest.mark.parametrize("text", [None, *GARBAGE])
def test_a_shutdown_that_runs_is_not_asked_for_again_when_its_ledger_is_spoilt(cluster, text):
    cluster.machine()
    claim = cluster.ready()
    cluster.script("off", "m", seconds=60)
    cluster.delete_claim(claim)
    cluster.until("runs", lambda: "m-shutdown-1" in made(cluster), within=120)
    annotate(cluster, shutdown_ledger=text)
    cluster.restart()
    cluster.until("free", lambda: is_off_and_idle(cluster), within=1200)
    assert cluster.commands() == ["on", "off"]
    assert len(told(cluster, names.ANNOTATION_SHUTDOWN_LEDGER)) == 1


def test_a_machine_that_was_just_told_to_go_is_not_told_again_when_job_and_ledger_are_gone(cluster):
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
    assert len(told(cluster, names.ANNOTATION_SHUTDOWN_LEDGER)) == 1
    cluster.until("free", lambda: is_off_and_idle(cluster, by_us=False), within=1200)


@pytest.mark.slow
@pytest.mark.requirement("FIELD-175")
def test_spoiling_the_ledger_buys_no_further_shutdowns_of_a_machine_that_stays_on(cluster):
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
    assert len([name for name in made(cluster) if "shutdown" in name]) <= 6


@pytest.mark.slow
@pytest.mark.requirement("FAULT-101", "FIELD-176")
@pytest.mark.parametrize("text", [*GARBAGE, "far"])
def test_a_machine_that_was_given_back_gets_its_grace_when_the_end_of_it_cannot_be_read(cluster, text):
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
    assert len(told(cluster, names.ANNOTATION_RETURN_UNTIL)) == 1
    assert cluster.condition(cluster.slot(), SlotCondition.WAITING).reason == "ReturnGrace"
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=300)


@pytest.mark.slow
def test_a_cordon_with_a_word_that_is_not_ours_is_left_to_whoever_wrote_it(cluster):
    cluster.machine()
    claim = cluster.ready()
    node = cluster.node()
    body = {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "alice"}}, "spec": {"unschedulable": True}}
    cluster.client.patch(type(node), node.name, None, MergePatch(body))
    cluster.run(600)
    assert cluster.node().spec.unschedulable
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


def test_an_abandon_that_names_nobody_gives_nothing_up_and_says_what_to_write(cluster):
    cluster.machine()
    claim = cluster.ready()
    annotate(cluster, abandon="yes please")
    cluster.run(5)
    said = cluster.condition(cluster.slot(), SlotCondition.ANNOTATION_UNREADABLE)
    assert cluster.slot().metadata.uid in said.message
    assert cluster.phase(claim) == "ready"
    annotate(cluster, abandon=None)
    cluster.run(5)
    assert cluster.condition(cluster.slot(), SlotCondition.ANNOTATION_UNREADABLE) is None
