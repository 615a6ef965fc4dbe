"""Slot and Group status: what it contains, which controller writes it, and that no decision uses it."""

import json
from datetime import timedelta

import pytest
from virtual.queries import OPERATOR_USER, field_history, is_off_and_idle, job_commands, operator_writes_to, value_at
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, SlotPhase
from homelab_autoscaler.runtime import MergePatch, Result
from kube_sandbox.apiserver import Fault

FORGED_STATUS = {
    "previousPhase": "ready",
    "lastTransitionTime": "2020-01-01T00:00:00Z",
    "recentTransitions": [{"at": "2020-01-01T00:00:00Z", "to": "ready"}],
    "recentActivations": ["2020-01-01T00:00:00Z"] * 3,
    "activationsTotal": 900,
    "activationsLast24H": 800,
    "conditions": [
        {"type": kind, "status": status, "reason": "Lie", "message": "", "lastTransitionTime": "2020-01-01T00:00:00Z"}
        for kind, status in (
            ("Observed", "False"),
            ("Usable", "False"),
            ("Autoscaler", "False"),
            ("NeedsHuman", "True"),
            ("Protected", "True"),
            ("PowerFlapping", "True"),
            ("Exhausted", "True"),
            ("InvalidSlot", "True"),
            ("KubeletAlive", "True"),
        )
    ],
}


def forge_status(cluster, **status):
    cluster.client.patch(Node, "m", "lab", MergePatch({"status": {**FORGED_STATUS, **status}}), subresource="status")


def trigger_reconcile(cluster):
    """Trigger a reconcile by changing an annotation that the operator ignores."""
    at = str(cluster.seconds)
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": {"example.org/pass": at}}}))


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-77", "STATE-6", "STATE-44")
@pytest.mark.parametrize("truth", ["off", "ready", "draining"])
def test_forged_slot_status_causes_no_power_command_and_is_corrected(cluster, truth):
    """A forged status causes no power command, and the next reconcile corrects it."""
    cluster.machine()
    if truth != "off":
        claim = cluster.ready()
    if truth == "draining":
        cluster.pod("stays")
        cluster.create_pdb("never", {"app": "stays"})
        cluster.delete_claim(claim)
    cluster.run(30)
    power = cluster.slot().status.power_state
    for forged_phase in SlotPhase:
        forge_status(cluster, phase=forged_phase, powerState="on" if power == "off" else "off")
        trigger_reconcile(cluster)
        cluster.run(5)
        assert (cluster.slot().status.phase, cluster.slot().status.power_state) == (truth, power)
        assert not cluster.condition(cluster.slot(), "InvalidSlot")
        assert not cluster.condition(cluster.slot(), "Exhausted")
    cluster.run(120)
    assert job_commands(cluster) == ([] if truth == "off" else ["on"])
    if truth == "draining":
        cluster.until("off", lambda: is_off_and_idle(cluster))
        assert job_commands(cluster) == ["on", "off"]
    elif truth == "off":
        cluster.ready()


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-232", "STATE-14")
def test_forged_group_status_causes_no_power_command_and_is_corrected(cluster):
    cluster.machine("a")
    cluster.machine("b")
    cluster.ready("a")
    forged = {"slots": 9, "on": 0, "off": 9, "target": 7, "health": "offline", "lastScaleAction": "up: 0 → 7"}
    cluster.client.patch(Group, "pool", "lab", MergePatch({"status": forged}), subresource="status")
    assert cluster.target() == 1
    cluster.run(5)
    status = cluster.get(Group, "pool").status
    assert (status.slots, status.on, status.off, status.target, status.health) == (2, 1, 1, 1, "healthy")
    cluster.run(600)
    assert (cluster.commands("a"), cluster.commands("b")) == (["on"], [])


@pytest.mark.requirement("STATE-25")
def test_new_slot_reports_off_after_first_reconcile(cluster):
    cluster.machine()
    cluster.run(1)
    status = cluster.slot().status
    assert (status.phase, status.power_state, status.previous_phase) == ("off", "off", None)
    assert [(entry.from_phase, entry.to) for entry in status.recent_transitions] == [(None, "off")]
    assert status.last_transition_time == status.recent_transitions[0].at
    assert (status.activations_total, status.activations_last24_h) == (0, 0)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-12", "STATE-10", "STATE-17", "STATE-150")
def test_slot_keeps_history_after_claim_and_jobs_are_deleted(cluster):
    cluster.machine()
    cluster.run(1)
    began = cluster.clock.now()
    claim = cluster.ready(ttl_seconds_after_finished=120)
    ready_claim = cluster.refetch(claim)
    cluster.run(600)
    cluster.delete_claim(claim)
    cluster.until("collected", lambda: cluster.phase(claim) == "gone")
    cluster.run(700)
    assert cluster.claims() == []
    assert cluster.jobs() == []
    status = cluster.slot().status
    assert [entry.to for entry in status.recent_transitions] == [
        "off",
        "pending",
        "booting",
        "ready",
        "draining",
        "off",
    ]
    assert [entry.claim for entry in status.recent_transitions] == ["", *[claim.name] * 5]
    times = [entry.at for entry in status.recent_transitions]
    assert times == sorted(times)
    assert (status.previous_phase, status.last_transition_time) == ("draining", times[-1])
    assert (status.activations_total, status.activations_last24_h) == (1, 1)
    assert status.recent_activations == [times[2]]
    last = status.last_claim
    assert (last.name, last.uid, last.phase, last.attempt) == (claim.name, claim.uid, "completed", 1)
    assert (last.call, last.group, last.reason) == ("IncreaseSize", "pool", "NodeDeleted")
    assert last.requested_at == ready_claim.spec.requested_at
    assert autoscaler_reasons(cluster) == ["NotInTarget", "InTarget", "Deleting", "NotInTarget"]
    assert began <= last.requested_at < last.finished_at <= times[-1] + timedelta(seconds=60)


def autoscaler_reasons(cluster):
    """Return the successive reasons of the slot's Autoscaler condition."""
    found = []
    for write in operator_writes_to(cluster, Node, "m"):
        conditions = [
            entry for entry in value_at(write.after, "status.conditions") or [] if entry["type"] == "Autoscaler"
        ]
        found += [entry["reason"] for entry in conditions if entry["reason"] not in found[-1:]]
    return found


@pytest.mark.slow
@pytest.mark.requirement("STATE-150")
def test_last_claim_summary_keeps_deadline_of_failed_claim(cluster):
    cluster.machine(power_on="lie")
    claim = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    cluster.until("lastClaim is set", lambda: cluster.slot().status.last_claim)
    last = cluster.slot().status.last_claim
    assert (last.phase, last.reason) == ("failed", "ReadinessGateTimeout")
    assert last.deadline_at == claim.spec.deadline_at
    assert last.finished_at == cluster.refetch(claim).status.finished_at


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-187", "STATE-10", "STATE-31", "STATE-132")
def test_power_state_and_phase_change_in_one_write(cluster):
    cluster.machine()
    cluster.run(1)
    cluster.delete_claim(cluster.ready())
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("powered on manually", lambda: cluster.slot().status.power_state == "on")
    power_changes = [
        [
            value_at(write.before, "status.phase"),
            *(value_at(write.after, f"status.{field}") for field in ("powerState", "phase")),
        ]
        for write in operator_writes_to(cluster, Node, "m")
        if value_at(write.before, "status.powerState") != value_at(write.after, "status.powerState")
    ]
    # The previous phase is skipped because the slot controller may have initialized it already.
    assert power_changes[0][1:] == ["off", "off"]
    assert [power for _, power, _ in power_changes] == ["off", "on", "off", "on"]
    assert power_changes[2:] == [["draining", "off", "off"], ["off", "on", "draining"]]


@pytest.mark.requirement("CLAIM-189", "STATE-131")
def test_readiness_gate_sets_slot_ready_without_observation_controller(cluster):
    """The slot status still shows the machine as off, but the gate's own read of the Node wins."""
    cluster.machine()
    claim = cluster.claim()
    cluster.until("booting", lambda: cluster.slot().status.phase == "booting")
    observation = cluster.operator.reconcilers["observation"]
    cluster.operator.reconcilers["observation"] = _NoOpReconciler()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(0.1)
    assert cluster.slot().status.power_state == "off", "the observation controller is disabled"
    assert cluster.slot().status.phase == "ready"
    cluster.operator.reconcilers["observation"] = observation


class _NoOpReconciler:
    """A reconciler that does nothing, to simulate a controller that gets no events."""

    def reconcile(self, _request):
        return Result()


@pytest.mark.requirement("CLAIM-188", "STATE-133")
def test_slot_controller_reports_off_when_claim_fails_without_node(cluster):
    """Without a Node there are no Node events, so only the slot controller can update the phase."""
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 3600, "somebody/9")
    deadline = cluster.clock.now() + timedelta(seconds=120)
    claim = cluster.create_manual_claim("mine", deadlineAt=deadline.isoformat().replace("+00:00", "Z"))
    cluster.run(60)
    assert cluster.slot().status.phase == "pending"
    cluster.operator.reconcilers["observation"] = _NoOpReconciler()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    cluster.run(1)
    assert cluster.node() is None
    assert cluster.slot().status.phase == "off"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-188", "STATE-134")
def test_reconcile_with_stale_node_does_not_overwrite_observed_status(cluster):
    """The status shows the machine as off. A reconcile with a stale, running Node must not undo that."""
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("stays")
    cluster.create_pdb("never", {"app": "stays"})
    cluster.delete_claim(claim)
    cluster.until("draining", lambda: cluster.slot().status.phase == "draining")
    cluster.operator.paused_kinds.add(CoreNode)
    cluster.client.patch(
        Node, "m", "lab", MergePatch({"status": {"phase": "off", "powerState": "off"}}), subresource="status"
    )
    cluster.operator.reconcilers["observation"] = _NoOpReconciler()
    since = cluster.plane.server.store.revision
    for _ in range(5):
        trigger_reconcile(cluster)
        cluster.run(1)
    assert field_history(cluster, Node, "m", "status.phase", since) == []
    assert cluster.slot().status.phase == "off"


@pytest.mark.requirement("STATE-135")
@pytest.mark.parametrize("writer", ["slot", "observation"])
def test_conflicting_status_write_is_retried_without_new_event(cluster, writer):
    """No event follows, so without a requeue the next reconcile would be five minutes later."""
    cluster.machine()
    cluster.run(30)
    other = "observation" if writer == "slot" else "slot"
    cluster.operator.reconcilers[other] = _NoOpReconciler()
    conflict = Fault(kind="conflict", verb="patch", resource="*nodes", subresource="status", user="*manager*", count=3)
    cluster.client.patch(Node, "m", "lab", MergePatch({"status": {"phase": "ready"}}), subresource="status")
    cluster.plane.server.faults.add(conflict)
    cluster.run(1)
    assert cluster.slot().status.phase == "ready", "refused"
    cluster.run(4)
    assert cluster.slot().status.phase == "off"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-232", "STATE-26")
def test_group_reports_sizes_health_and_last_scale_action(cluster):
    cluster.run(1)
    assert cluster.get(Group, "pool").status.health == "unknown", "a pool without slots"
    for name in "abc":
        cluster.machine(name)
    cluster.run(1)
    idle = cluster.get(Group, "pool").status
    assert (idle.slots, idle.on, idle.off, idle.target, idle.health) == (3, 0, 3, 0, "healthy")
    assert idle.last_scale_action is None
    claim = cluster.claim("a")
    cluster.run(1)
    grown = cluster.get(Group, "pool").status
    assert (grown.target, grown.last_scale_action) == (1, "up: 0 → 1")
    assert grown.last_scale_at is not None
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(1)
    assert (cluster.get(Group, "pool").status.on, cluster.get(Group, "pool").status.off) == (1, 2)
    cluster.script("on", "b", sends=0, code=1)
    cluster.script("off", "b", seconds=30)
    failed = cluster.claim("b")
    cluster.until("failed", lambda: cluster.phase(failed) == "failed")
    cluster.run(1)
    assert cluster.get(Group, "pool").status.health == "degraded"
    cluster.delete_claim(claim)
    cluster.run(1)
    shrunk = cluster.get(Group, "pool").status
    assert (shrunk.target, shrunk.last_scale_action) == (0, "down: 1 → 0")
    assert shrunk.last_scale_at > grown.last_scale_at


WRITABLE_FIELDS = {
    ("infra.homecluster.dev", "nodes"): {"status", "metadata.finalizers", "metadata.annotations"},
    ("infra.homecluster.dev", "nodeclaims"): {"status", "metadata.finalizers", "spec.deadlineAt"},
    ("infra.homecluster.dev", "groups"): {"status", "metadata.finalizers"},
    ("", "nodes"): {"spec.unschedulable", "spec.taints", "spec.providerID", "metadata.labels", "metadata.annotations"},
    ("batch", "jobs"): {
        "spec.suspend",
        *(
            f"spec.template.metadata.annotations.{mark}"
            for mark in (names.ANNOTATION_RELEASED, names.ANNOTATION_RELEASED_AT)
        ),
    },
}
"""The field path prefixes that the operator may modify, by API group and resource."""


@pytest.mark.slow
@pytest.mark.requirement("STATE-7", "STATE-45")
def test_operator_modifies_only_expected_fields_and_leaves_no_state_on_slot(cluster):
    """Covers a failed boot, a successful boot, a drain and a manually started machine."""
    cluster.group(nodeTaints=[{"key": "example.org/pool", "effect": "NoSchedule"}])
    cluster.machine()
    cluster.run(1)
    before = set(cluster.slot().metadata.annotations)
    cluster.script("on", "m", sends=0, code=1)
    failed = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(failed) == "failed")
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.scripts.scripts.clear()
    claim = cluster.ready(ttl_seconds_after_finished=120)
    assert set(cluster.slot().metadata.annotations) == before | {
        names.ANNOTATION_SHUTDOWN_SEQ,
        names.ANNOTATION_SHUTDOWN_LEDGER,
        names.ANNOTATION_POWER_DEBT,
    }
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("on", lambda: cluster.power() == "up")
    cluster.until("off again", lambda: is_off_and_idle(cluster))
    cluster.run(4000)
    changed = set()
    for write in cluster.writes():
        if write.user == OPERATOR_USER and write.type == "MODIFIED":
            allowed = WRITABLE_FIELDS.get((write.group, write.resource), set())
            wrong = [path for path in write.fields if not any(path.startswith(start) for start in allowed)]
            gone = "metadata.deletionTimestamp" in write.fields and write.verb == "delete"
            assert not wrong or gone, f"{write.verb} {write.resource}/{write.name}: {wrong}"
            changed |= {(write.group, write.resource)}
    assert changed == WRITABLE_FIELDS.keys()
    kept = cluster.slot().metadata.annotations
    assert json.loads(kept[names.ANNOTATION_SHUTDOWN_LEDGER]).keys() <= {"releases", "jobName", "asker", "endedAt"}
    assert set(kept) == before | {names.ANNOTATION_SHUTDOWN_SEQ, names.ANNOTATION_SHUTDOWN_LEDGER}, (
        "only the shutdown history remains"
    )
