"""Locks that our own Lease did not fence: another tool's, another installation's, a former version's, nobody's."""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, ClaimCondition, Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch


def foreign_job(cluster, name):
    body = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "namespace": "lab"},
        "spec": {
            "suspend": True,
            "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "theirs"}]}},
        },
    }
    cluster.client.create_json(Job, body, "lab")


UNREADABLE = {
    "no timestamp": {names.ANNOTATION_LOCK_TIMESTAMP: None},
    "a timestamp that is none": {names.ANNOTATION_LOCK_TIMESTAMP: "a moment ago"},
    "no timeout": {names.ANNOTATION_LOCK_TIMEOUT: None},
    "a timeout with a unit": {names.ANNOTATION_LOCK_TIMEOUT: "5m"},
    "zero": {names.ANNOTATION_LOCK_TIMEOUT: "0"},
    "less than zero": {names.ANNOTATION_LOCK_TIMEOUT: "-1"},
    "not a number": {names.ANNOTATION_LOCK_TIMEOUT: "nan"},
    "no owner": {names.ANNOTATION_LOCK_OWNER: None},
}


def annotate(cluster, marks, machine="m"):
    cluster.client.patch(Node, machine, "lab", MergePatch({"metadata": {"annotations": marks}}))


def locked(cluster, machine="m"):
    return cluster.condition(cluster.slot(machine), SlotCondition.LOCKED)


def marks(cluster):
    return {key for key in cluster.slot().metadata.annotations if "lock" in key}


@pytest.mark.slow
@pytest.mark.requirement("FAULT-37", "FIELD-171")
@pytest.mark.parametrize(
    ("owner", "lease"),
    [
        ("firmware-flow/0", ""),
        ("manager-0/0", ""),
        ("manager-0/0", "uid-of-another-installations-lease"),
        ("node-controller", ""),
    ],
    ids=["another tool's", "in the former format", "another installation's", "of the first version"],
)
def test_a_lock_that_our_lease_did_not_fence_is_waited_out_and_told(cluster, owner, lease):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 300, owner, lease=lease)
    until = format_time(cluster.clock.now() + timedelta(seconds=300))
    claim = cluster.claim()
    cluster.run(290)
    assert cluster.commands() == []
    for said in (locked(cluster), cluster.condition(cluster.refetch(claim), ClaimCondition.LOCKED)):
        assert said.reason == "LockHeld"
        assert owner in said.message
        assert f"until {until}" in said.message
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
    assert cluster.commands() == ["on"]
    assert locked(cluster) is None
    assert cluster.refetch(claim).condition(ClaimCondition.LOCKED).status == "False"
    assert marks(cluster) == set()


@pytest.mark.slow
@pytest.mark.requirement("FAULT-38", "FIELD-172")
@pytest.mark.parametrize("broken", UNREADABLE.values(), ids=UNREADABLE)
def test_a_lock_that_cannot_be_read_holds_a_boot_one_window_from_its_first_sight_whoever_restarts(cluster, broken):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
    annotate(cluster, broken)
    claim = cluster.claim()
    for _ in range(4):
        cluster.run(70)
        cluster.restart()
    assert cluster.commands() == []
    said = locked(cluster)
    assert said.reason == "LockUnreadable"
    assert next(iter(broken)) in said.message
    warned = [entry for entry in cluster.reported if entry.reason == "LockUnreadable"]
    assert len(warned) == 1
    assert warned[0].type == "Warning"
    cluster.until("on", lambda: cluster.commands() == ["on"], within=40)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert marks(cluster) == set()


@pytest.mark.requirement("FAULT-38")
def test_a_lock_of_next_year_counts_from_its_first_sight(cluster):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 300, "firmware-flow/0")
    ahead = format_time(cluster.clock.now() + timedelta(days=365))
    annotate(cluster, {names.ANNOTATION_LOCK_TIMESTAMP: ahead})
    cluster.claim()
    cluster.run(290)
    assert cluster.commands() == []
    cluster.until("on", lambda: cluster.commands() == ["on"], within=20)


@pytest.mark.slow
@pytest.mark.requirement("FAULT-39")
def test_a_lock_without_an_end_holds_a_day_and_says_until_when(cluster):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 1e12, "firmware-flow/0")
    until = format_time(cluster.clock.now() + timedelta(days=1))
    cluster.create_manual_claim("by-hand")
    cluster.run(86000)
    assert cluster.commands() == []
    assert f"until {until}" in locked(cluster).message
    cluster.until("on", lambda: cluster.commands() == ["on"], within=500)


@pytest.mark.slow
@pytest.mark.requirement("FAULT-38")
def test_nonsense_that_somebody_writes_every_minute_does_not_hold_a_slot_for_ever(cluster):
    cluster.machine()
    cluster.run(1)
    claim = cluster.claim()
    for minute in range(9):
        add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
        annotate(cluster, {names.ANNOTATION_LOCK_TIMESTAMP: f"minute {minute}"})
        cluster.run(60)
    assert cluster.commands() == ["on"]
    annotate(cluster, {names.ANNOTATION_LOCK: None})
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ["on"]


def test_a_lock_on_a_slot_at_rest_is_written_about_once_and_cleared_when_it_is_over(cluster):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
    annotate(cluster, {names.ANNOTATION_LOCK_TIMEOUT: "5m"})
    since = cluster.plane.server.store.revision
    cluster.run(290)
    assert len([write for write in cluster.writes(since) if write.name == "m"]) == 1
    assert locked(cluster) is None, "it holds nothing up"
    cluster.run(20)
    assert marks(cluster) == set()


class TestAClaimThatALockHeld:
    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-40", "FIELD-173")
    def test_ends_with_the_lock_as_its_reason_and_is_no_failed_boot(self, cluster):
        cluster.machine()
        cluster.run(1)
        add_foreign_lock(cluster, "scale-down", 7200, "firmware-flow/0")
        for _ in range(4):
            claim = cluster.claim()
            cluster.until("failed", lambda claim=claim: cluster.phase(claim) == "failed", within=1000)
            assert cluster.reason(claim) == "SlotLocked"
            assert "firmware-flow/0" in cluster.refetch(claim).status.message
            assert cluster.refetch(claim).status.attempt == 1
            cluster.run(1)
            last = cluster.slot().status.last_claim
            assert (last.reason, last.attempt, last.streak_at) == ("SlotLocked", 0, None)
        assert cluster.condition(cluster.slot(), SlotCondition.EXHAUSTED) is None
        assert cluster.commands() == []

    @pytest.mark.requirement("FAULT-40")
    def test_until_too_late_ends_so_too(self, cluster):
        cluster.machine(boot_seconds=400)
        cluster.run(1)
        add_foreign_lock(cluster, "scale-down", 600, "firmware-flow/0")
        claim = cluster.claim()
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
        assert cluster.reason(claim) == "SlotLocked"
        assert "firmware-flow/0" in cluster.refetch(claim).status.message
        cluster.until("free", lambda: is_off_and_idle(cluster), within=1800)
        assert cluster.commands() == ["on", "off"]
        assert cluster.slot().status.last_claim.streak_at is None

    @pytest.mark.slow
    def test_for_a_moment_and_whose_machine_then_failed_is_a_failed_boot(self, cluster):
        cluster.machine()
        cluster.set_behaviour("m", join_refused=True)
        cluster.script("on", "m", seconds=250)
        cluster.run(1)
        add_foreign_lock(cluster, "scale-down", 5, "firmware-flow/0")
        claim = cluster.claim()
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
        assert cluster.reason(claim) == "ReadinessGateTimeout"
        cluster.run(1)
        assert cluster.slot().status.last_claim.streak_at is not None


class TestAShutdown:
    @pytest.mark.slow
    @pytest.mark.requirement("STATE-113")
    def test_is_held_up_by_a_foreign_lock_and_says_so(self, cluster):
        cluster.machine()
        claim = cluster.ready()
        add_foreign_lock(cluster, "scale-up", 300, "firmware-flow/0")
        cluster.delete_claim(claim)
        cluster.run(280)
        assert cluster.commands() == ["on"]
        assert not cluster.node().spec.unschedulable
        assert "firmware-flow/0" in locked(cluster).message
        assert cluster.condition(cluster.refetch(claim), ClaimCondition.LOCKED)
        cluster.until("free", lambda: is_off_and_idle(cluster), within=600)
        assert cluster.commands() == ["on", "off"]
        assert locked(cluster) is None

    @pytest.mark.slow
    def test_whose_drain_somebody_locks_goes_on_when_the_lock_ends(self, cluster):
        cluster.group(drain={"timeout": "20m", "force": True})
        cluster.machine()
        claim = cluster.ready()
        cluster.pod("stays", labels={"app": "stays"})
        cluster.create_pdb("stays", {"app": "stays"})
        cluster.delete_claim(claim)
        cluster.until("drains", lambda: cluster.node().spec.unschedulable, within=60)
        add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
        cluster.run(60)
        assert "firmware-flow/0" in locked(cluster).message
        assert cluster.commands() == ["on"]
        cluster.until("free", lambda: is_off_and_idle(cluster), within=2400)
        assert cluster.commands() == ["on", "off"]


class TestAnUpgradeFromTheFormerFormat:
    def former(self, cluster):
        """What the version before has left on the slot: the lock, and nothing of the Lease."""
        annotate(cluster, {names.ANNOTATION_LOCK_LEASE: None})

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-41")
    def test_in_the_middle_of_a_boot_ends_in_one_power_on(self, cluster):
        cluster.machine(boot_seconds=120)
        claim = cluster.claim()
        cluster.until("booting", lambda: cluster.power() == "booting", within=60)
        cluster.kill()
        self.former(cluster)
        cluster.start()
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
        assert cluster.commands() == ["on"]
        cluster.run(400)
        assert marks(cluster) == set()

    @pytest.mark.slow
    def test_between_lock_and_job_waits_one_window(self, cluster):
        cluster.machine()
        cluster.run(1)
        cluster.kill()
        add_foreign_lock(cluster, "scale-up", 300, "manager-1/1")
        cluster.start()
        claim = cluster.claim()
        cluster.run(290)
        assert cluster.commands() == []
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
        assert cluster.commands() == ["on"]

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-41")
    @pytest.mark.parametrize("after", [0, 5])
    def test_in_the_middle_of_a_shutdown_ends_in_one_power_off(self, cluster, after):
        cluster.machine()
        claim = cluster.ready()
        cluster.script("off", "m", seconds=60)
        cluster.delete_claim(claim)
        cluster.until("locked", lambda: marks(cluster), within=60, step=0.1)
        cluster.run(after)
        cluster.kill()
        self.former(cluster)
        cluster.start()
        cluster.until("free", lambda: is_off_and_idle(cluster), within=1200)
        assert cluster.commands() == ["on", "off"]
        cluster.run(400)
        assert marks(cluster) == set()

    def test_back_to_the_former_version_finds_the_format_that_it_knows(self, cluster):
        cluster.machine(boot_seconds=120)
        cluster.claim()
        cluster.until("booting", lambda: cluster.power() == "booting", within=60)
        found = {
            key.partition("/")[2]: value
            for key, value in cluster.slot().metadata.annotations.items()
            if key.startswith("homelab-autoscaler.dev/")
        }
        assert found.pop("lock-timestamp")
        assert found == {"operation-lock": "scale-up", "lock-owner": "manager-1/1", "lock-timeout": "300"}


@pytest.mark.slow
@pytest.mark.requirement("FAULT-42")
def test_a_lease_that_was_made_anew_costs_one_lock_window_and_no_second_command(cluster):
    cluster.machine(boot_seconds=120)
    claim = cluster.claim()
    cluster.until("booting", lambda: cluster.power() == "booting", within=60)
    cluster.kill()
    cluster.start()
    cluster.operator.leadership.lease_uid = "the-lease-that-was-made-anew"
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
    cluster.delete_claim(claim)
    cluster.until("free", lambda: is_off_and_idle(cluster), within=1200)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
def test_without_an_election_a_restart_waits_out_its_own_former_lock(cluster):
    cluster.machine()
    cluster.operator.leadership.lease_uid = ""
    claim = cluster.ready()
    cluster.group(drain={"timeout": "10m"})
    cluster.pod("stays", labels={"app": "stays"})
    cluster.create_pdb("stays", {"app": "stays"})
    cluster.delete_claim(claim)
    cluster.until("drains", lambda: cluster.node().spec.unschedulable, within=60)
    cluster.restart()
    cluster.operator.leadership.lease_uid = ""
    cluster.run(30)
    assert locked(cluster)
    cluster.until("free", lambda: is_off_and_idle(cluster), within=1800)
    assert cluster.commands() == ["on", "off"]


class TestWaitsThatWereEventsOnly:
    def waiting(self, cluster, machine="m"):
        found = cluster.condition(cluster.slot(machine), SlotCondition.WAITING)
        return found.reason if found else ""

    @pytest.mark.requirement("STATE-113", "FIELD-174")
    def test_a_taken_job_name_stands_on_slot_and_claim_while_it_is_taken(self, cluster):
        cluster.machine()
        cluster.run(1)
        claim = cluster.create_manual_claim("mine")
        foreign_job(cluster, "mine-startup")
        cluster.until("waits", lambda: self.waiting(cluster) == "JobNameTaken", within=60)
        assert cluster.condition(cluster.refetch(claim), ClaimCondition.WAITING)
        cluster.client.delete(Job, "mine-startup", "lab")
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
        assert self.waiting(cluster) == ""
        assert cluster.refetch(claim).condition(ClaimCondition.WAITING).status == "False"

    @pytest.mark.requirement("FIELD-174")
    def test_a_taken_job_name_drains_nothing(self, cluster):
        cluster.machine()
        claim = cluster.ready()
        foreign_job(cluster, "m-shutdown-1")
        cluster.delete_claim(claim)
        cluster.until("waits", lambda: self.waiting(cluster) == "JobNameTaken", within=60)
        cluster.run(60)
        assert not cluster.node().spec.unschedulable
        assert marks(cluster) == set()
        cluster.client.delete(Job, "m-shutdown-1", "lab")
        cluster.until("free", lambda: is_off_and_idle(cluster), within=300)
        assert cluster.commands() == ["on", "off"]

    def test_a_machine_that_is_on_and_was_never_used_says_when_it_goes_off(self, cluster):
        cluster.machine(boot_seconds=5)
        cluster.call_in_loop(cluster.at("m").press_button)
        cluster.until("seen", lambda: self.waiting(cluster) == "NeverUsed", within=120)

    @pytest.mark.slow
    def test_a_machine_that_was_on_before_it_was_asked_for_says_until_when_it_is_watched(self, cluster):
        cluster.machine(boot_seconds=5)
        claim = cluster.ready()
        cluster.delete_claim(claim)
        cluster.until("free", lambda: is_off_and_idle(cluster))
        cluster.kill()
        cluster.call_in_loop(cluster.at("m").press_button)
        cluster.run(60)
        claim = cluster.claim(call=Call.MANUAL)
        cluster.start()
        cluster.until("waits", lambda: self.waiting(cluster) == "LockWindow", within=60)
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
        assert self.waiting(cluster) == ""

    @pytest.mark.requirement("STATE-113")
    def test_a_machine_that_its_owner_gave_back_says_until_when_it_stays_on(self, cluster):
        cluster.machine()
        claim = cluster.ready()
        until = format_time(cluster.clock.now() + timedelta(minutes=10))
        annotate(cluster, {names.ANNOTATION_RETURN_UNTIL: until})
        cluster.kill()
        cluster.delete_claim(claim)
        metadata = {"finalizers": None}
        cluster.client.patch(type(claim), claim.name, "lab", MergePatch({"metadata": metadata}))
        cluster.start()
        cluster.until("waits", lambda: self.waiting(cluster) == "ReturnGrace", within=60)
        assert cluster.commands() == ["on"]
