"""Which startups count against a circuit's limit and against a pool's boot spacing."""

import json
from datetime import timedelta

import pytest
from harness.builders import job_template

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.lifecycle.startup.in_progress import NamespacedName, StartupRequest, StartupsInProgress
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

JOB = "worker-02-0a-startup"
LONG_AGO = -3600


class FakeClusterView:
    """A fake cluster view with one other machine on the same circuit and in the same pool."""

    def __init__(self, slot, claims=(), jobs=()):
        self._slot = slot
        self._claims = claims
        self._jobs = jobs

    def slots_on_circuit(self, name):
        return [self._slot] if name == self._slot.spec.circuit.name else []

    def slots_in_pool(self, pool):
        return [self._slot] if pool == NamespacedName("lab", self._slot.group) else []

    def claims_of(self, slot):
        return self._claims

    def jobs_of(self, slot):
        return self._jobs


@pytest.fixture
def make_other_slot(make):
    def build(**metadata):
        return make.slot("worker-02", spec={"circuit": {"name": "garage"}}, metadata=metadata)

    return build


def startup_request(make, **overrides):
    fields = {"circuit": "", "spacing": None, **overrides}
    return StartupRequest(
        NamespacedName("lab", "worker-01"), "uid-mine", make.at(0), pool=NamespacedName("lab", "pool"), **fields
    )


def other_claim(make, phase="booting", **overrides):
    return make.claim(
        "worker-02-0a", phase, slot="worker-02", **{"jobName": JOB, "startedAt": timestamp(make, -30), **overrides}
    )


def timestamp(make, seconds):
    return make.at(seconds).isoformat().replace("+00:00", "Z")


def wait_reason(make, settings, view, **overrides):
    """Return the reason and the end of the wait for a startup of worker-01, or None if it may start."""
    wait = StartupsInProgress(view, make.at(0), settings).check(startup_request(make, **overrides))
    return None if wait is None else (wait.condition.reason, wait.until)


@pytest.mark.parametrize(
    ("phase", "overrides", "counts"),
    [
        ("booting", {}, True),
        ("booting", {"deleting": True, "committed": True}, False),
        ("booting", {"jobName": "", "startedAt": None}, False),
        ("booting", {"startedAt": LONG_AGO}, False),
        ("pending", {"jobName": ""}, False),
        ("ready", {}, False),
        ("failed", {}, False),
    ],
)
def test_booting_claim_occupies_circuit_until_it_is_stuck(make, settings, make_other_slot, phase, overrides, counts):
    if overrides.get("startedAt") == LONG_AGO:
        overrides = {"startedAt": timestamp(make, LONG_AGO)}
    view = FakeClusterView(make_other_slot(), [other_claim(make, phase, **overrides)])
    assert wait_reason(make, settings, view, circuit="garage") == (("CircuitBusy", None) if counts else None)
    assert wait_reason(make, settings, view, circuit="attic") is None


@pytest.mark.parametrize(
    ("created", "overrides", "counts"),
    [
        (-5, {"suspend": True}, True),
        (LONG_AGO, {"suspend": True}, False),
        (LONG_AGO, {}, True),
        (-5, {"done": True}, False),
    ],
)
def test_startup_job_occupies_circuit_unless_finished_or_long_suspended(
    make, settings, make_other_slot, created, overrides, counts
):
    job = startup_job(make, created, **overrides)
    assert bool(wait_reason(make, settings, FakeClusterView(make_other_slot(), jobs=[job]), circuit="garage")) is counts


def startup_job(make, created, *, suspend=False, done=False):
    status = {"conditions": [{"type": "Complete", "status": "True"}]} if done else {}
    if not suspend:
        status["startTime"] = timestamp(make, created)
    return Job.from_json(
        {
            "metadata": {
                "name": JOB,
                "namespace": "lab",
                "uid": "uid-job",
                "creationTimestamp": timestamp(make, created),
                "labels": {names.LABEL_JOB_TYPE: names.JOB_TYPE_STARTUP, names.LABEL_NODE: "worker-02"},
            },
            "spec": {"suspend": suspend, "template": job_template("startup", "worker-02")},
            "status": status,
        }
    )


def test_boot_spacing_counts_from_last_power_request_in_pool(make, settings, make_other_slot):
    minute = timedelta(minutes=1)
    powered_on_claim = other_claim(make, "ready", powerRequestedAt=timestamp(make, -20))
    assert wait_reason(make, settings, FakeClusterView(make_other_slot(), [powered_on_claim]), spacing=minute) == (
        "BootSpacing",
        make.at(40),
    )
    running, waiting = startup_job(make, -10), startup_job(make, -10, suspend=True)
    assert wait_reason(
        make, settings, FakeClusterView(make_other_slot(), [powered_on_claim], [running]), spacing=minute
    ) == ("BootSpacing", make.at(50))
    assert wait_reason(
        make, settings, FakeClusterView(make_other_slot(), [powered_on_claim], [waiting]), spacing=minute
    ) == ("BootSpacing", make.at(60))
    assert (
        wait_reason(make, settings, FakeClusterView(make_other_slot(), [powered_on_claim]), spacing=minute / 4) is None
    )


@pytest.mark.parametrize(("cancelled", "expected"), [(False, "BootSpacing"), (True, None)])
def test_boot_spacing_uses_slot_annotation_when_claim_and_job_are_gone(
    make, settings, make_other_slot, cancelled, expected
):
    pending_shutdown = {
        "claimUid": "gone",
        "pendingSince": timestamp(make, -20),
        "completedAt": timestamp(make, -5),
        **({"cancelled": True} if cancelled else {}),
    }
    slot = make_other_slot(annotations={PendingShutdown.annotation: json.dumps(pending_shutdown)})
    found = wait_reason(make, settings, FakeClusterView(slot), spacing=timedelta(minutes=1))
    assert (found[0] if found else None) == expected


def test_admitted_startup_blocks_next_one_on_same_circuit(make, settings, make_other_slot):
    startups = StartupsInProgress(FakeClusterView(make_other_slot()), make.at(0), settings)
    first = startup_request(make, circuit="garage", spacing=timedelta(seconds=30))
    second = StartupRequest(
        NamespacedName("lab", "worker-03"), "uid-3", make.at(1), "garage", NamespacedName("lab", "pool"), None
    )
    assert startups.check(first) is None
    assert startups.check(second) is None
    startups.add(first)
    assert startups.check(first) is None
    assert startups.check(second).condition.reason == "CircuitBusy"


@pytest.mark.parametrize(("age", "counts"), [(1029, True), (1030, False), (1031, False)])
def test_a_stuck_boot_stops_counting_after_the_boot_budget_and_one_lock_timeout(
    make, settings, make_other_slot, age, counts
):
    """A boot stops counting after 1030 s: the boot budget of 730 s plus the lock timeout of 300 s."""
    for view in (
        FakeClusterView(make_other_slot(), [other_claim(make, startedAt=timestamp(make, -age))]),
        FakeClusterView(make_other_slot(), [other_claim(make, startedAt=None, created=-age)]),
        FakeClusterView(make_other_slot(), jobs=[startup_job(make, -age, suspend=True)]),
    ):
        assert bool(wait_reason(make, settings, view, circuit="garage")) is counts


def test_a_shutdown_job_does_not_count_as_a_boot(make, settings, make_other_slot):
    view = FakeClusterView(make_other_slot(), jobs=[make.job("shutdown"), make.job("backup")])
    assert wait_reason(make, settings, view, circuit="garage", spacing=timedelta(minutes=1)) is None


def test_a_circuit_with_more_boots_than_its_limit_is_busy(make, settings, make_other_slot):
    startups = StartupsInProgress(FakeClusterView(make_other_slot(), [other_claim(make)]), make.at(0), settings)
    startups.add(
        StartupRequest(
            NamespacedName("lab", "worker-03"), "uid-3", make.at(0), "garage", NamespacedName("lab", "pool"), None
        )
    )
    assert startups.check(startup_request(make, circuit="garage")).condition.reason == "CircuitBusy"


@pytest.mark.parametrize(("seconds_ahead", "wait"), [(2, 32), (30, 60), (31, None), (86400, None)])
def test_future_power_request_counts_only_within_one_boot_spacing(make, settings, make_other_slot, seconds_ahead, wait):
    view = FakeClusterView(make_other_slot(), [other_claim(make, powerRequestedAt=timestamp(make, seconds_ahead))])
    found = wait_reason(make, settings, view, spacing=timedelta(seconds=30))
    assert (found and found[1]) == (wait and make.at(wait))
