"""Slot and Group status: what it contains, which controller writes it, and that no decision uses it."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.queries import OPERATOR_USER, field_history, is_off_and_idle, job_commands, operator_writes_to, value_at
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, SlotPhase
from homelab_autoscaler.runtime import MergePatch, Result
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.remembered_node import RememberedNode
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from kube_sandbox.apiserver import Fault

FORGED_STATUS = {
    "previousPhase": "ready",
    "lastTransitionTime": "2020-01-01T00:00:00Z",
    "recentTransitions": [{"at": "2020-01-01T00:00:00Z", "to": "ready"}],
    "recentActivations": ["2020-01-01T00:00:00Z"] * 3,
    "health": "unknown",
    "lastStartupTime": "2020-01-01T00:00:00Z",
    "lastShutdownTime": "2099-01-01T00:00:00Z",
    "activationsTotal": 900,
    "activationsLast24H": 800,
    "conditions": [
        {
            "type": condition_type,
            "status": status,
            "reason": "Lie",
            "message": "",
            "lastTransitionTime": "2020-01-01T00:00:00Z",
        }
        for condition_type, status in (
            ("Observed", "False"),
            ("Usable", "False"),
            ("Autoscaler", "False"),
            ("NeedsHuman", "True"),
            ("Protected", "True"),
            ("PowerFlapping", "True"),
            ("Exhausted", "True"),
            ("InvalidSlot", "True"),
        )
    ],
}


def forge_status(cluster, **status):
    cluster.client.patch(Node, "m", "lab", MergePatch({"status": {**FORGED_STATUS, **status}}), subresource="status")


def trigger_reconcile(cluster):
    """Trigger a reconcile by changing an annotation that the operator ignores."""
    at = str(cluster.seconds)
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": {"example.org/pass": at}}}))


@pytest.mark.exhaustive
@pytest.mark.parametrize("actual_phase", ["off", "ready"])
def test_forged_slot_status_causes_no_power_command_and_is_corrected(cluster, actual_phase):
    cluster.add_machine()
    if actual_phase == "ready":
        cluster.claim_and_wait_until_ready()
    cluster.run(30)
    power = cluster.slot().status.power_state
    forged_power = "on" if power == "off" else "off"
    for forged_phase in SlotPhase:
        forge_status(cluster, phase=forged_phase, displayStatus="Starting", powerState=forged_power)
        trigger_reconcile(cluster)
        cluster.run(5)
        assert (cluster.slot().status.phase, cluster.slot().status.power_state) == (actual_phase, power)
        assert cluster.slot().status.display_status == {"ready": "On", "off": "Off"}[actual_phase]
        assert not cluster.condition(cluster.slot(), "InvalidSlot")
        assert not cluster.condition(cluster.slot(), "Exhausted")
    cluster.run(120)
    assert job_commands(cluster) == ([] if actual_phase == "off" else ["on"])
    if actual_phase == "off":
        cluster.claim_and_wait_until_ready()


@pytest.mark.exhaustive
def test_forged_group_status_causes_no_power_command_and_is_corrected(cluster):
    cluster.add_machine("a")
    cluster.add_machine("b")
    cluster.claim_and_wait_until_ready("a")
    forged = {"slots": 9, "on": 0, "off": 9, "target": 7, "health": "offline", "lastScaleAction": "up: 0 → 7"}
    cluster.client.patch(Group, "pool", "lab", MergePatch({"status": forged}), subresource="status")
    assert cluster.target_size() == 1
    cluster.run(5)
    status = cluster.get(Group, "pool").status
    assert status.slots == 2
    assert status.on == 1
    assert status.off == 1
    assert status.target == 1
    assert status.health == "healthy"
    cluster.run(600)
    assert cluster.commands("a") == ["on"]
    assert cluster.commands("b") == []


def test_new_slot_reports_off_after_first_reconcile(cluster):
    cluster.add_machine()
    cluster.run(1)
    status = cluster.slot().status
    assert status.phase == "off"
    assert status.power_state == "off"
    assert status.previous_phase is None
    assert [(entry.from_phase, entry.to) for entry in status.recent_transitions] == [(None, "off")]
    assert status.last_transition_time == status.recent_transitions[0].at
    assert status.activations_total == 0
    assert status.activations_last24_h == 0


@pytest.mark.exhaustive
def test_slot_keeps_history_after_claim_and_jobs_are_deleted(cluster):
    cluster.add_machine()
    cluster.run(1)
    began = cluster.clock.now()
    claim = cluster.claim_and_wait_until_ready(ttl_seconds_after_finished=120)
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
    assert [entry.claim for entry in status.recent_transitions] == [None, *[claim.name] * 5]
    times = [entry.at for entry in status.recent_transitions]
    assert times == sorted(times)
    assert (status.previous_phase, status.last_transition_time) == ("draining", times[-1])
    assert status.activations_total == 1
    assert status.activations_last24_h == 1
    assert status.recent_activations == [times[2]], "the time of the transition to booting"
    last = status.last_claim
    assert last.name == claim.name
    assert last.uid == claim.uid
    assert last.phase == "completed"
    assert last.attempt == 1
    assert last.call == "IncreaseSize"
    assert last.group == "pool"
    assert last.reason == "NodeDeleted"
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


@pytest.mark.exhaustive
def test_power_state_and_phase_change_in_one_write(cluster):
    cluster.add_machine()
    cluster.run(1)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("powered on manually", lambda: cluster.slot().status.power_state == "on")
    power_writes = [
        write
        for write in operator_writes_to(cluster, Node, "m")
        if value_at(write.before, "status.powerState") != value_at(write.after, "status.powerState")
    ]
    assert [value_at(write.after, "status.powerState") for write in power_writes] == ["off", "on", "off", "on"]
    first_observation, _boot, shutdown, manual_power_on = power_writes
    # The previous phase is not checked, because the slot controller may have initialized it already.
    assert value_at(first_observation.after, "status.phase") == "off"
    assert phase_before_and_after(shutdown) == ("draining", "off")
    assert phase_before_and_after(manual_power_on) == ("off", "draining")


def phase_before_and_after(write):
    return value_at(write.before, "status.phase"), value_at(write.after, "status.phase")


@pytest.mark.slow
def test_readiness_gate_sets_slot_ready_without_observation_controller(cluster):
    """The slot status still shows the machine as off, but the gate's own read of the Node wins."""
    cluster.add_machine()
    claim = cluster.create_claim()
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


def test_slot_controller_reports_off_when_claim_fails_without_node(cluster):
    """Without a Node there are no Node events, so only the slot controller can update the phase."""
    cluster.add_machine()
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


@pytest.mark.exhaustive
def test_reconcile_with_stale_node_does_not_overwrite_observed_status(cluster):
    """The status shows the machine as off. A reconcile with a stale, running Node must not undo that."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("stays")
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


@pytest.mark.slow
@pytest.mark.parametrize("writer", ["slot", "observation"])
def test_conflicting_status_write_is_retried_without_new_event(cluster, writer):
    """No event follows, so without a requeue the next reconcile would be five minutes later."""
    cluster.add_machine()
    cluster.run(30)
    other_writer = "observation" if writer == "slot" else "slot"
    cluster.operator.reconcilers[other_writer] = _NoOpReconciler()
    conflict = Fault(kind="conflict", verb="patch", resource="*nodes", subresource="status", user="*manager*", count=3)
    cluster.client.patch(Node, "m", "lab", MergePatch({"status": {"phase": "ready"}}), subresource="status")
    cluster.plane.server.faults.add(conflict)
    cluster.run(1)
    assert cluster.slot().status.phase == "ready", "the corrections have conflicted so far"
    cluster.run(4)
    assert cluster.slot().status.phase == "off"


@pytest.mark.exhaustive
def test_group_reports_sizes_health_and_last_scale_action(cluster):
    cluster.run(1)
    assert cluster.get(Group, "pool").status.health == "unknown", "a pool without slots"
    for name in "abc":
        cluster.add_machine(name)
    cluster.run(1)
    idle = cluster.get(Group, "pool").status
    assert idle.slots == 3
    assert idle.on == 0
    assert idle.off == 3
    assert idle.target == 0
    assert idle.health == "healthy"
    assert idle.last_scale_action is None
    claim = cluster.create_claim("a")
    cluster.run(1)
    grown = cluster.get(Group, "pool").status
    assert grown.target == 1
    assert grown.last_scale_action == "up: 0 → 1"
    assert grown.last_scale_at is not None
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(1)
    assert cluster.get(Group, "pool").status.on == 1
    assert cluster.get(Group, "pool").status.off == 2
    cluster.set_power_script("on", "b", commands_sent=0, code=1)
    cluster.set_power_script("off", "b", seconds=30)
    failed = cluster.create_claim("b")
    cluster.until("failed", lambda: cluster.phase(failed) == "failed")
    cluster.run(1)
    assert cluster.get(Group, "pool").status.health == "degraded"
    cluster.delete_claim(claim)
    cluster.run(1)
    shrunk = cluster.get(Group, "pool").status
    assert shrunk.target == 0
    assert shrunk.last_scale_action == "down: 1 → 0"
    assert shrunk.last_scale_at > grown.last_scale_at


WRITABLE_FIELDS = {
    ("infra.homecluster.dev", "nodes"): {"status", "metadata.finalizers", "metadata.annotations"},
    ("infra.homecluster.dev", "nodeclaims"): {"status", "metadata.finalizers", "spec.deadlineAt"},
    ("infra.homecluster.dev", "groups"): {"status", "metadata.finalizers", "metadata.annotations"},
    ("infra.homecluster.dev", "nodehistories"): {"spec"},
    ("", "nodes"): {"spec.unschedulable", "spec.taints", "spec.providerID", "metadata.labels", "metadata.annotations"},
    ("batch", "jobs"): {
        "spec.suspend",
        *(
            f"spec.template.metadata.annotations.{key}"
            for key in (names.ANNOTATION_UNSUSPEND_TOKEN, names.ANNOTATION_UNSUSPENDED_AT)
        ),
    },
}
"""The field path prefixes that the operator may modify, by API group and resource."""


@pytest.mark.exhaustive
def test_operator_modifies_only_expected_fields_and_leaves_no_state_on_slot(cluster):
    """Covers a failed boot, a successful boot, a drain and a manually started machine."""
    cluster.apply_group(nodeTaints=[{"key": "example.org/pool", "effect": "NoSchedule"}])
    cluster.add_machine()
    cluster.run(1)
    before = set(cluster.slot().metadata.annotations)
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    failed = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(failed) == "failed")
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.scripts.scripts.clear()
    claim = cluster.claim_and_wait_until_ready(ttl_seconds_after_finished=120)
    assert set(cluster.slot().metadata.annotations) == before | {Boot.annotation, RememberedNode.annotation}
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("on", lambda: cluster.power() == "up")
    cluster.until("off again", lambda: is_off_and_idle(cluster))
    cluster.run(4000)
    changed = set()
    for write in cluster.writes():
        if write.user == OPERATOR_USER and write.type == "MODIFIED":
            allowed = WRITABLE_FIELDS.get((write.group, write.resource), set())
            unexpected_fields = [path for path in write.fields if not any(path.startswith(start) for start in allowed)]
            is_deletion = "metadata.deletionTimestamp" in write.fields and write.verb == "delete"
            assert not unexpected_fields or is_deletion, (
                f"{write.verb} {write.resource}/{write.name}: {unexpected_fields}"
            )
            changed |= {(write.group, write.resource)}
    assert changed == WRITABLE_FIELDS.keys()
    kept = cluster.slot().metadata.annotations
    assert json.loads(kept[ShutdownProgress.annotation]).keys() <= {
        "recentShutdownTimes",
        "jobName",
        "claimUid",
        "endedAt",
    }
    assert set(kept) == before | {
        names.ANNOTATION_SHUTDOWN_SEQUENCE,
        ShutdownProgress.annotation,
        Boot.annotation,
        RememberedNode.annotation,
    }, "only the history remains"


def test_group_reports_startup_taint_only_after_a_flag_was_missing(cluster):
    def reported_with(warning):
        cluster.assembly = replace(cluster.assembly, startup_taint_warning=lambda _: warning)
        cluster.restart()
        cluster.run(1)
        conditions = cluster.get(Group, "pool").status.conditions
        return [(entry.status, entry.reason) for entry in conditions if entry.type == "StartupTaintUnknown"]

    assert reported_with("") == []
    assert reported_with("a flag is missing") == [("True", "FlagMissing")]
    assert reported_with("") == [("False", "FlagsPresent")]
