"""Forged status fields and hostile text from a node.

Writing a status needs its own RBAC permission (see docs/security/hardening.md). Power decisions rely on which claims,
nodes and Jobs exist. A forged status can therefore make a boot fail, but cannot keep a machine powered on.
"""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

FORGED_CLAIM_STATUSES = [
    # The real phase of the claim, and the forged fields.
    ("ready", {"phase": "pending", "reason": None}),
    ("booting", {"phase": "ready", "reason": "MachineReady"}),
    ("booting", {"phase": "completed", "reason": "NodeDeleted"}),
    ("ready", {"phase": "failed", "reason": "EmergencyReclaim"}),
    ("booting", {"attempt": 99}),
    ("booting", {"startedAt": "2031-01-01T00:00:00Z", "powerRequestedAt": "2031-01-01T00:00:00Z"}),
    ("ready", {"finishedAt": "2031-01-01T00:00:00Z"}),
    ("ready", {"nodeName": "node-elsewhere"}),
    (
        "ready",
        {"shutdownAttempts": 99, "lastShutdownAttemptAt": "2031-01-01T00:00:00Z", "shutdownJobName": "m-shutdown-9"},
    ),
    ("ready", {"conditions": [{"type": "MachineObservedOff", "status": "True", "reason": "ConfirmedOff"}]}),
]


def case_id(value):
    return value if isinstance(value, str) else " ".join(value)


def claim_in_phase(cluster, phase):
    cluster.add_machine(boot_seconds=45)
    claim = cluster.create_manual_claim("c", expiresAt="2026-03-05T09:00:00Z")
    cluster.until("booting", lambda: cluster.power() == "booting")
    if phase == "ready":
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    return claim


@pytest.mark.parametrize(("phase", "forged"), FORGED_CLAIM_STATUSES, ids=case_id)
def test_forged_claim_status_powers_on_once_and_does_not_leave_machine_on(cluster, phase, forged):
    claim = claim_in_phase(cluster, phase)
    cluster.client.patch(NodeClaim, "c", "lab", MergePatch({"status": forged}), subresource="status")
    cluster.run(120)
    assert cluster.commands() == ["on"]  # The next claim waits for the boot that a finished claim has begun.
    found = cluster.refetch(claim)
    if found is not None and not found.deleting:
        cluster.client.delete(NodeClaim, "c", "lab")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False), within=3 * 3600, step=30)
    next_claim = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(next_claim) == "ready", step=5)


@pytest.mark.parametrize(
    ("phase", "forged"),
    [
        (
            "ready",
            {"energy": {"openInterval": {"from": "0001-01-02T00:00:00Z", "watts": 2**62}, "totalJoules": 2**63 - 1}},
        ),
        (
            "ready",
            {
                "energy": {
                    "openInterval": {"from": "9999-12-31T23:59:59Z", "source": None},
                    "days": [{"date": "not a date", "onSeconds": 1, "joules": 1}],
                }
            },
        ),
    ],
    ids=case_id,
)
def test_forged_slot_status_does_not_change_power_commands(cluster, phase, forged):
    claim = claim_in_phase(cluster, phase)
    cluster.client.patch(Node, "m", "lab", MergePatch({"status": forged}), subresource="status")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


def test_hostile_node_condition_is_truncated_and_sanitized(cluster):
    cluster.add_machine(
        boot_seconds=20, startup_taints=({"key": "t", "effect": "NoSchedule"},), startup_taints_clear=None
    )
    claim = cluster.create_claim()
    cluster.until("Node registered", lambda: cluster.node() is not None)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.until("heartbeat missing", lambda: cluster.node().condition("Ready").status == "Unknown")
    hostile = {"type": "Ready", "status": "Unknown", "reason": "\x1b[2J\n" + "A" * 100_000}
    cluster.client.patch(
        CoreNode, "node-m", None, MergePatch({"status": {"conditions": [hostile]}}), subresource="status"
    )
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=cluster.settings.gate_timeout + 30)
    assert cluster.reason(claim) == "ReadinessGateTimeout"
    found = cluster.refetch(claim).status
    for text in (found.message, *(entry.message for entry in found.conditions)):
        assert text.isprintable()
        assert len(text) < 2000
