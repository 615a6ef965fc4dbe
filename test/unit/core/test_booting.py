"""What counts as a boot on a circuit, and as a request to start in a pool."""

import json
from datetime import timedelta

import pytest

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.lifecycle.startup.in_progress import NamespacedName, StartupRequest, StartupsInProgress

JOB = "worker-02-0a-startup"
LONG_AGO = -3600


class Facts:
    """One other machine, on the same circuit and in the same pool."""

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
def other(make):
    def build(**metadata):
        return make.slot("worker-02", spec={"circuit": {"name": "garage"}}, metadata=metadata)

    return build


def wanted(make, **how):
    asks = {"circuit": "", "spacing": None, **how}
    return StartupRequest(
        NamespacedName("lab", "worker-01"), "uid-mine", make.at(0), pool=NamespacedName("lab", "pool"), **asks
    )


def claim(make, phase="booting", **how):
    return make.claim("worker-02-0a", phase, slot="worker-02", **{"jobName": JOB, "startedAt": text(make, -30), **how})


def text(make, seconds):
    return make.at(seconds).isoformat().replace("+00:00", "Z")


def waits(make, settings, facts, **how):
    wait = StartupsInProgress(facts, make.at(0), settings).check(wanted(make, **how))
    return None if wait is None else (wait.condition.reason, wait.until)


@pytest.mark.parametrize(
    ("phase", "how", "counts"),
    [
        ("booting", {}, True),
        ("booting", {"marked": True, "committed": True}, False),
        ("booting", {"jobName": "", "startedAt": None}, False),
        ("booting", {"startedAt": LONG_AGO}, False),
        ("pending", {"jobName": ""}, False),
        ("ready", {}, False),
        ("failed", {}, False),
    ],
)
def test_a_machine_boots_while_its_claim_waits_for_it_and_no_longer_than_an_operation_may_last(
    make, settings, other, phase, how, counts
):
    if how.get("startedAt") == LONG_AGO:
        how = {"startedAt": text(make, LONG_AGO)}
    facts = Facts(other(), [claim(make, phase, **how)])
    assert waits(make, settings, facts, circuit="garage") == (("CircuitBusy", None) if counts else None)
    assert waits(make, settings, facts, circuit="attic") is None


@pytest.mark.parametrize(
    ("created", "how", "counts"),
    [
        (-5, {"suspend": True}, True),
        (LONG_AGO, {"suspend": True}, False),
        (LONG_AGO, {}, True),
        (-5, {"done": True}, False),
    ],
)
def test_a_startup_job_counts_from_its_creation_to_its_end_and_not_when_nobody_comes_to_release_it(
    make, settings, other, created, how, counts
):
    job = startup(make, created, **how)
    assert bool(waits(make, settings, Facts(other(), jobs=[job]), circuit="garage")) is counts


def startup(make, created, *, suspend=False, done=False):
    status = {"conditions": [{"type": "Complete", "status": "True"}]} if done else {}
    if not suspend:
        status["startTime"] = text(make, created)
    return Job.from_json(
        {
            "metadata": {
                "name": JOB,
                "namespace": "lab",
                "uid": "uid-job",
                "creationTimestamp": text(make, created),
                "labels": {names.LABEL_JOB_TYPE: names.JOB_TYPE_STARTUP, names.LABEL_NODE: "worker-02"},
            },
            "spec": {"suspend": suspend},
            "status": status,
        }
    )


def test_a_pool_counts_from_the_last_request_to_any_of_its_machines(make, settings, other):
    minute = timedelta(minutes=1)
    asked = claim(make, "ready", powerRequestedAt=text(make, -20))
    assert waits(make, settings, Facts(other(), [asked]), spacing=minute) == ("BootSpacing", make.at(40))
    running, waiting = startup(make, -10), startup(make, -10, suspend=True)
    assert waits(make, settings, Facts(other(), [asked], [running]), spacing=minute) == ("BootSpacing", make.at(50))
    assert waits(make, settings, Facts(other(), [asked], [waiting]), spacing=minute) == ("BootSpacing", make.at(60))
    assert waits(make, settings, Facts(other(), [asked]), spacing=minute / 4) is None


@pytest.mark.parametrize(("void", "expected"), [(False, "BootSpacing"), (True, None)])
def test_a_request_is_remembered_by_its_slot_when_claim_and_job_are_gone(make, settings, other, void, expected):
    debt = {"claim": "gone", "since": text(make, -20), "paidAt": text(make, -5), **({"void": True} if void else {})}
    slot = other(annotations={names.ANNOTATION_POWER_DEBT: json.dumps(debt)})
    found = waits(make, settings, Facts(slot), spacing=timedelta(minutes=1))
    assert (found[0] if found else None) == expected


def test_of_those_who_begin_now_the_next_ones_take_note(make, settings, other):
    present = StartupsInProgress(Facts(other()), make.at(0), settings)
    first = wanted(make, circuit="garage", spacing=timedelta(seconds=30))
    second = StartupRequest(
        NamespacedName("lab", "worker-03"), "uid-3", make.at(1), "garage", NamespacedName("lab", "pool"), None
    )
    assert present.check(first) is None
    assert present.check(second) is None
    present.add(first)
    assert present.check(first) is None
    assert present.check(second).condition.reason == "CircuitBusy"


@pytest.mark.parametrize(("age", "counts"), [(1029, True), (1030, False), (1031, False)])
def test_a_stuck_boot_stops_counting_after_the_boot_budget_and_one_lock_timeout(make, settings, other, age, counts):
    for facts in (
        Facts(other(), [claim(make, startedAt=text(make, -age))]),
        Facts(other(), [claim(make, startedAt=None, created=-age)]),
        Facts(other(), jobs=[startup(make, -age, suspend=True)]),
    ):
        assert bool(waits(make, settings, facts, circuit="garage")) is counts


def test_a_shutdown_job_does_not_count_as_a_boot(make, settings, other):
    facts = Facts(other(), jobs=[make.job("shutdown"), make.job("backup")])
    assert waits(make, settings, facts, circuit="garage", spacing=timedelta(minutes=1)) is None


def test_a_circuit_with_more_boots_than_its_limit_is_busy(make, settings, other):
    present = StartupsInProgress(Facts(other(), [claim(make)]), make.at(0), settings)
    present.add(
        StartupRequest(
            NamespacedName("lab", "worker-03"), "uid-3", make.at(0), "garage", NamespacedName("lab", "pool"), None
        )
    )
    assert present.check(wanted(make, circuit="garage")).condition.reason == "CircuitBusy"
