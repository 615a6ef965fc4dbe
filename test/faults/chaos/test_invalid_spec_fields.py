"""Set every spec field of Group, Node and NodeClaim to bad values, while a machine is ready.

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


class ReadyMachine:
    """Keep one machine ready while its specs are changed."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.claim = None
        cluster.add_machine(boot_seconds=45.0, stop_seconds=45.0)
        self.specs = {kind: self.get(kind).to_json()["spec"] for kind in (Group, Node)}

    def get(self, kind):
        if kind is NodeClaim:
            return self.cluster.get(NodeClaim, self.claim.name)
        return self.cluster.get(kind, {Group: "pool", Node: "m"}[kind])

    def ensure_ready(self):
        if self.claim is None or self.cluster.phase(self.claim) != "ready":
            self.power_off()
            self.claim = self.cluster.claim_and_wait_until_ready()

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


@pytest.mark.parametrize("kind", KINDS)
def test_bad_field_value_is_rejected_by_name_or_harmless(cluster, kind):
    model = KINDS[kind]
    machine = ReadyMachine(cluster)
    accepted = rejected = 0
    values = list(EDGE_CASE_VALUES.items())
    for index, path in enumerate(spec_field_paths(kind)):
        # The drivers have hundreds of fields, so each gets only one of the values. Other fields get a third.
        is_driver_field = path[0] == "power" and len(path) > 2
        for description, value in [values[index % len(values)]] if is_driver_field else values[index % 3 :: 3]:
            machine.ensure_ready()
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
