"""When a claim reuses the startup of the claim that it superseded, instead of sending a second power-on command."""

import json

import pytest
from harness.builders import Builders, timestamp_at

from homelab_api.core import CoreNode, Job
from homelab_autoscaler.lifecycle.startup.reuse import (
    find_reusable_startup,
    has_predecessor_job,
    running_predecessor_job,
)
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

make = Builders()
JOB = "worker-01-startup-1"


def superseded_claim(**changes):
    status = {"phase": "failed", "reason": "Superseded", "jobName": JOB, "powerRequestedAt": timestamp_at(0)}
    return make.claim("old", **{**status, "finishedAt": timestamp_at(5), **changes})


def startup_job(end="Complete", *, started=None, deleted=False, **options):
    body = make.job("startup", end, **{"owner": "uid-old", **options}).to_json()
    body["status"] = {**body.get("status", {}), "startTime": started}
    body["metadata"]["deletionTimestamp"] = timestamp_at(1) if deleted else None
    return Job.from_json(body)


def node(ready, since):
    condition = {"type": "Ready", "status": ready, "lastTransitionTime": timestamp_at(since)}
    return CoreNode.from_json({"metadata": {"name": "node-worker-01"}, "status": {"conditions": [condition]}})


def slot(annotation, **value):
    return make.slot(metadata={"annotations": {annotation: json.dumps(value)}})


def make_snapshot(*, claims=None, new=None, jobs=None, at=10, **options):
    new = make.claim("new", **{"phase": "pending", "created": 5, **(new or {})})
    return make.snapshot(*(claims or [superseded_claim()]), new, jobs=jobs or [startup_job()], at=at, **options)


SLOW_POOL = make.group(maxNodeProvisionTime="20m")
# Each case has the arguments of `make_snapshot` and the reused power-on time, or None if nothing is reused.
CASES = {
    "just before the registration timeout": ({"at": 389}, 0),
    "at the registration timeout": ({"at": 390}, None),
    "after the registration timeout": ({"at": 391}, None),
    "just before the timeout of a slow pool": ({"at": 859, "group": SLOW_POOL}, 0),
    "at the timeout of a slow pool": ({"at": 860, "group": SLOW_POOL}, None),
    "Job has a start time": ({"jobs": [startup_job(started=timestamp_at(2))]}, 2),
    "power-on time is unknown": ({"claims": [superseded_claim(powerRequestedAt=None)]}, None),
    "Job failed": ({"jobs": [startup_job("Failed")]}, None),
    "Job still runs": ({"jobs": [startup_job(None)]}, None),
    "Job of an unrelated claim": ({"jobs": [startup_job(owner="uid-other", name="other")]}, None),
    "Job that the old claim reused": ({"jobs": [startup_job(owner="uid-other")]}, 0),
    "old claim was ready": ({"claims": [superseded_claim(readyAt=timestamp_at(3))]}, None),
    "old claim timed out": ({"claims": [superseded_claim(reason="DeadlineExceeded", finishedAt=None)]}, None),
    "new claim has its own Job": ({"new": {"phase": "booting", "jobName": "own"}}, None),
    "Job of the new claim was deleted unused": ({"new": {"phase": "booting"}}, 0),
    "new claim is being deleted": ({"new": {"deleting": True, "committed": True}}, None),
    "machine is reclaimed": ({"reclaim": make.reclaim()}, None),
    "node is Ready": ({"node": node("True", 5)}, None),
    "node is starting": ({"node": node("False", 5)}, 0),
    "heartbeat lost before the power-on": ({"node": node("Unknown", -1)}, 0),
    "heartbeat lost at the power-on": ({"node": node("Unknown", 0)}, None),
    "heartbeat lost after the power-on": ({"node": node("Unknown", 1)}, None),
    "earlier shutdown Job": (
        {"jobs": [startup_job(), make.job("shutdown", "Complete", owner="uid-old", created=-1)]},
        0,
    ),
    "later shutdown Job": ({"jobs": [startup_job(), make.job("shutdown", "Complete", created=1)]}, None),
    "later shutdown began": ({"slot": slot(ShutdownRecord.annotation, recentShutdownTimes=[timestamp_at(1)])}, None),
    "later shutdown succeeded": (
        {"slot": slot(PendingShutdown.annotation, pendingSince=timestamp_at(0), completedAt=timestamp_at(1))},
        None,
    ),
    "other claim failed later": (
        {"claims": [superseded_claim(), make.claim("other", "failed", finishedAt=timestamp_at(1))]},
        None,
    ),
}


@pytest.mark.parametrize(("changes", "powered_on_at"), CASES.values(), ids=CASES)
def test_a_boot_is_reused_only_while_the_machine_is_known_to_be_starting(settings, changes, powered_on_at):
    boot = find_reusable_startup(make_snapshot(**changes), settings)
    expected = None if powered_on_at is None else (JOB, "old", make.at(powered_on_at))
    assert (boot and (boot.job.name, boot.claim.name, boot.requested_at)) == expected


@pytest.mark.parametrize(
    ("job", "waits"),
    [
        (startup_job(None), True),
        (startup_job(), False),
        (startup_job(None, suspended=True), False),
        (startup_job(None, deleted=True), False),
        (make.job("shutdown", owner="uid-old"), False),
    ],
)
def test_the_new_claim_waits_only_for_a_running_startup_job(job, waits):
    assert running_predecessor_job(make_snapshot(jobs=[job])) == (job if waits else None)


def test_reuse_is_expected_only_if_the_old_claim_has_a_job_and_the_new_claim_has_none():
    assert has_predecessor_job(make_snapshot())
    assert not has_predecessor_job(make_snapshot(claims=[superseded_claim(jobName="")]))
    assert not has_predecessor_job(make_snapshot(new={"phase": "booting", "jobName": "own"}))
