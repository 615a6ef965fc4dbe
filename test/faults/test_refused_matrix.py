"""Every kind of request that the operator makes, refused in every way and in the middle of every operation.

Whatever it is: it is said at once and in the server's words, no story is told beside it, nothing is drained for a
command that cannot be sent, nothing is counted as an attempt, and when the refusal ends everything comes to the end
of an undisturbed run.

Each kind of request is refused in each operation that makes it. How it is refused, for how long, and whether the
manager is replaced meanwhile goes round from one to the next; FAULTS_SEED turns the wheel.
"""

from __future__ import annotations

import os
import zlib
from dataclasses import dataclass
from datetime import timedelta
from itertools import pairwise
from typing import TYPE_CHECKING

import pytest
from virtual.refusing import NO_RIGHT, WAYS, Asked, Refuser
from virtual.rest import at_rest, commands_of_jobs

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim, ReclaimPhase
from homelab_autoscaler.install.rights import RIGHTS, Scope
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from collections.abc import Callable

    from virtual.cluster import Cluster
    from virtual.refusing import Answer

pytestmark = pytest.mark.faults

SEED = int(os.environ.get("FAULTS_SEED", "0"))
OURS = r"/apis/infra\.homecluster\.dev/v2alpha1/namespaces/lab"
REQUESTS = {
    "slot metadata": (
        Asked("PATCH", rf"{OURS}/nodes/[^/]+"),
        "boot gate shutdown drain adoption return cancelled taken",
    ),
    "slot status": (
        Asked("PATCH", rf"{OURS}/nodes/[^/]+/status"),
        "boot gate shutdown drain adoption return cancelled taken",
    ),
    "claim create": (Asked("POST", rf"{OURS}/nodeclaims"), "adoption hours"),
    "claim metadata": (Asked("PATCH", rf"{OURS}/nodeclaims/[^/]+"), "boot gate shutdown drain adoption cancelled"),
    "claim status": (
        Asked("PATCH", rf"{OURS}/nodeclaims/[^/]+/status"),
        "boot gate shutdown drain adoption cancelled taken",
    ),
    "claim delete": (Asked("DELETE", rf"{OURS}/nodeclaims/[^/]+"), "collection"),
    "reclaim create": (Asked("POST", rf"{OURS}/nodereclaims"), "taken"),
    "reclaim metadata": (Asked("PATCH", rf"{OURS}/nodereclaims/[^/]+"), "taken"),
    "reclaim status": (Asked("PATCH", rf"{OURS}/nodereclaims/[^/]+/status"), "taken"),
    "reclaim delete": (Asked("DELETE", rf"{OURS}/nodereclaims/[^/]+"), "visit"),
    "group metadata": (Asked("PATCH", rf"{OURS}/groups/[^/]+"), "boot adoption return"),
    "group status": (Asked("PATCH", rf"{OURS}/groups/[^/]+/status"), "boot shutdown adoption return"),
    "schedule metadata": (Asked("PATCH", r".*/scheduledmachines/[^/]+"), "hours"),
    "schedule status": (Asked("PATCH", r".*/scheduledmachines/[^/]+/status"), "hours"),
    "job create": (Asked("POST", r".*/jobs"), "boot shutdown drain return"),
    "job rehearsal": (Asked("POST", r".*/jobs", dry_run=True), "shutdown return"),
    "job create after its rehearsal": (Asked("POST", r".*/jobs", dry_run=False), "boot shutdown drain return"),
    "job release": (Asked("PATCH", r".*/jobs/[^/]+"), "boot shutdown drain return"),
    "job delete": (Asked("DELETE", r".*/jobs/[^/]+"), "cancelled"),
    "node patch": (Asked("PATCH", r"/api/v1/nodes/[^/]+"), "boot gate shutdown adoption return taken"),
    "node status": (Asked("PATCH", r"/api/v1/nodes/[^/]+/status"), "woken"),
    "node delete": (Asked("DELETE", r"/api/v1/nodes/[^/]+"), "shutdown drain"),
    "eviction": (Asked("POST", r".*/eviction"), "shutdown drain"),
    "pod delete": (Asked("DELETE", r".*/pods/[^/]+"), "drain taken"),
    "slot read": (Asked("GET", rf"{OURS}/nodes/[^/]+"), "boot shutdown drain return"),
    "claim read": (Asked("GET", rf"{OURS}/nodeclaims/[^/]+"), "boot gate adoption"),
    "claims read": (Asked("GET", rf"{OURS}/nodeclaims"), "boot shutdown drain adoption"),
    "reclaim read": (Asked("GET", rf"{OURS}/nodereclaims.*"), "boot shutdown drain"),
    "group read": (Asked("GET", rf"{OURS}/groups/[^/]+"), "boot shutdown drain return"),
    "job read": (Asked("GET", r".*/jobs/[^/]+"), "boot shutdown drain"),
    "jobs read": (Asked("GET", r".*/jobs"), "boot shutdown drain cancelled"),
    "node read": (Asked("GET", r"/api/v1/nodes/[^/]+"), "boot gate shutdown drain adoption return"),
    "pods read": (Asked("GET", r"/api/v1/pods"), "shutdown drain"),
    "pods of the pool read": (Asked("GET", r"/api/v1/namespaces/lab/pods"), "boot shutdown drain cancelled"),
    "volume attachments read": (Asked("GET", r".*/volumeattachments"), "shutdown drain"),
    "kubelet lease read": (Asked("GET", r".*/leases/[^/]+"), "shutdown drain adoption return"),
}
"""What is asked, and in which operations."""
ELSEWHERE = {
    "events": "nobody waits for them",
    "subjectaccessreviews": "asked by admission, which says no then",
    "validatingwebhookconfigurations": "about admission, not about a machine",
}
"""What the manager may write and no operation on a machine needs."""
STORIES = {
    "NeedsHuman",
    "PowerFlapping",
    "PowerUnknown",
    "StuckTransition",
    "JobLost",
    "JobVanished",
    "ShutdownAttemptLimitReached",
    "Exhausted",
    "WrongMachine",
}
"""What would be a false text about a machine of which only a request was refused."""


# --- operations ---------------------------------------------------------------------------------------------------


def boot(cluster: Cluster, refuse: Callable[[], None]) -> None:
    refuse()
    cluster.claim()


def gate(cluster: Cluster, refuse: Callable[[], None]) -> None:
    cluster.claim()
    cluster.until("on its way", lambda: cluster.power() != "off", within=120)
    refuse()


def cancelled(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """Withdrawn while its machine boots."""
    cluster.script("on", "m", seconds=20)
    claim = cluster.claim()
    cluster.until("its Job runs", lambda: any(not job.suspended for job in cluster.jobs()), within=60)
    cluster.run(1)
    refuse()
    cluster.unclaim(claim)


def collection(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """A claim whose boot failed has been kept long enough."""
    cluster.script("on", "m", sends=0, code=1)
    claim = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    cluster.run(cluster.settings.claim_ttl - 20)
    cluster.script("on", "m")
    refuse()


def shutdown(cluster: Cluster, refuse: Callable[[], None]) -> None:
    claim = cluster.ready()
    cluster.pod("app")
    cluster.run(30)
    refuse()
    cluster.unclaim(claim)


def drain(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """In a drain that a budget holds up to its limit."""
    cluster.group(drain={"timeout": "60s"})
    claim = cluster.ready()
    cluster.pod("app")
    cluster.budget("app", {"app": "app"})
    cluster.unclaim(claim)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable, within=60)
    refuse()


def adoption(cluster: Cluster, refuse: Callable[[], None]) -> None:
    refuse()
    cluster.group(adoptRunningMachines=True)
    cluster.machine("n", on=True)


def given_back(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """Its owner switches it on in the grace after a reclaim, and leaves it on."""
    cluster.unclaim(cluster.ready())
    cluster.until("off", lambda: at_rest(cluster), within=600)
    until = format_time(cluster.clock.now() + timedelta(seconds=40))
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_RETURN_UNTIL: until}}})
    cluster.client.patch(Node, "m", "lab", patch)
    refuse()
    cluster.in_loop(cluster.at("m").press_button)


def taken(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """Its owner needs the machine at once, while it serves."""
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": ["game"]}}))
    cluster.ready()
    cluster.pod("app")
    cluster.run(30)
    refuse()
    marks = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T09:10:00Z"}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": marks}}))


def woken(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """Its node is still said to sleep."""
    cluster.ready()
    refuse()
    cluster.node_condition("Suspended", "True")


def visit(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """Its owner has switched it on for themselves, and switches it off."""
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": ["game"]}}))
    cluster.in_loop(cluster.at("m").press_button)
    cluster.until("theirs", lambda: cluster.get(NodeReclaim, "m"), within=120)
    cluster.run(60)
    refuse()
    cluster.in_loop(cluster.at("m").cut_power)


def hours(cluster: Cluster, refuse: Callable[[], None]) -> None:
    """A schedule comes, and its window is open."""
    refuse()
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "23:00"}]})


OPERATIONS = {
    "boot": boot,
    "gate": gate,
    "shutdown": shutdown,
    "drain": drain,
    "adoption": adoption,
    "return": given_back,
    "cancelled": cancelled,
    "collection": collection,
    "hours": hours,
    "taken": taken,
    "visit": visit,
    "woken": woken,
}
WANTED = {"boot", "gate", "adoption", "hours", "woken"}
"""Those at whose end the machine serves."""


# --- judging ------------------------------------------------------------------------------------------------------


def conditions(cluster: Cluster, machine: str) -> list:
    """Those that hold, of all that is not over."""
    claims = [claim for claim in cluster.claims() if claim.live or claim.committed]
    objects = [cluster.slot(machine), *claims, cluster.get(Group, "pool")]
    return [entry for obj in objects if obj is not None for entry in obj.status.conditions if entry.status == "True"]


def said(cluster: Cluster, machine: str, words: str) -> bool:
    texts = [entry.message for entry in conditions(cluster, machine) if entry.type in {"Refused", "DrainBlocked"}]
    return any(words in text for text in [*texts, *(entry.message for entry in cluster.said)])


def stories(cluster: Cluster, machine: str) -> set[str]:
    return STORIES & ({entry.type for entry in conditions(cluster, machine)} | set(cluster.reasons()))


def counted_for_nothing(cluster: Cluster, machine: str) -> list[str]:
    """What is counted as an attempt though no command reached the machine; one that was on already needs none."""
    last, commands = cluster.slot(machine).status.last_claim, commands_of_jobs(cluster, machine)
    failed = last is not None and last.streak_at is not None and last.call is not Call.ADOPT
    boots = last.attempt if failed else 0
    shutdowns = max((claim.status.shutdown_attempts for claim in cluster.claims()), default=0)
    return ["boot"] * (boots > commands.count("on")) + ["shutdown"] * (shutdowns > commands.count("off"))


@dataclass(frozen=True)
class Case:
    """One request that is refused in one operation."""

    request: str
    operation: str
    way: Answer
    lasts: int
    restarted: bool

    def __str__(self) -> str:
        return f"{self.request} in {self.operation}"


def cases() -> list[Case]:
    found = []
    for request, (asked, operations) in REQUESTS.items():
        for operation in operations.split():
            wheel = zlib.crc32(f"{request} {operation} {SEED}".encode())
            way = NO_RIGHT if asked.method == "GET" else list(WAYS.values())[wheel % len(WAYS)]
            found.append(Case(request, operation, way, 1800 if wheel % 3 == 0 else 120, wheel % 5 == 1))
    return found


def writes(right):
    """(method, path) of each write that a right allows."""
    resource, _, subresource = right.resource.partition("/")
    version = "v2alpha1" if right.group == names.GROUP else "v1"
    group = f"/apis/{right.group}/{version}" if right.group else f"/api/{version}"
    collection = (
        f"{group}/{resource}" if resource == "nodes" and not right.group else f"{group}/namespaces/lab/{resource}"
    )
    one = "/".join([collection, "x", *filter(None, [subresource])])
    methods = {
        "create": ("POST", one if subresource else collection),
        "patch": ("PATCH", one),
        "delete": ("DELETE", one),
    }
    return [methods[verb] for verb in right.verbs if verb in methods]


@pytest.mark.requirement("CHANGE-14")
def test_every_write_that_an_operation_may_make_is_refused_here():
    rights = [right for right in RIGHTS if right.scope in {Scope.POOLS, Scope.CLUSTER}]
    asked = [entry for entry, _ in REQUESTS.values()]
    missing = [
        (method, path)
        for right in rights
        if right.resource not in ELSEWHERE
        for method, path in writes(right)
        if not any(entry.fits(method, path) for entry in asked)
    ]
    assert missing == []


def given_back_by_its_owner(cluster):
    """They had it, empty and switched on, and do not need it any more."""
    assert cluster.get(NodeReclaim, "m").status.phase is ReclaimPhase.HELD
    assert not [pod for pod in cluster.pods() if pod.name == "app"]
    assert (cluster.power(), commands_of_jobs(cluster)) == ("up", ["on"])
    cluster.client.delete(NodeReclaim, "m", "lab")


@pytest.mark.slow
@pytest.mark.requirement("FIELD-166")
@pytest.mark.parametrize("case", cases(), ids=str)
@pytest.mark.matrix
def test_a_refusal_is_said_costs_nothing_and_heals(cluster, case):
    refuser, machine = Refuser(), "n" if case.operation == "adoption" else "m"
    cluster.refuse_by(refuser.answer)
    cluster.machine("m")
    cluster.run(5)
    OPERATIONS[case.operation](cluster, lambda: refuser.refuse(REQUESTS[case.request][0], case.way))
    first = 0.0
    for part in range(20):
        for _ in range(5):
            cluster.run(case.lasts / 100)
            first = first or (cluster.seconds if refuser.hits else 0.0)
            late = first and cluster.seconds > first + 20
            assert not late or said(cluster, machine, case.way.words), refuser.hits[:5]
        if case.restarted and part == 10:
            cluster.restart()
    assert refuser.hits
    urgent = 60 if case.operation == "taken" else 0  # its first half a minute knows no patience
    assert len(refuser.hits) <= 20 + urgent + case.lasts / 3, refuser.hits[-20:]
    assert not stories(cluster, machine)
    assert case.operation == "collection" or not counted_for_nothing(cluster, machine)
    if case.operation == "shutdown" and case.request in {"job create", "job rehearsal", "slot metadata"}:
        assert [pod for pod in cluster.pods() if pod.name == "app"], "drained for what cannot be"
        assert not cluster.node().spec.unschedulable
    refuser.rules.clear()
    cluster.run(330)
    if case.operation == "taken":
        given_back_by_its_owner(cluster)
    live = [claim for claim in cluster.claims() if claim.wants_machine and claim.slot_name == machine]
    assert len(live) == 1 or case.operation not in WANTED or case.lasts > 700, "the machine is wanted still"
    for claim in live:
        cluster.until("ready", lambda claim=claim: cluster.phase(claim) == "ready", within=900)
        cluster.unclaim(claim)
    cluster.until("at rest", lambda: at_rest(cluster, machine, by_us=False), within=2400)
    commands = commands_of_jobs(cluster, machine)[2 if case.operation == "return" else 0 :]
    assert all(one != other for one, other in pairwise(commands)), commands
    assert names.ANNOTATION_POWER_DEBT not in cluster.slot(machine).metadata.annotations
    assert case.operation != "boot" or case.restarted or commands[:1] != ["off"], "never switched on"
    # A shutdown Job is collected after ten minutes: if its end could not be noted by then, nobody knows it.
    unnoted = {"JobVanished"} if case.request == "slot metadata" and case.lasts > 600 else set()
    assert not stories(cluster, machine) - unnoted
    cluster.run(330)
    assert not [entry for entry in conditions(cluster, machine) if entry.type == "Refused"]
    assert cluster.ready(machine), "and it serves again"
