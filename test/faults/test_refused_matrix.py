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
from virtual.denials import DENIAL_RESPONSES, RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim, ReclaimPhase
from homelab_autoscaler.install.permissions import MANAGER_PERMISSIONS, PermissionScope
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from collections.abc import Callable

    from virtual.cluster import VirtualCluster
    from virtual.denials import DenialResponse

pytestmark = pytest.mark.faults

SEED = int(os.environ.get("FAULTS_SEED", "0"))
OURS = r"/apis/infra\.homecluster\.dev/v2alpha1/namespaces/lab"
REQUESTS = {
    "slot metadata": (
        RequestPattern("PATCH", rf"{OURS}/nodes/[^/]+"),
        "boot gate shutdown drain adoption return cancelled taken",
    ),
    "slot status": (
        RequestPattern("PATCH", rf"{OURS}/nodes/[^/]+/status"),
        "boot gate shutdown drain adoption return cancelled taken",
    ),
    "claim create": (RequestPattern("POST", rf"{OURS}/nodeclaims"), "adoption hours"),
    "claim metadata": (
        RequestPattern("PATCH", rf"{OURS}/nodeclaims/[^/]+"),
        "boot gate shutdown drain adoption cancelled",
    ),
    "claim status": (
        RequestPattern("PATCH", rf"{OURS}/nodeclaims/[^/]+/status"),
        "boot gate shutdown drain adoption cancelled taken",
    ),
    "claim delete": (RequestPattern("DELETE", rf"{OURS}/nodeclaims/[^/]+"), "collection"),
    "reclaim create": (RequestPattern("POST", rf"{OURS}/nodereclaims"), "taken"),
    "reclaim metadata": (RequestPattern("PATCH", rf"{OURS}/nodereclaims/[^/]+"), "taken"),
    "reclaim status": (RequestPattern("PATCH", rf"{OURS}/nodereclaims/[^/]+/status"), "taken"),
    "reclaim delete": (RequestPattern("DELETE", rf"{OURS}/nodereclaims/[^/]+"), "visit"),
    "group metadata": (RequestPattern("PATCH", rf"{OURS}/groups/[^/]+"), "boot adoption return"),
    "group status": (RequestPattern("PATCH", rf"{OURS}/groups/[^/]+/status"), "boot shutdown adoption return"),
    "schedule metadata": (RequestPattern("PATCH", r".*/scheduledmachines/[^/]+"), "hours"),
    "schedule status": (RequestPattern("PATCH", r".*/scheduledmachines/[^/]+/status"), "hours"),
    "job create": (RequestPattern("POST", r".*/jobs"), "boot shutdown drain return"),
    "job rehearsal": (RequestPattern("POST", r".*/jobs", dry_run=True), "shutdown return"),
    "job create after its rehearsal": (RequestPattern("POST", r".*/jobs", dry_run=False), "boot shutdown drain return"),
    "job release": (RequestPattern("PATCH", r".*/jobs/[^/]+"), "boot shutdown drain return"),
    "job delete": (RequestPattern("DELETE", r".*/jobs/[^/]+"), "cancelled"),
    "node patch": (RequestPattern("PATCH", r"/api/v1/nodes/[^/]+"), "boot gate shutdown adoption return taken"),
    "node status": (RequestPattern("PATCH", r"/api/v1/nodes/[^/]+/status"), "woken"),
    "node delete": (RequestPattern("DELETE", r"/api/v1/nodes/[^/]+"), "shutdown drain"),
    "eviction": (RequestPattern("POST", r".*/eviction"), "shutdown drain"),
    "pod delete": (RequestPattern("DELETE", r".*/pods/[^/]+"), "drain taken"),
    "slot read": (RequestPattern("GET", rf"{OURS}/nodes/[^/]+"), "boot shutdown drain return"),
    "claim read": (RequestPattern("GET", rf"{OURS}/nodeclaims/[^/]+"), "boot gate adoption"),
    "claims read": (RequestPattern("GET", rf"{OURS}/nodeclaims"), "boot shutdown drain adoption"),
    "reclaim read": (RequestPattern("GET", rf"{OURS}/nodereclaims.*"), "boot shutdown drain"),
    "group read": (RequestPattern("GET", rf"{OURS}/groups/[^/]+"), "boot shutdown drain return"),
    "job read": (RequestPattern("GET", r".*/jobs/[^/]+"), "boot shutdown drain"),
    "jobs read": (RequestPattern("GET", r".*/jobs"), "boot shutdown drain cancelled"),
    "node read": (RequestPattern("GET", r"/api/v1/nodes/[^/]+"), "boot gate shutdown drain adoption return"),
    "pods read": (RequestPattern("GET", r"/api/v1/pods"), "shutdown drain"),
    "pods of the pool read": (RequestPattern("GET", r"/api/v1/namespaces/lab/pods"), "boot shutdown drain cancelled"),
    "volume attachments read": (RequestPattern("GET", r".*/volumeattachments"), "shutdown drain"),
    "kubelet lease read": (RequestPattern("GET", r".*/leases/[^/]+"), "shutdown drain adoption return"),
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


def boot(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    refuse()
    cluster.claim()


def gate(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    cluster.claim()
    cluster.until("on its way", lambda: cluster.power() != "off", within=120)
    refuse()


def cancelled(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    """Withdrawn while its machine boots."""
    cluster.script("on", "m", seconds=20)
    claim = cluster.claim()
    cluster.until("its Job runs", lambda: any(not job.suspended for job in cluster.jobs()), within=60)
    cluster.run(1)
    refuse()
    cluster.delete_claim(claim)


def collection(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    """A claim whose boot failed has been kept long enough."""
    cluster.script("on", "m", sends=0, code=1)
    claim = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    cluster.run(cluster.settings.claim_ttl - 20)
    cluster.script("on", "m")
    refuse()


def shutdown(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    claim = cluster.ready()
    cluster.pod("app")
    cluster.run(30)
    refuse()
    cluster.delete_claim(claim)


def drain(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    """In a drain that a budget holds up to its limit."""
    cluster.group(drain={"timeout": "60s"})
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable, within=60)
    refuse()


def adoption(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    refuse()
    cluster.group(adoptRunningMachines=True)
    cluster.machine("n", on=True)


def given_back(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    """Its owner switches it on in the grace after a reclaim, and leaves it on."""
    cluster.delete_claim(cluster.ready())
    cluster.until("off", lambda: is_off_and_idle(cluster), within=600)
    until = format_time(cluster.clock.now() + timedelta(seconds=40))
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_RETURN_UNTIL: until}}})
    cluster.client.patch(Node, "m", "lab", patch)
    refuse()
    cluster.call_in_loop(cluster.at("m").press_button)


def taken(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    """Its owner needs the machine at once, while it serves."""
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": ["game"]}}))
    cluster.ready()
    cluster.pod("app")
    cluster.run(30)
    refuse()
    marks = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T09:10:00Z"}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": marks}}))


def woken(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    """Its node is still said to sleep."""
    cluster.ready()
    refuse()
    cluster.set_node_condition("Suspended", "True")


def visit(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
    """Its owner has switched it on for themselves, and switches it off."""
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": ["game"]}}))
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("theirs", lambda: cluster.get(NodeReclaim, "m"), within=120)
    cluster.run(60)
    refuse()
    cluster.call_in_loop(cluster.at("m").cut_power)


def hours(cluster: VirtualCluster, refuse: Callable[[], None]) -> None:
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


def conditions(cluster: VirtualCluster, machine: str) -> list:
    """Those that hold, of all that is not over."""
    claims = [claim for claim in cluster.claims() if claim.active or claim.committed]
    objects = [cluster.slot(machine), *claims, cluster.get(Group, "pool")]
    return [entry for obj in objects if obj is not None for entry in obj.status.conditions if entry.status == "True"]


def said(cluster: VirtualCluster, machine: str, words: str) -> bool:
    texts = [entry.message for entry in conditions(cluster, machine) if entry.type in {"Refused", "DrainBlocked"}]
    return any(words in text for text in [*texts, *(entry.message for entry in cluster.reported)])


def stories(cluster: VirtualCluster, machine: str) -> set[str]:
    return STORIES & ({entry.type for entry in conditions(cluster, machine)} | set(cluster.reasons()))


def counted_for_nothing(cluster: VirtualCluster, machine: str) -> list[str]:
    """What is counted as an attempt though no command reached the machine; one that was on already needs none."""
    last, commands = cluster.slot(machine).status.last_claim, job_commands(cluster, machine)
    failed = last is not None and last.streak_at is not None and last.call is not Call.ADOPT
    boots = last.attempt if failed else 0
    shutdowns = max((claim.status.shutdown_attempts for claim in cluster.claims()), default=0)
    return ["boot"] * (boots > commands.count("on")) + ["shutdown"] * (shutdowns > commands.count("off"))


@dataclass(frozen=True)
class Case:
    """One request that is refused in one operation."""

    request: str
    operation: str
    way: DenialResponse
    lasts: int
    restarted: bool

    def __str__(self) -> str:
        return f"{self.request} in {self.operation}"


def cases() -> list[Case]:
    found = []
    for request, (asked, operations) in REQUESTS.items():
        for operation in operations.split():
            wheel = zlib.crc32(f"{request} {operation} {SEED}".encode())
            way = (
                RBAC_DENIAL if asked.method == "GET" else list(DENIAL_RESPONSES.values())[wheel % len(DENIAL_RESPONSES)]
            )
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
    rights = [right for right in MANAGER_PERMISSIONS if right.scope in {PermissionScope.POOLS, PermissionScope.CLUSTER}]
    asked = [entry for entry, _ in REQUESTS.values()]
    missing = [
        (method, path)
        for right in rights
        if right.resource not in ELSEWHERE
        for method, path in writes(right)
        if not any(entry.matches(method, path) for entry in asked)
    ]
    assert missing == []


def given_back_by_its_owner(cluster):
    """They had it, empty and switched on, and do not need it any more."""
    assert cluster.get(NodeReclaim, "m").status.phase is ReclaimPhase.HELD
    assert not [pod for pod in cluster.pods() if pod.name == "app"]
    assert (cluster.power(), job_commands(cluster)) == ("up", ["on"])
    cluster.client.delete(NodeReclaim, "m", "lab")


@pytest.mark.slow
@pytest.mark.requirement("FIELD-166")
@pytest.mark.parametrize("case", cases(), ids=str)
@pytest.mark.matrix
def test_a_refusal_is_said_costs_nothing_and_heals(cluster, case):
    refuser, machine = RequestDenier(), "n" if case.operation == "adoption" else "m"
    cluster.intercept_requests(refuser.respond)
    cluster.machine("m")
    cluster.run(5)
    OPERATIONS[case.operation](cluster, lambda: refuser.deny(REQUESTS[case.request][0], case.way))
    first = 0.0
    for part in range(20):
        for _ in range(5):
            cluster.run(case.lasts / 100)
            first = first or (cluster.seconds if refuser.hits else 0.0)
            late = first and cluster.seconds > first + 20
            assert not late or said(cluster, machine, case.way.message), refuser.hits[:5]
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
        cluster.delete_claim(claim)
    cluster.until("at rest", lambda: is_off_and_idle(cluster, machine, by_us=False), within=2400)
    commands = job_commands(cluster, machine)[2 if case.operation == "return" else 0 :]
    assert all(one != other for one, other in pairwise(commands)), commands
    assert names.ANNOTATION_POWER_DEBT not in cluster.slot(machine).metadata.annotations
    assert case.operation != "boot" or case.restarted or commands[:1] != ["off"], "never switched on"
    # A shutdown Job is collected after ten minutes: if its end could not be noted by then, nobody knows it.
    unnoted = {"JobVanished"} if case.request == "slot metadata" and case.lasts > 600 else set()
    assert not stories(cluster, machine) - unnoted
    cluster.run(330)
    assert not [entry for entry in conditions(cluster, machine) if entry.type == "Refused"]
    assert cluster.ready(machine), "and it serves again"
