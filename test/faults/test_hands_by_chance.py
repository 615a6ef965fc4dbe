"""Hands and refusals in any order, at any moment, while claims come and go: no machine is stranded, none is powered
wrongly. On virtual time, with true numbers.

`make test-all` runs a few seeds, among them those that once found something; `HANDS_SEEDS=25` runs so many,
`HANDS_FIRST=7` begins with another one.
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
from virtual.runner import FaultyCluster

from homelab_api import names
from homelab_api.core import Secret
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.provider.errors import CallError

pytestmark = [pytest.mark.faults, pytest.mark.slow]

FIRST = int(os.environ.get("HANDS_FIRST", "0"))
SEEDS = range(FIRST, FIRST + int(os.environ["HANDS_SEEDS"])) if "HANDS_SEEDS" in os.environ else (0, 1, 4)
ACTS = 60
MACHINES = {
    "a": {},
    "b": {"stop_seconds": 40.0},
    "c": {"boot_seconds": 1e9},
}
"""One as any other, one that takes its time to go off, one that never joins."""


WAYS = (("startup", "on"), ("shutdown", "off"))


def script(word, name):
    volumes = [{"name": "bmc", "mountPath": "/etc/bmc", "secretName": "bmc"}]
    return {"image": "power", "command": [word, name], "volumes": volumes}


class HandedCluster(FaultyCluster):
    """Records all machines, and which writes were not the operator's."""

    def __init__(self):
        super().__init__(None, 0, armed=False)
        self.by_others = set()
        self.targets = []

    def ask(self):
        """What the autoscaler is told now."""
        with contextlib.suppress(CallError):
            self.targets.append(TargetRead(self.clock.now(), self.target(), settled=False))

    def _record_write(self, write):
        change = change_from_write(write)
        if change is not None and (write.namespace == NAMESPACE or change.name.startswith("node-")):
            self.record.add(change)
            if write.user != OPERATOR_USER:
                self.by_others.add(change.version)


@pytest.fixture
def cluster():
    with HandedCluster() as running:
        running.start_recording()
        running.start()
        secret = {
            "metadata": {"name": "bmc", "namespace": NAMESPACE},
            "data": Secret.encode({"pw": CANARY_PASSWORD.encode()}),
        }
        running.client.create_json(Secret, secret, NAMESPACE)
        for name, behaviour in MACHINES.items():
            running.machine(name, slot={f"{way}PodSpec": script(word, name) for way, word in WAYS}, **behaviour)
        yield running


@pytest.mark.timeout(150)
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.matrix
def test_whatever_hands_do_no_machine_is_stranded_or_powered_wrongly(cluster, seed):
    chance = random.Random(seed)
    hands = ChaosMonkey(cluster, chance, list(MACHINES))
    cluster.run(5)
    for _ in range(ACTS):
        change_a_mind(cluster, chance)
        cluster.run(chance.choice((0.2, 1, 5, 30, 120)))
        hands.act()
        cluster.run(chance.choice((0, 0.1, 0.5, 2, 20)))
        cluster.ask()
    hands.settle()
    story = "\n".join(hands.action_log)
    cluster.until(
        "every slot has found its end", lambda: all(over(cluster, name) for name in MACHINES), within=4 * 3600
    )
    for claim in cluster.claims():
        if claim.active and not claim.deleting:
            cluster.delete_claim(claim)
    cluster.until("every machine is off", lambda: all(over(cluster, name) for name in MACHINES), within=4 * 3600)
    assert "\n".join(violations(cluster, hands)) == "", story


def change_a_mind(cluster, chance):
    """The autoscaler, a schedule or a person asks for a machine, or withdraws what was asked for."""
    name = chance.choice(list(MACHINES))
    live = [claim for claim in cluster.claims() if claim.slot_name == name and claim.active and not claim.deleting]
    if live and chance.random() < 0.3:
        cluster.delete_claim(chance.choice(live))
    elif not live and chance.random() < 0.5 and not undigested(cluster, name):
        with contextlib.suppress(SlotUnavailableError):
            cluster.claim(name)


def undigested(cluster, name):
    """An ended claim holds the name that the next one has; to wait for it takes no time here, and so has no end."""
    last = cluster.slot(name).status.last_claim
    ended = [claim.uid for claim in cluster.claims() if claim.slot_name == name and not claim.active]
    return any(last is None or uid != last.uid for uid in ended)


def over(cluster, name):
    """What is wanted is on, what is not is off, or the slot says that nobody knows and a person has to look."""
    slot, claims = cluster.slot(name), [claim for claim in cluster.claims() if claim.slot_name == name]
    if any(not job.finished for job in cluster.jobs() if job.name.startswith(f"{name}-")):
        return False
    live = [claim for claim in claims if claim.active]
    if live:
        (claim,) = live
        return not claim.deleting and claim.phase == "ready" and claim.committed and cluster.power(name) == "up"
    return (
        (cluster.power(name) == "off" or cluster.condition(slot, "PowerUnknown") is not None)
        and not any(claim.committed for claim in claims)
        and names.ANNOTATION_LOCK not in slot.metadata.annotations
    )


# --- the guarantees --------------------------------------------------------------------------------------------


class CompletedWhenOff(monitors.CompletedWhenOff):
    """A hand that strips a claim lets nothing go: it only makes it harder."""

    by_others = frozenset()

    def observe(self, entry, state):
        if isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.version in self.by_others:
            return iter(())
        return super().observe(entry, state)


class RefusalsTakeTime:
    """What was refused is tried again within an idle resync after the refusal's end: it cannot be over before that."""

    refused = ()

    def excused(self, at, stage):
        rest = timedelta(seconds=2 * stage.history.settings.idle_resync)
        return any(begin <= at <= end + rest for begin, end, _ in self.refused)


class NothingOutlivesItsOperation(RefusalsTakeTime, monitors.NoStaleLocksOrCordons):
    """A lock that expired while its operation is refused holds nobody; it stays until the operation goes on."""

    def _overdue(self, name, slot, at, state):
        return iter(()) if self.excused(at, state) else super()._overdue(name, slot, at, state)


class ReadyOrEndedInTime(RefusalsTakeTime, monitors.ReadyOrEndedInTime):
    """A claim whose status must not be written ends when it may."""

    def _is_overdue(self, claim, at, state):
        return not self.excused(at, state) and super()._is_overdue(claim, at, state)


ADAPTED = (CompletedWhenOff, NothingOutlivesItsOperation, ReadyOrEndedInTime)
WATCHED = tuple(kind for kind in monitors.MONITORS if not any(issubclass(ours, kind) for ours in ADAPTED))


def violations(cluster, hands):
    """What the monitors of the guarantees say; Jobs are what they were made as, and what hands let run is by hand."""
    record = RunRecord(NAMESPACE)
    known = {"by_others": frozenset(cluster.by_others), "refused": tuple(hands.denials)}
    adapted = [type(kind.__name__, (kind,), known) for kind in ADAPTED]
    made, let_run, latest = {}, set(), {}
    commands = [PowerCommand.of(entry) for entry in cluster.room.ledger.entries()]
    for entry in sort_chronologically([*cluster.record.entries(), *commands]):
        if isinstance(entry, PowerCommand):
            uid = latest.get(entry.sender, "")
            record.add(replace(entry, sender="hand" if uid in let_run else f"{entry.sender}~{uid}"))
            continue
        if isinstance(entry, ObjectChange) and entry.kind == "job":
            if entry.created:
                latest[entry.name] = entry.uid
            entry = as_made(entry, made)  # noqa: PLW2901 - the same entry, undisguised
            if monitors.base.unsuspended_job(entry) is not None and entry.version in cluster.by_others:
                let_run.add(entry.uid)
        record.add(entry)
    for name in MACHINES:
        for at, power in cluster.at(name).history:
            record.add(PowerChange(at, name, power.value))
    history = RunHistory(
        entries=record.entries(),
        settings=cluster.settings,
        requests=[write for life in cluster.injectors for write in life.writes],
        targets=cluster.targets,
        logs=[said.message for said in cluster.reported],
        canary=CANARY_PASSWORD,
        ended_at=cluster.time.now(),
    )
    found = monitors.check(history, (*WATCHED, *adapted))
    uncounted = tuple(f"S6: slot {slot} was asked to stop" for slot in hands.lost_shutdown_records)
    tally = f"{len(hands.action_log)} hands, {hands.denied_count} requests refused, {len(commands)} power commands"
    structlog.get_logger().info("hands", tally=tally, found=found)
    return [line for line in found if not (uncounted and line.startswith(uncounted))]


def as_made(entry, made):
    """A Job with the labels and owners that it was made with, whatever hands wrote there.

    Names of claims come again, and with them names of Jobs: each is told apart by its uid.
    """
    first = made.setdefault(entry.uid, (entry.after or entry.before)["metadata"])
    kept = {field: first.get(field) for field in ("labels", "ownerReferences")}
    name = f"{entry.name}~{entry.uid}"

    def back(body):
        return body and {**body, "metadata": {**body["metadata"], **kept, "name": name}}

    return replace(entry, name=name, before=back(entry.before), after=back(entry.after))
