"""What is declared and cannot be had is said where a person looks, until it is corrected. On virtual time."""

import pytest

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

STARTING = {"key": "example.com/starting", "effect": "NoSchedule"}


def declare(cluster, kind, name, **spec):
    cluster.client.patch(kind, name, "lab", MergePatch({"spec": spec}))
    cluster.run(5)


@pytest.mark.requirement("FIELD-31")
def test_a_pool_whose_machines_nobody_describes_says_so_until_somebody_does(cluster):
    cluster.group("bare")
    cluster.machine(group="bare")
    cluster.run(5)
    said = cluster.condition(cluster.get(Group, "bare"), "NoCapacity")
    assert (said.status, said.reason) == ("True", "NotDeclared")
    assert "cpu and memory" in said.message
    declare(cluster, Group, "bare", template={"capacity": {"cpu": "4"}})
    assert "how much memory a machine" in cluster.condition(cluster.get(Group, "bare"), "NoCapacity").message
    declare(cluster, Group, "bare", template={"capacity": {"cpu": "4", "memory": "8Gi"}})
    assert cluster.condition(cluster.get(Group, "bare"), "NoCapacity") is None


@pytest.mark.requirement("FIELD-32")
def test_a_slot_that_puts_on_what_its_pool_waits_for_is_not_booted_before_it_is_corrected(cluster):
    """Admission did not see it: each boot would fail at the gate, and blame the node."""
    cluster.group("waiting", nodeReadinessTaints=[STARTING])
    cluster.machine(group="waiting")
    declare(cluster, Node, "m", nodeTaints=[STARTING])
    claim = cluster.create_manual_claim("early", group="waiting")
    cluster.run(60)
    said = cluster.condition(cluster.slot(), "InvalidSlot")
    assert (said.status, said.reason) == ("True", "TaintStays")
    assert 'spec.nodeTaints[0]: "example.com/starting:NoSchedule" is in nodeReadinessTaints' in said.message
    assert (cluster.reason(claim), cluster.commands(), cluster.jobs()) == ("InvalidSlot", [], [])
    declare(cluster, Node, "m", nodeTaints=[])
    again = cluster.create_manual_claim("again", group="waiting")
    cluster.until("ready", lambda: cluster.phase(again) == "ready")
    assert cluster.condition(cluster.slot(), "InvalidSlot") is None


@pytest.mark.requirement("FIELD-191")
def test_a_script_that_runs_without_the_token_of_its_account_is_told_of(cluster):
    cluster.machine()
    declare(cluster, Node, "m", shutdownPodSpec={"serviceAccount": "power"})
    said = cluster.condition(cluster.slot(), "TokenNotMounted")
    assert (said.status, said.reason) == ("True", "AccountNotNamed")
    assert 'spec.shutdownPodSpec.serviceAccount: the token of "power" is not mounted' in said.message
    declare(cluster, Node, "m", shutdownPodSpec={"serviceAccount": None})
    assert cluster.condition(cluster.slot(), "TokenNotMounted") is None
