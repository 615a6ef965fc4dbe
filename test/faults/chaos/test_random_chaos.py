"""Random manual changes and API denials while claims are created and deleted.

No machine may get stuck or receive a wrong power command. `make test-all` runs a few seeds, including ones that found
bugs. Set `CHAOS_SEEDS=25` to run 25 seeds and `CHAOS_FIRST=7` to start at seed 7.
"""

import contextlib
import os
import random
from dataclasses import replace
from datetime import timedelta

import pytest
import structlog
from harness import monitors
from harness.monitors.base import RunHistory, TargetRead
from harness.record import ObjectChange, PowerChange, PowerCommand, RunRecord, change_from_write, sort_chronologically
from harness.scenarios.result import CANARY_PASSWORD
from virtual.chaos import ChaosMonkey
from virtual.cluster import NAMESPACE
from virtual.queries import OPERATOR_USER
from virtual.runner import BOOT_SECONDS, FaultyCluster

from homelab_api import names
from homelab_api.core import Secret
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.provider.errors import CallError

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

FIRST_SEED = int(os.environ.get("CHAOS_FIRST", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ["CHAOS_SEEDS"])) if "CHAOS_SEEDS" in os.environ else (0, 1, 4)
ACTION_COUNT = 60
MACHINES = {
    "a": {},
    "b": {"stop_seconds": 40.0},
    "c": {"boot_seconds": 1e9},
}
"""A normal machine, one that shuts down slowly and one that never joins the cluster."""


def pod_spec(command, name):
    volumes = [{"name": "bmc", "mountPath": "/etc/bmc", "secretName": "bmc"}]
    return {"image": "power", "command": [command, name], "volumes": volumes}


class ChaosCluster(FaultyCluster):
    """A cluster that records changes for all machines and tracks writes by users other than the operator."""

    def __init__(self):
        super().__init__(None, 0, armed=False)
        self.versions_by_others = set()
        self.targets = []

    def record_target_size(self):
        """Record the target size that Cluster Autoscaler would read now."""
        with contextlib.suppress(CallError):
            self.targets.append(TargetRead(self.clock.now(), self.target_size(), settled=False))

    def _record_write(self, write):
        change = change_from_write(write)
        if change is not None and (write.namespace == NAMESPACE or change.name.startswith("node-")):
            self.record.add(change)
            if write.user != OPERATOR_USER:
                self.versions_by_others.add(change.version)


@pytest.fixture
def cluster():
    with ChaosCluster() as running:
        running.start_recording()
        running.start()
        secret = {
            "metadata": {"name": "bmc", "namespace": NAMESPACE},
            "data": Secret.encode({"pw": CANARY_PASSWORD.encode()}),
        }
        running.client.create_json(Secret, secret, NAMESPACE)
        for name, behaviour in MACHINES.items():
            slot = {"startupPodSpec": pod_spec("on", name), "shutdownPodSpec": pod_spec("off", name)}
            running.add_machine(name, slot=slot, **behaviour)
        yield running


@pytest.mark.timeout(150)
@pytest.mark.parametrize("seed", SEEDS)
def test_random_chaos_leaves_no_machine_stuck_or_wrongly_powered(cluster, seed):
    rng = random.Random(seed)
    chaos = ChaosMonkey(cluster, rng, list(MACHINES))
    cluster.set_behaviour("a", boot_seconds=BOOT_SECONDS[seed % len(BOOT_SECONDS)])
    cluster.run(5)
    for _ in range(ACTION_COUNT):
        change_random_claim(cluster, rng)
        cluster.run(rng.choice((0.2, 1, 5, 30, 120)))
        chaos.act()
        cluster.run(rng.choice((0, 0.1, 0.5, 2, 20)))
        cluster.record_target_size()
    chaos.stop_denying()
    chaos.fix_damaged_records()
    action_log = "\n".join(chaos.action_log)
    cluster.until(
        "every slot has settled", lambda: all(is_settled(cluster, name) for name in MACHINES), within=4 * 3600
    )
    for claim in cluster.claims():
        if claim.active and not claim.deleting:
            cluster.delete_claim(claim)
    cluster.until("every machine is off", lambda: all(is_settled(cluster, name) for name in MACHINES), within=4 * 3600)
    assert "\n".join(violations(cluster, chaos)) == "", action_log


def change_random_claim(cluster, rng):
    """Randomly create or delete a claim for one machine."""
    name = rng.choice(list(MACHINES))
    active = [claim for claim in cluster.claims() if claim.slot_name == name and claim.active and not claim.deleting]
    if active and rng.random() < 0.3:
        cluster.delete_claim(rng.choice(active))
    elif not active and rng.random() < 0.5 and not has_unrecorded_claim(cluster, name):
        with contextlib.suppress(SlotUnavailableError):
            cluster.create_claim(name)


def has_unrecorded_claim(cluster, name):
    """Return True if a finished claim is not yet recorded as the slot's last claim.

    Such a claim still has the name that the next claim needs. Waiting for it would never end, because the wait does not
    advance virtual time.
    """
    last = cluster.slot(name).status.last_claim
    ended = [claim.uid for claim in cluster.claims() if claim.slot_name == name and not claim.active]
    return any(last is None or uid != last.uid for uid in ended)


def is_settled(cluster, name):
    """Return True if the power state matches the claims. A machine without a Node may stay on."""
    slot, claims = cluster.slot(name), [claim for claim in cluster.claims() if claim.slot_name == name]
    if any(not job.finished for job in cluster.jobs() if job.name.startswith(f"{name}-")):
        return False
    active = [claim for claim in claims if claim.active]
    if active:
        (claim,) = active
        return not claim.deleting and claim.phase == "ready" and claim.committed and cluster.power(name) == "up"
    return (
        (cluster.power(name) == "off" or cluster.node(name) is None)
        and not any(claim.committed for claim in claims)
        and names.ANNOTATION_LOCK not in slot.metadata.annotations
    )


class CompletedWhenOff(monitors.CompletedWhenOff):
    """Ignore claim changes by other users, such as removing the finalizer."""

    versions_by_others = frozenset()

    def observe(self, entry, state):
        if isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.version in self.versions_by_others:
            return iter(())
        return super().observe(entry, state)


class ToleratesDenials:
    """Mixin that tolerates delays during an API denial and for two idle resyncs after it."""

    denial_periods = ()

    def is_excused(self, at, state):
        margin = timedelta(seconds=2 * state.history.settings.idle_resync)
        return any(begin <= at <= end + margin for begin, end, _ in self.denial_periods)


class NoStaleLocksOrCordons(ToleratesDenials, monitors.NoStaleLocksOrCordons):
    """Allow an expired lock to remain while the API server denies its operation."""

    def _overdue(self, name, slot, at, state):
        return iter(()) if self.is_excused(at, state) else super()._overdue(name, slot, at, state)


class ReadyOrEndedInTime(ToleratesDenials, monitors.ReadyOrEndedInTime):
    """Allow a claim to finish late while the API server denies its status updates."""

    def _is_overdue(self, claim, at, state):
        return not self.is_excused(at, state) and super()._is_overdue(claim, at, state)


ADAPTED_MONITORS = (CompletedWhenOff, NoStaleLocksOrCordons, ReadyOrEndedInTime)
STANDARD_MONITORS = tuple(
    monitor
    for monitor in monitors.MONITORS
    if not any(issubclass(adapted_monitor, monitor) for adapted_monitor in ADAPTED_MONITORS)
)


def violations(cluster, chaos):
    """Return the safety violations found in the recorded history.

    Jobs are checked with their original labels and owners. A command from a Job that another user unsuspended counts as
    manual.
    """
    record = RunRecord(NAMESPACE)
    run_details = {"versions_by_others": frozenset(cluster.versions_by_others), "denial_periods": tuple(chaos.denials)}
    adapted = [type(monitor.__name__, (monitor,), run_details) for monitor in ADAPTED_MONITORS]
    original_metadata = {}
    manually_unsuspended = set()
    job_uid_by_name = {}
    commands = [PowerCommand.of(entry) for entry in cluster.room.ledger.entries()]
    for entry in sort_chronologically([*cluster.record.entries(), *commands]):
        if isinstance(entry, PowerCommand):
            uid = job_uid_by_name.get(entry.sender, "")
            record.add(replace(entry, sender="hand" if uid in manually_unsuspended else f"{entry.sender}~{uid}"))
            continue
        if isinstance(entry, ObjectChange) and entry.kind == "job":
            if entry.created:
                job_uid_by_name[entry.name] = entry.uid
            entry = with_original_metadata(entry, original_metadata)  # noqa: PLW2901 - same entry with its original metadata
            if monitors.base.unsuspended_job(entry) is not None and entry.version in cluster.versions_by_others:
                manually_unsuspended.add(entry.uid)
        record.add(entry)
    for name in MACHINES:
        for at, power in cluster.simulated_machine(name).history:
            record.add(PowerChange(at, name, power.value))
    history = RunHistory(
        entries=record.entries(),
        settings=cluster.settings,
        requests=[write for injector in cluster.injectors for write in injector.writes],
        targets=cluster.targets,
        logs=[event.message for event in cluster.reported],
        canary=CANARY_PASSWORD,
        ended_at=cluster.time.now(),
    )
    found = monitors.check(history, (*STANDARD_MONITORS, *adapted))
    # The operator cannot enforce the shutdown limit of a slot whose record of past shutdowns was destroyed.
    uncounted = tuple(f"S6: slot {slot} was asked to stop" for slot in chaos.lost_shutdown_records)
    tally = (
        f"{len(chaos.action_log)} manual changes, {chaos.denied_count} requests denied, {len(commands)} power commands"
    )
    structlog.get_logger().info("chaos run finished", tally=tally, found=found)
    return [line for line in found if not line.startswith(uncounted)]


def with_original_metadata(entry, original_metadata):
    """Return the Job change with the Job's original labels and owners.

    Claim and Job names are reused, so the UID is appended to make the name unique.
    """
    first = original_metadata.setdefault(entry.uid, (entry.after or entry.before)["metadata"])
    kept = {field: first.get(field) for field in ("labels", "ownerReferences")}
    name = f"{entry.name}~{entry.uid}"

    def restore(body):
        return body and {**body, "metadata": {**body["metadata"], **kept, "name": name}}

    return replace(entry, name=name, before=restore(entry.before), after=restore(entry.after))
