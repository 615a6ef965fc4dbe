"""The order of the operator's writes during one startup and shutdown.

The order matters because the operator can crash after any write. See docs/design/crash-safety.md.
"""

import pytest
from virtual.cluster import VirtualCluster
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.v2alpha1 import Call

pytestmark = pytest.mark.faults


def get_field(body, path):
    """Return the value at `path` in a stored object, or None if it is missing."""
    for part in path:
        body = (body or {}).get(part)
    return body


def changed(write, *path):
    """Return whether the write changed the field."""
    return get_field(write.before, path) != get_field(write.after, path)


SLOTS, CLAIMS, JOBS, NODES = f"{names.GROUP}/nodes", f"{names.GROUP}/nodeclaims", "batch/jobs", "/nodes"

CHANGES = (
    # Resource, subresource, changed field, and a function that names the step from the new value.
    (SLOTS, "", ("metadata", "annotations", names.ANNOTATION_LOCK), lambda lock: f"lock {lock}" if lock else "unlock"),
    (SLOTS, "status", ("status", "lastClaim"), lambda _: "last claim"),
    (SLOTS, "status", ("status", "phase"), lambda phase: f"report {phase}"),
    (CLAIMS, "", ("metadata", "finalizers"), lambda kept: "finalizer" if kept else "remove finalizer"),
    (CLAIMS, "", ("spec", "deadlineAt"), lambda _: "remove deadline"),
    (CLAIMS, "status", ("status", "phase"), lambda phase: f"claim {phase}"),
    (CLAIMS, "status", ("status", "shutdownAttempts"), lambda _: "count shutdown"),
    (CLAIMS, "status", ("status", "powerRequestedAt"), lambda _: "power requested"),
    (CLAIMS, "status", ("status", "attempt"), lambda _: "attempt"),
    (JOBS, "", ("spec", "suspend"), lambda _: "unsuspend"),
    (NODES, "", ("spec", "unschedulable"), lambda _: "cordon"),
    (NODES, "", ("spec", "providerID"), lambda _: "provider id"),
)


def step_name(write):
    """Return the name of the step that a write performs, or "" if these tests ignore it."""
    where = f"{write.group}/{write.resource}"
    if write.verb == "create" and write.resource not in {"configmaps", "nodehistories"}:
        return "evict" if write.subresource else f"job {write.after['metadata']['labels']['type']}"
    if write.verb == "delete":
        return "delete node" if where == NODES else ""
    for place, subresource, field, name in CHANGES:
        if (place, subresource) == (where, write.subresource) and changed(write, *field):
            return name(get_field(write.after, field))
    return ""


class ClaimLifecycle:
    """Records the writes and events of a manual claim from creation to removal."""

    def __init__(self):
        with VirtualCluster() as cluster:
            cluster.add_machine()
            cluster.start()
            cluster.run(1)
            self.created_at = cluster.clock.now()
            self.claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
            cluster.create_pod("app")
            cluster.run(60)
            self.node = cluster.node()
            self.ready_claim = cluster.refetch(self.claim)
            self.revision_before_delete = cluster.plane.server.store.revision
            cluster.delete_claim(self.claim)
            cluster.until("idle", lambda: is_off_and_idle(cluster))
            cluster.run(60)
            self.writes = [write for write in cluster.writes() if ":manager" in write.user]
            self.events = [event for event in cluster.reported if event.name == self.claim.name]
            self.slot = cluster.slot()

    def steps(self, *step_names, during_shutdown):
        """Return those of the named steps that occur in the startup or the shutdown, in write order."""
        writes = [write for write in self.writes if (write.revision > self.revision_before_delete) is during_shutdown]
        return [name for name in map(step_name, writes) if name in step_names]

    def write_for(self, name):
        """Return the only write that performs this step."""
        (found,) = [write for write in self.writes if step_name(write) == name]
        return found


@pytest.fixture(scope="module")
def claim_lifecycle():
    return ClaimLifecycle()


def test_startup_records_attempt_finalizer_lock_and_job_before_unsuspend(claim_lifecycle):
    expected = [
        "attempt",
        "finalizer",
        "lock scale-up",
        "job startup",
        "claim booting",
        "unsuspend",
        "power requested",
        "report booting",
    ]
    assert claim_lifecycle.steps(*expected, during_shutdown=False) == expected
    booting = claim_lifecycle.write_for("claim booting").after["status"]
    assert booting["jobName"] == claim_lifecycle.write_for("job startup").name
    assert booting["nodeName"] == "node-m"


def test_readiness_writes_provider_id_phase_deadline_unlock_and_status_in_order(claim_lifecycle):
    expected = ["provider id", "claim ready", "remove deadline", "unlock", "report ready"]
    assert claim_lifecycle.steps(*expected, during_shutdown=False) == expected
    ready = claim_lifecycle.write_for("claim ready")
    assert ready.after["spec"]["deadlineAt"], "the phase is written first, so a crash leaves only an unused deadline"
    conditions = {entry["type"]: entry["status"] for entry in ready.after["status"]["conditions"]}
    assert conditions["Ready"] == "True"
    assert conditions["MachineCommitted"] == "True"


@pytest.mark.slow
def test_shutdown_cordons_drains_and_counts_attempt_before_unsuspend(claim_lifecycle):
    expected = ["lock scale-down", "cordon", "evict", "job shutdown", "count shutdown", "unsuspend", "unlock"]
    assert claim_lifecycle.steps(*expected, during_shutdown=True) == expected
    locked = claim_lifecycle.write_for("lock scale-down")
    assert changed(locked, "metadata", "annotations", names.ANNOTATION_SHUTDOWN_SEQUENCE), "one write with the lock"
    cordon = claim_lifecycle.write_for("cordon").after
    assert names.TAINT_DRAINING in {taint["key"] for taint in cordon["spec"]["taints"]}, "one write with the cordon"
    assert cordon["metadata"]["annotations"][names.ANNOTATION_CORDONED_BY] == "drain"
    assert (
        claim_lifecycle.write_for("count shutdown").after["status"]["shutdownJobName"]
        == claim_lifecycle.write_for("job shutdown").name
        == "m-shutdown-1"
    )


def test_completion_updates_claim_then_slot_and_removes_finalizer_last(claim_lifecycle):
    expected = ["claim completed", "last claim", "delete node", "remove finalizer"]
    assert claim_lifecycle.steps(*expected, during_shutdown=True) == expected


def test_jobs_are_created_suspended_and_unsuspended_once(claim_lifecycle):
    created_jobs = [write for write in claim_lifecycle.writes if step_name(write).startswith("job ")]
    assert [write.after["spec"]["suspend"] for write in created_jobs] == [True, True]
    unsuspended = [write.name for write in claim_lifecycle.writes if step_name(write) == "unsuspend"]
    assert sorted(unsuspended) == sorted(write.name for write in created_jobs)


def test_claim_emits_one_detailed_event_per_transition(claim_lifecycle):
    assert [event.reason for event in claim_lifecycle.events] == [
        "ClaimCreated",
        "ClaimBooting",
        "ClaimReady",
        "ClaimCompleted",
    ]
    created, booting, ready, completed = (event.message for event in claim_lifecycle.events)
    deadline = "2026-03-04T09:12:12Z"
    assert created == "machine m was requested by a user"
    assert booting == f"machine m is being powered on, and must be ready by {deadline}"
    assert "after 1m" in ready
    assert completed.endswith("because a user released the machine")


def test_attempt_and_last_claim_summary_are_written_once(claim_lifecycle):
    stamped = [
        write
        for write in claim_lifecycle.writes
        if write.resource == "nodeclaims" and changed(write, "status", "attempt")
    ]
    assert len(stamped) == 1
    summary_writes = [write for write in claim_lifecycle.writes if step_name(write) == "last claim"]
    assert len(summary_writes) == 1
    assert claim_lifecycle.slot.status.last_claim.uid == claim_lifecycle.claim.uid


def test_ready_claim_has_current_observed_generation(claim_lifecycle):
    """`kubectl wait --for=condition=Ready` ignores a status with an outdated observedGeneration."""
    assert claim_lifecycle.ready_claim.metadata.generation == 2, "the deadline was cleared"
    assert claim_lifecycle.ready_claim.status.observed_generation == 2
    assert not [write for write in claim_lifecycle.writes if write.fields == ("status.observedGeneration",)], (
        "observedGeneration must not need a separate write"
    )


def test_node_gets_labels_provider_id_and_scale_down_annotation(claim_lifecycle):
    node = claim_lifecycle.node
    assert node.metadata.labels[names.LABEL_GROUP] == "pool"
    assert node.metadata.labels[names.LABEL_NODE] == "m"
    assert node.spec.provider_id == f"homelab://lab/m/{claim_lifecycle.claim.uid}"
    assert node.metadata.annotations[names.ANNOTATION_SCALE_DOWN_DISABLED] == "true", "the claim is manual"


def test_jobs_have_identifying_labels_and_owner_references(claim_lifecycle):
    for operation in ("startup", "shutdown"):
        labels = claim_lifecycle.write_for(f"job {operation}").after["metadata"]["labels"]
        assert labels[names.LABEL_NODE] == "m"
        assert labels[names.LABEL_GROUP] == "pool"
        assert labels[names.LABEL_NODECLAIM] == claim_lifecycle.claim.name
        assert labels[names.LABEL_JOB_TYPE] == operation
        owners = claim_lifecycle.write_for(f"job {operation}").after["metadata"]["ownerReferences"]
        assert [(owner["kind"], owner.get("controller", False)) for owner in owners] == [
            ("NodeClaim", True),
            ("Node", False),
        ]


def test_slot_reports_whether_it_counts_toward_target_size(claim_lifecycle):
    reasons = []
    for write in claim_lifecycle.writes:
        if write.group == names.GROUP and write.resource == "nodes" and write.subresource == "status":
            reason_by_type = {entry["type"]: entry["reason"] for entry in write.after["status"]["conditions"]}
            reasons.append(reason_by_type.get("Autoscaler"))
    assert list(dict.fromkeys(reasons)) == ["NotInTarget", "InTarget", "Deleting"]
    assert reasons[-1] == "NotInTarget"
