"""Deny each kind of API request during an operation that makes it.

The denial must be reported promptly with the API server's message and without misleading conditions. No node is drained
for a command that cannot be sent, and no attempt is counted. When the denial ends, the operation finishes normally.

The kind of denial, its duration and whether the operator restarts vary between cases. FAULTS_SEED changes the
combinations.
"""

from __future__ import annotations

import os
import zlib
from dataclasses import dataclass
from datetime import timedelta
from itertools import pairwise
from typing import TYPE_CHECKING

import pytest
from harness.shipped_schedules import create_provider
from virtual.denials import DENIAL_RESPONSES, RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.spotschedules.v1alpha1 import TimeBasedSpotSchedule
from homelab_api.v2alpha1 import Call, Node, NodeReclaim, ReclaimPhase
from homelab_autoscaler.actions import reclaims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.install.permissions import MANAGER_PERMISSIONS, PermissionScope
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

if TYPE_CHECKING:
    from collections.abc import Callable

    from virtual.cluster import VirtualCluster
    from virtual.denials import DenialResponse

pytestmark = pytest.mark.faults

SEED = int(os.environ.get("FAULTS_SEED", "0"))
API_PREFIX = r"/apis/infra\.homecluster\.dev/v2alpha1/namespaces/lab"
REQUESTS = {
    "slot metadata": (RequestPattern("PATCH", rf"{API_PREFIX}/nodes/[^/]+"), "shutdown"),
    "slot status": (RequestPattern("PATCH", rf"{API_PREFIX}/nodes/[^/]+/status"), "gate"),
    "claim create": (RequestPattern("POST", rf"{API_PREFIX}/nodeclaims"), "adoption"),
    "claim metadata": (RequestPattern("PATCH", rf"{API_PREFIX}/nodeclaims/[^/]+"), "boot"),
    "claim status": (RequestPattern("PATCH", rf"{API_PREFIX}/nodeclaims/[^/]+/status"), "shutdown"),
    "claim delete": (RequestPattern("DELETE", rf"{API_PREFIX}/nodeclaims/[^/]+"), "collection"),
    "reclaim create": (RequestPattern("POST", rf"{API_PREFIX}/nodereclaims"), "taken"),
    "reclaim metadata": (RequestPattern("PATCH", rf"{API_PREFIX}/nodereclaims/[^/]+"), "manual"),
    "reclaim status": (RequestPattern("PATCH", rf"{API_PREFIX}/nodereclaims/[^/]+/status"), "taken"),
    "reclaim delete": (RequestPattern("DELETE", rf"{API_PREFIX}/nodereclaims/[^/]+"), "visit"),
    "group metadata": (RequestPattern("PATCH", rf"{API_PREFIX}/groups/[^/]+"), "boot"),
    "group status": (RequestPattern("PATCH", rf"{API_PREFIX}/groups/[^/]+/status"), "shutdown"),
    "schedule metadata": (RequestPattern("PATCH", r".*/scheduledmachines/[^/]+"), "hours"),
    "schedule status": (RequestPattern("PATCH", r".*/scheduledmachines/[^/]+/status"), "hours"),
    "schedule provider status": (RequestPattern("PATCH", r".*spotschedules/[^/]+/status"), "provided"),
    "job create": (RequestPattern("POST", r".*/jobs"), "boot"),
    "job dry run": (RequestPattern("POST", r".*/jobs", dry_run=True), "shutdown"),
    "job create after its dry run": (RequestPattern("POST", r".*/jobs", dry_run=False), "return"),
    "job release": (RequestPattern("PATCH", r".*/jobs/[^/]+"), "boot"),
    "job delete": (RequestPattern("DELETE", r".*/jobs/[^/]+"), "cancelled"),
    "node patch": (RequestPattern("PATCH", r"/api/v1/nodes/[^/]+"), "taken"),
    "node status": (RequestPattern("PATCH", r"/api/v1/nodes/[^/]+/status"), "woken"),
    "node delete": (RequestPattern("DELETE", r"/api/v1/nodes/[^/]+"), "shutdown"),
    "eviction": (RequestPattern("POST", r".*/eviction"), "shutdown"),
    "pod delete": (RequestPattern("DELETE", r".*/pods/[^/]+"), "drain"),
    "claims read": (RequestPattern("GET", rf"{API_PREFIX}/nodeclaims"), "shutdown"),
    "claim read": (RequestPattern("GET", rf"{API_PREFIX}/nodeclaims/[^/]+"), "gate"),
    "group read": (RequestPattern("GET", rf"{API_PREFIX}/groups/[^/]+"), "drain"),
    "job read": (RequestPattern("GET", r".*/jobs/[^/]+"), "boot"),
    "pods of the pool read": (RequestPattern("GET", r"/api/v1/namespaces/lab/pods"), "cancelled"),
    "kubelet lease read": (RequestPattern("GET", r".*/leases/[^/]+"), "return"),
    "volume attachments read": (RequestPattern("GET", r".*/volumeattachments"), "shutdown"),
}
"""Maps each kind of request to its matcher and one of the `OPERATIONS` that make it.

A "job release" is the patch that unsuspends a Job. test_denial_rollback.py denies more reads.
"""
EXEMPT_RESOURCES = {
    "events": "no operation waits for an event",
    "validatingwebhookconfigurations": "not part of any machine operation",
}
"""Resources that the operator may write but no machine operation needs, with the reason."""
MISLEADING_REASONS = {
    "NeedsHuman",
    "PowerFlapping",
    "PowerUnknown",
    "StuckTransition",
    "JobLost",
    "JobDeleted",
    "ShutdownAttemptLimitReached",
    "Exhausted",
    "WrongMachine",
}
"""Conditions and event reasons that would be misleading when only a request was denied."""


def boot(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    deny()
    cluster.create_claim()


def readiness_gate(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    cluster.create_claim()
    cluster.until("powered on", lambda: cluster.power() != "off", within=120)
    deny()


def cancelled(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Delete the claim while its machine boots."""
    cluster.set_power_script("on", "m", seconds=20)
    claim = cluster.create_claim()
    cluster.until("its Job runs", lambda: any(not job.suspended for job in cluster.jobs()), within=60)
    cluster.run(1)
    deny()
    cluster.delete_claim(claim)


def claim_expiry(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Let the TTL of a failed claim expire."""
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    cluster.run(cluster.settings.claim_ttl - 20)
    cluster.set_power_script("on", "m")
    deny()


def shutdown(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.run(30)
    deny()
    cluster.delete_claim(claim)


def drain(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Start the denial during a drain that a PodDisruptionBudget blocks until the timeout."""
    cluster.apply_group(drain={"timeout": "60s"})
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.apply_group(drain={"onTimeout": "Force"})
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("drain started", lambda: cluster.node().spec.unschedulable, within=60)
    deny()


def adoption(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    deny()
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine("n", on=True)


def return_grace(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Power the machine on manually during the grace period after a return, and leave it on."""
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster), within=600)
    until = format_time(cluster.clock.now() + timedelta(seconds=40))
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_RETURN_UNTIL: until}}})
    cluster.client.patch(Node, "m", "lab", patch)
    deny()
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)


def agent_reclaim(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Request a reclaim of a ready machine."""
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": ["game"]}}))
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.run(30)
    deny()
    annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T09:10:00Z",
    }
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": annotations}}))


def manual_reclaim(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Reclaim a ready machine as a user does. The operator has to add the finalizer to this NodeReclaim."""
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.run(30)
    deny()
    reclaims.reclaim(Actor(cluster.client, cluster.clock), cluster.slot(), "a game")


def resume(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Leave a stale Suspended condition on the Node of a running machine."""
    cluster.claim_and_wait_until_ready()
    deny()
    cluster.set_node_condition("Suspended", "True")


def power_button_reclaim(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Let the owner power the machine on with its button and later off again."""
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": ["game"]}}))
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m"), within=120)
    cluster.run(60)
    deny()
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(600)  # The reclaim ends only after the machine has had time to reboot.


def schedule_window(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Create a schedule whose window is open."""
    deny()
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "23:00"}]})


def provided_window(cluster: VirtualCluster, deny: Callable[[], None]) -> None:
    """Create a schedule that follows a TimeBasedSpotSchedule whose window is open."""
    deny()
    reference = create_provider(
        cluster.client, "lab", TimeBasedSpotSchedule, windows=[{"from": "09:00", "to": "23:00"}]
    )
    cluster.apply_schedule(schedule=reference)


OPERATIONS = {
    "boot": boot,
    "gate": readiness_gate,
    "shutdown": shutdown,
    "drain": drain,
    "adoption": adoption,
    "return": return_grace,
    "cancelled": cancelled,
    "collection": claim_expiry,
    "hours": schedule_window,
    "provided": provided_window,
    "taken": agent_reclaim,
    "manual": manual_reclaim,
    "visit": power_button_reclaim,
    "woken": resume,
}
"""Each function brings the cluster to the start of its operation and calls `deny()` where the denial begins."""
ENDS_IN_SERVICE = {"boot", "gate", "adoption", "hours", "provided", "woken"}
"""Operations that end with the machine in service."""
ENDS_RECLAIMED = {"taken", "manual"}
"""Operations that end with the machine reclaimed."""


def true_conditions(cluster: VirtualCluster, machine: str) -> list:
    """Return the true conditions of the slot and of all unfinished claims."""
    objects = [cluster.slot(machine), *(claim for claim in cluster.claims() if claim.active or claim.committed)]
    return [entry for obj in objects for entry in obj.status.conditions if entry.status == "True"]


def is_reported(cluster: VirtualCluster, machine: str, message: str) -> bool:
    """Return whether a condition or an event has the message."""
    return any(message in entry.message for entry in [*true_conditions(cluster, machine), *cluster.reported])


def misleading_reasons(cluster: VirtualCluster, machine: str) -> set[str]:
    return MISLEADING_REASONS & ({entry.type for entry in true_conditions(cluster, machine)} | set(cluster.reasons()))


def miscounted_attempts(cluster: VirtualCluster, machine: str) -> list[str]:
    """Return the operations that have more attempts counted than commands sent, ignoring adoptions."""
    last, commands = cluster.slot(machine).status.last_claim, job_commands(cluster, machine)
    failed = last is not None and last.last_failure_at is not None and last.call is not Call.ADOPT
    boots = last.attempt if failed else 0
    shutdowns = max((claim.status.shutdown_attempts for claim in cluster.claims()), default=0)
    miscounted = []
    if boots > commands.count("on"):
        miscounted.append("boot")
    if shutdowns > commands.count("off"):
        miscounted.append("shutdown")
    return miscounted


@dataclass(frozen=True)
class DenialCase:
    """One kind of request denied during one operation."""

    request: str
    operation: str
    response: DenialResponse
    duration: int
    restarted: bool

    def __str__(self) -> str:
        return f"{self.request} in {self.operation}"


def cases() -> list[DenialCase]:
    """Return one case per request. A checksum picks the response, the duration and the restart."""
    responses = list(DENIAL_RESPONSES.values())
    found = []
    for request, (pattern, operation) in REQUESTS.items():
        variant = zlib.crc32(f"{request} {operation} {SEED}".encode())
        # Only RBAC can deny a read.
        response = RBAC_DENIAL if pattern.method == "GET" else responses[variant % len(responses)]
        duration = 900 if variant % 7 == 0 else 120
        found.append(DenialCase(request, operation, response, duration, restarted=variant % 5 == 1))
    return found


def allowed_writes(permission):
    """Return (method, path) for each write that an RBAC permission allows."""
    resource, _, subresource = permission.resource.partition("/")
    version = "v2alpha1" if permission.group == names.GROUP else "v1"
    group = f"/apis/{permission.group}/{version}" if permission.group else f"/api/{version}"
    is_cluster_scoped = resource == "nodes" and not permission.group
    collection = f"{group}/{resource}" if is_cluster_scoped else f"{group}/namespaces/lab/{resource}"
    object_path = "/".join([collection, "x", *filter(None, [subresource])])
    methods = {
        "create": ("POST", object_path if subresource else collection),
        "patch": ("PATCH", object_path),
        "delete": ("DELETE", object_path),
    }
    return [methods[verb] for verb in permission.verbs if verb in methods]


def test_matrix_covers_every_write_allowed_by_rbac():
    permissions = [
        permission
        for permission in MANAGER_PERMISSIONS
        if permission.scope in {PermissionScope.POOLS, PermissionScope.CLUSTER}
    ]
    patterns = [pattern for pattern, _ in REQUESTS.values()]
    missing = [
        (method, path)
        for permission in permissions
        if permission.resource not in EXEMPT_RESOURCES
        for method, path in allowed_writes(permission)
        if not any(pattern.matches(method, path) for pattern in patterns)
    ]
    assert missing == []


def run_until_denial_ends(cluster, case, denier, machine):
    """Let `case.duration` pass, and assert that the denial is reported within 20 seconds and stays reported."""
    first_denied_at = None
    for percent in range(1, 101):
        cluster.run(case.duration / 100)
        if first_denied_at is None and denier.hits:
            first_denied_at = cluster.seconds
        if first_denied_at is not None and cluster.seconds > first_denied_at + 20:
            assert is_reported(cluster, machine, case.response.message), denier.hits[:5]
        if case.restarted and percent == 55:
            cluster.restart()


def verify_reclaim_and_return(cluster):
    """Assert that the reclaimed machine is empty and on, then return it to the pool."""
    assert cluster.get(NodeReclaim, "m").status.phase is ReclaimPhase.HELD
    assert not [pod for pod in cluster.pods() if pod.name == "app"]
    assert cluster.power() == "up"
    assert job_commands(cluster) == ["on"]
    cluster.client.delete(NodeReclaim, "m", "lab")


@pytest.mark.slow
@pytest.mark.parametrize("case", cases(), ids=str)
@pytest.mark.matrix(short=4)
def test_denial_is_reported_counts_no_attempt_and_recovers(cluster, case):
    denier = RequestDenier()
    machine = "n" if case.operation == "adoption" else "m"
    cluster.intercept_requests(denier.respond)
    cluster.add_machine("m")
    cluster.run(5)
    pattern, _ = REQUESTS[case.request]
    OPERATIONS[case.operation](cluster, lambda: denier.deny(pattern, case.response))
    run_until_denial_ends(cluster, case, denier, machine)
    assert denier.hits
    # Retries must back off. A reclaim is the exception for its first 30 seconds.
    urgent_retries = 60 if case.operation in ENDS_RECLAIMED else 0
    assert len(denier.hits) <= 20 + urgent_retries + case.duration / 3, denier.hits[-20:]
    assert not misleading_reasons(cluster, machine)
    if case.operation != "collection":
        assert not miscounted_attempts(cluster, machine)
    if case.operation == "shutdown" and case.request in {"job dry run", "slot metadata"}:
        assert [pod for pod in cluster.pods() if pod.name == "app"], "drained although the shutdown cannot run"
        assert not cluster.node().spec.unschedulable
        assert case.response.message in cluster.condition(cluster.slot(), "RequestDenied").message
    denier.rules.clear()
    cluster.run(330)  # A Job that was rolled back is retried after five minutes.
    if case.operation in ENDS_RECLAIMED:
        verify_reclaim_and_return(cluster)
    live = [claim for claim in cluster.claims() if claim.wants_machine and claim.slot_name == machine]
    if case.operation in ENDS_IN_SERVICE and case.duration <= 700:  # A longer denial outlasts the claim's deadline.
        assert len(live) == 1, "the claim must still be active"
    for claim in live:
        cluster.until("ready", lambda claim=claim: cluster.phase(claim) == "ready", within=900)
        cluster.delete_claim(claim)
    cluster.until("idle", lambda: is_off_and_idle(cluster, machine, expect_node_deleted=False), within=2400)
    commands = job_commands(cluster, machine)
    if case.operation == "return":
        commands = commands[2:]  # Skip the power cycle that prepared the machine.
    assert all(one != other for one, other in pairwise(commands)), f"a command was repeated: {commands}"
    assert PendingShutdown.annotation not in cluster.slot(machine).metadata.annotations
    if case.operation == "boot" and not case.restarted:
        assert commands[:1] != ["off"], "a machine that was never powered on needs no shutdown"
    # A shutdown Job is garbage collected after ten minutes. Its result is lost if it could not be recorded by then.
    tolerated = {"JobDeleted"} if case.request == "slot metadata" and case.duration > 600 else set()
    assert not misleading_reasons(cluster, machine) - tolerated
    cluster.run(90)
    assert not [entry for entry in true_conditions(cluster, machine) if entry.type == "RequestDenied"]
    assert cluster.claim_and_wait_until_ready(machine), "the machine can be claimed again"
