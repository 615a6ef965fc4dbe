"""Set every spec field of Group, Node and NodeClaim to bad values, in different phases of a machine.

If the API server rejects a value, the object must be unchanged and the error must name the field. If it accepts the
value, no reconcile may crash or loop, and the machine must still power on and off after the old value is restored.
"""

import re

import pytest
from spec_fields import EDGE_CASE_VALUES, patch_for_field, spec_field_paths
from virtual.queries import is_off_and_idle

from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import ApiError, MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.timeout(600), pytest.mark.exhaustive]

KINDS = {"Group": Group, "Node": Node, "NodeClaim": NodeClaim}
MAX_RECONCILES = 400
"""Limit on the reconciles of all controllers in the 30 seconds after a change."""


class MachineInPhase:
    """Keep one machine in a given phase while its specs are changed."""

    def __init__(self, cluster, phase):
        self.cluster = cluster
        self.phase = phase
        self.claim = None
        cluster.add_machine(boot_seconds=45.0, stop_seconds=45.0)
        self.specs = {kind: self.get(kind).to_json()["spec"] for kind in (Group, Node)}

    def get(self, kind):
        if kind is NodeClaim:
            return self.cluster.get(NodeClaim, self.claim.name)
        return self.cluster.get(kind, {Group: "pool", Node: "m"}[kind])

    def enter_phase(self):
        """Bring the machine into the phase, with a new claim if necessary."""
        if self.phase == "off" or self.is_in_phase():
            return
        self.power_off()
        self.claim = self.cluster.create_claim()
        if self.phase == "booting":
            self.cluster.until("the power-on was sent", lambda: self.cluster.power() == "booting")
            return
        self.cluster.until("ready", lambda: self.cluster.phase(self.claim) == "ready")
        if self.phase == "shutting down":
            self.cluster.delete_claim(self.claim)
            self.cluster.until("the power-off was sent", lambda: self.cluster.power() == "stopping")

    def is_in_phase(self):
        if self.claim is None or self.cluster.refetch(self.claim) is None:
            return False
        if self.phase == "ready":
            return self.cluster.phase(self.claim) == "ready"
        return self.cluster.power() == {"booting": "booting", "shutting down": "stopping"}[self.phase]

    def power_off(self):
        """Delete all active claims and wait until the machine is off."""
        for claim in self.cluster.claims():
            if claim.active and not claim.deleting:
                self.cluster.delete_claim(claim)
        self.cluster.until(
            "idle", lambda: is_off_and_idle(self.cluster, expect_node_deleted=False), within=4 * 3600, step=10.0
        )

    def restore_spec(self, kind):
        current = self.get(kind).to_json()
        self.cluster.client.update(kind.from_json({**current, "spec": self.specs[kind]}))


def stored_spec(machine, kind):
    found = machine.get(kind)
    return None if found is None else found.to_json()["spec"]


def try_patch(cluster, model, name, spec):
    """Patch the spec. Return the API error, or None if the patch was accepted."""
    try:
        cluster.client.patch(model, name, "lab", MergePatch({"spec": spec}))
    except ApiError as error:
        return error
    return None


@pytest.mark.requirement("FAULT-97")
@pytest.mark.parametrize(
    ("kind", "phase"),
    [("Group", "ready"), ("Group", "shutting down"), ("Node", "off"), ("Node", "booting"), ("NodeClaim", "ready")],
)
def test_bad_field_value_is_rejected_by_name_or_harmless(cluster, kind, phase):
    model = KINDS[kind]
    machine = MachineInPhase(cluster, phase)
    accepted = rejected = 0
    for path in spec_field_paths(kind):
        for description, value in EDGE_CASE_VALUES.items():
            machine.enter_phase()
            before = stored_spec(machine, model)
            name = machine.get(model).name
            error = try_patch(cluster, model, name, patch_for_field(path, value))
            if error is not None:
                rejected += 1
                assert error.status in {400, 422}, (path, description, error)
                # A validation rule about a missing field names the parent object instead.
                assert {path[0], path[-1]} & set(re.findall(r"\w+", str(error))), (path, description, str(error))
                assert stored_spec(machine, model) == before, (path, description)
                continue
            if stored_spec(machine, model) == before:
                continue
            accepted += 1
            reconciles = sum(cluster.operator.reconcile_counts.values())
            cluster.run(30)
            assert sum(cluster.operator.reconcile_counts.values()) - reconciles < MAX_RECONCILES, (path, description)
            if model is not NodeClaim:
                machine.restore_spec(model)
    assert rejected
    assert accepted or model is NodeClaim
    machine.power_off()
    last = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(last)
    machine.power_off()
